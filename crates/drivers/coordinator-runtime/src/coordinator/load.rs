//! Shard loading: replays the log of the partition.

use std::time::Duration;

use bytes::Bytes;
use chronik_coordinator::{Phase, ReplayError, Shard};
use chronik_log::{ReadError, ReadLimit, Visibility};
use chronik_protocol::batch::{
    self, BatchError, BatchRecords, EndTransactionMarker, TransactionResult,
};
use chronik_types::Offset;

use crate::Coordinators;
use crate::coordinator::ExecuteActions;
use crate::coordinator::shard_driver::ShardDriver;

/// The maximum wait of a request for the load. After it, the response is COORDINATOR_LOAD_IN_PROGRESS.
const LOAD_WAIT_TIMEOUT: Duration = Duration::from_millis(200);
/// The wait after a failed load.
pub(super) const RETRY_DELAY: Duration = Duration::from_secs(1);
/// The maximum size of one read.
const READ_BYTES: usize = 1 << 20;
/// The maximum decompressed size of a batch: the highest value of `memory.decompressed.batch.max.bytes`, so that a shard
/// loads after a change of that key.
const DECOMPRESSED_BYTES_MAX: usize = i32::MAX as usize;

/// The reason why a shard was not loaded.
#[derive(Debug, thiserror::Error)]
pub(super) enum LoadError {
    #[error(transparent)]
    Read(#[from] ReadError),
    #[error(transparent)]
    Batch(#[from] BatchError),
    #[error("no records at offset {offset}, before the end {end}")]
    MissingRecords { offset: Offset, end: Offset },
    #[error("another broker leads the partition")]
    Resigned,
    #[error("record without a key")]
    MissingKey,
    #[error("offset {offset}: {error}")]
    Replay { offset: Offset, error: ReplayError },
}

impl<S: ExecuteActions> ShardDriver<S> {
    /// Waits until the shard is loaded, but not longer than [`LOAD_WAIT_TIMEOUT`]. Returns whether it is.
    pub async fn wait_for_load(&self, runtime: &Coordinators) -> bool {
        let mut is_loaded = self.is_loaded.subscribe();
        if *is_loaded.borrow_and_update() {
            return true;
        }

        let deadline = runtime.core.after(LOAD_WAIT_TIMEOUT);
        let loaded = async {
            // Cannot fail, because `self` has the sender.
            let _ = is_loaded.wait_for(|is_loaded| *is_loaded).await;
        };
        runtime.core.until(deadline, loaded).await;
        *self.is_loaded.borrow()
    }
}

/// Replays the log. The shard is locked only while it applies records, so that it can reject requests in
/// between.
pub(super) async fn replay_log<S: ExecuteActions>(
    runtime: &Coordinators,
    driver: &ShardDriver<S>,
) -> Result<(), LoadError> {
    let log = &driver.partition.log;
    // Without the hold, compaction could remove the tombstone of a value that has already been
    // replayed, and the deleted value would return.
    let _hold = log.hold_purges();

    let mut offset = log.start();
    let end = log.end();
    driver.state.lock().await.appended_end = end;

    while offset < end {
        let limit = ReadLimit { max_bytes: READ_BYTES, end, at_least_one: true };
        let (fetched, _) =
            runtime.core.reader.read(log, Visibility::Appended, offset, limit).await?;
        if fetched.next_offset <= offset {
            return Err(LoadError::MissingRecords { offset, end });
        }

        for chunk in &fetched.chunks {
            for item in batch::batches(chunk) {
                let (header, bytes) = item?;
                let records = match header.is_compressed() {
                    true => decompress(runtime, chunk.slice_ref(bytes)).await?,
                    false => batch::records(bytes, 0)?,
                };

                let mut state = driver.state.lock().await;
                if state.shard.phase() != Phase::Loading {
                    return Err(LoadError::Resigned);
                }
                match header.attributes.is_control() {
                    true => replay_marker(&mut state.shard, &records)?,
                    false => replay_records(&mut state.shard, &records)?,
                }
            }
        }
        offset = fetched.next_offset;
    }

    let ended = driver.state.lock().await.shard.end_replay();
    ended.map_err(|(offset, error)| LoadError::Replay { offset, error })
}

async fn decompress(
    runtime: &Coordinators,
    bytes: Bytes,
) -> Result<BatchRecords<'static>, BatchError> {
    let length = bytes.len();
    let work = move |limit| batch::records(&bytes, limit).map(BatchRecords::into_owned);
    let is_over_limit =
        |result: &Result<_, _>| result.as_ref().is_err_and(BatchError::is_over_limit);
    runtime
        .core
        .options
        .decompression
        .run(length, DECOMPRESSED_BYTES_MAX, work, is_over_limit)
        .await
}

fn replay_records<S: Shard>(shard: &mut S, records: &BatchRecords<'_>) -> Result<(), LoadError> {
    let header = records.header();
    let producer = header.attributes.is_transactional().then_some(header.producer_id);
    for record in records.iter() {
        let record = record?;
        let key = record.key.ok_or(LoadError::MissingKey)?;
        let value = record.value.map(Bytes::copy_from_slice);

        match shard.replay(record.offset, producer, key, value.as_ref()) {
            Ok(()) => {}
            // The record was written by a later version.
            Err(error @ ReplayError::UnknownType { .. }) => {
                let offset = record.offset;
                tracing::info!(topic = S::TOPIC, %offset, %error, "coordinator record skipped");
            }
            Err(error) => return Err(LoadError::Replay { offset: record.offset, error }),
        }
    }
    Ok(())
}

fn replay_marker<S: Shard>(shard: &mut S, records: &BatchRecords<'_>) -> Result<(), LoadError> {
    let header = records.header();
    for record in records.iter() {
        let record = record?;
        let parts = record.key.zip(record.value);
        let marker = parts.and_then(|(key, value)| EndTransactionMarker::parse(key, value));
        if let Some(marker) = marker {
            shard.end_transaction(header.producer_id, marker.result == TransactionResult::Commit);
        }
    }
    Ok(())
}
