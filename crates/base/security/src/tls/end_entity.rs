//! The certificate of a peer, restated in the form that `webpki` requires.
//!
//! Java and OpenSSL accept three kinds of certificates that `webpki`, which is made for the web, does not:
//!
//! | certificate | restated |
//! |---|---|
//! | X.509 version 1, from `openssl x509 -req` | as version 3 |
//! | marked as an authority, from `openssl req -x509` | without `basicConstraints` |
//! | the host name only in the common name | with the name as `subjectAltName` |
//!
//! `webpki` then checks everything as usual: the chain, times, purposes, constraints and the host name.
//!
//! **Invariants**
//! - The signature of the issuer is verified over the original bytes.
//! - A restated certificate is never an authority.

use rustls::pki_types::{
    AlgorithmIdentifier, CertificateDer, InvalidSignature, SignatureVerificationAlgorithm,
};
use x509_parser::prelude::{GeneralName, X509Certificate};

use crate::der::{OCTET_STRING, SEQUENCE, children, element, explicit};

const VERSION_3: &[u8] = &[explicit(0), 3, 0x02, 1, 2];
const EXTENSIONS: u8 = explicit(3);
/// The object identifiers of two extensions.
const BASIC_CONSTRAINTS: &[u8] = &[0x06, 3, 0x55, 0x1D, 19];
const ALTERNATIVE_NAMES: &[u8] = &[0x06, 3, 0x55, 0x1D, 17];
/// The tag of a host name among alternative names.
const DNS_NAME: u8 = 0x82;

/// A restated certificate.
pub(super) struct EndEntity<'c> {
    /// The whole certificate, with the original signature.
    pub der: CertificateDer<'static>,
    /// Its part before the signature.
    content: Vec<u8>,
    /// The bytes that the issuer has signed.
    signed: &'c [u8],
}

impl<'c> EndEntity<'c> {
    /// Restates a certificate. `host_name` replaces its alternative names. `None` if it is malformed.
    pub fn new(certificate: &'c [u8], host_name: Option<&str>) -> Option<Self> {
        let [signed, algorithm, signature] = children(certificate)?.try_into().ok()?;
        let mut fields = children(signed)?;
        // The version is optional, and is replaced below.
        if fields.first()?.first() == Some(&explicit(0)) {
            fields.remove(0);
        }

        let mut extensions = match fields.pop_if(|last| last.first() == Some(&EXTENSIONS)) {
            Some(tagged) => children(children(tagged)?.first()?)?,
            None => Vec::new(),
        };
        extensions.retain(|extension| {
            let id = children(extension).and_then(|parts| parts.first().copied());
            id != Some(BASIC_CONSTRAINTS) && (host_name.is_none() || id != Some(ALTERNATIVE_NAMES))
        });
        let names = host_name.map(|name| {
            let names = element(SEQUENCE, &[&element(DNS_NAME, &[name.as_bytes()])]);
            element(SEQUENCE, &[ALTERNATIVE_NAMES, &element(OCTET_STRING, &[&names])])
        });
        extensions.extend(names.as_deref());

        let extensions = element(EXTENSIONS, &[&element(SEQUENCE, &extensions)]);
        let content = element(SEQUENCE, &[VERSION_3, &fields.concat(), &extensions]);
        let der = element(SEQUENCE, &[&content, algorithm, signature]).into();
        Some(Self { der, content, signed })
    }

    /// An algorithm that verifies the original bytes in the place of the restated ones.
    pub fn algorithm(
        &self,
        inner: &'static dyn SignatureVerificationAlgorithm,
    ) -> OverOriginal<'_> {
        OverOriginal { inner, content: &self.content, signed: self.signed }
    }
}

/// The last common name, if the certificate has no host name among its alternative names. Java then compares it.
pub(super) fn common_name_as_host<'c>(certificate: &'c X509Certificate<'_>) -> Option<&'c str> {
    let names = certificate.subject_alternative_name().ok()?;
    let mut names = names.iter().flat_map(|names| &names.value.general_names);
    if names.any(|name| matches!(name, GeneralName::DNSName(_) | GeneralName::Invalid(..))) {
        return None;
    }
    certificate.subject().iter_common_name().last()?.as_str().ok()
}

/// A signature algorithm that verifies `signed` when it is asked for `content`, the restated form
/// of these bytes. Other messages, such as the certificates of authorities, are verified unchanged.
#[derive(Debug)]
pub(super) struct OverOriginal<'e> {
    inner: &'static dyn SignatureVerificationAlgorithm,
    content: &'e [u8],
    signed: &'e [u8],
}

impl SignatureVerificationAlgorithm for OverOriginal<'_> {
    fn verify_signature(
        &self,
        public_key: &[u8],
        message: &[u8],
        signature: &[u8],
    ) -> Result<(), InvalidSignature> {
        let message = if message == self.content { self.signed } else { message };
        self.inner.verify_signature(public_key, message, signature)
    }

    fn public_key_alg_id(&self) -> AlgorithmIdentifier {
        self.inner.public_key_alg_id()
    }

    fn signature_alg_id(&self) -> AlgorithmIdentifier {
        self.inner.signature_alg_id()
    }
}
