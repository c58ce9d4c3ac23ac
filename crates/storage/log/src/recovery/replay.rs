//! Replay of journal records: computes the state of a log without accessing files.
//!
//! **Invariants**
//! - Records are applied in the order of their submission. A record that would leave a gap is
//!   corruption.
//! - A truncation or a reset also lowers the high watermark. Otherwise, after new appends, it would
//!   cover records that no other replica has.
//!
//! **Not here:** the files of the flushed part (`recovery`).

use std::ops::Range;

use bytes::Bytes;
use chronik_journal::{JournalRecord, Lsn, RecoveredLog};
use chronik_protocol::batch::{BatchHeader, placeholder};
use chronik_types::{LeaderEpoch, Offset, Purged, TopicPartition};

use crate::error::LogError;
use crate::log::leader_epochs::LeaderEpochs;
use crate::log::tail::{Tail, TailBatch};
use crate::mutations;

/// The state of a log after replay.
#[derive(Debug)]
pub(crate) struct ReplayedLog {
    pub(crate) start: Offset,
    pub(crate) end: Offset,
    pub(crate) epochs: LeaderEpochs,
    pub(crate) tail: Tail,
    /// The end offset of the valid part of the segments.
    pub(crate) flushed_end: Offset,
    /// The last high watermark in the journal, limited by later truncations.
    pub(crate) high_watermark: Offset,
    pub(crate) reset: bool,
    pub(crate) purged: Purged,
    pub(crate) compacted_end: Offset,
    pub(crate) lsn: Lsn,
}

pub(crate) fn replay(
    partition: TopicPartition,
    recovered: &RecoveredLog,
) -> Result<ReplayedLog, LogError> {
    let flushed = recovered.flushed.clone().unwrap_or_default();
    let mut log = ReplayedLog {
        start: flushed.start,
        end: flushed.end,
        epochs: LeaderEpochs::from_entries(&flushed.epochs),
        tail: Tail::default(),
        flushed_end: flushed.end,
        high_watermark: flushed.high_watermark,
        reset: false,
        purged: flushed.purged,
        compacted_end: flushed.compacted_end,
        lsn: flushed.lsn,
    };
    for (lsn, record) in &recovered.records {
        log.lsn = log.lsn.max(*lsn);
        log.apply(partition, record)?;
    }
    log.start = log.start.min(log.end);
    log.high_watermark = log.high_watermark.max(log.start).min(log.end);
    Ok(log)
}

impl ReplayedLog {
    fn apply(&mut self, partition: TopicPartition, record: &JournalRecord) -> Result<(), LogError> {
        match record {
            JournalRecord::Append { base_offset, last_offset, epoch, batch, .. }
                if batch.is_empty() =>
            {
                self.append_lost(partition, *base_offset..last_offset.next(), *epoch)?;
            }
            JournalRecord::Append { base_offset, batch, .. } => {
                self.append(partition, *base_offset, batch)?;
            }
            JournalRecord::TruncateTo { end } => {
                if *end <= self.end && !mutations::drop_truncations() {
                    self.tail.truncate(*end);
                    self.end = *end;
                    self.start = self.start.min(*end);
                    self.flushed_end = self.flushed_end.min(*end);
                    self.compacted_end = self.compacted_end.min(*end);
                    self.high_watermark = self.high_watermark.min(*end);
                    self.epochs.truncate_from_end(*end);
                }
            }
            JournalRecord::ResetTo { start, epoch, purged } => {
                self.tail.clear();
                self.start = *start;
                self.end = *start;
                self.flushed_end = *start;
                self.high_watermark = *start;
                self.reset = true;
                self.purged = *purged;
                self.compacted_end = *start;
                self.epochs = LeaderEpochs::from_entries(&[(*epoch, *start)]);
            }
            JournalRecord::StartOffset { start } => {
                self.start = self.start.max(*start);
                self.high_watermark = self.high_watermark.max(*start);
                self.epochs.truncate_from_start(*start);
            }
            JournalRecord::EpochStart { epoch, start } => {
                self.epochs.assign(*epoch, *start);
            }
            JournalRecord::HighWatermark { offset } => {
                // After skipped damage, the log can be shorter, and other records can follow.
                self.high_watermark = self.high_watermark.max(self.end.min(*offset));
            }
            JournalRecord::Flushed(_) | JournalRecord::Drop => {}
        }
        Ok(())
    }

    /// Appends batches without records for offsets that skipped damage has destroyed. Their epoch can be unknown.
    fn append_lost(
        &mut self,
        partition: TopicPartition,
        offsets: Range<Offset>,
        epoch: LeaderEpoch,
    ) -> Result<(), LogError> {
        let epoch = epoch.max(self.epochs.latest().unwrap_or(LeaderEpoch::ZERO));
        let mut base = offsets.start;
        while base < offsets.end {
            let last_offset_delta = i32::try_from(offsets.end.since(base) - 1).unwrap_or(i32::MAX);
            self.append(partition, base, &placeholder(base, last_offset_delta, epoch).freeze())?;
            base = self.end;
        }
        Ok(())
    }

    fn append(
        &mut self,
        partition: TopicPartition,
        base: Offset,
        batch: &Bytes,
    ) -> Result<(), LogError> {
        if base != self.end {
            return Err(LogError::OffsetGap { partition, end: self.end, found: base });
        }
        let unreadable = || LogError::CorruptBatch { partition, offset: base };
        let header = BatchHeader::of(batch).map_err(|_| unreadable())?;
        if header.base_offset != base || header.last_offset_delta < 0 {
            return Err(unreadable());
        }
        // The writer truncates only between batches, so a truncation inside one is corrupt.
        if !self.tail.continues_at(base) {
            return Err(unreadable());
        }
        self.epochs.assign(header.leader_epoch, base);
        self.end = header.next_offset();
        self.tail.push(TailBatch::new(&header, batch.clone(), batch.len()));
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use chronik_journal::{FlushRecord, batch_crc};
    use chronik_protocol::batch::{BatchBuilder, assign_base_offset};
    use chronik_types::{LeaderEpoch, LogVersion, Timestamp, TopicId, Uuid};

    use super::*;

    fn partition() -> TopicPartition {
        TopicPartition { topic_id: TopicId(Uuid::from_entropy([7; 16])), partition: 0 }
    }

    fn appended(base: i64) -> JournalRecord {
        let mut builder = BatchBuilder::new();
        builder.append(Timestamp(1), None, Some(b"value"), &[]).unwrap();
        let mut bytes = builder.build().unwrap();
        assign_base_offset(&mut bytes, Offset(base), LeaderEpoch(1));
        let batch = bytes.freeze();
        JournalRecord::Append {
            base_offset: Offset(base),
            last_offset: Offset(base),
            epoch: LeaderEpoch(1),
            crc: batch_crc(&batch),
            batch,
        }
    }

    /// Replays `records` on a log that was flushed up to offset 8, with high watermark 6.
    fn after(records: Vec<JournalRecord>) -> ReplayedLog {
        let flushed = FlushRecord {
            lsn: Lsn { file: 1, position: 0 },
            start: Offset(2),
            end: Offset(8),
            epochs: vec![(LeaderEpoch(1), Offset(2))],
            active_segment: Some((Offset(0), 100)),
            high_watermark: Offset(6),
            purged: Purged::default(),
            compacted_end: Offset(7),
        };
        let lsn = |position| Lsn { file: 1, position };
        let records = (1..).map(lsn).zip(records).collect();
        let partition = partition();
        let log = RecoveredLog { partition, flushed: Some(flushed), records, dropped: false };
        replay(partition, &log).unwrap()
    }

    #[test]
    fn appends_continue_at_the_flushed_end() {
        let log = after(vec![appended(8), appended(9)]);
        assert_eq!((log.start, log.end, log.flushed_end), (Offset(2), Offset(10), Offset(8)));
        assert_eq!(log.high_watermark, Offset(6));
    }

    #[test]
    fn reset_lowers_the_high_watermark() {
        let purged = Purged { end: Offset(5), source: LogVersion(1) };
        let reset = JournalRecord::ResetTo { start: Offset(3), epoch: LeaderEpoch(1), purged };
        let log = after(vec![reset, appended(3), appended(4), appended(5), appended(6)]);
        assert_eq!((log.end, log.high_watermark), (Offset(7), Offset(3)));
        assert_eq!((log.purged, log.compacted_end), (purged, Offset(3)));
    }

    #[test]
    fn truncation_lowers_the_high_watermark() {
        let truncation = JournalRecord::TruncateTo { end: Offset(5) };
        let log = after(vec![truncation, appended(5), appended(6)]);
        assert_eq!((log.end, log.high_watermark), (Offset(7), Offset(5)));
        assert_eq!(log.compacted_end, Offset(5));
    }

    #[test]
    fn a_stored_high_watermark_covers_only_the_records_before_it() {
        let stored = |offset| JournalRecord::HighWatermark { offset: Offset(offset) };
        assert_eq!(after(vec![appended(8), stored(9), appended(9)]).high_watermark, Offset(9));
        assert_eq!(after(vec![stored(10), appended(8), appended(9)]).high_watermark, Offset(8));

        let truncation = JournalRecord::TruncateTo { end: Offset(8) };
        let log = after(vec![appended(8), stored(9), truncation, appended(8)]);
        assert_eq!(log.high_watermark, Offset(8));
    }

    #[test]
    fn new_start_offset_raises_the_high_watermark() {
        let log = after(vec![appended(8), JournalRecord::StartOffset { start: Offset(8) }]);
        assert_eq!((log.start, log.high_watermark), (Offset(8), Offset(8)));
    }

    #[test]
    fn gap_is_reported_as_corruption() {
        let records = vec![(Lsn { file: 1, position: 1 }, appended(9))];
        let partition = partition();
        let log = RecoveredLog { partition, flushed: None, records, dropped: false };
        assert!(matches!(replay(partition, &log), Err(LogError::OffsetGap { .. })));
    }

    #[test]
    fn append_after_a_truncation_inside_a_batch_is_reported_as_corruption() {
        let three_offsets = JournalRecord::Append {
            base_offset: Offset(1),
            last_offset: Offset(3),
            epoch: LeaderEpoch(1),
            crc: None,
            batch: placeholder(Offset(1), 2, LeaderEpoch(1)).freeze(),
        };
        let truncation = JournalRecord::TruncateTo { end: Offset(2) };
        let lsns = (1..).map(|position| Lsn { file: 1, position });
        let records = lsns.zip([appended(0), three_offsets, truncation, appended(2)]).collect();

        let log = RecoveredLog { partition: partition(), flushed: None, records, dropped: false };
        assert!(matches!(replay(partition(), &log), Err(LogError::CorruptBatch { .. })));
    }
}
