//! Retention of a tier: whole objects by age and by size, as a log does it with segments.

use chronik_metadata::record::{TierObject, TierPointer};

use crate::KeepReason;
use crate::index::Objects;
use crate::pointer::with_start;

/// The conditions under which `retention.ms` and `retention.bytes` apply to a tier.
#[derive(Clone, Copy, Debug)]
pub struct ExpiryPolicy {
    /// Whether `cleanup.policy` contains `delete`.
    pub has_delete_policy: bool,
    /// Whether a mirror writes the topic.
    pub is_copy: bool,
    /// Whether an operator has paused the cleanup.
    pub is_paused: bool,
}

impl ExpiryPolicy {
    /// Decides whether the limits apply.
    ///
    /// # Errors
    /// The reason to keep records of any age and size.
    pub fn check(self) -> Result<(), KeepReason> {
        if !self.has_delete_policy {
            return Err(KeepReason::NoDeletePolicy);
        }
        if self.is_copy {
            return Err(KeepReason::CopyOfMirror);
        }
        if self.is_paused {
            return Err(KeepReason::CleanupPaused);
        }
        Ok(())
    }
}

/// Decides whether records that were never uploaded can expire, given the trimmed pointer.
///
/// # Errors
/// The reason to keep those records.
pub fn check_local_expiry(trimmed: &TierPointer) -> Result<(), KeepReason> {
    if trimmed.newest.is_some() {
        return Err(KeepReason::OlderObjects);
    }
    Ok(())
}

/// The first object of a tier, or all its objects.
#[derive(Clone, Copy, Debug)]
struct Prefix {
    end: i64,
    bytes: u64,
    /// Negative if it is unknown.
    max_timestamp: i64,
}

impl Prefix {
    fn of(object: &TierObject) -> Self {
        Self { end: object.end, bytes: object.bytes, max_timestamp: object.max_timestamp }
    }
}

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
    /// The limits remove the start of a tier of `total` bytes if the rest of the partition still has
    /// `retention.bytes`, or if its newest record has expired.
    fn check_limits(&self, prefix: Prefix, total: u64) -> Result<(), KeepReason> {
        let remaining = total.saturating_sub(prefix.bytes).saturating_add(self.later_bytes);
        if u64::try_from(self.bytes).is_ok_and(|limit| remaining >= limit) {
            return Ok(());
        }

        if prefix.max_timestamp < 0 {
            return Err(KeepReason::UnknownAge);
        }
        if self.ms < 0 || self.now_ms.saturating_sub(prefix.max_timestamp) <= self.ms {
            return Err(KeepReason::WithinLimits);
        }
        Ok(())
    }

    fn check(&self, prefix: Prefix, total: u64) -> Result<(), KeepReason> {
        if prefix.end > self.held_from {
            return Err(KeepReason::HeldByReader);
        }
        self.check_limits(prefix, total)
    }

    /// Decides whether all objects can be removed.
    pub(crate) fn check_all(&self, pointer: &TierPointer) -> Result<(), KeepReason> {
        let TierPointer { end, bytes, max_timestamp, .. } = *pointer;
        self.check(Prefix { end, bytes, max_timestamp }, bytes)
    }

    /// The trimmed pointer if all objects or none are removed, which also works while the store
    /// fails. `None` if [`Self::trim`] must decide.
    #[must_use]
    pub fn trim_without_store(&self, pointer: &TierPointer) -> Option<TierPointer> {
        if pointer.newest.is_some() && self.check_all(pointer).is_ok() {
            return Some(with_start(pointer, pointer.end));
        }
        (!self.is_due(pointer)).then(|| pointer.clone())
    }

    /// Whether [`Self::trim`] can change the pointer.
    pub(crate) fn is_due(&self, pointer: &TierPointer) -> bool {
        let Some(oldest) = pointer.oldest else { return false };
        let is_below_start = oldest.end <= pointer.log_start;
        // Without timestamps, the age of the object is that of a later one.
        let has_unknown_age = self.ms >= 0 && oldest.max_timestamp < 0;
        is_below_start
            || has_unknown_age
            || self.check_limits(Prefix::of(&oldest), pointer.bytes).is_ok()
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
            let prefix = Prefix { max_timestamp: time.unwrap_or(-1), ..Prefix::of(&first) };
            if self.check(prefix, total).is_err() {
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
