//! Keys and signatures that Java can still accept, but the TLS library does not.
//!
//! The library decides; this module names the cause and the remedy.

use x509_parser::{
    prelude::{FromDer, X509Certificate},
    public_key::PublicKey,
};

const RSA: &str = "1.2.840.113549.1.1.1";
const ELLIPTIC_CURVE: &str = "1.2.840.10045.2.1";
/// P-256, P-384 and P-521.
const CURVES: [&str; 3] = ["1.2.840.10045.3.1.7", "1.3.132.0.34", "1.3.132.0.35"];

const KEYS: [(&str, &str); 3] = [
    ("1.2.840.10040.4.1", "a DSA key"),
    ("1.2.840.113549.1.1.10", "a key of the type RSASSA-PSS"),
    ("1.3.101.113", "an Ed448 key"),
];

const SIGNATURES: [(&str, &str); 6] = [
    ("1.2.840.113549.1.1.4", "MD5"),
    ("1.2.840.113549.1.1.5", "SHA-1"),
    ("1.3.14.3.2.29", "SHA-1"),
    ("1.2.840.10045.4.1", "SHA-1"),
    ("1.2.840.113549.1.1.14", "SHA-224"),
    ("1.2.840.10045.4.3.1", "SHA-224"),
];

/// The reason why a certificate cannot be used.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Weakness {
    /// Its key is too short, or has an unsupported type.
    #[error(
        "the certificate `{subject}` has {key}; replace it by one with an RSA key of 2048 to 8192 \
         bits, or a P-256, P-384, P-521 or Ed25519 key"
    )]
    Key {
        /// The subject of the certificate.
        subject: String,
        /// The description of the key.
        key: String,
    },
    /// Its signature can be forged.
    #[error("the certificate `{subject}` is signed with {hash}; sign it again with SHA-256")]
    Signature {
        /// The subject of the certificate.
        subject: String,
        /// The name of the hash function.
        hash: &'static str,
    },
    /// It is trusted itself, but has issued another one.
    #[error(
        "the trusted certificate `{0}` is not that of an authority, so it cannot vouch for others; \
         create it with basicConstraints CA:TRUE and the key usage keyCertSign"
    )]
    NoAuthority(String),
}

/// The subject, for a message.
pub(super) fn subject(certificate: &X509Certificate<'_>) -> String {
    certificate.subject().to_string().escape_debug().to_string()
}

/// The weakness of the certificate's key, if its type or size is known to be unsupported.
pub(super) fn of_key(certificate: &X509Certificate<'_>) -> Option<Weakness> {
    let info = certificate.public_key();
    let key = match info.algorithm.algorithm.to_id_string().as_str() {
        RSA => {
            let PublicKey::RSA(key) = info.parsed().ok()? else { return None };
            let bits = key.modulus.iter().skip_while(|byte| **byte == 0).count() * 8;
            if (2048..=8192).contains(&bits) {
                return None;
            }
            format!("an RSA key of {bits} bits")
        }
        ELLIPTIC_CURVE => {
            let curve = info.algorithm.parameters.as_ref().and_then(|curve| curve.as_oid().ok());
            let is_known = curve.is_some_and(|curve| CURVES.contains(&&*curve.to_id_string()));
            if is_known {
                return None;
            }
            "a key on an unsupported curve".to_owned()
        }
        other => KEYS.iter().find(|(id, _)| *id == other)?.1.to_owned(),
    };
    Some(Weakness::Key { subject: subject(certificate), key })
}

/// The first weakness in a chain. The signature of a self-signed certificate is never verified.
pub(super) fn of_chain<'c>(chain: impl IntoIterator<Item = &'c [u8]>) -> Option<Weakness> {
    chain.into_iter().find_map(|der| {
        let (_, certificate) = X509Certificate::from_der(der).ok()?;
        of_key(&certificate).or_else(|| of_signature(&certificate))
    })
}

fn of_signature(certificate: &X509Certificate<'_>) -> Option<Weakness> {
    let algorithm = certificate.signature_algorithm.algorithm.to_id_string();
    let (_, hash) = SIGNATURES.iter().find(|(id, _)| *id == algorithm)?;
    let is_issued = certificate.issuer().as_raw() != certificate.subject().as_raw();
    is_issued.then(|| Weakness::Signature { subject: subject(certificate), hash })
}
