//! TLS configuration of a listener, built from its stores.

use std::collections::{BTreeSet, HashSet};
use std::io;
use std::ops::Range;
use std::sync::Arc;

use chronik_config::{ClientAuth, Store, Tls};
use chronik_env::Disk;
use chronik_security::key_store::{STORE_BYTES_MAX, StoreContents, StoreError, parse_store};
use chronik_security::tls::{
    Expected, InvalidKey, NoTrustedCertificates, OwnKeys, Trust, Verifier, names_host,
};
use chronik_types::Timestamp;
use rustls::crypto::{CryptoProvider, aws_lc_rs};
use rustls::pki_types::{CertificateDer, UnixTime};
use rustls::server::NoServerSessionStorage;
use rustls::{ClientConfig, ServerConfig, SupportedCipherSuite, version};
use x509_parser::prelude::{FromDer, X509Certificate};
use zeroize::Zeroizing;

use super::node_client;
use crate::mutations;

/// The stores of a listener are not usable.
#[derive(Debug, thiserror::Error)]
#[error("{place}: {error}")]
pub struct TlsError {
    /// The file, or the configuration key.
    place: String,
    error: TlsErrorKind,
}

#[derive(Debug, thiserror::Error)]
enum TlsErrorKind {
    #[error("cannot read the file: {0}")]
    Unreadable(#[from] io::Error),
    #[error(transparent)]
    Store(#[from] StoreError),
    #[error(transparent)]
    Key(#[from] InvalidKey),
    #[error(transparent)]
    NoTrustedCertificates(#[from] NoTrustedCertificates),
    #[error("none of these cipher suites is supported; set one of {0}")]
    CipherSuites(String),
    #[error(
        "other nodes would reject this certificate: {0}. It needs a trusted issuer, a name in super.users, and the \
         extended key usage clientAuth"
    )]
    NotOfNode(String),
    #[error(
        "clients would reject this certificate, because it does not name the advertised host {0}"
    )]
    OtherHost(String),
    #[error("the certificate has expired")]
    Expired,
    #[error(transparent)]
    Tls(#[from] rustls::Error),
}

/// The content of the stores of a listener.
#[derive(PartialEq, Eq)]
pub(super) struct StoreBytes {
    keys: Zeroizing<Vec<u8>>,
    trusted: Option<Zeroizing<Vec<u8>>>,
}

/// A usable TLS configuration.
pub(super) struct LoadedTls {
    pub config: Arc<ServerConfig>,
    /// The configuration for connections to other nodes, if they authenticate with certificates.
    pub node_client: Option<Arc<ClientConfig>>,
    /// The reason why a node with these stores would reject the own certificate.
    pub node_rejection: Option<String>,
    /// The certificates that are trusted to issue client certificates.
    pub trusted: HashSet<CertificateDer<'static>>,
    /// The own certificates.
    pub own: Vec<CertificateDer<'static>>,
    /// The validity of the own certificate that expires first.
    pub validity: Option<Range<Timestamp>>,
}

/// Reads the stores.
pub(super) fn read_stores(settings: &Tls, disk: &dyn Disk) -> Result<StoreBytes, TlsError> {
    let read = |store: &Store| match store {
        Store::File { path, .. } => {
            let bytes = disk.read(path, STORE_BYTES_MAX).map(Zeroizing::new);
            bytes.map_err(|error| at(store, "", error))
        }
        Store::Pem(text) => Ok(Zeroizing::new(text.expose().as_bytes().to_vec())),
    };
    let trusted = settings.trust_store.as_ref().map(read).transpose()?;
    Ok(StoreBytes { keys: read(&settings.key_store)?, trusted })
}

/// Builds the configuration from the content of the stores. `nodes` are the principals of other nodes, if they
/// authenticate with certificates.
pub(super) fn build(
    settings: &Tls,
    nodes: Option<&Arc<BTreeSet<String>>>,
    stores: &StoreBytes,
) -> Result<LoadedTls, TlsError> {
    let in_key_store = |error: TlsErrorKind| at(&settings.key_store, "ssl.keystore.key", error);
    let contents = parse(&settings.key_store, settings, &stores.keys);
    let contents = contents.map_err(|error| in_key_store(error.into()))?;
    let provider = provider(&settings.cipher_suites)?;
    let chains = Vec::from_iter(contents.keys.iter().map(|entry| entry.chain.clone()));
    let keys = Arc::new(OwnKeys::new(contents.keys).map_err(|error| in_key_store(error.into()))?);
    if let Some(weakness) = keys.weakness() {
        tracing::warn!(
            "other nodes, the command line and many clients reject this node: {weakness}"
        );
    }
    let validity = keys.certificates().filter_map(|der| validity(der)).min_by_key(|time| time.end);
    let own = keys.certificates().cloned().collect();
    let mut versions = Vec::new();
    versions.extend(settings.versions.tls13.then_some(&version::TLS13));
    versions.extend(settings.versions.tls12.then_some(&version::TLS12));
    let builder = ServerConfig::builder_with_provider(Arc::clone(&provider));
    let builder = builder.with_protocol_versions(&versions);
    let builder = builder.map_err(|error| place("ssl.enabled.protocols", error))?;
    let mut trusted = HashSet::new();
    let mut node_client = None;
    let mut node_rejection = None;
    let builder = match (&settings.trust_store, &stores.trusted) {
        (Some(store), Some(bytes)) if settings.client_auth != ClientAuth::None => {
            let in_trust_store =
                |error: TlsErrorKind| at(store, "ssl.truststore.certificates", error);
            let contents = parse(store, settings, bytes);
            let contents = contents.map_err(|error| in_trust_store(error.into()))?;
            let trust = Trust::new(contents.into_trusted());
            let trust = Arc::new(trust.map_err(|error| in_trust_store(error.into()))?);
            for weakness in trust.ignored() {
                tracing::warn!("a certificate of the trust store has no effect: {weakness}");
            }
            trusted.clone_from(trust.certificates());
            if let Some(nodes) = nodes {
                let mapping = settings.principal_mapping.clone();
                let verifier =
                    node_client::verifier(Arc::clone(&trust), mapping, Arc::clone(nodes));
                let start = validity.as_ref().map(|time| time.start);
                node_rejection = node_client::rejection(&verifier, &chains, start);

                let built = node_client::build(Arc::clone(&keys), verifier, (provider, &versions));
                node_client = Some(built.map_err(|error| in_trust_store(error.into()))?);
            }
            let is_mandatory = settings.client_auth == ClientAuth::Required;
            builder.with_client_cert_verifier(Arc::new(Verifier(
                trust,
                Expected::Client { is_mandatory },
            )))
        }
        _ => builder.with_no_client_auth(),
    };
    let mut config = builder.with_cert_resolver(keys);
    if !mutations::resume_sessions() {
        config.session_storage = Arc::new(NoServerSessionStorage {});
        config.send_tls13_tickets = 0;
    }
    Ok(LoadedTls { config: Arc::new(config), node_client, node_rejection, trusted, own, validity })
}

/// Checks that peers do not reject new stores where they accept the `active` ones. Open connections would hide that
/// until the next restart. `host` is the advertised one. A node whose trust store lacks its own issuer cannot tell
/// whether other nodes accept it.
pub(super) fn check_renewal(
    settings: &Tls,
    host: &str,
    active: &LoadedTls,
    new: &LoadedTls,
) -> Result<(), TlsError> {
    let now_ms = i64::try_from(UnixTime::now().as_secs()).unwrap_or(i64::MAX).saturating_mul(1_000);
    let has_expired =
        |tls: &LoadedTls| tls.validity.as_ref().is_some_and(|time| time.end.0 < now_ms);
    let has_host = |tls: &LoadedTls| tls.own.iter().any(|own| names_host(own, host));

    let fault = match (&active.node_rejection, &new.node_rejection) {
        (None, Some(reason)) => TlsErrorKind::NotOfNode(reason.clone()),
        _ if has_expired(new) && !has_expired(active) => TlsErrorKind::Expired,
        _ if has_host(active) && !has_host(new) => TlsErrorKind::OtherHost(host.to_owned()),
        _ => return Ok(()),
    };
    Err(at(&settings.key_store, "ssl.keystore.key", fault))
}

/// The warning for the start of a node whose certificate is not that of a node.
pub(super) fn warning_of_node(settings: &Tls, loaded: &LoadedTls) -> Option<TlsError> {
    let fault = TlsErrorKind::NotOfNode(loaded.node_rejection.clone()?);
    Some(at(&settings.key_store, "ssl.keystore.key", fault))
}

fn validity(certificate: &[u8]) -> Option<Range<Timestamp>> {
    let (_, certificate) = X509Certificate::from_der(certificate).ok()?;
    let validity = certificate.validity();
    let time = |seconds: i64| Timestamp(seconds.saturating_mul(1_000));
    Some(time(validity.not_before.timestamp())..time(validity.not_after.timestamp()))
}

fn parse(store: &Store, settings: &Tls, bytes: &[u8]) -> Result<StoreContents, StoreError> {
    let password = match store {
        Store::File { password, .. } => password.as_ref(),
        Store::Pem(_) => None,
    };
    parse_store(bytes, password, settings.key_password.as_ref())
}

/// rustls with the configured cipher suites. Java and rustls name those of TLS 1.3 differently.
fn provider(names: &[String]) -> Result<Arc<CryptoProvider>, TlsError> {
    let mut provider = aws_lc_rs::default_provider();
    let name =
        |suite: &SupportedCipherSuite| format!("{:?}", suite.suite()).replace("TLS13_", "TLS_");
    if !names.is_empty() {
        let supported: Vec<_> = provider.cipher_suites.iter().map(name).collect();
        provider.cipher_suites.retain(|suite| names.contains(&name(suite)));
        if provider.cipher_suites.is_empty() {
            let error = TlsErrorKind::CipherSuites(supported.join(", "));
            return Err(place("ssl.cipher.suites", error));
        }
    }
    Ok(Arc::new(provider))
}

/// An error in a store; `key` is its configuration key if it is not a file.
fn at(store: &Store, key: &str, error: impl Into<TlsErrorKind>) -> TlsError {
    match store {
        Store::File { path, .. } => place(&path.display().to_string(), error),
        Store::Pem(_) => place(key, error),
    }
}

fn place(place: &str, error: impl Into<TlsErrorKind>) -> TlsError {
    TlsError { place: place.to_owned(), error: error.into() }
}
