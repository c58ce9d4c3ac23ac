//! The first half of a round: reads partitions in turn into a batch, until it is full or they have no more records.

use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;

use bytes::Bytes;
use chronik_metadata::record::{TableCommit, TablePosition};
use chronik_protocol::batch::{self, BatchError};
use chronik_table::position::{LogState, after_check, after_read, lost_among, next_read, outdated};
use chronik_table::{Batch, Record};
use chronik_types::{BrokerId, ErrorCode, PartitionId, TopicId};

use super::Tables;
use super::error::WriteError;
use super::messages::{self, PartitionRead, PartitionRequest, ReadForTable};
use super::progress::{PARTITIONS_MAX, ReadPositions};
use crate::registry::validation::RecordCheck;

/// The size of one read.
const READ_BYTES: usize = 2 << 20;
/// A round ends after this multiple of its memory. Otherwise records that compress well would delay its commit for long.
const INPUT_FACTOR: usize = 16;

/// The records that a round has read so far.
pub(super) struct Round {
    pub batch: Batch,
    pub schemas: RecordCheck,
    /// The changed positions.
    pub positions: BTreeMap<PartitionId, TablePosition>,
    pub lost_offsets: u64,
    pub divergences: u64,
    /// The first partition that could not be read.
    pub failure: Option<WriteError>,
    /// The partition at which the next round begins, if this one has not read everything.
    pub stopped_at: Option<PartitionId>,
    /// The batches that are not added yet, by partition.
    pending: VecDeque<(PartitionRead, Bytes)>,
}

/// The partitions with work, by leader, from `first` on. Each has the end of its records in this round.
pub(super) fn plan(
    progress: &ReadPositions,
    first: PartitionId,
) -> VecDeque<(BrokerId, PartitionRequest)> {
    let sources = progress.0.iter().filter_map(|source| Some((source, source.read.ok()?)));
    let due = sources.filter(|(source, read)| {
        read.lag() > 0 || read.has_event() || source.wanted.position.is_none()
    });
    let mut all: VecDeque<_> = due
        .map(|(source, read)| {
            (source.leader, PartitionRequest { end: read.stable_end, ..source.wanted })
        })
        .collect();
    all.rotate_left(all.iter().position(|(_, wanted)| wanted.partition == first).unwrap_or(0));
    all
}

impl Round {
    pub fn new(batch: Batch, schemas: RecordCheck) -> Self {
        let positions = BTreeMap::new();
        let pending = VecDeque::new();
        Self {
            batch,
            schemas,
            positions,
            lost_offsets: 0,
            divergences: 0,
            failure: None,
            stopped_at: None,
            pending,
        }
    }

    /// Reads the partitions of a [`plan`].
    pub async fn read(
        mut self,
        tables: &Tables,
        topic_id: TopicId,
        is_keyed: bool,
        mut plan: VecDeque<(BrokerId, PartitionRequest)>,
    ) -> Result<Self, WriteError> {
        self.stopped_at = plan.get(TableCommit::POSITIONS_MAX).map(|(_, wanted)| wanted.partition);
        plan.truncate(TableCommit::POSITIONS_MAX);
        let max_bytes = READ_BYTES.min(tables.round_bytes() / 16) as u32;
        let mut input_bytes = 0;
        while let Some(&(leader, first)) = plan.front() {
            if self.batch.is_full() || input_bytes >= INPUT_FACTOR * tables.round_bytes() {
                return Ok(Self { stopped_at: Some(first.partition), ..self });
            }
            let count =
                plan.iter().take(PARTITIONS_MAX).take_while(|(own, _)| *own == leader).count();
            let request = ReadForTable {
                topic_id,
                is_keyed,
                max_bytes,
                partitions: plan.iter().take(count).map(|(_, wanted)| *wanted).collect(),
            };
            let (reads, payload) = match messages::read(tables, leader, &request).await {
                Ok((reads, payload)) if !reads.is_empty() => (reads, payload),
                failed => (
                    vec![Err(failed.err().unwrap_or(ErrorCode::RequestTimedOut)); count],
                    Vec::new(),
                ),
            };
            let mut payload = Bytes::from(payload.concat());
            input_bytes += payload.len();
            let mut unfinished = Vec::new();
            for (read, (_, wanted)) in
                reads.into_iter().zip(std::iter::from_fn(|| plan.pop_front()))
            {
                let read = match read.and_then(|read| {
                    if read.bytes <= payload.len() as u64 {
                        Ok(read)
                    } else {
                        Err(ErrorCode::CorruptMessage)
                    }
                }) {
                    Ok(read) => read,
                    Err(code) => {
                        self.failure.get_or_insert(WriteError::Unreadable(wanted.partition, code));
                        continue;
                    }
                };
                let reached = self.positions.get(&wanted.partition).map(next_read);
                if read.is_check && reached.is_some_and(|reached| read.from < reached) {
                    return Err(WriteError::Compacted(wanted.partition));
                }
                if next_read(&read.next) < wanted.end.min(read.stable_end) {
                    unfinished
                        .push((leader, PartitionRequest { position: Some(read.next), ..wanted }));
                }
                self.pending.push_back((read, payload.split_to(read.bytes as usize)));
            }
            // One partition must not keep the others waiting for many rounds.
            plan.extend(unfinished);
            self = self.add_pending(tables).await?;
            if let Some((read, _)) = self.pending.front() {
                return Ok(Self { stopped_at: Some(read.next.partition), ..self });
            }
        }
        Ok(self)
    }

    async fn add_pending(mut self, tables: &Tables) -> Result<Self, WriteError> {
        let options = &tables.core.options;
        let ordinary = tables.round_bytes() / 8;
        let largest = options.decompressed_batch_max_bytes;
        let mut result;
        (result, self) =
            tables.compute(move || (self.add_batches(ordinary.min(largest)), self)).await;
        if matches!(&result, Err(WriteError::BatchTooLarge(_))) {
            (result, self) = Arc::clone(&options.decompression)
                .run_in_background(largest, move || (self.add_batches(largest), self))
                .await;
        }
        result.map(|()| self)
    }

    /// Adds pending batches until the batch of the table is full. It can be repeated after an error in a batch.
    fn add_batches(&mut self, decompressed_bytes_max: usize) -> Result<(), WriteError> {
        while let Some((read, bytes)) = self.pending.front_mut().filter(|_| !self.batch.is_full()) {
            let partition = read.next.partition;
            let invalid = |error: BatchError| {
                if error.is_over_limit() {
                    WriteError::BatchTooLarge(partition)
                } else {
                    WriteError::BadBatch(partition, error)
                }
            };
            let log = LogState {
                replica: read.replica,
                purged_end: read.purged_end,
                ..LogState::default()
            };
            self.lost_offsets += read.lost.cast_unsigned();
            self.divergences += u64::from(read.has_diverged);
            let from = read.from;
            let next = read.next;
            let first = batch::batches(bytes).next().transpose().map_err(invalid)?;
            read.lost = 0;
            read.has_diverged = false;
            let Some((header, whole)) = first else {
                if read.is_check {
                    self.divergences += check_up_to(&mut self.batch, read, next_read(&next));
                }
                self.positions.insert(partition, next);
                self.pending.pop_front();
                continue;
            };
            batch::verify_crc(whole).map_err(invalid)?;
            let records = batch::records(whole, decompressed_bytes_max).map_err(invalid)?;
            let mut end = header.next_offset().0;
            let mut headers = Vec::new();
            for record in &records {
                let record = record.map_err(invalid)?;
                if record.offset.0 < from {
                    continue;
                } else if self.batch.is_full() {
                    end = record.offset.0;
                    break;
                } else if read.is_check {
                    self.divergences += check_up_to(&mut self.batch, read, record.offset.0);
                    read.from += 1;
                    continue;
                }
                headers.clear();
                headers.extend(record.headers.map(|header| (header.key, header.value)));
                let offset = record.offset.0;
                let timestamp = record.timestamp.0;
                let row = Record {
                    partition,
                    offset,
                    timestamp,
                    key: record.key,
                    value: record.value,
                    headers: &headers,
                };
                self.batch.add(&row, &mut self.schemas)?;
            }
            if header.is_placeholder() && !read.is_check {
                self.lost_offsets += lost_among(&next, &(header.base_offset.0.max(from)..end));
            }
            let position = if read.is_check {
                after_check(next, read.from)
            } else {
                after_read(next, (end, header.leader_epoch.0), &log)
            };
            self.positions.insert(partition, position);
            let length = whole.len();
            drop(records);
            drop(bytes.split_to(length));
        }
        Ok(())
    }
}

/// Advances a check over offsets without records. Returns one divergence where it begins to keep rows among given up offsets.
fn check_up_to(batch: &mut Batch, read: &mut PartitionRead, end: i64) -> u64 {
    let TablePosition { offset, given_up_start, given_up_end, .. } = read.next;
    let keeps = (read.from..end.min(offset).min(given_up_end)).contains(&given_up_start);
    for offsets in outdated(&read.next, read.from..end) {
        batch.remove(read.next.partition, offsets);
    }
    read.from = end;
    u64::from(keeps)
}
