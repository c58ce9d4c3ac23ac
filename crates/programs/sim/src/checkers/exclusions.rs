//! Checker of the brokers that are excluded for their slow disks: at most one active broker is.

use super::Checked;

/// A broker can be excluded while another excluded one is fenced. After the unfencing, both are excluded until the next
/// heartbeat is committed by a slow disk, and until the problem lists show that.
const OVERLAP_MS_MAX: u64 = 8_000;

/// Observations of the excluded brokers, one after the other.
#[derive(Default)]
pub struct Exclusions {
    overlap_since: Option<u64>,
}

impl Exclusions {
    /// Registers the active brokers that are excluded now.
    pub fn observe(&mut self, excluded: &[u64], now: u64) -> Checked {
        if excluded.len() < 2 {
            self.overlap_since = None;
            return Ok(());
        }

        let since = *self.overlap_since.get_or_insert(now);
        if now - since > OVERLAP_MS_MAX {
            return Err(format!("the nodes {excluded:?} are all excluded since {since}"));
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::Exclusions;
    use crate::checkers::assert_violation;

    #[test]
    fn two_brokers_are_excluded_only_for_a_moment() {
        let mut exclusions = Exclusions::default();
        exclusions.observe(&[1, 2], 1_000).unwrap();
        exclusions.observe(&[2], 2_000).unwrap();
        exclusions.observe(&[2, 3], 20_000).unwrap();
        exclusions.observe(&[2, 3], 28_000).unwrap();
        assert_violation(exclusions.observe(&[2, 3], 28_001), "excluded since 20000");
    }
}
