//! The lists in trailers, with which any object of a tier is two trailers away from its pointer, or one more after a repair.
//!
//! **Invariant:** an entry stands for its own offsets only. Its object or list can have more.

use std::collections::VecDeque;
use std::ops::Range;

use chronik_metadata::record::{TierObject, TierPointer};

use crate::object::{Sizes, Trailer};

/// One entry for `objects`, which end with `last`.
pub(crate) fn list(objects: &[TierObject], last: &TierObject) -> TierObject {
    objects.iter().fold(TierObject { is_list: true, ..*last }, |sum, object| TierObject {
        first: sum.first.min(object.first),
        bytes: sum.bytes.saturating_add(object.bytes),
        max_timestamp: sum.max_timestamp.max(object.max_timestamp),
        ..sum
    })
}

/// The entry for those of its offsets that are in a range, if there are any.
#[must_use]
pub fn clip(entry: &TierObject, offsets: Range<i64>) -> Option<TierObject> {
    let first = entry.first.max(offsets.start);
    let end = entry.end.min(offsets.end);
    (first < end).then_some(TierObject { first, end, ..*entry })
}

/// As [`clip`], but reduces the size of the entry in proportion to the remaining offsets.
#[must_use]
pub fn slice(entry: &TierObject, offsets: Range<i64>) -> Option<TierObject> {
    let part = clip(entry, offsets)?;
    let length = |of: &TierObject| u128::from(of.end.abs_diff(of.first));
    let bytes = u128::from(entry.bytes) * length(&part) / length(entry);
    Some(TierObject { bytes: u64::try_from(bytes).unwrap_or(entry.bytes), ..part })
}

/// The list for the trailer of the object after `last`, which has `trailer`. It omits objects that
/// end before `start`.
#[must_use]
pub fn earlier_after(
    last: &TierObject,
    trailer: &Trailer,
    start: i64,
    sizes: Sizes,
) -> Vec<TierObject> {
    let mut earlier: Vec<_> =
        trailer.earlier.iter().filter(|object| object.end > start).copied().collect();

    let list_count = earlier.iter().take_while(|object| object.is_list).count();
    if earlier.len() - list_count >= sizes.list_len {
        // The trailer of `last` lists all these objects, so one entry can replace them.
        let singles = earlier.split_off(list_count);
        earlier.push(list(&singles, last));
    } else if last.first < last.end {
        earlier.push(*last);
    }
    earlier
}

/// The objects of a tier that end after an offset, in order. The trailers of lists are read on
/// demand.
#[derive(Clone, Debug)]
pub struct Objects {
    from: i64,
    entries: VecDeque<TierObject>,
    newest: Option<TierObject>,
    restored: Vec<TierObject>,
}

impl Objects {
    /// The objects of `pointer` from the one with the offset `from` on.
    #[must_use]
    pub fn new(pointer: &TierPointer, from: i64) -> Self {
        let from = from.max(pointer.log_start);
        let newest = pointer.newest.filter(|newest| newest.end > from);
        let entry = match newest {
            // The offset is in an earlier object, which the trailer of the newest one lists.
            Some(object) if object.first > from => pointer.list(),
            _ => newest,
        };

        let is_current = |list: &&TierObject| list.generation >= pointer.lowest_generation();
        let restored = pointer.restored.iter().filter(is_current).copied().collect();
        Self { from, entries: entry.into_iter().collect(), newest, restored }
    }

    /// The remaining objects and lists.
    pub fn entries(&self) -> impl Iterator<Item = &TierObject> {
        self.entries.iter()
    }

    /// The next object or list.
    #[must_use]
    pub fn first(&self) -> Option<TierObject> {
        self.entries.front().copied()
    }

    /// Removes the first entry.
    pub fn skip(&mut self) {
        self.entries.pop_front();
    }

    fn replace_first(&mut self, parts: impl DoubleEndedIterator<Item = TierObject>) {
        self.skip();
        for part in parts.rev().filter(|part| part.end > self.from) {
            self.entries.push_front(part);
        }
    }

    /// Replaces the first entry, which is a list and has this trailer, by its parts.
    pub fn expand(&mut self, trailer: &Trailer) {
        let Some(list) = self.first() else { return };
        self.replace_first(
            trailer.parts(&list).filter_map(|part| clip(&part, list.first..list.end)),
        );
    }

    /// Replaces a part of the first entry, which is a list without a readable trailer, by what else
    /// is known about it. `survivors` are the lists in the trailers of other objects, up to its
    /// generation. The offsets for which none is found remain a part of the list, so they are
    /// readable again when it is put back.
    pub fn recover(&mut self, survivors: &[TierObject]) -> Recovered {
        let Some(list) = self.first() else { return Recovered::Nothing };

        let is_same_object =
            |newest: &TierObject| newest.random == list.random && newest.first < list.end;
        if let Some(newest) = self.newest.filter(is_same_object) {
            let parts =
                [slice(&list, list.first..newest.first), clip(&newest, list.first..list.end)];
            self.replace_first(parts.into_iter().flatten());
            return Recovered::Newest;
        }

        let Some(best) = self.best_survivor(&list, survivors) else { return Recovered::Nothing };
        let parts = [
            slice(&list, list.first..best.first),
            slice(&best, list.first..list.end),
            slice(&list, best.end..list.end),
        ];
        self.replace_first(parts.into_iter().flatten());
        Recovered::Generation(best.generation)
    }

    /// The newest list that has some offsets of the `lost` list, and belongs to the same history.
    fn best_survivor(&self, lost: &TierObject, survivors: &[TierObject]) -> Option<TierObject> {
        let own = survivors
            .iter()
            // The cluster of a restored catalog can have continued with other records.
            .filter(|list| list.cluster_id == lost.cluster_id)
            // After a repair, the objects of the last generation can be anywhere in the tier.
            .filter(|list| list.generation < lost.generation || list.end <= lost.end);
        let restored = self.restored.iter().filter(|list| list.generation < lost.generation);

        let needed = lost.first.max(self.from)..lost.end;
        let candidates = own.chain(restored).filter(|list| clip(list, needed.clone()).is_some());
        candidates.copied().max_by_key(|list| {
            // The catalog counts first, because a claim gives up a history that has the same
            // generations and lower catalog numbers.
            let catalog = (list.cluster_id == lost.cluster_id).then_some(list.catalog);
            (catalog, list.generation, list.end == lost.end, list.end)
        })
    }

    /// Treats the first entry, which is a list of which nothing is known, as one object.
    pub fn flatten(&mut self) {
        if let Some(list) = self.entries.front_mut() {
            list.is_list = false;
        }
    }
}

/// The result of [`Objects::recover`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Recovered {
    /// The entry is unchanged.
    Nothing,
    /// The pointer has the offsets of the object itself.
    Newest,
    /// A survivor of this generation lists a part. Earlier generations in its list were committed.
    /// Its own one can be that of a failed upload, whose objects the collector deletes.
    Generation(u64),
}
