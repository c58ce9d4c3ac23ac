//! Stores of keys and certificates in PEM, PKCS12 or JKS format, and single certificates in DER format.
//!
//! The first bytes determine the format. `ssl.keystore.type` is ignored, because Java reads PKCS12 files
//! under the type JKS, so that the type of many stores is wrong.

use chronik_types::Secret;
use rustls::pki_types::{CertificateDer, PrivateKeyDer, PrivatePkcs8KeyDer};
use x509_parser::prelude::{FromDer, X509Certificate};

use crate::der;

mod chain;
mod jks;
mod pem;
mod pkcs12;

/// Keys and certificates.
#[derive(Default)]
pub struct StoreContents {
    /// The private keys with their certificate chains.
    pub keys: Vec<KeyEntry>,
    /// The certificates that the store marks as trusted; all of them in PEM format.
    pub trusted: Vec<CertificateDer<'static>>,
}

impl StoreContents {
    /// The certificates that count in a trust store. As in Java, these include the certificate of each key.
    pub fn into_trusted(self) -> impl Iterator<Item = CertificateDer<'static>> {
        let of_keys = self.keys.into_iter().filter_map(|entry| entry.chain.into_iter().next());
        self.trusted.into_iter().chain(of_keys)
    }
}

/// A private key and its certificate chain.
pub struct KeyEntry {
    /// The key.
    pub key: PrivateKeyDer<'static>,
    /// Its certificate, followed by those of the authorities.
    pub chain: Vec<CertificateDer<'static>>,
}

/// A store cannot be read.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum StoreError {
    /// The first bytes belong to none of the formats.
    #[error("it is neither a PEM, a PKCS12 nor a JKS store")]
    UnknownFormat,
    /// A format that only Java decrypts.
    #[error(
        "it is a JCEKS store with keys; convert it with `keytool -importkeystore -deststoretype pkcs12`"
    )]
    Jceks,
    /// The store or its key has another password.
    #[error("the password is missing or wrong")]
    Password,
    /// The content does not follow the format.
    #[error("it is malformed")]
    Malformed,
    /// An unsupported PKCS12 file.
    #[error(
        "it cannot be read as PKCS12 ({0}); convert it to PEM with `openssl pkcs12 -legacy -nodes`"
    )]
    Pkcs12(String),
    /// A bundle of certificates in another format.
    #[error("it is a PKCS7 bundle; convert it with `openssl pkcs7 -print_certs`")]
    Pkcs7,
    /// A request in the place of its result.
    #[error("it contains a certificate request; use the certificate that the authority has issued")]
    Request,
    /// The decryption would take too long.
    #[error(
        "the key derivation of the private key requires more than 1,000,000 iterations or 64 MiB"
    )]
    KeyDerivation,
    /// A key of SSH or DSA, or an obsolete encryption.
    #[error(
        "the private key has an unsupported format or encryption; convert it with `openssl pkcs8 \
         -topk8 -v2 aes-256-cbc`"
    )]
    KeyFormat,
}

/// The size limit of a file with a store.
pub const STORE_BYTES_MAX: u64 = 16 << 20;

/// Parses a store. `key_password` is the password of the keys, if it differs from that of the store.
///
/// # Errors
/// See [`StoreError`].
pub fn parse_store(
    bytes: &[u8],
    password: Option<&Secret>,
    key_password: Option<&Secret>,
) -> Result<StoreContents, StoreError> {
    if bytes.starts_with(&jks::MAGIC) || bytes.starts_with(&jks::JCEKS_MAGIC) {
        jks::parse(bytes, password, key_password)
    } else if let Some(text) = pem::text(bytes) {
        pem::parse(&text, key_password.or(password))
    } else if bytes.first() != Some(&der::SEQUENCE) {
        Err(StoreError::UnknownFormat)
    } else if X509Certificate::from_der(bytes).is_ok_and(|(rest, _)| rest.is_empty()) {
        Ok(StoreContents { keys: Vec::new(), trusted: vec![bytes.to_vec().into()] })
    } else {
        pkcs12::parse(bytes, password)
    }
}

fn pkcs8_key(der: &[u8]) -> PrivateKeyDer<'static> {
    PrivateKeyDer::Pkcs8(PrivatePkcs8KeyDer::from(der.to_vec()))
}
