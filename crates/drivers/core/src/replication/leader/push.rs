//! Data messages for a follower: records read from the logs, within the follower's credit.
//!
//! **Copies on this path:** none for records in memory, which are sent from the buffers of the append.
//! Catch-up reads segments into one buffer.
//!
//! **Not here:** the order of the partitions (`chronik_replication::Outbox`).

use std::sync::Arc;

use bytes::Bytes;
use chronik_log::{FetchedBatches, LogRead, ReadError, ReadLimit, Visibility};
use chronik_peer::Message;
use chronik_replication::store::PartitionRecords;
use chronik_replication::{
    DataHeader, PartitionData, PartitionWatermark, PendingSend, StreamKind, ToFollower,
};
use chronik_types::{ErrorCode, Offset};

use crate::Core;
use crate::metrics::racks::TrafficKind;
use crate::partition::Partition;
use crate::reader::Source;
use crate::replication::codec::to_follower;
use crate::replication::leader::follower_session::FollowerSession;
use crate::replication::leader::route::{Route, rack_relation};
use crate::replication::leader::throttles::Allowance;
use crate::replication::log_position::is_far_behind;

/// The maximum size of the records in one message, unless its first batch is larger.
pub(super) const MESSAGE_BYTES: u64 = 1 << 20;
/// The maximum number of partitions in one data message.
const PARTS_MAX: usize = 1_024;
/// The maximum number of partitions in one watermark message.
const WATERMARKS_MAX: usize = 4_096;

/// A data message under construction.
#[derive(Default)]
pub(super) struct DataBuilder {
    pub records: Vec<PartitionRecords>,
    pub bytes: u64,
}

/// The offsets that are sent to a follower with its records.
#[derive(Clone, Copy, PartialEq, Eq)]
struct Watermarks {
    high_watermark: Offset,
    log_start: Offset,
}

impl Watermarks {
    fn of(partition: &Partition) -> Self {
        Self { high_watermark: partition.log.high_watermark(), log_start: partition.log.start() }
    }
}

impl DataBuilder {
    fn add(&mut self, pending: &PendingSend, fetched: FetchedBatches, watermarks: Watermarks) {
        let part = PartitionData {
            tp: pending.tp,
            leader_epoch: pending.leader_epoch,
            subscription: pending.subscription,
            base_offset: fetched.first_offset,
            bytes: u32::try_from(fetched.bytes).unwrap_or(u32::MAX),
            high_watermark: watermarks.high_watermark,
            log_start: watermarks.log_start,
        };
        self.bytes = self.bytes.saturating_add(fetched.bytes as u64);
        self.records.push(PartitionRecords { part, chunks: fetched.chunks });
    }

    fn build(self, core: &Core, session: &FollowerSession) -> Option<Message> {
        if self.records.is_empty() {
            return None;
        }
        let (data, payload) = head_and_payload(self.records);
        Some(direct_data(core, session, data, payload))
    }
}

pub(super) fn head_and_payload(records: Vec<PartitionRecords>) -> (DataHeader, Vec<Bytes>) {
    let data = DataHeader { parts: records.iter().map(|records| records.part).collect() };
    let payload = records.into_iter().flat_map(|records| records.chunks).collect();
    (data, payload)
}

/// A message that has the records as its payload.
pub(super) fn direct_data(
    core: &Core,
    session: &FollowerSession,
    data: DataHeader,
    payload: Vec<Bytes>,
) -> Message {
    let relation = rack_relation(core, session);
    core.metrics.racks.count(TrafficKind::Replication, relation, data.payload_bytes());
    to_follower(&ToFollower::Data(data), payload)
}

/// The next message of the live stream: new records of one or more partitions, from memory.
pub(crate) fn live_data(core: &Core, session: &Arc<FollowerSession>) -> Option<Message> {
    let to_follower = Route::to_follower(core, session);
    let mut message = DataBuilder::default();
    while message.bytes < MESSAGE_BYTES && message.records.len() < PARTS_MAX {
        let Some((pending, credit)) = session.next_send(StreamKind::Live) else { break };
        let Some(partition) = as_leader(core, &pending) else { continue };
        let route = to_follower.of_partition(session, &partition);
        if route == Route::Store {
            switch_stream(session, &pending, &partition, StreamKind::Store);
            continue;
        }

        let Some(allowance) = Allowance::of(core, session, &pending, &partition) else { continue };
        let credit = credit.min(allowance.max_bytes);
        let max_bytes = credit.min(MESSAGE_BYTES.saturating_sub(message.bytes));
        let limit = limit(&partition, max_bytes, message.records.is_empty());
        match partition.log.read(pending.from, limit) {
            Ok(LogRead::Memory(fetched)) if fetched.chunks.is_empty() => {
                if pending.from < limit.end {
                    // The next batch does not fit into this message.
                    session.requeue(&pending);
                    break;
                }
            }
            Ok(LogRead::Memory(fetched)) => {
                allowance.spend(core, session, fetched.bytes as u64);
                if route == Route::DirectForNow {
                    core.replication.store.count_eligible(fetched.bytes as u64);
                    core.replication.store.count_sent_directly(fetched.bytes as u64);
                }
                add_records(session, StreamKind::Live, &pending, &partition, fetched, &mut message);
            }
            Ok(LogRead::Segment(_)) => {
                switch_stream(session, &pending, &partition, StreamKind::CatchUp);
            }
            Err(error) => end_unreadable(session, &pending, &partition, &error),
        }
    }
    message.build(core, session)
}

/// The next message of the catch-up stream: old records of one partition.
pub(crate) async fn catch_up_data(core: &Core, session: &Arc<FollowerSession>) -> Option<Message> {
    loop {
        let (pending, credit) = session.next_send(StreamKind::CatchUp)?;
        let Some(partition) = as_leader(core, &pending) else { continue };
        let Some(allowance) = Allowance::of(core, session, &pending, &partition) else { continue };
        let credit = credit.min(allowance.max_bytes);
        let limit = limit(&partition, credit.min(MESSAGE_BYTES), true);
        let read =
            match core.reader.read(&partition.log, Visibility::Appended, pending.from, limit).await
            {
                Ok((_, Source::Memory)) if !is_far_behind(&partition.log, pending.from) => {
                    switch_stream(session, &pending, &partition, StreamKind::Live);
                    continue;
                }
                read => read.map(|(fetched, _)| fetched),
            };
        match read {
            Ok(fetched) if fetched.chunks.is_empty() => session.requeue(&pending),
            Ok(fetched) => {
                allowance.spend(core, session, fetched.bytes as u64);
                // After a failed download or a slow read, this stream also has records that were meant for the store.
                let route = Route::to_follower(core, session).of_partition(session, &partition);
                if route != Route::Direct {
                    core.replication.store.count_sent_directly(fetched.bytes as u64);
                }

                let mut message = DataBuilder::default();
                add_records(
                    session,
                    StreamKind::CatchUp,
                    &pending,
                    &partition,
                    fetched,
                    &mut message,
                );
                if let Some(message) = message.build(core, session) {
                    return Some(message);
                }
            }
            Err(error) => end_unreadable(session, &pending, &partition, &error),
        }
    }
}

/// The next message of high watermarks and log start offsets that advanced without new records.
pub(crate) fn watermarks(core: &Core, session: &FollowerSession) -> Option<Message> {
    let read = |(tp, subscription)| {
        let partition = core.partitions.opened(tp).filter(|partition| partition.is_leader())?;
        let Watermarks { high_watermark, log_start } = Watermarks::of(&partition);
        Some(PartitionWatermark { tp, subscription, high_watermark, log_start })
    };
    let marked = session.take_watermarks(WATERMARKS_MAX);
    let moved: Vec<_> = marked.into_iter().filter_map(read).collect();
    if moved.is_empty() {
        return None;
    }
    Some(to_follower(&ToFollower::Watermarks(moved), Vec::new()))
}

/// The partition, if this broker still leads it in the leader epoch of the subscription. Otherwise the
/// subscription ends with that epoch.
pub(super) fn as_leader(core: &Core, pending: &PendingSend) -> Option<Arc<Partition>> {
    let partition = core.partitions.opened(pending.tp)?;
    (partition.is_leader() && partition.leader_epoch() == pending.leader_epoch).then_some(partition)
}

pub(super) fn switch_stream(
    session: &FollowerSession,
    pending: &PendingSend,
    partition: &Partition,
    to: StreamKind,
) {
    partition.read_leader(|leader| leader.switch_stream(session, pending, to));
}

pub(super) fn limit(partition: &Partition, max_bytes: u64, at_least_one: bool) -> ReadLimit {
    ReadLimit {
        max_bytes: usize::try_from(max_bytes).unwrap_or(usize::MAX),
        end: partition.log.end(),
        at_least_one,
    }
}

pub(super) fn add_records(
    session: &FollowerSession,
    kind: StreamKind,
    pending: &PendingSend,
    partition: &Partition,
    fetched: FetchedBatches,
    message: &mut DataBuilder,
) {
    // DeleteRecords can move the log start offset into a batch. A follower that starts there needs the whole batch.
    if fetched.first_offset != pending.from && pending.from != partition.log.start() {
        tracing::error!(
            tp = %pending.tp, follower = %session.follower, from = %pending.from,
            found = %fetched.first_offset,
            "follower log does not end at a batch boundary of the leader log"
        );
        end(session, pending, partition, ErrorCode::OffsetOutOfRange);
        return;
    }
    let (bytes, next) = (fetched.bytes as u64, fetched.next_offset);
    let sent = Watermarks::of(partition);
    message.add(pending, fetched, sent);
    session.on_sent(kind, pending, bytes, next, partition.log.end());
    if Watermarks::of(partition) != sent {
        // The watermarks advanced before `on_sent`, which removed the mark.
        session.mark(pending.slot, pending.subscription, false);
    }
}

/// Ends the subscription to one partition whose records cannot be read.
pub(super) fn end_unreadable(
    session: &FollowerSession,
    pending: &PendingSend,
    partition: &Partition,
    error: &ReadError,
) {
    let code = match error {
        // The follower's log ends below the leader's log start offset. The next subscription resets it.
        ReadError::OutOfRange { .. } => ErrorCode::OffsetOutOfRange,
        ReadError::Changed | ReadError::Closed => ErrorCode::NotLeaderOrFollower,
        ReadError::Disk(_) | ReadError::UnreadableBatch { .. } => {
            let follower = session.follower;
            tracing::error!(tp = %pending.tp, %follower, %error, "records could not be read for a follower");
            ErrorCode::KafkaStorageError
        }
    };
    end(session, pending, partition, code);
}

fn end(session: &FollowerSession, pending: &PendingSend, partition: &Partition, code: ErrorCode) {
    session.end(pending.tp, pending.subscription, code);
    partition
        .update_leader(|leader| leader.on_unsubscribed(session.follower, pending.subscription));
}
