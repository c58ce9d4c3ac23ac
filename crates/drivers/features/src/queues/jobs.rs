//! Jobs: records that are locked for the holder of a receipt, and sent without the rest of their batches.
//!
//! **Invariants**
//! - The records of a [`JobDelivery`] that is dropped become available again, without an attempt.
//! - A large record is neither copied nor left locked for a request that has no memory for it. That request learns its size.

pub(super) mod decoding;
pub mod depth;
pub mod workers;

use std::ops::Range;
use std::sync::Arc;

use bytes::Bytes;
use chronik_core::partition::latch::Latch;
use chronik_share::{AcquireLimits, AcquiredRange, ReceiptHolder, Settlement};
use chronik_types::{ErrorCode, Offset};

use self::decoding::{Decoded, Decoder};
use crate::queues::acquire::FetchBudget;
use crate::queues::driver::{Readiness, ShareDriver};
use crate::queues::{Queues, ShareSettings};

/// Limit of the stored batches from which one partition contributes jobs.
const BATCH_BYTES_MAX: usize = 2 << 20;

/// What a request can still get.
#[derive(Clone, Copy, Debug)]
pub struct JobLimits {
    pub records: i64,
    pub bytes: usize,
    /// The worker gets no other records so far, so the next one can exceed `bytes` or have its last attempt.
    pub is_first: bool,
    /// The limit of such a first record.
    pub first_bytes: usize,
}

impl JobLimits {
    /// The limit of the next record.
    fn next_bytes(&self) -> usize {
        if self.is_first { self.first_bytes.max(self.bytes) } else { self.bytes }
    }
}

/// A locked record.
pub struct Job {
    pub driver: Arc<ShareDriver>,
    pub delivery_count: i16,
    /// A batch with only this record.
    pub batch: Bytes,
}

/// The jobs of one request.
pub struct JobDelivery {
    queues: Arc<Queues>,
    settings: ShareSettings,
    holder: ReceiptHolder,
    limits: JobLimits,
    jobs: Vec<Job>,
    locked: Vec<(Arc<ShareDriver>, Vec<AcquiredRange>)>,
    withheld_bytes: Option<usize>,
}

impl JobDelivery {
    pub fn new(
        queues: &Arc<Queues>,
        settings: ShareSettings,
        holder: ReceiptHolder,
        limits: JobLimits,
    ) -> Self {
        let queues = Arc::clone(queues);
        Self {
            queues,
            settings,
            holder,
            limits,
            jobs: Vec::new(),
            locked: Vec::new(),
            withheld_bytes: None,
        }
    }

    pub fn jobs(&self) -> &[Job] {
        &self.jobs
    }

    /// The size of the first record, if that exceeds its limit. There are no jobs then.
    pub fn withheld_bytes(&self) -> Option<usize> {
        self.withheld_bytes
    }

    /// The number of records that it can still take.
    pub fn wanted_records(&self) -> i64 {
        self.limits.records
    }

    /// Whether it takes no further record.
    pub fn is_complete(&self) -> bool {
        self.limits.records <= 0
    }

    /// Adds the available records of a partition. `readable` are the offsets that the group can read. Returns whether the
    /// next records are being read from the tier, whose end opens `latch`.
    ///
    /// # Errors
    /// If a record cannot be read. The jobs before it are added.
    pub async fn take(
        &mut self,
        driver: &Arc<ShareDriver>,
        readable: Range<Offset>,
        latch: &Arc<Latch>,
    ) -> Result<bool, ErrorCode> {
        if let Readiness::At(next) = driver.readiness()
            && let Some(bytes) = driver.large_jobs.lock().bytes_at(next)
            && bytes > self.limits.next_bytes()
        {
            self.end_before(bytes);
            return Ok(false);
        }

        let JobLimits { records, is_first, .. } = self.limits;
        let limits = AcquireLimits { max_records: records, is_exact: true, batch_size: records };
        let mut budget = FetchBudget { limits, max_bytes: BATCH_BYTES_MAX, is_empty: is_first };
        let member = self.holder.as_member();
        let acquired =
            driver.acquire(&self.queues, member, &self.settings, readable, &mut budget).await?;
        if let Some(download) = &acquired.download {
            download.notify(latch);
        }
        let Some(end) = acquired.ranges.last().map(|last| last.offsets.end) else {
            return Ok(acquired.download.is_some());
        };
        self.locked.push((Arc::clone(driver), acquired.ranges.clone()));

        let queues = Arc::clone(&self.queues);
        let mut decoder = Decoder::new(&queues, driver, &acquired.batches, end, self.limits.bytes);
        let mut result = Ok(false);
        let mut empty_offsets = Vec::new();
        let mut unsent = Vec::new();
        for (offset, delivery_count) in each_offset(&acquired.ranges) {
            if self.is_complete() || result.is_err() {
                unsent.push(offset);
                continue;
            }
            match decoder.record_at(offset, self.limits.next_bytes()).await {
                Ok(Decoded::Job(batch)) => {
                    self.add(Job { driver: Arc::clone(driver), delivery_count, batch });
                }
                Ok(Decoded::TooLarge(bytes)) => {
                    self.end_before(bytes);
                    unsent.push(offset);
                }
                Ok(Decoded::Removed) => empty_offsets.push(offset),
                Err(code) => {
                    result = Err(code);
                    unsent.push(offset);
                }
            }
        }
        self.settle(driver, empty_offsets, &Settlement::Skip);
        self.settle(driver, unsent, &Settlement::Withdraw);

        // A record in its last attempt is delivered alone.
        let is_alone = budget.limits.max_records < records - acquired.records();
        if is_alone && !self.jobs.is_empty() {
            self.limits.records = 0;
        }
        result
    }

    fn add(&mut self, job: Job) {
        self.limits.records -= 1;
        self.limits.bytes = self.limits.bytes.saturating_sub(job.batch.len());
        self.limits.is_first = false;
        self.jobs.push(job);

        // Decoding the next record would only show that it does not fit.
        if self.limits.bytes == 0 {
            self.limits.records = 0;
        }
    }

    /// Ends before a record of this size. If other partitions filled the response, a large job could wait forever.
    fn end_before(&mut self, bytes: usize) {
        self.limits.records = 0;
        self.withheld_bytes = self.limits.is_first.then_some(bytes);
    }

    /// No request waits for the write. After its failure, the locks expire and the offsets come again.
    fn settle(&self, driver: &ShareDriver, offsets: Vec<Offset>, settlement: &Settlement) {
        if !offsets.is_empty() {
            let records = Vec::from_iter(offsets.into_iter().map(|at| (self.holder.clone(), at)));
            driver.settle(&self.queues, &self.settings.config, &records, settlement);
        }
    }

    /// The jobs stay locked.
    pub fn into_jobs(mut self) -> Vec<Job> {
        self.locked.clear();
        std::mem::take(&mut self.jobs)
    }
}

impl Drop for JobDelivery {
    fn drop(&mut self) {
        for (driver, ranges) in &self.locked {
            driver.update(&self.queues, &self.settings.config, |share, _| {
                share.unacquire(self.holder.as_member(), ranges);
            });
        }
    }
}

/// Each offset with its delivery count.
fn each_offset(ranges: &[AcquiredRange]) -> Vec<(Offset, i16)> {
    let mut each = Vec::new();
    for AcquiredRange { offsets, delivery_count } in ranges {
        each.extend((offsets.start.0..offsets.end.0).map(|at| (Offset(at), *delivery_count)));
    }
    each
}
