//! Comparison of the last copied record with the record that the source has at the same offset.
//!
//! Leader epochs do not show every replaced record: a source that was reset to a snapshot of its disks uses the same
//! epochs again. A record is compared instead of a batch, because compaction rewrites batches in each cluster.

use chronik_protocol::batch::{RecordRef, records};
use chronik_types::{Offset, Timestamp, crc32c, crc32c_of_parts};

/// A batch with more bytes after decompression is not compared.
const DECOMPRESSED_BYTES_MAX: usize = 64 << 20;

/// What identifies the last record of a copy.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct LastRecord {
    pub(crate) offset: Offset,
    timestamp: Timestamp,
    key_crc: Option<u32>,
    value_crc: Option<u32>,
    headers_crc: u32,
}

impl LastRecord {
    /// The last record of a batch; `None` if it has none that can be read.
    #[must_use]
    pub fn of_batch(batch: &[u8]) -> Option<Self> {
        let records = records(batch, DECOMPRESSED_BYTES_MAX).ok()?;
        records.iter().flatten().last().map(Self::of)
    }

    fn of(record: RecordRef<'_>) -> Self {
        let mut headers =
            record.headers.flat_map(|header| [header.key, header.value.unwrap_or_default()]);
        Self {
            offset: record.offset,
            timestamp: record.timestamp,
            key_crc: record.key.map(crc32c),
            value_crc: record.value.map(crc32c),
            headers_crc: crc32c_of_parts(&mut headers),
        }
    }

    /// Whether a batch of the source has another record at this offset. A missing record proves nothing, because
    /// compaction can have removed it.
    pub(crate) fn is_replaced_in(self, batch: &[u8]) -> bool {
        let Ok(records) = records(batch, DECOMPRESSED_BYTES_MAX) else { return false };
        let original = records.iter().flatten().find(|record| record.offset == self.offset);
        original.is_some_and(|original| Self::of(original) != self)
    }
}
