//! Flush speed: the measured throughput of a volume's flushes, and the limits that follow from it.
//!
//! A large machine permits more flushers and more unflushed records. Both help only on a disk that is fast enough. On a
//! slow one, appends would wait for many seconds behind each flush. The journal cannot tell, because it can have its own disk.

use std::time::Duration;

/// The unflushed records that the disk writes in this time may stay in memory.
const BUFFER_TIME: Duration = Duration::from_secs(1);
/// The time of a smaller flush is mostly that of its syncs.
const MEASURED_BYTES_MIN: usize = 1 << 20;

/// The limits of the memory for unflushed records, between which it follows the disk.
#[derive(Clone, Copy, Debug)]
pub(crate) struct MemoryRange {
    pub min: usize,
    pub max: usize,
}

/// The throughput of the flushes of one volume.
#[derive(Debug)]
pub(crate) struct FlushSpeed {
    /// A moving average. It starts at 0, so that a disk must first show its speed.
    bytes_per_second: f64,
    range: MemoryRange,
    memory_bytes: usize,
}

impl FlushSpeed {
    pub fn new(range: MemoryRange) -> Self {
        Self { bytes_per_second: 0.0, range, memory_bytes: range.min.min(range.max) }
    }

    /// Changes the range, because the volume shares the memory with another number of volumes.
    pub fn set_range(&mut self, range: MemoryRange) {
        *self = Self { bytes_per_second: self.bytes_per_second, ..Self::new(range) };
    }

    /// Handles a flush that has written and synced `bytes`.
    pub fn on_flushed(&mut self, bytes: usize, time: Duration) {
        if bytes < MEASURED_BYTES_MIN || time.is_zero() {
            return;
        }
        let measured = bytes as f64 / time.as_secs_f64();
        self.bytes_per_second = (self.bytes_per_second * 3.0 + measured) / 4.0;

        // If the limit fell at once, no append would be admitted until the slow disk has written the difference.
        let lowest = self.memory_bytes.saturating_sub(bytes / 2).max(self.range.min);
        let wanted = (self.bytes_per_second * BUFFER_TIME.as_secs_f64()) as usize;
        self.memory_bytes = wanted.max(lowest).min(self.range.max);
    }

    /// The limit of the memory for unflushed records.
    pub fn memory_bytes(&self) -> usize {
        self.memory_bytes
    }

    /// The flushers that the disk can use: one more for each `bytes_per_second_each` of its throughput.
    pub fn flushers(&self, bytes_per_second_each: u64) -> usize {
        let further = (self.bytes_per_second as u64).checked_div(bytes_per_second_each);
        further.map_or(usize::MAX, |further| (further as usize).saturating_add(1))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const MIB: usize = 1 << 20;
    const EACH: u64 = 200 << 20;

    /// Flushes 32 MiB `count` times. A flusher writes at most 350 MiB/s. Returns the flushers and the MiB of memory.
    fn flush(speed: &mut FlushSpeed, count: usize, disk_mib_per_second: usize) -> (usize, usize) {
        for _ in 0..count {
            let rate = disk_mib_per_second.min(350 * speed.flushers(EACH).min(8));
            speed.on_flushed(32 * MIB, Duration::from_secs_f64(32.0 / rate as f64));
        }
        (speed.flushers(EACH).min(8), speed.memory_bytes() / MIB)
    }

    fn of_large_machine() -> FlushSpeed {
        FlushSpeed::new(MemoryRange { min: 256 * MIB, max: 1024 * MIB })
    }

    #[test]
    fn a_slow_disk_keeps_the_limits_of_a_small_machine() {
        for rate in [30, 125, 190] {
            assert_eq!(flush(&mut of_large_machine(), 100, rate), (1, 256));
        }
    }

    #[test]
    fn a_fast_disk_soon_gets_all_flushers_and_all_memory() {
        assert_eq!(flush(&mut of_large_machine(), 20, 3_000), (8, 1024));
    }

    #[test]
    fn appends_get_half_of_each_flush_while_the_memory_shrinks() {
        let mut speed = of_large_machine();
        flush(&mut speed, 20, 3_000);
        let mut limit = 1024;
        for _ in 0..100 {
            let (_, next) = flush(&mut speed, 1, 30);
            assert!(next + 16 >= limit, "{limit} to {next}");
            limit = next;
        }
        assert_eq!(flush(&mut speed, 1, 30), (1, 256));
    }

    #[test]
    fn a_configured_size_does_not_change() {
        for max in [64 * MIB, 2048 * MIB] {
            let mut speed = FlushSpeed::new(MemoryRange { min: usize::MAX, max });
            assert_eq!(speed.memory_bytes(), max);
            assert_eq!(flush(&mut speed, 10, 30).1, max / MIB);
        }
    }
}
