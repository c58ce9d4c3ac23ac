//! State of a mirror in the memory of a broker. It outlasts changes of the definition.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::sync::atomic::AtomicU64;
use std::sync::atomic::Ordering::Relaxed;
use std::time::Duration;

use chronik_core::tasks::led_partitions::LedPartitions;
use chronik_metadata::{MetadataImage, record};
use chronik_mirror::{CatchUp, Cause, CauseKind};
use chronik_types::{Monotonic, Offset, TopicPartition, Uuid};
use parking_lot::Mutex;

use super::led_copy::LedCopy;

/// A task that reports causes.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Task {
    Records,
    Logs,
    Topics,
    Rights,
    KeptRights,
    Groups,
    Detached,
    RemainingGroups,
    FinalOffsets,
    Settlement,
    Adoption,
    Watch,
    Secrets,
}

/// What the tasks of one mirror on this broker know about its progress and its faults.
pub(crate) struct RunningMirror {
    pub name: String,
    pub(super) id: Uuid,
    /// The copying partitions that this broker leads.
    pub(super) copies: LedPartitions<LedCopy>,
    /// The last known high watermarks of the source, for partitions that this broker no longer copies.
    last_source_ends: Mutex<BTreeMap<TopicPartition, Offset>>,
    pub(super) copied_bytes: AtomicU64,
    pub(super) catch_up: Mutex<CatchUp>,
    causes: Mutex<BTreeMap<Task, Vec<Cause>>>,
}

/// Sums over the partitions that this broker leads.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Totals {
    pub lag_records: u64,
    /// The highest lag in time.
    pub lag_time: Duration,
    pub stopped: u64,
    pub copied_bytes: u64,
}

impl RunningMirror {
    pub(super) fn new(definition: &record::Mirror) -> Self {
        Self {
            name: definition.name.clone(),
            id: definition.id.into(),
            copies: LedPartitions::default(),
            last_source_ends: Mutex::default(),
            copied_bytes: AtomicU64::new(0),
            catch_up: Mutex::default(),
            causes: Mutex::default(),
        }
    }

    pub(super) fn copies(&self) -> Vec<Arc<LedCopy>> {
        self.copies.all()
    }

    /// Keeps the high watermarks of the source beyond the end of the copies.
    pub(super) fn remember_source_ends(&self, image: &MetadataImage) {
        let ends = self
            .copies()
            .into_iter()
            .filter_map(|copy| Some((copy.tp(), copy.state.lock().source_end()?)));
        let mut last_ends = self.last_source_ends.lock();
        last_ends.extend(ends);
        last_ends.retain(|tp, _| {
            image.topic(tp.topic_id).is_some_and(|topic| topic.written_by().is_some())
        });
    }

    /// The last known high watermark of a partition in the source.
    pub(super) fn source_end(&self, tp: TopicPartition) -> Option<Offset> {
        let copy = self.copies.get(tp);
        let known = copy.and_then(|copy| copy.state.lock().source_end());
        known.or_else(|| self.last_source_ends.lock().get(&tp).copied())
    }

    /// Replaces the causes of a task.
    pub(super) fn set_causes(&self, task: Task, causes: Vec<Cause>) {
        let mut all = self.causes.lock();
        let known: BTreeSet<_> = all.values().flatten().collect();
        // Only a new cause is logged. The text about a group changes with each commit, so a group is new only once.
        let groups: BTreeSet<_> =
            known.iter().map(|cause| &cause.group).filter(|group| !group.is_empty()).collect();
        let is_new = |cause: &&Cause| !known.contains(cause) && !groups.contains(&cause.group);
        if let Some(Cause { kind, topic, text, .. }) = causes.iter().find(is_new) {
            tracing::warn!(
                mirror = self.name,
                cause = kind.name(),
                topic,
                count = causes.len(),
                "{text}"
            );
        }

        all.insert(task, causes);
    }

    /// Removes the notices about a group that follows the source again.
    pub(super) fn forget_group(&self, group: &str) {
        if let Some(notices) = self.causes.lock().get_mut(&Task::Detached) {
            notices.retain(|notice| notice.group != group);
        }
    }

    pub(super) fn clear_causes(&self) {
        self.causes.lock().clear();
    }

    /// The causes of all tasks and partitions.
    pub fn causes(&self, image: &MetadataImage, now: Monotonic) -> BTreeSet<Cause> {
        let mut causes: BTreeSet<_> = self.causes.lock().values().flatten().cloned().collect();
        let is_unreachable = causes.iter().any(|cause| cause.kind == CauseKind::SourceUnreachable);
        for copy in self.copies() {
            let state = copy.state.lock();
            for cause in state.causes(now) {
                // If the whole source is unreachable, the partitions do not repeat that.
                if is_unreachable && cause.kind == CauseKind::SourceUnreachable {
                    continue;
                }
                let topic = &copy.partition.topic;
                causes.insert(cause.clone().of_partition(topic, copy.tp().partition));
            }
        }

        // A task can sleep, or wait for the source, long after a cutover has ended its cause.
        let needs_source =
            image.mirror(&self.name).is_some_and(|mirror| !mirror.definition.has_ended)
                || image.mirrored_topics(&self.name).any(|(topic, _)| topic.written_by().is_some());
        let has_moved = |group: &str| {
            image.mirror(&self.name).is_some_and(|mirror| mirror.moved_groups.contains(group))
        };
        causes.retain(|cause| match cause.kind {
            _ if cause.kind.is_notice() && has_moved(&cause.group) => false,
            CauseKind::SourceUnreachable | CauseKind::GroupOffsets => needs_source,
            CauseKind::GroupAhead | CauseKind::GroupBehind => {
                image.topic_named(&cause.topic).is_some_and(|topic| topic.written_by().is_some())
            }
            _ => true,
        });
        causes
    }

    pub fn totals(&self, now: Monotonic) -> Totals {
        let mut totals =
            Totals { copied_bytes: self.copied_bytes.load(Relaxed), ..Totals::default() };
        for copy in self.copies() {
            let high_watermark = copy.partition.log.high_watermark();
            let state = copy.state.lock();
            let lag = state.source_end().map_or(0, |end| end.since(high_watermark));
            totals.lag_records = totals.lag_records.saturating_add(u64::try_from(lag).unwrap_or(0));
            totals.lag_time = totals.lag_time.max(state.lag_time(now));
            if state.causes(now).any(|cause| cause.kind != CauseKind::Skipped) {
                totals.stopped += 1;
            }
        }
        totals
    }
}
