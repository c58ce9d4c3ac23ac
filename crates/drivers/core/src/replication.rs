//! Replication between brokers: the driver of the state machines in `chronik-replication`.
//!
//! ```text
//!  leader broker                                          follower broker
//!  Partition ─► LeaderPartition ─► FollowerSession        committed image ─► LeaderLinks ─► Link
//!                    ▲                    │ offsets                          (one per leader) │
//!  acknowledgements ─┘                    ▼                        subscribes, appends, acknowledges
//!                               serve, push ═══════ live stream, catch-up stream ═════════════╛
//! ```
//!
//! The follower opens the streams: the live stream for new records, the catch-up stream for records
//! that it missed. With a rack and an object store, it also opens a store stream (`store_route`).
//!
//! **Invariants**
//! - The cost of a change is proportional to the number of changed partitions. All partitions are
//!   processed only for the first committed image, and for a follower that connects, disconnects or
//!   becomes active.
//! - A partition without records has no log on either side, only a subscription.
//! - Modules depend on each other in one direction: `serve`, `push`, `subscribe`, `link` use
//!   `partition`, which uses `leader_partition`, which uses `follower_session`.
//! - Lock order: the table of partitions, a partition, then its log, sessions and queues.
//!
//! **Not here:** decisions (`chronik-replication`), leader election (`chronik-controller`),
//! connections (`chronik-peer`).

mod codec;
pub mod follower;
pub mod leader;
pub(crate) mod log_position;
pub(crate) mod quota;
pub mod store_route;

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use chronik_env::Clock;
use chronik_metadata::{DiskSpeed, MetadataImage, Partition as PartitionState};
use chronik_peer::Peers;
use chronik_types::{BrokerId, TopicPartition};
use tokio::sync::watch;
use tokio::task::coop::consume_budget;

use crate::replication::follower::LeaderLinks;
use crate::replication::leader::leader_partition::LeaderPartition;
use crate::replication::leader::{LeaderRuntime, alter_partition, idle_partitions, store_rounds};
use crate::replication::store_route::StoreRoute;
use crate::{Core, mutations};

pub use crate::replication::leader::serve::serve;

/// Both sides of replication on one broker.
pub struct Replication {
    pub leader: Arc<LeaderRuntime>,
    pub links: LeaderLinks,
    pub store: StoreRoute,
}

impl Replication {
    pub fn new(
        me: BrokerId,
        replica_lag_time_max: Duration,
        clock: Arc<dyn Clock>,
        peers: Peers,
        stopped: watch::Receiver<bool>,
    ) -> Self {
        Self {
            leader: Arc::new(LeaderRuntime::new(me, replica_lag_time_max, clock)),
            links: LeaderLinks::new(me, peers, stopped),
            store: StoreRoute::default(),
        }
    }

    /// Runs the tasks of the leader side for as long as the broker runs.
    pub async fn run(core: Arc<Core>) {
        tokio::join!(
            check_lag(&core),
            alter_partition::run(&core),
            idle_partitions::run(&core),
            store_rounds::run(&core)
        );
    }

    /// Retries the subscriptions that wait for the committed image, once it has caught up after a start:
    /// earlier changes of the image are not reported to the sessions.
    pub async fn image_followed(core: &Core) {
        for session in core.replication.leader.sessions() {
            session.image_followed();
            if core.committed.borrow().image.accepts_records(session.follower) {
                Self::follower_active(core, session.follower).await;
            }
        }
    }

    /// Notifies the sessions and links of a partition that changed in the committed image.
    pub fn image_changed(
        core: &Arc<Core>,
        tp: TopicPartition,
        old: Option<&PartitionState>,
        new: Option<&PartitionState>,
    ) {
        let has_same_disks =
            old.zip(new).is_none_or(|(old, new)| old.offline_replicas() == new.offline_replicas());
        if !has_same_disks && let Some(partition) = core.partitions.opened(tp) {
            partition.update_leader(LeaderPartition::on_follower_active);
        }

        let has_same_roles = has_same_disks
            && old.zip(new).is_some_and(|(old, new)| {
                (old.leader, old.leader_epoch) == (new.leader, new.leader_epoch)
                    && old.replicas == new.replicas
            });
        if !has_same_roles {
            for session in core.replication.leader.sessions() {
                session.image_changed(tp);
            }
            LeaderLinks::image_changed(core, tp, old, new);
        }
    }

    /// Handles a change of brokers or settings. Whether a slow replica is needed depends on both, also if its partition
    /// has not changed.
    pub async fn review_slow_replicas(core: &Core, old: &MetadataImage, new: &MetadataImage) {
        let brokers = old.brokers().chain(new.brokers());
        let slow = brokers.filter(|broker| broker.disk_speed != DiskSpeed::Normal);
        let slow: BTreeSet<_> = slow.map(|broker| broker.id).collect();
        if slow.is_empty() {
            return;
        }

        for partition in core.partitions.all_open() {
            if partition.is_leader() {
                core.partitions.apply_image(partition.tp);
            }
            consume_budget().await;
        }
        for follower in slow {
            Self::follower_active(core, follower).await;
        }
    }

    /// Handles a follower that is active again in the committed image: partitions that miss it in their
    /// in-sync sets can propose to add it, even without new records.
    pub async fn follower_active(core: &Core, follower: BrokerId) {
        let runtime = &core.replication.leader;
        let Some(session) = runtime.session(follower) else { return };
        for tp in session.open_partitions() {
            if let Some(partition) = core.partitions.opened(tp) {
                partition.update_leader(LeaderPartition::on_follower_active);
            }
            consume_budget().await;
        }

        let image = core.image();
        runtime.idle_additions.check(image.topics().map(|topic| topic.id));
    }
}

/// Proposes to remove lagging and unreachable followers from in-sync sets when their timers expire.
///
/// If no node reaches this one, it must not become the only in-sync replica. So a follower counts as unreachable only
/// while this node is in contact with the quorum, and after the time in which a controller with that fault hands over.
async fn check_lag(core: &Core) {
    let runtime = &core.replication.leader;
    let options = &core.options;
    let timeout = options.cluster.session_timeout + options.election.election_timeout_max;
    loop {
        let due = runtime.timers.due(&*runtime.clock).await;
        let now = runtime.clock.monotonic();
        let can_judge =
            core.metadata.has_leader_contact() && !mutations::wait_for_unreachable_followers();
        let is_unreachable = |follower, lagging_since| {
            can_judge && now.since(lagging_since) >= timeout && runtime.session(follower).is_none()
        };

        for tp in due {
            if let Some(partition) = core.partitions.opened(tp) {
                partition.update_leader(|leader| leader.on_deadline(is_unreachable));
            }
            consume_budget().await;
        }
    }
}
