//! First batches of producers that arrived before this broker led their partition.
//!
//! A client can learn of a new partition a moment before its leader does. The leader then rejects the first
//! batch, but would accept the second one in flight, because an unknown producer may start at any sequence
//! number. After that, the first batch could never be written. So the batches behind a rejected first batch are
//! rejected too, until the client sends it again.
//!
//! Kafka 4.5 instead requires sequence number 0 in an empty log (KAFKA-15591). That rule also rejects a
//! producer that continues after its topic was deleted and created again.

use std::collections::{BTreeMap, VecDeque};
use std::time::Duration;

use chronik_protocol::batch::BatchHeader;
use chronik_types::{ErrorCode, Monotonic, ProducerEpoch, ProducerId, TopicId};
use parking_lot::RwLock;

/// The time in which the other batches in flight arrive. The first batch may never return, because another
/// leader can accept it.
const LIFETIME: Duration = Duration::from_secs(5);
/// Limit of the batches that are remembered.
const BATCHES_MAX: usize = 10_000;
/// No topic has a longer name.
const NAME_BYTES_MAX: usize = 249;

/// The first batches that this broker has rejected recently.
#[derive(Default)]
pub(crate) struct RejectedFirstBatches(RwLock<Rejections>);

#[derive(Default)]
struct Rejections {
    /// The time of the last rejection, until the first batch returns.
    awaited: BTreeMap<Sender, Monotonic>,
    /// All rejections within their lifetime, oldest first.
    by_age: VecDeque<(Monotonic, Sender)>,
}

/// A producer in a partition. A request has either the name or the ID of the topic.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
struct Sender {
    producer: ProducerId,
    epoch: ProducerEpoch,
    topic_name: String,
    topic_id: TopicId,
    partition: i32,
}

/// A batch of a request, with its destination.
#[derive(Clone, Copy)]
pub(crate) struct SentBatch<'r> {
    pub topic_name: &'r str,
    pub topic_id: TopicId,
    pub partition: i32,
    pub bytes: &'r [u8],
}

impl SentBatch<'_> {
    /// The sender and the first sequence number; `None` unless the producer is idempotent.
    fn sequence(self) -> Option<(Sender, i32)> {
        let header = BatchHeader::of(self.bytes).ok()?;
        if header.producer_id == ProducerId::NONE || self.topic_name.len() > NAME_BYTES_MAX {
            return None;
        }
        let sender = Sender {
            producer: header.producer_id,
            epoch: header.producer_epoch,
            topic_name: self.topic_name.to_owned(),
            topic_id: self.topic_id,
            partition: self.partition,
        };
        Some((sender, header.base_sequence))
    }
}

impl RejectedFirstBatches {
    /// Remembers a rejected batch, if it is a first one and may have arrived before the partition.
    pub fn remember(&self, batch: SentBatch<'_>, code: ErrorCode, now: Monotonic) {
        let may_be_early = matches!(
            code,
            ErrorCode::UnknownTopicOrPartition
                | ErrorCode::UnknownTopicId
                | ErrorCode::NotLeaderOrFollower
        );
        if !may_be_early {
            return;
        }
        let Some((sender, 0)) = batch.sequence() else { return };

        let mut rejections = self.0.write();
        rejections.awaited.insert(sender.clone(), now);
        rejections.by_age.push_back((now, sender));
        rejections.expire(now);
    }

    /// Whether a batch can be appended without overtaking the first batch of its producer.
    pub fn admits(&self, batch: SentBatch<'_>, now: Monotonic) -> bool {
        if self.0.read().awaited.is_empty() {
            return true;
        }
        let Some((sender, sequence)) = batch.sequence() else { return true };

        let mut rejections = self.0.write();
        rejections.expire(now);
        if sequence == 0 {
            rejections.awaited.remove(&sender);
        }
        !rejections.awaited.contains_key(&sender)
    }
}

impl Rejections {
    fn expire(&mut self, now: Monotonic) {
        while let Some((time, sender)) = self.by_age.front()
            && (now.since(*time) >= LIFETIME || self.by_age.len() > BATCHES_MAX)
        {
            if self.awaited.get(sender) == Some(time) {
                self.awaited.remove(sender);
            }
            self.by_age.pop_front();
        }
    }
}

#[cfg(test)]
mod tests {
    use chronik_types::Uuid;

    use super::*;
    use crate::api::records::produce::tests::sequenced;

    #[test]
    fn only_the_same_partition_waits_and_only_for_the_lifetime() {
        let first = SentBatch {
            topic_name: "orders",
            topic_id: TopicId(Uuid::ZERO),
            partition: 0,
            bytes: &sequenced(7, 0),
        };
        let second = SentBatch { bytes: &sequenced(7, 1), ..first };
        let rejected = RejectedFirstBatches::default();
        let now = Monotonic::default();

        rejected.remember(first, ErrorCode::TopicAuthorizationFailed, now);
        assert!(rejected.admits(second, now));

        rejected.remember(first, ErrorCode::NotLeaderOrFollower, now);
        assert!(!rejected.admits(second, now));
        assert!(rejected.admits(SentBatch { partition: 1, ..second }, now));
        assert!(rejected.admits(second, now.after(LIFETIME)));
    }
}
