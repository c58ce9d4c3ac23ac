//! PEM: keys and certificates as text.

use base64::{Engine as _, engine::general_purpose::STANDARD};
use chronik_types::Secret;
use pkcs8::{
    EncryptedPrivateKeyInfoRef,
    pkcs5::{
        EncryptionScheme,
        pbes2::{Kdf, Parameters},
    },
};
use rustls::pki_types::{CertificateDer, PrivateKeyDer};
use zeroize::Zeroizing;

use super::{KeyEntry, StoreContents, StoreError, chain, pkcs8_key, pkcs12};
use crate::der;

const BEGIN: &str = "-----BEGIN ";

/// The ASCII characters of a file, if it has a PEM section. That covers UTF-16, and any text around the sections.
pub(super) fn text(bytes: &[u8]) -> Option<Zeroizing<String>> {
    let ascii = bytes.iter().filter(|byte| byte.is_ascii() && **byte != 0);
    let text = Zeroizing::new(ascii.map(|byte| char::from(*byte)).collect::<String>());
    text.contains(BEGIN).then_some(text)
}

/// Parses keys and certificates in any order. As in Kafka, all certificates count in a trust store.
pub(super) fn parse(text: &str, password: Option<&Secret>) -> Result<StoreContents, StoreError> {
    let mut certificates = Vec::new();
    let mut keys = Vec::new();
    // The error for a section that is often mistaken for a certificate. It counts only if the text
    // has no certificate.
    let mut wrong_section = None;
    for (label, bytes) in sections(text)? {
        match label {
            "CERTIFICATE" | "X509 CERTIFICATE" | "TRUSTED CERTIFICATE" => {
                // OpenSSL appends its own settings to a trusted certificate.
                let certificate = der::first(&bytes).ok_or(StoreError::Malformed)?;
                certificates.push(CertificateDer::from(certificate.to_vec()));
            }
            "PRIVATE KEY" => keys.push(pkcs8_key(&bytes)),
            "RSA PRIVATE KEY" => keys.push(PrivateKeyDer::Pkcs1(bytes.into())),
            "EC PRIVATE KEY" => keys.push(PrivateKeyDer::Sec1(bytes.into())),
            "ENCRYPTED PRIVATE KEY" => {
                keys.push(decrypt(&bytes, password.ok_or(StoreError::Password)?)?);
            }
            _ if label.ends_with("PRIVATE KEY") => return Err(StoreError::KeyFormat),
            "PKCS7" => wrong_section = Some(StoreError::Pkcs7),
            "CERTIFICATE REQUEST" | "NEW CERTIFICATE REQUEST" => {
                wrong_section = Some(StoreError::Request)
            }
            // Such as the parameters of an elliptic curve.
            _ => {}
        }
    }

    if certificates.is_empty() && (keys.is_empty() || wrong_section.is_some()) {
        return Err(wrong_section.unwrap_or(StoreError::UnknownFormat));
    }

    let entry = |key| {
        let mut chain = chain::of_key(&key, &certificates).unwrap_or_default();
        // Peers can need further certificates, such as cross-signed ones.
        let further: Vec<_> = certificates.iter().filter(|der| !chain.contains(der)).collect();
        chain.extend(further.into_iter().cloned());
        KeyEntry { key, chain }
    };
    let keys = keys.into_iter().map(entry).collect();
    Ok(StoreContents { keys, trusted: certificates })
}

fn decrypt(bytes: &[u8], password: &Secret) -> Result<PrivateKeyDer<'static>, StoreError> {
    match EncryptedPrivateKeyInfoRef::try_from(bytes) {
        Ok(info) if matches!(info.encryption_algorithm, EncryptionScheme::Pbes2(_)) => {
            check_key_derivation(&info.encryption_algorithm)?;
            let key = info.decrypt(password.expose()).map_err(|_| StoreError::Password)?;
            Ok(pkcs8_key(key.as_bytes()))
        }
        _ => pkcs12::decrypt_key(bytes, password),
    }
}

/// Limits the time and memory that a file can request; `p12_keystore` has limits of its own.
fn check_key_derivation(encryption: &EncryptionScheme) -> Result<(), StoreError> {
    const ITERATIONS_MAX: u32 = 1_000_000;
    const MEMORY_MAX: u64 = 64 << 20;
    let is_accepted = match encryption {
        EncryptionScheme::Pbes2(Parameters { kdf: Kdf::Pbkdf2(pbkdf2), .. }) => {
            pbkdf2.iteration_count <= ITERATIONS_MAX
        }
        EncryptionScheme::Pbes2(Parameters { kdf: Kdf::Scrypt(scrypt), .. }) => {
            let blocks = u64::from(scrypt.block_size) * u64::from(scrypt.parallelization);
            let memory = scrypt.cost_parameter.saturating_mul(128 * blocks);
            memory <= MEMORY_MAX
        }
        _ => true,
    };
    if is_accepted {
        return Ok(());
    }
    Err(StoreError::KeyDerivation)
}

/// The labels and the decoded content of all sections.
fn sections(text: &str) -> Result<Vec<(&str, Vec<u8>)>, StoreError> {
    let mut sections = Vec::new();
    let mut rest = text;
    while let Some((_, begun)) = rest.split_once(BEGIN) {
        let (label, body) = begun.split_once("-----").ok_or(StoreError::Malformed)?;
        let end = format!("-----END {label}-----");
        let (body, after) = body.split_once(end.as_str()).ok_or(StoreError::Malformed)?;
        if body.contains("Proc-Type:") {
            return Err(StoreError::KeyFormat);
        }

        // A variable or a configuration value can have spaces or escapes in the place of line breaks.
        let body = body.replace("\\n", " ").replace("\\r", " ").replace('\\', " ");
        let encoded: String = body.split_whitespace().collect();
        let der = STANDARD.decode(encoded).map_err(|_| StoreError::Malformed)?;
        sections.push((label, der));
        rest = after;
    }
    Ok(sections)
}

#[cfg(test)]
mod tests {
    use pkcs8::{der::Encode, pkcs5::pbes2::Pbkdf2Params};

    use super::*;
    use crate::key_store::parse_store;

    #[test]
    fn an_expensive_key_derivation_is_rejected() {
        let parse = |iterations| {
            let salt = b"salt";
            let parameters =
                Parameters::generate_pbkdf2_sha256_aes256cbc(iterations, salt, [0; 16]);
            let info = EncryptedPrivateKeyInfoRef {
                encryption_algorithm: parameters.unwrap().into(),
                encrypted_data: pkcs8::der::asn1::OctetStringRef::new(&[0; 16]).unwrap(),
            };
            let text = STANDARD.encode(info.to_der().unwrap());
            let label = "ENCRYPTED PRIVATE KEY";
            let pem = format!("-----BEGIN {label}-----{text}-----END {label}-----");
            parse_store(pem.as_bytes(), Some(&Secret::new("secret")), None).err()
        };
        let is_expensive = |error: Option<StoreError>| {
            error.is_some_and(|error| error.to_string().contains("requires more than"))
        };
        assert!(!is_expensive(parse(2_048)));
        assert!(is_expensive(parse(Pbkdf2Params::MAX_ITERATION_COUNT)));
    }
}
