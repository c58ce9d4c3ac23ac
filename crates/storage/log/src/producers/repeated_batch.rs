//! Batches of a transaction that have the sequence numbers of a stored batch.
//!
//! After an abort, librdkafka uses the sequence numbers of its unanswered batches again. If those batches arrive late, they
//! begin the next transaction, and only the records show that its valid batches are no retries. As duplicates they would be
//! acknowledged, and the transaction would commit with the aborted records.
//!
//! **Not here:** the decision about sequence numbers (`producers`).

use std::sync::Arc;

use bytes::Bytes;
use chronik_protocol::batch::{BatchHeader, HEADER_BYTES, RecordRef, records};
use parking_lot::MutexGuard;

use crate::error::{AppendError, ReadError};
use crate::log::{Log, LogState};
use crate::producers::BatchMetadata;
use crate::read::{LogRead, ReadLimit};

/// The limit for decompressing a batch. A larger one counts as the same only if its bytes are.
const DECOMPRESSED_BYTES_MAX: usize = 16 << 20;

/// The last batch of a producer, compared with a new batch that has the same first sequence number.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct LastBatch {
    /// Whether its transaction is open.
    pub is_open: bool,
    /// Whether the new batch has its records.
    pub has_same_records: bool,
}

impl Log {
    /// `None` unless `batch` is transactional, and has the first sequence number of the last batch of its producer. The
    /// result can be outdated at once, so an append checks the sequence numbers again.
    ///
    /// # Errors
    /// If the producer state or the stored batch cannot be read.
    pub fn compare_with_last_batch(
        self: &Arc<Self>,
        header: &BatchHeader,
        batch: &[u8],
    ) -> Result<Option<LastBatch>, AppendError> {
        let state = self.lock_with_producers()?;
        let producers = state.written.as_ref().and_then(|written| written.producers.loaded());
        let Some(producers) = producers else { return Ok(None) };
        let Some(last) = producers.last_batch_like(header) else { return Ok(None) };
        let is_open = producers.is_in_transaction(header.producer_id);
        drop(state);

        let stored = self.read_batch(&last)?;
        let has_same_records = stored.is_some_and(|stored| has_same_records(&stored, batch));
        Ok(Some(LastBatch { is_open, has_same_records }))
    }

    /// Checks a batch of a client that uses sequence numbers again. Its application can produce the first aborted batch
    /// again, but not the later ones, which would then stay in its transaction. Nothing tells that from a retry.
    ///
    /// # Errors
    /// If the transaction must fail for this reason, or the producer state cannot be read.
    pub fn check_reused_sequence(&self, header: &BatchHeader) -> Result<(), AppendError> {
        let state = self.lock_with_producers()?;
        let producers = state.written.as_ref().and_then(|written| written.producers.loaded());
        if producers.is_some_and(|producers| producers.precedes_suspect_batches(header)) {
            return Err(AppendError::SequenceOfEndedTransaction {
                producer_id: header.producer_id.0,
                found: header.base_sequence,
            });
        }
        Ok(())
    }

    /// Whether the open transaction has a batch with the sequence numbers and the records of `batch`. The log is unlocked
    /// while that batch is read, and the answer holds for the returned state.
    pub(crate) fn compare_with_stored<'l>(
        self: &'l Arc<Self>,
        mut state: MutexGuard<'l, LogState>,
        header: &BatchHeader,
        batch: &[u8],
    ) -> Result<(MutexGuard<'l, LogState>, bool), AppendError> {
        while let Some(stored) = state.original_of(header) {
            drop(state);
            let original = self.read_batch(&stored)?;
            let is_same = original.is_some_and(|original| has_same_records(&original, batch));
            state = self.lock_with_producers()?;

            if state.original_of(header) == Some(stored) {
                return Ok((state, is_same));
            }
        }
        Ok((state, false))
    }

    /// `None` if the batch was deleted.
    fn read_batch(self: &Arc<Self>, stored: &BatchMetadata) -> Result<Option<Bytes>, AppendError> {
        let limit = ReadLimit { max_bytes: 0, end: stored.last_offset.next(), at_least_one: true };
        let fetched = self.read(stored.base_offset(), limit).and_then(|read| match read {
            LogRead::Memory(fetched) => Ok(fetched),
            LogRead::Segment(read) => read.run(),
        });

        match fetched {
            Ok(fetched) => Ok(fetched.chunks.into_iter().next()),
            Err(ReadError::OutOfRange { .. }) => Ok(None),
            Err(ReadError::Disk(error)) => Err(error.into()),
            // Clients retry after this error.
            Err(ReadError::Closed | ReadError::Changed | ReadError::UnreadableBatch { .. }) => {
                Err(AppendError::Closed)
            }
        }
    }
}

impl LogState {
    fn original_of(&self, header: &BatchHeader) -> Option<BatchMetadata> {
        self.written.as_ref()?.producers.loaded()?.original_of(header)
    }
}

/// Ignores the times, which kafkajs sets again for a retry.
fn has_same_records(original: &[u8], batch: &[u8]) -> bool {
    if original.get(HEADER_BYTES..) == batch.get(HEADER_BYTES..) {
        return true;
    }

    let decompress = |bytes| records(bytes, DECOMPRESSED_BYTES_MAX);
    let (Ok(original), Ok(batch)) = (decompress(original), decompress(batch)) else { return false };
    let (mut original, mut batch) = (original.iter(), batch.iter());
    loop {
        match (original.next(), batch.next()) {
            (None, None) => return true,
            (Some(Ok(one)), Some(Ok(other))) if has_same_content(&one, &other) => {}
            _ => return false,
        }
    }
}

fn has_same_content<'r>(one: &RecordRef<'r>, other: &RecordRef<'r>) -> bool {
    one.key == other.key && one.value == other.value && one.headers.eq(other.headers)
}
