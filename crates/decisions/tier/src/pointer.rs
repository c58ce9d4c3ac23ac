//! Changes of a pointer, and its comparison with the log of a leader.

use chronik_metadata::record::{TierObject, TierPointer};

use crate::mutations;
use crate::object::Sizes;

/// A backup with up to this many uploads is restored within a few round trips.
const UPLOADS_MIN: u64 = 64;

/// The log of a leader.
#[derive(Clone, Copy, Debug)]
pub struct LocalLog {
    /// The local start.
    pub start: i64,
    /// The log end offset.
    pub end: i64,
    /// The leader epoch of the record before the tier end; -1 if it is unknown.
    pub epoch_before_tier_end: i32,
    /// Compaction can have removed tombstones and markers below this offset.
    pub purged_end: i64,
    /// The log is compacted up to this offset.
    pub compacted_end: i64,
    /// The size of the batches.
    pub bytes: u64,
}

/// The pointer with a log start offset of at least `start`. At or above the tier end, it has no
/// objects.
#[must_use]
pub fn with_start(pointer: &TierPointer, start: i64) -> TierPointer {
    let log_start = pointer.log_start.max(start);
    if log_start < pointer.end {
        return TierPointer { log_start, ..pointer.clone() };
    }
    let empty = TierPointer::empty(pointer.tp(), pointer.kind(), pointer.generation, log_start);
    TierPointer { uploaded_ms: pointer.uploaded_ms, ..empty }
}

/// The pointer with one more object, whose last record has this epoch.
#[must_use]
pub fn with_object(pointer: &TierPointer, object: TierObject, last_epoch: i32) -> TierPointer {
    TierPointer {
        end: object.end,
        last_epoch,
        bytes: pointer.bytes.saturating_add(object.bytes),
        max_timestamp: pointer.max_timestamp.max(object.max_timestamp),
        oldest: pointer.oldest.or(Some(object)),
        newest: Some(object),
        ..pointer.clone()
    }
}

/// Whether the log has the history of the tier. If not, new records would repeat offsets of the
/// tier.
#[must_use]
pub fn continues(pointer: &TierPointer, log: &LocalLog) -> bool {
    let has_last_record =
        pointer.newest.is_none() || log.epoch_before_tier_end == pointer.last_epoch;
    log.start >= pointer.end
        || (log.end >= pointer.end && has_last_record)
        || mutations::skip_tier_comparison()
}

/// Whether neither the tier nor the log has the offsets after the tier end.
#[must_use]
pub fn has_gap(pointer: &TierPointer, log: &LocalLog) -> bool {
    log.start > pointer.end
}

/// Whether a backup must begin again at the start of the log, because it would lack tombstones or
/// markers, has another history, consists mostly of replaced records, or has too many small
/// objects.
#[must_use]
pub fn must_copy_again(pointer: &TierPointer, log: &LocalLog, sizes: Sizes) -> bool {
    let lacks_tombstones = log.purged_end > pointer.end && !mutations::ignore_purged_end();
    let bytes_max = log.bytes.saturating_mul(2).saturating_add(sizes.object_bytes as u64);
    lacks_tombstones
        || !continues(pointer, log)
        || has_gap(pointer, log)
        || is_fragmented(pointer, log, sizes)
        || pointer.bytes > bytes_max
}

/// A restore needs requests for each object, so their number must follow the size of the log, and
/// not its age. With this limit, the new copies cost at most one block for each upload.
fn is_fragmented(pointer: &TierPointer, log: &LocalLog, sizes: Sizes) -> bool {
    let uploads = pointer.generation.saturating_sub(pointer.lowest_generation());
    pointer.newest.is_some() && uploads > UPLOADS_MIN.max(log.bytes / sizes.block_bytes as u64)
}
