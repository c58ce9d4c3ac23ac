//! Proofs of a login, from which any node learns the user of a session.
//!
//! **Invariant:** a proof contains no password. The proof of a password is void when its user is deleted or gets
//! another one.

use std::{net::IpAddr, num::NonZeroU32};

use axum::http::StatusCode;
use base64::{Engine as _, engine::general_purpose::STANDARD};
use chronik_security::{
    Caller, Credential, Principal,
    sasl::{HttpLogin, LoginError, Mechanism, ScramCredential, ScramMechanism, salt_password},
};
use chronik_types::Secret;
use serde::{Deserialize, Serialize};

use super::{
    state::{derive_text, random_text},
    store::SessionStore,
};
use crate::{
    failure::{ApiError, Result},
    provider::Tokens,
};

#[derive(Clone, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum Proof {
    /// Each node has the passwords of PLAIN in its configuration. The fingerprint only detects a change.
    Plain { fingerprint: String },
    /// The hash of the password from which SCRAM computes its messages, in Base64. It fits one stored credential.
    Scram { mechanism: i8, salted_password: String },
    /// A token that the user has given instead of a password.
    Token { token: String, expiry_ms: i64 },
    /// The tokens of a login at the identity provider.
    Provider(Tokens),
}

impl Proof {
    /// The proof of a password or a token that the node has accepted.
    pub async fn of(login: &HttpLogin, password: Secret, store: &dyn SessionStore) -> Result<Self> {
        let user = login.principal.name();
        match login.credential {
            Credential::Static => Ok(Self::Plain { fingerprint: fingerprint(user, &password) }),
            Credential::Token { expiry } => {
                Ok(Self::Token { token: password.expose().to_owned(), expiry_ms: expiry.0 })
            }
            Credential::Scram(mechanism) => {
                let stored = store.scram_credential(user, mechanism).await?;
                let hash = move || {
                    let stored = stored?;
                    let iterations = NonZeroU32::new(u32::try_from(stored.iterations).ok()?)?;
                    let salted = salt_password(mechanism, &password, &stored.salt, iterations);
                    let salted_password = STANDARD.encode(salted);
                    Some(Self::Scram { mechanism: mechanism.code(), salted_password })
                };
                chronik_env::blocking(hash).await.ok_or_else(user_changed)
            }
        }
    }

    /// The time at which the proof ends, if it has a fixed one.
    pub fn end_ms(&self) -> Option<i64> {
        match self {
            Self::Token { expiry_ms, .. } => Some(*expiry_ms),
            Self::Plain { .. } | Self::Scram { .. } | Self::Provider(_) => None,
        }
    }

    /// An ID that is the same only for sessions with the same rights.
    pub fn view_id(&self, user: &str) -> Result<String> {
        match self {
            Self::Plain { fingerprint: secret }
            | Self::Scram { salted_password: secret, .. }
            | Self::Token { token: secret, .. } => Ok(derive_text(secret, user)),
            // Two logins of a user can have different groups.
            Self::Provider(_) => random_text(),
        }
    }

    /// Checks the proof against the present credentials of the user, and the mechanisms that the node has now.
    pub async fn check(
        &self,
        user: &str,
        address: IpAddr,
        mechanisms: &[Mechanism],
        store: &dyn SessionStore,
    ) -> Result<Caller> {
        let (credential, mechanism) = match self {
            Self::Plain { fingerprint: at_login } => {
                let passwords = store.plain_passwords(user);
                if !passwords.iter().any(|now| fingerprint(user, now) == *at_login) {
                    return Err(user_changed());
                }
                (Credential::Static, Mechanism::Plain)
            }
            Self::Scram { mechanism, salted_password } => {
                let mechanism = ScramMechanism::from_code(*mechanism).ok_or_else(user_changed)?;
                let salted = STANDARD.decode(salted_password).map_err(|_| user_changed())?;
                let stored = store.scram_credential(user, mechanism).await?;
                if !stored.is_some_and(|stored| fits(mechanism, &salted, &stored)) {
                    return Err(user_changed());
                }
                (Credential::Scram(mechanism), Mechanism::Scram(mechanism))
            }
            Self::Token { token, .. } | Self::Provider(Tokens { access: token, .. }) => {
                let verified = store.verify_token(Secret::new(token)).await?;
                let HttpLogin { principal, credential } =
                    verified.map_err(|error| self.refused(&error))?;
                return Ok(Caller { principal, address, credential });
            }
        };

        if !mechanisms.contains(&mechanism) {
            return Err(user_changed());
        }
        let principal = Principal::authenticated(user).map_err(|_| user_changed())?;
        Ok(Caller { principal, address, credential })
    }

    /// The error if the node does not accept the token of this proof.
    pub fn refused(&self, error: &LoginError) -> ApiError {
        match self {
            Self::Provider(tokens) if !error.is_temporary() => tokens.rejected(&error.to_string()),
            _ => failed_login(error),
        }
    }
}

/// The error for credentials that the node does not accept.
pub(crate) fn failed_login(error: &LoginError) -> ApiError {
    let cause = error.public_cause();
    let cause = cause.unwrap_or_else(|| "the user or the password is wrong".to_owned());
    match error.is_temporary() {
        // The session can go on later. With the status 503, a proxy would take the node away from all users.
        true => ApiError::new(StatusCode::BAD_GATEWAY, cause)
            .hint("The node keeps trying. `chronik cluster health` shows the reason."),
        false => ApiError::new(StatusCode::UNAUTHORIZED, cause),
    }
}

fn user_changed() -> ApiError {
    ApiError::new(StatusCode::UNAUTHORIZED, "your user was deleted, or has a new password")
        .hint("Log in again.")
}

fn fingerprint(user: &str, password: &Secret) -> String {
    derive_text(password.expose(), user)
}

fn fits(mechanism: ScramMechanism, salted_password: &[u8], stored: &ScramCredential) -> bool {
    let salt = stored.salt.clone();
    ScramCredential::new(mechanism, salt, stored.iterations, salted_password) == *stored
}
