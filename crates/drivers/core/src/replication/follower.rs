//! Follower side of replication: the links to the leaders of the partitions that this broker follows.
//!
//! ```text
//! committed image ─ changed partitions ─┐
//! logs ─ durable records ───────────────┴─► LinkInbox ─► Link (one task per leader)
//! ```
//!
//! **Not here:** the streams of a link (`link`).

pub(crate) mod catch_up_step;
mod committed_records;
mod downloads;
pub(crate) mod follower_partition;
mod lag_signs;
pub(crate) mod leader_stream;
pub(crate) mod link;
pub mod link_inbox;

use std::collections::BTreeMap;
use std::sync::Arc;

use chronik_metadata::{MetadataImage, Partition as PartitionState};
use chronik_peer::Peers;
use chronik_types::{BrokerId, Monotonic, TopicPartition};
use parking_lot::Mutex;
use tokio::sync::watch;

use crate::Core;
use crate::partition::role::Role;
use crate::replication::follower::lag_signs::LagSigns;
use crate::replication::follower::link::Link;
use crate::replication::follower::link_inbox::LinkInbox;

/// The links of this broker to the leaders of the partitions that it follows.
pub struct LeaderLinks {
    me: BrokerId,
    peers: Peers,
    stopped: watch::Receiver<bool>,
    links: Mutex<BTreeMap<BrokerId, Arc<LinkInbox>>>,
    lag_signs: Mutex<LagSigns>,
}

impl LeaderLinks {
    pub fn new(me: BrokerId, peers: Peers, stopped: watch::Receiver<bool>) -> Self {
        Self { me, peers, stopped, links: Mutex::default(), lag_signs: Mutex::default() }
    }

    /// Whether this broker has had old records to copy, late syncs, no append capacity, or failed subscriptions, for some seconds.
    /// The in-sync sets do not show that while it is excluded from them.
    pub fn is_behind(&self, now: Monotonic) -> bool {
        self.lag_signs.lock().is_behind(now)
    }

    fn note_behind(&self, now: Monotonic) {
        self.lag_signs.lock().add(now);
    }

    /// Starts to follow all partitions of `image` in which this broker is a follower.
    /// [`LeaderLinks::image_changed`] processes later changes.
    pub async fn follow_all(core: &Arc<Core>, image: &MetadataImage) {
        for topic in image.topics() {
            for (partition, state) in topic.partitions.iter() {
                let tp = TopicPartition { topic_id: topic.id, partition };
                Self::image_changed(core, tp, None, Some(state));
            }
            tokio::task::coop::consume_budget().await;
        }
    }

    /// Notifies the links to the old and the new leader of a partition whose state changed.
    pub fn image_changed(
        core: &Arc<Core>,
        tp: TopicPartition,
        old: Option<&PartitionState>,
        new: Option<&PartitionState>,
    ) {
        let me = core.replication.links.me;
        let [old, new] = [old, new].map(|state| remote_leader(Role::of(state?, me)));
        for leader in old.filter(|_| old != new).into_iter().chain(new) {
            Self::link(core, leader).on_changed([tp]);
        }
    }

    /// Wakes all links, because the registration of this broker changed.
    pub fn registration_changed(&self) {
        self.links.lock().values().for_each(|link| link.on_changed([]));
    }

    /// The link to a leader. The first call creates it and spawns its task.
    fn link(core: &Arc<Core>, leader: BrokerId) -> Arc<LinkInbox> {
        let this = &core.replication.links;
        let mut links = this.links.lock();
        if let Some(link) = links.get(&leader) {
            return Arc::clone(link);
        }
        let inbox = Arc::new(LinkInbox::new(leader));
        links.insert(leader, Arc::clone(&inbox));
        let link = Link::new(Arc::clone(core), Arc::clone(&inbox));
        let mut stopped = this.stopped.clone();
        tokio::spawn(async move {
            tokio::select! {
                biased;
                _ = stopped.wait_for(|stopped| *stopped) => {}
                () = link.run() => {}
            }
        });
        inbox
    }
}

/// The leader to follow, if another broker leads the partition.
fn remote_leader(role: Option<Role>) -> Option<BrokerId> {
    match role {
        Some(Role::Follower { leader, .. }) if leader != BrokerId::NONE => Some(leader),
        _ => None,
    }
}
