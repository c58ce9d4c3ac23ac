//! The connections of an HTTP listener, and their maximum number.
//!
//! **Invariant:** a new connection is always accepted. At the limit it displaces the oldest one of the address that has
//! the most, and an admitted one only if all others are admitted. So one address cannot exclude the others, and clients
//! without a login cannot exclude those with one.

use std::{
    cmp::Reverse,
    collections::{BTreeMap, HashMap},
    net::{IpAddr, SocketAddr},
    sync::{
        Arc, OnceLock, Weak,
        atomic::{AtomicBool, Ordering::Relaxed},
    },
};

use chronik_net::client_network;
use chronik_security::Principal;
use parking_lot::Mutex;
use tokio::sync::Notify;

/// The client of a connection.
pub(crate) struct Peer {
    pub address: SocketAddr,
    /// The principal of its certificate; set by the TLS handshake.
    pub(super) certificate: OnceLock<Option<Principal>>,
    id: u64,
    /// Changed only while `connections` is locked.
    is_admitted: AtomicBool,
    displaced: Notify,
    connections: Weak<Connections>,
}

/// The open connections.
pub(super) struct Connections {
    connections_max: usize,
    state: Mutex<State>,
}

#[derive(Default)]
struct State {
    last_id: u64,
    count: usize,
    pending: ByAddress,
    admitted: ByAddress,
}

/// The connections of each address, by ID and therefore in order of their arrival.
type ByAddress = HashMap<IpAddr, BTreeMap<u64, Arc<Peer>>>;

/// The place of a connection, free again when dropped.
pub(super) struct Place {
    pub peer: Arc<Peer>,
    connections: Arc<Connections>,
}

impl Connections {
    pub fn new(connections_max: usize) -> Arc<Self> {
        Arc::new(Self { connections_max, state: Mutex::default() })
    }

    pub fn enter(self: &Arc<Self>, address: SocketAddr) -> Place {
        let mut state = self.state.lock();
        if state.count >= self.connections_max
            && let Some(displaced) = oldest(&state.pending).or_else(|| oldest(&state.admitted))
        {
            state.remove(&displaced);
            displaced.displaced.notify_one();
        }

        state.last_id += 1;
        let peer = Arc::new(Peer {
            address,
            certificate: OnceLock::new(),
            id: state.last_id,
            is_admitted: AtomicBool::new(false),
            displaced: Notify::new(),
            connections: Arc::downgrade(self),
        });
        state.insert(&peer);
        Place { peer, connections: Arc::clone(self) }
    }
}

/// The oldest connection of the address with the most connections.
fn oldest(connections: &ByAddress) -> Option<Arc<Peer>> {
    let largest = connections.values().max_by_key(|all| (all.len(), Reverse(all.keys().next())));
    largest?.values().next().cloned()
}

impl State {
    fn of(&mut self, peer: &Peer) -> &mut ByAddress {
        if peer.is_admitted() { &mut self.admitted } else { &mut self.pending }
    }

    fn insert(&mut self, peer: &Arc<Peer>) {
        let of_address = self.of(peer).entry(client_network(peer.address.ip())).or_default();
        let replaced = of_address.insert(peer.id, Arc::clone(peer));
        debug_assert!(replaced.is_none(), "a connection is counted only once");
        self.count += 1;
    }

    /// Returns `false` if the connection was removed before.
    fn remove(&mut self, peer: &Peer) -> bool {
        let address = client_network(peer.address.ip());
        let all = self.of(peer);
        let Some(of_address) = all.get_mut(&address) else { return false };
        let is_removed = of_address.remove(&peer.id).is_some();
        if of_address.is_empty() {
            all.remove(&address);
        }
        self.count -= usize::from(is_removed);
        is_removed
    }
}

impl Peer {
    /// The principal of the client's certificate.
    pub fn certificate(&self) -> Option<&Principal> {
        self.certificate.get()?.as_ref()
    }

    pub fn is_admitted(&self) -> bool {
        self.is_admitted.load(Relaxed)
    }

    /// Lets the connection stay open, because the client may use the listener.
    pub fn admit(self: &Arc<Self>) {
        if !self.is_admitted()
            && let Some(connections) = self.connections.upgrade()
        {
            let mut state = connections.state.lock();
            if state.remove(self) {
                self.is_admitted.store(true, Relaxed);
                state.insert(self);
            }
        }
    }
}

impl Place {
    /// Completes when the connection must make room for another one.
    pub async fn displaced(&self) {
        self.peer.displaced.notified().await;
    }
}

impl Drop for Place {
    fn drop(&mut self) {
        self.connections.state.lock().remove(&self.peer);
    }
}

#[cfg(test)]
mod tests {
    use futures_util::FutureExt;

    use super::*;

    #[test]
    fn the_address_with_the_most_connections_loses_its_oldest_one_without_a_login() {
        let connections = Connections::new(4);
        let enter = |host: u8| connections.enter(([10, 0, 0, host], 1).into());
        let is_displaced = |place: &Place| place.displaced().now_or_never().is_some();
        let first = [1, 2, 2, 2].map(enter);
        first[1].peer.admit();
        let new = enter(3);
        assert_eq!(first.each_ref().map(is_displaced), [false, false, true, false]);
        first.iter().chain([&new]).for_each(|place| place.peer.admit());
        let last = enter(1);
        assert_eq!(first.each_ref().map(is_displaced), [false, true, false, false]);
        drop((first, new, last));
        let state = connections.state.lock();
        assert!(state.count == 0 && state.pending.is_empty() && state.admitted.is_empty());
    }
}
