//! Acquisition of records: reads the batches that the state machine selects, and locks their records.
//!
//! **Zero copy:** first deliveries inspect only headers, and responses contain slices of the buffers that were read.
//! A read is larger than what most fetches acquire, so its rest serves the next members.

use std::collections::VecDeque;
use std::ops::Range;
use std::sync::Arc;

use bytes::Bytes;
use chronik_core::error::read_error_code;
use chronik_core::partition::Partition;
use chronik_core::reader::Source;
use chronik_core::reader::isolation::IsolationLevel;
use chronik_core::reader::remote::{self, Download, OldRecords};
use chronik_log::{AbortedTransaction, ReadError, ReadLimit};
use chronik_protocol::batch::{BatchHeader, batches, records};
use chronik_share::{AcquireLimits, AcquiredRange, Selection, SharePartition};
use chronik_types::{ErrorCode, Offset};

use crate::queues::driver::ShareDriver;
use crate::queues::{Queues, ShareSettings};

/// The sizes of a read. It grows while the members use all that is read; repeated deliveries use the smallest.
const READ_BYTES_MIN: usize = 64 << 10;
const READ_BYTES_MAX: usize = 1 << 20;
/// The number of reads for one acquisition. It limits the time for which other members wait, and the memory of a
/// response if the budget is used up.
const READS_MAX: usize = 8;

/// What a request can still acquire.
#[derive(Clone, Copy, Debug)]
pub struct FetchBudget {
    pub limits: AcquireLimits,
    pub max_bytes: usize,
    /// The response has no records, so the next batch can exceed `max_bytes` (KIP-74).
    pub is_empty: bool,
}

/// The records that a request has acquired from one partition.
#[derive(Debug, Default)]
pub struct AcquiredBatches {
    pub ranges: Vec<AcquiredRange>,
    /// The batches that contain the ranges.
    pub batches: Vec<Bytes>,
    pub bytes: usize,
    /// The part of `bytes` that was no longer in memory.
    pub segment_bytes: usize,
    /// The next records are being read from the tier.
    pub download: Option<Arc<Download>>,
}

impl AcquiredBatches {
    pub fn records(&self) -> i64 {
        self.ranges.iter().map(AcquiredRange::records).sum()
    }
}

struct LogBatch {
    offsets: Range<Offset>,
    /// `None` if the group receives no record of the batch.
    bytes: Option<Bytes>,
    source: Source,
    present: Present,
}

/// The offsets of a batch that compaction has left a record.
enum Present {
    All,
    /// Not all, and the records have not been read.
    Unknown,
    /// Ascending.
    Only(Vec<Offset>),
}

impl LogBatch {
    /// The first offset from `next` on that has a record, or the end. `None` before [`LogBatch::read_offsets`].
    fn next_record(&self, next: Offset) -> Option<Offset> {
        match &self.present {
            Present::All => Some(next),
            Present::Unknown => None,
            Present::Only(offsets) => {
                Some(offsets.iter().copied().find(|at| *at >= next).unwrap_or(self.offsets.end))
            }
        }
    }

    /// Decodes the batch to find the offsets that still have a record.
    async fn read_offsets(&mut self, queues: &Queues) {
        let options = &queues.core.options;
        let batch = self.bytes.clone().unwrap_or_default();
        let batch_bytes = batch.len();
        let read = move |limit| {
            records(&batch, limit).map(|all| {
                all.iter().map(|record| Some(record.ok()?.offset)).collect::<Option<Vec<Offset>>>()
            })
        };
        let offsets = options.decompression.run(
            batch_bytes,
            options.decompressed_batch_max_bytes,
            read,
            |read| read.as_ref().is_err_and(|error| error.is_over_limit()),
        );

        // Records that cannot be read may exist.
        self.present = offsets.await.ok().flatten().map_or(Present::All, Present::Only);
    }
}

/// The batches of the log from an offset on.
#[derive(Default)]
pub(super) struct ReadBatches {
    from: Offset,
    isolation: Option<IsolationLevel>,
    /// The size limit of the read; 0 if its batches were dropped unused.
    read_bytes: usize,
    batches: VecDeque<LogBatch>,
    download: Option<Arc<Download>>,
}

impl ReadBatches {
    pub fn clear(&mut self) {
        *self = Self { from: self.from, ..Self::default() };
    }

    /// The first batch of the log that ends after `offset`, if it was read. Earlier batches are dropped.
    fn advance_to(&mut self, offset: Offset) -> Option<&mut LogBatch> {
        // An earlier record can become available during a read. It would be archived as a gap before the first batch.
        if offset < self.from {
            return None;
        }
        while let Some(passed) = self.batches.pop_front_if(|batch| batch.offsets.end <= offset) {
            self.from = passed.offsets.end;
        }
        self.batches.front_mut()
    }

    async fn read(
        queues: &Queues,
        partition: &Partition,
        isolation: IsolationLevel,
        from: Offset,
        limit: ReadLimit,
    ) -> Result<Self, ErrorCode> {
        let log = &partition.log;
        let mut this = Self {
            from,
            isolation: Some(isolation),
            read_bytes: limit.max_bytes,
            batches: VecDeque::new(),
            download: None,
        };

        let read =
            queues.core.reader.read_for_client(log, isolation.visibility(), from, limit).await;
        let (mut fetched, source) = match read {
            Ok(read) => read,
            Err(ReadError::OutOfRange { start, .. }) if from < start => {
                match remote::read(&queues.core, partition, isolation, from, limit)? {
                    OldRecords::Ready(fetched) => (fetched, Source::Segment),
                    OldRecords::Pending(download) => {
                        return Ok(Self { download: Some(download), ..this });
                    }
                    OldRecords::Deleted(start) => {
                        this.batches.push_back(LogBatch {
                            offsets: from..start,
                            bytes: None,
                            source: Source::Memory,
                            present: Present::All,
                        });
                        return Ok(this);
                    }
                }
            }
            Err(error) => return Err(read_error_code(&queues.core, partition.tp, &error)),
        };

        fetched
            .aborted
            .sort_unstable_by_key(|transaction| (transaction.producer_id, transaction.last_offset));
        for chunk in &fetched.chunks {
            for batch in batches(chunk) {
                let (header, bytes) = batch.map_err(|_| ErrorCode::CorruptMessage)?;
                let bytes = is_delivered(&header, &fetched.aborted).then(|| chunk.slice_ref(bytes));
                let offsets = header.base_offset..header.next_offset();
                let has_gaps = bytes.is_some() && header.record_count <= header.last_offset_delta;
                let present = if has_gaps { Present::Unknown } else { Present::All };
                this.batches.push_back(LogBatch { offsets, bytes, source, present });
            }
        }
        Ok(this)
    }
}

/// Whether a batch has records for the group. `aborted` is sorted by producer and offset.
fn is_delivered(header: &BatchHeader, aborted: &[AbortedTransaction]) -> bool {
    let producer = header.producer_id;
    let offset = header.base_offset;
    let next = aborted.partition_point(|transaction| {
        (transaction.producer_id, transaction.last_offset) < (producer, offset)
    });
    let is_aborted = header.attributes.is_transactional()
        && aborted.get(next).is_some_and(|transaction| {
            transaction.producer_id == producer && transaction.first_offset <= offset
        });
    header.record_count > 0 && !header.attributes.is_control() && !is_aborted
}

/// One acquisition in progress.
struct Acquisition<'a> {
    queues: &'a Queues,
    driver: &'a ShareDriver,
    isolation: IsolationLevel,
    /// The records from the log start offset to the end of the readable ones.
    readable: Range<Offset>,
    budget: FetchBudget,
    selection: Selection,
    result: AcquiredBatches,
}

impl Acquisition<'_> {
    /// Selects records until a limit is reached. `ahead` has the batches that earlier fetches have left. Records
    /// before them are read separately, so that a repeated delivery does not discard these batches.
    async fn select(&mut self, ahead: &mut ReadBatches) -> Result<(), ErrorCode> {
        let mut retried = ReadBatches::default();
        for _ in 0..READS_MAX {
            let Some(missing) = self.select_from(ahead, &mut retried) else { return Ok(()) };
            let (max_bytes, batches) = match missing < ahead.from {
                true => (READ_BYTES_MIN, &mut retried),
                false => {
                    ((ahead.read_bytes * 2).clamp(READ_BYTES_MIN, READ_BYTES_MAX), &mut *ahead)
                }
            };
            // If the batch was read already, only the offsets of its records are missing.
            if let Some(batch) = batches.advance_to(missing) {
                batch.read_offsets(self.queues).await;
                continue;
            }

            let limit = ReadLimit { max_bytes, end: self.readable.end, at_least_one: true };
            let partition = &self.driver.partition;
            *batches =
                ReadBatches::read(self.queues, partition, self.isolation, missing, limit).await?;
            if batches.batches.is_empty() {
                self.result.download = batches.download.take();
                return Ok(());
            }
            self.driver.keep_batches(self.queues);
        }
        self.select_from(ahead, &mut retried);
        Ok(())
    }

    /// Selects records in the batches that were read. Returns the offset whose batch must be read or decoded, if any.
    fn select_from(
        &mut self,
        ahead: &mut ReadBatches,
        retried: &mut ReadBatches,
    ) -> Option<Offset> {
        let Self { driver, readable, budget, selection, result, .. } = self;
        let select = |share: &SharePartition| loop {
            let next = share.next_selectable(selection).filter(|next| *next < readable.end)?;
            if next < readable.start {
                selection.skip(next..readable.start);
                continue;
            }

            let batches = if next < ahead.from { &mut *retried } else { &mut *ahead };
            let Some(batch) = batches.advance_to(next) else { return Some(next) };
            // Otherwise each offset that compaction has emptied would get a delivery of its own.
            if budget.limits.is_exact || share.is_throttled(selection, next) {
                let Some(record) = batch.next_record(next) else { return Some(next) };
                if record > next {
                    selection.skip(next..record);
                    continue;
                }
            }

            let LogBatch { offsets, bytes, source, .. } = batch;
            if next < offsets.start {
                selection.skip(next..offsets.start);
                continue;
            }
            let Some(bytes) = bytes else {
                selection.skip(next..offsets.end);
                continue;
            };

            let is_first = budget.is_empty && result.bytes == 0;
            if result.bytes + bytes.len() > budget.max_bytes && !is_first {
                return None;
            }
            share.select(selection, next..offsets.end);
            result.bytes += bytes.len();
            if *source == Source::Segment {
                result.segment_bytes += bytes.len();
            }
            result.batches.push(bytes.clone());
        };
        driver.read(select).flatten()
    }
}

impl ShareDriver {
    /// Acquires records for a member, and deducts them from `budget`. `readable` are the offsets that the group can read.
    ///
    /// # Errors
    /// If the first available record cannot be read.
    pub async fn acquire(
        &self,
        queues: &Queues,
        member: &Arc<str>,
        settings: &ShareSettings,
        readable: Range<Offset>,
        budget: &mut FetchBudget,
    ) -> Result<AcquiredBatches, ErrorCode> {
        let ShareSettings { config, isolation } = *settings;
        let mut ahead = self.batches.lock().await;
        if ahead.isolation != Some(isolation) {
            ahead.clear();
        }

        let Some(mut selection) = self.read(|share| share.begin_selection(budget.limits, &config))
        else {
            return Ok(AcquiredBatches::default());
        };
        if !budget.is_empty {
            selection.follow_other_records();
        }

        let result = AcquiredBatches::default();
        let mut acquisition = Acquisition {
            queues,
            driver: self,
            isolation,
            readable,
            budget: *budget,
            selection,
            result,
        };
        let read = acquisition.select(&mut ahead).await;
        let Acquisition { selection, mut result, .. } = acquisition;
        let is_alone = selection.is_alone();

        // After the end of the term, the log can have the records of another leader.
        if !self.partition.has_ended() {
            let ranges =
                self.update(queues, &config, |share, now| share.acquire(selection, member, now));
            result.ranges = ranges.unwrap_or_default();
        }
        if result.ranges.is_empty() {
            // A failed read is reported only if no records were acquired before it.
            read?;
            return Ok(AcquiredBatches { download: result.download, ..AcquiredBatches::default() });
        }

        let left = budget.limits.max_records - result.records();
        budget.limits.max_records = if is_alone { 0 } else { left };
        budget.max_bytes = budget.max_bytes.saturating_sub(result.bytes);
        budget.is_empty = false;
        Ok(result)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_read_says_nothing_about_the_offsets_before_its_start() {
        let batch = LogBatch {
            offsets: Offset(12)..Offset(20),
            bytes: None,
            source: Source::Memory,
            present: Present::All,
        };
        let mut read =
            ReadBatches { from: Offset(10), batches: [batch].into(), ..ReadBatches::default() };

        assert!(read.advance_to(Offset(9)).is_none());
        assert!(read.advance_to(Offset(10)).is_some());
    }
}
