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

/// The state of a volume at one check.
#[derive(Clone, Copy)]
pub(super) struct Sample {
    /// The time of its writes since the last check; `None` without writes.
    pub time: Option<Duration>,
    /// All its bulk bytes since the start.
    pub bulk_written: u64,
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
        if self.bulk_rate() > Some(BULK_RATE_MAX) { Duration::ZERO } else { self.mean_time() }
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
            bursts.add(Sample { time: Some(time), bulk_written: second * bulk_rate });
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

    #[test]
    fn a_busy_volume_with_bursts_does_not_look_fast() {
        let mut bursts = Bursts::default();
        for second in 0..30 {
            let time = Duration::from_secs(u64::from(second % 5 < 3));
            bursts.add(Sample { time: Some(time), bulk_written: second * 5_000_000 });
        }
        assert_eq!(bursts.mean_time(), Duration::from_millis(600));
        assert_eq!(bursts.unexplained_time(), Duration::ZERO);
    }
}
