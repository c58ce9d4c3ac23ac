//! The chain of a key, from certificates in any order.

use rustls::{
    crypto::aws_lc_rs::sign::any_supported_type,
    pki_types::{CertificateDer, PrivateKeyDer},
};
use x509_parser::prelude::{FromDer, X509Certificate};

/// Maximum number of certificates in a chain; real ones have up to five.
const LENGTH_MAX: usize = 16;

/// The certificate of a key, followed by those of its authorities. `None` if no certificate is that of the key, or
/// the key is not supported.
pub(super) fn of_key(
    key: &PrivateKeyDer<'_>,
    certificates: &[CertificateDer<'static>],
) -> Option<Vec<CertificateDer<'static>>> {
    let key = any_supported_type(key).ok()?;
    let public_key = key.public_key()?;

    let parse = |der| Some((der, X509Certificate::from_der(CertificateDer::as_ref(der)).ok()?.1));
    let mut unused: Vec<_> = certificates.iter().filter_map(parse).collect();
    let mut next = unused
        .iter()
        .position(|(_, certificate)| certificate.public_key().raw == public_key.as_ref());

    let mut chain = Vec::new();
    while let Some(position) = next {
        let (der, certificate) = unused.remove(position);
        chain.push(der.clone());

        let issuer = certificate.issuer().as_raw();
        let is_root = issuer == certificate.subject().as_raw();
        if is_root || chain.len() == LENGTH_MAX {
            break;
        }
        next = unused.iter().position(|(_, other)| other.subject().as_raw() == issuer);
    }
    if chain.is_empty() { None } else { Some(chain) }
}
