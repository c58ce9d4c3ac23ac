//! Checker of the problem list: a cluster that reports no problem for long serves all its records, and its
//! backup and its mirror have those that their status claims.

use std::fmt::Display;

use super::Checked;

/// Time for which a record can be unreadable while no node reports a problem.
const UNREPORTED_MS_MAX: u64 = 15_000;

/// Reads of one committed record after the other, and the problem lists between them.
#[derive(Default)]
pub struct Honesty {
    /// The first failed read since the last successful one and the last problem.
    unreported_since: Option<u64>,
}

impl Honesty {
    /// Registers that a record was read, or that a node has reported a problem or has not responded.
    pub fn excuse(&mut self) {
        self.unreported_since = None;
    }

    /// Registers a failed read after which all nodes have reported that there is no problem.
    pub fn fail_while_healthy(&mut self, record: impl Display, now: u64) -> Checked {
        let since = *self.unreported_since.get_or_insert(now);
        if now - since > UNREPORTED_MS_MAX {
            return Err(format!("{record} is unreadable since {since}, but no node has a problem"));
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::Honesty;
    use crate::checkers::assert_violation;

    #[test]
    fn an_unreadable_record_is_reported_in_time() {
        let mut honesty = Honesty::default();
        honesty.fail_while_healthy("a-0 7", 1_000).unwrap();
        honesty.excuse();
        honesty.fail_while_healthy("a-0 7", 20_000).unwrap();
        honesty.fail_while_healthy("a-0 7", 35_000).unwrap();
        assert_violation(honesty.fail_while_healthy("a-0 7", 35_001), "unreadable since 20000");
    }
}
