//! Envelope: credentials in the metadata log, encrypted for the nodes that know `cluster.secret`.
//!
//! ```text
//! 0 | content                                              without a secret
//! 1 | (nonce, 12 bytes | encrypted content | tag)…         once for each secret; AES-256-GCM with a key from HKDF-SHA256
//! ```
//!
//! The byte after the first is the number of copies. During a rotation, a node with either secret opens the envelope.

use aws_lc_rs::aead::{AES_256_GCM, Aad, LessSafeKey, NONCE_LEN, Nonce, UnboundKey};
use aws_lc_rs::hkdf::{HKDF_SHA256, Salt};
use chronik_types::Secret;
use zeroize::Zeroizing;

const PLAIN: u8 = 0;
const ENCRYPTED: u8 = 1;
/// Separates these keys from other uses of the secret.
const PURPOSE: &[u8] = b"chronik envelope";

fn key(secret: &Secret) -> Option<LessSafeKey> {
    let extracted = Salt::new(HKDF_SHA256, PURPOSE).extract(secret.expose().as_bytes());
    Some(LessSafeKey::new(UnboundKey::from(extracted.expand(&[], &AES_256_GCM).ok()?)))
}

/// The envelope of `content` for each of `secrets`. `nonce` must be random. `None` if the library fails.
#[must_use]
pub fn seal(secrets: &[Secret], nonce: [u8; NONCE_LEN], content: &[u8]) -> Option<Vec<u8>> {
    if secrets.is_empty() {
        return Some([&[PLAIN], content].concat());
    }

    let mut envelope = vec![ENCRYPTED, u8::try_from(secrets.len()).ok()?];
    for secret in secrets {
        let mut copy = content.to_vec();
        let unique = Nonce::assume_unique_for_key(nonce);
        key(secret)?.seal_in_place_append_tag(unique, Aad::empty(), &mut copy).ok()?;
        envelope.extend(nonce.into_iter().chain(copy));
    }
    Some(envelope)
}

/// The encrypted copies; none in a plain or malformed envelope.
fn copies(envelope: &[u8]) -> impl Iterator<Item = &[u8]> {
    let (count, rest) = match envelope {
        [ENCRYPTED, count @ 1..=u8::MAX, rest @ ..] => (usize::from(*count), rest),
        _ => (1, &[][..]),
    };
    rest.chunks((rest.len() / count).max(1)).take(count)
}

fn decrypt(secret: &Secret, copy: &[u8]) -> Option<Zeroizing<Vec<u8>>> {
    let (nonce, encrypted) = copy.split_first_chunk()?;
    let mut content = Zeroizing::new(encrypted.to_vec());
    let nonce = Nonce::assume_unique_for_key(*nonce);
    let length = key(secret)?.open_in_place(nonce, Aad::empty(), &mut content).ok()?.len();
    content.truncate(length);
    Some(content)
}

/// The content; `None` if the envelope is for other secrets, or damaged.
#[must_use]
pub fn open(secrets: &[Secret], envelope: &[u8]) -> Option<Zeroizing<Vec<u8>>> {
    match envelope {
        [PLAIN, content @ ..] => Some(Zeroizing::new(content.to_vec())),
        _ => secrets
            .iter()
            .find_map(|secret| copies(envelope).find_map(|copy| decrypt(secret, copy))),
    }
}

/// Whether exactly these secrets open the envelope.
#[must_use]
pub fn is_sealed_for(secrets: &[Secret], envelope: &[u8]) -> bool {
    copies(envelope).count() == secrets.len()
        && secrets.iter().all(|secret| copies(envelope).any(|copy| decrypt(secret, copy).is_some()))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn secrets(texts: &[&str]) -> Vec<Secret> {
        texts.iter().map(|text| Secret::new(*text)).collect()
    }

    #[test]
    fn each_secret_of_a_rotation_opens_the_envelope() {
        let both = secrets(&["new", "old"]);
        let envelope = seal(&both, [7; 12], b"password").unwrap();
        assert!(!envelope.windows(8).any(|part| part == b"password"));
        for known in [&["new"][..], &["old"], &["other", "old"]] {
            assert_eq!(open(&secrets(known), &envelope).unwrap().as_slice(), b"password");
            assert!(!is_sealed_for(&secrets(known), &envelope));
        }
        assert!(is_sealed_for(&both, &envelope));
        assert!(open(&secrets(&["other"]), &envelope).is_none());
        assert!(open(&[], &envelope).is_none());
    }

    #[test]
    fn a_plain_envelope_needs_no_secret() {
        let envelope = seal(&[], [7; 12], b"password").unwrap();
        assert_eq!(open(&secrets(&["new"]), &envelope).unwrap().as_slice(), b"password");
        assert!(is_sealed_for(&[], &envelope) && !is_sealed_for(&secrets(&["new"]), &envelope));
    }

    #[test]
    fn a_damaged_envelope_does_not_open() {
        let one = secrets(&["new"]);
        let envelope = seal(&one, [7; 12], b"password").unwrap();
        for at in 1..envelope.len() {
            let mut damaged = envelope.clone();
            damaged[at] ^= 1;
            assert!(open(&one, &damaged).is_none(), "{at}");
            assert!(open(&one, &envelope[..at]).is_none(), "{at}");
        }
    }

    /// Stored envelopes must stay readable. The bytes are from Python's `cryptography`.
    #[test]
    fn the_format_is_stable() {
        let hex = hex::encode(seal(&secrets(&["new"]), [7; 12], b"password").unwrap());
        assert_eq!(
            hex,
            "01010707070707070707070707073d144e0ef9980ac2e011bf7a0ff2b7fe3c7fbfaf8fd66b9a"
        );
    }
}
