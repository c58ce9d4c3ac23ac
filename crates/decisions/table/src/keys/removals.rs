//! Deletions and truncations that a table of Debezium remembers.
//!
//! Partitions are read in any order. Without this memory, an older event in another partition would bring a row back.

use serde::{Deserialize, Serialize};

use super::Event;

/// The time for an older event to arrive in its partition, after the table has read the deletion.
const REMEMBERED_MS: i64 = 3_600_000;
/// A file takes further deletions while it is this young and small, so that commits have few files to search.
const GROWING_MS: i64 = 600_000;
const GROWING_ROWS_MAX: u64 = 10_000;
/// The source tables whose last truncation is kept.
const TRUNCATIONS_MAX: usize = 100;

/// The content of the property `chronik.removals`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Removals {
    /// The oldest first.
    pub files: Vec<RemovalFile>,
    truncations: Vec<Event>,
}

/// A Parquet file with a row for each deletion, without fields. No snapshot has it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct RemovalFile {
    /// Its name in the store.
    pub name: String,
    /// Its size.
    pub bytes: u64,
    /// The number of its deletions.
    pub rows: u64,
    /// The time at which the first of them was read.
    pub begun_ms: i64,
}

impl Removals {
    /// Takes out the file that this many new deletions should be merged with.
    pub fn take_growing(&mut self, rows: u64, now_ms: i64) -> Option<RemovalFile> {
        self.files.pop_if(|last| {
            now_ms - last.begun_ms < GROWING_MS && last.rows + rows <= GROWING_ROWS_MAX
        })
    }

    /// Forgets the deletions that no unread event precedes. The table has all records from before `current_ms`.
    pub(crate) fn expire(&mut self, current_ms: i64) {
        self.files.retain(|file| current_ms - file.begun_ms <= GROWING_MS + REMEMBERED_MS);
    }

    pub(crate) fn add_truncation(&mut self, new: Event) {
        match self.truncations.iter_mut().find(|old| old.source_table() == new.source_table()) {
            // A connector repeats events after a restart.
            Some(old) if old.order(&new).is_gt() => {}
            Some(old) => *old = new,
            None => self.truncations.push(new),
        }
        self.truncations.drain(..self.truncations.len().saturating_sub(TRUNCATIONS_MAX));
    }

    /// Whether a truncation that was read earlier removes the row of this event.
    pub(crate) fn is_truncated(&self, event: &Event) -> bool {
        // Its own partition is read in order, and can repeat offsets after a restore.
        let mut of_others =
            self.truncations.iter().filter(|truncation| truncation.partition != event.partition);
        of_others.any(|truncation| truncation.truncates(event))
    }
}
