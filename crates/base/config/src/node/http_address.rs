//! Address of an HTTP listener, with its `ssl.*` keys.

use std::sync::Arc;

use chronik_security::acl::Host;

use super::{
    ClientAuth, HostPort, Listener, Tls,
    listener_security::{is_authenticated, is_loopback, requires_certificates},
    tls,
    values::Values,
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
    /// The TLS settings, if the address begins with `https://` or inherits them from the clients.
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
    listeners: &[Listener],
) -> Option<HttpAddress> {
    let text = values.text(key);
    if text.is_empty() {
        return None;
    }

    let (scheme, address) = text.split_once("://").unwrap_or(("", &text));
    let address = match scheme {
        "" | "http" | "https" => HostPort::parse_lax(address),
        _ => None,
    };
    let Some(HostPort { host, port }) = address else {
        values.reject(key, format!("`{text}` is not of the form host:port or https://host:port"));
        return None;
    };

    let of_clients = tls_of_clients(listeners).filter(|_| scheme.is_empty() && !is_loopback(&host));
    if of_clients.is_some() {
        values.derived.insert(key, format!("https://{text}"));
    }

    let own_prefix = format!("listener.name.{}.ssl.", name.to_lowercase());
    let has_own_keys = values.set_keys().any(|key| key.starts_with(&own_prefix));
    let tls = if scheme == "https" || (of_clients.is_some() && has_own_keys) {
        let own = tls::resolve(&mut values.for_listener(name), name, has_logins);
        check_mapping_rules(values, key, name, own.as_ref(), listeners);
        own.map(Arc::new)
    } else {
        tls::reject_client_certificates(
            &mut values.for_listener(name),
            &format!("use https:// in {key}"),
        );
        of_clients
    };
    Some(HttpAddress { key, host, port, tls })
}

/// The TLS that an address without a scheme inherits. It receives the passwords and the records of the clients, so one
/// listener with TLS suffices. One with authentication has precedence.
fn tls_of_clients(listeners: &[Listener]) -> Option<Arc<Tls>> {
    let encrypted = listeners.iter().filter(|one| one.is_for_clients() && one.tls.is_some());
    encrypted.min_by_key(|listener| !is_authenticated(listener))?.tls.clone()
}

/// Under another name, a client would pass the entries that deny it an operation.
fn check_mapping_rules(
    values: &mut Values<'_>,
    key: &'static str,
    name: &str,
    own: Option<&Tls>,
    listeners: &[Listener],
) {
    const RULES: &str = "ssl.principal.mapping.rules";
    let takes_certificates =
        |tls: Option<&Tls>| tls.is_some_and(|tls| tls.client_auth != ClientAuth::None);
    if !takes_certificates(own) {
        return;
    }

    let own_rules = values.for_listener(name).text(RULES);
    let others = Vec::from_iter(
        listeners
            .iter()
            .filter(|other| other.is_for_clients() && takes_certificates(other.tls.as_deref())),
    );
    let has_same_rules =
        others.iter().any(|other| values.for_listener(&other.name).text(RULES) == own_rules);
    if let Some(other) = others.first().filter(|_| !has_same_rules) {
        let reason = format!(
            "a certificate would get another user name here than at listener {}; set listener.name.{}.{RULES} \
             to the rules of that listener",
            other.name,
            name.to_lowercase()
        );
        values.reject(key, reason);
    }
}

/// `http.trusted.proxies`.
pub(super) fn trusted_proxies(values: &mut Values<'_>) -> Vec<Host> {
    const KEY: &str = "http.trusted.proxies";
    let mut proxies = Vec::new();
    for text in values.list(KEY) {
        match Host::parse(&text) {
            Ok(host) if host.is_unlimited() => {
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
