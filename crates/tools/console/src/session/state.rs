//! One session: its key, its times, and its encryption (`docs/formats/console-sessions.md`).
//!
//! **Invariant:** only the browser keeps the key, and only the nodes keep the content. Neither is of use alone, and
//! the size of the cookie does not depend on that of a token.

use std::{slice, time::Duration};

use aws_lc_rs::hmac;
use axum::http::StatusCode;
use base64::{Engine as _, engine::general_purpose::URL_SAFE_NO_PAD};
use chronik_security::envelope;
use chronik_types::{BrokerId, Secret, Timestamp};
use serde::{Deserialize, Serialize};

use super::{
    proof::Proof,
    store::{Scope, StoredSession},
};
use crate::failure::{ApiError, Result};

/// A session ends this long after the login.
pub(crate) const LIFETIME: Duration = Duration::from_secs(12 * 60 * 60);
/// A session ends this long after its last extension.
pub(super) const IDLE_TIMEOUT: Duration = Duration::from_secs(60 * 60);
/// Requests extend a session at most this often, because each extension is a record of the metadata log.
const EXTENSION_INTERVAL: Duration = Duration::from_secs(5 * 60);
/// Random bytes of a value that must not be guessed.
const RANDOM_BYTES: usize = 32;

/// The content of the cookie of a session.
#[derive(Clone)]
pub(crate) struct SessionKey {
    secret: Secret,
    pub scope: Scope,
}

/// A decrypted session.
#[derive(Clone)]
pub(crate) struct SessionState {
    pub key: SessionKey,
    pub user: String,
    version: u64,
    expiry_ms: i64,
    pub content: Content,
}

/// The encrypted part of a session.
#[derive(Clone, Serialize, Deserialize)]
pub(crate) struct Content {
    /// The time beyond which the session is not extended.
    end_ms: i64,
    /// Sessions with the same ID share a view, so that the cluster is sampled once for the browsers of a user.
    pub view_id: String,
    pub proof: Proof,
}

impl SessionKey {
    pub fn new(scope: Scope) -> Result<Self> {
        Ok(Self { secret: Secret::new(random_text()?), scope })
    }

    /// The reverse of [`Self::to_cookie`].
    pub fn parse(cookie: &str) -> Option<Self> {
        let (secret, scope) = match cookie.split_once('.') {
            Some((secret, node)) => (secret, Scope::Node(BrokerId(node.parse().ok()?))),
            None => (cookie, Scope::Cluster),
        };
        (secret.len() == 2 * RANDOM_BYTES).then(|| Self { secret: Secret::new(secret), scope })
    }

    pub fn to_cookie(&self) -> String {
        match self.scope {
            Scope::Cluster => self.secret.expose().to_owned(),
            Scope::Node(node) => format!("{}.{}", self.secret.expose(), node.0),
        }
    }

    /// The ID under which the session is stored.
    pub fn id(&self) -> String {
        derive_text(self.secret.expose(), "id")
    }
}

impl SessionState {
    /// A session for all nodes that begins now.
    pub fn new(user: String, proof: Proof, now: Timestamp) -> Result<Self> {
        let end_ms = after(now, LIFETIME).min(proof.end_ms().unwrap_or(i64::MAX));
        Ok(Self {
            key: SessionKey::new(Scope::Cluster)?,
            content: Content { end_ms, view_id: proof.view_id(&user)?, proof },
            user,
            version: 0,
            expiry_ms: after(now, IDLE_TIMEOUT).min(end_ms),
        })
    }

    /// `None` if the session has expired, or has another key.
    pub fn open(key: &SessionKey, stored: StoredSession, now: Timestamp) -> Option<Self> {
        let StoredSession { user, version, expiry_ms, content, .. } = stored;
        if expiry_ms <= now.0 {
            return None;
        }

        let json = envelope::open(slice::from_ref(&key.secret), &content)?;
        let content = serde_json::from_slice(&json).ok()?;
        Some(Self { key: key.clone(), user, version, expiry_ms, content })
    }

    pub fn seal(&self) -> Result<StoredSession> {
        let failed =
            || ApiError::new(StatusCode::INTERNAL_SERVER_ERROR, "the session cannot be encrypted");
        let json = serde_json::to_vec(&self.content).map_err(|_| failed())?;
        let content = envelope::seal(slice::from_ref(&self.key.secret), random_bytes()?, &json);

        Ok(StoredSession {
            id: self.key.id(),
            user: self.user.clone(),
            version: self.version,
            expiry_ms: self.expiry_ms,
            content: content.ok_or_else(failed)?,
        })
    }

    pub fn version(&self) -> u64 {
        self.version
    }

    /// The next version, with this proof. Each change also extends the session.
    pub fn next_version(&self, proof: Proof, now: Timestamp) -> Self {
        let mut next = self.clone();
        next.version = self.version.saturating_add(1);
        next.expiry_ms = after(now, IDLE_TIMEOUT).min(self.content.end_ms);
        next.content.proof = proof;
        next
    }

    pub fn needs_extension(&self, now: Timestamp) -> bool {
        let threshold_ms = after(now, IDLE_TIMEOUT.saturating_sub(EXTENSION_INTERVAL));
        self.expiry_ms < threshold_ms.min(self.content.end_ms)
    }
}

/// The time after a wait, in milliseconds since the Unix epoch.
pub(crate) fn after(now: Timestamp, wait: Duration) -> i64 {
    now.0.saturating_add(i64::try_from(wait.as_millis()).unwrap_or(i64::MAX))
}

/// Random text of 64 characters.
pub(crate) fn random_text() -> Result<String> {
    let bytes: [u8; RANDOM_BYTES] = random_bytes()?;
    Ok(hex::encode(bytes))
}

/// Text of 43 characters that reveals neither the secret nor its text for another label.
pub(crate) fn derive_text(secret: &str, label: &str) -> String {
    let key = hmac::Key::new(hmac::HMAC_SHA256, secret.as_bytes());
    URL_SAFE_NO_PAD.encode(hmac::sign(&key, label.as_bytes()))
}

fn random_bytes<const N: usize>() -> Result<[u8; N]> {
    let mut bytes = [0; N];
    aws_lc_rs::rand::fill(&mut bytes).map_err(|_| {
        ApiError::new(StatusCode::SERVICE_UNAVAILABLE, "the system has no random numbers")
    })?;
    Ok(bytes)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn minute(number: i64) -> Timestamp {
        Timestamp(number * 60_000)
    }

    fn session() -> SessionState {
        let proof = Proof::Token { token: "t0ken".to_owned(), expiry_ms: i64::MAX };
        SessionState::new("ann".to_owned(), proof, minute(0)).unwrap()
    }

    fn opens(session: &SessionState, key: &SessionKey, now: Timestamp) -> bool {
        SessionState::open(key, session.seal().unwrap(), now).is_some()
    }

    #[test]
    fn only_the_cookie_opens_a_session() {
        let session = session();
        assert!(!String::from_utf8_lossy(&session.seal().unwrap().content).contains("t0ken"));

        let own = SessionKey::parse(&session.key.to_cookie()).unwrap();
        assert!(opens(&session, &own, minute(0)));
        assert!(!opens(&session, &SessionKey::new(Scope::Cluster).unwrap(), minute(0)));
        assert!(SessionKey::parse(&own.id()).is_none());
    }

    #[test]
    fn a_session_ends_after_an_idle_hour_or_after_twelve_hours() {
        let mut session = session();
        let key = session.key.clone();
        assert!(!opens(&session, &key, minute(60)));

        for now in (0..720).map(minute) {
            assert!(opens(&session, &key, now), "{now:?}");
            if session.needs_extension(now) {
                session = session.next_version(session.content.proof.clone(), now);
            }
        }
        assert!(!opens(&session, &key, minute(720)));
        assert!(session.version() <= 720 / 5);
    }

    /// Nodes of different releases read each other's sessions.
    #[test]
    fn the_format_is_stable() {
        for proof in [
            r#"{"plain":{"fingerprint":"f"}}"#,
            r#"{"scram":{"mechanism":2,"salted_password":"AQ=="}}"#,
            r#"{"token":{"token":"t","expiry_ms":1}}"#,
            r#"{"provider":{"access":"a","refresh":"r","expiry_ms":2,"renewal_ms":1,"is_claimed":false}}"#,
        ] {
            let json = format!(r#"{{"end_ms":3,"view_id":"v","proof":{proof}}}"#);
            let content: Content = serde_json::from_str(&json).unwrap();
            assert_eq!(serde_json::to_string(&content).unwrap(), json);
        }
    }
}
