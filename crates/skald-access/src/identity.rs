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
    /// The name of the issuer that vouches for it.
    pub(crate) issuer: Option<Arc<str>>,
}

impl Identity {
    pub(crate) fn anonymous() -> Self {
        Identity { name: ANONYMOUS.into(), groups: Vec::new(), expires: None, issuer: None }
    }

    pub(crate) fn of_user(user: &str, expires: Option<Timestamp>) -> Self {
        Identity { name: format!("user:{user}").into(), groups: Vec::new(), expires, issuer: None }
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
        *self.name == *ANONYMOUS
    }

    /// A name for metrics: that of a user, or of the issuer. The access file bounds their number.
    pub fn account(&self) -> &Arc<str> {
        self.issuer.as_ref().unwrap_or(&self.name)
    }

    pub(crate) fn has_expired(&self, now: Timestamp) -> bool {
        self.expires.is_some_and(|expires| expires <= now)
    }
}
