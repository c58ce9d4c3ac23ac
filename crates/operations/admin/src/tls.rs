//! Kafka's client properties for TLS, which the connections to brokers, registries and Connect clusters share.

use std::{collections::BTreeMap, io, path::Path};

use chronik_client::{ClientTls, TlsSettings};
use chronik_env::Env;
use chronik_security::key_store::{STORE_BYTES_MAX, StoreContents, parse_store};
use chronik_types::Secret;

use crate::failure::{Failure, Result};

/// The properties with the key and the certificates of the client.
const KEY_SOURCES: &[&str] = &[
    "ssl.keystore.location",
    "ssl.keystore.key",
    "ssl.key.location",
    "ssl.keystore.certificate.chain",
    "ssl.certificate.location",
];

/// Reads the properties `ssl.*`, and the stores that they name.
///
/// # Errors
/// A property or a store is invalid.
pub fn resolve(env: &Env, properties: &BTreeMap<String, String>) -> Result<ClientTls> {
    let value = |key: &str| properties.get(key).map(String::as_str).filter(|text| !text.is_empty());
    if value("enable.ssl.certificate.verification")
        .is_some_and(|text| !["true", "t", "1"].contains(&&*text.to_lowercase()))
    {
        return Err(Failure::invalid("the certificates of brokers are always verified").help(
            "Set enable.ssl.certificate.verification=true, and name the certificate of the broker or of its \
             authority in ssl.ca.location. ssl.endpoint.identification.algorithm=none accepts any host name.",
        ));
    }
    // The sources of one store are joined, because a key and its certificates can be in different ones.
    let read = |keys: &[&str], password: &str| -> Result<Option<StoreContents>> {
        let (mut parts, mut names) = (Vec::new(), Vec::new());
        for (key, value) in keys.iter().filter_map(|key| Some((key, value(key)?))) {
            if key.ends_with(".location") {
                let bytes = read_store(env, Path::new(value));
                parts.push(
                    bytes.map_err(|error| Failure::invalid(format!("{key}: {value}: {error}")))?,
                );
                names.push(format!("{key}: {value}"));
            } else {
                parts.push(value.into());
                names.push((*key).to_owned());
            }
        }
        if parts.is_empty() {
            return Ok(None);
        }
        // One file can have both the key and the certificates.
        parts.dedup();
        let [password, key_password] =
            [password, "ssl.key.password"].map(|key| properties.get(key).map(Secret::new));
        let contents = parse_store(&parts.join(&b'\n'), password.as_ref(), key_password.as_ref());
        contents
            .map(Some)
            .map_err(|error| Failure::invalid(format!("{}: {error}", names.join(", "))))
    };
    let trusted: &[&str] = match value("ssl.truststore.location") {
        _ if value("ssl.truststore.certificates").is_some() => &["ssl.truststore.certificates"],
        // librdkafka's word for the certificates of the operating system.
        Some("probe") => &[],
        _ => &["ssl.truststore.location"],
    };
    let algorithm = properties.get("ssl.endpoint.identification.algorithm");
    let settings = TlsSettings {
        trusted: read(trusted, "ssl.truststore.password")?,
        key: read(KEY_SOURCES, "ssl.keystore.password")?,
        any_host_name: algorithm
            .is_some_and(|name| name.is_empty() || name.eq_ignore_ascii_case("none")),
    };
    if settings.key.iter().flat_map(|store| &store.keys).any(|entry| entry.chain.is_empty()) {
        return Err(Failure::invalid("the key of the client has no certificate")
            .help("Set ssl.certificate.location."));
    }
    ClientTls::new(settings).map_err(|error| Failure::invalid(format!("TLS: {error}")))
}

/// The content of a file, or as in librdkafka the certificates in a directory.
///
/// # Errors
/// The file cannot be read.
pub fn read_store(env: &Env, path: &Path) -> io::Result<Vec<u8>> {
    let read = |path: &Path| {
        let bytes = env.disk.read(path, STORE_BYTES_MAX)?;
        // A store is either binary, or text with sections of PEM.
        Ok(chronik_config::text::decode(&bytes).map_or(bytes, String::into_bytes))
    };
    let Ok(entries) = env.disk.read_dir(path) else { return read(path) };
    let files = entries.iter().filter_map(|entry| read(&path.join(&entry.name)).ok());
    let is_certificate = |bytes: &Vec<u8>| {
        bytes.is_ascii() && parse_store(bytes, None, None).is_ok_and(|store| store.keys.is_empty())
    };
    Ok(files.filter(is_certificate).collect::<Vec<_>>().join(&b'\n'))
}
