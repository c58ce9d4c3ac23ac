//! Erasure of trimmed records that stay on the disk because their segment also has later ones.
//!
//! A segment is rewritten when it has kept deleted records for `segment.ms`. A log whose start advances steadily, as with
//! Kafka Streams, has left the segment by then, so it costs nothing. The waits are in the file `trimmed-logs` of the
//! primary directory, because a node can restart more often than they last.
//!
//! **Invariant:** the file only decides when a segment is rewritten. Without it, each wait begins again.

use std::collections::BTreeMap;
use std::io;
use std::path::PathBuf;
use std::sync::Arc;

use chronik_log::{CompactionError, Log};
use chronik_types::{Backoff, Offset, Timestamp, TopicId, TopicPartition};

use crate::Core;
use crate::node::{cleanup_pause, compaction, versioned_text};

const FILE: &str = "trimmed-logs";

/// Deleted records that a log had on the disk at some time.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct Wait {
    /// The log start offset at that time.
    start: Offset,
    since: Timestamp,
}

type Waits = BTreeMap<TopicPartition, Wait>;

#[derive(Debug, thiserror::Error)]
enum ErasureError {
    #[error("the file {FILE} cannot be used: {0}")]
    File(#[from] io::Error),
    #[error("a segment of {0} cannot be rewritten: {1}")]
    Segment(String, CompactionError),
}

/// Runs until the node stops. A rewrite can take minutes, so it is no part of the rounds of retention.
pub async fn run(core: Arc<Core>) {
    cleanup_pause::ended(&core).await;

    let interval = core.options.retention_check;
    let mut retry =
        core.retry("erase trimmed records from a segment", Backoff::new(interval, interval));
    loop {
        tokio::time::sleep(interval).await;
        retry.record(round(&core).await);
    }
}

/// Notes the logs with deleted records, and rewrites those that have waited long enough.
async fn round(core: &Arc<Core>) -> Result<(), ErasureError> {
    let own = Arc::clone(core);
    let (due, recorded) = chronik_env::blocking(move || find_due(&own)).await?;

    // One log that fails must not keep the records of the others.
    let mut result = recorded.map_err(ErasureError::File);
    for (name, log) in due {
        let erased = compaction::erase(core, log).await;
        result = result.and(erased.map_err(|error| ErasureError::Segment(name, error)));
    }
    result
}

/// A log whose erasure is due, with the name of its partition.
type DueLog = (String, Arc<Log>);

/// Returns the due logs, and whether the file is up to date. Blocks.
fn find_due(core: &Core) -> io::Result<(Vec<DueLog>, io::Result<()>)> {
    let path = core.options.log_dirs.first().map_or_else(PathBuf::new, |dir| dir.join(FILE));
    let stored: Waits = versioned_text::read(&*core.env.disk, &path, parse)?.into_iter().collect();
    let now = core.storage.cleanup_time();

    // A log that retention has not opened yet, or whose directory is offline, keeps its wait.
    let mut waits = stored.clone();
    waits.retain(|tp, _| core.partitions.opened(*tp).is_none() && core.storage.has_log(*tp));
    let mut due = Vec::new();
    for partition in core.partitions.all_open() {
        let log = &partition.log;
        let earlier = stored.get(&partition.tp).copied();
        let Some(wait) = next_wait(earlier, log.erased_end(), log.start(), now) else { continue };
        waits.insert(partition.tp, wait);
        if now.0.saturating_sub(wait.since.0) >= partition.settings().log.segment_ms {
            due.push((format!("{}-{}", partition.topic, partition.tp.partition), Arc::clone(log)));
        }
    }

    if waits == stored {
        return Ok((due, Ok(())));
    }
    let _writing = core.storage.primary().lock_own_files();
    Ok((due, core.env.disk.write_atomically(&path, &format(&waits))))
}

/// The wait of a log that has no records below `erased_end` on the disk.
fn next_wait(
    earlier: Option<Wait>,
    erased_end: Offset,
    start: Offset,
    now: Timestamp,
) -> Option<Wait> {
    let continued = earlier.filter(|earlier| erased_end < earlier.start);
    (erased_end < start).then(|| continued.unwrap_or(Wait { start, since: now }))
}

fn parse(_key: &str, value: &str) -> Option<(TopicPartition, Wait)> {
    let [topic_id, partition, start, since] =
        value.split(' ').collect::<Vec<_>>().try_into().ok()?;
    let tp = TopicPartition {
        topic_id: TopicId(topic_id.parse().ok()?),
        partition: partition.parse().ok()?,
    };
    Some((tp, Wait { start: Offset(start.parse().ok()?), since: Timestamp(since.parse().ok()?) }))
}

fn format(waits: &Waits) -> Vec<u8> {
    versioned_text::format(waits.iter().map(|(tp, wait)| {
        ("log", format!("{} {} {} {}", tp.topic_id.0, tp.partition, wait.start.0, wait.since.0))
    }))
}

#[cfg(test)]
mod tests {
    use chronik_types::Uuid;

    use super::*;

    #[test]
    fn a_wait_lasts_until_the_records_of_its_trim_are_gone() {
        let first = Wait { start: Offset(10), since: Timestamp(1) };
        let next = |erased_end, start| {
            next_wait(Some(first), Offset(erased_end), Offset(start), Timestamp(2))
        };

        assert_eq!(next(0, 10), Some(first));
        assert_eq!(next(9, 500), Some(first));
        assert_eq!(next(10, 10), None);
        // A start that advances steadily leaves each segment before its wait ends.
        assert_eq!(next(400, 500), Some(Wait { start: Offset(500), since: Timestamp(2) }));
    }

    #[test]
    fn the_golden_file_has_each_wait() {
        let tp = TopicPartition { topic_id: TopicId(Uuid([1; 16])), partition: 7 };
        let wait = Wait { start: Offset(10), since: Timestamp(1_800_000_000_000) };
        let bytes = format(&Waits::from([(tp, wait)]));
        chronik_golden::check("node/trimmed-logs-1", "file", &bytes);

        let text = String::from_utf8(bytes).unwrap();
        let (key, value) = text.lines().nth(1).unwrap().split_once('=').unwrap();
        assert_eq!(parse(key, value), Some((tp, wait)));
    }
}
