//! Open connections of all listeners.

use std::{
    collections::HashMap,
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

/// The open connections.
#[derive(Default)]
pub(crate) struct OpenConnections {
    next_id: AtomicU64,
    open: Mutex<HashMap<u64, Arc<Connection>>>,
    emptied: Notify,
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
        self.open.lock().insert(id, Arc::clone(&connection));
        connection
    }

    pub(crate) fn remove(&self, connection: &Connection) {
        let mut open = self.open.lock();
        open.remove(&connection.id);
        if open.is_empty() {
            self.emptied.notify_waiters();
        }
    }

    pub(crate) fn for_each(&self, action: impl Fn(&Connection)) {
        self.open.lock().values().for_each(|connection| action(connection));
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
        let mut found: Vec<_> = open.values().filter(is_included).cloned().collect();
        found.sort_unstable_by_key(|connection| connection.id);
        found
    }

    /// Waits until all connections are closed. Returns false if the timeout expires.
    pub(crate) async fn wait_until_empty(&self, timeout: Duration) -> bool {
        let is_empty = async {
            loop {
                let notified = self.emptied.notified();
                if self.open.lock().is_empty() {
                    return;
                }
                notified.await;
            }
        };
        tokio::time::timeout(timeout, is_empty).await.is_ok()
    }
}
