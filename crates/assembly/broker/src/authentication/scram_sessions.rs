//! Connections that are authenticated with SCRAM. They are closed when the credential of their user is deleted:
//! otherwise a stolen password would remain useful as long as its connections are open.

use std::collections::HashMap;
use std::sync::{Arc, Weak};

use chronik_metadata::ScramUser;
use chronik_net::{CloseReason, Connection};
use parking_lot::Mutex;

/// The connections of each user. Closed connections are removed when the number of connections has doubled.
#[derive(Default)]
pub(crate) struct ScramSessions {
    by_user: Mutex<HashMap<ScramUser, UserSessions>>,
}

#[derive(Default)]
struct UserSessions {
    connections: Vec<Weak<Connection>>,
    /// The number of connections at which closed ones are removed.
    cleanup_at: usize,
}

impl ScramSessions {
    /// Records a connection of a user.
    pub fn add(&self, user: ScramUser, connection: &Arc<Connection>) {
        let mut by_user = self.by_user.lock();
        let sessions = by_user.entry(user).or_default();
        if sessions.connections.len() >= sessions.cleanup_at {
            sessions.connections.retain(|connection| connection.strong_count() > 0);
            sessions.cleanup_at = (2 * sessions.connections.len()).max(16);
        }
        sessions.connections.push(Arc::downgrade(connection));
    }

    /// Closes the connections of deleted users.
    pub fn close(&self, deleted: &[ScramUser]) {
        for user in deleted {
            let sessions = self.by_user.lock().remove(user).unwrap_or_default();
            for connection in sessions.connections.iter().filter_map(Weak::upgrade) {
                connection.drain_with(CloseReason::UserDeleted);
            }
        }
    }
}
