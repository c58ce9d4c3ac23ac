//! Identity provider: client of an OpenID Connect provider, for the authorization code flow with PKCE.
//!
//! **Invariants**
//! - ID tokens only prove that a login belongs to the browser that started it. The rights of a user follow from the
//!   access token, which the cluster verifies as that of any other client.

use std::{collections::BTreeSet, fmt, sync::Arc, time::Duration};

use aws_lc_rs::digest::{SHA256, digest};
use axum::http::StatusCode;
use base64::{
    Engine as _,
    engine::general_purpose::{STANDARD, URL_SAFE_NO_PAD},
};
use chronik_env::{Env, blocking, http};
use chronik_security::sasl::{
    ClientCredentials, InvalidToken, Mechanism, TokenKeys, TokenRules, TokenVerifier,
};
use chronik_types::{Monotonic, Secret};
use serde::Deserialize;
use serde_json::{Map, Value};
use tokio::sync::{Mutex, Semaphore};

use crate::failure::{ApiError, Result};

/// Requests to the provider that run at the same time.
const REQUESTS_MAX: usize = 4;
/// The time after which the endpoints are requested again.
const ENDPOINTS_LIFETIME: Duration = Duration::from_secs(10 * 60);
/// An access token is renewed this long before it expires, or after half of its lifetime.
const RENEWAL_MARGIN: Duration = Duration::from_secs(60);

/// An identity provider at which users can log in, and the listener that accepts its access tokens.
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
    /// The listener for logins with access tokens.
    pub client: chronik_client::Options,
    /// See [`Options::addresses`](crate::Options::addresses).
    pub addresses: Option<chronik_client::AddressMap>,
    /// The rules of this listener.
    pub rules: TokenRules,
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

/// The endpoints that the provider publishes.
#[derive(Clone, Deserialize)]
struct Endpoints {
    issuer: String,
    authorization_endpoint: String,
    token_endpoint: String,
    jwks_uri: String,
}

#[derive(Deserialize)]
struct TokenResponse {
    access_token: String,
    refresh_token: Option<String>,
    id_token: Option<String>,
}

/// The tokens of a user.
pub(crate) struct Tokens {
    access: Secret,
    /// `None` if the provider issues none, or no longer accepts it.
    pub refresh: Option<Secret>,
    /// The claims of the access token, which only the cluster verifies.
    claims: Map<String, Value>,
    pub expire: Monotonic,
    /// The time of the next renewal.
    pub renew: Monotonic,
}

/// The tokens of a session, locked during a renewal.
pub(crate) type SharedTokens = Arc<Mutex<Tokens>>;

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
    pub fn host(&self) -> &str {
        let issuer = &self.options.issuer;
        let address = issuer.split_once("://").map_or(issuer.as_str(), |(_, address)| address);
        address.split('/').next().unwrap_or(address)
    }

    /// The URL at which the user logs in.
    pub async fn login_url(&self, login: &LoginValues) -> Result<String> {
        let endpoint = self.endpoints().await?.authorization_endpoint;
        let challenge = digest(&SHA256, login.code_verifier.expose().as_bytes());
        let query = http::encode_form(&[
            ("response_type", "code"),
            ("client_id", &self.options.client_id),
            ("scope", &self.options.scope),
            ("redirect_uri", &login.redirect_uri),
            ("state", &login.state),
            ("nonce", &login.nonce),
            ("code_challenge", &URL_SAFE_NO_PAD.encode(challenge)),
            ("code_challenge_method", "S256"),
        ]);
        let separator = if endpoint.contains('?') { '&' } else { '?' };
        Ok(format!("{endpoint}{separator}{query}"))
    }

    /// Exchanges the code that the browser has received for tokens.
    pub async fn exchange(&self, login: &LoginValues, code: &str) -> Result<Tokens> {
        let grant = [
            ("grant_type", "authorization_code"),
            ("code", code),
            ("redirect_uri", &login.redirect_uri),
            ("code_verifier", login.code_verifier.expose()),
        ];
        let response = self.request_tokens(&grant).await?;
        let keys_url = self.endpoints().await?.jwks_uri;
        let keys = self.request(keys_url, None, None, TokenKeys::parse).await?;
        let id_token = response.id_token.as_deref().unwrap_or_default();
        self.verify_id_token(&keys, id_token, &login.nonce).map_err(|error| {
            let text = format!("the ID token of {} is not accepted: {error}", self.host());
            ApiError::new(StatusCode::UNAUTHORIZED, text)
        })?;
        self.tokens(response)
    }

    /// Requests another access token.
    pub async fn refresh(&self, refresh_token: &Secret) -> Result<Tokens> {
        let grant = [("grant_type", "refresh_token"), ("refresh_token", refresh_token.expose())];
        let mut tokens = self.tokens(self.request_tokens(&grant).await?)?;
        // Without a new refresh token, the previous one remains valid.
        tokens.refresh.get_or_insert_with(|| refresh_token.clone());
        Ok(tokens)
    }

    async fn endpoints(&self) -> Result<Endpoints> {
        let mut known = self.endpoints.lock().await;
        let now = self.env.clock.monotonic();
        if let Some((time, endpoints)) = &*known
            && now.since(*time) < ENDPOINTS_LIFETIME
        {
            return Ok(endpoints.clone());
        }
        let issuer = &self.options.issuer;
        let url = format!("{}/.well-known/openid-configuration", issuer.trim_end_matches('/'));
        let endpoints: Endpoints = self.request(url, None, None, parse).await?;
        if endpoints.issuer != *issuer {
            let text = format!("the identity provider has the issuer {}", endpoints.issuer);
            let hint = "Set console.oidc.issuer to exactly this value.";
            return Err(ApiError::new(StatusCode::BAD_GATEWAY, text).hint(hint));
        }
        *known = Some((now, endpoints.clone()));
        Ok(endpoints)
    }

    async fn request_tokens(&self, grant: &[(&str, &str)]) -> Result<TokenResponse> {
        let url = self.endpoints().await?.token_endpoint;
        let id = self.options.client_id.as_str();
        let (form, authorization) = match &self.options.client_secret {
            Some(secret) => {
                // Both parts are encoded as in a form, but separated by a colon.
                let credentials = http::encode_form(&[(id, secret.expose())]).replacen('=', ":", 1);
                let credentials = format!("Basic {}", STANDARD.encode(credentials));
                (http::encode_form(grant), Some(Secret::new(credentials)))
            }
            None => (http::encode_form(&[grant, &[("client_id", id)]].concat()), None),
        };
        let response = self.request(url, Some(Secret::new(form)), authorization, parse).await;
        response.map_err(|error| {
            error.hint("Log in again. If it fails again, check console.oidc.client.id and console.oidc.client.secret.")
        })
    }

    /// Requests a document, with POST if there is a form.
    async fn request<T: Send + 'static>(
        &self,
        url: String,
        form: Option<Secret>,
        authorization: Option<Secret>,
        parse: fn(&[u8]) -> Result<T, String>,
    ) -> Result<T> {
        let _permit = self.requests.acquire().await;
        let request = move || {
            let body = match form {
                Some(form) => {
                    let authorization = authorization.as_ref().map(Secret::expose);
                    http::post_form(&url, authorization, form.expose())
                }
                None => http::get(&url),
            };
            body.and_then(|body| parse(&body)).map_err(|reason| format!("{url}: {reason}"))
        };
        blocking(request).await.map_err(|reason| {
            let text = format!("the request to the identity provider failed: {reason}");
            ApiError::new(StatusCode::BAD_GATEWAY, text)
                .hint("Check console.oidc.issuer, and that the node can reach this address.")
        })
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
            clock_skew: self.options.rules.clock_skew,
        };
        let verifier = TokenVerifier { keys, rules: &rules, now: self.env.clock.wall() };
        verifier.verify_id_token(token, nonce)
    }

    fn tokens(&self, response: TokenResponse) -> Result<Tokens> {
        let access = Secret::new(response.access_token);
        let claims = claims(access.expose()).ok_or_else(|| {
            let text = format!("the access token of {} is not a signed token (JWT)", self.host());
            let hint = "The cluster cannot verify it. Providers often issue signed tokens for another scope; see \
                        console.oidc.scope.";
            ApiError::new(StatusCode::BAD_GATEWAY, text).hint(hint)
        })?;
        let expiry = claims.get("exp").and_then(Value::as_f64).unwrap_or_default();
        let left = expiry - self.env.clock.wall().0 as f64 / 1000.0;
        let left = Duration::try_from_secs_f64(left).unwrap_or_default();
        let refresh = response.refresh_token.map(Secret::new);
        let margin = if refresh.is_some() { RENEWAL_MARGIN.min(left / 2) } else { Duration::ZERO };
        let now = self.env.clock.monotonic();
        let (expire, renew) = (now.after(left), now.after(left.saturating_sub(margin)));
        Ok(Tokens { access, refresh, claims, expire, renew })
    }
}

impl Tokens {
    /// The login at the cluster. The name of the user is only shown: the cluster reads it from the token.
    pub fn credentials(&self, rules: &TokenRules) -> ClientCredentials {
        let user = self.claims.get(&rules.subject_claim).and_then(Value::as_str);
        ClientCredentials {
            mechanism: Mechanism::OAuthBearer,
            user: user.unwrap_or_default().to_owned(),
            password: self.access.clone(),
        }
    }

    /// The error if the cluster does not accept the access token.
    pub fn rejected(&self) -> ApiError {
        let claim = |name| self.claims.get(name).unwrap_or(&Value::Null);
        let text = format!(
            "the cluster does not accept the access token, which has the issuer {} and the audience {}",
            claim("iss"),
            claim("aud")
        );
        ApiError::new(StatusCode::UNAUTHORIZED, text).hint(
            "Compare them with sasl.oauthbearer.expected.issuer and sasl.oauthbearer.expected.audience. The log of \
             the node contains the reason.",
        )
    }
}

fn parse<T: for<'de> Deserialize<'de>>(json: &[u8]) -> Result<T, String> {
    serde_json::from_slice(json).map_err(|error| error.to_string())
}

/// The user of a token that the cluster has verified.
pub(crate) fn subject_of(token: &str, claim: &str) -> String {
    let subject = claims(token).and_then(|claims| Some(claims.get(claim)?.as_str()?.to_owned()));
    subject.unwrap_or_default()
}

/// The claims of a signed token, without a verification.
fn claims(token: &str) -> Option<Map<String, Value>> {
    let payload = URL_SAFE_NO_PAD.decode(token.split('.').nth(1)?).ok()?;
    serde_json::from_slice(&payload).ok()
}
