//! The sequence numbers that kafkajs has sent again with another batch, and the decision about each such batch.
//!
//! `api/records/produce/reused_sequences.rs` explains the cases.

use std::collections::BTreeMap;
use std::time::Duration;

use chronik_log::{AppendOrigin, LastBatch};
use chronik_types::{Monotonic, ProducerEpoch, ProducerId, TopicPartition};
use parking_lot::Mutex;

/// The time for which a client is asked to retry. It must fail and abort before its transaction times out, by default
/// after a minute, because that fences the producer.
const RETRY_FOR: Duration = Duration::from_secs(15);
/// The number of refusals that are remembered. Those of the oldest connections are forgotten first.
const REFUSALS_MAX: usize = 50_000;

/// The sequence numbers of a producer in a partition, as one connection sends them.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct SentSequence {
    pub connection: u64,
    pub producer: ProducerId,
    pub epoch: ProducerEpoch,
    pub tp: TopicPartition,
    pub first_sequence: i32,
}

/// The time at which each sequence number was first refused.
#[derive(Default)]
pub(crate) struct RefusedSequences(Mutex<BTreeMap<SentSequence, Monotonic>>);

/// What happens to a batch with the first sequence number of the last one.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Decision {
    Append(AppendOrigin),
    /// A retry of the request can succeed.
    Retry,
    /// The retry of the stored batch has not come.
    Fail,
}

impl RefusedSequences {
    pub(crate) fn decide(&self, sent: SentSequence, last: LastBatch, now: Monotonic) -> Decision {
        let mut refused = self.0.lock();
        let refused_at = refused.get(&sent).copied();

        match (last, refused_at) {
            (LastBatch { is_open: true, has_same_records: true }, _) => {
                Decision::Append(AppendOrigin::Client)
            }
            // A late copy has the stored records. It is also not repeated, because its client has left the connection.
            (LastBatch { is_open: false, has_same_records: false }, _)
            | (LastBatch { is_open: false, .. }, Some(_)) => {
                Decision::Append(AppendOrigin::ReusingClient)
            }
            (_, Some(refused_at)) if now.since(refused_at) >= RETRY_FOR => Decision::Fail,
            (_, Some(_)) => Decision::Retry,
            (_, None) => {
                if refused.len() >= REFUSALS_MAX {
                    refused.pop_first();
                }
                refused.insert(sent, now);
                Decision::Retry
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use chronik_types::TopicId;

    use super::*;

    fn sent(connection: u64) -> SentSequence {
        SentSequence {
            connection,
            producer: ProducerId(7),
            epoch: ProducerEpoch(0),
            tp: TopicPartition { topic_id: TopicId::default(), partition: 0 },
            first_sequence: 3,
        }
    }

    fn at(seconds: u64) -> Monotonic {
        Monotonic(Duration::from_secs(seconds))
    }

    #[test]
    fn other_records_wait_for_the_retry_of_the_stored_batch_only_for_a_time() {
        let refused = RefusedSequences::default();
        let other = LastBatch { is_open: true, has_same_records: false };
        let decisions = [100, 114, 115].map(|seconds| refused.decide(sent(1), other, at(seconds)));
        assert_eq!(decisions, [Decision::Retry, Decision::Retry, Decision::Fail]);

        let retry = LastBatch { is_open: true, has_same_records: true };
        assert_eq!(refused.decide(sent(1), retry, at(116)), Decision::Append(AppendOrigin::Client));
    }

    #[test]
    fn the_records_of_an_ended_transaction_are_appended_only_if_a_connection_repeats_them() {
        let refused = RefusedSequences::default();
        let same = LastBatch { is_open: false, has_same_records: true };
        let decisions = [1, 2, 2].map(|connection| refused.decide(sent(connection), same, at(0)));
        let append = Decision::Append(AppendOrigin::ReusingClient);
        assert_eq!(decisions, [Decision::Retry, Decision::Retry, append]);
    }
}
