//! Compaction of simulated logs, and the content that every replica must have after it.
//!
//! The value of a record determines its meaning: every fourth value is a tombstone, and every fourth one the
//! marker of an earlier record. Tombstones and markers can be removed immediately.

use std::collections::BTreeMap;

use rand::RngExt;
use rand::rngs::StdRng;

/// The value of a removed record.
pub const REMOVED: u64 = 0;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Kind {
    Tombstone { key: u64 },
    Value { key: u64 },
    Marker,
}

fn kind(value: u64) -> Kind {
    let key = value / 4 % 3;
    match value % 4 {
        0 => Kind::Tombstone { key },
        3 => Kind::Marker,
        _ => Kind::Value { key },
    }
}

/// The value of the record whose transaction a marker ends. Other records can be between them.
fn transaction_of(marker: u64) -> Option<u64> {
    marker.checked_sub(5)
}

/// The result of a compaction: offsets of the removed records, and the purged end offset.
#[derive(Clone, Debug, Default)]
pub struct Compacted {
    pub removed: Vec<i64>,
    pub purged_end: i64,
}

/// Compacts records with these offsets and values. With `purges`, also removes some tombstones and markers.
pub fn compact(records: &[(i64, u64)], purges: bool, rng: &mut StdRng) -> Compacted {
    let mut latest = BTreeMap::new();
    for (offset, value) in records {
        if let Kind::Tombstone { key } | Kind::Value { key } = kind(*value)
            && *value != REMOVED
        {
            latest.insert(key, *offset);
        }
    }
    let mut compacted = Compacted::default();
    let is_latest = |key, offset| latest.get(&key) == Some(&offset);
    let remains = |value| {
        records.iter().any(|(at, other)| {
            let Kind::Value { key } = kind(*other) else { return false };
            Some(*other) == value && is_latest(key, *at)
        })
    };
    for (offset, value) in records.iter().filter(|(_, value)| *value != REMOVED) {
        let (is_removed, is_purged) = match kind(*value) {
            Kind::Value { key } => (!is_latest(key, *offset), false),
            Kind::Tombstone { key } if !is_latest(key, *offset) => (true, false),
            Kind::Tombstone { .. } => (false, true),
            Kind::Marker => (false, !remains(transaction_of(*value))),
        };
        let is_purged = is_purged && purges && rng.random_range(0..2) == 0;
        if is_purged {
            compacted.purged_end = offset + 1;
        }
        if is_removed || is_purged {
            compacted.removed.push(*offset);
        }
    }
    compacted
}

/// Compares the records of a replica with all records that were visible, from the same offset on.
pub fn check(visible: &[u64], replica: &[u64]) -> Result<(), String> {
    let final_values = |values: &[u64]| {
        let mut by_key = BTreeMap::new();
        for value in values.iter().filter(|value| **value != REMOVED) {
            match kind(*value) {
                Kind::Value { key } => by_key.insert(key, *value),
                Kind::Tombstone { key } => by_key.remove(&key),
                Kind::Marker => None,
            };
        }
        by_key
    };
    let (expected, found) = (final_values(visible), final_values(replica));
    if found != expected {
        return Err(format!("final values {found:?}, not {expected:?}"));
    }
    for marker in visible.iter().filter(|value| kind(**value) == Kind::Marker) {
        let data = transaction_of(*marker);
        if data.is_some_and(|data| replica.contains(&data)) && !replica.contains(marker) {
            return Err(format!("the transaction with marker {marker} is open"));
        }
    }
    Ok(())
}
