//! Coordinator runtime: runs the shards of an internal topic whose partitions this broker leads.
//!
//! ```text
//! request ─► Shard::handle ─► records ─► append ─► replicated ─► responses, actions
//!               ▲
//!            timers
//! ```
//!
//! **Invariants**
//! - One task at a time calls a shard, and appends its records before the next call. So the records in
//!   the log have the order of the calls.
//! - The records of a call are one batch: the log contains all of them or none.
//! - A shard serves requests only after its whole log was replayed.
//! - A shard lasts as long as the leadership of its partition. When another broker leads, waiting
//!   requests get NOT_COORDINATOR.
//!
//! **Not here:** the decisions (`chronik-coordinator`), checks that the topics of a request exist
//! (`api`).

mod fair_lock;
mod groups;
mod load;
pub(crate) mod marker_queue;
mod marker_sender;
mod running_clock;
mod runtime;
mod shard_driver;
mod share_state;
#[cfg(test)]
pub(crate) mod tests;
mod transactions;

use std::collections::BTreeMap;
use std::net::{IpAddr, Ipv4Addr};
use std::sync::Arc;

use chronik_coordinator::group::{GroupType, Rebalance};
use chronik_coordinator::share_state::ShareStateConfig;
use chronik_coordinator::{ClientInfo, Shard, TopicChanges};
use chronik_metadata::{MetadataDelta, MetadataImage};
use chronik_peer::Message;
use chronik_types::TopicPartition;
use chronik_types::internal_topics::{CONSUMER_OFFSETS, SHARE_GROUP_STATE, TRANSACTION_STATE};
use parking_lot::Mutex;

use crate::Core;
use crate::control::{self, kind};
use crate::event::{Event, Severity};
use crate::share_groups::GroupLocks;
use crate::share_state::sender::StateSender;
use crate::transaction::markers;

pub(crate) use groups::GroupCoordinator;
pub(crate) use marker_queue::ShardTerm;
pub(crate) use marker_sender::MarkerSender;
pub(crate) use running_clock::RunningClock;
pub(crate) use runtime::{Coordinator, PendingResponse};
pub(crate) use share_state::ShareCoordinator;
pub(crate) use transactions::TransactionCoordinator;

/// The coordinators of a broker, and their clients.
pub(crate) struct Coordinators {
    pub core: Arc<Core>,
    pub groups: GroupCoordinator,
    pub transactions: TransactionCoordinator,
    pub share_state: ShareCoordinator,
    /// The clock of sessions, locks and timeouts.
    pub clock: Arc<RunningClock>,
    pub(crate) marker_sender: MarkerSender,
    pub(crate) share_state_sender: StateSender,
    pub(crate) share_group_locks: GroupLocks,
    /// The completed rebalances, by the name of the group type.
    rebalances: Mutex<BTreeMap<&'static str, u64>>,
}

impl Coordinators {
    pub fn new(core: &Arc<Core>) -> Self {
        let (options, clock) = (&core.options, RunningClock::start(Arc::clone(&core.env.clock)));
        let updates_per_snapshot = options.groups.settings.of_node().updates_per_snapshot();
        Self {
            core: Arc::clone(core),
            groups: Coordinator::new(options.groups.clone(), Arc::clone(&clock)),
            transactions: Coordinator::new(options.transactions.clone(), Arc::clone(&clock)),
            share_state: Coordinator::new(
                ShareStateConfig { updates_per_snapshot },
                Arc::clone(&clock),
            ),
            clock,
            marker_sender: MarkerSender::default(),
            share_state_sender: StateSender::default(),
            share_group_locks: GroupLocks::default(),
            rebalances: Mutex::default(),
        }
    }

    /// Loads the shards of a broker that has just registered.
    pub fn load_all(self: &Arc<Self>) {
        self.groups.load_all(self);
        self.transactions.load_all(self);
        self.share_state.load_all(self);
    }

    /// Loads or resigns the shard of a partition, if it belongs to the topic of a coordinator.
    pub fn partition_changed(self: &Arc<Self>, topic: &str, tp: TopicPartition) {
        match topic {
            CONSUMER_OFFSETS => self.groups.on_partition_change(self, tp),
            TRANSACTION_STATE => self.transactions.on_partition_change(self, tp),
            SHARE_GROUP_STATE => self.share_state.on_partition_change(self, tp),
            _ => {}
        }
    }

    /// Follows a change of the committed image.
    pub fn image_changed(self: &Arc<Self>, image: &MetadataImage, changes: &MetadataDelta) {
        if let Some(changes) = TopicChanges::of(changes, image).map(Arc::new) {
            self.groups.on_topics_changed(&changes);
            self.share_state.on_topics_changed(&changes);
        }
        MarkerSender::retry(self);
    }

    /// Handles the request of another node; `None` if it is malformed or of another kind.
    pub async fn handle(self: &Arc<Self>, request: &Message) -> Option<Message> {
        match request.kind {
            kind::ADD_PARTITIONS => {
                let question = control::decode_request(kind::ADD_PARTITIONS, request).ok()?;
                let added = self.transactions.add_partitions(self, question).await;
                Some(control::encode(kind::ADDED_PARTITIONS, &added, request.version))
            }
            kind::SHARE_STATE => self.share_state.handle(self, request).await,
            kind::WRITE_MARKERS => markers::handle(self, request).await,
            _ => None,
        }
    }

    /// The number of completed rebalances.
    pub fn rebalances(&self, kind: GroupType) -> u64 {
        self.rebalances.lock().get(kind.name()).copied().unwrap_or(0)
    }

    fn add_rebalance(&self, rebalance: &Rebalance) {
        *self.rebalances.lock().entry(rebalance.group_type.name()).or_default() += 1;
        let severity = if rebalance.is_failure() { Severity::Warn } else { Severity::Info };
        let about = vec![format!("group/{}", rebalance.group)];
        self.core.add_event(Event { about, severity, text: rebalance.to_string() });
    }
}

/// A shard whose actions the broker carries out.
pub(crate) trait ExecuteActions: Shard {
    /// Starts the actions of a call; their records are replicated. The shard can be locked, so work that waits or
    /// sends a request to it needs a task.
    fn execute(runtime: &Arc<Coordinators>, shard: ShardTerm, actions: Vec<Self::Action>);
}

/// The client of requests that a broker sends to a coordinator.
pub(crate) fn internal_client() -> ClientInfo<'static> {
    let host = IpAddr::V4(Ipv4Addr::UNSPECIFIED);
    ClientInfo { client_id: "", host, api_version: 0, connection: 0 }
}
