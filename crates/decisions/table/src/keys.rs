//! The keys of one commit, and the rows that they replace.
//!
//! Within a partition, the last record of a key wins. In the mode `debezium`, a key can be in several partitions, and
//! [`Event::order`] decides between them. So a stored row can also outdate a new one.

mod hash;
pub(crate) mod index;
mod order;
mod removals;
mod shapes;

use std::collections::BTreeMap;
use std::ops::Range;

pub(crate) use self::hash::{KeyHash, KeyHasher};
use self::index::Block;
pub use self::index::{IndexLocation, KeyIndex};
pub(crate) use self::order::{Event, Source};
pub use self::removals::{RemovalFile, Removals};
pub(crate) use self::shapes::{KeyContext, KeyShapes};
use crate::parquet_file::{Downloaded, Selection, Stored};
use crate::{Columns, Error, Result, TableMode};

/// The memory of a change, with its entry in the index and the spare capacity of their lists.
const CHANGE_BYTES: usize = 128;
/// Each row of the table is compared with all truncations of a commit.
const TRUNCATIONS_MAX: usize = 64;

/// What one record does to its key.
#[derive(Clone, Copy)]
struct Change {
    hash: KeyHash,
    /// Its place in the order of reading.
    sequence: u32,
    /// The number of its row in the batch; `None` for a removal.
    row: Option<u32>,
    event: Event,
}

/// The changes of a batch to keyed rows.
pub struct Keys {
    pub(crate) hasher: KeyHasher,
    source_id: Option<i32>,
    /// After [`Self::resolve`], they are sorted by hash, with one for each partition of a key, and the winner first.
    changes: Vec<Change>,
    /// Offsets whose earlier rows are deleted: the ends of ranges, by partition and start. They do not overlap.
    removed: BTreeMap<(i32, i64), i64>,
    truncations: Vec<Event>,
}

/// The result of the search in one file.
#[derive(Debug, Default)]
pub struct Matches {
    /// The positions of its rows that the batch replaces or removes.
    pub replaced: Vec<u64>,
    /// The positions of rows from other partitions, whose order only [`Keys::scan`] can tell.
    pub undecided: Vec<u64>,
    /// The numbers of rows in the batch that are older than a row of the file.
    pub outdated: Vec<u64>,
}

impl Keys {
    pub(crate) fn new(mode: TableMode, columns: &Columns) -> Self {
        Self {
            hasher: KeyHasher::new(mode, &columns.key_shapes),
            source_id: columns.source_id,
            changes: Vec::new(),
            removed: BTreeMap::new(),
            truncations: Vec::new(),
        }
    }

    pub(crate) fn set(&mut self, hash: KeyHash, event: Event, row: Option<u32>) {
        self.changes.push(Change { hash, sequence: self.changes.len() as u32, row, event });
    }

    pub(crate) fn remove(&mut self, partition: i32, offsets: Range<i64>) {
        if !offsets.is_empty() {
            self.removed.insert((partition, offsets.start), offsets.end);
        }
    }

    pub(crate) fn truncate(&mut self, event: Event) {
        self.truncations.push(event);
    }

    pub(crate) fn bytes(&self) -> usize {
        CHANGE_BYTES * (self.changes.len() + self.removed.len())
    }

    pub(crate) fn is_full(&self) -> bool {
        self.changes.len() >= index::ROWS_MAX || self.truncations.len() >= TRUNCATIONS_MAX
    }

    /// Finds the last change of each key. Returns the rows of the other changes.
    pub(crate) fn resolve(&mut self) -> Vec<u64> {
        let mut outdated = Vec::new();

        // Within a partition, the change that was read last wins.
        self.changes
            .sort_unstable_by_key(|change| (change.hash, change.event.partition, change.sequence));
        self.changes.dedup_by(|later, kept| {
            if later.hash != kept.hash || later.event.partition != kept.event.partition {
                return false;
            }
            // A tombstone follows each deletion, but only the deletion has a position.
            let repeats_deletion =
                kept.row.is_none() && later.row.is_none() && later.event.source.is_none();
            if !repeats_deletion {
                outdated.extend(kept.row.map(u64::from));
                *kept = *later;
            }
            true
        });

        // Between partitions, the order of the events decides. The winner moves to the front.
        for of_key in self.changes.chunk_by_mut(|left, right| left.hash == right.hash) {
            let Some((winner, others)) = of_key.split_first_mut() else { continue };
            for other in others {
                if other.follows(&winner.event) {
                    std::mem::swap(winner, other);
                }
                outdated.extend(other.row.map(u64::from));
            }
        }
        outdated
    }

    /// The positions of the truncated rows in a file of the batch itself.
    pub(crate) fn truncated_rows(&self, file: &Stored) -> Result<Vec<u64>> {
        let mut truncated = Vec::new();
        if !self.truncations.is_empty() {
            file.visit_keys(self.source_id, &Selection::All, |row| {
                if self.is_truncated(&row.event) {
                    truncated.push(row.position);
                }
            })?;
        }
        Ok(truncated)
    }

    /// Whether no earlier row can be deleted.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.changes.is_empty() && !self.needs_scan()
    }

    /// Whether rows are deleted whatever their keys are, so that no index helps.
    #[must_use]
    pub fn needs_scan(&self) -> bool {
        !self.removed.is_empty() || !self.truncations.is_empty()
    }

    /// The bytes of a file for [`Self::look_up`].
    #[must_use]
    pub fn index_ranges(&self, index: &KeyIndex) -> Vec<Range<u64>> {
        let wanted = index.blocks().filter(|block| !self.changes_in(block).is_empty());
        index::coalesce(wanted.map(|block| block.bytes))
    }

    /// Searches the index of a file.
    ///
    /// # Errors
    /// If it is damaged.
    pub fn look_up(&self, index: &KeyIndex, downloaded: &Downloaded) -> Result<Matches> {
        let mut matches = Matches::default();
        for block in index.blocks() {
            let candidates = self.changes_in(&block);
            if candidates.is_empty() {
                continue;
            }

            let bytes = downloaded.get(&block.bytes).ok_or(Error::Malformed)?;
            for entry in block.entries(&bytes)? {
                match changes_of(candidates, entry.hash()) {
                    [] => {}
                    // A partition is read in order, so its change is later than the stored row.
                    changes if has_partition(changes, entry.partition()) => {
                        matches.replaced.push(entry.row())
                    }
                    _ => matches.undecided.push(entry.row()),
                }
            }
        }
        matches.undecided.sort_unstable();
        Ok(matches)
    }

    /// The bytes that a file lacks for [`Self::scan`].
    #[must_use]
    pub fn scan_ranges(&self, file: &Stored, selection: &Selection) -> Vec<Range<u64>> {
        file.missing_keys(self.source_id, selection)
    }

    /// Searches the columns of a file.
    ///
    /// # Errors
    /// If it is damaged.
    pub fn scan(&self, file: &Stored, selection: &Selection) -> Result<Matches> {
        let mut hasher = KeyHasher::new(self.hasher.mode, &self.hasher.shapes);
        let mut matches = Matches::default();
        file.visit_keys(self.source_id, selection, |row| {
            let event = &row.event;
            let changes = row
                .hash(&mut hasher)
                .map(|hash| changes_of(&self.changes, hash))
                .unwrap_or_default();
            let is_replaced = match changes.first() {
                None => false,
                // A partition is read in order, so its change is later than the stored row.
                Some(_) if has_partition(changes, event.partition) => true,
                Some(winner) if winner.follows(event) => true,
                // The stored row is later than all changes, so the new row is deleted instead.
                Some(winner) => {
                    matches.outdated.extend(winner.row.map(u64::from));
                    false
                }
            };
            if is_replaced || self.is_removed(event) || self.is_truncated(event) {
                matches.replaced.push(row.position);
            }
        })?;
        Ok(matches)
    }

    fn changes_in(&self, block: &Block) -> &[Change] {
        let start = self.changes.partition_point(|change| change.hash.high < *block.hashes.start());
        let end = self.changes.partition_point(|change| change.hash.high <= *block.hashes.end());
        self.changes.get(start..end).unwrap_or_default()
    }

    fn is_removed(&self, row: &Event) -> bool {
        let before = self.removed.range(..=(row.partition, row.offset)).next_back();
        before.is_some_and(|((partition, _), end)| *partition == row.partition && row.offset < *end)
    }

    fn is_truncated(&self, row: &Event) -> bool {
        self.truncations.iter().any(|truncation| truncation.truncates(row))
    }
}

impl Change {
    /// Whether it is later than an event of another partition. In a tie, a row wins: a changed key is deleted and
    /// inserted at one position.
    fn follows(&self, other: &Event) -> bool {
        let order = self.event.order(other);
        order.is_gt() || (order.is_eq() && self.row.is_some())
    }
}

fn changes_of(sorted: &[Change], hash: KeyHash) -> &[Change] {
    let (_, rest) = sorted.split_at(sorted.partition_point(|change| change.hash < hash));
    rest.split_at(rest.iter().take_while(|change| change.hash == hash).count()).0
}

fn has_partition(changes: &[Change], partition: i32) -> bool {
    changes.iter().any(|change| change.event.partition == partition)
}
