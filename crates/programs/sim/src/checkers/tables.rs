//! Compares the rows that a table has of one partition with what is known about its log.
//!
//! Compaction and retention can remove a record before any client has read it, so the content of some offsets is unknown.

use std::collections::BTreeMap;

use super::Checked;

/// The unique content of the record in each row, by offset.
pub type Rows = BTreeMap<i64, u64>;
/// The offsets whose content is known.
pub type Facts = BTreeMap<i64, Fact>;

/// A record in a log.
#[derive(Clone, Copy, Debug)]
pub struct Record {
    pub token: u64,
    pub key: Option<u8>,
    pub is_tombstone: bool,
}

/// What a `read_committed` consumer gets at an offset.
#[derive(Clone, Copy, Debug)]
pub enum Fact {
    Committed(Record),
    /// The outcome of its transaction is unknown.
    Doubtful(Record),
    /// A marker or an aborted record.
    Nothing,
}

/// Checks that each row is a committed record below the position.
pub fn are_committed(rows: &Rows, position: i64, facts: &Facts) -> Checked {
    for (offset, token) in rows {
        let fact = facts.get(offset);
        let is_record = matches!(fact, Some(Fact::Committed(it)) if it.token == *token);
        if !is_record || *offset >= position {
            return Err(format!(
                "record {token} is a row at {offset}, with the position {position}; the log has {fact:?}"
            ));
        }
    }
    Ok(())
}

/// The offsets of the committed records below the position that have no row.
pub fn missing(rows: &Rows, position: i64, facts: &Facts) -> Vec<i64> {
    let committed = facts.range(..position).filter(|(_, fact)| matches!(fact, Fact::Committed(_)));
    committed.map(|(offset, _)| *offset).filter(|offset| !rows.contains_key(offset)).collect()
}

/// Checks that the rows are the last values of their keys below the position, and that no other key has a value.
pub fn are_last_values(rows: &Rows, position: i64, facts: &Facts) -> Checked {
    let mut last = BTreeMap::new();
    for (offset, fact) in facts.range(..position) {
        if let Fact::Committed(Record { key: Some(key), is_tombstone, .. }) = fact {
            last.insert(*key, (*offset, *is_tombstone));
        }
    }
    let is_value = |offset: &&i64| last.values().any(|last| *last == (**offset, false));
    if let Some(offset) = rows.keys().find(|offset| !is_value(offset)) {
        return Err(format!(
            "the row at {offset} is no last value below {position}: {:?}",
            facts.get(offset)
        ));
    }
    for (key, (offset, is_tombstone)) in last {
        let can_delete = |later| match facts.get(&later) {
            Some(Fact::Doubtful(record)) => record.key == Some(key) && record.is_tombstone,
            other => other.is_none(),
        };
        if !is_tombstone && !rows.contains_key(&offset) && !(offset..position).any(can_delete) {
            return Err(format!("key {key} has no row, but a value at {offset}, below {position}"));
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::checkers::assert_violation;

    /// Key 1 is replaced, and key 2 is deleted. Offset 5 is unknown.
    fn facts() -> Facts {
        let record = |token, key, is_tombstone| Record { token, key: Some(key), is_tombstone };
        Facts::from([
            (0, Fact::Committed(record(10, 1, false))),
            (1, Fact::Committed(record(11, 2, false))),
            (2, Fact::Nothing),
            (3, Fact::Committed(record(13, 1, false))),
            (4, Fact::Doubtful(record(14, 2, true))),
            (6, Fact::Committed(record(16, 2, true))),
        ])
    }

    fn rows(offsets: &[i64]) -> Rows {
        offsets.iter().map(|offset| (*offset, *offset as u64 + 10)).collect()
    }

    #[test]
    fn rows_are_committed_records_below_the_position() {
        assert_eq!(are_committed(&rows(&[0, 1, 3]), 4, &facts()), Ok(()));
        assert_violation(are_committed(&rows(&[2]), 4, &facts()), "Nothing");
        assert_violation(are_committed(&rows(&[3]), 3, &facts()), "position 3");
        assert_violation(are_committed(&Rows::from([(0, 7)]), 3, &facts()), "record 7");
    }

    #[test]
    fn only_committed_records_below_the_position_are_missing() {
        assert_eq!(missing(&rows(&[1]), 6, &facts()), [0, 3]);
    }

    #[test]
    fn a_replaced_or_deleted_value_has_no_row() {
        assert_eq!(are_last_values(&rows(&[1, 3]), 4, &facts()), Ok(()));
        assert_violation(are_last_values(&rows(&[0, 1]), 4, &facts()), "row at 0");
        assert_violation(are_last_values(&rows(&[1, 3]), 7, &facts()), "row at 1");
    }

    #[test]
    fn a_value_has_a_row_unless_a_tombstone_can_follow() {
        assert_violation(are_last_values(&rows(&[3]), 4, &facts()), "key 2");
        assert_eq!(are_last_values(&rows(&[3]), 5, &facts()), Ok(()));
        assert_violation(are_last_values(&rows(&[]), 5, &facts()), "key 1");
        assert_eq!(are_last_values(&rows(&[]), 6, &facts()), Ok(()));
    }
}
