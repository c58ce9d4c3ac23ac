//! Clients inside a node, which use one of its listeners.

use std::{
    net::{IpAddr, Ipv4Addr},
    sync::Arc,
    time::Duration,
};

use chronik_broker::Node;
use chronik_client::{AddressMap, ClientTls, ConnectionOptions, Options, TlsSettings};
use chronik_config::{HostPort, Listener, Store, Tls};
use chronik_env::Env;
use chronik_net::ListenerInfo;
use chronik_security::key_store::{STORE_BYTES_MAX, StoreContents, parse_store};
use chronik_types::BrokerId;
use tokio::sync::RwLock;

/// Time limit of a request to the node.
const TIMEOUT: Duration = Duration::from_secs(10);

/// A client that uses this listener.
pub(crate) fn options(
    env: &Env,
    client_id: &str,
    listener: &Listener,
    bound: &ListenerInfo,
) -> Options {
    let mut connection = ConnectionOptions::new(client_id, TIMEOUT);
    connection.security.tls = listener.tls.as_ref().and_then(|tls| client_tls(env, tls));
    Options { bootstrap: vec![reachable(bound)], connection }
}

/// The addresses of this listener on all nodes. The advertised ones can be for clients outside the network of the nodes,
/// such as a published port of a container.
///
/// A listener on all addresses is also at the host through which the nodes reach each other. Its port there is the
/// advertised one, unless this node shows that ports are mapped; then all nodes have the same.
pub(crate) fn addresses(
    me: BrokerId,
    bound: &ListenerInfo,
    node: &Arc<RwLock<Option<Node>>>,
) -> AddressMap {
    let own = reachable(bound);
    let node = Arc::clone(node);
    let is_everywhere = bound.address.ip().is_unspecified();
    let is_mapped = bound.advertised_port != own.port;

    AddressMap::new(move |broker| {
        if broker.id == me.0 {
            return Some(own.clone());
        }
        if !is_everywhere {
            return None;
        }

        let node = node.try_read().ok()?;
        let [host, own_host] = [BrokerId(broker.id), me].map(|id| node.as_ref()?.internal_host(id));
        if host == own_host {
            return None;
        }
        let port = if is_mapped { own.port } else { broker.address.port };
        Some(HostPort { host: host?, port })
    })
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

/// The address at which this machine reaches the listener.
fn reachable(bound: &ListenerInfo) -> HostPort {
    let ip = match bound.address.ip() {
        ip if ip.is_unspecified() => IpAddr::V4(Ipv4Addr::LOCALHOST),
        ip => ip,
    };
    HostPort { host: ip.to_string(), port: bound.address.port() }
}
