//! Directory entries of a group: encodes and decodes records without their payloads.

use bytes::Bytes;
use chronik_types::{LeaderEpoch, LogVersion, Offset, Purged, TopicId, TopicPartition, Uuid};

use crate::crc::crc32c;
use crate::field_reader::FieldReader;
use crate::{FlushRecord, JournalRecord, LogId, Lsn};

mod kind {
    pub const APPEND: u8 = 1;
    pub const TRUNCATE_TO: u8 = 2;
    pub const RESET_TO: u8 = 3;
    pub const START_OFFSET: u8 = 4;
    pub const EPOCH_START: u8 = 5;
    pub const FLUSHED: u8 = 6;
    pub const DROP: u8 = 7;
    pub const VOTE: u8 = 8;
    pub const SEAL: u8 = 9;
    pub const LOG: u8 = 10;
    pub const COMPRESSED_APPEND: u8 = 11;
    pub const HIGH_WATERMARK: u8 = 12;
}

/// Bytes of the entry that maps a log id to its partition.
pub const MAPPING_BYTES: usize = 1 + 8 + 16 + 4;
/// Bytes of the entry of a vote, without the vote.
pub const VOTE_BYTES: usize = 1 + 4 + 4;

/// Bytes of an encoded [`Purged`].
const PURGED_BYTES: usize = 8 + 8;

/// The fields of `FLUSHED` and `RESET_TO`. Files of format version 1 have either layout.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Layout {
    /// Without the fields for compaction. It is only read.
    Short,
    /// All fields.
    Long,
}

/// Length and checksum of a payload; its bytes follow the directory.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Payload {
    /// Length in bytes.
    pub bytes: u32,
    /// CRC-32C.
    pub crc: u32,
}

/// A decoded entry.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Entry {
    /// Maps a log id to a partition, for the rest of the file.
    Mapping { log: LogId, partition: TopicPartition },
    /// An appended batch.
    Append {
        log: LogId,
        base_offset: Offset,
        last_offset: Offset,
        epoch: LeaderEpoch,
        payload: Payload,
        is_compressed: bool,
    },
    /// A record without a payload.
    Record { log: LogId, record: JournalRecord },
    /// A vote.
    Vote { payload: Payload },
    /// The end of a journal that was stopped cleanly.
    Seal,
}

/// Bytes of a record's entry.
pub fn entry_bytes(record: &JournalRecord) -> usize {
    9 + match record {
        JournalRecord::Append { .. } => 8 + 8 + 4 + 4 + 4,
        JournalRecord::TruncateTo { .. }
        | JournalRecord::StartOffset { .. }
        | JournalRecord::HighWatermark { .. } => 8,
        JournalRecord::EpochStart { .. } => 12,
        JournalRecord::ResetTo { .. } => 12 + PURGED_BYTES,
        JournalRecord::Flushed(flushed) => {
            12 + 8 * 4 + PURGED_BYTES + 17 + 4 + flushed.epochs.len() * 12
        }
        JournalRecord::Drop => 0,
    }
}

/// Bytes of a record's payload.
pub fn payload_bytes(record: &JournalRecord) -> usize {
    match record {
        JournalRecord::Append { batch, .. } => batch.len(),
        _ => 0,
    }
}

fn put_payload(out: &mut Vec<u8>, payload: &Bytes, crc: Option<u32>) {
    let bytes = u32::try_from(payload.len()).unwrap_or(u32::MAX);
    out.extend_from_slice(&bytes.to_le_bytes());
    out.extend_from_slice(&crc.unwrap_or_else(|| crc32c(payload)).to_le_bytes());
}

/// Appends the entry of a record.
pub fn put_record(out: &mut Vec<u8>, log: LogId, record: &JournalRecord) {
    let mut put = |kind: u8, fields: &[&[u8]]| {
        out.push(kind);
        out.extend_from_slice(&log.0.to_le_bytes());
        for field in fields {
            out.extend_from_slice(field);
        }
    };
    match record {
        JournalRecord::Append { base_offset, last_offset, epoch, batch, crc } => {
            let (base, last) = (base_offset.0.to_le_bytes(), last_offset.0.to_le_bytes());
            put(kind::APPEND, &[&base, &last, &epoch.0.to_le_bytes()]);
            put_payload(out, batch, *crc);
        }
        JournalRecord::TruncateTo { end } => put(kind::TRUNCATE_TO, &[&end.0.to_le_bytes()]),
        JournalRecord::ResetTo { start, epoch, purged } => {
            put(kind::RESET_TO, &[&start.0.to_le_bytes(), &epoch.0.to_le_bytes()]);
            put_purged(out, *purged);
        }
        JournalRecord::StartOffset { start } => put(kind::START_OFFSET, &[&start.0.to_le_bytes()]),
        JournalRecord::EpochStart { epoch, start } => {
            put(kind::EPOCH_START, &[&epoch.0.to_le_bytes(), &start.0.to_le_bytes()]);
        }
        JournalRecord::HighWatermark { offset } => {
            put(kind::HIGH_WATERMARK, &[&offset.0.to_le_bytes()]);
        }
        JournalRecord::Flushed(flushed) => {
            put(kind::FLUSHED, &[]);
            put_flushed(out, flushed);
        }
        JournalRecord::Drop => put(kind::DROP, &[]),
    }
}

/// Marks the entry of an append, which `entry` begins with, as one whose payload is compressed.
pub fn mark_compressed(entry: &mut [u8]) {
    if let Some(kind) = entry.first_mut() {
        *kind = kind::COMPRESSED_APPEND;
    }
}

fn put_purged(out: &mut Vec<u8>, purged: Purged) {
    out.extend_from_slice(&purged.end.0.to_le_bytes());
    out.extend_from_slice(&purged.source.0.to_le_bytes());
}

fn put_flushed(out: &mut Vec<u8>, flushed: &FlushRecord) {
    out.extend_from_slice(&flushed.lsn.file.to_le_bytes());
    out.extend_from_slice(&flushed.lsn.position.to_le_bytes());
    let FlushRecord { start, end, high_watermark, compacted_end, .. } = flushed;
    for offset in [start, end, high_watermark, compacted_end] {
        out.extend_from_slice(&offset.0.to_le_bytes());
    }
    put_purged(out, flushed.purged);
    let (base, bytes) = flushed.active_segment.unwrap_or_default();
    out.push(u8::from(flushed.active_segment.is_some()));
    out.extend_from_slice(&base.0.to_le_bytes());
    out.extend_from_slice(&bytes.to_le_bytes());
    out.extend_from_slice(&u32::try_from(flushed.epochs.len()).unwrap_or(u32::MAX).to_le_bytes());
    for (epoch, start) in &flushed.epochs {
        out.extend_from_slice(&epoch.0.to_le_bytes());
        out.extend_from_slice(&start.0.to_le_bytes());
    }
}

/// Appends the entry of a mapping.
pub fn put_mapping(out: &mut Vec<u8>, log: LogId, partition: TopicPartition) {
    out.push(kind::LOG);
    out.extend_from_slice(&log.0.to_le_bytes());
    out.extend_from_slice(&partition.topic_id.0.0);
    out.extend_from_slice(&partition.partition.to_le_bytes());
}

/// Appends the entry of a vote.
pub fn put_vote(out: &mut Vec<u8>, vote: &Bytes) {
    out.push(kind::VOTE);
    put_payload(out, vote, None);
}

/// Appends the entry that seals the journal.
pub fn put_seal(out: &mut Vec<u8>) {
    out.push(kind::SEAL);
}

/// Reads the next entry; `None` when the bytes are invalid.
pub fn read(fields: &mut FieldReader<'_>, layout: Layout) -> Option<Entry> {
    let kind = fields.u8()?;
    match kind {
        kind::VOTE => {
            return Some(Entry::Vote { payload: read_payload(fields)? });
        }
        kind::SEAL => return Some(Entry::Seal),
        _ => {}
    }
    let log = LogId(fields.u64()?);
    let record = match kind {
        kind::APPEND | kind::COMPRESSED_APPEND => {
            return Some(Entry::Append {
                log,
                base_offset: Offset(fields.i64()?),
                last_offset: Offset(fields.i64()?),
                epoch: LeaderEpoch(fields.i32()?),
                payload: read_payload(fields)?,
                is_compressed: kind == kind::COMPRESSED_APPEND,
            });
        }
        kind::LOG => {
            let topic_id = TopicId(Uuid(fields.bytes()?));
            let partition = TopicPartition { topic_id, partition: fields.i32()? };
            return Some(Entry::Mapping { log, partition });
        }
        kind::TRUNCATE_TO => JournalRecord::TruncateTo { end: Offset(fields.i64()?) },
        kind::RESET_TO => JournalRecord::ResetTo {
            start: Offset(fields.i64()?),
            epoch: LeaderEpoch(fields.i32()?),
            purged: match layout {
                Layout::Short => Purged::default(),
                Layout::Long => read_purged(fields)?,
            },
        },
        kind::START_OFFSET => JournalRecord::StartOffset { start: Offset(fields.i64()?) },
        kind::EPOCH_START => JournalRecord::EpochStart {
            epoch: LeaderEpoch(fields.i32()?),
            start: Offset(fields.i64()?),
        },
        kind::HIGH_WATERMARK => JournalRecord::HighWatermark { offset: Offset(fields.i64()?) },
        kind::FLUSHED => JournalRecord::Flushed(read_flushed(fields, layout)?),
        kind::DROP => JournalRecord::Drop,
        _ => return None,
    };
    Some(Entry::Record { log, record })
}

fn read_payload(fields: &mut FieldReader<'_>) -> Option<Payload> {
    Some(Payload { bytes: fields.u32()?, crc: fields.u32()? })
}

fn read_purged(fields: &mut FieldReader<'_>) -> Option<Purged> {
    Some(Purged { end: Offset(fields.i64()?), source: LogVersion(fields.u64()?) })
}

fn read_flushed(fields: &mut FieldReader<'_>, layout: Layout) -> Option<FlushRecord> {
    let lsn = Lsn { file: fields.u64()?, position: fields.u32()? };
    let (start, end) = (Offset(fields.i64()?), Offset(fields.i64()?));
    let high_watermark = Offset(fields.i64()?);
    let (compacted_end, purged) = match layout {
        Layout::Short => (Offset::ZERO, Purged::default()),
        Layout::Long => (Offset(fields.i64()?), read_purged(fields)?),
    };
    // A short entry with two epochs is as long as a long one without epochs. Its epochs are where
    // these fields are, and they are never all zero.
    let active_segment = match (fields.u8()?, Offset(fields.i64()?), fields.u64()?) {
        (0, Offset::ZERO, 0) => None,
        (1, base, bytes) => Some((base, bytes)),
        _ => return None,
    };
    let count = fields.u32()? as usize;
    if count > fields.0.len() / 12 {
        return None;
    }
    let mut epochs = Vec::with_capacity(count);
    for _ in 0..count {
        epochs.push((LeaderEpoch(fields.i32()?), Offset(fields.i64()?)));
    }
    Some(FlushRecord {
        lsn,
        start,
        end,
        epochs,
        active_segment,
        high_watermark,
        purged,
        compacted_end,
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn flushed() -> FlushRecord {
        FlushRecord {
            lsn: Lsn { file: 9, position: 4_200 },
            start: Offset(1),
            end: Offset(50),
            epochs: vec![(LeaderEpoch(0), Offset(0)), (LeaderEpoch(3), Offset(20))],
            active_segment: Some((Offset(10), 4_000)),
            high_watermark: Offset(48),
            purged: purged(),
            compacted_end: Offset(9),
        }
    }

    fn purged() -> Purged {
        Purged { end: Offset(8), source: LogVersion(77) }
    }

    #[test]
    fn every_record_round_trips_in_the_computed_size() {
        let records = [
            JournalRecord::TruncateTo { end: Offset(5) },
            JournalRecord::ResetTo { start: Offset(7), epoch: LeaderEpoch(2), purged: purged() },
            JournalRecord::StartOffset { start: Offset(9) },
            JournalRecord::HighWatermark { offset: Offset(10) },
            JournalRecord::EpochStart { epoch: LeaderEpoch(4), start: Offset(11) },
            JournalRecord::Flushed(flushed()),
            JournalRecord::Flushed(FlushRecord {
                active_segment: None,
                epochs: Vec::new(),
                ..flushed()
            }),
            JournalRecord::Drop,
        ];
        for record in records {
            let mut out = Vec::new();
            put_record(&mut out, LogId(77), &record);
            assert_eq!(out.len(), entry_bytes(&record));
            let mut fields = FieldReader(&out);
            assert_eq!(
                read(&mut fields, Layout::Long),
                Some(Entry::Record { log: LogId(77), record })
            );
            assert!(fields.0.is_empty());
        }
        let mut out = Vec::new();
        let batch = Bytes::from_static(b"payload");
        let (base_offset, last_offset, epoch) = (Offset(5), Offset(8), LeaderEpoch(1));
        let append = JournalRecord::Append {
            base_offset,
            last_offset,
            epoch,
            batch: batch.clone(),
            crc: None,
        };
        put_record(&mut out, LogId(7), &append);
        assert_eq!(out.len(), entry_bytes(&append));
        let payload = Payload { bytes: 7, crc: crc32c(&batch) };
        let entry = Entry::Append {
            log: LogId(7),
            base_offset,
            last_offset,
            epoch,
            payload,
            is_compressed: false,
        };
        assert_eq!(read(&mut FieldReader(&out), Layout::Long), Some(entry));
    }

    #[test]
    fn invalid_bytes_are_rejected_without_allocation() {
        let mut out = Vec::new();
        put_record(&mut out, LogId(1), &JournalRecord::Flushed(flushed()));
        let count_at = out.len() - 24 - 4;
        out[count_at..count_at + 4].copy_from_slice(&u32::MAX.to_le_bytes());
        assert_eq!(read(&mut FieldReader(&out), Layout::Long), None);
        assert_eq!(read(&mut FieldReader(&[200, 0, 0, 0, 0, 0, 0, 0, 0]), Layout::Long), None);
        for len in 0..out.len() {
            assert_eq!(read(&mut FieldReader(&out[..len]), Layout::Long), None);
        }
    }
}
