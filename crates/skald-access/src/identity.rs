use crate::TokenHash;
use skald_model::Timestamp;
use std::sync::Arc;

pub(crate) const ANONYMOUS: &str = "anonymous";

/// Who a caller is.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Identity {
    /// `anonymous`, `user:ana` or `corp:user:ana`.
    pub(crate) name: Arc<str>,
    /// Such as `corp:group:shop`.
    pub(crate) groups: Vec<String>,
    pub(crate) expires: Option<Timestamp>,
    pub(crate) proof: Proof,
}

/// What in the access file vouches for an identity. The identity ends when that is removed.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Proof {
    Nothing,
    Token(TokenHash),
    /// The hash of the password's bcrypt hash.
    Password(TokenHash),
    Issuer {
        name: Arc<str>,
        url: Arc<str>,
    },
}

impl Identity {
    pub(crate) fn anonymous() -> Self {
        Identity { name: ANONYMOUS.into(), groups: Vec::new(), expires: None, proof: Proof::Nothing }
    }

    pub(crate) fn of_user(user: &str, expires: Option<Timestamp>, proof: Proof) -> Self {
        Identity { name: format!("user:{user}").into(), groups: Vec::new(), expires, proof }
    }

    /// As grants, the audit log and the authors of deletes name it.
    pub fn name(&self) -> &Arc<str> {
        &self.name
    }

    pub fn groups(&self) -> &[String] {
        &self.groups
    }

    /// When the credential ends.
    pub fn expires(&self) -> Option<Timestamp> {
        self.expires
    }

    pub fn is_anonymous(&self) -> bool {
        self.proof == Proof::Nothing
    }

    /// A name for metrics: that of a user, or of the issuer. The access file bounds their number.
    pub fn account(&self) -> &Arc<str> {
        match &self.proof {
            Proof::Issuer { name, .. } => name,
            Proof::Nothing | Proof::Token(_) | Proof::Password(_) => &self.name,
        }
    }

    pub(crate) fn has_expired(&self, now: Timestamp) -> bool {
        self.expires.is_some_and(|expires| expires <= now)
    }
}
