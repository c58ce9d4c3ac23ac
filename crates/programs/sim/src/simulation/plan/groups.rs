//! Plan of the groups with members.

use std::fmt;

use chronik_env::Rng;

use super::between;
use crate::checkers::queue::Rules;

/// The topic that receives dead letters. Producers write to it as to any other topic.
pub const DEAD_LETTER_TOPIC: &str = "dlq.share";

/// The workload of a group. Its name is the group ID.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum GroupKind {
    Consumer,
    /// Its members change between the classic and the consumer protocol, in waves.
    Converting,
    Share,
    Streams,
}

impl GroupKind {
    pub const ALL: [Self; 4] = [Self::Consumer, Self::Converting, Self::Share, Self::Streams];

    pub fn name(self) -> &'static str {
        match self {
            Self::Consumer => "consumer",
            Self::Converting => "converting",
            Self::Share => "share",
            Self::Streams => "streams",
        }
    }
}

impl fmt::Display for GroupKind {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.name())
    }
}

/// The groups of a run and their settings. Times are in milliseconds.
#[derive(Clone)]
pub struct GroupsPlan {
    pub kinds: Vec<GroupKind>,
    /// Number of members of each group.
    pub members: u64,
    /// Mean time after which the process of a member is replaced.
    pub lifetime: u64,
    pub heartbeat_interval: u64,
    pub session_timeout: u64,
    pub rebalance_timeout: u64,
    pub lock_duration: u64,
    pub queue: Rules,
    /// Whether the share group has the isolation level `read_committed`.
    pub reads_committed: bool,
}

impl GroupsPlan {
    /// Up to two groups, unless `kinds` names them.
    pub fn drawn(rng: &Rng, kinds: Option<Vec<GroupKind>>) -> Self {
        let mut drawn = vec![GroupKind::ALL[rng.below(4) as usize]];
        if rng.chance(0.15) && drawn != [GroupKind::Share] {
            drawn.push(GroupKind::Share);
        }
        if rng.fork("none").chance(0.3) {
            drawn.clear();
        }
        Self {
            kinds: kinds.unwrap_or(drawn),
            members: between(rng, 2, 4),
            lifetime: between(rng, 3_000, 8_000),
            heartbeat_interval: between(rng, 100, 400),
            session_timeout: between(rng, 1_500, 5_000),
            rebalance_timeout: between(rng, 1_000, 4_000),
            lock_duration: between(rng, 1_000, 3_000),
            queue: Rules {
                delivery_limit: between(rng, 2, 5) as i16,
                has_dead_letters: rng.chance(0.7),
            },
            reads_committed: rng.chance(0.5),
        }
    }

    pub fn has_dead_letters(&self) -> bool {
        self.kinds.contains(&GroupKind::Share) && self.queue.has_dead_letters
    }

    /// Lines of `server.properties`.
    pub fn settings(&self, rng: &Rng, replication: u64) -> String {
        let mut settings = vec![
            ("group.min.session.timeout.ms".to_owned(), 1_000),
            ("group.initial.rebalance.delay.ms".to_owned(), rng.below(500)),
        ];
        let assignment_interval = rng.below(3) * 400;
        let common = [
            ("min.heartbeat.interval.ms", 100),
            ("heartbeat.interval.ms", self.heartbeat_interval),
            ("min.session.timeout.ms", 1_000),
            ("session.timeout.ms", self.session_timeout),
            ("assignment.interval.ms", assignment_interval),
        ];
        let share = [
            ("min.record.lock.duration.ms", 1_000),
            ("record.lock.duration.ms", self.lock_duration),
            ("delivery.count.limit", self.queue.delivery_limit as u64),
            ("partition.max.record.locks", between(rng, 100, 500)),
        ];
        let streams = [
            ("initial.rebalance.delay.ms", rng.below(1_000)),
            ("num.standby.replicas", rng.below(2)),
        ];
        // With Kafka's default, a load replays updates of several segments.
        let has_few_snapshots = rng.fork("snapshots").chance(0.5);
        let updates = if has_few_snapshots { 500 } else { between(rng, 2, 100) };
        let share_state = [
            ("state.topic.num.partitions", 2),
            ("state.topic.replication.factor", replication),
            ("state.topic.min.isr", replication.min(2)),
            ("snapshot.update.records.per.snapshot", updates),
        ];
        for (prefix, keys) in [
            ("group.consumer", &common[..]),
            ("group.share", &common),
            ("group.share", &share),
            ("group.streams", &common),
            ("group.streams", &streams),
            ("share.coordinator", &share_state),
        ] {
            settings.extend(keys.iter().map(|(key, value)| (format!("{prefix}.{key}"), *value)));
        }
        settings.iter().map(|(key, value)| format!("\n{key}={value}")).collect()
    }
}
