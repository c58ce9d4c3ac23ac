//! Flush stall: measures for how long flushing has made no progress although it is needed. Pure.

use std::time::Duration;

use chronik_types::Monotonic;

/// State between two observations of the storage.
#[derive(Debug, Default)]
pub(crate) struct FlushStall {
    /// The first observation of the current progress, while a flush is needed.
    unchanged: Option<(Monotonic, u64)>,
}

impl FlushStall {
    /// Takes an observation: whether a flush is `needed`, and the number of flushes so far. Returns
    /// the time since the first observation of this number; zero when no flush is needed.
    pub(crate) fn observe(&mut self, now: Monotonic, needed: bool, flushes: u64) -> Duration {
        if !needed {
            self.unchanged = None;
            return Duration::ZERO;
        }
        match self.unchanged {
            Some((since, known)) if known == flushes => now.since(since),
            _ => {
                self.unchanged = Some((now, flushes));
                Duration::ZERO
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn at(seconds: u64) -> Monotonic {
        Monotonic(Duration::from_secs(seconds))
    }

    #[test]
    fn stall_lasts_from_the_first_observation_until_a_flush_or_no_need() {
        let mut stall = FlushStall::default();
        assert_eq!(stall.observe(at(5), false, 7), Duration::ZERO);
        assert_eq!(stall.observe(at(10), true, 7), Duration::ZERO);
        assert_eq!(stall.observe(at(40), true, 7), Duration::from_secs(30));
        assert_eq!(stall.observe(at(50), true, 8), Duration::ZERO, "a log was flushed");
        assert_eq!(stall.observe(at(55), true, 8), Duration::from_secs(5));
        assert_eq!(stall.observe(at(60), false, 8), Duration::ZERO, "no flush is needed");
        assert_eq!(stall.observe(at(70), true, 8), Duration::ZERO);
    }
}
