//! HTTP client for small documents: keys and tokens of identity providers, and the API of the web console.
//! [`Service`] is the client of schema registries.
//!
//! The functions block; see [`blocking`](crate::blocking). The certificates of the operating system are trusted.
//! Each request, also the one after a redirect, selects its proxy from the environment.

mod proxy;
mod service;

use std::{sync::Arc, time::Duration};

use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, utf8_percent_encode};
use ureq::{
    Agent, AsSendBody, Body,
    http::{Request, Response, Uri, request::Builder},
    tls::{Certificate, RootCerts, TlsConfig},
};

pub use self::service::Service;
use crate::{Clock as _, RealClock, env_var};

/// Time limit of a request with its redirects. A client waits for it during its login.
const TIMEOUT: Duration = Duration::from_secs(5);
const REDIRECTS_MAX: usize = 10;
/// The default of ureq.
const OUTPUT_BUFFER_BYTES: usize = 128 << 10;
const BODY_BYTES_MAX: u64 = 1 << 20;
/// Limit of the response text in an error.
const REASON_CHARS_MAX: usize = 300;

/// The document at an http or https URL.
///
/// # Errors
/// The server does not respond in time, or not with a document of at most 1 MiB.
pub fn get(url: &str) -> Result<Vec<u8>, String> {
    Client::new().get(url)?.into_success()
}

/// Like [`get`], but trusts only these certificates, in DER.
///
/// # Errors
/// As [`get`].
pub fn get_trusting(url: &str, roots: &[impl AsRef<[u8]>]) -> Result<Vec<u8>, String> {
    Client::trusting(roots).get(url)?.into_success()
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
pub struct ProviderClient(Client);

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
        let of_system = rustls_native_certs::load_native_certs().certs;
        let mut roots = authorities.to_vec();
        roots.extend(of_system.iter().map(|root| root.to_vec()));
        Self(Client::trusting(&roots))
    }

    /// See [`get`].
    ///
    /// # Errors
    /// As [`get`].
    pub fn get(&self, url: &str) -> Result<Vec<u8>, String> {
        self.0.get(url)?.into_success()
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
        read_document(self.0.post(url, &headers, form)?)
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
    pub fn new(url: &str, tls: Option<Arc<rustls::ClientConfig>>) -> Result<Self, String> {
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
        read_document(self.api.send("GET", &target, &[("Cookie", &self.cookie)], None)?)
    }

    /// Sends JSON to `login` or `logout`, and keeps the cookie of the response.
    ///
    /// # Errors
    /// As [`Self::get`].
    pub fn post(&mut self, path: &str, json: &str) -> Result<Document, String> {
        let headers =
            [("Content-Type", "application/json"), ("X-Chronik", "1"), ("Cookie", &self.cookie)];
        let response = self.api.send("POST", &format!("/{path}"), &headers, Some(json))?;
        let cookie = header(&response, "Set-Cookie");
        cookie
            .and_then(|cookie| cookie.split(';').next())
            .unwrap_or_default()
            .clone_into(&mut self.cookie);
        read_document(response)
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

struct Client {
    tls: TlsConfig,
    variables: Box<proxy::Variables>,
}

impl Client {
    fn new() -> Self {
        Self::trusting(&rustls_native_certs::load_native_certs().certs)
    }

    fn trusting(roots: &[impl AsRef<[u8]>]) -> Self {
        let roots =
            roots.iter().map(|root| Certificate::from_der(root.as_ref()).to_owned()).collect();
        let provider = Arc::new(rustls::crypto::aws_lc_rs::default_provider());
        let tls = TlsConfig::builder()
            .root_certs(RootCerts::Specific(Arc::new(roots)))
            .unversioned_rustls_crypto_provider(provider)
            .build();
        Self { tls, variables: Box::new(env_var) }
    }

    /// Handles redirects, because ureq would keep the proxy of the first URL.
    fn get(&self, url: &str) -> Result<Document, String> {
        let clock = RealClock::new();
        let deadline = clock.monotonic().after(TIMEOUT);
        let mut url = url.to_owned();
        for _ in 0..=REDIRECTS_MAX {
            let uri: Uri = url.parse().map_err(|error| format!("invalid URL: {error}"))?;
            let timeout = deadline.since(clock.monotonic());
            let response = self.send(Request::get(&uri), &[], (), timeout)?;
            let Some(location) = redirect(&response) else { return read_document(response) };
            url = resolve(&uri, location);
        }
        Err(format!("more than {REDIRECTS_MAX} redirects"))
    }

    /// Does not follow redirects, because the bodies contain secrets.
    fn post(
        &self,
        url: &str,
        headers: &[(&str, &str)],
        body: &str,
    ) -> Result<Response<Body>, String> {
        self.send(Request::post(url), headers, body, TIMEOUT)
    }

    fn send(
        &self,
        request: Builder,
        headers: &[(&str, &str)],
        body: impl AsSendBody,
        timeout: Duration,
    ) -> Result<Response<Body>, String> {
        let request =
            headers.iter().fold(request, |request, (name, value)| request.header(*name, *value));
        let request = request.body(body).map_err(|error| error.to_string())?;
        let (variable, proxy) = proxy::select(request.uri(), &self.variables)?.unzip();

        // ureq needs room for a whole header, and a token with many groups exceeds its default.
        let longest_header = headers.iter().map(|(_, value)| value.len()).max().unwrap_or(0);
        let config = Agent::config_builder()
            .proxy(proxy)
            .max_redirects(0)
            .timeout_global(Some(timeout))
            .output_buffer_size(OUTPUT_BUFFER_BYTES + longest_header)
            .tls_config(self.tls.clone())
            .http_status_as_error(false);
        let response = config.build().new_agent().run(request);
        response.map_err(|error| describe(&error, variable.as_deref()))
    }
}

/// The text of an error, with the variable that has selected a proxy.
fn describe(error: &ureq::Error, variable: Option<&str>) -> String {
    match variable {
        Some(name) => format!("{error} (through the proxy in {name}; no_proxy lists exceptions)"),
        None => error.to_string(),
    }
}

fn header<'a>(response: &'a Response<Body>, name: &str) -> Option<&'a str> {
    response.headers().get(name)?.to_str().ok()
}

fn redirect(response: &Response<Body>) -> Option<&str> {
    header(response, "Location").filter(|_| response.status().is_redirection())
}

/// The URL of a `Location` header in the response of `base`.
fn resolve(base: &Uri, location: &str) -> String {
    let scheme = base.scheme_str().unwrap_or_default();
    let origin = format!("{scheme}://{}", base.authority().map_or("", |part| part.as_str()));
    let directory = base.path().rsplit_once('/').map_or("", |(directory, _)| directory);
    match location.split(['/', '?']).next().unwrap_or_default() {
        first if first.ends_with(':') => location.to_owned(),
        _ if location.starts_with("//") => format!("{scheme}:{location}"),
        _ if location.starts_with('/') => format!("{origin}{location}"),
        "" => format!("{origin}{}{location}", base.path()),
        _ => format!("{origin}{directory}/{location}"),
    }
}

fn read_document(response: Response<Body>) -> Result<Document, String> {
    let status = response.status();
    if let Some(location) = redirect(&response) {
        return Err(format!("HTTP status {}: the address is now {location}", status.as_u16()));
    }
    let body = response.into_body().into_with_config().limit(BODY_BYTES_MAX);
    let body = body.read_to_vec().map_err(|error| error.to_string())?;
    Ok(Document { status: status.as_u16(), body })
}

#[cfg(test)]
mod tests;
