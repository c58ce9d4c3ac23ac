//! First batches of producers that were rejected with an error that clients retry.
//!
//! The cause can end between two batches in flight: the broker learns that it leads the partition, or a replica joins
//! the in-sync set. The leader would then accept the second batch, because an unknown producer may start at any
//! sequence number. After that, the first batch could never be written. So the batches behind a rejected first batch
//! are rejected too, until the client sends it again.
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
    /// The last rejection, until the first batch returns.
    awaited: BTreeMap<Sender, Rejection>,
    /// All rejections within their lifetime, oldest first.
    by_age: VecDeque<(Monotonic, Sender)>,
}

struct Rejection {
    time: Monotonic,
    code: ErrorCode,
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
    pub header: &'r BatchHeader,
}

impl SentBatch<'_> {
    /// The sender and the first sequence number; `None` unless the producer is idempotent.
    fn sequence(self) -> Option<(Sender, i32)> {
        let header = self.header;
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
    /// Remembers a rejected batch, if it is a first one that its client will send again.
    pub fn remember(&self, batch: SentBatch<'_>, code: ErrorCode, now: Monotonic) {
        // The header of a corrupt batch can name any producer.
        if !code.is_retriable() || code == ErrorCode::CorruptMessage {
            return;
        }
        let Some((sender, 0)) = batch.sequence() else { return };

        let mut rejections = self.0.write();
        rejections.awaited.insert(sender.clone(), Rejection { time: now, code });
        rejections.by_age.push_back((now, sender));
        rejections.expire(now);
    }

    /// Checks that a batch does not overtake the first batch of its producer. Every client repeats a batch after the
    /// error, and keeps the order.
    pub fn check(&self, batch: SentBatch<'_>, now: Monotonic) -> Result<(), ErrorCode> {
        if self.0.read().awaited.is_empty() {
            return Ok(());
        }
        let Some((sender, sequence)) = batch.sequence() else { return Ok(()) };

        let mut rejections = self.0.write();
        rejections.expire(now);
        if sequence == 0 {
            rejections.awaited.remove(&sender);
        }
        match rejections.awaited.get(&sender).map(|first| first.code) {
            None => Ok(()),
            // This cause can last, and a client that gives up reports its last error.
            Some(ErrorCode::NotEnoughReplicas) => Err(ErrorCode::NotEnoughReplicas),
            Some(_) => Err(ErrorCode::NotLeaderOrFollower),
        }
    }
}

impl Rejections {
    fn expire(&mut self, now: Monotonic) {
        while let Some((time, sender)) = self.by_age.front()
            && (now.since(*time) >= LIFETIME || self.by_age.len() > BATCHES_MAX)
        {
            if self.awaited.get(sender).is_some_and(|last| last.time == *time) {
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
            header: &BatchHeader::of(&sequenced(7, 0)).unwrap(),
        };
        let second = SentBatch { header: &BatchHeader::of(&sequenced(7, 1)).unwrap(), ..first };
        let rejected = RejectedFirstBatches::default();
        let now = Monotonic::default();

        rejected.remember(first, ErrorCode::TopicAuthorizationFailed, now);
        assert!(rejected.check(second, now).is_ok());

        rejected.remember(first, ErrorCode::NotLeaderOrFollower, now);
        assert!(rejected.check(second, now).is_err());
        assert!(rejected.check(SentBatch { partition: 1, ..second }, now).is_ok());
        assert!(rejected.check(second, now.after(LIFETIME)).is_ok());
    }
}
