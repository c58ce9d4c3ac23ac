//! The leader of a partition: compares a position with its log, and reads the committed batches after it.

use std::ops::Range;

use bytes::Bytes;
use chronik_core::Core;
use chronik_core::error::read_error_code;
use chronik_core::partition::Partition;
use chronik_core::reader::isolation::IsolationLevel::ReadCommitted;
use chronik_core::reader::remote;
use chronik_log::{FetchedBatches, ReadError, ReadLimit, Visibility};
use chronik_metadata::record::TablePosition;
use chronik_protocol::batch;
use chronik_table::position::{LogState, Resumption, after_check, after_read, lost_among, resume};
use chronik_types::{ErrorCode, LeaderEpoch, Offset, TopicPartition};

use super::messages::{PartitionRead, PartitionRequest, ReadForTable, Reads};
use crate::committed::committed;
use crate::mutations;

pub(super) async fn read(core: &Core, request: &ReadForTable) -> (Reads, Vec<Bytes>) {
    let mut reads = Vec::new();
    let mut batches = Vec::new();
    let mut left = request.max_bytes as usize;
    for wanted in &request.partitions {
        // A round of the scheduler for each partition would be too slow, and none would stall other tasks.
        tokio::task::coop::consume_budget().await;
        let result = read_partition(core, request, wanted, &mut left).await;
        reads.push(result.map(|(read, own)| {
            batches.extend(own);
            read
        }));
        if request.max_bytes > 0 && left == 0 {
            break;
        }
    }
    (reads, batches)
}

fn result(
    resumed: Resumption,
    wanted: &PartitionRequest,
    next: (i64, i32),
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
        after_check(after_read(before, (from, before.epoch), state), next.0)
    } else {
        after_read(before, next, state)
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

async fn read_partition(
    core: &Core,
    request: &ReadForTable,
    wanted: &PartitionRequest,
    left: &mut usize,
) -> Result<(PartitionRead, Vec<Bytes>), ErrorCode> {
    let image = core.image();
    let replica = core.options.node_id.0;
    let topic = image.topic(request.topic_id).ok_or(ErrorCode::UnknownTopicId)?;
    // On a new disk, the log would be empty. During a restore, it is not complete.
    if !core.is_registered(&image) || image.running_restore().is_some() {
        return Err(ErrorCode::NotLeaderOrFollower);
    }
    if core
        .partitions
        .epoch_without_log(&topic.name, wanted.partition)
        .is_some_and(|own| own >= wanted.leader_epoch)
    {
        let state = LogState { replica, ..LogState::default() };
        return Ok((
            result(resume(wanted.position, &state, request.is_keyed), wanted, (0, -1), &state),
            Vec::new(),
        ));
    }
    let tp = TopicPartition { topic_id: topic.id, partition: wanted.partition };
    let partition = core.partitions.by_id(tp).map_err(|error| error.code)?;
    let log = &partition.log;
    let epoch = LeaderEpoch(wanted.position.map_or(-1, |position| position.epoch));
    // A leader that was replaced would take the records of its successor for a divergence.
    if wanted.leader_epoch.max(epoch) > partition.leader_epoch() {
        return Err(ErrorCode::UnknownLeaderEpoch);
    } else if !partition.is_high_watermark_current() {
        return Err(ErrorCode::OffsetNotAvailable);
    }
    let (stable_end, _) = ReadCommitted.readable_end(core, log).await?;
    let (found, mut epoch_end) = Some(log.end_offset_for_epoch(epoch))
        .filter(|(_, end)| *end >= Offset::ZERO)
        .unwrap_or((epoch, log.end()));
    // The log forgets epochs with their records, although the tier has these.
    if let Some(position) = wanted.position.filter(|_| *left > 0 && epoch >= LeaderEpoch::ZERO)
        && position.offset <= log.start().0
        && epoch < log.epoch_at(log.start())
    {
        let offsets = partition.log_start().0..position.offset;
        epoch_end = end_of_older_epoch(core, &partition, epoch, offsets).await?;
    }
    let state = LogState {
        replica,
        start: partition.log_start().0,
        epoch_end: epoch_end.0,
        lacks_epoch: found < epoch,
        purged_end: log.position().purged.end.0,
        is_restored_in_part: super::is_restored_in_part(&image),
    };
    let mut resumed = resume(wanted.position, &state, request.is_keyed);
    let from = Offset(resumed.from - resumed.unchecked);
    let end = stable_end.min(Offset(wanted.end));
    let mut next = from;
    let mut batches = Vec::new();
    // A partition first gets a position, so that it counts its losses even if no record can be read.
    if let Some(position) = wanted.position.filter(|_| from < end && *left > 0) {
        let mut fetched =
            fetch(core, &partition, from, ReadLimit { max_bytes: *left, end, at_least_one: true })
                .await?;
        if mutations::add_aborted_rows() {
            fetched.aborted.clear();
        }
        (next, batches) = (fetched.next_offset, committed(&fetched)?);
        if resumed.unchecked == 0 {
            // The tier omits placeholders before its first batch. The writer counts the others.
            let first = fetched.chunks.iter().find_map(|chunk| batch::batches(chunk).next()?.ok());
            let omitted = from.0..first.map_or(next, |(header, _)| header.base_offset).0;
            resumed.lost += lost_among(&position, &omitted).cast_signed();
        }
        *left = if next < end { 0 } else { left.saturating_sub(fetched.bytes) };
        if next <= from || log.position().purged.end.0 > state.purged_end.max(from.0) {
            return Err(ErrorCode::OffsetNotAvailable);
        }
    }
    let is_unmoved =
        !resumed.has_diverged && wanted.position.is_some_and(|position| position.offset == next.0);
    let epoch = if is_unmoved { epoch } else { log.epoch_at(Offset(next.0 - 1)) };
    let bytes = batches.iter().map(|bytes| bytes.len() as u64).sum();
    let waiting_bytes = log.bytes_between(next, stable_end);
    // The log can already have the records of another leader.
    if partition.has_ended() {
        return Err(ErrorCode::NotLeaderOrFollower);
    }
    let read = result(resumed, wanted, (next.0, epoch.0), &state);
    Ok((PartitionRead { stable_end: stable_end.0, bytes, waiting_bytes, ..read }, batches))
}

/// The first of these offsets that has a later epoch, or their end.
async fn end_of_older_epoch(
    core: &Core,
    partition: &Partition,
    epoch: LeaderEpoch,
    mut offsets: Range<i64>,
) -> Result<Offset, ErrorCode> {
    // Usually, the last one decides.
    let mut probe = offsets.end - 1;
    while !offsets.is_empty() {
        let limit = ReadLimit { max_bytes: 1, end: partition.log.start(), at_least_one: true };
        let bytes = fetch(core, partition, Offset(probe), limit).await?.chunks.concat();
        let mut headers = batch::batches(&bytes).map_while(Result::ok).map(|(header, _)| header);
        let header = headers.find(|header| header.next_offset().0 > probe);
        if header.ok_or(ErrorCode::OffsetNotAvailable)?.leader_epoch > epoch {
            offsets.end = probe;
        } else {
            offsets.start = probe + 1;
        }
        probe = offsets.start + (offsets.end - offsets.start) / 2;
    }
    Ok(Offset(offsets.end))
}

/// Reads from the log or the tier.
async fn fetch(
    core: &Core,
    partition: &Partition,
    from: Offset,
    limit: ReadLimit,
) -> Result<FetchedBatches, ErrorCode> {
    match core.reader.read(&partition.log, Visibility::Stable, from, limit).await {
        Ok((fetched, _)) => Ok(fetched),
        Err(ReadError::OutOfRange { start, .. }) if from < start => {
            let older =
                remote::locate(partition, from)?.map_err(|_| ErrorCode::OffsetOutOfRange)?;
            Ok(remote::wait_for(|| older.read(from, limit)).await?)
        }
        Err(error) => Err(read_error_code(core, partition.tp, &error)),
    }
}
