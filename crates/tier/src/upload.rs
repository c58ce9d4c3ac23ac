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
    /// Whether an object is damaged, and no repair can replace it alone.
    pub is_damaged: bool,
    /// Whether an operator waits for the upload.
    pub is_awaited: bool,
}

/// The time, and the intervals of uploads.
#[derive(Clone, Copy, Debug)]
pub struct UploadTimes {
    /// The time.
    pub now: Timestamp,
    /// The longest wait of a record.
    pub interval: Duration,
    /// The longest time for which a backup keeps records that its log has removed; `None` for no limit.
    pub removal: Option<Duration>,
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
        Pending { end, bytes, is_damaged, is_awaited }: Pending,
        UploadTimes { now, interval, removal }: UploadTimes,
        sizes: Sizes,
    ) -> Option<Self> {
        let is_backup = old.kind() == TierKind::Backup;
        let since = |time_ms: i64| Duration::from_millis(now.0.abs_diff(time_ms));
        // A new copy costs about one more request for each interval.
        let objects =
            u32::try_from(local.bytes / sizes.object_bytes as u64 + 1).unwrap_or(u32::MAX);
        // A compaction can make a compressed batch larger.
        let is_compacted = old.newest.is_some() && local.compacted_end > old.compacted_end;
        let has_removed = is_backup
            && (is_compacted || old.bytes > local.bytes.saturating_sub(bytes))
            && removal.is_some_and(|limit| {
                since(old.copied_ms) >= interval.saturating_mul(objects).min(limit)
            });
        let is_replaced =
            has_removed || (is_damaged && (is_backup || local.start <= old.log_start));
        let empty = |start| TierPointer::empty(old.tp(), old.kind(), old.generation, start);
        let mut base = match is_backup {
            true if is_replaced || must_copy_again(old, local, sizes) => empty(local.start),
            true => with_start(old, local.start),
            false if is_replaced => empty(old.log_start),
            false => old.clone(),
        };
        if is_backup && base.newest.is_none() && removal.is_some() {
            base.copied_ms = now.0;
            base.compacted_end = local.compacted_end;
        }
        let has_changed = (base.newest, base.log_start) != (old.newest, old.log_start);
        let has_waited = (is_awaited || since(old.uploaded_ms) >= interval)
            && (end.0 > base.end || (has_changed && old.newest.is_some()));
        let is_urgent = has_waited || is_replaced || has_gap(&base, local);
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
