//! HTTP client for small documents: keys and tokens of identity providers, and the API of the web console.
//! [`Service`] is the client of schema registries.
//!
//! The functions block; see [`blocking`](crate::blocking). The certificates of the operating system are trusted.
//! Each request, also the one after a redirect, selects its proxy from the environment.

mod client;
pub(crate) mod proxy;
mod service;

use std::{sync::Arc, time::Duration};

use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, utf8_percent_encode};
use reqwest::header::SET_COOKIE;
use rustls::ClientConfig;
use url::{Host, Url};

use self::client::{Client, Redirects, Request};
pub use self::service::Service;

/// Time limit of a request with its redirects. A client waits for it during its login.
const TIMEOUT: Duration = Duration::from_secs(5);
const BODY_BYTES_MAX: u64 = 1 << 20;
/// Limit of the response text in an error.
const REASON_CHARS_MAX: usize = 300;

/// The URL, if it is one of http or https.
#[must_use]
pub fn web_url(text: &str) -> Option<Url> {
    Url::parse(text).ok().filter(|url| matches!(url.scheme(), "http" | "https"))
}

/// Whether other machines can read or change the requests to this URL, and their responses.
#[must_use]
pub fn is_exposed(url: &Url) -> bool {
    let is_loopback = match url.host() {
        Some(Host::Domain(name)) => name == "localhost",
        Some(Host::Ipv4(address)) => address.is_loopback(),
        Some(Host::Ipv6(address)) => address.is_loopback(),
        None => false,
    };
    url.scheme() == "http" && !is_loopback
}

/// The document at an http or https URL.
///
/// # Errors
/// The server does not respond in time, or not with a document of at most 1 MiB.
pub fn get(url: &str) -> Result<Vec<u8>, String> {
    ProviderClient::new(&[]).get(url)
}

/// Like [`get`], but trusts only these certificates, in DER.
///
/// # Errors
/// As [`get`].
pub fn get_trusting(url: &str, roots: &[impl AsRef<[u8]>]) -> Result<Vec<u8>, String> {
    ProviderClient::trusting(roots).get(url)
}

/// Sends an encoded form, with an `Authorization` header if there is one. Returns the response.
///
/// # Errors
/// The server does not respond in time, or not with a document of at most 1 MiB. The error contains the start of the
/// response, in which servers describe the reason.
pub fn post_form(url: &str, authorization: Option<&str>, form: &str) -> Result<Vec<u8>, String> {
    ProviderClient::new(&[]).post_form(url, authorization, form)?.into_success()
}

/// A client for an identity provider, which can have a private authority.
pub struct ProviderClient {
    tls: Arc<ClientConfig>,
    variables: Arc<proxy::Variables>,
}

/// A response with any status except that of a redirect.
pub struct Document {
    /// The HTTP status.
    pub status: u16,
    /// The body, of at most 1 MiB.
    pub body: Vec<u8>,
}

impl ProviderClient {
    /// Trusts these certificates in DER, and those of the operating system.
    #[must_use]
    pub fn new(authorities: &[Vec<u8>]) -> Self {
        Self::trusting(&[authorities, &client::system_authorities()].concat())
    }

    fn trusting(authorities: &[impl AsRef<[u8]>]) -> Self {
        Self { tls: client::trusting(authorities), variables: Arc::new(crate::env_var) }
    }

    fn send(&self, request: &Request<'_>, redirects: Redirects) -> Result<Document, String> {
        let client = Client::new(Arc::clone(&self.tls), redirects, Arc::clone(&self.variables));
        client::read(client.send(request, TIMEOUT)?, BODY_BYTES_MAX)
    }

    /// See [`get`].
    ///
    /// # Errors
    /// As [`get`].
    pub fn get(&self, url: &str) -> Result<Vec<u8>, String> {
        let request = Request { method: "GET", url, headers: &[], body: None };
        self.send(&request, Redirects::Allowed)?.into_success()
    }

    /// Like [`post_form`], but also returns a refusal, whose body has a meaning in OAuth.
    ///
    /// # Errors
    /// As [`get`].
    pub fn post_form(
        &self,
        url: &str,
        authorization: Option<&str>,
        form: &str,
    ) -> Result<Document, String> {
        let mut headers = vec![("Content-Type", "application/x-www-form-urlencoded")];
        headers.extend(authorization.map(|credentials| ("Authorization", credentials)));
        let request = Request { method: "POST", url, headers: &headers, body: Some(form) };
        self.send(&request, Redirects::Refused)
    }
}

impl Document {
    /// The body of a successful response.
    ///
    /// # Errors
    /// The status and the start of the body.
    pub fn into_success(self) -> Result<Vec<u8>, String> {
        if (200..300).contains(&self.status) {
            return Ok(self.body);
        }

        let text = String::from_utf8_lossy(&self.body);
        let reason: String = text.chars().take(REASON_CHARS_MAX).collect();
        Err(format!("HTTP status {}: {}", self.status, reason.trim()))
    }
}

/// A session of the web console.
pub struct ConsoleSession {
    api: Service,
    cookie: String,
}

impl ConsoleSession {
    /// A session without a login at the console with this URL. Without `tls`, the certificates of the operating system
    /// are trusted.
    ///
    /// # Errors
    /// See [`Service::new`].
    pub fn new(url: &str, tls: Option<Arc<ClientConfig>>) -> Result<Self, String> {
        let api = Service::new(&format!("{}/api/v1", url.trim_end_matches('/')), tls, TIMEOUT)?;
        Ok(Self { api, cookie: String::new() })
    }

    /// The response for the path with these parts.
    ///
    /// # Errors
    /// The console does not respond in time, or not with a document of at most 1 MiB.
    pub fn get(&self, path: &[String]) -> Result<Document, String> {
        let mut target = String::new();
        for part in path {
            target.push('/');
            encode(part, &mut target);
        }
        let response = self.api.send("GET", &target, &[("Cookie", &self.cookie)], None)?;
        client::read(response, BODY_BYTES_MAX)
    }

    /// Sends JSON to `login` or `logout`, and keeps the cookie of the response.
    ///
    /// # Errors
    /// As [`Self::get`].
    pub fn post(&mut self, path: &str, json: &str) -> Result<Document, String> {
        let headers =
            [("Content-Type", "application/json"), ("X-Chronik", "1"), ("Cookie", &self.cookie)];
        let response = self.api.send("POST", &format!("/{path}"), &headers, Some(json))?;
        let cookie = response.headers().get(SET_COOKIE).and_then(|value| value.to_str().ok());
        cookie
            .and_then(|cookie| cookie.split(';').next())
            .unwrap_or_default()
            .clone_into(&mut self.cookie);
        client::read(response, BODY_BYTES_MAX)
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

/// Appends a part of a path or query, with escapes for all characters that have a meaning in URLs.
pub fn encode(part: &str, text: &mut String) {
    const ESCAPED: &AsciiSet =
        &NON_ALPHANUMERIC.remove(b'-').remove(b'.').remove(b'_').remove(b'~');
    text.extend(utf8_percent_encode(part, ESCAPED));
}

#[cfg(test)]
mod tests;
