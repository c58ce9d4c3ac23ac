//! HTTP client for small documents: keys and tokens of identity providers, and the API of the web console.
//!
//! The functions block; see [`blocking`](crate::blocking). The certificates of the operating system are trusted.

use std::{fmt::Write as _, sync::Arc, time::Duration};

use ureq::{
    Agent,
    tls::{Certificate, RootCerts, TlsConfig},
};

/// Time limit of a request. A client waits for it during its login.
const TIMEOUT: Duration = Duration::from_secs(5);
const BODY_BYTES_MAX: u64 = 1 << 20;
/// Limit of the response text in an error.
const REASON_CHARS_MAX: usize = 300;

/// The document at an http or https URL.
///
/// # Errors
/// The server does not respond in time, or not with a document of at most 1 MiB.
pub fn get(url: &str) -> Result<Vec<u8>, String> {
    let response = agent().get(url).call();
    read(response.map_err(|error| error.to_string())?)
}

/// Sends an encoded form, with an `Authorization` header if there is one. Returns the response.
///
/// # Errors
/// The server does not respond in time, or not with a document of at most 1 MiB. The error contains the start of the
/// response, in which servers describe the reason.
pub fn post_form(url: &str, authorization: Option<&str>, form: &str) -> Result<Vec<u8>, String> {
    let request = agent().post(url).content_type("application/x-www-form-urlencoded");
    let request = authorization
        .into_iter()
        .fold(request, |request, credentials| request.header("Authorization", credentials));
    read(request.send(form).map_err(|error| error.to_string())?)
}

/// A session of the web console.
pub struct ConsoleSession {
    agent: Agent,
    api: String,
    cookie: String,
}

impl ConsoleSession {
    /// A session without a login at the console with this URL.
    #[must_use]
    pub fn new(url: &str) -> Self {
        let api = format!("{}/api/v1", url.trim_end_matches('/'));
        Self { agent: agent(), api, cookie: String::new() }
    }

    /// The document at the path with these parts.
    ///
    /// # Errors
    /// As [`post_form`].
    pub fn get(&self, path: &[String]) -> Result<Vec<u8>, String> {
        let mut url = self.api.clone();
        for part in path {
            url.push('/');
            encode(part, &mut url);
        }
        let response = self.agent.get(url).header("Cookie", &self.cookie).call();
        read(response.map_err(|error| error.to_string())?)
    }

    /// Sends JSON to `login` or `logout`, and keeps the cookie of the response.
    ///
    /// # Errors
    /// As [`post_form`].
    pub fn post(&mut self, path: &str, json: &str) -> Result<(), String> {
        let request =
            self.agent.post(format!("{}/{path}", self.api)).content_type("application/json");
        let request = request.header("X-Chronik", "1").header("Cookie", &self.cookie);
        let response = request.send(json).map_err(|error| error.to_string())?;
        let cookie = response.headers().get("Set-Cookie").and_then(|value| value.to_str().ok());
        cookie
            .and_then(|cookie| cookie.split(';').next())
            .unwrap_or_default()
            .clone_into(&mut self.cookie);
        read(response).map(drop)
    }
}

/// Encodes fields for the body of a form or the query of a URL.
#[must_use]
pub fn encode_form(fields: &[(&str, &str)]) -> String {
    let mut text = String::new();
    for (name, value) in fields {
        if !text.is_empty() {
            text.push('&');
        }
        encode(name, &mut text);
        text.push('=');
        encode(value, &mut text);
    }
    text
}

fn encode(part: &str, text: &mut String) {
    for byte in part.bytes() {
        if byte.is_ascii_alphanumeric() || b"-._~".contains(&byte) {
            text.push(char::from(byte));
        } else {
            let _ = write!(text, "%{byte:02X}");
        }
    }
}

fn agent() -> Agent {
    let roots = rustls_native_certs::load_native_certs().certs;
    let roots = roots.iter().map(|root| Certificate::from_der(root).to_owned()).collect();
    let provider = Arc::new(rustls::crypto::aws_lc_rs::default_provider());
    let tls = TlsConfig::builder()
        .root_certs(RootCerts::Specific(Arc::new(roots)))
        .unversioned_rustls_crypto_provider(provider)
        .build();
    let config = Agent::config_builder().timeout_global(Some(TIMEOUT)).tls_config(tls);
    config.http_status_as_error(false).build().new_agent()
}

fn read(response: ureq::http::Response<ureq::Body>) -> Result<Vec<u8>, String> {
    let status = response.status();
    let body = response.into_body().into_with_config().limit(BODY_BYTES_MAX);
    let body = body.read_to_vec().map_err(|error| error.to_string())?;
    if status.is_success() {
        return Ok(body);
    }
    let reason: String = String::from_utf8_lossy(&body).chars().take(REASON_CHARS_MAX).collect();
    Err(format!("HTTP status {}: {}", status.as_u16(), reason.trim()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn separators_in_fields_are_encoded() {
        let encoded = encode_form(&[("a", "b&c=d+e f/é"), ("g", "")]);
        assert_eq!(encoded, "a=b%26c%3Dd%2Be%20f%2F%C3%A9&g=");
    }
}
