//! The first half of a round: reads partitions in turn into a batch, until it is full or they have no more records.

use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;

use bytes::Bytes;
use chronik_metadata::record::{TableCommit, TablePosition};
use chronik_protocol::batch::{self, BatchError, BatchRecords};
use chronik_table::position::{LogState, after_check, after_read, lost_among, next_read, outdated};
use chronik_table::{Batch, Record};
use chronik_types::{BrokerId, ErrorCode, Offset, PartitionId, TopicId};

use super::Tables;
use super::error::WriteError;
use super::messages::{self, PartitionRead, PartitionRequest, ReadForTable, Reads};
use super::progress::{PARTITIONS_MAX, ReadPositions};
use crate::registry::validation::RecordCheck;

/// The size of one read.
const READ_BYTES: usize = 2 << 20;
/// One read takes at most the memory of a round divided by this number.
const READ_DIVISOR: usize = 16;
/// A decompressed record batch takes at most the memory of a round divided by this number.
const DECOMPRESSION_DIVISOR: usize = 8;
/// A round ends after this multiple of its memory. Otherwise records that compress well would delay its commit for long.
const INPUT_FACTOR: usize = 16;

/// The records that a round has read so far.
pub(super) struct Round {
    /// The rows for the table. The batches of a log are called record batches here.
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
    pending: VecDeque<PendingRead>,
}

/// The response for one partition, with the record batches that are not added yet.
struct PendingRead {
    read: PartitionRead,
    record_batches: Bytes,
}

/// A partition that a round has yet to read.
#[derive(Clone, Copy)]
pub(super) struct PlannedRead {
    leader: BrokerId,
    pub wanted: PartitionRequest,
}

/// The partitions with work, by leader, from `first` on. Each has the end of its records in this round.
pub(super) fn plan(progress: &ReadPositions, first: PartitionId) -> VecDeque<PlannedRead> {
    let mut plan = VecDeque::new();
    for source in &progress.0 {
        let Ok(read) = source.read else { continue };
        if read.lag() > 0 || read.has_event() || source.wanted.position.is_none() {
            let wanted = PartitionRequest { end: read.stable_end, ..source.wanted };
            plan.push_back(PlannedRead { leader: source.leader, wanted });
        }
    }

    let start = plan.iter().position(|planned| planned.wanted.partition == first);
    plan.rotate_left(start.unwrap_or(0));
    plan
}

impl Round {
    pub fn new(batch: Batch, schemas: RecordCheck) -> Self {
        Self {
            batch,
            schemas,
            positions: BTreeMap::new(),
            lost_offsets: 0,
            divergences: 0,
            failure: None,
            stopped_at: None,
            pending: VecDeque::new(),
        }
    }

    /// Reads the partitions of a [`plan`].
    pub async fn read(
        mut self,
        tables: &Tables,
        topic_id: TopicId,
        is_keyed: bool,
        mut plan: VecDeque<PlannedRead>,
    ) -> Result<Self, WriteError> {
        // One commit has a limited number of positions. The next round begins with the others.
        self.stopped_at =
            plan.get(TableCommit::POSITIONS_MAX).map(|planned| planned.wanted.partition);
        plan.truncate(TableCommit::POSITIONS_MAX);

        let max_bytes = READ_BYTES.min(tables.round_bytes() / READ_DIVISOR) as u32;
        let mut input_bytes = 0;
        while let Some(&PlannedRead { leader, wanted: first }) = plan.front() {
            if self.batch.is_full() || input_bytes >= INPUT_FACTOR * tables.round_bytes() {
                return Ok(Self { stopped_at: Some(first.partition), ..self });
            }

            let partitions = plan
                .iter()
                .take(PARTITIONS_MAX)
                .take_while(|planned| planned.leader == leader)
                .map(|planned| planned.wanted)
                .collect();
            let request = ReadForTable { topic_id, is_keyed, max_bytes, partitions };
            let (reads, payload) = read_from_leader(tables, leader, &request).await;
            input_bytes += payload.len();
            self.accept_response(reads, payload, &mut plan)?;

            self = self.add_pending(tables).await?;
            if let Some(pending) = self.pending.front() {
                debug_assert!(self.batch.is_full(), "only a full batch leaves records pending");
                return Ok(Self { stopped_at: Some(pending.read.next.partition), ..self });
            }
        }
        Ok(self)
    }

    /// Moves the answered partitions from the front of the plan to the pending reads.
    fn accept_response(
        &mut self,
        reads: Reads,
        mut payload: Bytes,
        plan: &mut VecDeque<PlannedRead>,
    ) -> Result<(), WriteError> {
        let mut unfinished = Vec::new();
        for result in reads {
            let Some(PlannedRead { leader, wanted }) = plan.pop_front() else { break };
            let read = match result {
                Ok(read) if read.bytes <= payload.len() as u64 => read,
                unusable => {
                    let code = unusable.err().unwrap_or(ErrorCode::CorruptMessage);
                    self.failure.get_or_insert(WriteError::Unreadable(wanted.partition, code));
                    continue;
                }
            };

            // A check deletes only rows of earlier commits, and its ranges must not overlap. So it
            // cannot return to offsets that this round has passed.
            let reached = self.positions.get(&wanted.partition).map(next_read);
            if read.is_check && reached.is_some_and(|reached| read.from < reached) {
                return Err(WriteError::Compacted(wanted.partition));
            }

            if next_read(&read.next) < wanted.end.min(read.stable_end) {
                let wanted = PartitionRequest { position: Some(read.next), ..wanted };
                unfinished.push(PlannedRead { leader, wanted });
            }
            let record_batches = payload.split_to(read.bytes as usize);
            self.pending.push_back(PendingRead { read, record_batches });
        }

        // These go to the end, so that one partition does not keep the others waiting for many rounds.
        plan.extend(unfinished);
        Ok(())
    }

    /// Adds the pending reads on another thread, which owns the round meanwhile.
    async fn add_pending(mut self, tables: &Tables) -> Result<Self, WriteError> {
        let options = &tables.core.options;
        let node_limit = options.decompressed_batch_max_bytes;
        let round_limit = (tables.round_bytes() / DECOMPRESSION_DIVISOR).min(node_limit);
        let mut result;
        (result, self) = tables.compute(move || (self.add_until_full(round_limit), self)).await;

        // A record batch that is too large for the round uses the node's memory for decompression.
        if matches!(&result, Err(WriteError::BatchTooLarge(_))) {
            (result, self) = Arc::clone(&options.decompression)
                .run_in_background(node_limit, move || (self.add_until_full(node_limit), self))
                .await;
        }
        result.map(|()| self)
    }

    /// Adds pending reads until the batch is full. After a record batch that is too large, it can be
    /// repeated with a higher limit.
    fn add_until_full(&mut self, decompressed_bytes_max: usize) -> Result<(), WriteError> {
        while !self.pending.is_empty() && !self.batch.is_full() {
            self.add_record_batch(decompressed_bytes_max)?;
        }
        Ok(())
    }

    /// Adds the next record batch of the first pending read, or completes that read if it has none left.
    fn add_record_batch(&mut self, decompressed_bytes_max: usize) -> Result<(), WriteError> {
        let Some(PendingRead { read, record_batches }) = self.pending.front_mut() else {
            return Ok(());
        };
        let next = read.next;
        let invalid = |error: BatchError| batch_error(next.partition, error);

        // The losses of a read count only once.
        self.lost_offsets += std::mem::take(&mut read.lost).cast_unsigned();
        self.divergences += u64::from(std::mem::take(&mut read.has_diverged));

        let first = batch::batches(record_batches).next().transpose().map_err(invalid)?;
        let Some((header, bytes)) = first else {
            // The leader's position is also past the markers and aborted batches that it has left out.
            if read.is_check {
                self.divergences += check_up_to(&mut self.batch, read, next_read(&next));
            }
            self.positions.insert(next.partition, next);
            self.pending.pop_front();
            return Ok(());
        };
        batch::verify_crc(bytes).map_err(invalid)?;
        let records = batch::records(bytes, decompressed_bytes_max).map_err(invalid)?;

        let position = if read.is_check {
            self.divergences += check_records(&mut self.batch, read, &records).map_err(invalid)?;
            after_check(next, read.from)
        } else {
            let stopped_at = add_records(&mut self.batch, &mut self.schemas, read, &records)?;
            let end = stopped_at.unwrap_or(header.next_offset());
            if header.is_placeholder() {
                let start = header.base_offset.0.max(read.from);
                self.lost_offsets += lost_among(&next, &(start..end.0));
            }
            let log = LogState {
                replica: read.replica,
                purged_end: read.purged_end,
                ..LogState::default()
            };
            after_read(next, end, header.leader_epoch, &log)
        };
        self.positions.insert(next.partition, position);

        // If some records did not fit, the round ends, and the next one reads them again.
        let length = bytes.len();
        drop(records);
        drop(record_batches.split_to(length));
        Ok(())
    }
}

/// The results for at least one partition, and their record batches. A failed call is the result of each partition.
async fn read_from_leader(
    tables: &Tables,
    leader: BrokerId,
    request: &ReadForTable,
) -> (Reads, Bytes) {
    let code = match messages::read(tables, leader, request).await {
        // A leader that has run out of time responds without results.
        Ok((reads, _)) if reads.is_empty() => ErrorCode::RequestTimedOut,
        Ok((reads, payload)) => return (reads, Bytes::from(payload.concat())),
        Err(code) => code,
    };
    (vec![Err(code); request.partitions.len()], Bytes::new())
}

fn batch_error(partition: PartitionId, error: BatchError) -> WriteError {
    if error.is_over_limit() {
        WriteError::BatchTooLarge(partition)
    } else {
        WriteError::BadBatch(partition, error)
    }
}

/// Adds the records from the start of the read on. Returns the offset of the first one that did not fit.
fn add_records(
    batch: &mut Batch,
    schemas: &mut RecordCheck,
    read: &PartitionRead,
    records: &BatchRecords<'_>,
) -> Result<Option<Offset>, WriteError> {
    let partition = read.next.partition;
    let mut headers = Vec::new();
    for record in records {
        let record = record.map_err(|error| batch_error(partition, error))?;
        if record.offset.0 < read.from {
            continue;
        }
        if batch.is_full() {
            return Ok(Some(record.offset));
        }

        headers.clear();
        headers.extend(record.headers.map(|header| (header.key, header.value)));
        let row = Record {
            partition,
            offset: record.offset.0,
            timestamp: record.timestamp.0,
            key: record.key,
            value: record.value,
            headers: &headers,
        };
        batch.add(&row, schemas)?;
    }
    Ok(None)
}

/// Advances a check over records that the log still has. Their rows stay, and the rows at the
/// offsets between them are deleted. Returns the number of divergences.
fn check_records(
    batch: &mut Batch,
    read: &mut PartitionRead,
    records: &BatchRecords<'_>,
) -> Result<u64, BatchError> {
    let start = read.from;
    let mut divergences = 0;
    for record in records {
        let offset = record?.offset.0;
        if offset < start {
            continue;
        }
        if batch.is_full() {
            break;
        }

        divergences += check_up_to(batch, read, offset);
        read.from = offset + 1;
    }
    Ok(divergences)
}

/// Advances a check over offsets without records, and deletes their rows. Returns one divergence
/// if it passes the start of the given up offsets, whose rows stay.
fn check_up_to(batch: &mut Batch, read: &mut PartitionRead, end: i64) -> u64 {
    let TablePosition { offset, given_up_start, given_up_end, .. } = read.next;
    let keeps_lost_rows = (read.from..end.min(offset).min(given_up_end)).contains(&given_up_start);

    // Compaction has removed these records, so each key had a later value or a tombstone. A check
    // does not begin if the log has lost records of the table, and it spares those given up since.
    for offsets in outdated(&read.next, read.from..end) {
        batch.remove(read.next.partition, offsets);
    }
    read.from = end;
    u64::from(keeps_lost_rows)
}
