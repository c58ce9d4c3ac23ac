//! The load of the disk, as the durations of the journal's groups show it.

use std::time::Duration;

use chronik_types::Monotonic;

/// The weight of a new group in the average is the inverse of this.
const GROUPS: u32 = 8;
/// Groups of a saturated disk take at least this long, and this multiple of the fastest one.
const SATURATED_TIME: Duration = Duration::from_millis(5);
const SATURATED_FACTOR: u32 = 4;
/// A disk counts as saturated for this long, because the remedy removes the symptom.
const SATURATION_LASTS: Duration = Duration::from_secs(10);

/// See the module.
#[derive(Debug, Default)]
pub struct DiskLoad {
    average: Duration,
    fastest: Option<Duration>,
    saturated_until: Option<Monotonic>,
}

impl DiskLoad {
    /// Records the time of the write and the sync of a group.
    pub fn add(&mut self, time: Duration, now: Monotonic) {
        let fastest = self.fastest.map_or(time, |fastest| fastest.min(time));
        let limit = SATURATED_TIME.max(fastest * SATURATED_FACTOR);
        self.fastest = Some(fastest);
        // One stall must not count for many groups.
        self.average = (self.average * (GROUPS - 1) + time.min(limit * SATURATED_FACTOR)) / GROUPS;
        if self.average >= limit {
            self.saturated_until = Some(now.after(SATURATION_LASTS));
        }
        self.saturated_until.take_if(|until| *until <= now);
    }

    /// The recent time of a group.
    #[cfg_attr(chronik_sim, allow(dead_code, reason = "a simulation does not gather"))]
    pub fn average(&self) -> Duration {
        self.average
    }

    /// Whether groups wait for the bytes of other writes, and not only for the latency of the disk.
    pub fn is_saturated(&self) -> bool {
        self.saturated_until.is_some()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn after(groups: &[(u64, u32)]) -> DiskLoad {
        let (mut load, mut now) = (DiskLoad::default(), Monotonic(Duration::ZERO));
        for &(millis, count) in groups {
            for _ in 0..count {
                now = now.after(Duration::from_millis(millis));
                load.add(Duration::from_millis(millis), now);
            }
        }
        load
    }

    #[test]
    fn neither_a_slow_disk_nor_one_stall_is_saturation() {
        assert!(!after(&[(15, 100)]).is_saturated());
        assert!(!after(&[(1, 100), (5_000, 1), (1, 1)]).is_saturated());
    }

    #[test]
    fn saturation_outlasts_its_symptom_and_then_ends() {
        assert!(after(&[(1, 100), (20, 5)]).is_saturated());
        assert!(after(&[(1, 100), (20, 5), (1, 9_000)]).is_saturated());
        assert!(!after(&[(1, 100), (20, 5), (1, 11_000)]).is_saturated());
    }
}
