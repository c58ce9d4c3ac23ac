//! TLS configuration of a listener, built from its stores.

use std::{
    collections::{BTreeSet, HashSet},
    io,
    ops::Range,
    sync::Arc,
};

use chronik_config::{ClientAuth, Store, Tls};
use chronik_env::Disk;
use chronik_security::key_store::{KeyEntry, StoreContents, StoreError, parse_store};
use chronik_types::Timestamp;
use rustls::{
    ClientConfig, ServerConfig, SignatureScheme, SupportedCipherSuite,
    crypto::{CryptoProvider, aws_lc_rs},
    pki_types::CertificateDer,
    server::{ClientHello, NoServerSessionStorage, ResolvesServerCert, VerifierBuilderError},
    sign::CertifiedKey,
    version,
};
use x509_parser::prelude::{FromDer, X509Certificate};
use zeroize::Zeroizing;

use super::{client_verifier::ClientVerifier, node_client};
use crate::mutations;

/// Maximum size of a store.
const STORE_BYTES_MAX: u64 = 16 * 1024 * 1024;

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
    #[error("it contains no private key with a certificate")]
    NoKey,
    #[error("the private key does not belong to the first certificate of its chain")]
    KeyMismatch,
    #[error("it contains no trusted certificates: {0}")]
    NoTrustedCertificates(#[from] VerifierBuilderError),
    #[error("none of these cipher suites is supported; set one of {0}")]
    CipherSuites(String),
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
    /// The certificates that are trusted to issue client certificates.
    pub trusted: HashSet<CertificateDer<'static>>,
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
    let in_key_store = |error| at(&settings.key_store, "ssl.keystore.key", error);
    let contents = parse(&settings.key_store, settings, &stores.keys);
    let contents = contents.map_err(|error| in_key_store(error.into()))?;
    let provider = provider(&settings.cipher_suites)?;
    let keys: Result<Vec<_>, _> =
        contents.keys.into_iter().map(|entry| certified_key(entry, &provider)).collect();
    let keys = keys.map_err(in_key_store)?;
    if keys.is_empty() {
        return Err(in_key_store(TlsErrorKind::NoKey));
    }
    let own = keys.iter().filter_map(|key| validity(key.cert.first()?));
    let validity = own.min_by_key(|validity| validity.end);
    let keys = Arc::new(ListenerKeys(keys));
    let mut versions = Vec::new();
    versions.extend(settings.versions.tls13.then_some(&version::TLS13));
    versions.extend(settings.versions.tls12.then_some(&version::TLS12));
    let builder = ServerConfig::builder_with_provider(Arc::clone(&provider));
    let builder = builder.with_protocol_versions(&versions);
    let builder = builder.map_err(|error| place("ssl.enabled.protocols", error))?;
    let mut trusted = HashSet::new();
    let mut node_client = None;
    let builder = match (&settings.trust_store, &stores.trusted) {
        (Some(store), Some(bytes)) if settings.client_auth != ClientAuth::None => {
            let in_trust_store =
                |error: TlsErrorKind| at(store, "ssl.truststore.certificates", error);
            let contents = parse(store, settings, bytes);
            trusted = trusted_certificates(contents.map_err(|error| in_trust_store(error.into()))?);
            let verifier =
                ClientVerifier::new(&trusted, settings.client_auth, Arc::clone(&provider));
            let verifier = verifier.map_err(|error| in_trust_store(error.into()))?;
            if let Some(nodes) = nodes {
                let mapping = settings.principal_mapping.clone();
                let (keys, verifier, nodes) =
                    (Arc::clone(&keys), Arc::clone(&verifier), Arc::clone(nodes));
                let built =
                    node_client::build(keys, verifier, mapping, nodes, (provider, &versions));
                node_client = Some(built.map_err(|error| in_trust_store(error.into()))?);
            }
            builder.with_client_cert_verifier(verifier)
        }
        _ => builder.with_no_client_auth(),
    };
    let mut config = builder.with_cert_resolver(keys);
    if !mutations::resume_sessions() {
        config.session_storage = Arc::new(NoServerSessionStorage {});
        config.send_tls13_tickets = 0;
    }
    Ok(LoadedTls { config: Arc::new(config), node_client, trusted, validity })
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

/// As in Java, the certificates without a key and the first certificate of each key.
fn trusted_certificates(contents: StoreContents) -> HashSet<CertificateDer<'static>> {
    let of_keys = contents.keys.into_iter().filter_map(|entry| entry.chain.into_iter().next());
    contents.trusted.into_iter().chain(of_keys).collect()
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

/// Does not use `CertifiedKey::from_der`, which rejects certificates of X.509 version 1. Older OpenSSL
/// commands create such certificates, and Java clients accept them.
fn certified_key(
    KeyEntry { key, chain }: KeyEntry,
    provider: &CryptoProvider,
) -> Result<Arc<CertifiedKey>, TlsErrorKind> {
    let key = provider.key_provider.load_private_key(key)?;
    let first = chain.first().ok_or(TlsErrorKind::NoKey)?;
    let (_, certificate) =
        X509Certificate::from_der(first).map_err(|_| TlsErrorKind::Store(StoreError::Malformed))?;
    let of_certificate = certificate.public_key().raw;
    if key.public_key().is_some_and(|of_key| of_key.as_ref() != of_certificate) {
        return Err(TlsErrorKind::KeyMismatch);
    }
    Ok(Arc::new(CertifiedKey::new(chain, key)))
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

/// The keys of a store, which can have different types.
#[derive(Debug)]
pub(super) struct ListenerKeys(Vec<Arc<CertifiedKey>>);

impl ListenerKeys {
    /// The first key that the peer supports.
    pub(super) fn suitable(&self, schemes: &[SignatureScheme]) -> Option<Arc<CertifiedKey>> {
        self.0.iter().find(|key| key.key.choose_scheme(schemes).is_some()).cloned()
    }
}

impl ResolvesServerCert for ListenerKeys {
    fn resolve(&self, client: ClientHello<'_>) -> Option<Arc<CertifiedKey>> {
        self.suitable(client.signature_schemes())
    }
}
