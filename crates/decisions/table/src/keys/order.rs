//! The order of the events of a key that has moved to another partition.

use std::cmp::Ordering;

use serde::{Deserialize, Serialize};

/// The clocks of a database or of a connector differ by less than this.
const CLOCK_SKEW_MS: u64 = 60_000;

/// The place of a record in its topic and in its database.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Event {
    pub partition: i32,
    pub offset: i64,
    pub timestamp_ms: i64,
    /// `None` for a tombstone, and for a row of format 1.
    pub source: Option<Source>,
}

/// The content of `_kafka_source`. An unknown number is 0, which keeps the keys of a round small.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Source {
    /// The CRC of the name of the source table. A topic can have the events of several shards.
    table: u32,
    time_ms: i64,
    /// The high and the low half.
    position: [u64; 2],
}

impl Source {
    pub fn parse(text: &[u8]) -> Option<Self> {
        let mut parts = str::from_utf8(text).ok()?.rsplitn(3, ' ');
        let position: u128 = parts.next()?.parse().unwrap_or(0);
        let time_ms = parts.next()?.parse().unwrap_or(0);
        let table = chronik_types::crc32c(parts.next()?.as_bytes());
        Some(Self { table, time_ms, position: [(position >> 64) as u64, position as u64] })
    }

    fn has_position(&self) -> bool {
        self.position != [0, 0]
    }
}

impl Event {
    /// Compares it with an event of another partition.
    pub fn order(&self, other: &Self) -> Ordering {
        // One task of a connector writes the events of a table, in their order.
        let by_record = self.timestamp_ms.cmp(&other.timestamp_ms);
        let Some((own, theirs)) = self.source.zip(other.source) else { return by_record };

        let has_times = own.time_ms > 0 && theirs.time_ms > 0;
        let by_time = if has_times { own.time_ms.cmp(&theirs.time_ms) } else { Ordering::Equal };
        let has_positions =
            own.table == theirs.table && own.has_position() && theirs.has_position();
        let by_position =
            if has_positions { own.position.cmp(&theirs.position) } else { Ordering::Equal };

        // Positions begin again after a failover of MySQL, or in a database that was loaded from a dump.
        let is_clear_by_both_clocks = by_time == by_record
            && own.time_ms.abs_diff(theirs.time_ms) > CLOCK_SKEW_MS
            && self.timestamp_ms.abs_diff(other.timestamp_ms) > CLOCK_SKEW_MS;
        if is_clear_by_both_clocks {
            return by_time;
        }
        by_position.then(by_time).then(by_record)
    }

    pub fn source_table(&self) -> Option<u32> {
        self.source.map(|source| source.table)
    }

    /// Whether this truncation removes the row of that event.
    pub fn truncates(&self, row: &Self) -> bool {
        match self.source_table().zip(row.source_table()) {
            Some((own, theirs)) if own != theirs => false,
            _ if self.partition == row.partition => row.offset < self.offset,
            _ => self.order(row).is_gt(),
        }
    }
}
