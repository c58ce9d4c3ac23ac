//! TLS settings of a listener: `ssl.*`.

use std::path::PathBuf;

use chronik_security::PrincipalMapping;
use chronik_types::Secret;

use super::values::ListenerValues;

const CLIENT_AUTH: &str = "ssl.client.auth";
const KEY_STORE: &str = "ssl.keystore.location";
const TRUST_STORE: &str = "ssl.truststore.location";
const PROTOCOLS: &str = "ssl.enabled.protocols";

/// TLS settings of one listener.
#[derive(Clone)]
pub struct Tls {
    /// The private key and certificate chain of the listener.
    pub key_store: Store,
    /// `ssl.key.password`: the password of the private key, if it differs from that of the store.
    pub key_password: Option<Secret>,
    /// The certificates that are trusted to issue client certificates. Always present if `client_auth`
    /// accepts client certificates.
    pub trust_store: Option<Store>,
    /// `ssl.client.auth`.
    pub client_auth: ClientAuth,
    /// `ssl.enabled.protocols`.
    pub versions: TlsVersions,
    /// `ssl.cipher.suites`, with Java's names; empty for the defaults.
    pub cipher_suites: Vec<String>,
    /// `ssl.principal.mapping.rules`.
    pub principal_mapping: PrincipalMapping,
}

/// The place of keys and certificates.
#[derive(Clone)]
pub enum Store {
    /// A file in PEM, PKCS12 or JKS format.
    File {
        /// Its path.
        path: PathBuf,
        /// The password of the file.
        password: Option<Secret>,
    },
    /// A text in PEM format.
    Pem(Secret),
}

/// Whether clients authenticate with a certificate.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ClientAuth {
    /// Client certificates are not requested.
    None,
    /// A client without certificate is accepted as an anonymous one.
    Requested,
    /// A client without certificate is rejected.
    Required,
}

/// The enabled TLS versions; at least one.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct TlsVersions {
    /// TLS 1.2.
    pub tls12: bool,
    /// TLS 1.3.
    pub tls13: bool,
}

/// The settings of the listener `name`. `None` without a key store, which is reported as an error.
pub(super) fn resolve(
    values: &mut ListenerValues<'_, '_>,
    name: &str,
    has_sasl: bool,
) -> Option<Tls> {
    // With SASL, client certificates are requested only if this is set for the listener itself (KIP-684).
    let client_auth = match values.text(CLIENT_AUTH).as_str() {
        "required" | "requested" if has_sasl && !values.is_own(CLIENT_AUTH) => {
            values.notice(format!(
                "{CLIENT_AUTH} has no effect on listener {name}, which has SASL; to demand certificates \
                 there too, set listener.name.{}.{CLIENT_AUTH}",
                name.to_lowercase()
            ));
            ClientAuth::None
        }
        "required" => ClientAuth::Required,
        "requested" => ClientAuth::Requested,
        _ => ClientAuth::None,
    };
    let key_store = key_store(values, name);
    let trust_store = trust_store(values);
    if client_auth != ClientAuth::None && trust_store.is_none() {
        let reason = format!(
            "listener {name} verifies client certificates (ssl.client.auth), which requires a trust \
             store; set {TRUST_STORE} to a file with the certificates of your certificate authority"
        );
        values.reject(TRUST_STORE, reason);
    }
    let versions = versions(values);
    const RULES: &str = "ssl.principal.mapping.rules";
    let mapping = PrincipalMapping::parse(&values.text(RULES));
    let mapping = mapping.map_err(|error| values.reject(RULES, error.to_string())).ok();
    Some(Tls {
        key_store: key_store?,
        key_password: values.secret("ssl.key.password"),
        trust_store,
        client_auth,
        versions,
        cipher_suites: values.list("ssl.cipher.suites"),
        principal_mapping: mapping?,
    })
}

/// Rejects the demand for certificates at a listener without TLS.
pub(super) fn reject_client_certificates(values: &mut ListenerValues<'_, '_>, remedy: &str) {
    if values.is_own(CLIENT_AUTH) && values.text(CLIENT_AUTH) == "required" {
        values
            .reject(CLIENT_AUTH, format!("this listener has no TLS; {remedy}, or remove the key"));
    }
}

fn key_store(values: &mut ListenerValues<'_, '_>, name: &str) -> Option<Store> {
    const KEY: &str = "ssl.keystore.key";
    const CHAIN: &str = "ssl.keystore.certificate.chain";
    match (values.set_text(KEY_STORE), values.secret(KEY), values.secret(CHAIN)) {
        (Some(path), None, None) => {
            let password = values.secret("ssl.keystore.password");
            Some(Store::File { path: path.into(), password })
        }
        (None, Some(key), Some(chain)) => {
            Some(Store::Pem(Secret::new(format!("{}\n{}", key.expose(), chain.expose()))))
        }
        (None, None, None) => {
            let reason = format!(
                "listener {name} uses TLS, which requires a key and a certificate; set {KEY_STORE} to a \
                 PEM, PKCS12 or JKS file"
            );
            values.reject(KEY_STORE, reason);
            None
        }
        (Some(_), _, _) => {
            let reason =
                format!("it cannot be combined with {KEY} and {CHAIN}; remove one of them");
            values.reject(KEY_STORE, reason);
            None
        }
        (None, _, _) => {
            values.reject(KEY, format!("{KEY} and {CHAIN} must be set together"));
            None
        }
    }
}

fn trust_store(values: &mut ListenerValues<'_, '_>) -> Option<Store> {
    const CERTIFICATES: &str = "ssl.truststore.certificates";
    match (values.set_text(TRUST_STORE), values.secret(CERTIFICATES)) {
        (Some(path), None) => {
            let password = values.secret("ssl.truststore.password");
            Some(Store::File { path: path.into(), password })
        }
        (None, Some(certificates)) => Some(Store::Pem(certificates)),
        (None, None) => None,
        (Some(_), Some(_)) => {
            let reason = format!("it cannot be combined with {CERTIFICATES}; remove one of them");
            values.reject(TRUST_STORE, reason);
            None
        }
    }
}

fn versions(values: &mut ListenerValues<'_, '_>) -> TlsVersions {
    let names = values.list(PROTOCOLS);
    let has = |version: &str| names.iter().any(|name| name == version);
    let versions = TlsVersions { tls12: has("TLSv1.2"), tls13: has("TLSv1.3") };
    if versions == (TlsVersions { tls12: false, tls13: false }) {
        values.reject(PROTOCOLS, "set TLSv1.2, TLSv1.3 or both".to_owned());
    } else if let Some(other) =
        names.iter().find(|name| !["TLSv1.2", "TLSv1.3"].contains(&name.as_str()))
    {
        values.notice(format!(
            "{PROTOCOLS}: {other} is not supported; clients need TLSv1.2 or TLSv1.3"
        ));
    }
    versions
}
