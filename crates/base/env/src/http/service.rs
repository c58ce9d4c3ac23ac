//! Client of a REST API, such as a schema registry: all methods, large bodies, connections that are reused.

use std::{sync::Arc, time::Duration};

use percent_encoding::percent_decode_str;
use reqwest::blocking::Response;
use rustls::ClientConfig;

use super::{
    Document,
    client::{self, Client, Redirects, Request},
    proxy,
};
use crate::env_var;

const BODY_BYTES_MAX: u64 = 64 << 20;

/// A server with a REST API. Redirects are not followed, because requests contain credentials.
pub struct Service {
    url: String,
    client: Client,
    timeout: Duration,
}

impl Service {
    /// The server below an http or https URL. Without `tls`, the certificates of the operating system are trusted.
    /// `timeout` applies to each request.
    ///
    /// # Errors
    /// The URL or the proxy of the environment is invalid.
    pub fn new(
        url: &str,
        tls: Option<Arc<ClientConfig>>,
        timeout: Duration,
    ) -> Result<Self, String> {
        Self::with_variables(url, tls, timeout, Arc::new(env_var))
    }

    pub(super) fn with_variables(
        url: &str,
        tls: Option<Arc<ClientConfig>>,
        timeout: Duration,
        variables: Arc<proxy::Variables>,
    ) -> Result<Self, String> {
        let parsed = client::parse_url(url)?;
        let proxy = proxy::select(&parsed, &*variables);
        proxy.iter().try_for_each(proxy::Proxy::check)?;

        // Reading the certificates of the operating system takes longer than a request.
        let can_need_tls = proxy.is_some() || parsed.scheme() == "https";
        let authorities = || if can_need_tls { client::system_authorities() } else { Vec::new() };
        let tls = tls.unwrap_or_else(|| client::trusting(&authorities()));

        let client = Client::new(tls, Redirects::Refused, variables);
        Ok(Self { url: url.trim_end_matches('/').to_owned(), client, timeout })
    }

    /// Sends a request for `target`, an encoded path with its query. Returns the status and the body.
    ///
    /// # Errors
    /// The server does not respond in time, redirects, or sends more than 64 MiB.
    pub fn request(
        &self,
        method: &str,
        target: &str,
        headers: &[(&str, &str)],
        body: Option<&str>,
    ) -> Result<(u16, Vec<u8>), String> {
        let response = self.send(method, target, headers, body)?;
        let Document { status, body } = client::read(response, BODY_BYTES_MAX)?;
        Ok((status, body))
    }

    pub(super) fn send(
        &self,
        method: &str,
        target: &str,
        headers: &[(&str, &str)],
        body: Option<&str>,
    ) -> Result<Response, String> {
        // A URL resolves these parts, also with escapes, so the request would concern another object.
        let path = target.split('?').next().unwrap_or(target);
        let mut names = path.split('/').map(|part| percent_decode_str(part).decode_utf8_lossy());
        if let Some(name) = names.find(|name| name == "." || name == "..") {
            return Err(format!("`{name}` cannot be a name in a URL"));
        }

        let url = format!("{}{target}", self.url);
        self.client.send(&Request { method, url: &url, headers, body }, self.timeout)
    }
}
