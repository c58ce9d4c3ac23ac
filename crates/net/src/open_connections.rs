//! Open connections of all listeners.

use std::{
    collections::{HashMap, HashSet},
    net::SocketAddr,
    sync::{
        Arc,
        atomic::{AtomicU64, Ordering},
    },
    time::Duration,
};

use chronik_env::Clock;
use parking_lot::Mutex;
use tokio::sync::Notify;

use crate::{Connection, ListenerInfo};

/// Maximum time for connection tasks to end after they were closed.
const CLOSE_TIMEOUT: Duration = Duration::from_secs(1);

/// The open connections.
#[derive(Default)]
pub(crate) struct OpenConnections {
    next_id: AtomicU64,
    open: Mutex<Open>,
    /// Notified when a change leaves no connection of a client.
    clients_closed: Notify,
}

#[derive(Default)]
struct Open {
    by_id: HashMap<u64, Arc<Connection>>,
    /// The ids in `by_id` of the connections that other nodes have opened.
    of_nodes: HashSet<u64>,
}

impl Open {
    fn is_empty(&self) -> bool {
        self.by_id.is_empty()
    }

    fn clients(&self) -> impl Iterator<Item = &Arc<Connection>> {
        self.by_id.values().filter(|connection| !self.of_nodes.contains(&connection.id))
    }

    fn has_clients(&self) -> bool {
        self.by_id.len() > self.of_nodes.len()
    }
}

impl OpenConnections {
    pub(crate) fn add(
        &self,
        peer: SocketAddr,
        listener: &Arc<ListenerInfo>,
        clock: &dyn Clock,
    ) -> Arc<Connection> {
        let id = self.next_id.fetch_add(1, Ordering::Relaxed) + 1;
        let open_since = Some(clock.monotonic());
        let connection =
            Arc::new(Connection::new(id, peer, Arc::clone(listener), clock.wall(), open_since));
        self.open.lock().by_id.insert(id, Arc::clone(&connection));
        connection
    }

    /// Notes that another node has opened this connection.
    pub(crate) fn mark_as_node(&self, connection: &Connection) {
        let mut open = self.open.lock();
        open.of_nodes.insert(connection.id);
        if !open.has_clients() {
            self.clients_closed.notify_waiters();
        }
    }

    pub(crate) fn remove(&self, connection: &Connection) {
        let mut open = self.open.lock();
        open.by_id.remove(&connection.id);
        open.of_nodes.remove(&connection.id);
        if !open.has_clients() {
            self.clients_closed.notify_waiters();
        }
    }

    pub(crate) fn for_each(&self, action: impl Fn(&Connection)) {
        self.open.lock().by_id.values().for_each(|connection| action(connection));
    }

    /// The id of the last accepted connection.
    pub(crate) fn last_id(&self) -> u64 {
        self.next_id.load(Ordering::Relaxed)
    }

    /// The connections of authenticated clients on a listener, up to the id `last` and in order.
    pub(crate) fn authenticated(&self, listener: &str, last: u64) -> Vec<Arc<Connection>> {
        let open = self.open.lock();
        let is_included = |connection: &&Arc<Connection>| {
            connection.id <= last
                && connection.listener.name == listener
                && connection.principal().is_some()
        };
        let mut found: Vec<_> = open.by_id.values().filter(is_included).cloned().collect();
        found.sort_unstable_by_key(|connection| connection.id);
        found
    }

    /// Closes all connections, after their requests in flight or after `timeout`.
    pub(crate) async fn shut_down(&self, timeout: Duration) {
        if tokio::time::timeout(timeout, self.drain(timeout / 2)).await.is_err() {
            self.for_each(Connection::close);
            _ = tokio::time::timeout(CLOSE_TIMEOUT, self.wait_until(Open::is_empty)).await;
        }
    }

    /// Drains the connections of clients, and after at most `clients_timeout` those of other nodes.
    async fn drain(&self, clients_timeout: Duration) {
        // A request of a client can wait for a message of another node, such as the commit of a new topic.
        self.open.lock().clients().for_each(|connection| connection.drain());
        let clients_closed = self.wait_until(|open| !open.has_clients());
        _ = tokio::time::timeout(clients_timeout, clients_closed).await;

        self.for_each(Connection::drain);
        self.wait_until(Open::is_empty).await;
    }

    /// Waits for a state without connections of clients.
    async fn wait_until(&self, is_reached: impl Fn(&Open) -> bool) {
        loop {
            let notified = self.clients_closed.notified();
            if is_reached(&self.open.lock()) {
                return;
            }
            notified.await;
        }
    }
}
