//! The use of `reqwest` for all requests: its settings, the limit of a body, and the texts of errors.

use std::{
    error::Error,
    io::Read as _,
    sync::{Arc, OnceLock},
    time::Duration,
};

use reqwest::{
    Method,
    blocking::{self, Response},
    header::LOCATION,
    redirect::Policy,
};
use rustls::{ClientConfig, RootCertStore, pki_types::CertificateDer};
use url::Url;

use super::{Document, proxy};

const USER_AGENT: &str = concat!("chronik/", env!("CARGO_PKG_VERSION"));

#[derive(Clone, Copy)]
pub(super) enum Redirects {
    Allowed,
    /// For requests with secrets, which must not reach another server.
    Refused,
}

pub(super) struct Request<'r> {
    pub method: &'r str,
    pub url: &'r str,
    pub headers: &'r [(&'r str, &'r str)],
    pub body: Option<&'r str>,
}

pub(super) struct Client {
    tls: Arc<ClientConfig>,
    redirects: Redirects,
    variables: Arc<proxy::Variables>,
    /// Built by the first request, because that waits for a new thread, which async tasks must not do.
    library: OnceLock<Result<blocking::Client, String>>,
}

impl Client {
    pub fn new(
        tls: Arc<ClientConfig>,
        redirects: Redirects,
        variables: Arc<proxy::Variables>,
    ) -> Self {
        Self { tls, redirects, variables, library: OnceLock::new() }
    }

    fn build(&self) -> Result<blocking::Client, String> {
        let variables = Arc::clone(&self.variables);
        let proxy_of = move |url: &Url| Some(proxy::select(url, &*variables)?.url);
        let policy = match self.redirects {
            Redirects::Allowed => Policy::default(),
            Redirects::Refused => Policy::none(),
        };

        let builder = blocking::Client::builder()
            .proxy(reqwest::Proxy::custom(proxy_of))
            .redirect(policy)
            // The query of the first URL can have a key.
            .referer(false)
            .tls_backend_preconfigured(ClientConfig::clone(&self.tls))
            .http1_only()
            .user_agent(USER_AGENT);
        builder.build().map_err(|error| cause(&error))
    }

    /// `timeout` includes the body of the response.
    pub fn send(&self, request: &Request<'_>, timeout: Duration) -> Result<Response, String> {
        let url = parse_url(request.url)?;
        let method: Method = request.method.parse().map_err(|error| cause(&error))?;
        let proxy = proxy::select(&url, &*self.variables);
        proxy.iter().try_for_each(proxy::Proxy::check)?;

        let library = self.library.get_or_init(|| self.build()).clone()?;
        let mut builder = library.request(method, url).timeout(timeout);
        for (name, value) in request.headers {
            builder = builder.header(*name, *value);
        }
        if let Some(body) = request.body {
            builder = builder.body(body.to_owned());
        }

        builder.send().map_err(|error| {
            let cause = cause(&error.without_url());
            match proxy {
                Some(proxy) => format!(
                    "{cause} (through the proxy in {}; no_proxy lists exceptions)",
                    proxy.variable
                ),
                None => cause,
            }
        })
    }
}

/// The error does not repeat the text, which can contain a password.
pub(super) fn parse_url(text: &str) -> Result<Url, String> {
    Url::parse(text).map_err(|error| format!("invalid URL: {error}"))
}

/// Reads a response of at most `bytes_max`. A redirect is an error.
pub(super) fn read(response: Response, bytes_max: u64) -> Result<Document, String> {
    let status = response.status();
    let location = response.headers().get(LOCATION).and_then(|value| value.to_str().ok());
    if let Some(location) = location.filter(|_| status.is_redirection()) {
        return Err(format!("HTTP status {}: the address is now {location}", status.as_u16()));
    }

    let mut body = Vec::new();
    response.take(bytes_max + 1).read_to_end(&mut body).map_err(|error| cause(&error))?;
    if body.len() as u64 > bytes_max {
        return Err(format!("the response is larger than {} MiB", bytes_max >> 20));
    }
    Ok(Document { status: status.as_u16(), body })
}

/// The text of the innermost error. The outer ones only name the step that has failed.
fn cause(error: &(dyn Error + 'static)) -> String {
    let chain = std::iter::successors(Some(error), |&error| error.source());
    chain.last().unwrap_or(error).to_string()
}

/// The certificates that the operating system trusts, in DER.
pub(super) fn system_authorities() -> Vec<Vec<u8>> {
    let certificates = rustls_native_certs::load_native_certs().certs;
    certificates.iter().map(|certificate| certificate.to_vec()).collect()
}

/// TLS that trusts these certificates in DER.
pub(super) fn trusting(authorities: &[impl AsRef<[u8]>]) -> Arc<ClientConfig> {
    let mut roots = RootCertStore::empty();
    roots.add_parsable_certificates(
        authorities.iter().map(|der| CertificateDer::from(der.as_ref())),
    );

    let provider = Arc::new(rustls::crypto::aws_lc_rs::default_provider());
    let Ok(builder) =
        ClientConfig::builder_with_provider(provider).with_safe_default_protocol_versions()
    else {
        unreachable!("the default provider has the default versions")
    };
    Arc::new(builder.with_root_certificates(roots).with_no_client_auth())
}
