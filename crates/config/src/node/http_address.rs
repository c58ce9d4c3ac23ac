//! Address of an HTTP listener, with its `ssl.*` keys.

use std::sync::Arc;

use chronik_security::acl::Host;

use super::{
    HostPort, Listener, Tls, listener_security::requires_certificates, tls, values::Values,
};

/// The address of an HTTP listener.
#[derive(Clone)]
pub struct HttpAddress {
    /// The key that sets the address.
    pub key: &'static str,
    /// The host to bind; empty for all interfaces.
    pub host: String,
    /// The port.
    pub port: u16,
    /// The TLS settings, if the address begins with `https://`.
    pub tls: Option<Arc<Tls>>,
}

/// The address in `key`; `None` if it is empty. `name` is that of the listener in keys such as
/// `listener.name.admin.ssl.keystore.location`. If users can log in without a certificate (`has_logins`), then, as with
/// SASL, certificates are requested only if that is set for this listener itself.
pub(super) fn resolve(
    values: &mut Values<'_>,
    key: &'static str,
    name: &str,
    has_logins: bool,
) -> Option<HttpAddress> {
    let text = values.text(key);
    if text.is_empty() {
        return None;
    }

    let (scheme, address) = text.split_once("://").unwrap_or(("http", &text));
    let address = match scheme {
        "http" | "https" => HostPort::parse_lax(address),
        _ => None,
    };
    let Some(HostPort { host, port }) = address else {
        values.reject(key, format!("`{text}` is not of the form host:port or https://host:port"));
        return None;
    };

    let tls = match scheme {
        "https" => tls::resolve(&mut values.for_listener(name), name, has_logins),
        _ => None,
    };
    Some(HttpAddress { key, host, port, tls: tls.map(Arc::new) })
}

/// `http.trusted.proxies`.
pub(super) fn trusted_proxies(values: &mut Values<'_>) -> Vec<Host> {
    const KEY: &str = "http.trusted.proxies";
    let mut proxies = Vec::new();
    for text in values.list(KEY) {
        match Host::parse(&text) {
            Ok(Host::Any | Host::Range { bits: 0, .. }) => {
                let reason = format!(
                    "with `{text}`, each client could choose its address; list the proxies"
                );
                values.reject(KEY, reason);
            }
            Ok(host) => proxies.push(host),
            Err(_) => {
                let reason =
                    format!("`{text}` is neither an IP address nor a range such as 10.0.0.0/8");
                values.reject(KEY, reason);
            }
        }
    }
    proxies
}

impl HttpAddress {
    /// The names of the listeners whose passwords and tokens are accepted at this address. A password alone must not be
    /// sufficient where a certificate is required in addition.
    pub(super) fn sasl_listeners(&self, listeners: &[Listener]) -> Vec<String> {
        let has_certificates = requires_certificates(self.tls.as_deref());
        listeners
            .iter()
            .filter(|listener| listener.is_for_clients() && listener.sasl.is_some())
            .filter(|listener| has_certificates || !requires_certificates(listener.tls.as_deref()))
            .map(|listener| listener.name.clone())
            .collect()
    }
}
