//! Settings of the listener of the schema registry.
//!
//! **Invariants**
//! - The registry accepts no client that all listeners for clients would reject.
//! - Other hosts reach the default address only in the container image, and only if they can use the node without a
//!   login and without TLS.

use super::{
    HttpAddress, Listener, http_address,
    listener_security::{is_authenticated, is_loopback},
    values::Values,
};

/// The name in keys such as `listener.name.registry.ssl.keystore.location`.
pub(super) const NAME: &str = "REGISTRY";
pub(super) const KEY: &str = "schema.registry.listener";

/// The HTTP listener of the schema registry.
#[derive(Clone)]
pub struct RegistryListener {
    /// The address.
    pub address: HttpAddress,
    /// Whether the key is not set. The node then runs without the listener if the port belongs to another program.
    pub is_default: bool,
    /// Whether clients must log in, because a listener for clients is authenticated.
    pub requires_login: bool,
    /// The names of the listeners whose passwords and tokens are accepted.
    pub sasl_listeners: Vec<String>,
}

/// The settings; `None` if the listener is disabled, or if the node has no clients.
pub(super) fn resolve(
    values: &mut Values<'_>,
    listeners: &[Listener],
    in_image: bool,
) -> Option<RegistryListener> {
    let for_clients = listeners.iter().filter(|listener| listener.is_for_clients());
    if for_clients.clone().next().is_none() {
        if values.set_text(KEY).is_some() {
            values.notices.push(format!("{KEY} has no effect on a node without clients"));
        }
        return None;
    }

    let has_sasl = for_clients.clone().any(|listener| listener.sasl.is_some());
    let mut address = http_address::resolve(values, KEY, NAME, has_sasl, listeners)?;
    let requires_login = for_clients.clone().any(is_authenticated);
    let is_default = !values.is_set(KEY);

    let is_open = |listener: &Listener| listener.tls.is_none() && !is_loopback(&listener.host);
    // Other containers and published ports do not reach the loopback address.
    if is_default && in_image && !requires_login && for_clients.clone().any(is_open) {
        address.host.clear();
        values.derived.insert(KEY, format!(":{}", address.port));
    }

    let sasl_listeners = address.sasl_listeners(listeners);
    Some(RegistryListener { address, is_default, requires_login, sasl_listeners })
}
