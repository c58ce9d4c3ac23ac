//! Two metadata logs with one cluster ID. Voters that start without their disks, with a configured cluster ID, begin a
//! new log. Its entries have the IDs of the old ones, so Raft would mix the two.
//!
//! **Invariants**
//! - A leader refuses a node whose log has no member directory in common with its own. In one log that node itself is
//!   such a member, unless it was removed, and then any other one that was not replaced.
//! - A leader sends entries only to its members, so the refused node keeps its log.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use chronik_types::{BrokerId, DirectoryId, Monotonic};
use parking_lot::Mutex;

use crate::node::MetadataNode;

/// The start of the refusal.
pub(crate) const REFUSAL: &str = "the leader has another metadata log";
/// A refused node repeats its request several times within this time.
const REPORT_TIME: Duration = Duration::from_secs(10);

/// The refusal of a node with another metadata log. That node shows the text.
#[derive(Debug, thiserror::Error)]
#[error(
    "{} than this node, which keeps its own. If node {leader} has started without its disk, mount \
     that and restart it; otherwise see docs/operations.md#two-metadata-logs",
    REFUSAL
)]
pub(crate) struct ForeignLogError {
    leader: BrokerId,
}

/// The time at which this leader has last refused each node.
#[derive(Clone, Default)]
pub(crate) struct ForeignLogs(Arc<Mutex<BTreeMap<BrokerId, Monotonic>>>);

impl MetadataNode {
    /// The directories of all members, according to the log of this node.
    pub(crate) fn member_directories(&self) -> Vec<DirectoryId> {
        self.members().into_iter().map(|known| known.member.directory).collect()
    }

    /// Checks the `directories` of the members in the log of `node`, which has none while that log is empty.
    /// Only the leader calls this, because the membership of a follower can be outdated.
    pub(crate) fn check_same_log(
        &self,
        node: BrokerId,
        directories: &[DirectoryId],
    ) -> Result<(), ForeignLogError> {
        let own = self.member_directories();
        let is_foreign = !directories.is_empty() && directories.iter().all(|id| !own.contains(id));
        let mut refused = self.foreign_logs.0.lock();
        if !is_foreign {
            refused.remove(&node);
            return Ok(());
        }

        refused.insert(node, self.env.clock.monotonic());
        Err(ForeignLogError { leader: self.node_id })
    }

    /// The nodes that this leader refuses, because they have another metadata log.
    #[must_use]
    pub fn nodes_with_foreign_log(&self) -> Vec<BrokerId> {
        let now = self.env.clock.monotonic();
        let mut refused = self.foreign_logs.0.lock();
        refused.retain(|_, at| now.since(*at) < REPORT_TIME);
        refused.keys().copied().collect()
    }
}
