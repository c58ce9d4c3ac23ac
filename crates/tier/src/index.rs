//! The lists in trailers, with which any object of a tier is two trailers away from its pointer.

use std::collections::VecDeque;

use chronik_metadata::record::{TierObject, TierPointer};

use crate::object::{Sizes, Trailer};

/// One entry for `objects`, which end with `last`.
fn list(objects: &[TierObject], last: &TierObject) -> TierObject {
    objects.iter().fold(TierObject { is_list: true, ..*last }, |sum, object| TierObject {
        first: sum.first.min(object.first),
        bytes: sum.bytes.saturating_add(object.bytes),
        max_timestamp: sum.max_timestamp.max(object.max_timestamp),
        ..sum
    })
}

/// The list for the trailer of the object after `last`, which has `trailer`. It omits objects that end before `start`.
#[must_use]
pub fn earlier_after(
    last: &TierObject,
    trailer: &Trailer,
    start: i64,
    sizes: Sizes,
) -> Vec<TierObject> {
    let kept = trailer.earlier.iter().filter(|object| object.end > start).copied();
    let (mut earlier, singles): (Vec<_>, Vec<_>) = kept.partition(|object| object.is_list);
    match singles.len() < sizes.list_len {
        true => earlier.extend(singles.into_iter().chain([*last])),
        false => earlier.push(list(&singles, last)),
    }
    earlier
}

/// The objects of a tier that end after an offset, in order. The trailers of lists are read on demand.
#[derive(Clone, Debug)]
pub struct Objects {
    from: i64,
    entries: VecDeque<TierObject>,
    /// The first entry is the newest object, and stands for the whole tier.
    is_root: bool,
}

impl Objects {
    /// The objects of `pointer` from the one with the offset `from` on.
    #[must_use]
    pub fn new(pointer: &TierPointer, from: i64) -> Self {
        let from = from.max(pointer.log_start);
        let newest = pointer.newest.filter(|newest| newest.end > from);
        let is_root = newest.is_some_and(|newest| newest.first > from);
        let whole = |newest| TierObject {
            first: from,
            bytes: pointer.bytes,
            max_timestamp: pointer.max_timestamp,
            is_list: true,
            ..newest
        };
        let entries = newest.map(|newest| if is_root { whole(newest) } else { newest });
        Self { from, entries: entries.into_iter().collect(), is_root }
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

    /// Replaces the first entry, which is a list and has this trailer, by its parts.
    pub fn expand(&mut self, trailer: &Trailer) {
        let Some(list) = self.entries.pop_front() else { return };
        self.entries.push_front(TierObject {
            first: trailer.blocks.first().map_or(list.first, |block| block.first),
            bytes: list.trailer_position,
            max_timestamp: trailer
                .blocks
                .iter()
                .map(|block| block.max_timestamp)
                .max()
                .unwrap_or(-1),
            is_list: false,
            ..list
        });
        let is_root = std::mem::take(&mut self.is_root);
        let parts = trailer.earlier.iter().rev().filter(|part| is_root || !part.is_list);
        parts
            .take_while(|part| part.end > self.from)
            .for_each(|part| self.entries.push_front(*part));
    }
}
