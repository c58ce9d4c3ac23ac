//! The coordinators of groups, transactions and the share state on a broker, and the clients with which partition leaders
//! reach them.
//!
//! **Not here:** the decisions (`chronik-coordinator`), the requests of clients (`chronik-broker`).

#![allow(
    missing_docs,
    reason = "only the crates of the broker use these items, and most names say enough"
)]

pub mod coordinator;
mod mutations;
pub mod share_groups;
pub mod share_state;
pub mod transaction;

use std::collections::BTreeMap;
use std::sync::Arc;

use chronik_coordinator::TopicChanges;
use chronik_coordinator::group::{GroupType, Rebalance};
use chronik_coordinator::share_state::ShareStateConfig;
use chronik_core::Core;
use chronik_core::control::{self, kind};
use chronik_core::event::{Event, Severity};
use chronik_metadata::{MetadataDelta, MetadataImage};
use chronik_peer::Message;
use chronik_types::TopicPartition;
use chronik_types::internal_topics::{CONSUMER_OFFSETS, SHARE_GROUP_STATE, TRANSACTION_STATE};
use parking_lot::Mutex;

use crate::coordinator::groups::GroupCoordinator;
use crate::coordinator::marker_sender::MarkerSender;
use crate::coordinator::share_state::ShareCoordinator;
use crate::coordinator::{Coordinator, RunningClock, TransactionCoordinator};
use crate::share_groups::GroupLocks;
use crate::share_state::sender::StateSender;
use crate::transaction::markers;

/// The coordinators of a broker, and their clients.
pub struct Coordinators {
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
        let options = &core.options;
        let clock = RunningClock::start(Arc::clone(&core.env.clock));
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

    /// Handles a change of the committed image.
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
