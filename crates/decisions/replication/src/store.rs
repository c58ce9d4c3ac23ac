//! Replication through the object store (`cross.rack.replication=store`): the layout of its objects, and the decisions
//! when to use it.
//!
//! ```text
//!  leader ── one object for all followers ──► store ── one range ──► follower: verifies, appends, syncs
//!     └───── StoredData: the usual head, and the range in place of the payload ─────┘
//! ```
//!
//! **Invariant:** the store never has the only copy of a record. Only the payload takes another way. So a store that
//! loses or alters an object costs time and money, and never a record.
//!
//! **Not here:** the streams (`chronik-core`), the requests to the store (`chronik-features`).

mod direct_share;
mod health;
mod hedging;
mod layout;
mod traffic;

use std::ops::Range;

use bytes::Bytes;
use chronik_types::{crc32c, crc32c_of_parts};

pub use self::direct_share::{DirectShare, SentBytes};
pub use self::health::StoreHealth;
pub use self::hedging::{Hedging, Winner};
pub use self::layout::{FollowerRange, ObjectLayout, PartitionRecords};
pub use self::traffic::{StoreTraffic, TrafficLimits};
use crate::mutations;

/// Identifies a replication object among those of one leader.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ObjectId(pub u64);

/// The place of a payload in a replication object.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ObjectRange {
    /// The object.
    pub object: ObjectId,
    /// The position of the payload in the object.
    pub start: u32,
    /// The size of the payload.
    pub bytes: u32,
    /// The CRC-32C of the payload. It does not pass through the store.
    pub checksum: u32,
}

impl ObjectRange {
    /// The range at `start` of `object` that should have `payload`.
    #[must_use]
    pub fn of(object: ObjectId, start: u32, payload: &[Bytes]) -> Self {
        let bytes: usize = payload.iter().map(Bytes::len).sum();
        let checksum = crc32c_of_parts(&mut payload.iter().map(|chunk| &chunk[..]));
        Self { object, start, bytes: u32::try_from(bytes).unwrap_or(u32::MAX), checksum }
    }

    /// The positions in the object.
    #[must_use]
    pub fn positions(&self) -> Range<u64> {
        let start = u64::from(self.start);
        start..start + u64::from(self.bytes)
    }

    /// Whether the store has returned the payload unchanged.
    #[must_use]
    pub fn matches(&self, downloaded: &[u8]) -> bool {
        downloaded.len() == self.bytes as usize
            && (crc32c(downloaded) == self.checksum || mutations::skip_object_checksum())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_changed_bit_and_each_other_length_is_noticed() {
        let chunks = [Bytes::from_static(b"first"), Bytes::from_static(b"second")];
        let range = ObjectRange::of(ObjectId(1), 7, &chunks);
        let payload = chunks.concat();
        assert_eq!(range.positions(), 7..18);
        assert!(range.matches(&payload));

        for bit in 0..payload.len() * 8 {
            let mut altered = payload.clone();
            altered[bit / 8] ^= 1 << (bit % 8);
            assert!(!range.matches(&altered));
            assert!(!range.matches(&payload[..bit / 8]));
        }
    }
}
