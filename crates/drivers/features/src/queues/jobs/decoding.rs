//! Takes single records out of stored batches.
//!
//! The records after the wanted ones are kept for a moment. Otherwise each job of a large batch would cost the decompression
//! of the whole batch.
//!
//! **Invariant:** a copy outlives the reservation of its decompression, so a large record is copied only for a request whose
//! limit admits it.

use std::collections::BTreeMap;
use std::ops::Range;
use std::sync::Arc;

use bytes::Bytes;
use chronik_protocol::batch::{
    BatchBuilder, BatchError, BatchHeader, HEADER_BYTES, RecordRef, records,
};
use chronik_types::{ErrorCode, Offset};

use crate::queues::Queues;
use crate::queues::driver::ShareDriver;

/// The least that is decoded of a batch at a time.
const DECODED_BYTES_MIN: usize = 128 << 10;
/// The most that a share partition keeps. A request that needs more pays little for each byte anyway.
const KEPT_BYTES_MAX: usize = 256 << 10;
/// An empty header grows from 2 to 32 bytes while its record is copied.
const HEADERS_MAX: usize = 1 << 20;
/// The most that the encoding of a record adds to its key and value, and that of a header to its own.
const RECORD_OVERHEAD_MAX: usize = 40;
const HEADER_OVERHEAD_MAX: usize = 10;
/// The number of large records whose size a share partition keeps.
const LARGE_JOBS_MAX: usize = 256;

/// What an offset has for a request.
pub(super) enum Decoded {
    /// A batch with only this record.
    Job(Bytes),
    /// Compaction has removed the record.
    Removed,
    /// The record needs a limit of this size.
    TooLarge(usize),
}

/// The sizes of records that were too large for a request. Workers repeat their requests while they lack memory, and each
/// would otherwise lock such a record and decompress it.
#[derive(Default)]
pub(crate) struct LargeJobs(BTreeMap<Offset, usize>);

impl LargeJobs {
    pub(super) fn bytes_at(&self, offset: Offset) -> Option<usize> {
        self.0.get(&offset).copied()
    }

    fn insert(&mut self, offset: Offset, bytes: usize) {
        if self.0.len() >= LARGE_JOBS_MAX {
            self.0.pop_first();
        }
        self.0.insert(offset, bytes);
    }
}

/// The records of a part of one batch.
pub(crate) struct DecodedRecords {
    offsets: Range<Offset>,
    /// Each in a batch of its own. Compaction can have removed some.
    records: BTreeMap<Offset, Bytes>,
    bytes: usize,
}

/// The records that a request needs from a batch.
#[derive(Clone, Copy)]
struct DecodeRequest {
    from: Offset,
    end: Offset,
    bytes_max: usize,
    /// The record at `from` can also have this size.
    first_bytes_max: usize,
}

enum DecodeError {
    Batch(BatchError),
    /// The first record needs a limit of this size.
    OverLimit(usize),
    /// No batch has the offset, or a record cannot be copied.
    Unreadable,
}

/// Finds the records of one acquisition.
pub(super) struct Decoder<'a> {
    queues: &'a Queues,
    driver: &'a ShareDriver,
    batches: &'a [Bytes],
    wanted: DecodeRequest,
    current: Option<Arc<DecodedRecords>>,
}

impl<'a> Decoder<'a> {
    /// The request needs no record from `end` on, and no more than `bytes_max`.
    pub fn new(
        queues: &'a Queues,
        driver: &'a ShareDriver,
        batches: &'a [Bytes],
        end: Offset,
        bytes_max: usize,
    ) -> Self {
        let wanted = DecodeRequest { from: Offset::ZERO, end, bytes_max, first_bytes_max: 0 };
        Self { queues, driver, batches, wanted, current: driver.decoded.lock().clone() }
    }

    /// The record at an offset, for a limit of `bytes_max`. The offsets of the calls must ascend.
    pub async fn record_at(
        &mut self,
        offset: Offset,
        bytes_max: usize,
    ) -> Result<Decoded, ErrorCode> {
        let decoded = match self.current.take().filter(|known| known.offsets.contains(&offset)) {
            Some(known) => known,
            None => match self.decode_from(offset, bytes_max).await {
                Ok(decoded) => decoded,
                Err(DecodeError::OverLimit(bytes)) => {
                    self.driver.large_jobs.lock().insert(offset, bytes);
                    return Ok(Decoded::TooLarge(bytes));
                }
                Err(_) => return Err(ErrorCode::CorruptMessage),
            },
        };

        Ok(match self.current.insert(decoded).records.get(&offset) {
            Some(batch) if batch.len() > bytes_max => Decoded::TooLarge(batch.len()),
            Some(batch) => Decoded::Job(batch.clone()),
            None => Decoded::Removed,
        })
    }

    async fn decode_from(
        &mut self,
        from: Offset,
        first_bytes_max: usize,
    ) -> Result<Arc<DecodedRecords>, DecodeError> {
        let (header, batch) = self.batch_with(from).ok_or(DecodeError::Unreadable)?;
        let wanted = DecodeRequest { from, first_bytes_max, ..self.wanted };
        let batch_bytes = batch.len();
        let batch_end = header.next_offset();
        let work = move |limit| decode(&batch, batch_end, wanted, limit);

        let options = &self.queues.core.options;
        let bytes_max = options.decompressed_batch_max_bytes;
        let result = if header.is_compressed() {
            let is_over_limit = |result: &Result<_, _>| matches!(result, Err(DecodeError::Batch(error)) if error.is_over_limit());
            options.decompression.run(batch_bytes, bytes_max, work, is_over_limit).await
        } else {
            work(bytes_max)
        };
        let decoded = Arc::new(result?);

        if decoded.offsets.end > wanted.end && decoded.bytes <= KEPT_BYTES_MAX {
            *self.driver.decoded.lock() = Some(Arc::clone(&decoded));
            self.driver.keep_batches(self.queues);
        }
        Ok(decoded)
    }

    /// Passes over the earlier batches.
    fn batch_with(&mut self, offset: Offset) -> Option<(BatchHeader, Bytes)> {
        loop {
            let (batch, later) = self.batches.split_first()?;
            let header = BatchHeader::of(batch).ok()?;
            if offset < header.next_offset() {
                return Some((header, batch.clone()));
            }
            self.batches = later;
        }
    }
}

/// Decodes at least the offset `wanted.from`.
fn decode(
    batch: &[u8],
    batch_end: Offset,
    wanted: DecodeRequest,
    decompressed_max: usize,
) -> Result<DecodedRecords, DecodeError> {
    let mut decoded =
        DecodedRecords { offsets: wanted.from..batch_end, records: BTreeMap::new(), bytes: 0 };
    let all = records(batch, decompressed_max).map_err(DecodeError::Batch)?;
    for record in &all {
        let record = record.map_err(DecodeError::Batch)?;
        if record.offset < wanted.from {
            continue;
        }

        let is_wanted = record.offset < wanted.end && decoded.bytes < wanted.bytes_max;
        let bytes = batch_bytes_max(&record);
        let is_large = bytes > wanted.bytes_max.max(DECODED_BYTES_MIN);
        if record.offset == wanted.from {
            if is_large && bytes > wanted.first_bytes_max {
                return Err(DecodeError::OverLimit(bytes));
            }
        } else if is_large || (!is_wanted && decoded.bytes >= DECODED_BYTES_MIN) {
            decoded.offsets.end = record.offset;
            break;
        }

        let alone = batch_of(&record).ok_or(DecodeError::Unreadable)?;
        debug_assert!(alone.len() <= bytes, "a limit of the reported size admits the record");
        decoded.bytes += alone.len();
        decoded.records.insert(record.offset, alone);
    }
    Ok(decoded)
}

/// An upper bound for the size of [`batch_of`].
fn batch_bytes_max(record: &RecordRef<'_>) -> usize {
    let length = |part: Option<&[u8]>| part.map_or(0, <[u8]>::len);
    let headers =
        record.headers.map(|header| HEADER_OVERHEAD_MAX + header.key.len() + length(header.value));
    let contents = length(record.key) + length(record.value) + headers.sum::<usize>();
    HEADER_BYTES + RECORD_OVERHEAD_MAX + contents
}

fn batch_of(record: &RecordRef<'_>) -> Option<Bytes> {
    if record.headers.len() > HEADERS_MAX {
        return None;
    }
    let headers = Vec::from_iter(record.headers);
    let mut builder = BatchBuilder::new().base_offset(record.offset);
    builder.append(record.timestamp, record.key, record.value, &headers).ok()?;
    Some(builder.build().ok()?.freeze())
}
