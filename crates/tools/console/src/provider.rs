//! Identity provider: client of an OpenID Connect provider, for the authorization code flow with PKCE.
//!
//! **Invariants**
//! - ID tokens only prove that a login belongs to the browser that started it. The rights of a user follow from the
//!   access token, which the cluster verifies as that of any other client.

use std::{collections::BTreeSet, fmt, sync::Arc, time::Duration};

use axum::http::StatusCode;
use base64::{Engine as _, engine::general_purpose::URL_SAFE_NO_PAD};
use chronik_client::oidc::{Endpoints, IssuedTokens, OidcClient, OidcError, code_challenge};
use chronik_env::{Env, blocking, http};
use chronik_security::sasl::{InvalidToken, LoginParameters, TokenKeys, TokenRules, TokenVerifier};
use chronik_types::{Monotonic, Secret};
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value};
use tokio::sync::{Mutex, Semaphore};

use crate::failure::{ApiError, Result};

/// Requests to the provider that run at the same time.
pub(crate) const REQUESTS_MAX: usize = 4;
/// The time after which the endpoints are requested again.
const ENDPOINTS_LIFETIME: Duration = Duration::from_secs(10 * 60);
/// An access token is renewed this long before it expires, or after half of its lifetime.
const RENEWAL_MARGIN_MS: i64 = 60_000;

/// Reads certificates in DER. Blocks.
type ReadAuthorities = dyn Fn(&Env) -> Result<Vec<Vec<u8>>, String> + Send + Sync;

/// An identity provider at which users can log in.
#[derive(Clone)]
pub struct IdentityProvider {
    /// The URL that identifies the provider.
    pub issuer: String,
    /// The ID of the console at the provider.
    pub client_id: String,
    /// The secret of the console at the provider; `None` for a public client.
    pub client_secret: Option<Secret>,
    /// The requested scopes, separated by spaces.
    pub scope: String,
    /// Further parameters of the request for a login.
    pub parameters: LoginParameters,
    /// The maximum difference between the clocks.
    pub clock_skew: Duration,
    /// The authorities that the listener with its tokens trusts for the provider. They are read for each request, so that a new file
    /// needs no restart.
    pub authorities: Arc<ReadAuthorities>,
}

impl fmt::Debug for IdentityProvider {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("IdentityProvider").field("issuer", &self.issuer).finish_non_exhaustive()
    }
}

/// The random values of a login.
pub(crate) struct LoginValues {
    pub state: String,
    pub nonce: String,
    pub code_verifier: Secret,
    /// The URL of the console to which the provider sends the browser.
    pub redirect_uri: String,
}

/// The tokens of a user, as a part of a session.
#[derive(Clone, Serialize, Deserialize)]
pub(crate) struct Tokens {
    pub access: String,
    /// `None` if the provider issues none, or no longer accepts it.
    pub refresh: Option<String>,
    pub expiry_ms: i64,
    /// The time from which any node can begin a renewal.
    pub renewal_ms: i64,
    /// Whether a node has begun a renewal, and has not stored its outcome.
    pub is_claimed: bool,
}

pub(crate) struct Provider {
    env: Env,
    pub options: IdentityProvider,
    endpoints: Mutex<Option<(Monotonic, Endpoints)>>,
    requests: Semaphore,
}

impl Provider {
    pub fn new(env: Env, options: IdentityProvider) -> Self {
        let requests = Semaphore::new(REQUESTS_MAX);
        Self { env, options, endpoints: Mutex::default(), requests }
    }

    /// The host of the provider, as its name for users.
    pub fn host(&self) -> String {
        let issuer = &self.options.issuer;
        http::web_url(issuer).map_or_else(|| issuer.clone(), |url| url.authority().to_owned())
    }

    /// The URL at which the user logs in.
    pub async fn login_url(&self, login: &LoginValues) -> Result<String> {
        let endpoint = self.endpoints().await?.url("authorization_endpoint")?;
        let challenge = code_challenge(&login.code_verifier);
        let mut fields: Vec<(&str, &str)> = vec![
            ("response_type", "code"),
            ("client_id", &self.options.client_id),
            ("scope", &self.options.scope),
            ("redirect_uri", &login.redirect_uri),
            ("state", &login.state),
            ("nonce", &login.nonce),
            ("code_challenge", &challenge),
            ("code_challenge_method", "S256"),
        ];
        fields.extend(self.options.parameters.fields());

        let query = http::encode_form(&fields);
        let separator = if endpoint.contains('?') { '&' } else { '?' };
        Ok(format!("{endpoint}{separator}{query}"))
    }

    /// Exchanges the code that the browser has received for tokens.
    pub async fn exchange(&self, login: LoginValues, code: String) -> Result<Tokens> {
        let LoginValues { nonce, code_verifier, redirect_uri, .. } = login;
        let endpoints = self.endpoints().await?;
        let keys_url = endpoints.url("jwks_uri")?;

        let issued = self.request(move |client| {
            let grant = [
                ("grant_type", "authorization_code"),
                ("code", code.as_str()),
                ("redirect_uri", redirect_uri.as_str()),
                ("code_verifier", code_verifier.expose()),
            ];
            client.request_tokens(&endpoints, &grant)
        });
        let issued = issued.await?;
        let keys = self.request(move |client| {
            let keys = TokenKeys::parse(&client.get(&keys_url)?);
            keys.map_err(|reason| OidcError::Failed { url: keys_url, reason })
        });
        let keys = keys.await?;

        let id_token = issued.id.as_ref().map_or("", Secret::expose);
        self.verify_id_token(&keys, id_token, &nonce).map_err(|error| {
            let text = format!("the ID token of {} is not accepted: {error}", self.host());
            ApiError::new(StatusCode::UNAUTHORIZED, text)
        })?;
        self.tokens(issued)
    }

    /// Requests another access token; `None` if the login has ended at the provider.
    pub async fn refresh(&self, token: String) -> Result<Option<Tokens>> {
        let endpoints = self.endpoints().await?;
        match self.request(move |client| client.refresh(&endpoints, &token)).await {
            Err(error) if error.needs_new_login() => Ok(None),
            issued => self.tokens(issued?).map(Some),
        }
    }

    async fn endpoints(&self) -> Result<Endpoints> {
        let mut known = self.endpoints.lock().await;
        let now = self.env.clock.monotonic();
        if let Some((time, endpoints)) = &*known
            && now.since(*time) < ENDPOINTS_LIFETIME
        {
            return Ok(endpoints.clone());
        }

        let endpoints = self.request(OidcClient::endpoints).await?;
        *known = Some((now, endpoints.clone()));
        Ok(endpoints)
    }

    /// Runs a request on a thread that can block.
    async fn request<T: Send + 'static>(
        &self,
        send: impl FnOnce(&OidcClient) -> Result<T, OidcError> + Send + 'static,
    ) -> Result<T, OidcError> {
        let _permit = self.requests.acquire().await;
        let env = self.env.clone();
        let IdentityProvider {
            issuer,
            client_id,
            client_secret,
            scope,
            parameters,
            authorities,
            ..
        } = self.options.clone();

        blocking(move || {
            let authorities = authorities(&env).map_err(|error| OidcError::Failed {
                url: issuer.clone(),
                reason: format!("its trust store: {error}"),
            })?;
            send(&OidcClient {
                issuer,
                id: client_id,
                secret: client_secret,
                scope,
                parameters,
                authorities,
            })
        })
        .await
    }

    fn verify_id_token(
        &self,
        keys: &TokenKeys,
        token: &str,
        nonce: &str,
    ) -> Result<(), InvalidToken> {
        let rules = TokenRules {
            issuer: Some(self.options.issuer.clone()),
            audiences: Some(BTreeSet::from([self.options.client_id.clone()])),
            subject_claim: "sub".to_owned(),
            groups_claim: None,
            clock_skew: self.options.clock_skew,
        };
        let now = self.env.clock.wall();
        let verifier = TokenVerifier { keys, are_keys_outdated: false, rules: &rules, now };
        verifier.verify_id_token(token, &self.options.client_id, nonce)
    }

    fn tokens(&self, issued: IssuedTokens) -> Result<Tokens> {
        let access = issued.access.expose().to_owned();
        let expiry_ms = expiry_of(&access).ok_or_else(|| {
            let host = self.host();
            let text = format!("the access token of {host} is opaque, and not a signed token (JWT)");
            let hint = "The cluster cannot verify it. Providers issue a signed token for a scope of the cluster \
                        (console.oidc.scope), or with console.oidc.parameters=audience=API.";
            ApiError::new(StatusCode::BAD_GATEWAY, text).hint(hint)
        })?;

        let left_ms = expiry_ms.saturating_sub(self.env.clock.wall().0);
        let renewal_ms = expiry_ms - (left_ms / 2).clamp(0, RENEWAL_MARGIN_MS);
        let refresh = issued.refresh.map(|token| token.expose().to_owned());
        Ok(Tokens { access, refresh, expiry_ms, renewal_ms, is_claimed: false })
    }
}

impl Tokens {
    /// The error if the cluster does not accept the access token.
    pub fn rejected(&self, reason: &str) -> ApiError {
        let claims = claims(&self.access).unwrap_or_default();
        let claim = |name: &str| claims.get(name).cloned().unwrap_or_default();
        let text = format!(
            "the cluster does not accept the access token, which has the issuer {} and the audience {} ({reason})",
            claim("iss"),
            claim("aud")
        );
        ApiError::new(StatusCode::UNAUTHORIZED, text).hint(
            "Compare them with sasl.oauthbearer.expected.issuer and sasl.oauthbearer.expected.audience.",
        )
    }
}

impl From<OidcError> for ApiError {
    fn from(error: OidcError) -> Self {
        if error.needs_new_login() {
            let text = format!("this login is already over: {error}");
            return Self::invalid(text).hint("Log in again.");
        }

        let hint = match error {
            OidcError::OtherIssuer(_) => "Set console.oidc.issuer to exactly this value.",
            OidcError::Refused { .. } => {
                "Check console.oidc.client.id and console.oidc.client.secret."
            }
            OidcError::Failed { .. } | OidcError::Missing(_) => {
                "Check console.oidc.issuer, and that the node can reach this address. The option \
                 ssl.truststore.location of the login module names a private authority."
            }
        };
        let text = format!("the request to the identity provider failed: {error}");
        Self::new(StatusCode::BAD_GATEWAY, text).hint(hint)
    }
}

/// The end of a token in milliseconds since the Unix epoch, without a verification.
fn expiry_of(token: &str) -> Option<i64> {
    let seconds = claims(token)?.get("exp")?.as_f64()?;
    Some((seconds * 1_000.0) as i64)
}

/// Whether a text has the form of a signed token.
pub(crate) fn is_signed_token(text: &str) -> bool {
    claims(text).is_some()
}

/// The claims of a signed token, without a verification.
fn claims(token: &str) -> Option<Map<String, Value>> {
    let payload = URL_SAFE_NO_PAD.decode(token.split('.').nth(1)?).ok()?;
    serde_json::from_slice(&payload).ok()
}
