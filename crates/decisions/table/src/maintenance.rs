//! Maintenance between rounds: retention, merges of small files, the removal of deleted rows, and expiry of snapshots.

use std::collections::BTreeMap;

use chronik_config_keys::{TableMode, TablePartitioning};

use crate::partitions::{KnownPartitions, Partition};
use crate::rewrite::{KEYED_ROW_BYTES, Purpose};
use crate::{Changes, Content, DataFile, State};

/// This many files of one size class are merged. The classes grow by the same factor.
const MERGED_AT_ONCE: usize = 8;
const SMALLEST_CLASS_BYTES: u64 = 1 << 20;
/// The limit of the files of one merge.
const FILES_MAX: usize = 64;
/// The rewrites of one commit. A commit for each partition would fill the history.
const JOBS_MAX: usize = 256;
/// A file is rewritten when one of this many rows is deleted.
const REWRITE_RATIO: u64 = 5;
/// A file is also rewritten this long after its first deletion, so that erased rows leave the store.
const REWRITE_AFTER_MS: i64 = 86_400_000;
/// Few records arrive this long after the end of their day or hour.
const LATE_MS: i64 = 3_600_000;
/// An expired row stays for about the retention time divided by this number, at most.
const RETENTION_PARTS: i64 = 4;
/// With a short retention, a file is split at most this often.
const SPLIT_INTERVAL_MS: i64 = 60_000;

/// The settings and the time. Times are in milliseconds since the Unix epoch.
#[derive(Clone, Debug)]
pub struct Rules {
    /// The time.
    pub now_ms: i64,
    /// The table has all records that were committed before this time.
    pub current_ms: i64,
    /// The mode of the table.
    pub mode: TableMode,
    /// `table.retention.ms`.
    pub retention_ms: i64,
    /// `table.history.ms`.
    pub history_ms: i64,
    /// The partitions of the table.
    pub partitioning: TablePartitioning,
    /// The limit of the input of a commit.
    pub merge_bytes: u64,
    /// Whether the remaining files of past days or hours are merged. During a backlog, they would be merged again and again.
    pub finishes_partitions: bool,
}

/// One commit.
pub enum Task {
    /// Needs no data file.
    Commit(Changes),
    /// Replaces files by others with the same rows.
    Rewrite(Vec<Job>),
}

/// The input of one [`crate::Rewrite`].
#[derive(Clone)]
pub struct Job {
    /// Data files of one schema and partition, each with its delete file.
    pub files: Vec<(DataFile, Option<DataFile>)>,
    /// What happens to their rows.
    pub purpose: Purpose,
}

type WithDeletes<'s> = (&'s DataFile, Option<&'s DataFile>);

impl Job {
    /// A job for these files of a state.
    #[must_use]
    pub fn new(files: &[WithDeletes<'_>], purpose: Purpose) -> Self {
        Self {
            files: files
                .iter()
                .map(|(data, deletes)| ((*data).clone(), deletes.cloned()))
                .collect(),
            purpose,
        }
    }

    /// The files that leave the table.
    pub fn names(&self) -> impl Iterator<Item = String> {
        let all = self.files.iter().flat_map(|(data, deletes)| [data].into_iter().chain(deletes));
        all.map(|file| file.name.clone())
    }
}

/// The most urgent task. It also removes from the state the deletions that need not be remembered any more.
#[must_use]
pub fn next(state: &mut State, rules: &Rules) -> Option<Task> {
    let remembered = state.removals.files.len();
    state.removals.expire(rules.current_ms);

    // Retention removes a file only when its newest row has expired. It applies only to the mode
    // `append`, which has no delete files.
    let expired = state.files(Content::Data).filter(|file| rules.is_expired(file));
    let changes =
        Changes { removed: expired.map(|file| file.name.clone()).collect(), ..Changes::default() };
    if !changes.removed.is_empty() {
        return Some(Task::Commit(changes));
    }

    let jobs = rewrites(state, rules);
    if !jobs.is_empty() {
        return Some(Task::Rewrite(jobs));
    }

    let metadata = &state.metadata;
    let is_due = state.removals.files.len() < remembered
        || metadata.expired(rules.now_ms, rules.history_ms) > 0
        || metadata.is_ahead_of(rules.now_ms);
    is_due.then_some(Task::Commit(changes))
}

fn rewrites(state: &State, rules: &Rules) -> Vec<Job> {
    let can_sort =
        !KnownPartitions::of(state, rules.partitioning.transform(), rules.now_ms).is_full();
    let mut single = Vec::new();
    let mut others = Vec::new();
    for (data, deletes) in state.data_files() {
        match own_purpose(data, deletes, state, rules, can_sort) {
            Some(purpose) => single.push((vec![(data, deletes)], purpose)),
            None => others.push((data, deletes)),
        }
    }
    let merges = merges(others, rules).into_iter().map(|files| (files, Purpose::Merge));

    let mut jobs = Vec::new();
    let mut bytes = 0;
    for (files, purpose) in single.into_iter().chain(merges).take(JOBS_MAX) {
        bytes += files.iter().map(|(data, _)| rules.weight(data)).sum::<u64>();
        if bytes > rules.merge_bytes && !jobs.is_empty() {
            break;
        }
        jobs.push(Job::new(&files, purpose));
    }
    jobs
}

/// The reason to rewrite a file alone.
fn own_purpose(
    data: &DataFile,
    deletes: Option<&DataFile>,
    state: &State,
    rules: &Rules,
    can_sort: bool,
) -> Option<Purpose> {
    let is_sparse = deletes.is_some_and(|deletes| {
        let first_deletion_ms = deletes.tag().cast_signed() * 1000;
        deletes.rows * REWRITE_RATIO >= data.rows
            || rules.now_ms - first_deletion_ms > REWRITE_AFTER_MS
    });
    let lacks_index = rules.mode.is_keyed() && state.metadata.predates_format(data);
    if is_sparse || lacks_index {
        return Some(Purpose::Merge);
    }

    // A file of a backlog can have the rows of months.
    let oldest_ms = *data.times_ms()?.start();
    let delay_ms = rules.retention_part_ms().max(SPLIT_INTERVAL_MS);
    if let Some(limit_ms) =
        rules.retention_limit_ms().filter(|limit_ms| oldest_ms < limit_ms.saturating_sub(delay_ms))
    {
        return Some(Purpose::SplitAt(limit_ms));
    }

    match rules.partitioning {
        TablePartitioning::Timestamp(transform) if data.partition.is_none() && can_sort => {
            Some(Purpose::Sort(transform))
        }
        _ => None,
    }
}

/// What the files of one merge share.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct MergeGroup<'s> {
    partition: Option<&'s Partition>,
    schema_id: u64,
    age: Option<i64>,
    size: SizeClass,
}

#[derive(PartialEq, Eq, PartialOrd, Ord)]
enum SizeClass {
    /// The day or hour is finished, so its files of all sizes are merged.
    Any,
    /// Below [`SMALLEST_CLASS_BYTES`].
    Smallest,
    /// From that size times this power of [`MERGED_AT_ONCE`] on.
    Power(u32),
}

/// The sets of small files that are due.
fn merges<'s>(mut files: Vec<WithDeletes<'s>>, rules: &Rules) -> Vec<Vec<WithDeletes<'s>>> {
    files.retain(|(data, _)| rules.weight(data) <= rules.merge_bytes / 2);
    files.sort_by_key(|(data, _)| data.bytes);

    let mut groups: BTreeMap<_, Vec<_>> = BTreeMap::new();
    for (data, deletes) in files {
        let group = MergeGroup {
            partition: data.partition.as_ref(),
            schema_id: data.tag(),
            age: rules.age(data),
            size: rules.size_class(data),
        };
        groups.entry(group).or_default().push((data, deletes));
    }
    groups.retain(|group, files| {
        let files_min = if group.size == SizeClass::Any { 2 } else { MERGED_AT_ONCE };
        files.len() >= files_min
    });

    // Each merge takes the smallest files of its group that fit into its limits.
    for files in groups.values_mut() {
        let mut bytes = 0;
        files.truncate(FILES_MAX);
        files.retain(|(data, _)| {
            bytes += rules.weight(data);
            bytes <= rules.merge_bytes
        });
        debug_assert!(files.len() >= 2, "a merge of one file would be repeated without end");
    }
    groups.into_values().collect()
}

impl Rules {
    /// Rows from before this time are expired.
    fn retention_limit_ms(&self) -> Option<i64> {
        let applies = self.mode == TableMode::Append && self.retention_ms >= 0;
        applies.then(|| self.now_ms.saturating_sub(self.retention_ms))
    }

    fn retention_part_ms(&self) -> i64 {
        (self.retention_ms / RETENTION_PARTS).max(1)
    }

    fn is_expired(&self, file: &DataFile) -> bool {
        let limit_and_times = self.retention_limit_ms().zip(file.times_ms());
        limit_and_times.is_some_and(|(limit_ms, times)| *times.end() < limit_ms)
    }

    /// Only files of one age are merged, so that retention can remove whole files.
    fn age(&self, file: &DataFile) -> Option<i64> {
        self.retention_limit_ms()?;
        let newest_ms = *file.times_ms()?.end();
        let part_ms = self.retention_part_ms();
        (newest_ms - self.now_ms < part_ms).then_some(newest_ms / part_ms)
    }

    fn size_class(&self, file: &DataFile) -> SizeClass {
        if self.is_finished(file) {
            return SizeClass::Any;
        }
        let power = (file.bytes / SMALLEST_CLASS_BYTES).checked_ilog(MERGED_AT_ONCE as u64);
        power.map_or(SizeClass::Smallest, SizeClass::Power)
    }

    /// Whether the day or hour of a file expects no further rows.
    /// With partitions by a column, a past day can get rows at any time. So the records must be old too.
    fn is_finished(&self, file: &DataFile) -> bool {
        let end_ms = || file.partition.as_ref()?.end_ms(self.partitioning.transform()?);
        let is_past = |time_ms: i64| time_ms + LATE_MS < self.now_ms;
        self.finishes_partitions
            && end_ms().is_some_and(is_past)
            && file.times_ms().is_none_or(|times| is_past(*times.end()))
    }

    /// What a file counts against [`Self::merge_bytes`].
    fn weight(&self, file: &DataFile) -> u64 {
        if self.mode.is_keyed() { file.bytes.max(file.rows * KEYED_ROW_BYTES) } else { file.bytes }
    }
}
