//! Pending connections: connections whose peer is not known yet, their maximum number, and the order of their key
//! exchanges.
//!
//! ```text
//!              first message                  its turn
//!  silent ──────────────────────► waiting ──────────────────► silent ──────► authenticated
//!  (for the client)               (for the key exchange)      (for the client)
//! ```
//!
//! The key exchange of TLS takes about a millisecond, longer than all other steps until the login. When many clients
//! connect at once, the node therefore completes one handshake after the other. If it began all of them, then all would
//! end last, after their clients have given up. The addresses take turns, so that one with many connections does not
//! delay the others.

use std::{
    cmp::Reverse,
    collections::{BTreeMap, HashMap},
    net::{IpAddr, Ipv6Addr},
    sync::Arc,
};

use parking_lot::Mutex;
use tokio::sync::{Notify, oneshot};

use crate::{CloseReason, Connection};

/// Connections whose peer is not known yet.
pub(crate) struct PendingConnections {
    connections_max: usize,
    state: Mutex<State>,
    key_exchange_added: Notify,
}

#[derive(Default)]
struct State {
    connections: usize,
    by_address: HashMap<IpAddr, Clients>,
    /// The number of key exchanges so far.
    key_exchanges: u64,
}

/// The connections of one address, by ID and therefore in order of their arrival.
struct Clients {
    /// Those that wait for a message of their client.
    silent: BTreeMap<u64, Arc<Connection>>,
    /// Those that wait for their key exchange.
    waiting: BTreeMap<u64, (Arc<Connection>, KeyExchange)>,
    /// [`State::key_exchanges`] at the last turn of this address, or when it had no connections.
    last_turn: u64,
}

type KeyExchange = Box<dyn FnOnce() + Send>;

/// A place among the pending connections, free again when dropped.
pub(crate) struct PendingConnection {
    pending: Arc<PendingConnections>,
    address: IpAddr,
    id: u64,
}

impl PendingConnections {
    pub(crate) fn new(connections_max: usize) -> Arc<Self> {
        let (state, key_exchange_added) = Default::default();
        Arc::new(Self { connections_max, state, key_exchange_added })
    }

    /// Adds a connection. If there are too many, the address with the most connections loses one.
    pub(crate) fn enter(self: &Arc<Self>, connection: &Arc<Connection>) -> PendingConnection {
        let (address, id) = (client_network(connection.peer.ip()), connection.id);
        let state = &mut *self.state.lock();
        let last_turn = state.key_exchanges;
        let clients = state.by_address.entry(address).or_insert_with(|| Clients {
            silent: BTreeMap::new(),
            waiting: BTreeMap::new(),
            last_turn,
        });
        clients.silent.insert(id, Arc::clone(connection));
        state.connections += 1;
        if state.connections > self.connections_max {
            state.close_one();
        }
        PendingConnection { pending: Arc::clone(self), address, id }
    }

    /// Performs key exchanges, one after the other.
    pub(crate) async fn exchange_keys(self: Arc<Self>) {
        loop {
            let next = self.state.lock().next_key_exchange();
            match next {
                Some(exchange_keys) => exchange_keys(),
                None => self.key_exchange_added.notified().await,
            }
            // Lets the thread continue all handshakes that have begun.
            tokio::task::yield_now().await;
        }
    }
}

impl PendingConnection {
    /// Waits until it is the turn of this connection, and performs its key exchange. `None` if the connection is closed.
    pub(crate) async fn exchange_keys<T: Send + 'static>(
        &self,
        exchange_keys: impl FnOnce() -> T + Send + 'static,
    ) -> Option<T> {
        let (done, result) = oneshot::channel();
        {
            let mut state = self.pending.state.lock();
            let clients = state.by_address.get_mut(&self.address)?;
            let connection = clients.silent.remove(&self.id)?;
            let exchange_keys = Box::new(move || drop(done.send(exchange_keys())));
            clients.waiting.insert(self.id, (connection, exchange_keys));
        }
        self.pending.key_exchange_added.notify_one();
        result.await.ok()
    }
}

impl Drop for PendingConnection {
    fn drop(&mut self) {
        self.pending.state.lock().remove(self.address, self.id);
    }
}

impl State {
    /// Closes a connection of the address with the most connections; among several, of the one with the oldest.
    fn close_one(&mut self) {
        let largest = self.by_address.iter().max_by_key(|(_, clients)| {
            let oldest = [clients.silent.keys().next(), clients.waiting.keys().next()];
            let oldest = oldest.into_iter().flatten().min().copied();
            (clients.silent.len() + clients.waiting.len(), Reverse(oldest))
        });
        let Some((address, clients)) = largest else { return };
        // Silent clients must not keep their places. But if most clients wait for the node, then none would complete its
        // handshake if the node always closed the oldest one.
        let waiting = clients.waiting.values().map(|(connection, _)| connection);
        let closed = match clients.silent.len() >= clients.waiting.len() {
            true => clients.silent.values().next(),
            false => clients.silent.values().chain(waiting).max_by_key(|connection| connection.id),
        };
        if let Some(connection) = closed {
            connection.close_with(CloseReason::HandshakeLimit);
            let (address, id) = (*address, connection.id);
            self.remove(address, id);
        }
    }

    fn remove(&mut self, address: IpAddr, id: u64) {
        let Some(clients) = self.by_address.get_mut(&address) else { return };
        if clients.silent.remove(&id).is_some() || clients.waiting.remove(&id).is_some() {
            self.connections -= 1;
        }
        if clients.silent.is_empty() && clients.waiting.is_empty() {
            self.by_address.remove(&address);
        }
    }

    /// The next key exchange of the address whose last turn is the longest ago.
    fn next_key_exchange(&mut self) -> Option<KeyExchange> {
        let waiting = self.by_address.values_mut().filter(|clients| !clients.waiting.is_empty());
        let next = waiting
            .min_by_key(|clients| (clients.last_turn, clients.waiting.keys().next().copied()))?;
        let (id, (connection, exchange_keys)) = next.waiting.pop_first()?;
        next.silent.insert(id, connection);
        self.key_exchanges += 1;
        next.last_turn = self.key_exchanges;
        Some(exchange_keys)
    }
}

/// The address of an IPv4 client, or the network of an IPv6 client, which usually has 2^64 addresses.
#[must_use]
pub fn client_network(address: IpAddr) -> IpAddr {
    match address.to_canonical() {
        IpAddr::V6(v6) => IpAddr::V6(Ipv6Addr::from_bits(v6.to_bits() & !u128::from(u64::MAX))),
        v4 @ IpAddr::V4(_) => v4,
    }
}

#[cfg(test)]
mod tests {
    use std::net::SocketAddr;

    use super::*;
    use crate::tests::support::connection_from;

    const CONNECTIONS_MAX: usize = 1_000;

    fn connection(id: u64, address: &str) -> Arc<Connection> {
        let address: IpAddr = address.parse().unwrap();
        connection_from(id, SocketAddr::from((address, 1)))
    }

    #[test]
    fn at_the_limit_the_largest_network_loses_its_oldest_silent_connection() {
        let pending = PendingConnections::new(CONNECTIONS_MAX);
        let mut places = Vec::new();
        let mut enter = |id, address: &str| {
            let connection = connection(id, address);
            places.push(pending.enter(&connection));
            connection
        };
        let other = enter(1, "10.0.0.1");
        let first = enter(2, "2001:db8::1");
        let second = enter(3, "2001:db8::2");
        for id in 4..=CONNECTIONS_MAX as u64 {
            enter(id, &format!("2001:db8::{:x}", id % 100));
        }
        assert!(!first.is_closing());
        enter(2_000, "10.0.0.2");
        assert!(first.is_closing() && !other.is_closing() && !second.is_closing());
        places.clear();
        let state = pending.state.lock();
        assert_eq!((state.connections, state.by_address.len()), (0, 0));
    }

    /// Adds connections and sends the first messages of their clients. Returns the order of the key exchanges.
    async fn order(connections: &[Arc<Connection>]) -> Vec<u64> {
        let pending = PendingConnections::new(CONNECTIONS_MAX);
        let (done, mut order) = tokio::sync::mpsc::unbounded_channel();
        for connection in connections {
            let (place, id, done) = (pending.enter(connection), connection.id, done.clone());
            tokio::spawn(async move { place.exchange_keys(move || done.send(id)).await });
            tokio::task::yield_now().await;
        }
        drop(done);
        let exchanges = tokio::spawn(pending.exchange_keys());
        let mut ids = Vec::new();
        while let Some(id) = order.recv().await {
            ids.push(id);
        }
        exchanges.abort();
        ids
    }

    #[tokio::test]
    async fn addresses_take_turns() {
        let address = |id| if id < 90 { "10.0.0.1" } else { "10.0.0.2" };
        let connections: Vec<_> = (0..100).map(|id| connection(id, address(id))).collect();
        let order = order(&connections).await;
        assert_eq!(order[..6], [0, 90, 1, 91, 2, 92]);
        assert_eq!(order.len(), 100);
    }

    #[tokio::test]
    async fn waiting_clients_do_not_replace_each_other() {
        let connections: Vec<_> = (0..5_000).map(|id| connection(id, "10.0.0.1")).collect();
        assert_eq!(order(&connections).await.len(), CONNECTIONS_MAX);
        assert!(connections[..CONNECTIONS_MAX].iter().all(|served| !served.is_closing()));
    }
}
