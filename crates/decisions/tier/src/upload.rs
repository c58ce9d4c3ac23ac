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
    /// The current time of the wall clock.
    pub now: Timestamp,
    /// The longest wait of a record.
    pub interval: Duration,
    /// The longest time for which a backup keeps records that its log has removed.
    pub removal: Duration,
}

impl UploadTimes {
    /// The distance from now, also to a later time, so that a clock that was ahead stops no upload.
    fn since(&self, time_ms: i64) -> Duration {
        Duration::from_millis(self.now.0.abs_diff(time_ms))
    }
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
    /// An upload is due if records fill an object or have waited for `interval`, or if the tier has
    /// a gap.
    #[must_use]
    pub fn due(
        old: &TierPointer,
        local: &LocalLog,
        pending: Pending,
        times: UploadTimes,
        sizes: Sizes,
    ) -> Option<Self> {
        let is_backup = old.kind() == TierKind::Backup;
        // All objects can be replaced only if the disk has all records, as that of a backup does.
        let is_replaced = if is_backup {
            pending.is_damaged || is_removal_due(old, local, pending.bytes, times, sizes)
        } else {
            pending.is_damaged && local.start <= old.log_start
        };

        let empty = |start| TierPointer::empty(old.tp(), old.kind(), old.generation, start);
        let mut base = match old.kind() {
            TierKind::Backup if is_replaced || must_copy_again(old, local, sizes) => {
                empty(local.start)
            }
            TierKind::Backup => with_start(old, local.start),
            _ if is_replaced => empty(old.log_start),
            _ => old.clone(),
        };
        if is_backup && base.newest.is_none() {
            base.copied_ms = times.now.0;
            base.compacted_end = local.compacted_end;
        }

        let drops_records =
            old.newest.is_some() && (base.newest != old.newest || base.log_start != old.log_start);
        let has_changes = pending.end.0 > base.end || drops_records;
        let has_waited = pending.is_awaited || times.since(old.uploaded_ms) >= times.interval;
        let is_urgent = (has_changes && has_waited) || is_replaced || has_gap(&base, local);
        let fills_object = pending.bytes >= sizes.object_bytes as u64;
        if !is_urgent && !fills_object {
            return None;
        }
        Some(Self { base, end: pending.end, takes_all: is_urgent || is_backup })
    }
}

/// Whether a backup has records that its log has removed, and is old enough to be copied again.
fn is_removal_due(
    backup: &TierPointer,
    local: &LocalLog,
    pending_bytes: u64,
    times: UploadTimes,
    sizes: Sizes,
) -> bool {
    // The sizes do not show each removal, because a compaction can make a compressed batch larger.
    let has_shrunk = backup.bytes > local.bytes.saturating_sub(pending_bytes);
    let is_compacted = backup.newest.is_some() && local.compacted_end > backup.compacted_end;

    // With this wait, the new copies cost about one more request for each interval.
    let objects = u32::try_from(local.bytes / sizes.object_bytes as u64 + 1).unwrap_or(u32::MAX);
    let wait = times.interval.saturating_mul(objects).min(times.removal);
    (has_shrunk || is_compacted) && times.since(backup.copied_ms) >= wait
}

/// The committed tier ends of a partition, with the time at which its leader has seen them.
#[derive(Debug, Default)]
pub struct SeenEnds(VecDeque<SeenEnd>);

#[derive(Debug)]
struct SeenEnd {
    at: Monotonic,
    end: Offset,
}

impl SeenEnds {
    /// Limit of the ends that are added during one delay.
    const ENDS_PER_DELAY: u32 = 8;

    /// Adds the current end. Returns the limit of local retention: the end of `delay` ago if the
    /// store is still written by this cluster, and otherwise 0, because the disk can have the only
    /// good copy.
    pub fn local_limit(
        &mut self,
        now: Monotonic,
        end: Offset,
        delay: Duration,
        is_written: bool,
    ) -> Offset {
        let ends = &mut self.0;
        let spacing = delay / Self::ENDS_PER_DELAY;
        if ends.back().is_none_or(|last| last.end != end && now.since(last.at) >= spacing) {
            ends.push_back(SeenEnd { at: now, end });
        }

        // Of the ends that are older than the delay, only the newest is needed.
        let is_old = |seen: &SeenEnd| now.since(seen.at) >= delay;
        while ends.get(1).is_some_and(is_old) {
            ends.pop_front();
        }

        match ends.front() {
            // The current end can be lower, if the tier has begun again.
            Some(seen) if is_written && is_old(seen) => seen.end.min(end),
            _ => Offset::ZERO,
        }
    }
}
