//! Settings of the listener for records over HTTP.
//!
//! **Invariant:** it accepts no client that all listeners for clients would reject.

use url::Url;

use super::{
    HttpAddress, Listener, http_address, listener_security::is_authenticated,
    resources::memory_at_most, values::Values,
};

/// The name in keys such as `listener.name.http_proxy.ssl.keystore.location`.
pub(super) const NAME: &str = "HTTP_PROXY";
pub(super) const KEY: &str = "http.proxy.listener";
const ORIGINS: &str = "http.proxy.cors.origins";

/// The HTTP proxy.
#[derive(Clone)]
pub struct HttpProxy {
    /// The address.
    pub address: HttpAddress,
    /// Whether clients must log in, because a listener for clients is authenticated.
    pub requires_login: bool,
    /// The names of the listeners whose passwords and tokens are accepted.
    pub sasl_listeners: Vec<String>,
    /// `http.proxy.cors.origins`.
    pub origins: Vec<String>,
    /// `http.proxy.partial.writes`.
    pub allows_partial_writes: bool,
    /// `memory.http.bytes`.
    pub memory_bytes: usize,
}

/// The settings; `None` if the listener is disabled, or if the node has no clients.
pub(super) fn resolve(
    values: &mut Values<'_>,
    listeners: &[Listener],
    machine_bytes: u64,
) -> Option<HttpProxy> {
    let for_clients = listeners.iter().filter(|listener| listener.is_for_clients());
    if for_clients.clone().next().is_none() {
        if values.set_text(KEY).is_some() {
            values.notices.push(format!("{KEY} has no effect on a node without clients"));
        }
        return None;
    }

    let has_sasl = for_clients.clone().any(|listener| listener.sasl.is_some());
    let address = http_address::resolve(values, KEY, NAME, has_sasl, listeners)?;
    Some(HttpProxy {
        requires_login: for_clients.clone().any(is_authenticated),
        sasl_listeners: address.sasl_listeners(listeners),
        origins: origins(values),
        allows_partial_writes: values.flag("http.proxy.partial.writes"),
        memory_bytes: memory_at_most(values, "memory.http.bytes", machine_bytes / 16),
        address,
    })
}

/// Browsers send an origin without a path, so an entry with one would never match.
fn origins(values: &mut Values<'_>) -> Vec<String> {
    let origins = values.list(ORIGINS);
    let is_origin = |text: &str| {
        let has_host = Url::parse(text).is_ok_and(|url| url.has_host() && url.path().len() <= 1);
        has_host && !text.ends_with('/') && !text.contains('*')
    };
    for invalid in origins.iter().filter(|text| *text != "*" && !is_origin(text)) {
        values.reject(
            ORIGINS,
            format!("`{invalid}` is neither * nor of the form https://host or http://host:port"),
        );
    }
    origins
}
