//! Takes single records out of stored batches.
//!
//! The records after the wanted ones are kept for a moment. Otherwise each job of a large batch would cost the decompression
//! of the whole batch.

use std::collections::BTreeMap;
use std::ops::Range;
use std::sync::Arc;

use bytes::Bytes;
use chronik_protocol::batch::{BatchBuilder, BatchError, BatchHeader, RecordRef, records};
use chronik_types::{ErrorCode, Offset};

use crate::queues::Queues;
use crate::queues::driver::ShareDriver;

/// The least that is decoded of a batch at a time.
const DECODED_BYTES_MIN: usize = 128 << 10;
/// The most that a share partition keeps. A request that needs more pays little for each byte anyway.
const KEPT_BYTES_MAX: usize = 256 << 10;
/// An empty header grows from 2 to 32 bytes while its record is copied.
const HEADERS_MAX: usize = 1 << 20;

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
}

enum DecodeError {
    Batch(BatchError),
    /// A record cannot be copied.
    TooLarge,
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
        let wanted = DecodeRequest { from: Offset::ZERO, end, bytes_max };
        Self { queues, driver, batches, wanted, current: driver.decoded.lock().clone() }
    }

    /// A batch with only this record; `None` if compaction has removed it. The offsets of the calls must ascend.
    pub async fn record_at(&mut self, offset: Offset) -> Result<Option<Bytes>, ErrorCode> {
        let decoded = match self.current.take().filter(|known| known.offsets.contains(&offset)) {
            Some(known) => known,
            None => self.decode_from(offset).await?,
        };
        Ok(self.current.insert(decoded).records.get(&offset).cloned())
    }

    async fn decode_from(&mut self, from: Offset) -> Result<Arc<DecodedRecords>, ErrorCode> {
        let (header, batch) = self.batch_with(from).ok_or(ErrorCode::CorruptMessage)?;
        let wanted = DecodeRequest { from, ..self.wanted };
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
        let decoded = Arc::new(result.map_err(|_| ErrorCode::CorruptMessage)?);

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
        if !is_wanted && decoded.bytes >= DECODED_BYTES_MIN {
            decoded.offsets.end = record.offset;
            break;
        }
        let alone = batch_of(&record).ok_or(DecodeError::TooLarge)?;
        decoded.bytes += alone.len();
        decoded.records.insert(record.offset, alone);
    }
    Ok(decoded)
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
