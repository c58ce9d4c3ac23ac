//! State of a cluster at one time, with totals for lists.

use std::{collections::HashMap, sync::Arc};

use chronik_admin::{
    lag::{PartitionLag, Total},
    lookup::Unchecked,
    retention::Retention,
    status::Node,
};
use chronik_client::{GroupType, PartitionName, Topic};
use chronik_types::{Monotonic, Timestamp, internal_topics::HISTORY};

use crate::{
    table::{Row, Table},
    traffic::Traffic,
};

/// The state of a cluster.
#[derive(Clone, Default)]
pub(crate) struct Snapshot {
    pub time: Timestamp,
    /// Whether the metadata quorum has a leader.
    pub has_controller: bool,
    pub nodes: Vec<Node>,
    pub disks: HashMap<i32, Disk>,
    /// `None` without an own node, or without the right to describe the cluster.
    pub traffic: Option<Traffic>,
    pub topics: Table<TopicState>,
    /// The number of topics that are not internal.
    pub user_topics: usize,
    /// Whether the groups are known.
    pub has_groups: bool,
    pub groups: Table<GroupState>,
    /// The parts of the cluster that are missing, as sentences.
    pub missing: Vec<String>,
    pub unchecked: UncheckedParts,
}

/// What the lookups of a snapshot could not check. Each part is renewed with its values.
#[derive(Clone, Default)]
pub(crate) struct UncheckedParts {
    pub quorum: Unchecked,
    pub sizes: Unchecked,
    pub hidden_topics: Unchecked,
    pub retention: Unchecked,
    pub groups: Unchecked,
}

/// The disks of a node.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Disk {
    pub total: Option<i64>,
    pub free: Option<i64>,
    /// The size of all replicas.
    pub used: i64,
}

/// A topic.
#[derive(Clone)]
pub(crate) struct TopicState {
    pub topic: Arc<Topic>,
    /// The offset after the last record of each partition, in their order.
    pub ends: Vec<Option<i64>>,
    /// The time of `ends`.
    pub ends_time: Monotonic,
    /// New records per second in each partition.
    pub rates: Vec<Option<f64>>,
    /// The bytes of each partition; empty if unknown.
    pub sizes: Vec<Option<i64>>,
    /// `Some` if the disks have only a part of the records: the bytes of all, if they are known.
    pub tiered_bytes: Option<Option<i64>>,
    pub retention: Retention,
    /// Calculated from the partitions by [`TopicState::summarize`].
    pub totals: Totals,
    /// The groups with committed offsets, the largest lag first; `None` if unknown.
    pub groups: Option<Vec<(Arc<str>, Total)>>,
}

/// Sums over the partitions of a topic.
#[derive(Clone, Copy, Debug, Default, PartialEq)]
pub(crate) struct Totals {
    /// New records per second; `None` if no partition is known.
    pub records_in: Option<f64>,
    /// On the disks; `None` unless all partitions are known.
    pub size_bytes: Option<i64>,
    /// With the records that only the object store has.
    pub total_bytes: Option<i64>,
    pub under_replicated: usize,
    pub offline: usize,
}

/// A group.
#[derive(Clone, Debug, Default)]
pub(crate) struct GroupState {
    pub id: Arc<str>,
    pub kind: GroupType,
    pub state: Option<String>,
    pub members: Option<usize>,
    /// The number of topics with committed offsets; `None` if unknown.
    pub topics: Option<usize>,
    pub total: Total,
    /// The sum of the committed offsets, which measures the progress.
    pub position: i64,
    /// The time of the committed offsets.
    pub time: Timestamp,
    /// The records per second that the group has read before that time.
    pub rate: Option<f64>,
}

impl TopicState {
    pub fn new(topic: Topic) -> Self {
        let partitions = topic.partitions.len();
        Self {
            topic: Arc::new(topic),
            ends: vec![None; partitions],
            ends_time: Monotonic::default(),
            rates: vec![None; partitions],
            sizes: Vec::new(),
            tiered_bytes: None,
            retention: Retention::default(),
            totals: Totals::default(),
            groups: None,
        }
    }

    /// The same topic with current leaders and in-sync sets.
    pub fn with_leaders(&self, topic: Topic) -> Self {
        if topic.id != self.topic.id {
            return Self::new(topic);
        }
        if topic.partitions.len() != self.ends.len() {
            let (retention, groups) = (self.retention.clone(), self.groups.clone());
            return Self { retention, groups, ..Self::new(topic) };
        }
        Self { topic: Arc::new(topic), ..self.clone() }
    }

    /// The position of a partition in `ends`, `rates` and `sizes`.
    pub fn position(&self, index: i32) -> Option<usize> {
        self.topic.partitions.binary_search_by_key(&index, |one| one.index).ok()
    }

    pub fn summarize(&mut self) {
        let partitions = &self.topic.partitions;
        let size_bytes =
            self.sizes.iter().copied().sum::<Option<i64>>().filter(|_| !self.sizes.is_empty());
        self.totals = Totals {
            records_in: sum(self.rates.iter().copied()),
            size_bytes,
            total_bytes: self.tiered_bytes.unwrap_or(size_bytes),
            under_replicated: partitions.iter().filter(|one| one.is_under_replicated()).count(),
            offline: partitions.iter().filter(|one| one.leader.is_none()).count(),
        };
    }

    /// Replaces the ends, and calculates the rates since the last ones.
    pub fn set_ends(&mut self, ends: Vec<Option<i64>>, time: Monotonic) {
        let seconds = time.since(self.ends_time).as_secs_f64().max(0.1);
        let changes = ends.iter().zip(&self.ends).map(|(now, before)| Some((*now)? - (*before)?));
        self.rates = changes.map(|change| Some(change?.max(0) as f64 / seconds)).collect();
        (self.ends, self.ends_time) = (ends, time);
    }

    /// Replaces the groups with committed offsets.
    pub fn set_groups(&mut self, mut groups: Vec<(Arc<str>, Total)>) {
        groups.sort_by_key(|(_, total)| {
            std::cmp::Reverse((total.lag.or(Some(0)), total.unknown_partitions, total.behind_ms))
        });
        self.groups = Some(groups);
    }
}

impl Row for TopicState {
    fn name(&self) -> &Arc<str> {
        &self.topic.name
    }

    /// The topic has traffic, unread records or missing replicas.
    fn is_busy(&self) -> bool {
        let totals = self.totals;
        let has_lag = || self.groups.iter().flatten().any(|(_, total)| total.lag > Some(0));
        totals.records_in > Some(0.0) || totals.under_replicated + totals.offline > 0 || has_lag()
    }
}

impl Row for GroupState {
    fn name(&self) -> &Arc<str> {
        &self.id
    }

    /// The group reads records or has unread ones.
    fn is_busy(&self) -> bool {
        self.rate > Some(0.0) || self.total.lag > Some(0)
    }
}

impl Snapshot {
    pub fn topic(&self, name: &str) -> Option<&TopicState> {
        self.topics.named(name)
    }

    /// New records per second in all topics.
    pub fn records_in(&self) -> Option<f64> {
        self.topics.total_rate(|topic| topic.totals.records_in)
    }

    /// Whether Chronik Stream writes events to a topic that the user can see.
    pub fn has_event_log(&self) -> bool {
        self.topic(HISTORY).is_some()
    }

    /// The offset after the last record of a partition.
    pub fn end(&self, name: &PartitionName) -> Option<i64> {
        let topic = self.topic(&name.topic)?;
        *topic.ends.get(topic.position(name.partition)?)?
    }

    pub fn group(&self, id: &str) -> Option<&GroupState> {
        self.groups.named(id)
    }

    /// The used part of the fullest disk.
    pub fn disk_used_percent(&self) -> Option<f64> {
        let percent = |disk: &Disk| -> Option<f64> {
            let total = disk.total.filter(|total| *total > 0)?;
            Some(100.0 - disk.free? as f64 * 100.0 / total as f64)
        };
        self.disks.values().filter_map(percent).reduce(f64::max)
    }

    /// What is missing, in one text.
    pub fn incomplete(&self) -> Option<String> {
        // A fenced node leads no partitions, so no request to it fails.
        let fenced = self.nodes.iter().filter(|node| node.fenced == Some(true)).map(|node| {
            let id = node.id;
            format!("Node {id} does not respond. Values that only it has are missing.")
        });
        let all: Vec<String> = self.missing.iter().cloned().chain(fenced).collect();
        (!all.is_empty()).then(|| all.join(" "))
    }
}

/// The sum of the known values; `None` if there are none.
pub(crate) fn sum<T: std::ops::Add<Output = T>>(
    values: impl Iterator<Item = Option<T>>,
) -> Option<T> {
    values.flatten().reduce(|a, b| a + b)
}

/// The total lag of a group in each of its topics.
pub(crate) fn by_topic(lags: &[PartitionLag]) -> Vec<(&str, Total)> {
    // The partitions are ordered by topic.
    let topics = lags.chunk_by(|a, b| a.topic == b.topic);
    topics.filter_map(|part| Some((part.first()?.topic.as_str(), Total::of(part)))).collect()
}

#[cfg(test)]
mod tests {
    use chronik_client::Partition;
    use chronik_types::{ErrorCode, Uuid};

    use super::*;

    fn topic(ends: &[Option<i64>]) -> TopicState {
        let partition = |index| Partition {
            index,
            leader: Some(1),
            replicas: vec![1],
            in_sync: vec![1],
            offline: Vec::new(),
        };
        let partitions = (0..).take(ends.len()).map(partition).collect();
        let topic = Topic {
            name: "t".into(),
            id: Uuid::ZERO,
            error: ErrorCode::None,
            is_internal: false,
            partitions,
        };
        TopicState { ends: ends.to_vec(), ..TopicState::new(topic) }
    }

    #[test]
    fn rates_come_from_differences_of_offsets() {
        let mut now = topic(&[Some(10), Some(9), Some(1), None]);
        now.summarize();
        assert_eq!(now.totals.records_in, None);
        let time = Monotonic::default().after(std::time::Duration::from_secs(2));
        now.set_ends(vec![Some(30), Some(5), None, Some(7)], time);
        // The second partition lost its end, the third has no leader, the fourth had none.
        assert_eq!(now.rates, [Some(10.0), Some(0.0), None, None]);
        now.summarize();
        assert_eq!(now.totals.records_in, Some(10.0));
    }
}
