//! The device flow (RFC 8628): a person confirms a code in any browser, while the program asks for the outcome.

use std::time::Duration;

use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use chronik_env::{Env, blocking};
use chronik_types::Secret;

use crate::oidc::{
    Endpoints, IssuedTokens, OidcClient, OidcError, code_challenge, seconds_field, text_field,
    url_field,
};

const GRANT_TYPE: &str = "urn:ietf:params:oauth:grant-type:device_code";
/// The pause between two requests if the provider states none, and its increase after `slow_down`.
const INTERVAL_STEP: Duration = Duration::from_secs(5);
const INTERVAL_MIN: Duration = Duration::from_secs(1);
const INTERVAL_MAX: Duration = Duration::from_secs(60);
const WAIT_MAX: Duration = Duration::from_secs(30 * 60);
/// The number of requests in a row that can fail without a refusal, before the login fails.
const FAILURES_MAX: u32 = 3;

/// A login that waits for its person.
#[derive(Clone)]
pub struct DeviceLogin {
    /// The page that the person opens.
    pub url: String,
    /// The code that the person enters or compares there.
    pub user_code: String,
    client: OidcClient,
    endpoints: Endpoints,
    device_code: Secret,
    verifier: Secret,
    interval: Duration,
    lifetime: Duration,
}

impl DeviceLogin {
    /// Requests the codes.
    ///
    /// # Errors
    /// See [`OidcError`].
    pub async fn start(env: &Env, client: OidcClient) -> Result<Self, OidcError> {
        let verifier = Secret::new(URL_SAFE_NO_PAD.encode(env.rng.bytes::<32>()));
        blocking(move || Self::request(client, verifier)).await
    }

    /// Waits for the tokens; `None` if the code expires first.
    ///
    /// # Errors
    /// The person or the provider refuses the login, or the provider keeps failing.
    pub async fn wait(&self, env: &Env) -> Result<Option<IssuedTokens>, OidcError> {
        let deadline = env.clock.monotonic().after(self.lifetime);
        let mut interval = self.interval;
        let mut failures = 0;
        while env.clock.monotonic() < deadline {
            tokio::time::sleep(interval).await;
            let login = self.clone();
            let error = match blocking(move || login.request_tokens()).await {
                Ok(tokens) => return Ok(Some(tokens)),
                Err(error) => error,
            };

            match &error {
                OidcError::Refused { code, .. } if code == "authorization_pending" => failures = 0,
                OidcError::Refused { code, .. } if code == "slow_down" => interval += INTERVAL_STEP,
                OidcError::Refused { code, .. } if code == "expired_token" => break,
                OidcError::Failed { .. } if failures < FAILURES_MAX => {
                    failures += 1;
                    interval += INTERVAL_STEP;
                }
                _ => return Err(error),
            }
        }
        Ok(None)
    }

    fn request(client: OidcClient, verifier: Secret) -> Result<Self, OidcError> {
        let endpoints = client.endpoints()?;
        // The standard has no PKCE here, but Keycloak can require it. OAuth tells providers to ignore unknown fields.
        let challenge = code_challenge(&verifier);
        let mut fields = vec![
            ("scope", client.scope.as_str()),
            ("code_challenge", challenge.as_str()),
            ("code_challenge_method", "S256"),
        ];
        fields.extend(client.parameters.fields());
        let endpoint = endpoints.url("device_authorization_endpoint")?;
        let response = client.post_with_client_in_form(&endpoint, &fields)?;

        // The first page has the code filled in. Google has its own name for the field.
        let pages = ["verification_uri_complete", "verification_uri", "verification_url"];
        let url = pages.into_iter().find_map(|name| url_field(&response, name).ok());
        let interval = seconds_field(&response, "interval").unwrap_or(INTERVAL_STEP);
        let lifetime = seconds_field(&response, "expires_in").unwrap_or(WAIT_MAX);
        Ok(Self {
            url: url.ok_or(OidcError::Missing("verification_uri"))?,
            user_code: text_field(&response, "user_code")?,
            device_code: Secret::new(text_field(&response, "device_code")?),
            interval: interval.clamp(INTERVAL_MIN, INTERVAL_MAX),
            lifetime: lifetime.min(WAIT_MAX),
            client,
            endpoints,
            verifier,
        })
    }

    fn request_tokens(&self) -> Result<IssuedTokens, OidcError> {
        let grant = [
            ("grant_type", GRANT_TYPE),
            ("device_code", self.device_code.expose()),
            ("code_verifier", self.verifier.expose()),
        ];
        self.client.request_tokens(&self.endpoints, &grant)
    }
}
