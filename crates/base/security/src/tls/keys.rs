//! The keys with which a node or a client identifies itself.

use std::sync::Arc;

use rustls::{
    SignatureScheme,
    client::ResolvesClientCert,
    crypto::aws_lc_rs::sign::any_supported_type,
    pki_types::CertificateDer,
    server::{ClientHello, ResolvesServerCert},
    sign::CertifiedKey,
};
use x509_parser::prelude::{FromDer, X509Certificate};

use super::weakness::{self, Weakness};
use crate::key_store::KeyEntry;

/// A key store cannot be used.
#[derive(Debug, thiserror::Error)]
pub enum InvalidKey {
    /// A key or its certificate is missing.
    #[error("it contains no private key with a certificate")]
    Missing,
    /// The key and the certificates are of different owners.
    #[error("the private key does not belong to any of the certificates")]
    Mismatch,
    /// The key is too short, or has an unsupported type.
    #[error(transparent)]
    Unsupported(#[from] Weakness),
    /// The key or its certificate does not follow its format.
    #[error("the private key or its certificate is malformed")]
    Malformed,
}

/// The keys of a store, which can have different types and issuers.
#[derive(Debug)]
pub struct OwnKeys(Vec<Arc<CertifiedKey>>);

impl OwnKeys {
    /// Loads the keys. Those of an unsupported type are ignored if there are others.
    ///
    /// # Errors
    /// No key is usable, or a key is malformed or lacks its certificate.
    pub fn new(entries: Vec<KeyEntry>) -> Result<Self, InvalidKey> {
        let mut keys = Vec::new();
        let mut reason = InvalidKey::Missing;
        for entry in entries {
            match certified_key(entry) {
                Ok(key) => keys.push(Arc::new(key)),
                Err(unsupported @ InvalidKey::Unsupported(_)) => reason = unsupported,
                Err(error) => return Err(error),
            }
        }
        if keys.is_empty() { Err(reason) } else { Ok(Self(keys)) }
    }

    /// The certificate of each key.
    pub fn certificates(&self) -> impl Iterator<Item = &CertificateDer<'static>> {
        self.0.iter().filter_map(|key| key.cert.first())
    }

    /// The reason why [`super::Trust`] rejects one of the chains, whichever authorities it trusts.
    #[must_use]
    pub fn weakness(&self) -> Option<Weakness> {
        weakness::of_chain(self.0.iter().flat_map(|key| &key.cert).map(|der| der.as_ref()))
    }

    fn suitable<'a>(
        &'a self,
        schemes: &'a [SignatureScheme],
    ) -> impl Iterator<Item = &'a Arc<CertifiedKey>> {
        self.0.iter().filter(|key| key.key.choose_scheme(schemes).is_some())
    }
}

/// Does not use `CertifiedKey::from_der`, which rejects certificates of X.509 version 1.
fn certified_key(KeyEntry { key, chain }: KeyEntry) -> Result<CertifiedKey, InvalidKey> {
    let first = chain.first().ok_or(InvalidKey::Missing)?;
    let (_, certificate) = X509Certificate::from_der(first).map_err(|_| InvalidKey::Malformed)?;
    if let Some(weakness) = weakness::of_key(&certificate) {
        return Err(weakness.into());
    }

    let key = any_supported_type(&key).map_err(|_| InvalidKey::Malformed)?;
    if key.public_key().is_some_and(|of_key| of_key.as_ref() != certificate.public_key().raw) {
        return Err(InvalidKey::Mismatch);
    }
    Ok(CertifiedKey::new(chain, key))
}

impl ResolvesServerCert for OwnKeys {
    fn resolve(&self, client: ClientHello<'_>) -> Option<Arc<CertifiedKey>> {
        self.suitable(client.signature_schemes()).next().cloned()
    }
}

impl ResolvesClientCert for OwnKeys {
    /// Prefers a key from one of the issuers that the server trusts.
    fn resolve(&self, issuers: &[&[u8]], schemes: &[SignatureScheme]) -> Option<Arc<CertifiedKey>> {
        let has_trusted_issuer = |der: &CertificateDer<'_>| {
            let parsed = X509Certificate::from_der(der);
            parsed.is_ok_and(|(_, certificate)| issuers.contains(&certificate.issuer().as_raw()))
        };
        self.suitable(schemes).min_by_key(|key| !key.cert.iter().any(has_trusted_issuer)).cloned()
    }

    fn has_certs(&self) -> bool {
        true
    }
}
