//! Size and data directory of a log, for DescribeLogDirs, and the size of a part of it.

use std::path::PathBuf;
use std::sync::Arc;

use chronik_journal::JournalRecord;
use chronik_types::{Offset, TopicPartition};

use crate::log::Log;
use crate::volume::Volume;
use crate::volume::dirs::dir_name;

/// The size and the data directory of one log.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct LogSize {
    /// Bytes of batches. For a log that is not open, only the batches in segments.
    pub bytes: u64,
    /// The data directory; `None` if it is offline, or if the partition has neither a log nor a request for a move.
    pub log_dir: Option<PathBuf>,
    /// The copy of a log that moves to another data directory.
    pub future: Option<FutureLog>,
}

/// The incomplete copy of a log in another data directory.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct FutureLog {
    /// The data directory.
    pub log_dir: PathBuf,
    /// Bytes of batches that have been copied.
    pub bytes: u64,
    /// The number of offsets in segments that have not been copied completely.
    pub offset_lag: i64,
}

impl Log {
    /// The approximate size of the batches in `[from, end)`. A part of a segment counts in proportion to its offsets.
    #[must_use]
    pub fn bytes_between(&self, from: Offset, end: Offset) -> u64 {
        let state = self.lock();
        let (from, end) = (from.max(state.offsets.start()), end.min(state.offsets.end()));
        let Some(written) = state.written.as_ref().filter(|_| from < end) else { return 0 };
        let (segments, flushed_end) = (written.segments.from(from), written.segments.end());
        let ends = segments.iter().skip(1).map(|segment| segment.base).chain([flushed_end]);
        let flushed = segments.iter().zip(ends).map(|(segment, next)| {
            let part = u128::try_from(next.min(end).since(segment.base.max(from))).unwrap_or(0);
            let whole = u128::try_from(next.since(segment.base)).unwrap_or(0).max(1);
            (u128::from(segment.bytes) * part).div_ceil(whole) as u64
        });
        let unflushed =
            if end > flushed_end { written.tail.bytes(from.max(flushed_end), end) } else { 0 };
        flushed.sum::<u64>() + unflushed as u64
    }
}

impl Volume {
    /// The size of the log of `partition`. Blocks: reads a directory if the log is not open.
    #[must_use]
    pub fn log_size(&self, partition: TopicPartition, topic: &str) -> LogSize {
        self.size_with_move(partition, topic, self)
    }

    /// The same with the request that `target` has.
    pub(crate) fn size_with_move(
        &self,
        partition: TopicPartition,
        topic: &str,
        target: &Self,
    ) -> LogSize {
        let name = dir_name(topic, partition.partition);
        let dir = self.shared.dirs.find(&name);
        let pending = target.shared.dirs.moves.lock().get(&name).cloned();
        let log_dir = dir.as_ref().and_then(|dir| dir.parent().map(PathBuf::from));
        let dirs = self.dirs();
        let requested =
            || pending.as_ref().map(|pending| &pending.target).filter(|dir| dirs.contains(dir));
        // A log without a directory will not get it in a cordoned one.
        let uncordoned = || self.shared.dirs.uncordoned().into_iter().next();
        let log_dir = log_dir
            .or_else(|| requested().cloned())
            .or_else(|| self.shared.dirs.planned(&name))
            .or_else(uncordoned)
            .or_else(|| dirs.first().cloned());
        let log = self.log(partition);
        let pending = pending.filter(|pending| Some(&pending.target) != log_dir.as_ref());
        let future = pending.map(|pending| {
            let lag = |log: &Arc<Log>| log.end().since(pending.copied_end.max(log.start()));
            let offset_lag = log.as_ref().map_or(0, lag).max(0);
            FutureLog { log_dir: pending.target, bytes: pending.copied_bytes, offset_lag }
        });
        let on_disk = || {
            let files =
                dir.and_then(|dir| self.shared.env.disk.read_dir(&dir).ok()).unwrap_or_default();
            let segments = files.iter().filter(|file| file.name.ends_with(".log"));
            segments.map(|file| file.len).sum::<u64>() + self.recovered_bytes(partition)
        };
        LogSize { bytes: log.map_or_else(on_disk, |log| log.size_bytes()), log_dir, future }
    }

    /// The size of the batches that are only in the journal, for a log that this run has not opened.
    fn recovered_bytes(&self, partition: TopicPartition) -> u64 {
        let registry = self.shared.registry.read();
        let Some((_, recovered)) = registry.unopened.get(&partition) else { return 0 };
        let sizes = recovered.records.iter().map(|(_, record)| match record {
            JournalRecord::Append { batch, .. } => batch.len() as u64,
            _ => 0,
        });
        sizes.sum()
    }
}
