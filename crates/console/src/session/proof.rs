//! Proofs of a login, with which any node connects to the cluster as the user of a session.
//!
//! **Invariant:** a proof contains no password. The proof of a password is void when its user is deleted or gets
//! another one.

use std::num::NonZeroU32;

use base64::{Engine as _, engine::general_purpose::STANDARD};
use chronik_security::sasl::{
    ClientCredentials, Mechanism, SaltedPassword, ScramCredential, ScramMechanism, salt_password,
};
use chronik_types::Secret;
use serde::{Deserialize, Serialize};

use super::{
    state::{derive_text, random_text},
    store::SessionStore,
};
use crate::{
    Options,
    failure::Result,
    provider::{Tokens, expiry_of},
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
    /// The proof of a login that the cluster has accepted; `None` if the user was deleted since.
    pub async fn of(login: ClientCredentials, store: &dyn SessionStore) -> Result<Option<Self>> {
        let ClientCredentials { mechanism, user, password } = login;
        match mechanism {
            Mechanism::Plain => {
                Ok(Some(Self::Plain { fingerprint: fingerprint(&user, &password) }))
            }
            Mechanism::OAuthBearer => {
                let token = password.expose().to_owned();
                Ok(expiry_of(&token).map(|expiry_ms| Self::Token { token, expiry_ms }))
            }
            Mechanism::Scram(mechanism) => {
                let stored = store.scram_credential(&user, mechanism).await?;
                let hash = move || {
                    let stored = stored?;
                    let iterations = NonZeroU32::new(u32::try_from(stored.iterations).ok()?)?;
                    let salted = salt_password(mechanism, &password, &stored.salt, iterations);
                    let salted_password = STANDARD.encode(salted);
                    Some(Self::Scram { mechanism: mechanism.code(), salted_password })
                };
                Ok(chronik_env::blocking(hash).await)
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

    /// The options of the console with the listener and the login of this proof; `None` if the proof is void.
    pub async fn options(
        &self,
        user: &str,
        console: &Options,
        store: &dyn SessionStore,
    ) -> Result<Option<Options>> {
        let mut options = console.clone();
        let login =
            |mechanism, password| ClientCredentials { mechanism, user: user.to_owned(), password };

        let login = match self {
            Self::Plain { fingerprint: at_login } => {
                let password = store.plain_password(user);
                let unchanged = password.filter(|now| fingerprint(user, now) == *at_login);
                let Some(password) = unchanged else { return Ok(None) };
                login(Mechanism::Plain, password)
            }
            Self::Scram { mechanism, salted_password } => {
                let Some(mechanism) = ScramMechanism::from_code(*mechanism) else {
                    return Ok(None);
                };
                let Ok(salted) = STANDARD.decode(salted_password) else { return Ok(None) };
                let stored = store.scram_credential(user, mechanism).await?;
                if !stored.is_some_and(|stored| fits(mechanism, &salted, &stored)) {
                    return Ok(None);
                }

                let security = &mut options.client.connection.security;
                security.salted_password = Some(SaltedPassword::new(salted));
                login(Mechanism::Scram(mechanism), Secret::new(""))
            }
            Self::Token { token, .. } => login(Mechanism::OAuthBearer, Secret::new(token)),
            Self::Provider(tokens) => {
                let Some(provider) = console.provider.clone() else { return Ok(None) };
                options.client = provider.client;
                options.addresses = provider.addresses;
                login(Mechanism::OAuthBearer, Secret::new(&tokens.access))
            }
        };
        options.client.connection.security.login = Some(login);
        Ok(Some(options))
    }
}

fn fingerprint(user: &str, password: &Secret) -> String {
    derive_text(password.expose(), user)
}

fn fits(mechanism: ScramMechanism, salted_password: &[u8], stored: &ScramCredential) -> bool {
    let salt = stored.salt.clone();
    ScramCredential::new(mechanism, salt, stored.iterations, salted_password) == *stored
}
