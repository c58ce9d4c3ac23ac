//! Isolation levels: where the records end that a consumer can read.

use std::sync::Arc;

use chronik_log::{Log, LogOffsets, Visibility};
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
        loop {
            let offsets = log.offsets();
            let end = match self {
                Self::ReadUncommitted => Some(offsets.high_watermark),
                Self::ReadCommitted => offsets.last_stable,
            };
            if let Some(end) = end {
                return Ok((end, offsets));
            }
            let (tp, log) = (log.partition(), Arc::clone(log));
            let loaded = core.reader.run(move || log.last_stable_offset()).await;
            loaded.map_err(|error| read_error_code(core, tp, &error.into()))?;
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
