//! Retention of a tier: whole objects by age and by size, as a log does it with segments.
//!
//! **Invariant:** an object without any timestamp expires by its time in the store, and so not before its
//! upload. An object of unknown age is removed together with the next one.

use std::collections::BTreeMap;

use chronik_metadata::record::{TierObject, TierPointer};
use chronik_protocol::batch::HEADER_BYTES;
use chronik_types::Timestamp;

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
    /// The time of this object must be added to [`UploadedAt`] first.
    Date(TierObject),
}

/// The times of objects in the store, by the random part of their names; `None` if the store has none.
pub type UploadedAt = BTreeMap<u64, Option<Timestamp>>;

impl Retention {
    /// The limits remove the start of a tier of `total` bytes if the rest of the partition still has
    /// `retention.bytes`, or if its newest record has expired.
    fn check_limits(&self, prefix: Prefix, total: u64) -> Result<(), KeepReason> {
        let remaining = total.saturating_sub(prefix.bytes).saturating_add(self.later_bytes);
        if u64::try_from(self.bytes).is_ok_and(|limit| remaining >= limit) {
            return Ok(());
        }

        if self.ms >= 0 && prefix.max_timestamp < 0 {
            return Err(KeepReason::UnknownAge);
        }
        if !self.is_expired(prefix.max_timestamp) {
            return Err(KeepReason::WithinLimits);
        }
        Ok(())
    }

    fn is_expired(&self, time_ms: i64) -> bool {
        self.ms >= 0 && self.now_ms.saturating_sub(time_ms) > self.ms
    }

    fn check(&self, prefix: Prefix, total: u64) -> Result<(), KeepReason> {
        if prefix.end > self.held_from {
            return Err(KeepReason::HeldByReader);
        }
        self.check_limits(prefix, total)
    }

    /// Decides from the pointer alone whether all objects can be removed.
    pub(crate) fn check_all(&self, pointer: &TierPointer) -> Result<(), KeepReason> {
        let TierPointer { end, bytes, .. } = *pointer;

        // The highest timestamp says nothing about objects without timestamps. Those before the newest object are not
        // younger than its upload.
        let max_timestamp = match pointer.newest {
            Some(newest) if newest.max_timestamp < 0 => -1,
            _ => pointer.max_timestamp.max(pointer.uploaded_ms),
        };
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
        let limits = self.check_limits(Prefix::of(&oldest), pointer.bytes);
        is_below_start || matches!(limits, Ok(()) | Err(KeepReason::UnknownAge))
    }

    /// Removes objects from the start of `objects`, which began as all objects of `pointer`.
    pub fn trim(
        &self,
        pointer: &TierPointer,
        objects: &mut Objects,
        uploads: &UploadedAt,
    ) -> Trimmed {
        let mut total = objects.entries().map(|entry| entry.bytes).fold(0, u64::saturating_add);
        while let Some(first) = objects.first() {
            let is_removed = match first.is_list {
                true => self.removes_list(&first, uploads),
                false => self.removes_object(&first, objects, total, uploads),
            };
            let is_removed = match is_removed {
                Ok(is_removed) => is_removed,
                Err(Undated(object)) => return Trimmed::Date(*object),
            };

            // The size of a list includes objects that were removed earlier.
            if !is_removed && first.is_list {
                return Trimmed::Expand(first);
            }
            if !is_removed {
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

    /// Whether a list without any timestamps has expired as a whole, which saves a request for each of its objects. The
    /// object with the list was written after all their records.
    fn removes_list(&self, list: &TierObject, uploads: &UploadedAt) -> Result<bool, Undated> {
        if list.max_timestamp >= 0 || self.ms < 0 || list.end > self.held_from {
            return Ok(false);
        }
        Ok(age_start(list, uploads)?.is_some_and(|time| self.is_expired(time)))
    }

    /// Whether the `first` of `objects` is removed.
    fn removes_object(
        &self,
        first: &TierObject,
        objects: &Objects,
        total: u64,
        uploads: &UploadedAt,
    ) -> Result<bool, Undated> {
        match self.check(Prefix::of(first), total) {
            Err(KeepReason::UnknownAge) => {}
            checked => return Ok(checked.is_ok()),
        }

        for entry in objects.entries() {
            if let Some(time) = age_start(entry, uploads)? {
                return Ok(self.is_expired(time));
            }
        }
        Ok(false)
    }
}

/// An object whose time the store has not been asked for.
struct Undated(Box<TierObject>);

/// The time from which the age of an entry counts: its highest timestamp, or its upload if it has none.
fn age_start(entry: &TierObject, uploads: &UploadedAt) -> Result<Option<i64>, Undated> {
    if entry.max_timestamp >= 0 {
        return Ok(Some(entry.max_timestamp));
    }
    // The placeholder for lost offsets has no records, and its late upload must not keep the objects behind it.
    if !entry.is_list && entry.trailer_position <= HEADER_BYTES as u64 {
        return Ok(None);
    }

    let uploaded = uploads.get(&entry.random).ok_or_else(|| Undated(Box::new(*entry)))?;
    Ok(uploaded.map(|time| time.0))
}
