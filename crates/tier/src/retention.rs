//! Retention of a tier: whole objects by age and by size, as a log does it with segments.

use chronik_metadata::record::{TierObject, TierPointer};

use crate::index::Objects;
use crate::pointer::with_start;

/// The limits of a partition at one time.
#[derive(Clone, Copy, Debug)]
pub struct Retention {
    /// `retention.ms`; negative for no limit.
    pub ms: i64,
    /// `retention.bytes`; negative for no limit.
    pub bytes: i64,
    /// The time, in milliseconds since the Unix epoch.
    pub now_ms: i64,
    /// The size of the local records after the tier end.
    pub later_bytes: u64,
    /// The records from this offset on must stay.
    pub held_from: i64,
}

/// The result of [`Retention::trim`].
#[derive(Debug, PartialEq, Eq)]
pub enum Trimmed {
    /// The pointer without the objects to remove. It has the same generation.
    Done(Box<TierPointer>),
    /// The first entry, which is this list, must be expanded first.
    Expand(TierObject),
}

impl Retention {
    /// Whether the first `bytes` of a tier of `total` bytes can be removed: their newest record has
    /// expired, or the rest of the partition still has `retention.bytes`.
    fn removes(&self, bytes: u64, max_timestamp: i64, total: u64) -> bool {
        let remaining = total.saturating_sub(bytes).saturating_add(self.later_bytes);
        let is_expired = self.ms >= 0
            && max_timestamp >= 0
            && self.now_ms.saturating_sub(max_timestamp) > self.ms;
        is_expired || u64::try_from(self.bytes).is_ok_and(|limit| remaining >= limit)
    }

    /// Whether all objects can be removed. This needs no store.
    #[must_use]
    pub fn empties(&self, pointer: &TierPointer) -> bool {
        pointer.end <= self.held_from
            && self.removes(pointer.bytes, pointer.max_timestamp, pointer.bytes)
    }

    /// Whether [`Self::trim`] can change the pointer.
    #[must_use]
    pub fn is_due(&self, pointer: &TierPointer) -> bool {
        let Some(oldest) = pointer.oldest else { return false };
        let is_below_start = oldest.end <= pointer.log_start;
        // Without timestamps, the age of the object is that of a later one.
        let has_unknown_age = self.ms >= 0 && oldest.max_timestamp < 0;
        is_below_start
            || has_unknown_age
            || self.removes(oldest.bytes, oldest.max_timestamp, pointer.bytes)
    }

    /// Removes objects from the start of `objects`, which began as all objects of `pointer`.
    pub fn trim(&self, pointer: &TierPointer, objects: &mut Objects) -> Trimmed {
        let mut total = objects.entries().map(|entry| entry.bytes).fold(0, u64::saturating_add);
        while let Some(first) = objects.first() {
            // The size of a list includes objects that were removed earlier.
            if first.is_list {
                return Trimmed::Expand(first);
            }

            // An object without timestamps is removed together with the next one that has some.
            let time = objects.entries().map(|entry| entry.max_timestamp).find(|time| *time >= 0);
            let is_held = first.end > self.held_from;
            if is_held || !self.removes(first.bytes, time.unwrap_or(-1), total) {
                let max_timestamp =
                    objects.entries().map(|entry| entry.max_timestamp).fold(-1, i64::max);
                let rest = with_start(pointer, first.first);
                return Trimmed::Done(Box::new(TierPointer {
                    bytes: total,
                    max_timestamp,
                    oldest: Some(first),
                    ..rest
                }));
            }

            total = total.saturating_sub(first.bytes);
            objects.skip();
        }
        Trimmed::Done(Box::new(with_start(pointer, pointer.end)))
    }
}
