//! Compression of batches with LZ4, while the bytes per second of the disk are the limit. Pure.
//!
//! Records pass through the disk twice, and only recovery reads those in the journal. So on a saturated disk, a
//! smaller journal leaves more of the rate to the segments. On any other disk it would only cost CPU time.
//!
//! The threads that submit batches compress them. On the one thread of the writer, LZ4 would limit a volume to 170 MB/s.
//!
//! ```text
//! payload: | bytes of the batch 4 | CRC of the batch 4 | LZ4 block |
//! ```

use std::ops::RangeInclusive;
use std::sync::atomic::{AtomicU32, Ordering};
use std::time::Duration;

use bytes::Bytes;

use crate::JournalRecord;
use crate::crc::crc32c;
use crate::field_reader::FieldReader;

/// The sizes of the batches that are compressed. A smaller one has few repetitions, and a larger one would keep its
/// log locked for too long.
const BATCH_BYTES: RangeInclusive<usize> = if cfg!(chronik_sim) { 128 } else { 2 << 10 }..=4 << 20;
/// The bytes of a payload before its LZ4 block.
const PREFIX_BYTES: usize = 8;

/// The time of a smaller group shows only the latency of the disk.
const MEASURED_GROUP_BYTES_MIN: u32 = 16 << 10;
/// The bytes of one measurement. Cloud volumes grant their rate in portions, of which this covers several.
const MEASURED_BYTES: u64 = 16 << 20;
/// A disk is saturated if groups wait longer than this for each byte. LZ4 takes up to half of this time.
const SATURATED_NANOS_PER_BYTE: u64 = 10;
/// The number of the last eight measurements that must have waited so long. One stall of a fast disk shows in at most
/// two, and a saturated disk is briefly free between two flushes.
const SLOW_MEASUREMENTS_MIN: u32 = 3;

/// The most batches that stay as they are after one that did not become smaller.
const SKIPPED_BATCHES_MAX: u32 = 64;

/// When a journal of version 4 or later compresses batches.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum JournalCompression {
    /// While the disk is saturated.
    WhileSaturated,
    /// Always, for tests and simulations, whose disks have no rate.
    Always,
}

/// Finds out from the times of the groups whether the disk is saturated.
#[derive(Default)]
pub struct Saturation {
    /// The latency of the disk, which compression cannot lower: the shortest time of a recent group.
    latency: Option<Duration>,
    bytes: u64,
    /// The time that the groups with these `bytes` have taken beyond the latency.
    waited: Duration,
    /// One bit for each of the last measurements, which is set if its groups have waited.
    slow_measurements: u8,
    /// See [`JournalStats::saturated_bytes`](crate::JournalStats::saturated_bytes).
    pub saturated_bytes: u64,
}

impl Saturation {
    pub fn add_group(&mut self, bytes: u32, time: Duration) {
        let latency = self.latency.get_or_insert(time);
        let waited = time.saturating_sub(*latency);
        *latency = time.min(*latency);
        if bytes >= MEASURED_GROUP_BYTES_MIN {
            self.waited += waited;
        } else {
            // A disk can become slower for good. If it has not, the next fast group corrects this.
            *latency += waited / 64;
        }

        // Small groups count too, so that the compression ends when only they remain.
        self.bytes += u64::from(bytes);
        if self.bytes >= MEASURED_BYTES {
            let is_slow = self.waited > Duration::from_nanos(self.bytes * SATURATED_NANOS_PER_BYTE);
            self.slow_measurements = self.slow_measurements << 1 | u8::from(is_slow);
            if self.is_saturated() {
                self.saturated_bytes += self.bytes;
            }
            self.bytes = 0;
            self.waited = Duration::ZERO;
        }
    }

    pub fn is_saturated(&self) -> bool {
        self.slow_measurements.count_ones() >= SLOW_MEASUREMENTS_MIN
    }
}

/// Compresses batches, but tries only few of them while they do not become smaller, as is usual for those that their
/// producers have compressed or encrypted.
///
/// Threads share it without a lock. A lost update of a counter only changes which batch is tried.
#[derive(Default)]
pub struct Compressor {
    /// The consecutive batches that did not become smaller.
    failures: AtomicU32,
    /// The next batches that are not tried.
    to_skip: AtomicU32,
}

impl Compressor {
    /// The compressed payload of an append; see [`compress`].
    pub fn compress(&self, record: &JournalRecord) -> Option<Bytes> {
        let JournalRecord::Append { batch, crc, .. } = record else { return None };
        if !BATCH_BYTES.contains(&batch.len()) {
            return None;
        }
        let to_skip = self.to_skip.load(Ordering::Relaxed);
        if to_skip > 0 {
            self.to_skip.store(to_skip - 1, Ordering::Relaxed);
            return None;
        }

        let payload = compress(batch, *crc);
        if payload.is_some() {
            self.failures.store(0, Ordering::Relaxed);
        } else {
            // The distance grows slowly, so that a producer of random bytes takes little from one of JSON beside it.
            let failures = self.failures.load(Ordering::Relaxed);
            self.to_skip.store(failures, Ordering::Relaxed);
            self.failures.store(SKIPPED_BATCHES_MAX.min(failures + 1), Ordering::Relaxed);
        }
        payload
    }
}

/// The payload for a batch with this CRC; `None` unless it saves an eighth.
fn compress(batch: &[u8], crc: Option<u32>) -> Option<Bytes> {
    let mut payload = Vec::new();
    payload.extend(u32::try_from(batch.len()).ok()?.to_le_bytes());
    payload.extend(crc.unwrap_or_else(|| crc32c(batch)).to_le_bytes());
    payload.resize(PREFIX_BYTES + lz4_flex::block::get_maximum_output_size(batch.len()), 0);
    let block_bytes =
        lz4_flex::block::compress_into(batch, payload.get_mut(PREFIX_BYTES..)?).ok()?;
    payload.truncate(PREFIX_BYTES + block_bytes);

    // The payload waits in the queue of a slow disk, and must not hold the memory for the worst case.
    (payload.len() <= batch.len() / 8 * 7).then(|| Bytes::copy_from_slice(&payload))
}

/// The batch in a payload; `None` if [`compress`] has not made it.
pub fn decompress(payload: &[u8]) -> Option<Bytes> {
    let mut fields = FieldReader(payload);
    let bytes = fields.u32()? as usize;
    let crc = fields.u32()?;
    if bytes > *BATCH_BYTES.end() {
        return None;
    }

    let batch = lz4_flex::block::decompress(fields.0, bytes).ok()?;
    (batch.len() == bytes && crc32c(&batch) == crc).then(|| batch.into())
}

#[cfg(test)]
mod tests {
    use chronik_env::Rng;
    use chronik_types::{LeaderEpoch, Offset};

    use super::*;

    #[test]
    fn a_changed_payload_never_gives_another_batch() {
        let batch = (0..1_000).flat_map(|n| format!("{{\"id\":{}}}", n % 37).into_bytes());
        let batch: Bytes = batch.collect();
        let payload = compress(&batch, None).unwrap();
        assert_eq!(decompress(&payload), Some(batch.clone()));

        for at in 0..payload.len() {
            let mut changed = payload.to_vec();
            changed[at] ^= 1 << (at % 8);
            assert!(decompress(&changed).is_none_or(|found| found == batch), "{at}");
            assert_eq!(decompress(&payload[..at]), None, "{at}");
        }
    }

    #[test]
    fn random_bytes_stay_as_they_are() {
        assert_eq!(compress(&Rng::from_seed(1).bytes::<16_384>(), None), None);
    }

    #[test]
    fn few_batches_are_tried_until_one_becomes_smaller() {
        let append = |batch: [u8; 4_096]| JournalRecord::Append {
            base_offset: Offset::ZERO,
            last_offset: Offset::ZERO,
            epoch: LeaderEpoch(0),
            batch: Bytes::copy_from_slice(&batch),
            crc: None,
        };
        let random = append(Rng::from_seed(1).bytes());
        let zeros = append([0; 4_096]);
        let compressor = Compressor::default();
        let mut tried = 0;
        for _ in 0..10_000 {
            tried += u32::from(compressor.to_skip.load(Ordering::Relaxed) == 0);
            compressor.compress(&random);
        }
        assert!(tried < 200, "{tried}");

        let compressed = (0..100).filter_map(|_| compressor.compress(&zeros)).count();
        assert!(compressed >= 100 - SKIPPED_BATCHES_MAX as usize);
    }

    #[test]
    fn only_a_wait_for_bytes_is_saturation() {
        let mut saturation = Saturation::default();
        let mut after = |bytes: u32, millis| {
            for _ in 0..8 * MEASURED_BYTES / u64::from(bytes) {
                saturation.add_group(bytes, Duration::from_millis(millis));
            }
            saturation.is_saturated()
        };
        assert!(!after(64 << 10, 5), "slow syncs");
        assert!(!after(1 << 20, 7), "500 MB/s");
        assert!((0..10).all(|_| after(1 << 20, 25)), "50 MB/s, without any fast group");
        assert!(!after(4 << 10, 50), "few operations");
        assert!(!after(64 << 10, 50), "the syncs have become slower");
    }

    #[test]
    fn the_stalls_of_a_fast_disk_are_no_saturation() {
        // 2 GB/s in four groups at once, which all wait for a stall of 300 ms in each second.
        for first_stalled in 0..16 {
            let mut saturation = Saturation::default();
            for group in 0..10_000 {
                let is_stalled = (first_stalled..first_stalled + 4).contains(&(group % 1_400));
                let millis = if is_stalled { 300 } else { 2 };
                saturation.add_group(1 << 20, Duration::from_millis(millis));
                assert!(!saturation.is_saturated(), "group {group}");
            }
        }
    }
}
