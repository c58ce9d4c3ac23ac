//! The leader of `_schemas`: reads of committed batches, and conditional appends.

use std::sync::Arc;

use bytes::{Bytes, BytesMut};
use chronik_log::{AbortedTransaction, AppendOrigin, Log, ReadLimit, Visibility};
use chronik_protocol::batch::{BatchHeader, batches};
use chronik_protocol::validate::{BatchRules, validate_batch};
use chronik_types::internal_topics::SCHEMAS;
use chronik_types::{ErrorCode, LeaderEpoch, Offset, TopicId, TopicPartition};

use super::messages::{LogPrefix, OTHER_RECORDS, ReadSchemas, SchemaBatches, WAIT_MAX};
use crate::error::{RequestError, read_error_code};
use crate::mutations;
use crate::partition::Partition;
use crate::partition::latch::Latch;
use crate::reader::isolation::IsolationLevel::ReadCommitted;
use crate::schema_registry::Registry;

fn led_partition(registry: &Registry, topic_id: TopicId) -> Result<Arc<Partition>, ErrorCode> {
    if !registry.core.is_registered(&registry.core.committed.borrow().image) {
        // On a new disk, the log would be empty.
        return Err(ErrorCode::NotLeaderOrFollower);
    }
    let partition = registry.core.partitions.by_id(TopicPartition { topic_id, partition: 0 });
    let partition = partition.map_err(|error| error.code)?;
    if *partition.topic == *SCHEMAS { Ok(partition) } else { Err(ErrorCode::UnknownTopicId) }
}

/// The leader epoch of the offset before `end`.
fn epoch_before(log: &Log, end: Offset) -> LeaderEpoch {
    let started = log.epoch_starts().into_iter().rfind(|(_, start)| *start < end);
    started.map_or(LeaderEpoch::NONE, |(epoch, _)| epoch)
}

/// The stable batches after a prefix, without markers and aborted batches.
pub(super) async fn read(
    registry: &Registry,
    request: ReadSchemas,
) -> Result<(SchemaBatches, Bytes), ErrorCode> {
    let ReadSchemas { after, max_bytes, waits, .. } = request;
    let partition = led_partition(registry, after.topic_id)?;
    let (log, leader_epoch) = (&partition.log, partition.leader_epoch());
    if request.leader_epoch > leader_epoch {
        return Err(ErrorCode::UnknownLeaderEpoch);
    }
    let is_diverged = after.end > log.end()
        || (after.end > log.start() && epoch_before(log, after.end) != after.last_epoch);
    if waits
        && !is_diverged
        && ReadCommitted.readable_end(&registry.core, log).await?.0 <= after.end
    {
        let latch = Arc::new(Latch::new(1));
        ReadCommitted.notify_beyond(&partition, after.end, &latch);
        registry.core.until(registry.core.after(WAIT_MAX), latch.opened()).await;
    }
    let is_current = partition.is_high_watermark_current();
    let (stable_end, _) = ReadCommitted.readable_end(&registry.core, log).await?;
    let from = after.end.max(log.start());
    let (committed, end) = match from < stable_end && max_bytes > 0 && !is_diverged {
        true => {
            let max_bytes = usize::try_from(max_bytes).unwrap_or(usize::MAX);
            let limit = ReadLimit { max_bytes, end: stable_end, at_least_one: true };
            committed_batches(registry, log, from, limit).await?
        }
        false => (Bytes::new(), from),
    };
    let read = LogPrefix { end, last_epoch: epoch_before(log, end), ..after };
    // After the read, so that it includes each removal that has affected the batches.
    let position = log.position();
    if partition.has_ended() {
        // The log can already have the records of another leader.
        return Err(ErrorCode::NotLeaderOrFollower);
    }
    if is_diverged {
        return Err(OTHER_RECORDS);
    }
    let (log_start, log_end, purged_end) = (position.start, position.end, position.purged.end);
    let state = SchemaBatches {
        read,
        leader_epoch,
        log_start,
        log_end,
        stable_end,
        is_current,
        purged_end,
    };
    Ok((state, committed))
}

/// The batches with committed records, and the offset of the next read.
async fn committed_batches(
    registry: &Registry,
    log: &Arc<Log>,
    from: Offset,
    limit: ReadLimit,
) -> Result<(Bytes, Offset), ErrorCode> {
    let fetched = registry.core.reader.read(log, Visibility::Stable, from, limit).await;
    let (fetched, _) =
        fetched.map_err(|error| read_error_code(&registry.core, log.partition(), &error))?;
    if fetched.next_offset <= from {
        return Err(ErrorCode::OffsetNotAvailable);
    }
    let mut committed = Vec::with_capacity(fetched.bytes);
    for batch in fetched.chunks.iter().flat_map(|chunk| batches(chunk)) {
        let (header, bytes) = batch.map_err(|_| ErrorCode::CorruptMessage)?;
        if !header.attributes.is_control() && !is_aborted(&header, &fetched.aborted) {
            committed.extend_from_slice(bytes);
        }
    }
    Ok((committed.into(), fetched.next_offset))
}

fn is_aborted(header: &BatchHeader, aborted: &[AbortedTransaction]) -> bool {
    let contains = |transaction: &AbortedTransaction| {
        transaction.producer_id == header.producer_id
            && (transaction.first_offset..transaction.last_offset).contains(&header.base_offset)
    };
    header.attributes.is_transactional()
        && aborted.iter().any(contains)
        && !mutations::apply_aborted_schemas()
}

/// Appends a batch directly after a prefix, as with `acks=all`.
pub(super) async fn append(
    registry: &Registry,
    after: LogPrefix,
    batch: &[u8],
) -> Result<(), ErrorCode> {
    let partition = led_partition(registry, after.topic_id)?;
    let settings = partition.settings();
    if !settings.config.schema_registry_managed {
        return Err(ErrorCode::PolicyViolation);
    }
    if partition.is_under_min_isr() {
        return Err(ErrorCode::NotEnoughReplicas);
    }
    // The time of the records is that of another node, whose clock can differ.
    let rules = settings.rules(registry.core.env.clock.wall(), i16::MAX);
    let rules = BatchRules { before_max_ms: i64::MAX, after_max_ms: i64::MAX, ..rules };
    let valid = validate_batch(BytesMut::from(batch), &rules).map_err(|invalid| invalid.error)?;
    let deadline = registry.core.after(WAIT_MAX);
    let permit = registry.core.admit_client(valid.batch.len(), deadline).await;
    let mut permit = permit.map_err(|error| RequestError::from(error).code)?;
    let origin = match mutations::append_schemas_without_condition() {
        true => AppendOrigin::Client,
        false => AppendOrigin::Conditional { end: after.end, last_epoch: after.last_epoch },
    };
    let appended = partition.append(&mut permit, valid, origin).map_err(|error| error.code)?;
    drop(permit);
    registry.core.until_replicated(&partition, appended.last_offset.next(), deadline).await
}
