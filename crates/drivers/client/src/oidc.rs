//! Requests to an OpenID Connect provider, for the logins of people at the console and the command line.
//!
//! The functions block; see [`chronik_env::blocking`].

use std::time::Duration;

use aws_lc_rs::digest::{SHA256, digest};
use base64::Engine as _;
use base64::engine::general_purpose::{STANDARD, URL_SAFE_NO_PAD};
use chronik_env::http::{self, ProviderClient};
use chronik_security::sasl::LoginParameters;
use chronik_types::Secret;
use serde_json::Value;

/// Limit of a text of the provider in an error.
const REASON_CHARS_MAX: usize = 300;

/// A program as the client of a provider.
#[derive(Clone)]
pub struct OidcClient {
    /// The URL that identifies the provider.
    pub issuer: String,
    /// The ID of the program at the provider.
    pub id: String,
    /// Its secret; `None` for a public client.
    pub secret: Option<Secret>,
    /// The requested scopes, separated by spaces.
    pub scope: String,
    /// Further parameters of the request for a login.
    pub parameters: LoginParameters,
    /// The certificates that are trusted besides those of the operating system, in DER.
    pub authorities: Vec<Vec<u8>>,
}

/// The document in which a provider publishes its URLs.
#[derive(Clone)]
pub struct Endpoints(Value);

/// The response of the token endpoint.
pub struct IssuedTokens {
    /// The token for the cluster.
    pub access: Secret,
    /// The token for the next renewal.
    pub refresh: Option<Secret>,
    /// The token that describes the login to the program.
    pub id: Option<Secret>,
    /// The lifetime of the access token, if the provider states it.
    pub lifetime: Option<Duration>,
}

/// The failure of a request to a provider.
#[derive(Debug, thiserror::Error)]
pub enum OidcError {
    /// The provider is not available, or its response is not understood.
    #[error("{url}: {reason}")]
    Failed {
        /// The URL of the request.
        url: String,
        /// The error of the connection, or the start of the response.
        reason: String,
    },
    /// An error response of OAuth 2.0.
    #[error("the identity provider responded with {code} ({description})")]
    Refused {
        /// Such as `invalid_grant`.
        code: String,
        /// The explanation for people.
        description: String,
    },
    /// The provider has another name than the configured one.
    #[error("the identity provider has the issuer {0}")]
    OtherIssuer(String),
    /// A required field is missing or malformed.
    #[error("the response of the identity provider has no valid {0}")]
    Missing(&'static str),
}

impl OidcError {
    /// Whether a code or a refresh token was used before, has expired or was revoked, or the provider
    /// needs the person, as for a second factor (OpenID Connect Core, 3.1.2.6).
    #[must_use]
    pub fn needs_new_login(&self) -> bool {
        self.has_code(&[
            "invalid_grant",
            "interaction_required",
            "login_required",
            "consent_required",
        ])
    }

    fn has_code(&self, codes: &[&str]) -> bool {
        matches!(self, Self::Refused { code, .. } if codes.contains(&code.as_str()))
    }
}

impl Endpoints {
    /// The URL with a name such as `token_endpoint`.
    ///
    /// # Errors
    /// The provider has no such endpoint.
    pub fn url(&self, name: &'static str) -> Result<String, OidcError> {
        url_field(&self.0, name)
    }
}

impl OidcClient {
    /// Requests the endpoints.
    ///
    /// # Errors
    /// See [`OidcError`].
    pub fn endpoints(&self) -> Result<Endpoints, OidcError> {
        let url = format!("{}/.well-known/openid-configuration", self.issuer.trim_end_matches('/'));
        let document: Value = serde_json::from_slice(&self.get(&url)?).unwrap_or_default();

        let issuer = url_field(&document, "issuer")?;
        if issuer != self.issuer {
            return Err(OidcError::OtherIssuer(issuer));
        }
        Ok(Endpoints(document))
    }

    /// Requests a public document.
    ///
    /// # Errors
    /// See [`OidcError::Failed`].
    pub fn get(&self, url: &str) -> Result<Vec<u8>, OidcError> {
        ProviderClient::new(&self.authorities).get(url).map_err(|reason| failed(url, &reason))
    }

    /// Exchanges a grant for tokens.
    ///
    /// # Errors
    /// See [`OidcError`].
    pub fn request_tokens(
        &self,
        endpoints: &Endpoints,
        grant: &[(&str, &str)],
    ) -> Result<IssuedTokens, OidcError> {
        let response = self.post(&endpoints.url("token_endpoint")?, grant)?;
        Ok(IssuedTokens {
            access: Secret::new(text_field(&response, "access_token")?),
            refresh: text_field(&response, "refresh_token").ok().map(Secret::new),
            id: text_field(&response, "id_token").ok().map(Secret::new),
            lifetime: seconds_field(&response, "expires_in"),
        })
    }

    /// Requests another access token.
    ///
    /// # Errors
    /// See [`OidcError`].
    pub fn refresh(&self, endpoints: &Endpoints, token: &str) -> Result<IssuedTokens, OidcError> {
        let grant = [("grant_type", "refresh_token"), ("refresh_token", token)];
        let with_scope = [grant.as_slice(), &[("scope", &self.scope)]].concat();

        // Entra needs the scope. Other providers refuse it if the login has been granted less (RFC 6749, section 6).
        let mut tokens = match self.request_tokens(endpoints, &with_scope) {
            Err(error) if error.has_code(&["invalid_scope", "invalid_request"]) => {
                let second = self.request_tokens(endpoints, &grant);
                second.map_err(|second| if second.needs_new_login() { second } else { error })?
            }
            result => result?,
        };
        // Without a new refresh token, the previous one remains valid.
        tokens.refresh.get_or_insert_with(|| Secret::new(token));
        Ok(tokens)
    }

    /// Sends a form in the name of this client. A response that is not JSON counts as `null`.
    pub(crate) fn post(&self, url: &str, fields: &[(&str, &str)]) -> Result<Value, OidcError> {
        let id = self.id.as_str();
        let Some(secret) = &self.secret else {
            return self.send(url, &[fields, &[("client_id", id)]].concat(), None);
        };

        // Both parts are encoded as in a form, but separated by a colon.
        let credentials = http::encode_form(&[(id, secret.expose())]).replacen('=', ":", 1);
        let authorization = Secret::new(format!("Basic {}", STANDARD.encode(credentials)));
        self.send(url, fields, Some(&authorization))
    }

    /// Like [`Self::post`], but first with the secret in the form. For the codes of a device, Dex and Google read the
    /// client only there, whereas other providers can restrict a client to the header.
    pub(crate) fn post_with_client_in_form(
        &self,
        url: &str,
        fields: &[(&str, &str)],
    ) -> Result<Value, OidcError> {
        let Some(secret) = &self.secret else { return self.post(url, fields) };
        let client = [("client_id", self.id.as_str()), ("client_secret", secret.expose())];
        match self.send(url, &[fields, &client].concat(), None) {
            Err(error) if error.has_code(&["invalid_client", "unauthorized_client"]) => {
                self.post(url, fields)
            }
            result => result,
        }
    }

    fn send(
        &self,
        url: &str,
        fields: &[(&str, &str)],
        authorization: Option<&Secret>,
    ) -> Result<Value, OidcError> {
        let form = Secret::new(http::encode_form(fields));
        let response = ProviderClient::new(&self.authorities)
            .post_form(url, authorization.map(Secret::expose), form.expose())
            .map_err(|reason| failed(url, &reason))?;

        let document: Value = serde_json::from_slice(&response.body).unwrap_or_default();
        let text = |name: &str| document.get(name).and_then(Value::as_str).map(printable);
        if let Some(code) = text("error") {
            let status = || format!("HTTP status {}", response.status);
            let description = text("error_description").unwrap_or_else(status);
            return Err(OidcError::Refused { code, description });
        }
        response.into_success().map_err(|reason| failed(url, &reason))?;
        Ok(document)
    }
}

/// The challenge of PKCE with the method `S256`.
#[must_use]
pub fn code_challenge(verifier: &Secret) -> String {
    URL_SAFE_NO_PAD.encode(digest(&SHA256, verifier.expose().as_bytes()))
}

/// A text without control characters, which could change a terminal or add fields to a message of OAUTHBEARER.
pub(crate) fn text_field(document: &Value, name: &'static str) -> Result<String, OidcError> {
    let text = document.get(name).and_then(Value::as_str);
    let text = text.filter(|text| !text.is_empty() && !text.contains(char::is_control));
    text.map(str::to_owned).ok_or(OidcError::Missing(name))
}

/// An http or https URL. A browser would also open other schemes, with other programs.
pub(crate) fn url_field(document: &Value, name: &'static str) -> Result<String, OidcError> {
    let url = text_field(document, name)?;
    if http::web_url(&url).is_some() { Ok(url) } else { Err(OidcError::Missing(name)) }
}

/// A number of seconds, which some providers send as text.
pub(crate) fn seconds_field(document: &Value, name: &str) -> Option<Duration> {
    let value = document.get(name)?;
    value.as_u64().or_else(|| value.as_str()?.parse().ok()).map(Duration::from_secs)
}

fn failed(url: &str, reason: &str) -> OidcError {
    OidcError::Failed { url: url.to_owned(), reason: printable(reason) }
}

fn printable(text: &str) -> String {
    text.replace(char::is_control, " ").chars().take(REASON_CHARS_MAX).collect()
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn only_printable_web_addresses_are_accepted() {
        assert!(url_field(&json!({"uri": "https://a/b?c=d"}), "uri").is_ok());
        for uri in [json!("file:///a"), json!("--flag"), json!("https://a\u{1b}[2J"), json!(1)] {
            assert!(url_field(&json!({ "uri": uri }), "uri").is_err(), "{uri}");
        }
    }
}
