//! Identity of a node, as sent in every handshake.

use chronik_types::{BrokerId, DirectoryId, Uuid};
use tokio::sync::watch;

/// One process of one node, on one data directory of one cluster.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Identity {
    /// `None` for an empty directory that has not joined a cluster.
    pub cluster_id: Option<Uuid>,
    /// `node.id`.
    pub node_id: BrokerId,
    /// Generated at the first use of the directory, so a node with a replaced disk has another id.
    pub directory_id: DirectoryId,
    /// Generated at each start of the process.
    pub incarnation: Uuid,
}

/// The [`Identity`] of this node, shared by all its connections.
///
/// **Invariant:** only the cluster id changes, once, from unknown to known.
#[derive(Debug)]
pub struct IdentityCell {
    identity: watch::Sender<Identity>,
}

impl IdentityCell {
    /// Creates a cell with `identity`.
    #[must_use]
    pub fn new(identity: Identity) -> Self {
        Self { identity: watch::Sender::new(identity) }
    }

    /// The current identity.
    #[must_use]
    pub fn get(&self) -> Identity {
        self.identity.borrow().clone()
    }

    /// Sets the cluster id; later calls have no effect. Existing connections are replaced, so that
    /// all peers receive the cluster id.
    pub fn set_cluster_id(&self, cluster_id: Uuid) {
        self.identity.send_if_modified(|identity| {
            let changed = identity.cluster_id.is_none();
            identity.cluster_id.get_or_insert(cluster_id);
            changed
        });
    }

    /// Completes when the identity differs from `before`.
    pub(crate) async fn wait_for_change(&self, before: &Identity) {
        if before.cluster_id.is_none() {
            let mut identity = self.identity.subscribe();
            if identity.wait_for(|now| now != before).await.is_ok() {
                return;
            }
        }
        // The identity cannot change any more.
        std::future::pending().await
    }
}
