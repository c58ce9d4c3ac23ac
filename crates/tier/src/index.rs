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

/// The same, with an estimate of their size.
#[must_use]
pub fn slice(entry: &TierObject, offsets: Range<i64>) -> Option<TierObject> {
    let part = clip(entry, offsets)?;
    let length = |of: &TierObject| u128::from(of.end.abs_diff(of.first));
    let bytes = u128::from(entry.bytes) * length(&part) / length(entry);
    Some(TierObject { bytes: u64::try_from(bytes).unwrap_or(entry.bytes), ..part })
}

/// The list for the trailer of the object after `last`, which has `trailer`. It omits objects that end before `start`.
#[must_use]
pub fn earlier_after(
    last: &TierObject,
    trailer: &Trailer,
    start: i64,
    sizes: Sizes,
) -> Vec<TierObject> {
    let mut earlier: Vec<_> =
        trailer.earlier.iter().filter(|object| object.end > start).copied().collect();
    let lists = earlier.iter().take_while(|object| object.is_list).count();
    if earlier.len() - lists < sizes.list_len {
        earlier.extend((last.first < last.end).then_some(*last));
    } else {
        let full = earlier.split_off(lists);
        earlier.push(list(&full, last));
    }
    earlier
}

/// The objects of a tier that end after an offset, in order. The trailers of lists are read on demand.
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
        let entry = newest.and_then(|it| if it.first > from { pointer.list() } else { newest });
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

    /// Skips it.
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

    /// Replaces a part of the first entry, which is a list without a readable trailer, by what else is known about it.
    /// `survivors` are the lists in the trailers of other objects, up to its generation. The offsets for which none is
    /// found remain a part of the list, so they are readable again when it is put back.
    pub fn recover(&mut self, survivors: &[TierObject]) -> Recovered {
        let Some(list) = self.first() else { return Recovered::Nothing };
        let is_list = |newest: &TierObject| newest.random == list.random && newest.first < list.end;
        if let Some(newest) = self.newest.filter(is_list) {
            let parts =
                [slice(&list, list.first..newest.first), clip(&newest, list.first..list.end)];
            self.replace_first(parts.into_iter().flatten());
            return Recovered::Newest;
        }
        // After a repair, the objects of the last generation can be anywhere in the tier.
        let is_earlier =
            |one: &&TierObject| one.generation < list.generation || one.end <= list.end;
        // The cluster of a restored catalog can have continued with other records.
        let own =
            survivors.iter().filter(|one| one.cluster_id == list.cluster_id).filter(is_earlier);
        let restored = self.restored.iter().filter(|one| one.generation < list.generation);
        let useful = own
            .chain(restored)
            .filter(|one| clip(one, list.first.max(self.from)..list.end).is_some());
        // A claim gives up a history with the same generations, and lower numbers of catalogs.
        let catalog = |one: &TierObject| (one.cluster_id == list.cluster_id).then_some(one.catalog);
        let Some(&best) =
            useful.max_by_key(|one| (catalog(one), one.generation, one.end == list.end, one.end))
        else {
            return Recovered::Nothing;
        };
        let parts = [
            slice(&list, list.first..best.first),
            slice(&best, list.first..list.end),
            slice(&list, best.end..list.end),
        ];
        self.replace_first(parts.into_iter().flatten());
        Recovered::Generation(best.generation)
    }

    /// Treats the first entry, which is a list of which nothing is known, as one object.
    pub fn flatten(&mut self) {
        self.entries.front_mut().into_iter().for_each(|list| list.is_list = false);
    }
}

/// The result of [`Objects::recover`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Recovered {
    /// The entry is unchanged.
    Nothing,
    /// The pointer has the offsets of the object itself.
    Newest,
    /// A survivor of this generation lists a part. Earlier generations in its list were committed. Its own one can be
    /// that of a failed upload, whose objects the collector deletes.
    Generation(u64),
}
