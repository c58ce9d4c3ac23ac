//! Clients inside a node until the upgrade from 0.12.0 is finished. Brokers of that release accept no callers, so these
//! clients log in at a listener, and the brokers see the address of this node.

use std::sync::Arc;

use chronik_client::{ClientTls, Options, Route, Security, TlsSettings};
use chronik_config::{HostPort, Store, Tls};
use chronik_env::Env;
use chronik_security::key_store::{STORE_BYTES_MAX, StoreContents, parse_store};
use chronik_types::BrokerId;

use super::{ClientListener, NodeHandle};

impl ClientListener {
    /// A client that connects to this listener of each broker, with the login in `security`.
    pub fn with_login(
        &self,
        env: &Env,
        node: &NodeHandle,
        client_id: &str,
        security: Security,
    ) -> Options {
        let read_tls = || client_tls(env, self.settings.tls.as_ref()?);
        let tls = self.tls_before_upgrade.get_or_init(read_tls).clone();
        self.options(client_id, addresses(self, node), Security { tls, ..security })
    }
}

/// The addresses of this listener on all nodes. The advertised ones can be for clients outside the network of the nodes,
/// such as a published port of a container.
///
/// A listener on all addresses is also at the host through which the nodes reach each other. Its port there is the
/// advertised one, unless this node shows that ports are mapped; then all nodes have the same.
fn addresses(listener: &ClientListener, node: &NodeHandle) -> Route {
    let bound = &listener.bound;
    let own = listener.bootstrap();
    let node = Arc::clone(&node.node);
    let is_everywhere = bound.address.ip().is_unspecified();
    let is_mapped = bound.advertised_port != own.port;

    Route::Mapped(Arc::new(move |broker| {
        let node = node.try_read().ok()?;
        let node = node.as_ref()?;
        let me = node.id();
        if broker.id == me.0 {
            return Some(own.clone());
        }
        if !is_everywhere {
            return None;
        }

        let [host, own_host] = [BrokerId(broker.id), me].map(|id| node.internal_host(id));
        if host == own_host {
            return None;
        }
        let port = if is_mapped { own.port } else { broker.address.port };
        Some(HostPort { host: host?, port })
    }))
}

/// Trusts the certificates of the listener itself.
fn client_tls(env: &Env, tls: &Tls) -> Option<ClientTls> {
    let read = |store: &Store| match store {
        Store::File { path, password } => {
            let bytes = env.disk.read(path, STORE_BYTES_MAX).ok()?;
            parse_store(&bytes, password.as_ref(), tls.key_password.as_ref()).ok()
        }
        Store::Pem(text) => {
            parse_store(text.expose().as_bytes(), None, tls.key_password.as_ref()).ok()
        }
    };

    let stores = std::iter::once(&tls.key_store).chain(&tls.trust_store).filter_map(read);
    let certificates = stores.flat_map(|store| {
        store.keys.into_iter().flat_map(|entry| entry.chain).chain(store.trusted)
    });
    let trusted = StoreContents { keys: Vec::new(), trusted: certificates.collect() };

    let settings = TlsSettings { trusted: Some(trusted), key: None, any_host_name: true };
    match ClientTls::new(settings) {
        Ok(tls) => Some(tls),
        Err(error) => {
            tracing::warn!(%error, "the node cannot use its own listener with TLS");
            None
        }
    }
}
