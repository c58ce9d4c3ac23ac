//! Limits that follow the speed of the link and of readers.

use std::time::Duration;

use chronik_types::Monotonic;

/// The bytes that requests of one type can transfer at the same time. Too many requests on a slow
/// link would all miss their time limit.
#[derive(Debug)]
pub struct Window {
    limit: u64,
    used: u64,
}

/// The duration of a transfer that has succeeded or timed out.
#[derive(Clone, Copy, Debug)]
pub struct TransferTime {
    /// The time from the request to its response or its timeout.
    pub took: Duration,
    /// The time limit of the request.
    pub timeout: Duration,
}

impl Window {
    /// A window with this first limit.
    #[must_use]
    pub fn new(limit: u64) -> Self {
        Self { limit, used: 0 }
    }

    /// Begins a transfer if there is room for it, or no other one.
    pub fn try_begin(&mut self, bytes: u64) -> bool {
        let has_room = self.used == 0 || self.used + bytes <= self.limit;
        if has_room {
            self.used += bytes;
        }
        has_room
    }

    /// Ends a transfer, and adapts the limit to its speed. `time` is `None` if it has failed early.
    pub fn end(&mut self, bytes: u64, time: Option<TransferTime>) {
        debug_assert!(bytes <= self.used, "a transfer ends that has not begun");

        if let Some(TransferTime { took, timeout }) = time {
            // A fast transfer in a nearly empty window does not show that the link has more room.
            let is_well_used = self.used >= self.limit / 2;
            if took >= timeout {
                self.limit /= 2;
            } else if took > timeout / 4 {
                self.limit = self.limit.saturating_sub(bytes / 2);
            } else if took < timeout / 8 && is_well_used {
                self.limit += bytes;
            }
        }
        self.used -= bytes;
    }
}

/// The bytes that a sequential reader has taken in about the last two seconds.
#[derive(Clone, Copy, Debug, Default)]
pub struct ReadPace {
    bytes: u64,
    /// The time of its last range.
    pub at: Monotonic,
}

impl ReadPace {
    const MEMORY_MS: u64 = 2_000;

    /// The pace after a range of this size.
    #[must_use]
    pub fn after(self, bytes: u64, now: Monotonic) -> Self {
        let passed = u64::try_from(now.since(self.at).as_millis()).unwrap_or(u64::MAX);
        let recent =
            self.bytes.saturating_mul(Self::MEMORY_MS.saturating_sub(passed)) / Self::MEMORY_MS;
        Self { bytes: recent.saturating_add(bytes), at: now }
    }

    /// The bytes to read ahead for a fast reader; `None` for a slow one, whose ranges would occupy
    /// the cache.
    #[must_use]
    pub fn ahead(self, block_bytes: usize) -> Option<u64> {
        (self.bytes > block_bytes as u64 * 3 / 2).then_some(self.bytes)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The longest duration of the last transfers of 4 MB on a link, if 64 are always waiting.
    fn steady_time(bytes_per_second: u64) -> (Duration, u64) {
        let mut window = Window::new(16_000_000);
        let mut last = (Duration::ZERO, 0);
        for _ in 0..50 {
            let count = (0..64).take_while(|_| window.try_begin(4_000_000)).count() as u64;
            let took = Duration::from_millis(100 + count * 4_000_000_000 / bytes_per_second);
            let time = TransferTime { took, timeout: Duration::from_secs(10) };
            (0..count).for_each(|_| window.end(4_000_000, Some(time)));
            last = (took, count);
        }
        last
    }

    #[test]
    fn the_window_fills_a_fast_link_and_keeps_a_slow_one_within_the_time_limit() {
        assert_eq!(steady_time(1_000_000_000).1, 64);
        for rate in [1_000_000, 6_000_000, 30_000_000] {
            assert!(steady_time(rate).0 < Duration::from_secs(5), "{rate}");
        }
    }

    #[test]
    fn only_a_reader_that_takes_blocks_quickly_gets_more_in_advance() {
        let ahead = |interval_ms: u64| {
            let times = (1..20).map(|step| Monotonic(Duration::from_millis(step * interval_ms)));
            times.fold(ReadPace::default(), |pace, now| pace.after(1_000, now)).ahead(1_000)
        };
        assert!(ahead(100) > Some(10_000));
        assert_eq!(ahead(1_500), None);
    }
}
