//! JKS: Java's own format of key stores.
//!
//! ```text
//! magic u32 | version u32 | number of entries u32 | entries | SHA-1 of the password and everything before
//! entry: tag u32 (1 key, 2 certificate) | alias | time u64 | content
//! key: length u32, encrypted key | number of certificates u32 | certificates
//! ```
//! Strings have a length of 16 bits, certificates a type and a length of 32 bits. Keys are encrypted by XOR
//! with a chain of SHA-1 hashes of the password.

use aws_lc_rs::digest::{Context, SHA1_FOR_LEGACY_USE_ONLY};
use chronik_types::Secret;
use rustls::pki_types::CertificateDer;
use x509_parser::{asn1_rs::Any, prelude::FromDer};
use zeroize::Zeroizing;

use super::{KeyEntry, StoreContents, StoreError, pkcs8_key};

pub(super) const MAGIC: [u8; 4] = [0xFE, 0xED, 0xFE, 0xED];
/// The magic of JCEKS, which has the same layout, but another encryption of keys.
pub(super) const JCEKS_MAGIC: [u8; 4] = [0xCE, 0xCE, 0xCE, 0xCE];
const HASH_BYTES: usize = 20;
/// Part of the hash of the file, by definition of the format.
const WHITENER: &[u8] = b"Mighty Aphrodite";

/// Decodes a store. Without a password, its hash is not checked and keys cannot be decrypted, as in Java.
pub(super) fn parse(
    bytes: &[u8],
    password: Option<&Secret>,
    key_password: Option<&Secret>,
) -> Result<StoreContents, StoreError> {
    let end = bytes.len().checked_sub(HASH_BYTES).ok_or(StoreError::Malformed)?;
    let (content, hash) = bytes.split_at_checked(end).ok_or(StoreError::Malformed)?;
    if let Some(password) = password
        && sha1(&[&utf16(password), WHITENER, content]) != hash
    {
        return Err(StoreError::Password);
    }
    let mut input = content.get(MAGIC.len()..).ok_or(StoreError::Malformed)?;
    let version = read_u32(&mut input)?;
    let entries = read_u32(&mut input)?;
    let mut contents = StoreContents::default();
    for _ in 0..entries {
        let tag = read_u32(&mut input)?;
        read_string(&mut input)?;
        take(&mut input, 8)?;
        match tag {
            1 | 3 if bytes.starts_with(&JCEKS_MAGIC) => return Err(StoreError::Jceks),
            1 => {
                let length = read_u32(&mut input)?;
                let encrypted = take(&mut input, length as usize)?;
                let mut chain = Vec::new();
                for _ in 0..read_u32(&mut input)? {
                    chain.push(read_certificate(&mut input, version)?);
                }
                // The password of the keys of a listener need not be that of the keys in its trust store.
                let passwords = key_password.into_iter().chain(password);
                let key = passwords.map(|password| decrypt(encrypted, password)).reduce(Result::or);
                let key = pkcs8_key(&key.ok_or(StoreError::Password)??);
                contents.keys.push(KeyEntry { key, chain });
            }
            2 => contents.trusted.push(read_certificate(&mut input, version)?),
            _ => return Err(StoreError::Malformed),
        }
    }
    Ok(contents)
}

fn read_certificate(
    input: &mut &[u8],
    version: u32,
) -> Result<CertificateDer<'static>, StoreError> {
    if version == 2 {
        read_string(input)?;
    }
    let length = read_u32(input)?;
    Ok(CertificateDer::from(take(input, length as usize)?.to_vec()))
}

/// Decrypts a key: the octet string at the end of an `EncryptedPrivateKeyInfo` has a salt, the encrypted key
/// and a hash of the key.
fn decrypt(info: &[u8], password: &Secret) -> Result<Zeroizing<Vec<u8>>, StoreError> {
    let malformed = |_| StoreError::Malformed;
    let (_, info) = Any::from_der(info).map_err(malformed)?;
    let (data, _algorithm) = Any::from_der(info.data).map_err(malformed)?;
    let (_, data) = Any::from_der(data).map_err(malformed)?;
    let mut data = data.data;
    let mut key_stream: [u8; HASH_BYTES] =
        take(&mut data, HASH_BYTES)?.try_into().map_err(|_| StoreError::Malformed)?;
    let length = data.len().checked_sub(HASH_BYTES).ok_or(StoreError::Malformed)?;
    let encrypted = take(&mut data, length)?;
    let password = utf16(password);
    let mut key = Zeroizing::new(Vec::with_capacity(length));
    for block in encrypted.chunks(HASH_BYTES) {
        key_stream = sha1(&[&password, &key_stream]);
        key.extend(block.iter().zip(key_stream).map(|(byte, mask)| byte ^ mask));
    }
    if sha1(&[&password, &key]) == data { Ok(key) } else { Err(StoreError::Password) }
}

fn sha1(parts: &[&[u8]]) -> [u8; HASH_BYTES] {
    let mut context = Context::new(&SHA1_FOR_LEGACY_USE_ONLY);
    parts.iter().for_each(|part| context.update(part));
    context.finish().as_ref().try_into().unwrap_or_default()
}

/// The bytes of a password, as Java hashes it.
fn utf16(password: &Secret) -> Vec<u8> {
    password.expose().encode_utf16().flat_map(u16::to_be_bytes).collect()
}

fn take<'a>(input: &mut &'a [u8], length: usize) -> Result<&'a [u8], StoreError> {
    let (taken, rest) = input.split_at_checked(length).ok_or(StoreError::Malformed)?;
    *input = rest;
    Ok(taken)
}

fn read_u32(input: &mut &[u8]) -> Result<u32, StoreError> {
    let bytes = take(input, 4)?.try_into().map_err(|_| StoreError::Malformed)?;
    Ok(u32::from_be_bytes(bytes))
}

fn read_string(input: &mut &[u8]) -> Result<(), StoreError> {
    let bytes = take(input, 2)?.try_into().map_err(|_| StoreError::Malformed)?;
    take(input, usize::from(u16::from_be_bytes(bytes)))?;
    Ok(())
}
