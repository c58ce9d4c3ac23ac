//! Lookup of aborted transactions: the newest ones in memory, all others in the transaction indexes.
//!
//! **Invariants**
//! - A lookup takes the segments and the transactions in memory under one lock, so a flush cannot
//!   move a transaction from one to the other between the two.
//! - A change of the segments can remove transactions from the index. It increments the generation
//!   of the log, which invalidates the flushed transactions in memory.

use std::collections::VecDeque;
use std::ops::Range;
use std::sync::Arc;
use std::sync::atomic::Ordering;

use chronik_types::Offset;

use crate::error::ReadError;
use crate::log::{Log, LogState, WrittenLog};
use crate::producers::transactions::AbortedTransaction;
use crate::segment::view::SegmentView;

/// Maximum number of attempts if truncations change the log during the lookup.
const ATTEMPTS: usize = 4;

/// The newest aborted transactions of a log. Most lookups need no others.
#[derive(Debug, Default)]
pub(crate) struct NewestAborted {
    /// All aborted transactions with a marker at or above `from`, ordered by marker.
    list: VecDeque<AbortedTransaction>,
    from: Offset,
    /// The generation of the log when the flushed part of the list was valid.
    generation: u64,
}

impl NewestAborted {
    /// Maximum number of flushed transactions in memory. Small in tests, so that they read files.
    const FLUSHED_MAX: usize = if cfg!(test) { 3 } else { 1_000 };

    pub(crate) fn new(from: Offset) -> Self {
        Self { from, ..Self::default() }
    }

    /// Adds the transaction of the newest marker, if it was aborted.
    pub(crate) fn extend(&mut self, aborted: Option<AbortedTransaction>) {
        self.list.extend(aborted);
    }

    /// Removes the oldest transactions that a flush up to `flushed_end` has written, above the
    /// limit.
    pub(crate) fn forget_flushed(&mut self, flushed_end: Offset) {
        let is_flushed = |oldest: &mut AbortedTransaction| oldest.last_offset < flushed_end;
        while self.list.len() > Self::FLUSHED_MAX
            && let Some(oldest) = self.list.pop_front_if(is_flushed)
        {
            self.from = oldest.last_offset.next();
        }
    }

    /// Removes all transactions with a marker below `end`.
    pub(crate) fn drop_below(&mut self, end: Offset) {
        self.list.retain(|transaction| transaction.last_offset >= end);
        self.from = self.from.max(end);
    }

    /// The transactions that overlap `[from, end)`; `None` if the list does not contain all of them.
    fn between(&self, from: Offset, end: Offset) -> Option<Vec<AbortedTransaction>> {
        if from < self.from {
            return None;
        }
        let first = self.list.partition_point(|transaction| transaction.last_offset < from);
        let mut found = Vec::new();
        for transaction in self.list.range(first..) {
            if transaction.first_offset < end {
                found.push(*transaction);
            }
            // All later transactions start at or above this offset.
            if transaction.last_stable_offset >= end {
                break;
            }
        }
        Some(found)
    }

    /// Those of them that the list contains, and the offset below which their markers are only in files.
    /// Another reader can have extended the list to below `from`. An earlier transaction would make a
    /// consumer skip the committed records of its producer.
    fn part_between(&self, from: Offset, end: Offset) -> Option<(Offset, Vec<AbortedTransaction>)> {
        let from = from.max(self.from);
        Some((from, self.between(from, end)?))
    }

    /// Adds all transactions with a marker in `markers`, which were read from files, unless there
    /// are too many or the list has changed meanwhile.
    fn prepend(&mut self, markers: &Range<Offset>, older: &[AbortedTransaction]) {
        if self.from == markers.end && self.list.len() + older.len() <= Self::FLUSHED_MAX {
            older.iter().rev().for_each(|transaction| self.list.push_front(*transaction));
            self.from = markers.start;
        }
    }
}

impl WrittenLog {
    /// The newest aborted transactions. The producer state must be in memory.
    pub(crate) fn newest_aborted(&mut self) -> &mut NewestAborted {
        let generation = self.generation.load(Ordering::Acquire);
        let newest = &mut self.transactions.aborted;
        if newest.generation != generation {
            newest.generation = generation;
            newest.drop_below(self.segments.end());
        }
        newest
    }
}

impl LogState {
    /// The aborted transactions that overlap `[from, end)`, ordered by first offset. `None` if files
    /// have to be read; see [`Log::aborted_transactions`].
    pub(crate) fn aborted_in_memory(
        &mut self,
        from: Offset,
        end: Offset,
    ) -> Option<Vec<AbortedTransaction>> {
        let Some(written) = &mut self.written else { return Some(Vec::new()) };
        written.producers.loaded()?;
        written.newest_aborted().between(from, end).map(ordered)
    }
}

impl Log {
    /// The aborted transactions that overlap `[from, end)`, ordered by first offset. Blocks: can
    /// read files. The result is valid only for batches of the same generation, which the caller checks.
    pub(crate) fn aborted_transactions(
        self: &Arc<Self>,
        from: Offset,
        end: Offset,
    ) -> Result<Vec<AbortedTransaction>, ReadError> {
        for _ in 0..ATTEMPTS {
            if let Some(found) = self.lock_with_producers()?.aborted_in_memory(from, end) {
                return Ok(found);
            }
            let (view, newest) = self.segment_view_with(from, |written| {
                written.producers.loaded()?;
                written.newest_aborted().part_between(from, end)
            })?;
            let Some((newest_from, newest)) = newest else { continue };
            if let Some(mut found) = self.read_aborted(&view, from..newest_from, end)? {
                found.extend(newest);
                return Ok(ordered(found));
            }
        }
        Err(ReadError::Changed)
    }

    /// Reads the aborted transactions with a marker in `markers` that start below `end`. Keeps them
    /// in memory if there are few, so that the next lookup reads no file. `None` if the log has
    /// changed.
    pub(crate) fn read_aborted(
        &self,
        view: &SegmentView,
        markers: Range<Offset>,
        end: Offset,
    ) -> Result<Option<Vec<AbortedTransaction>>, ReadError> {
        let mut older = Vec::new();
        let mut is_complete = true;
        for viewed in view.segments() {
            if viewed.segment.base >= markers.end {
                break;
            }
            let read = || match self.can_end_lookup_at(view, viewed, end)? {
                true => Ok(None),
                false => self.aborted_in_segment(view, viewed, markers.start).map(Some),
            };
            let aborted = match read() {
                Err(_) if view.has_changed() => return Ok(None),
                Err(ReadError::Disk(error)) => {
                    self.suspect(&error);
                    return Err(error.into());
                }
                aborted => aborted?,
            };
            let Some(aborted) = aborted else {
                is_complete = false;
                break;
            };
            older.extend(aborted.into_iter().filter(|t| markers.contains(&t.last_offset)));
            let is_beyond = |t: &AbortedTransaction| t.last_stable_offset >= end;
            if older.len() > NewestAborted::FLUSHED_MAX && older.last().is_some_and(is_beyond) {
                is_complete = false;
                break;
            }
        }
        let mut state = self.lock();
        if view.has_changed() {
            return Ok(None);
        }
        if let Some(written) = &mut state.written
            && is_complete
        {
            written.newest_aborted().prepend(&markers, &older);
        }
        older.retain(|transaction| transaction.first_offset < end);
        Ok(Some(older))
    }
}

pub(crate) fn ordered(mut aborted: Vec<AbortedTransaction>) -> Vec<AbortedTransaction> {
    aborted.sort_by_key(|transaction| (transaction.first_offset, transaction.last_offset));
    aborted
}

#[cfg(test)]
mod tests {
    use chronik_types::ProducerId;

    use super::*;

    #[test]
    fn a_lookup_gets_no_earlier_transaction_that_another_reader_has_loaded() {
        let aborted = |first| AbortedTransaction {
            producer_id: ProducerId(1),
            first_offset: Offset(first),
            last_offset: Offset(first + 4),
            last_stable_offset: Offset(first + 5),
        };
        let mut newest = NewestAborted::new(Offset(20));
        newest.extend(Some(aborted(25)));
        let part = |newest: &NewestAborted| newest.part_between(Offset(10), Offset(30));
        assert_eq!(part(&newest), Some((Offset(20), vec![aborted(25)])));
        newest.prepend(&(Offset(0)..Offset(20)), &[aborted(5), aborted(15)]);
        assert_eq!(part(&newest), Some((Offset(10), vec![aborted(15), aborted(25)])));
    }
}
