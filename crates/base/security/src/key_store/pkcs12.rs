//! PKCS12: the standard format of key stores.

use chronik_types::Secret;
use p12_keystore::{CertificateBag, Pkcs12Archive, error::Error};
use rustls::pki_types::{CertificateDer, PrivateKeyDer};

use super::{KeyEntry, StoreContents, StoreError, chain, pkcs8_key};
use crate::der::{OCTET_STRING, SEQUENCE, element, explicit};

/// Parses a store. As in Java, the authorities in the chain of a key are not trusted unless they are marked.
pub(super) fn parse(bytes: &[u8], password: Option<&Secret>) -> Result<StoreContents, StoreError> {
    let archive = Pkcs12Archive::from_pkcs12(bytes, password.map_or("", Secret::expose));
    let Pkcs12Archive { keys, certs: bags, .. } = archive.map_err(|error| match error {
        Error::MacError(_) => StoreError::Password,
        other => StoreError::Pkcs12(other.to_string()),
    })?;

    let der = |bag: &CertificateBag| CertificateDer::from(bag.cert.as_der().to_vec());
    let certificates: Vec<_> = bags.iter().map(der).collect();
    // OpenSSL before 3.2 marks no certificate as trusted.
    let is_bundle = keys.is_empty() && !bags.iter().any(|bag| bag.trusted);
    let trusted = bags.iter().filter(|bag| bag.trusted || is_bundle).map(der).collect();

    let entries = keys.iter().filter_map(|bag| {
        let key = pkcs8_key(bag.key.as_der());
        let id = bag.local_key_id.as_ref().map(AsRef::<[u8]>::as_ref);
        let own =
            bags.iter().find(|other| id.is_some() && other.local_key_id.as_deref() == id).map(der);
        // A store can also contain an earlier certificate of the key.
        let candidates: Vec<_> = own.iter().chain(&certificates).cloned().collect();
        let chain = chain::of_key(&key, &candidates).or_else(|| Some(vec![own?]))?;
        Some(KeyEntry { key, chain })
    });
    Ok(StoreContents { keys: entries.collect(), trusted })
}

/// Decrypts a PKCS8 key with the encryption of PKCS12, as `openssl pkcs8 -v1 PBE-SHA1-3DES` writes it for Java. The
/// library does that only for the keys in a store, so the key is put into one.
pub(super) fn decrypt_key(
    encrypted: &[u8],
    password: &Secret,
) -> Result<PrivateKeyDer<'static>, StoreError> {
    const VERSION: &[u8] = &[0x02, 1, 3];
    /// The object identifiers of plain content, and of an encrypted key.
    const DATA: &[u8] = &[0x06, 9, 0x2A, 0x86, 0x48, 0x86, 0xF7, 0x0D, 1, 7, 1];
    const KEY_BAG: &[u8] = &[0x06, 11, 0x2A, 0x86, 0x48, 0x86, 0xF7, 0x0D, 1, 12, 10, 1, 2];

    let typed = |id, content: &[u8]| element(SEQUENCE, &[id, &element(explicit(0), &[content])]);
    let list_of = |item: &[u8]| typed(DATA, &element(OCTET_STRING, &[&element(SEQUENCE, &[item])]));
    let store = element(SEQUENCE, &[VERSION, &list_of(&list_of(&typed(KEY_BAG, encrypted)))]);

    let archive = Pkcs12Archive::from_pkcs12(&store, password.expose());
    let archive = archive.map_err(|error| match error {
        Error::UnpadError | Error::InvalidPrivateKey => StoreError::Password,
        _ => StoreError::KeyFormat,
    })?;
    archive.keys.first().map(|bag| pkcs8_key(bag.key.as_der())).ok_or(StoreError::Malformed)
}
