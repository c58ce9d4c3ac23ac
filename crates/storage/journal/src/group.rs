//! Group builder: encodes records into the frame of one group. Pure.

use bytes::Bytes;
use chronik_types::TopicPartition;

use crate::crc::salted;
use crate::entry;
use crate::frame::{FRAME_BYTES, FrameHeader, padded};
use crate::{DurableRecord, FlushRecord, JournalRecord, LogId, Lsn};

/// Enough for the header and directory of a small group.
const HEAD_CAPACITY: usize = 256;

/// Change to the table of logs, applied when the group is durable.
pub enum DurableEffect {
    Flushed(FlushRecord),
    Drop,
}

/// What a group means for the [`BulkBudget`](crate::BulkBudget).
#[derive(Clone, Copy, Default)]
pub struct GroupLoad {
    pub has_light: bool,
    pub bulk_bytes: usize,
}

/// A group under construction, for a fixed position in a file.
pub struct GroupBuilder {
    salt: u64,
    number: u64,
    file: u64,
    position: u32,
    /// Space for the header, then the directory.
    head: Vec<u8>,
    payloads: Vec<Bytes>,
    payload_bytes: usize,
    count: u32,
    last_entry: u32,
    pub records: Vec<DurableRecord>,
    pub effects: Vec<(LogId, Lsn, DurableEffect)>,
    /// Bytes reserved for the submissions of this group.
    pub cost: u64,
    /// Number of repeated flush records.
    pub repeated: u64,
    /// See [`FrameHeader::in_flight`].
    pub in_flight: u32,
    pub load: GroupLoad,
    /// The bytes that compression has saved.
    saved_bytes: usize,
}

/// A group ready to be written.
pub struct Group {
    pub number: u64,
    pub position: u32,
    /// Header and directory.
    pub head: Vec<u8>,
    pub payloads: Vec<Bytes>,
    /// Bytes with padding.
    pub padded: u32,
    /// Zeros after the last payload.
    pub padding: usize,
    /// The position of the last record.
    pub lsn: Lsn,
    pub records: Vec<DurableRecord>,
    pub effects: Vec<(LogId, Lsn, DurableEffect)>,
    pub cost: u64,
    pub repeated: u64,
    pub load: GroupLoad,
    pub saved_bytes: usize,
}

impl GroupBuilder {
    /// Starts group `number`, to be written at `position` of the file with sequence `file`.
    pub fn new(file: u64, salt: u64, position: u32, number: u64) -> Self {
        let mut head = Vec::with_capacity(HEAD_CAPACITY);
        head.resize(FRAME_BYTES, 0);
        Self {
            salt,
            number,
            file,
            position,
            head,
            payloads: Vec::new(),
            payload_bytes: 0,
            count: 0,
            last_entry: position,
            records: Vec::new(),
            effects: Vec::new(),
            cost: 0,
            repeated: 0,
            in_flight: 0,
            load: GroupLoad::default(),
            saved_bytes: 0,
        }
    }

    /// The position of the group.
    pub fn position(&self) -> Lsn {
        Lsn { file: self.file, position: self.position }
    }

    /// Bytes so far, without padding.
    pub fn bytes(&self) -> usize {
        self.head.len() + self.payload_bytes
    }

    fn start_entry(&mut self) -> Lsn {
        let offset = u32::try_from(self.head.len()).unwrap_or(u32::MAX);
        self.last_entry = self.position.saturating_add(offset);
        self.count += 1;
        Lsn { file: self.file, position: self.last_entry }
    }

    pub fn add_mapping(&mut self, log: LogId, partition: TopicPartition) {
        self.start_entry();
        entry::put_mapping(&mut self.head, log, partition);
    }

    pub fn add_vote(&mut self, vote: Bytes) -> Lsn {
        let lsn = self.start_entry();
        entry::put_vote(&mut self.head, &vote);
        self.payload_bytes += vote.len();
        self.payloads.push(vote);
        lsn
    }

    pub fn add_seal(&mut self) {
        self.start_entry();
        entry::put_seal(&mut self.head);
    }

    pub fn add_record(&mut self, log: LogId, record: JournalRecord) -> Lsn {
        self.add_compressed(log, record, None)
    }

    /// Adds a record. The `compressed` payload replaces the batch of an append, if the format permits it.
    pub fn add_compressed(
        &mut self,
        log: LogId,
        mut record: JournalRecord,
        compressed: Option<Bytes>,
    ) -> Lsn {
        let is_compressed = self.replace_batch(&mut record, compressed);
        let lsn = self.start_entry();
        let entry_at = self.head.len();
        entry::put_record(&mut self.head, log, &record);
        if is_compressed {
            entry::mark_compressed(self.head.split_at_mut(entry_at).1);
        }

        match record {
            JournalRecord::Append { batch, .. } => {
                self.payload_bytes += batch.len();
                self.payloads.push(batch);
            }
            JournalRecord::Flushed(flushed) => {
                self.effects.push((log, lsn, DurableEffect::Flushed(flushed)));
            }
            JournalRecord::Drop => self.effects.push((log, lsn, DurableEffect::Drop)),
            JournalRecord::TruncateTo { .. }
            | JournalRecord::ResetTo { .. }
            | JournalRecord::StartOffset { .. }
            | JournalRecord::EpochStart { .. }
            | JournalRecord::HighWatermark { .. } => {}
        }
        lsn
    }

    /// Returns whether the record now has the compressed payload.
    fn replace_batch(&mut self, record: &mut JournalRecord, compressed: Option<Bytes>) -> bool {
        let JournalRecord::Append { batch, crc, .. } = record else { return false };
        let Some(payload) = compressed else { return false };
        self.saved_bytes += batch.len() - payload.len();
        *batch = payload;
        *crc = None;
        true
    }

    /// Encodes the header and returns the finished group.
    pub fn finish(mut self) -> Group {
        // Cannot overflow: a group fits in a file, and a file's length in 32 bits.
        let bytes = u32::try_from(self.bytes()).unwrap_or(u32::MAX);
        let (header_bytes, directory) = self.head.split_at_mut(FRAME_BYTES);
        let header = FrameHeader {
            salt: self.salt,
            group: self.number,
            file: self.file,
            position: self.position,
            bytes,
            directory_bytes: u32::try_from(directory.len()).unwrap_or(u32::MAX),
            count: self.count,
            directory_crc: salted(self.salt, directory),
            in_flight: self.in_flight,
        };
        header_bytes.copy_from_slice(&header.encode());
        let padded = padded(bytes);
        Group {
            number: self.number,
            position: self.position,
            head: self.head,
            payloads: self.payloads,
            padded,
            padding: (padded - bytes) as usize,
            lsn: Lsn { file: self.file, position: self.last_entry },
            records: self.records,
            effects: self.effects,
            cost: self.cost,
            repeated: self.repeated,
            load: self.load,
            saved_bytes: self.saved_bytes,
        }
    }
}
