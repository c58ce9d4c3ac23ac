//! Isolation levels: where the records end that a consumer can read.

use std::sync::Arc;

use chronik_log::{DiskError, Log, LogOffsets, Visibility};
use chronik_types::{ErrorCode, Offset};

use crate::Core;
use crate::error::read_error_code;
use crate::partition::Partition;
use crate::partition::latch::Latch;
use crate::partition::offset_waiters::AckCondition;

/// The isolation level of a consumer.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum IsolationLevel {
    /// The consumer reads all records below the high watermark.
    ReadUncommitted,
    /// The consumer reads up to the last stable offset, and skips aborted transactions.
    ReadCommitted,
}

impl IsolationLevel {
    /// Decodes the field of a request; `None` if the level is unknown.
    pub fn from_code(code: i8) -> Option<Self> {
        match code {
            0 => Some(Self::ReadUncommitted),
            1 => Some(Self::ReadCommitted),
            _ => None,
        }
    }

    /// The end of the readable records, and the other offsets at the same moment. The last stable offset can
    /// require a read from disk.
    pub async fn readable_end(
        self,
        core: &Core,
        log: &Arc<Log>,
    ) -> Result<(Offset, LogOffsets), ErrorCode> {
        let loaded = self.load_end(core, log).await;
        loaded.map_err(|error| read_error_code(core, log.partition(), &error.into()))
    }

    /// As [`Self::readable_end`], for a fetch. If damage hides the last stable offset, the result is the high watermark:
    /// the log itself then ends each read at the last record that is known to be stable, and fails behind it.
    pub async fn fetch_end(
        self,
        core: &Core,
        log: &Arc<Log>,
    ) -> Result<(Offset, LogOffsets), ErrorCode> {
        match self.load_end(core, log).await {
            Ok(loaded) => Ok(loaded),
            Err(error) if error.damaged_segment().is_some() => {
                let offsets = log.offsets();
                Ok((offsets.last_stable.unwrap_or(offsets.high_watermark), offsets))
            }
            Err(error) => Err(read_error_code(core, log.partition(), &error.into())),
        }
    }

    async fn load_end(
        self,
        core: &Core,
        log: &Arc<Log>,
    ) -> Result<(Offset, LogOffsets), DiskError> {
        loop {
            let offsets = log.offsets();
            let end = match self {
                Self::ReadUncommitted => Some(offsets.high_watermark),
                Self::ReadCommitted => offsets.last_stable,
            };
            if let Some(end) = end {
                return Ok((end, offsets));
            }
            let log = Arc::clone(log);
            core.reader.run(move || log.last_stable_offset()).await?;
        }
    }

    /// Counts `latch` down when the record at `offset` can be read, or the role term of the partition ends.
    pub fn notify_beyond(self, partition: &Partition, offset: Offset, latch: &Arc<Latch>) {
        let beyond = match self {
            Self::ReadUncommitted => AckCondition::Replicated(offset.next()),
            Self::ReadCommitted => AckCondition::Stable(offset.next()),
        };
        if !partition.notify(beyond, latch) {
            latch.count_down();
        }
    }

    /// The records that reads at this level return.
    pub fn visibility(self) -> Visibility {
        match self {
            Self::ReadUncommitted => Visibility::Replicated,
            Self::ReadCommitted => Visibility::Stable,
        }
    }
}
