//! An OpenID provider, or a Kubernetes API server, whose JWTs are accepted.

mod client;
mod jwt;
mod keys;
mod settings;

pub(crate) use client::{ProviderClient, ProviderError};
pub(crate) use jwt::{Claims, issuer_of};
pub(crate) use settings::{IssuerSettings, LoginSettings};

use crate::{Denial, Identity, TokenHash};
use keys::KeyCache;
use quick_cache::sync::Cache;
use skald_model::Timestamp;
use skald_model::seam::Seams;
use std::sync::Arc;

const REMEMBERED_MAX: usize = 8192;

pub(crate) struct Issuer {
    pub(crate) name: Arc<str>,
    pub(crate) settings: IssuerSettings,
    pub(crate) client: ProviderClient,
    seams: Seams,
    keys: Arc<KeyCache>,
    /// JWTs that were verified, with the version of the keys at the time.
    verified: Cache<TokenHash, (u64, Arc<Identity>)>,
}

impl Issuer {
    /// Asks the provider nothing until the first JWT comes.
    pub(crate) fn new(name: &str, settings: IssuerSettings, seams: Seams) -> Arc<Self> {
        let client = ProviderClient::new(settings.clone(), seams.clone());
        let keys = KeyCache::new(name, Arc::new(client.clone()), seams.clone());
        Arc::new(Issuer { name: name.into(), settings, client, seams, keys, verified: Cache::new(REMEMBERED_MAX) })
    }

    /// The caller of a JWT that the current keys have verified before. It may have expired since.
    pub(crate) fn remembered(&self, hash: &TokenHash) -> Option<Arc<Identity>> {
        self.verified.get(hash).filter(|(version, _)| *version == self.keys.version()).map(|(_, identity)| identity)
    }

    /// The caller of a JWT. It may have expired.
    pub(crate) async fn identify(&self, token: &str, hash: TokenHash) -> Result<Arc<Identity>, Denial> {
        let (version, claims) = self.verify(token, &self.settings.audiences).await?;
        let (user, groups) = self.user_and_groups(&claims)?;
        let identity = Arc::new(self.identity(&user, &groups, claims.expires));
        self.verified.insert(hash, (version, Arc::clone(&identity)));
        Ok(identity)
    }

    /// Checks all but the expiry, and returns the claims with the version of the keys.
    pub(crate) async fn verify(&self, token: &str, audiences: &[String]) -> Result<(u64, Claims), Denial> {
        let header = jwt::header(token)?;
        let keys = self.keys.with_key(header.kid.as_deref()).await.ok_or(Denial::IssuerAway)?;
        Ok((keys.version, jwt::verify(token, &header, &keys.keys, &self.settings.url, audiences, self.seams.clock.now())?))
    }

    pub(crate) fn user_and_groups(&self, claims: &Claims) -> Result<(String, Vec<String>), Denial> {
        Ok((claims.user(&self.settings.user_claim)?, claims.texts(&self.settings.groups_claim)))
    }

    pub(crate) fn group_name(&self, group: &str) -> String {
        format!("{}:group:{group}", self.name)
    }

    pub(crate) fn identity(&self, user: &str, groups: &[String], expires: Timestamp) -> Identity {
        Identity {
            name: format!("{}:user:{user}", self.name).into(),
            groups: groups.iter().map(|group| self.group_name(group)).collect(),
            expires: Some(expires),
            issuer: Some(Arc::clone(&self.name)),
        }
    }
}
