//! Rules for when records are uploaded, and when they can leave the disk.
//!
//! **Invariants**
//! - Only decided and durable records are uploaded.
//! - Local retention stays below a tier end that was committed a delay ago, so that all replicas know it.

use std::collections::VecDeque;
use std::time::Duration;

use chronik_metadata::record::{TierKind, TierPointer};
use chronik_types::{Monotonic, Offset, Timestamp};

use crate::{LocalLog, Sizes, has_gap, must_copy_again, with_start};

/// The records of a leader that its pointer lacks.
#[derive(Clone, Copy, Debug)]
pub struct Pending {
    /// The lower one of the last stable offset and the durable end offset.
    pub end: Offset,
    /// The size of the batches from the tier end to `end`.
    pub bytes: u64,
}

/// An upload that is due.
#[derive(Debug, PartialEq)]
pub struct Upload {
    /// The pointer that the new objects extend.
    pub base: TierPointer,
    /// The end of the records that can be uploaded.
    pub end: Offset,
    /// Whether the last object can be a small one.
    pub takes_all: bool,
}

impl Upload {
    /// An upload is due if records fill an object or have waited for `interval`, or if the tier has a gap.
    #[must_use]
    pub fn due(
        old: &TierPointer,
        local: &LocalLog,
        Pending { end, bytes }: Pending,
        (now, interval): (Timestamp, Duration),
        sizes: Sizes,
    ) -> Option<Self> {
        let is_backup = old.kind() == TierKind::Backup;
        let base = match is_backup {
            true if must_copy_again(old, local, sizes) => {
                TierPointer::empty(old.tp(), old.kind(), old.generation, local.start)
            }
            true => with_start(old, local.start),
            false => old.clone(),
        };
        let waited = Duration::from_millis(now.0.abs_diff(old.uploaded_ms));
        let has_waited = waited >= interval && (end.0 > base.end || base.newest != old.newest);
        let is_urgent = has_waited || has_gap(&base, local);
        (is_urgent || bytes >= sizes.object_bytes as u64).then_some(Self {
            base,
            end,
            takes_all: is_urgent || is_backup,
        })
    }
}

/// The committed tier ends of a partition, with the time at which its leader has seen them.
#[derive(Debug, Default)]
pub struct SeenEnds(VecDeque<(Monotonic, Offset)>);

impl SeenEnds {
    /// Adds the current end. Returns the limit of local retention: the end of `delay` ago if the store is still written
    /// by this cluster, and otherwise 0, because the disk can have the only good copy.
    pub fn local_limit(
        &mut self,
        now: Monotonic,
        end: Offset,
        delay: Duration,
        is_written: bool,
    ) -> Offset {
        let ends = &mut self.0;
        if ends.back().is_none_or(|(at, last)| *last != end && now.since(*at) >= delay / 8) {
            ends.push_back((now, end));
        }
        let is_old = |entry: Option<&(Monotonic, Offset)>| {
            entry.filter(|(at, _)| now.since(*at) >= delay).map(|(_, end)| *end)
        };
        while is_old(ends.get(1)).is_some() {
            ends.pop_front();
        }
        is_old(ends.front()).filter(|_| is_written).map_or(Offset::ZERO, |old| old.min(end))
    }
}
