//! A browser's login by OpenID Connect's code flow with PKCE.
//!
//! No process remembers anything. The attempt, and then the login, are encrypted cookies that every process with the same keys can read.

use crate::issuer::{Issuer, LoginSettings, ProviderError};
use crate::token::random_text;
use crate::{Access, Denial, Identity, TokenHash};
use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use http::StatusCode;
use ring::digest::{SHA256, digest};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use skald_model::Timestamp;
use std::collections::HashMap;
use std::sync::Arc;
use std::time::Duration;
use tracing::warn;

pub const LOGIN_COOKIE: &str = "skald_login";
pub const LOGIN_LIFETIME: Duration = Duration::from_secs(8 * 3600);
pub const ATTEMPT_COOKIE: &str = "skald_attempt";
pub const ATTEMPT_LIFETIME: Duration = Duration::from_secs(600);

/// Browsers drop cookies of more than 4,096 bytes, with the name.
const COOKIE_BYTES_MAX: usize = 4000;
const NEXT_BYTES_MAX: usize = 2000;

/// Why a login has failed.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum LoginError {
    #[error("no login is set up: no issuer in access.file has the key login")]
    NotSetUp,
    #[error("choose where to log in with ?issuer=NAME, one of: {}", .0.join(", "))]
    WhichIssuer(Vec<String>),
    #[error("next must be a path on this server, of at most {NEXT_BYTES_MAX} ASCII characters")]
    ForeignNext,
    #[error("this login was not begun in this browser, was used already, or took more than ten minutes: begin again at /login")]
    NoAttempt,
    #[error("the provider has refused the login: {0}")]
    Refused(String),
    #[error("the provider cannot be asked; the server's log says why")]
    ProviderAway,
    #[error(transparent)]
    IdToken(#[from] Denial),
    #[error("the user is in more groups with grants than a cookie can hold")]
    TooManyGroups,
}

impl LoginError {
    pub fn status(&self) -> StatusCode {
        match self {
            Self::NotSetUp => StatusCode::NOT_FOUND,
            Self::WhichIssuer(_) | Self::ForeignNext | Self::NoAttempt | Self::TooManyGroups => StatusCode::BAD_REQUEST,
            Self::Refused(_) => StatusCode::UNAUTHORIZED,
            Self::ProviderAway => StatusCode::SERVICE_UNAVAILABLE,
            Self::IdToken(denial) => denial.status(),
        }
    }
}

/// Where to send the browser, and the value for [`ATTEMPT_COOKIE`].
pub struct BegunLogin {
    pub location: String,
    pub cookie: String,
}

/// Where the browser wanted to go, and the value for [`LOGIN_COOKIE`].
pub struct FinishedLogin {
    pub next: Option<String>,
    pub cookie: String,
    pub identity: Arc<Identity>,
}

#[derive(Serialize, Deserialize)]
struct Attempt {
    issuer: String,
    state: String,
    nonce: String,
    verifier: String,
    next: Option<String>,
    expires: i64,
}

#[derive(Serialize, Deserialize)]
struct Login {
    issuer: String,
    url: String,
    user: String,
    groups: Vec<String>,
    expires: i64,
}

impl Access {
    /// Begins a login at `issuer`, which may be left out if only one has a login. `next` is the path to go to afterwards.
    ///
    /// # Errors
    /// See [`LoginError`].
    pub async fn begin_login(&self, issuer: Option<&str>, next: Option<&str>) -> Result<BegunLogin, LoginError> {
        let (issuer, login) = self.issuer_with_login(issuer)?;
        if !next.is_none_or(is_own_path) {
            return Err(LoginError::ForeignNext);
        }
        let mut location = issuer.client.authorization_url().await.map_err(|error| failed(&issuer, &error))?;
        let [state, nonce, verifier] = [(); 3].map(|()| random_text(&*self.seams.random));
        location.query_pairs_mut().extend_pairs([
            ("response_type", "code"),
            ("client_id", &login.client_id),
            ("redirect_uri", &login.redirect_url),
            ("scope", &login.scopes.join(" ")),
            ("state", &state),
            ("nonce", &nonce),
            ("code_challenge", &URL_SAFE_NO_PAD.encode(digest(&SHA256, verifier.as_bytes()))),
            ("code_challenge_method", "S256"),
        ]);
        let expires = self.clock().now().plus(ATTEMPT_LIFETIME).0;
        let attempt = Attempt { issuer: issuer.name.to_string(), state, nonce, verifier, next: next.map(str::to_owned), expires };
        Ok(BegunLogin { location: location.into(), cookie: self.seal(ATTEMPT_COOKIE, &attempt) })
    }

    /// Finishes a login with the attempt's cookie and the parameters that the provider has sent the browser back with.
    ///
    /// # Errors
    /// See [`LoginError`].
    pub async fn finish_login(&self, cookie: Option<&str>, answer: &HashMap<String, String>) -> Result<FinishedLogin, LoginError> {
        let (parameter, now) = (|name: &str| answer.get(name).map_or("", String::as_str), self.clock().now());
        let is_answered = |attempt: &Attempt| now.0 < attempt.expires && TokenHash::of(&attempt.state) == TokenHash::of(parameter("state"));
        let attempt = cookie.and_then(|cookie| self.open(ATTEMPT_COOKIE, cookie)).filter(is_answered).ok_or(LoginError::NoAttempt)?;
        let (issuer, login) = self.issuer_with_login(Some(&attempt.issuer))?;
        // The code of another provider must not be sent to this one (RFC 9207).
        if answer.get("iss").is_some_and(|url| *url != issuer.settings.url) {
            return Err(LoginError::NoAttempt);
        }
        if parameter("code").is_empty() {
            return Err(LoginError::Refused(error_code(parameter("error"))));
        }
        let token = issuer.client.id_token(&login, parameter("code"), &attempt.verifier).await.map_err(|error| failed(&issuer, &error))?;
        let (_, claims) = issuer.verify(&token, &[login.client_id]).await?;
        if *claims.get("nonce") != attempt.nonce || claims.expires <= now {
            return Err(Denial::Jwt("it is not of this login, or has expired").into());
        }
        let (user, groups) = issuer.user_and_groups(&claims)?;
        let login = Login { issuer: attempt.issuer, url: issuer.settings.url.clone(), user, groups, expires: now.plus(LOGIN_LIFETIME).0 };
        let cookie = self.login_cookie(login, &issuer)?;
        Ok(FinishedLogin { next: attempt.next, identity: self.logged_in(&cookie).ok_or(LoginError::NotSetUp)?, cookie })
    }

    /// If the groups do not fit, only those that have grants now are kept.
    fn login_cookie(&self, mut login: Login, issuer: &Issuer) -> Result<String, LoginError> {
        let fitting = |login: &Login| Some(self.seal(LOGIN_COOKIE, login)).filter(|cookie| cookie.len() <= COOKIE_BYTES_MAX);
        if let Some(cookie) = fitting(&login) {
            return Ok(cookie);
        }
        self.with_grants(|grants| login.groups.retain(|group| grants.name(&issuer.group_name(group))));
        fitting(&login).ok_or(LoginError::TooManyGroups)
    }

    /// Who has this cookie, while the login lasts and its issuer has logins.
    pub(crate) fn logged_in(&self, cookie: &str) -> Option<Arc<Identity>> {
        let (login, current): (Login, _) = (self.open(LOGIN_COOKIE, cookie)?, self.current.load());
        let issuer =
            current.issuers.get(&login.issuer).filter(|issuer| issuer.settings.login.is_some() && issuer.settings.url == login.url)?;
        (self.clock().now().0 < login.expires).then(|| Arc::new(issuer.identity(&login.user, &login.groups, Timestamp(login.expires))))
    }

    fn issuer_with_login(&self, name: Option<&str>) -> Result<(Arc<Issuer>, LoginSettings), LoginError> {
        let current = self.current.load();
        let all: Vec<_> = current.issuers.values().filter_map(|issuer| Some((issuer, issuer.settings.login.as_ref()?))).collect();
        match all.iter().find(|(issuer, _)| name.map_or(all.len() == 1, |name| *issuer.name == *name)) {
            Some(&(issuer, login)) => Ok((Arc::clone(issuer), login.clone())),
            None if all.is_empty() => Err(LoginError::NotSetUp),
            None => Err(LoginError::WhichIssuer(all.iter().map(|(issuer, _)| issuer.name.to_string()).collect())),
        }
    }

    fn seal(&self, name: &str, value: &impl Serialize) -> String {
        self.keys.load().seal(name, serde_json::to_vec(value).expect("texts and numbers"), &*self.seams.random)
    }

    fn open<T: DeserializeOwned>(&self, name: &str, cookie: &str) -> Option<T> {
        serde_json::from_slice(&self.keys.load().open(name, cookie)?).ok()
    }
}

fn failed(issuer: &Issuer, error: &ProviderError) -> LoginError {
    // The audit log has the provider's refusals, within its limit.
    if let ProviderError::Refused { code, .. } = error {
        return LoginError::Refused(code.clone());
    }
    warn!(issuer = &*issuer.name, %error, "a login has failed");
    LoginError::ProviderAway
}

/// An error code of OAuth, such as `access_denied`, without anything else that its sender may have put there.
pub(crate) fn error_code(text: &str) -> String {
    let code: String = text.chars().take_while(|c| c.is_ascii_alphanumeric() || *c == '_').take(64).collect();
    if code.is_empty() { "it gives no reason".to_owned() } else { code }
}

/// Browsers take `//host` and `/\host` for other hosts, also with a tab or a line break between the two characters.
fn is_own_path(next: &str) -> bool {
    let is_plain = next.len() <= NEXT_BYTES_MAX && next.bytes().all(|byte| byte.is_ascii_graphic() && !b"\\\"".contains(&byte));
    is_plain && next.starts_with('/') && !next.starts_with("//")
}

#[cfg(test)]
mod tests {
    use super::*;
    use skald_config::Config;
    use skald_model::seam::Disk;
    use skald_testkit::SimWorld;
    use std::path::Path;

    const FILE: &str = "issuers: {corp: {url: 'https://id', login: {client_id: c, redirect_url: 'https://logs/login/callback'}}}
grants: [{to: [corp:group:7], scopes: [admin]}]";

    fn access(world: &SimWorld) -> Arc<Access> {
        let mut config = Config::default();
        config.access.file = Some("/access.yaml".into());
        world.disk.create_new(Path::new("/access.yaml")).unwrap().append(FILE.as_bytes()).unwrap();
        Access::load(&config, world.seams()).unwrap()
    }

    fn cookie(access: &Access, url: &str, groups: usize) -> String {
        let (groups, expires) = ((0..groups).map(|number| number.to_string()).collect(), access.clock().now().plus(LOGIN_LIFETIME).0);
        let login = Login { issuer: "corp".into(), url: url.into(), user: "ana".into(), groups, expires };
        access.login_cookie(login, &access.issuer_with_login(None).unwrap().0).unwrap()
    }

    #[test]
    fn a_login_lasts_eight_hours_and_is_of_one_provider() {
        let world = SimWorld::new(1);
        let access = access(&world);
        let own = cookie(&access, "https://id", 2);
        let identity = access.logged_in(&own).unwrap();
        assert_eq!((&**identity.name(), identity.groups().join(" ")), ("corp:user:ana", "corp:group:0 corp:group:1".to_owned()));
        assert_eq!(access.logged_in(&cookie(&access, "https://before", 2)), None);
        world.clock.advance(LOGIN_LIFETIME);
        assert_eq!(access.logged_in(&own), None);
    }

    #[test]
    fn of_too_many_groups_those_with_grants_are_kept() {
        let access = access(&SimWorld::new(1));
        assert_eq!(access.logged_in(&cookie(&access, "https://id", 2000)).unwrap().groups(), ["corp:group:7"]);
    }

    #[test]
    fn a_login_leads_only_to_this_server() {
        assert!(["/", "/ring?a=https://other//b#c"].into_iter().all(is_own_path));
        for next in ["", "https://other", "//other", "/\\other", "/\t/other", "/\n", "other", "javascript:x", &"/a".repeat(1001)] {
            assert!(!is_own_path(next), "{next:?}");
        }
    }
}
