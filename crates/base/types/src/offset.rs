//! Offsets in a partition log.

use std::fmt;

/// The offset of a record in a partition log.
///
/// Log start offset, log end offset, durable end offset and high watermark also have this type; the
/// name of the field or parameter shows which one it is. Names with `_end` are exclusive bounds,
/// names with `last_` inclusive ones.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Offset(pub i64);

impl Offset {
    /// The first offset of every log.
    pub const ZERO: Self = Self(0);
    /// -1, which the Kafka protocol uses for "no offset".
    pub const UNKNOWN: Self = Self(-1);

    /// This offset plus `records`; `None` on overflow.
    #[must_use]
    pub fn checked_add(self, records: i64) -> Option<Self> {
        self.0.checked_add(records).map(Self)
    }

    /// The offset after `count` records from this one on. Saturates like [`Offset::next`].
    #[must_use]
    pub fn after_records(self, count: usize) -> Self {
        Self(self.0.saturating_add(i64::try_from(count).unwrap_or(i64::MAX)))
    }

    /// The next offset. Saturates at `i64::MAX`, which no log reaches.
    #[must_use]
    pub fn next(self) -> Self {
        Self(self.0.saturating_add(1))
    }

    /// The number of offsets from `earlier` to this one; negative if `earlier` is greater.
    #[must_use]
    pub fn since(self, earlier: Self) -> i64 {
        self.0.saturating_sub(earlier.0)
    }
}

impl fmt::Display for Offset {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(f)
    }
}
