//! Files of a compacted segment, under temporary names until the swap.
//!
//! The log file can be larger than the segments that it replaces, because tombstones get a longer
//! timestamp.

use std::io::IoSlice;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use chronik_env::{DiskFile, Env, OpenMode};
use chronik_types::Offset;

use crate::compaction::rewriter::CompactedBatch;
use crate::compaction::swap::temporary_path;
use crate::config::LogConfig;
use crate::error::DiskError;
use crate::producers::transactions::AbortedTransaction;
use crate::segment::active::{ActiveSegment, SegmentWrite};
use crate::segment::{SEGMENT_SUFFIXES, Segment};
use crate::volume::dirs::remove_file;

/// Writes the files of a compacted segment, under temporary names until the swap.
pub(crate) struct SegmentOutput {
    config: Arc<LogConfig>,
    /// In the order of [`SEGMENT_SUFFIXES`].
    files: [(PathBuf, Arc<dyn DiskFile>); 4],
    segment: ActiveSegment,
    write: SegmentWrite,
    /// Batches are written when this many bytes are complete.
    write_bytes: u64,
}

impl SegmentOutput {
    /// Creates the files. All of them exist even if they stay empty, because recovery replaces the
    /// files of the old segment by them.
    pub(crate) fn create(
        env: &Env,
        dir: &Path,
        base: Offset,
        config: &Arc<LogConfig>,
        write_bytes: u64,
    ) -> Result<Self, DiskError> {
        let create = |suffix| {
            let path = temporary_path(dir, base, suffix);
            // Left by an earlier attempt.
            remove_file(env, &path)?;
            let file = env.disk.open(&path, OpenMode::CREATE_NEW).map_err(DiskError::io(&path))?;
            Ok::<_, DiskError>((path, file))
        };
        let [log, index, time_index, txn_index] = SEGMENT_SUFFIXES;
        let files = [create(log)?, create(index)?, create(time_index)?, create(txn_index)?];
        let mut segment = ActiveSegment::create(base);
        let write = segment.begin_write(true);
        Ok(Self { config: Arc::clone(config), files, segment, write, write_bytes })
    }

    /// Adds the next entry of the transaction index.
    pub(crate) fn add_aborted(&mut self, transaction: &AbortedTransaction) {
        self.segment.add_aborted(&mut self.write, transaction);
    }

    /// Adds the next batch.
    pub(crate) fn add(&mut self, batch: &CompactedBatch) -> Result<(), DiskError> {
        self.segment.add(&mut self.write, &batch.header, &batch.bytes, &self.config);
        if let Some(transaction) = &batch.aborted {
            self.add_aborted(transaction);
        }
        if self.segment.bytes - self.write.log_at >= self.write_bytes {
            self.flush()
        } else {
            Ok(())
        }
    }

    /// Writes the remaining data. Returns the new segment.
    pub(crate) fn finish(&mut self) -> Result<Segment, DiskError> {
        self.segment.finish(&mut self.write);
        self.flush()?;
        Ok(self.segment.segment())
    }

    /// Syncs all files, except for their names.
    pub(crate) fn sync(&self) -> Result<(), DiskError> {
        for (path, file) in &self.files {
            file.sync_data().map_err(DiskError::io(path))?;
            // Consumers near the end of the log need the page cache more.
            file.drop_cache().map_err(DiskError::io(path))?;
        }
        Ok(())
    }

    /// Writes the batches so far.
    pub(crate) fn flush(&mut self) -> Result<(), DiskError> {
        let write = std::mem::replace(&mut self.write, self.segment.begin_write(false));
        let log: Vec<_> = write.log.iter().map(|batch| IoSlice::new(batch)).collect();
        let [index, time, txn] =
            [&write.index, &write.time, &write.txn].map(|bytes| [IoSlice::new(bytes)]);
        let parts = [
            (write.log_at, log.as_slice()),
            (write.index_at, &index),
            (write.time_at, &time),
            (write.txn_at, &txn),
        ];
        for ((path, file), (at, slices)) in self.files.iter().zip(parts) {
            let bytes: usize = slices.iter().map(|slice| slice.len()).sum();
            if bytes > 0 {
                file.write_all_at(slices, at).map_err(DiskError::io(path))?;
                file.start_writeback(at..at + bytes as u64);
            }
        }
        Ok(())
    }
}
