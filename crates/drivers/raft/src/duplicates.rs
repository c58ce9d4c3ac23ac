//! Detection of a second process with the data directory of a member, as after the start of a cloned disk.
//!
//! A clone has the node ID and the directory ID of its original, so it looks like a restart. Only its incarnation
//! differs. The receiver of a request therefore asks which incarnation responds at the address of the member. The clone
//! cannot ask that itself, because a copy of a whole cluster must not contact the original.
//!
//! **Invariants**
//! - The process at the known address of a member is that member. Another process neither joins, registers, collects
//!   votes nor sends entries while that one responds.
//! - A process ends only if another node has reached the other process after the request of this one.
//! - A check costs one handshake for each new incarnation, so a restart at the same address waits for no timeout.
//!
//! **Not here:** two different directories with one node ID (`membership`).

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use chronik_env::LogLimit;
use chronik_peer::Identity;
use chronik_types::{BrokerId, DirectoryId, Monotonic, Uuid};
use parking_lot::Mutex;
use tokio::sync::watch;

use crate::endpoint::format_endpoint;
use crate::mutations;
use crate::node::MetadataNode;

const PROBE_TIMEOUT: Duration = Duration::from_secs(1);

/// Why the sender of a request does not count as the member whose directory it has.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum DuplicateError {
    /// Another process responds at the address of the member.
    #[error(
        "node {node} already runs at {address}, with a copy of this data directory. Either copy can be the newer \
         one, so keep this one until you know. To add a node, give it its own node.id and empty data directories. To \
         copy a cluster, give the copies their own controller.quorum.voters (docs/cluster.md#a-cloned-disk)"
    )]
    Confirmed {
        /// The member.
        node: BrokerId,
        /// Its address.
        address: String,
    },
    /// No process responds at the address, but another one has just been in contact. It can have ended since.
    #[error("another process of node {0} has responded a moment ago")]
    Suspected(BrokerId),
}

/// The process that last counted as a member.
#[derive(Clone, Copy)]
struct Contact {
    incarnation: Uuid,
    at: Monotonic,
}

/// What this node knows about the processes of the members, itself included. Clones share the state.
#[derive(Clone, Default)]
pub(crate) struct Processes {
    contacts: Arc<Mutex<BTreeMap<(BrokerId, DirectoryId), Contact>>>,
    /// The text with which another node has refused this process.
    refusal: watch::Sender<Option<String>>,
    refusal_log: Arc<LogLimit>,
}

impl Processes {
    /// Records a message of a process that has passed the check, or that responds at the address of its member.
    pub fn record_contact(&self, process: &Identity, at: Monotonic) {
        let contact = Contact { incarnation: process.incarnation, at };
        self.contacts.lock().insert((process.node_id, process.directory_id), contact);
    }

    /// Records that another node has confirmed this process as a duplicate.
    pub fn record_refusal(&self, text: &str) {
        self.refusal.send_replace(Some(text.to_owned()));
    }

    /// The last contact with any process that has the directory of `process`.
    fn last_contact(&self, process: &Identity) -> Option<Contact> {
        self.contacts.lock().get(&(process.node_id, process.directory_id)).copied()
    }
}

impl MetadataNode {
    /// Completes when another node has refused this process as a duplicate. Returns the cause and the remedy.
    ///
    /// The process must end then. If it waited, its outdated disk would replace the original at the next restart.
    pub async fn refused_as_duplicate(&self) -> String {
        let mut refusal = self.processes.refusal.subscribe();
        let text = refusal.wait_for(Option::is_some).await;
        text.ok().and_then(|text| text.clone()).unwrap_or_default()
    }

    /// Checks that no other process runs with the directory of `from`.
    ///
    /// # Errors
    /// See [`DuplicateError`].
    pub async fn check_only_process(&self, from: &Identity) -> Result<(), DuplicateError> {
        let last = self.processes.last_contact(from);
        if last.is_some_and(|last| last.incarnation == from.incarnation) {
            return Ok(());
        }
        let member = self.member(from.node_id);
        let is_member = member.is_some_and(|known| known.member.directory == from.directory_id);
        if !is_member || mutations::move_while_responding() {
            return Ok(());
        }

        match self.find_process(from).await {
            Some(found) if found.incarnation == from.incarnation => {}
            Some(found) => return Err(self.refuse(from.node_id, found.address)),
            // A node that has moved gets here. So does a clone, if only new connections to its original fail.
            None if self.has_other_contact(from) => {
                return Err(DuplicateError::Suspected(from.node_id));
            }
            None => {}
        }
        self.processes.record_contact(from, self.env.clock.monotonic());
        Ok(())
    }

    /// The process with the directory of `member` that responds at the address of that member now.
    async fn find_process(&self, member: &Identity) -> Option<FoundProcess> {
        let address = self.peers.addresses().remove(&member.node_id)?;
        let deadline = self.env.clock.monotonic().after(PROBE_TIMEOUT);
        let found = self.peers.identity_at(&address, deadline).await.ok()?;

        (found.directory_id == member.directory_id).then(|| FoundProcess {
            incarnation: found.incarnation,
            address: format_endpoint(&address.host, address.port),
        })
    }

    /// Whether another process with the directory of `from` has been in contact within the time of a lease.
    fn has_other_contact(&self, from: &Identity) -> bool {
        let now = self.env.clock.monotonic();
        self.processes.last_contact(from).is_some_and(|last| {
            last.incarnation != from.incarnation && now.since(last.at) < self.lease_time
        })
    }

    fn refuse(&self, node: BrokerId, address: String) -> DuplicateError {
        if self.processes.refusal_log.allows(&*self.env.clock) {
            tracing::warn!(
                "refused a second process with the data directory of node {node}, which runs at {address}"
            );
        }
        DuplicateError::Confirmed { node, address }
    }
}

/// A process that responds at an address.
struct FoundProcess {
    incarnation: Uuid,
    address: String,
}
