//! The sequence numbers that kafkajs has sent again with another batch, and the decision about each such batch.
//!
//! `api/records/produce/reused_sequences.rs` explains the cases.

use std::collections::BTreeSet;

use chronik_log::{AppendOrigin, LastBatch};
use chronik_types::{ProducerEpoch, ProducerId, TopicPartition};
use parking_lot::Mutex;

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

/// The sequence numbers that were refused because their batch could be a late copy.
#[derive(Default)]
pub(crate) struct RefusedSequences(Mutex<BTreeSet<SentSequence>>);

/// What happens to a batch with the first sequence number of the last one.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Decision {
    Append(AppendOrigin),
    /// The client must abort its transaction.
    Refuse,
}

impl RefusedSequences {
    pub(crate) fn decide(&self, sent: SentSequence, last: LastBatch) -> Decision {
        match (last.is_open, last.has_same_records) {
            (true, true) => Decision::Append(AppendOrigin::Client),
            (true, false) => Decision::Refuse,
            (false, false) => Decision::Append(AppendOrigin::ReusingClient),
            // A late copy has the stored records. It is not repeated, because its client has left the connection.
            (false, true) if self.is_repeated(sent) => {
                Decision::Append(AppendOrigin::ReusingClient)
            }
            (false, true) => Decision::Refuse,
        }
    }

    /// Notes `sent`, and returns whether its connection has sent it before.
    fn is_repeated(&self, sent: SentSequence) -> bool {
        let mut refused = self.0.lock();
        if refused.len() >= REFUSALS_MAX {
            refused.pop_first();
        }
        !refused.insert(sent)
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

    #[test]
    fn other_records_are_appended_only_in_a_later_transaction() {
        let refused = RefusedSequences::default();
        let decide =
            |is_open| refused.decide(sent(1), LastBatch { is_open, has_same_records: false });
        let append = Decision::Append(AppendOrigin::ReusingClient);
        assert_eq!([true, true, false].map(decide), [Decision::Refuse, Decision::Refuse, append]);
    }

    #[test]
    fn the_records_of_an_ended_transaction_are_appended_only_if_a_connection_repeats_them() {
        let refused = RefusedSequences::default();
        let same = LastBatch { is_open: false, has_same_records: true };
        let decisions = [1, 2, 2].map(|connection| refused.decide(sent(connection), same));
        let append = Decision::Append(AppendOrigin::ReusingClient);
        assert_eq!(decisions, [Decision::Refuse, Decision::Refuse, append]);
    }
}
