//! Layout of a replication object: one contiguous range for each follower, with only its own records.
//!
//! The ranges of two consecutive followers overlap in the records that both need:
//!
//! ```text
//! | only A | A and B | only B | B and C | only C |
//! ```
//!
//! So a cluster of three nodes uploads each record once. A larger cluster uploads some records twice. That traffic is
//! free, whereas a single copy would make each follower send several requests, or download the records of others.

use std::collections::BTreeSet;

use bytes::Bytes;
use chronik_types::{Offset, TopicPartition};

use crate::messages::PartitionData;

/// Consecutive batches of one partition, for one follower.
#[derive(Clone, Debug)]
pub struct PartitionRecords {
    /// Their entry in the head of a message.
    pub part: PartitionData,
    /// The batches.
    pub chunks: Vec<Bytes>,
}

/// Equal for the records of two followers that have the same content.
type ContentKey = (TopicPartition, Offset, u32);

impl PartitionRecords {
    fn key(&self) -> ContentKey {
        (self.part.tp, self.part.base_offset, self.part.bytes)
    }
}

/// The range of one follower.
#[derive(Debug)]
pub struct FollowerRange {
    /// Its position in the object.
    pub start: u32,
    /// Its content. Later records of a partition can come before earlier ones.
    pub records: Vec<PartitionRecords>,
}

/// The content of an object, and the ranges of its followers.
#[derive(Debug, Default)]
pub struct ObjectLayout {
    /// The content.
    pub chunks: Vec<Bytes>,
    /// In the order of the followers.
    pub ranges: Vec<FollowerRange>,
}

/// The parts of a range, in their order.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Section {
    SharedWithPrevious,
    Own,
    SharedWithNext,
}

impl ObjectLayout {
    /// Lays out the records of each follower.
    #[must_use]
    pub fn new(followers: Vec<Vec<PartitionRecords>>) -> Self {
        let mut layout = Self::default();
        let mut object_bytes = 0_u32;
        // The records at the end of the object that the current follower needs, too.
        let mut shared = BTreeSet::new();

        let mut followers = followers.into_iter().peekable();
        while let Some(mut records) = followers.next() {
            let of_next: BTreeSet<ContentKey> =
                followers.peek().into_iter().flatten().map(PartitionRecords::key).collect();
            let section = |records: &PartitionRecords| match records.key() {
                key if shared.contains(&key) => Section::SharedWithPrevious,
                key if of_next.contains(&key) => Section::SharedWithNext,
                _ => Section::Own,
            };
            records.sort_by_cached_key(|records| (section(records), records.key()));

            let shared_bytes: u32 = shared.iter().map(|(_, _, bytes)| bytes).sum();
            let start = object_bytes.saturating_sub(shared_bytes);
            for new in records.iter().filter(|it| section(it) != Section::SharedWithPrevious) {
                object_bytes = object_bytes.saturating_add(new.part.bytes);
                layout.chunks.extend_from_slice(&new.chunks);
            }

            let for_next = records.iter().filter(|it| section(it) == Section::SharedWithNext);
            shared = for_next.map(PartitionRecords::key).collect();
            layout.ranges.push(FollowerRange { start, records });
        }
        layout
    }
}

#[cfg(test)]
mod tests {
    use chronik_types::{LeaderEpoch, TopicId, Uuid};
    use proptest::prelude::*;

    use super::*;
    use crate::SubscriptionId;

    /// Records whose size and content follow from their number.
    fn records(number: u8) -> PartitionRecords {
        let content = Bytes::from(vec![number; usize::from(number) + 1]);
        let part = PartitionData {
            tp: TopicPartition { topic_id: TopicId(Uuid([1; 16])), partition: (number % 3).into() },
            leader_epoch: LeaderEpoch(0),
            subscription: SubscriptionId(0),
            base_offset: Offset(number.into()),
            bytes: content.len() as u32,
            high_watermark: Offset::ZERO,
            log_start: Offset::ZERO,
        };
        PartitionRecords { part, chunks: vec![content] }
    }

    proptest! {
        #[test]
        fn each_range_has_exactly_the_records_of_its_follower(
            followers in prop::collection::vec(prop::collection::btree_set(0..12_u8, 0..12), 0..6),
        ) {
            let of_follower = |numbers: &BTreeSet<u8>| numbers.iter().rev().map(|n| records(*n)).collect();
            let layout = ObjectLayout::new(followers.iter().map(of_follower).collect());
            let object = layout.chunks.concat();

            prop_assert_eq!(layout.ranges.len(), followers.len());
            for (range, numbers) in layout.ranges.iter().zip(&followers) {
                let payload: Vec<u8> = range.records.iter().flat_map(|it| it.chunks.concat()).collect();
                prop_assert_eq!(&object[range.start as usize..][..payload.len()], &payload[..]);
                prop_assert_eq!(range.records.len(), numbers.len());
                prop_assert_eq!(&payload.into_iter().collect::<BTreeSet<_>>(), numbers);
            }

            if followers.len() <= 2 {
                let distinct: BTreeSet<_> = followers.iter().flatten().collect();
                let once: usize = distinct.into_iter().map(|number| usize::from(*number) + 1).sum();
                prop_assert_eq!(object.len(), once);
            }
        }
    }
}
