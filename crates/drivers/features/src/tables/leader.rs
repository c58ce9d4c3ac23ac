//! The leader of a partition: compares a position with its log, and reads the committed batches after it.

use std::ops::Range;

use bytes::Bytes;
use chronik_core::Core;
use chronik_core::partition::Partition;
use chronik_core::reader::epoch::end_of_older_epoch;
use chronik_core::reader::isolation::IsolationLevel::ReadCommitted;
use chronik_core::reader::remote;
use chronik_log::{ReadLimit, Visibility};
use chronik_metadata::MetadataImage;
use chronik_metadata::record::TablePosition;
use chronik_protocol::batch;
use chronik_table::position::{LogState, Resumption, after_check, after_read, lost_among, resume};
use chronik_types::{ErrorCode, LeaderEpoch, Offset, TopicPartition};

use super::messages::{PartitionRead, PartitionRequest, ReadForTable, Reads};
use crate::committed::committed;
use crate::mutations;

/// The committed batches of one read.
struct CommittedBatches {
    batches: Vec<Bytes>,
    /// The offset after all batches that were read, including markers and aborted ones.
    next: Offset,
    /// The offsets between the start of the read and its first batch.
    omitted: Range<i64>,
}

/// Reads the partitions of a request in their order, until its size limit is reached.
pub(super) async fn read(core: &Core, request: &ReadForTable) -> (Reads, Vec<Bytes>) {
    let mut reads = Vec::new();
    let mut payload = Vec::new();
    let mut bytes_left = request.max_bytes as usize;
    for wanted in &request.partitions {
        // Yielding at each partition would be too slow, and never yielding would stall other tasks.
        tokio::task::coop::consume_budget().await;
        match read_partition(core, request, wanted, &mut bytes_left).await {
            Ok((read, batches)) => {
                reads.push(Ok(read));
                payload.extend(batches);
            }
            Err(code) => reads.push(Err(code)),
        }

        if request.max_bytes > 0 && bytes_left == 0 {
            break;
        }
    }
    (reads, payload)
}

async fn read_partition(
    core: &Core,
    request: &ReadForTable,
    wanted: &PartitionRequest,
    bytes_left: &mut usize,
) -> Result<(PartitionRead, Vec<Bytes>), ErrorCode> {
    let image = core.image();
    let topic = image.topic(request.topic_id).ok_or(ErrorCode::UnknownTopicId)?;
    // On a new disk, the log would be empty. During a restore, it is not complete.
    if !core.is_registered(&image)
        || image.running_restore().is_some()
        || image.is_restoring(topic.id)
    {
        return Err(ErrorCode::NotLeaderOrFollower);
    }

    // An empty partition can have no log yet.
    let epoch_without_log = core.partitions.epoch_without_log(&topic.name, wanted.partition);
    if epoch_without_log.is_some_and(|epoch| epoch >= wanted.leader_epoch) {
        let state = LogState { replica: core.options.node_id.0, ..LogState::default() };
        let resumed = resume(wanted.position, &state, request.is_keyed);
        let read = read_up_to(Offset::ZERO, LeaderEpoch::NONE, resumed, wanted, &state);
        return Ok((read, Vec::new()));
    }

    let tp = TopicPartition { topic_id: topic.id, partition: wanted.partition };
    let partition = core.partitions.by_id(tp).map_err(|error| error.code)?;
    // A leader that was replaced would take the records of its successor for a divergence.
    if wanted.leader_epoch.max(position_epoch(wanted)) > partition.leader_epoch() {
        return Err(ErrorCode::UnknownLeaderEpoch);
    }
    if !partition.is_high_watermark_current() {
        return Err(ErrorCode::OffsetNotAvailable);
    }

    let log = &partition.log;
    let (stable_end, _) = ReadCommitted.readable_end(core, log).await?;
    let wants_records = *bytes_left > 0;
    let state = log_state(core, &image, &partition, wanted, wants_records).await?;
    let mut resumed = resume(wanted.position, &state, request.is_keyed);

    let from = Offset(resumed.from - resumed.unchecked);
    let end = stable_end.min(Offset(wanted.end));
    let mut next = from;
    let mut batches = Vec::new();
    // A partition first gets a position, so that it counts its losses even if no record can be read.
    if let Some(position) = wanted.position
        && from < end
        && wants_records
    {
        let read = read_committed(core, &partition, from..end, &state, bytes_left).await?;
        if resumed.unchecked == 0 {
            // The tier omits placeholders before its first batch. The writer counts the others.
            resumed.lost += lost_among(&position, &read.omitted).cast_signed();
        }
        next = read.next;
        batches = read.batches;
    }

    let is_unmoved =
        !resumed.has_diverged && wanted.position.is_some_and(|position| position.offset == next.0);
    let epoch = if is_unmoved { position_epoch(wanted) } else { log.epoch_at(Offset(next.0 - 1)) };
    let waiting_bytes = log.bytes_between(next, stable_end);
    // This check follows all reads: once the leadership has ended, the log can have the records of another leader.
    if partition.has_ended() {
        return Err(ErrorCode::NotLeaderOrFollower);
    }

    let bytes = batches.iter().map(|bytes| bytes.len() as u64).sum();
    let read = read_up_to(next, epoch, resumed, wanted, &state);
    Ok((PartitionRead { stable_end: stable_end.0, bytes, waiting_bytes, ..read }, batches))
}

/// The leader epoch of the last offset that the table has read.
fn position_epoch(wanted: &PartitionRequest) -> LeaderEpoch {
    wanted.position.map_or(LeaderEpoch::NONE, |position| LeaderEpoch(position.epoch))
}

/// The facts of the log that the position is compared with. Only a request for records reads the tier for them.
async fn log_state(
    core: &Core,
    image: &MetadataImage,
    partition: &Partition,
    wanted: &PartitionRequest,
    wants_records: bool,
) -> Result<LogState, ErrorCode> {
    let log = &partition.log;
    let epoch = position_epoch(wanted);
    let (closest_epoch, closest_end) = log.end_offset_for_epoch(epoch);
    let log_end = log.end();
    let is_end_known = closest_end >= Offset::ZERO;
    let mut epoch_end = if is_end_known { closest_end } else { log_end };

    // The log forgets an epoch when its records leave the disk, but the tier still has them.
    if let Some(position) = wanted.position
        && wants_records
        && epoch >= LeaderEpoch::ZERO
        && position.offset <= log.start().0
        && epoch < log.epoch_at(log.start())
    {
        let offsets = partition.log_start().0..position.offset;
        (_, epoch_end) = end_of_older_epoch(core, partition, epoch, offsets).await?;
    }

    Ok(LogState {
        replica: core.options.node_id.0,
        start: partition.log_start().0,
        epoch_end: epoch_end.0,
        lacks_epoch: is_end_known && closest_epoch < epoch,
        purged_end: log.position().purged.end.0,
        is_restored_in_part: super::is_restored_in_part(image),
    })
}

/// Reads the first batches at these offsets, and subtracts their size from `bytes_left`.
async fn read_committed(
    core: &Core,
    partition: &Partition,
    offsets: Range<Offset>,
    state: &LogState,
    bytes_left: &mut usize,
) -> Result<CommittedBatches, ErrorCode> {
    let Range { start: from, end } = offsets;
    let limit = ReadLimit { max_bytes: *bytes_left, end, at_least_one: true };
    let mut fetched =
        remote::read_and_wait(core, partition, Visibility::Stable, from, limit).await?;
    if mutations::add_aborted_rows() {
        fetched.aborted.clear();
    }
    let batches = committed(&fetched)?;

    // A partition with further records ends the response.
    let next = fetched.next_offset;
    *bytes_left = if next < end { 0 } else { bytes_left.saturating_sub(fetched.bytes) };
    if next <= from {
        return Err(ErrorCode::OffsetNotAvailable);
    }

    // Compaction can have removed unread tombstones since the position was compared with the log.
    if partition.log.position().purged.end.0 > state.purged_end.max(from.0) {
        return Err(ErrorCode::OffsetNotAvailable);
    }

    let first_batch = fetched.chunks.iter().find_map(|chunk| batch::batches(chunk).next()?.ok());
    let first_offset = first_batch.map_or(next, |(header, _)| header.base_offset);
    Ok(CommittedBatches { batches, next, omitted: from.0..first_offset.0 })
}

/// The result of a read that has reached `end`, without sizes and the last stable offset.
/// `epoch` is the leader epoch of the offset before `end`.
fn read_up_to(
    end: Offset,
    epoch: LeaderEpoch,
    resumed: Resumption,
    wanted: &PartitionRequest,
    state: &LogState,
) -> PartitionRead {
    let Resumption { from, lost, has_diverged, has_own_rows, unchecked } = resumed;
    let before = TablePosition {
        partition: wanted.partition,
        has_own_rows,
        ..wanted.position.unwrap_or_default()
    };

    let is_check = unchecked > 0;
    let next = if is_check {
        // A check adds no rows, so the position stays, and only its unchecked offsets become fewer.
        let unmoved = after_read(before, Offset(from), LeaderEpoch(before.epoch), state);
        after_check(unmoved, end.0)
    } else {
        after_read(before, end, epoch, state)
    };

    PartitionRead {
        from: from - unchecked,
        lost,
        has_diverged,
        is_check,
        next,
        purged_end: state.purged_end,
        replica: state.replica,
        stable_end: 0,
        bytes: 0,
        waiting_bytes: 0,
    }
}
