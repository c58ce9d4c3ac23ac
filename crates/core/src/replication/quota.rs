//! Replication quotas (`kafka-reassign-partitions.sh --throttle`): limit the records that this broker sends to followers
//! and receives from leaders.
//!
//! The quota counts the records of all throttled replicas. Only replicas that are not in sync wait: others would leave
//! the in-sync replicas.

use std::collections::BTreeSet;
use std::sync::atomic::AtomicI64;
use std::sync::atomic::Ordering::Relaxed;
use std::time::Duration;

use chronik_controller::has_automatic_moves;
use chronik_metadata::{MetadataImage, Topic};
use chronik_security::quota::{Rate, Windows};
use chronik_types::{BrokerId, Monotonic, PartitionId};
use parking_lot::Mutex;

use crate::node::options::Options;

pub(crate) const LEADER_KEY: &str = "leader.replication.throttled.rate";
pub(crate) const FOLLOWER_KEY: &str = "follower.replication.throttled.rate";

/// The quotas of a broker.
pub struct ReplicationQuotas {
    /// For the records that are sent.
    pub leader: ReplicationQuota,
    /// For the records that are received.
    pub follower: ReplicationQuota,
    /// For the records that new replicas receive during automatic moves, unless `follower` applies to them.
    pub automatic_moves: ReplicationQuota,
    /// For the replicas that move between data directories.
    pub dir_moves: ReplicationQuota,
}

/// The quota for one direction.
pub struct ReplicationQuota {
    /// The configuration key of the limit.
    pub key: &'static str,
    windows: Windows,
    /// Bytes per second; `i64::MAX` without a limit.
    limit: AtomicI64,
    rate: Mutex<Rate>,
}

/// The partitions of a topic whose replicas on this broker are throttled.
#[derive(Debug, Default)]
pub struct ThrottledReplicas {
    leaders: ThrottledPartitions,
    followers: ThrottledPartitions,
}

#[derive(Debug)]
enum ThrottledPartitions {
    All,
    Some(BTreeSet<PartitionId>),
}

impl ReplicationQuotas {
    pub fn new(options: &Options) -> Self {
        let quota = |key, windows| ReplicationQuota {
            key,
            windows: options.controller().quota_windows(windows),
            limit: AtomicI64::new(i64::MAX),
            rate: Mutex::default(),
        };
        Self {
            leader: quota(LEADER_KEY, "replication.quota.window."),
            follower: quota(FOLLOWER_KEY, "replication.quota.window."),
            automatic_moves: quota(
                "auto.partition.rebalance.throttled.rate",
                "replication.quota.window.",
            ),
            dir_moves: quota(
                "replica.alter.log.dirs.io.max.bytes.per.second",
                "alter.log.dirs.replication.quota.window.",
            ),
        }
    }

    /// Applies the configuration of this broker in the committed image.
    pub fn apply(&self, options: &Options, image: &MetadataImage) {
        let controller = options.controller();
        for quota in [&self.leader, &self.follower, &self.dir_moves] {
            let limit = controller.dynamic_number(image, quota.key).unwrap_or(i64::MAX);
            quota.limit.store(limit, Relaxed);
        }

        let limit = controller.dynamic_number(image, self.automatic_moves.key);
        let limit = limit.filter(|_| has_automatic_moves(image)).unwrap_or(i64::MAX);
        self.automatic_moves.limit.store(limit, Relaxed);
    }
}

impl ReplicationQuota {
    /// Whether there is a limit. Without one, replication needs no other check.
    pub fn is_limited(&self) -> bool {
        self.limit.load(Relaxed) != i64::MAX
    }

    /// Counts the records of a throttled replica.
    pub fn record(&self, bytes: u64, now: Monotonic) {
        self.rate.lock().record(&self.windows, bytes as f64, now);
    }

    /// How long the next records have to wait.
    pub fn excess(&self, now: Monotonic) -> Duration {
        let limit = self.limit.load(Relaxed) as f64;
        let excess = self.rate.lock().excess_since_start(&self.windows, limit, now);
        // The limit can change meanwhile.
        excess.min(self.windows.total())
    }
}

impl ThrottledReplicas {
    /// The throttled replicas of `topic` on the broker `me`.
    pub fn new(topic: &Topic, me: BrokerId) -> Self {
        let partitions = |key: &str| {
            let text = topic.configs.get(key).map_or("", |text| text.trim());
            ThrottledPartitions::parse(text, me)
        };
        Self {
            leaders: partitions("leader.replication.throttled.replicas"),
            followers: partitions("follower.replication.throttled.replicas"),
        }
    }

    pub fn has_leader(&self, partition: PartitionId) -> bool {
        self.leaders.contains(partition)
    }

    pub fn has_follower(&self, partition: PartitionId) -> bool {
        self.followers.contains(partition)
    }
}

impl ThrottledPartitions {
    /// Parses `*` or `partition:broker,…`.
    fn parse(text: &str, me: BrokerId) -> Self {
        if text == "*" {
            return Self::All;
        }
        let partition = |replica: &str| {
            let (partition, core) = replica.trim().split_once(':')?;
            (core.parse() == Ok(me.0)).then(|| partition.parse().ok())?
        };
        Self::Some(text.split(',').filter_map(partition).collect())
    }

    fn contains(&self, partition: PartitionId) -> bool {
        match self {
            Self::All => true,
            Self::Some(partitions) => partitions.contains(&partition),
        }
    }
}

impl Default for ThrottledPartitions {
    fn default() -> Self {
        Self::Some(BTreeSet::new())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn replicas_of_this_broker_are_selected() {
        let throttled = |text| {
            let partitions = ThrottledPartitions::parse(text, BrokerId(2));
            (0..4).filter(|partition| partitions.contains(*partition)).collect::<Vec<_>>()
        };
        assert_eq!(throttled("0:1,1:2, 3:2"), [1, 3]);
        assert_eq!(throttled("*"), [0, 1, 2, 3]);
        assert_eq!(throttled(""), [0; 0]);
    }
}
