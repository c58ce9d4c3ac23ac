//! Tokens for OAUTHBEARER that the client gets by itself, and renews: from an identity provider, or signed for Amazon MSK.

mod aws;
pub(crate) mod device;
pub(crate) mod personal;

use std::fmt;
use std::time::Duration;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use chronik_env::store::{AwsKey, Credentials, aws_key};
use chronik_env::{Clock as _, RealClock, env_var, http};
use chronik_types::{Monotonic, Secret};
use serde_json::Value;
use tokio::sync::Mutex;

use self::personal::{LoginError, PersonalLogin};
use crate::Security;
use crate::oidc::seconds_field;

/// The lifetime of a token whose provider states none.
const LIFETIME_DEFAULT: Duration = Duration::from_secs(120);
const LIFETIME_MAX: Duration = Duration::from_secs(86_400);

/// The origin of tokens.
#[derive(Clone)]
pub enum TokenSource {
    /// The grant `client_credentials` of OAuth 2.0.
    Provider {
        /// The token endpoint.
        url: String,
        /// The ID of the client.
        client_id: String,
        /// Its secret.
        secret: Secret,
        /// Empty for the default scope.
        scope: String,
        /// The SASL extensions of each login: `NAME=VALUE`, separated by commas.
        extensions: String,
        /// The certificates that are trusted besides those of the operating system, in DER.
        authorities: Vec<Vec<u8>>,
    },
    /// The login of a person.
    Personal {
        /// The provider and the file of the tokens.
        login: Box<PersonalLogin>,
        /// As for [`Self::Provider`].
        extensions: String,
    },
    /// IAM of Amazon MSK: a signed URL.
    Msk {
        /// The region of the cluster.
        region: String,
        /// The key that signs.
        login: AwsLogin,
    },
}

/// The origin of a key of AWS.
#[derive(Clone)]
pub enum AwsLogin {
    /// This key.
    Key(AwsKey),
    /// The role of the process that logs in: `web-identity`, `container` or `instance`.
    Role(String),
}

/// The reason why a login has no token.
#[derive(Debug, thiserror::Error)]
pub(crate) enum TokenError {
    #[error("no token from {url}: {reason}")]
    Provider { url: String, reason: ProviderError },
    /// The key of the role is not available.
    #[error("{0}")]
    AwsRole(String),
    #[error(transparent)]
    Personal(#[from] LoginError),
}

/// The failure of a request to an identity provider.
#[derive(Debug, thiserror::Error)]
pub(crate) enum ProviderError {
    #[error("{0}")]
    Http(String),
    #[error("the response is not JSON")]
    NotJson,
    #[error("the response has no access_token")]
    NoToken,
}

/// The tokens of one source, which all connections of a client share.
pub struct Tokens {
    pub(crate) source: TokenSource,
    clock: RealClock,
    /// The last token, and the time at which half of its life has passed. A session is renewed later than that.
    current: Mutex<Option<(Secret, Monotonic)>>,
}

impl fmt::Debug for Tokens {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Tokens")
    }
}

impl Security {
    /// The login of a person, if the tokens come from one.
    #[must_use]
    pub fn personal_login(&self) -> Option<&PersonalLogin> {
        match &self.tokens.as_ref()?.source {
            TokenSource::Personal { login, .. } => Some(login.as_ref()),
            TokenSource::Provider { .. } | TokenSource::Msk { .. } => None,
        }
    }
}

impl Tokens {
    /// Requests no token yet.
    #[must_use]
    pub fn new(source: TokenSource) -> Self {
        Self { source, clock: RealClock::new(), current: Mutex::default() }
    }

    /// The token for an HTTP request.
    ///
    /// # Errors
    /// The reason why the source has none.
    pub async fn bearer(&self) -> Result<Secret, String> {
        let extended = self.get().await.map_err(|error| error.to_string())?;
        Ok(Secret::new(extended.expose().split('\u{1}').next().unwrap_or_default()))
    }

    /// Makes the next login request a new token, because a broker has rejected this one.
    pub(crate) async fn discard(&self) {
        *self.current.lock().await = None;
    }

    /// The token for a login, followed by its extensions.
    pub(crate) async fn get(&self) -> Result<Secret, TokenError> {
        let mut current = self.current.lock().await;
        let now = self.clock.monotonic();
        if let Some((token, renew_at)) = current.as_ref()
            && now < *renew_at
        {
            return Ok(token.clone());
        }

        let (token, lifetime) = match self.source.clone() {
            // The file is read each time, so that a running command sees a logout and the renewals of others.
            TokenSource::Personal { login, extensions } => {
                return Ok(with_extensions(&login.token().await?, &extensions));
            }
            TokenSource::Provider { url, client_id, secret, scope, extensions, authorities } => {
                let request = move || {
                    request_token(&url, &client_id, &secret, &scope, &authorities)
                        .map_err(|reason| TokenError::Provider { url, reason })
                };
                let (token, lifetime) = chronik_env::blocking(request).await?;
                (with_extensions(&token, &extensions), lifetime)
            }
            TokenSource::Msk { region, login } => {
                let key = match login {
                    AwsLogin::Key(key) => key,
                    AwsLogin::Role(source) => {
                        let role = Credentials::of_role(&source, &|name| {
                            env_var(name).filter(|value| !value.is_empty())
                        })
                        .map_err(TokenError::AwsRole)?;
                        aws_key(&region, &role)
                            .await
                            .map_err(|error| TokenError::AwsRole(error.message))?
                    }
                };
                // The key of a role can end before the signature.
                (aws::msk_token(&region, &key, self.clock.wall()), LIFETIME_DEFAULT)
            }
        };

        *current = Some((token.clone(), now.after(lifetime.min(LIFETIME_MAX) / 2)));
        Ok(token)
    }
}

/// Appends the comma-separated `extensions` to a token, with the separator of OAUTHBEARER.
fn with_extensions(token: &Secret, extensions: &str) -> Secret {
    let mut parts = vec![token.expose()];
    parts.extend(extensions.split(',').map(str::trim).filter(|pair| !pair.is_empty()));
    Secret::new(parts.join("\u{1}"))
}

/// A new token of a provider, and its lifetime. Blocks.
fn request_token(
    url: &str,
    id: &str,
    secret: &Secret,
    scope: &str,
    authorities: &[Vec<u8>],
) -> Result<(Secret, Duration), ProviderError> {
    // The ID and the secret are not form-encoded, as in Kafka's Java client and librdkafka.
    let authorization =
        Secret::new(format!("Basic {}", STANDARD.encode(format!("{id}:{}", secret.expose()))));
    let mut fields = vec![("grant_type", "client_credentials")];
    if !scope.is_empty() {
        fields.push(("scope", scope));
    }
    let form = http::encode_form(&fields);
    let response = http::ProviderClient::new(authorities)
        .post_form(url, Some(authorization.expose()), &form)
        .and_then(http::Document::into_success)
        .map_err(ProviderError::Http)?;

    let response: Value = serde_json::from_slice(&response).map_err(|_| ProviderError::NotJson)?;
    let token = response
        .get("access_token")
        .and_then(Value::as_str)
        .filter(|token| !token.is_empty() && token.chars().all(|c| c.is_ascii_graphic()));
    let lifetime = seconds_field(&response, "expires_in").unwrap_or(LIFETIME_DEFAULT);
    Ok((Secret::new(token.ok_or(ProviderError::NoToken)?), lifetime))
}
