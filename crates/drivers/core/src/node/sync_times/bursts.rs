//! A volume that is slow again and again, with fast times in between, as it is beside a backup. Pure.

use std::collections::VecDeque;
use std::time::Duration;

use chronik_controller::SLOW_SYNC_TIME;

/// The samples that count, one for each second.
const WINDOW: usize = 30;
/// A slow volume has this many bursts in the window, with this many samples together.
const BURSTS_MIN: usize = 3;
const SLOW_SAMPLES_MIN: usize = 10;
/// More bulk bytes per second can have caused the bursts. The zeros of new journal files stay below this.
const BULK_RATE_MAX: u64 = 3 << 20;
/// The bulk writes that cause a burst can be this many samples older.
const CAUSE_SAMPLES: usize = 2;
/// Bulk writes have not caused bursts in which their rate is at most this multiple of that in the pauses.
const BURST_RATE_FACTOR: u64 = 2;
/// That holds only for bursts that are this much slower than the pauses. A disk at its limit is slow in both.
const BURST_TIME_FACTOR: u32 = 10;

/// The state of a volume at one check.
#[derive(Clone, Copy)]
pub(super) struct Sample {
    /// The time of its writes since the last check; `None` without writes.
    pub time: Option<Duration>,
    /// All its bulk bytes since the start.
    pub bulk_written: u64,
    /// Whether it has light writes. Bulk bytes then count when the disk writes them, and not seconds earlier.
    pub is_shared: bool,
}

/// The samples of the bursts, or of the pauses between them.
#[derive(Default)]
struct Phase {
    times: Vec<Duration>,
    bulk_bytes: u64,
    shared_samples: usize,
}

impl Phase {
    fn median_time(&self) -> Option<Duration> {
        let mut times = self.times.clone();
        times.sort_unstable();
        times.get(times.len() / 2).copied()
    }

    fn bulk_rate(&self) -> u64 {
        self.bulk_bytes / self.times.len().max(1) as u64
    }
}

/// The recent samples of a volume.
#[derive(Default)]
pub(super) struct Bursts(VecDeque<Sample>);

impl Bursts {
    pub fn add(&mut self, sample: Sample) {
        if self.0.len() == WINDOW {
            self.0.pop_front();
        }
        self.0.push_back(sample);
    }

    pub fn is_slow(&self) -> bool {
        let slow_samples = self.times().filter(|time| *time >= SLOW_SYNC_TIME).count();
        self.count() >= BURSTS_MIN
            && slow_samples >= SLOW_SAMPLES_MIN
            && self.unexplained_time() >= SLOW_SYNC_TIME
    }

    /// Zero unless bursts repeat. It shows them before the volume is slow, so that of several disks with equal bursts
    /// none looks much slower. After one long burst, a disk is fast again at once.
    pub fn mean_time(&self) -> Duration {
        if self.count() < 2 {
            return Duration::ZERO;
        }
        self.times().sum::<Duration>().div_f64(WINDOW as f64)
    }

    /// The mean time, or zero if the bulk writes of this node can have caused the bursts.
    pub fn unexplained_time(&self) -> Duration {
        let is_explained = self.bulk_rate() > Some(BULK_RATE_MAX) && !self.is_fast_at_same_rate();
        if is_explained { Duration::ZERO } else { self.mean_time() }
    }

    /// Whether the volume is fast between the bursts, with about as many bulk writes as in them.
    fn is_fast_at_same_rate(&self) -> bool {
        let mut bursts = Phase::default();
        let mut pauses = Phase::default();
        for (before, sample) in self.0.iter().zip(self.0.iter().skip(1)) {
            let Some(time) = sample.time else { continue };
            let phase = if time >= SLOW_SYNC_TIME { &mut bursts } else { &mut pauses };
            phase.times.push(time);
            phase.bulk_bytes += sample.bulk_written.saturating_sub(before.bulk_written);
            phase.shared_samples += usize::from(sample.is_shared);
        }

        let Some((slow, fast)) = bursts.median_time().zip(pauses.median_time()) else {
            return false;
        };
        pauses.shared_samples > pauses.times.len() / 2
            && bursts.bulk_rate() <= pauses.bulk_rate() * BURST_RATE_FACTOR
            && slow >= fast * BURST_TIME_FACTOR
    }

    fn count(&self) -> usize {
        let are_slow: Vec<bool> = self.times().map(|time| time >= SLOW_SYNC_TIME).collect();
        are_slow.split(|is_slow| !is_slow).filter(|burst| !burst.is_empty()).count()
    }

    fn times(&self) -> impl Iterator<Item = Duration> {
        self.0.iter().filter_map(|sample| sample.time)
    }

    /// The bulk bytes per second since the first burst.
    fn bulk_rate(&self) -> Option<u64> {
        let first_slow = self.0.iter().position(|sample| sample.time >= Some(SLOW_SYNC_TIME))?;
        let from = first_slow.saturating_sub(CAUSE_SAMPLES);
        let bytes = self.0.back()?.bulk_written.saturating_sub(self.0.get(from)?.bulk_written);
        Some(bytes / (self.0.len() - from) as u64)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The seconds in which a volume is slow, if its writes take a second whenever `waits` holds.
    fn slow_seconds(bulk_rate: u64, waits: impl Fn(u64) -> bool) -> Vec<u64> {
        let mut bursts = Bursts::default();
        let is_slow = |second: &u64| {
            let time = Duration::from_millis(if waits(*second) { 1_000 } else { 2 });
            bursts.add(Sample {
                time: Some(time),
                bulk_written: second * bulk_rate,
                is_shared: false,
            });
            bursts.is_slow()
        };
        (0..100).filter(is_slow).collect()
    }

    #[test]
    fn a_volume_beside_a_backup_is_slow_also_in_its_pauses() {
        assert_eq!(slow_seconds(0, |second| second < 60 && second % 5 < 3), Vec::from_iter(15..72));
    }

    #[test]
    fn rare_bursts_a_single_one_and_those_of_bulk_writes_do_not_count() {
        assert!(slow_seconds(0, |second| second % 5 == 0).is_empty());
        assert!(slow_seconds(0, |second| second < 20).is_empty());
        assert!(slow_seconds(5_000_000, |second| second % 5 < 3).is_empty());
    }

    /// Whether a volume with light writes is slow, from the milliseconds and the bulk MB/s in its bursts and pauses.
    fn is_slow_when_shared(burst: (u64, u64), pause: (u64, u64)) -> bool {
        let mut bursts = Bursts::default();
        let mut bulk_written = 0;
        for second in 0..30 {
            let (millis, megabytes) = if second % 5 < 3 { burst } else { pause };
            bulk_written += megabytes * 1_000_000;
            let time = Some(Duration::from_millis(millis));
            bursts.add(Sample { time, bulk_written, is_shared: true });
        }
        bursts.is_slow()
    }

    #[test]
    fn bursts_count_beside_bulk_writes_that_pass_quickly_in_the_pauses() {
        assert!(is_slow_when_shared((500, 5), (3, 5)));
        assert!(is_slow_when_shared((500, 2), (8, 60)));
        assert!(!is_slow_when_shared((500, 25), (3, 5)));
        assert!(!is_slow_when_shared((120, 5), (40, 5)));
    }

    #[test]
    fn a_busy_volume_with_bursts_does_not_look_fast() {
        let mut bursts = Bursts::default();
        for second in 0..30 {
            let time = Duration::from_secs(u64::from(second % 5 < 3));
            bursts.add(Sample {
                time: Some(time),
                bulk_written: second * 5_000_000,
                is_shared: false,
            });
        }
        assert_eq!(bursts.mean_time(), Duration::from_millis(600));
        assert_eq!(bursts.unexplained_time(), Duration::ZERO);
    }
}
