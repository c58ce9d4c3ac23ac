//! Maintenance between rounds: retention, merges of small files, the removal of deleted rows, and expiry of snapshots.

use std::collections::BTreeMap;

use chronik_config_keys::TablePartitioning;

use crate::columns::id;
use crate::iceberg::partition_ms;
use crate::names::Namer;
use crate::parquet_file::Stored;
use crate::{Changes, Content, DataFile, Error, NewFile, Result, State, mutations};

/// This many files of one size class are merged. The classes grow by the same factor.
const MERGED_AT_ONCE: usize = 8;
const SMALLEST_CLASS_BYTES: u64 = 1 << 20;
/// The limit of the files of one merge.
const FILES_MAX: usize = 64;
/// A file is rewritten when one of this many rows is deleted, or this long after its first deletion.
const DELETED_MAX: (u64, i64) = (5, 86_400_000);
/// Few records arrive this long after the end of their day or hour.
const LATE_MS: i64 = 3_600_000;
/// A merge joins only files whose newest rows are in the same one of these parts of the retention time.
const RETENTION_PARTS: i64 = 4;

/// The settings and the time.
#[derive(Clone, Copy, Debug)]
pub struct Rules {
    /// The time, in milliseconds since the Unix epoch.
    pub now_ms: i64,
    /// `table.retention.ms`.
    pub retention_ms: i64,
    /// The partitions of the table.
    pub partitioning: TablePartitioning,
    /// The limit of the input of a merge.
    pub merge_bytes: u64,
    /// Whether the remaining files of past days or hours are merged. During a backlog, they would be merged again and again.
    pub finishes_partitions: bool,
}

/// One commit.
pub enum Task {
    /// Needs no data file.
    Commit(Changes),
    /// Replaces data files of one schema and partition, and their delete files, by one file.
    Merge(Vec<(DataFile, Option<DataFile>)>),
}

/// The most urgent task.
#[must_use]
pub fn next(state: &State, rules: &Rules) -> Option<Task> {
    let newest_ms = |file: &DataFile| {
        Some(i64::from_le_bytes(file.highest(id::TIMESTAMP)?.try_into().ok()?) / 1000)
    };
    let is_expired = |file: &&DataFile| {
        rules.retention_ms >= 0
            && newest_ms(file).is_some_and(|ms| rules.now_ms - ms > rules.retention_ms)
    };
    let removed = state.files(Content::Data).filter(is_expired).map(|file| file.name.clone());
    let changes = Changes { removed: removed.collect(), ..Changes::default() };
    if !changes.removed.is_empty() {
        return Some(Task::Commit(changes));
    }
    let owned = |files: &[(&DataFile, Option<&DataFile>)]| {
        Task::Merge(
            files.iter().map(|(data, deletes)| ((*data).clone(), deletes.cloned())).collect(),
        )
    };
    let mut files = state.data_files();
    let is_sparse = |(data, deletes): &&(&DataFile, Option<&DataFile>)| {
        deletes.is_some_and(|deletes| {
            deletes.rows * DELETED_MAX.0 >= data.rows
                || rules.now_ms - deletes.tag().cast_signed() * 1000 > DELETED_MAX.1
        })
    };
    if let Some(sparse) = files.iter().find(is_sparse) {
        return Some(owned(&[*sparse]));
    }
    files.retain(|(data, _)| data.bytes <= rules.merge_bytes / 2);
    files.sort_by_key(|(data, _)| data.bytes);
    let mut groups: BTreeMap<_, Vec<_>> = BTreeMap::new();
    for (data, deletes) in files {
        let end_ms = data
            .partition
            .zip(partition_ms(rules.partitioning))
            .map(|(number, length)| (i64::from(number) + 1) * length);
        let is_finished =
            rules.finishes_partitions && end_ms.is_some_and(|end| end + LATE_MS < rules.now_ms);
        let class = (data.bytes / SMALLEST_CLASS_BYTES).checked_ilog(MERGED_AT_ONCE as u64);
        // Otherwise, each merge would keep old rows for another retention time.
        let length_ms = (rules.retention_ms / RETENTION_PARTS).max(1);
        let age = newest_ms(data)
            .filter(|ms| rules.retention_ms >= 0 && *ms - rules.now_ms < length_ms)
            .map(|ms| ms / length_ms);
        groups
            .entry((data.partition, data.tag(), age, (!is_finished).then_some(class)))
            .or_default()
            .push((data, deletes));
    }
    let due = groups.into_iter().find(|((.., class), files)| {
        files.len() >= if class.is_some() { MERGED_AT_ONCE } else { 2 }
    });
    let Some((_, mut files)) = due else {
        return (state.metadata.expired(rules.now_ms) > 0
            || state.metadata.is_ahead_of(rules.now_ms))
        .then_some(Task::Commit(changes));
    };
    let mut bytes = 0;
    files.truncate(FILES_MAX);
    files.retain(|(data, _)| {
        bytes += data.bytes;
        bytes <= rules.merge_bytes
    });
    Some(owned(&files))
}

/// Carries out [`Task::Merge`]. `inputs` has each data file with its deleted positions.
///
/// # Errors
/// If one of them is damaged.
pub fn merge(
    files: &[(DataFile, Option<DataFile>)],
    mut inputs: Vec<(Stored, Vec<u64>)>,
    namer: &mut Namer,
) -> Result<(NewFile, Changes)> {
    if mutations::merge_ignores_deletes() {
        inputs.iter_mut().for_each(|(_, deleted)| deleted.clear());
    }
    let (first, _) = files.first().ok_or(Error::Malformed)?;
    let merged =
        NewFile::new(Stored::merge(&inputs)?, Content::Data, first.partition, first.tag(), namer);
    let removed = files
        .iter()
        .flat_map(|(data, deletes)| [data].into_iter().chain(deletes))
        .map(|file| file.name.clone());
    let changes =
        Changes { added: vec![merged.file.clone()], removed: removed.collect(), is_rewrite: true };
    Ok((merged, changes))
}
