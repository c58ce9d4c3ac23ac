//! Replication quotas (`kafka-reassign-partitions.sh --throttle`): limit the records that this broker sends to followers
//! and receives from leaders.
//!
//! A quota is a token bucket for the whole node. It counts the records of all throttled replicas. Only replicas that are
//! not in sync wait: others would leave the in-sync replicas.
//!
//! **Invariant:** the records that wait are paid in full, however large their batches are. The debt of the others is
//! limited to the length of all windows, after which Kafka forgets it too.
//!
//! **Not here:** the records that wait (`leader::throttles`).

use std::collections::BTreeSet;
use std::sync::atomic::Ordering::Relaxed;
use std::sync::atomic::{AtomicBool, AtomicI64};
use std::time::Duration;

use chronik_controller::has_automatic_moves;
use chronik_metadata::{MetadataImage, Topic};
use chronik_replication::{FollowerThrottle, ThrottleGrant};
use chronik_security::quota::Windows;
use chronik_types::{BrokerId, Monotonic, PartitionId};
use parking_lot::{Mutex, MutexGuard};

use crate::Core;
use crate::node::options::Options;
use crate::partition::Partition;

pub(crate) const LEADER_KEY: &str = "leader.replication.throttled.rate";
pub(crate) const FOLLOWER_KEY: &str = "follower.replication.throttled.rate";

/// Records that wait are sent in steps, so that the quota holds also over a short time.
const STEPS_PER_SECOND: u64 = 4;
/// The largest step. It passes although the limit is lowered meanwhile.
const STEP_BYTES_MAX: u64 = 4 << 20;
/// The wait at a limit of 0, after which the limit can have changed.
const ZERO_LIMIT_WAIT: Duration = Duration::from_secs(1);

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
    has_automatic_moves: AtomicBool,
}

/// The quota for one direction.
pub struct ReplicationQuota {
    /// The configuration key of the limit.
    pub key: &'static str,
    windows: Windows,
    /// Bytes per second; `i64::MAX` without a limit.
    limit: AtomicI64,
    balance: Mutex<Balance>,
}

/// The bytes that may pass without a wait: at most those of one window. Negative for a debt.
#[derive(Default)]
struct Balance {
    bytes: f64,
    at: Monotonic,
}

/// The throttled replicas of a topic.
#[derive(Debug, Default)]
pub struct ThrottledReplicas {
    leaders: ReplicaList,
    followers: ReplicaList,
}

#[derive(Debug)]
enum ReplicaList {
    All,
    Some(BTreeSet<(PartitionId, BrokerId)>),
}

impl ReplicationQuotas {
    pub fn new(options: &Options) -> Self {
        let controller = options.controller();
        let quota = |key, windows| ReplicationQuota::new(key, controller.quota_windows(windows));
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
            has_automatic_moves: AtomicBool::new(false),
        }
    }

    /// Applies the configuration of this broker in the committed image.
    pub fn apply(&self, options: &Options, image: &MetadataImage) {
        let controller = options.controller();
        for quota in [&self.leader, &self.follower, &self.automatic_moves, &self.dir_moves] {
            quota.set_limit(controller.dynamic_number(image, quota.key).unwrap_or(i64::MAX));
        }
        self.has_automatic_moves.store(has_automatic_moves(image), Relaxed);
    }

    /// The quota for the records that a replica on this broker receives. That of the operator has precedence.
    pub(crate) fn of_follower(&self, throttle: FollowerThrottle) -> Option<&ReplicationQuota> {
        let listed = throttle.is_listed.then_some(&self.follower);
        let automatic = throttle.is_automatic_move.then_some(&self.automatic_moves);
        listed.into_iter().chain(automatic).find(|quota| quota.is_limited())
    }

    /// Takes the next step of a leader from the quota. Each request waits for the debt of the earlier ones, so the
    /// leaders take turns.
    pub(crate) fn grant(&self, throttle: FollowerThrottle, now: Monotonic) -> ThrottleGrant {
        let Some(quota) = self.of_follower(throttle) else {
            return ThrottleGrant { throttle, bytes: STEP_BYTES_MAX, delay_millis: 0 };
        };

        let bytes = quota.step_bytes();
        let mut balance = quota.balance(now);
        let delay = quota.time_to_pay(balance.bytes);
        balance.bytes -= bytes as f64;
        let delay_millis = u32::try_from(delay.as_millis()).unwrap_or(u32::MAX);
        ThrottleGrant { throttle, bytes, delay_millis }
    }
}

/// The reasons why a quota of `follower` can apply to its replica, if there are any. The leader and the follower both ask.
pub(crate) fn follower_throttle(
    core: &Core,
    partition: &Partition,
    follower: BrokerId,
) -> Option<FollowerThrottle> {
    let tp = partition.tp;
    let is_new = || {
        let committed = core.committed.borrow();
        let state = committed.image.partition(tp);
        state.is_some_and(|state| state.adding_replicas().contains(&follower))
    };

    let is_listed = partition.settings().throttled.followers.contains(tp.partition, follower);
    let is_automatic_move = core.replication_quotas.has_automatic_moves.load(Relaxed) && is_new();
    (is_listed || is_automatic_move).then_some(FollowerThrottle { is_listed, is_automatic_move })
}

impl ReplicationQuota {
    fn new(key: &'static str, windows: Windows) -> Self {
        Self { key, windows, limit: AtomicI64::new(i64::MAX), balance: Mutex::default() }
    }

    fn set_limit(&self, limit: i64) {
        // The debt at a high limit could take hours at a low one.
        if self.limit.swap(limit, Relaxed) != limit {
            self.balance.lock().bytes = 0.0;
        }
    }

    /// Whether there is a limit.
    pub fn is_limited(&self) -> bool {
        self.limit.load(Relaxed) != i64::MAX
    }

    /// The limit in bytes per second.
    pub fn limit(&self) -> u64 {
        self.limit.load(Relaxed).unsigned_abs()
    }

    /// The size limit of records that have waited for this quota. Their first batch can be larger.
    pub(crate) fn step_bytes(&self) -> u64 {
        self.limit().div_ceil(STEPS_PER_SECOND).min(STEP_BYTES_MAX)
    }

    /// Counts records that have waited for this quota.
    pub fn record(&self, bytes: u64, now: Monotonic) {
        self.balance(now).bytes -= bytes as f64;
    }

    /// Counts records that have not waited, such as those of in-sync replicas.
    pub(crate) fn record_undelayed(&self, bytes: u64, now: Monotonic) {
        let mut balance = self.balance(now);
        let lowest = balance.bytes.min(-self.bytes_in(self.windows.total()));
        balance.bytes = lowest.max(balance.bytes - bytes as f64);
    }

    /// How long the next records have to wait. The limit can change meanwhile.
    pub fn excess(&self, now: Monotonic) -> Duration {
        self.time_to_pay(self.balance(now).bytes)
    }

    fn balance(&self, now: Monotonic) -> MutexGuard<'_, Balance> {
        let mut balance = self.balance.lock();
        let earned = self.bytes_in(now.since(balance.at));
        balance.bytes = (balance.bytes + earned).min(self.bytes_in(self.windows.length));
        balance.at = balance.at.max(now);
        balance
    }

    fn bytes_in(&self, time: Duration) -> f64 {
        self.limit() as f64 * time.as_secs_f64()
    }

    fn time_to_pay(&self, balance: f64) -> Duration {
        match self.limit() {
            0 => ZERO_LIMIT_WAIT,
            _ if balance >= 0.0 => Duration::ZERO,
            limit => Duration::try_from_secs_f64(-balance / limit as f64).unwrap_or(Duration::MAX),
        }
    }
}

impl ThrottledReplicas {
    pub fn new(topic: &Topic) -> Self {
        let list = |key| ReplicaList::parse(topic.configs.get(key).map_or("", |text| text.trim()));
        Self {
            leaders: list("leader.replication.throttled.replicas"),
            followers: list("follower.replication.throttled.replicas"),
        }
    }

    pub fn has_leader(&self, partition: PartitionId, leader: BrokerId) -> bool {
        self.leaders.contains(partition, leader)
    }
}

impl ReplicaList {
    /// Parses `*` or `partition:broker,…`.
    fn parse(text: &str) -> Self {
        if text == "*" {
            return Self::All;
        }
        let replica = |replica: &str| {
            let (partition, broker) = replica.trim().split_once(':')?;
            Some((partition.parse().ok()?, BrokerId(broker.parse().ok()?)))
        };
        Self::Some(text.split(',').filter_map(replica).collect())
    }

    fn contains(&self, partition: PartitionId, broker: BrokerId) -> bool {
        match self {
            Self::All => true,
            Self::Some(replicas) => replicas.contains(&(partition, broker)),
        }
    }
}

impl Default for ReplicaList {
    fn default() -> Self {
        Self::Some(BTreeSet::new())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn at(seconds: u64) -> Monotonic {
        Monotonic(Duration::from_secs(seconds))
    }

    fn quota(limit: i64) -> ReplicationQuota {
        let quota = ReplicationQuota::new(LEADER_KEY, Windows::default());
        quota.set_limit(limit);
        quota
    }

    #[test]
    fn replicas_of_one_broker_are_selected() {
        let throttled = |text| {
            let list = ReplicaList::parse(text);
            (0..4).filter(|partition| list.contains(*partition, BrokerId(2))).collect::<Vec<_>>()
        };
        assert_eq!(throttled("0:1,1:2, 3:2"), [1, 3]);
        assert_eq!(throttled("*"), [0, 1, 2, 3]);
        assert_eq!(throttled(""), [0; 0]);
    }

    #[test]
    fn a_large_batch_is_paid_in_full_unless_the_limit_changes() {
        let quota = quota(1_000);
        quota.record(101_000, at(100));
        assert_eq!(quota.excess(at(150)), Duration::from_secs(50));

        quota.set_limit(2_000);
        assert_eq!(quota.excess(at(150)), Duration::ZERO);
    }

    #[test]
    fn in_sync_replicas_delay_the_others_for_at_most_all_windows() {
        let quota = quota(1_000);
        quota.record_undelayed(1_000_000, at(100));
        assert_eq!(quota.excess(at(100)), Windows::default().total());
    }
}
