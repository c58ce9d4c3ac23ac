//! Topics and groups in minute summaries: the busiest topics, and the groups with the most unread records.

use std::cmp::Reverse;
use std::collections::{BTreeMap, HashMap};
use std::sync::Arc;

use chronik_controller::is_internal;
use chronik_core::metrics::series::{NAME_BYTES_MAX, keep_first};
use chronik_core::metrics::traffic::{TopicCounters, TopicTraffic};
use chronik_types::{Offset, TopicId, TopicPartition};
use serde::Serialize;

use crate::lag::{Lag, PartitionLag};

/// Limit of the topics and of the lagging groups in a summary.
const OBJECTS_MAX: usize = 20;

/// The topics and groups in the summary of one minute.
#[derive(Debug, Default, Serialize)]
pub(super) struct Objects {
    produced_records: u64,
    /// The offsets by which the groups of this coordinator have advanced.
    committed_records: u64,
    topics: BTreeMap<String, TopicTraffic>,
    /// Includes the groups of the previous summary that have caught up.
    groups: BTreeMap<String, GroupLag>,
    /// Whether groups have advanced, or their lag differs from the previous summary.
    #[serde(skip)]
    pub has_changed: bool,
}

#[derive(Debug, Serialize)]
struct GroupLag {
    lag: i64,
    behind_ms: Option<i64>,
}

/// The state at the end of the last minute.
#[derive(Default)]
pub(super) struct ObjectSummarizer {
    totals: HashMap<TopicId, TopicTraffic>,
    offsets: HashMap<(Arc<str>, TopicPartition), Offset>,
    /// The lagging groups of the last summary.
    listed: BTreeMap<String, i64>,
}

impl ObjectSummarizer {
    /// The changes since the last call.
    pub fn take(&mut self, topics: &[Arc<TopicCounters>], lags: &[PartitionLag]) -> Objects {
        let before = std::mem::take(&mut self.totals);
        let mut busy = Vec::new();
        for topic in topics.iter().filter(|topic| !is_internal(&topic.name)) {
            let totals = topic.totals();
            let traffic = totals.since(before.get(&topic.id).copied().unwrap_or_default());
            self.totals.insert(topic.id, totals);
            if traffic.bytes() > 0 {
                busy.push((&topic.name, traffic));
            }
        }
        let produced_records = busy.iter().map(|(_, traffic)| traffic.produced_records).sum();
        keep_first(&mut busy, OBJECTS_MAX, |(_, traffic)| Reverse(traffic.bytes()));
        let topics = busy.into_iter().map(|(name, traffic)| (name.to_string(), traffic)).collect();

        // A group that reads the event log would otherwise cause the next summary.
        let lags: Vec<_> = lags.iter().filter(|lag| !is_internal(&lag.position.topic)).collect();
        let committed_records = self.advance(&lags);
        let groups = self.groups(&lags);

        let lagging = groups.iter().filter(|(_, group)| group.lag > 0);
        let listed = lagging.map(|(id, group)| (id.clone(), group.lag)).collect();
        let before = std::mem::replace(&mut self.listed, listed);
        let has_changed = before != self.listed || committed_records > 0;
        Objects { produced_records, committed_records, topics, groups, has_changed }
    }

    /// Stores the positions of the groups, and returns by how many offsets they have advanced. Positions that are new or
    /// were moved back do not count.
    fn advance(&mut self, lags: &[&PartitionLag]) -> u64 {
        let before = std::mem::take(&mut self.offsets);
        let mut advanced = 0_u64;
        for PartitionLag { position, .. } in lags {
            let key = (Arc::clone(&position.group), position.tp);
            let step = before.get(&key).map_or(0, |before| position.offset.since(*before));
            self.offsets.insert(key, position.offset);
            advanced = advanced.saturating_add(u64::try_from(step).unwrap_or(0));
        }
        advanced
    }

    /// The groups with the most unread records, and those of the last summary that have caught up.
    fn groups(&self, lags: &[&PartitionLag]) -> BTreeMap<String, GroupLag> {
        let totals =
            lags.chunk_by(|a, b| a.position.group == b.position.group).filter_map(|lags| {
                let id = &*lags.first()?.position.group;
                let total = Lag::total(lags.iter().filter_map(|partition| partition.lag))?;
                (id.len() <= NAME_BYTES_MAX).then_some((id, total))
            });

        let (mut lagging, mut current): (Vec<_>, Vec<_>) =
            totals.partition(|(_, lag)| lag.records > 0);
        keep_first(&mut lagging, OBJECTS_MAX, |(_, lag)| Reverse(lag.records));
        current.retain(|(id, _)| self.listed.contains_key(*id));

        let groups = lagging.into_iter().chain(current).map(|(id, Lag { records, millis })| {
            (id.to_owned(), GroupLag { lag: records, behind_ms: millis })
        });
        groups.collect()
    }
}
