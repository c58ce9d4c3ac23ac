//! Commit delay: a short wait before a group, so that all requests of a client's window share one slow sync.
//!
//! Without it, the first request starts a sync, and the others wait for that one and then for their own. The writer
//! expects as many submissions as were waiting when the last sync ended, because each acknowledgement causes a new
//! request. That is wrong for clients with a fixed rate, so a wait in vain makes later waits rarer.

use std::time::Duration;

/// A faster disk takes less time for a second sync than clients take for their next requests.
const GROUP_TIME_MIN: Duration = Duration::from_micros(750);
const WAIT_MAX: Duration = Duration::from_millis(2);
/// After waits in vain, one of this many groups still waits.
const PERIOD_MAX: u32 = 64;

/// See the module.
#[derive(Debug, Default)]
pub struct CommitDelay {
    expected: usize,
    /// The groups that do not wait after the next wait in vain, and from now on.
    backoff: u32,
    skipped: u32,
}

impl CommitDelay {
    /// Records the submissions that were not durable at the end of a sync, those of its group included.
    pub fn synced(&mut self, submissions: usize) {
        self.expected = submissions;
    }

    /// The number of submissions for which the next group waits, and the time limit. `waiting` are there.
    pub fn begin(&mut self, waiting: usize, group_time: Duration) -> Option<(usize, Duration)> {
        if waiting == 0 || waiting >= self.expected || group_time < GROUP_TIME_MIN {
            return None;
        }
        if self.skipped > 0 {
            self.skipped -= 1;
            return None;
        }
        // The wait must be shorter than the sync that it saves.
        Some((self.expected, WAIT_MAX.min(group_time * 3 / 4)))
    }

    /// Records whether all expected submissions have arrived in time.
    pub fn end(&mut self, have_arrived: bool) {
        if have_arrived {
            self.backoff /= 2;
        } else {
            self.skipped = self.backoff;
            self.backoff = (2 * self.backoff + 1).min(PERIOD_MAX - 1);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const SLOW: Duration = Duration::from_millis(2);

    fn waits(delay: &mut CommitDelay, groups: usize, have_arrived: bool) -> usize {
        let wait = |_: &usize| {
            delay.synced(5);
            delay.begin(1, SLOW).inspect(|_| delay.end(have_arrived)).is_some()
        };
        (0..groups).filter(wait).count()
    }

    #[test]
    fn only_an_incomplete_window_on_a_slow_disk_waits() {
        let mut delay = CommitDelay::default();
        delay.synced(5);
        assert_eq!(delay.begin(1, SLOW), Some((5, SLOW * 3 / 4)));
        assert_eq!(delay.begin(1, SLOW * 100), Some((5, WAIT_MAX)));
        assert_eq!(delay.begin(5, SLOW), None);
        assert_eq!(delay.begin(0, SLOW), None);
        assert_eq!(delay.begin(1, SLOW / 10), None);
    }

    #[test]
    fn waits_in_vain_become_rare_until_one_succeeds() {
        let mut delay = CommitDelay::default();
        assert!((10..20).contains(&waits(&mut delay, 640, false)));
        assert!(waits(&mut delay, 640, true) >= 640 - 64);
    }
}
