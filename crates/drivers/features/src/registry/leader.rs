//! The leader of `_schemas`: reads of committed batches, and conditional appends.

use std::sync::Arc;

use bytes::Bytes;
use chronik_core::Core;
use chronik_core::control::kind;
use chronik_core::error::read_error_code;
use chronik_core::leader_append::{Confirmation, LeaderAppend, Target};
use chronik_core::partition::Partition;
use chronik_core::partition::latch::Latch;
use chronik_core::reader::isolation::IsolationLevel::ReadCommitted;
use chronik_log::{AppendOrigin, Log, ReadLimit, Visibility};
use chronik_types::internal_topics::SCHEMAS;
use chronik_types::{ErrorCode, LeaderEpoch, Offset, TopicId, TopicPartition};

use super::messages::{LogPrefix, OTHER_RECORDS, ReadSchemas, SchemaBatches, WAIT_MAX};
use crate::committed::committed;
use crate::mutations;
use crate::registry::Registry;

fn led_partition(core: &Core, topic_id: TopicId) -> Result<Arc<Partition>, ErrorCode> {
    if !core.is_registered(&core.committed.borrow().image) {
        // On a new disk, the log would be empty.
        return Err(ErrorCode::NotLeaderOrFollower);
    }
    let partition = core.partitions.by_id(TopicPartition { topic_id, partition: 0 });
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
    let partition = led_partition(&registry.core, after.topic_id)?;
    let log = &partition.log;
    let leader_epoch = partition.leader_epoch();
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
    let (committed, end) = if from < stable_end && max_bytes > 0 && !is_diverged {
        let max_bytes = usize::try_from(max_bytes).unwrap_or(usize::MAX);
        let limit = ReadLimit { max_bytes, end: stable_end, at_least_one: true };
        committed_batches(registry, log, from, limit).await?
    } else {
        (Bytes::new(), from)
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

    let state = SchemaBatches {
        read,
        leader_epoch,
        log_start: position.start,
        log_end: position.end,
        stable_end,
        is_current,
        purged_end: position.purged.end,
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
    let (mut fetched, _) =
        fetched.map_err(|error| read_error_code(&registry.core, log.partition(), &error))?;
    if fetched.next_offset <= from {
        return Err(ErrorCode::OffsetNotAvailable);
    }

    if mutations::apply_aborted_schemas() {
        fetched.aborted.clear();
    }
    Ok((committed(&fetched)?.concat().into(), fetched.next_offset))
}

/// Appends a batch directly after a prefix.
pub(super) const APPEND: LeaderAppend<LogPrefix> = LeaderAppend {
    kind: kind::APPEND_SCHEMAS,
    timeout: WAIT_MAX,
    confirmation: |_| Confirmation::Replicated,
    target,
};

fn target(core: &Core, after: &LogPrefix) -> Target {
    let partition = led_partition(core, after.topic_id)?;
    if !partition.settings().config.schema_registry_managed {
        return Err(ErrorCode::PolicyViolation);
    }

    let origin = match mutations::append_schemas_without_condition() {
        true => AppendOrigin::Client,
        false => AppendOrigin::Conditional { end: after.end, last_epoch: after.last_epoch },
    };
    Ok((partition, origin))
}
