//! Transactional batches of kafkajs that have the first sequence number of their producer's last batch.
//!
//! kafkajs takes back the sequence numbers of each request that fails, also if only its response was lost. The next
//! request gets these numbers, which is another one if the application sends concurrently. Kafka acknowledges that
//! request as a duplicate, and so loses its records. kafkajs never asks for a new epoch, so an error alone would fail
//! all later transactions.
//!
//! | transaction of the stored batch | other records | same records |
//! |---|---|---|
//! | open | refused, until the retry of the stored batch has taken its numbers again | a duplicate |
//! | ended | appended | refused once, because it can be a late copy |
//!
//! **Not here:** the check of each append (`chronik-log`), and late requests on older connections (`late_requests`).

use std::collections::BTreeMap;
use std::time::Duration;

use chronik_core::error::{RequestError, append_error};
use chronik_core::partition::Partition;
use chronik_log::{AppendOrigin, LastBatch};
use chronik_protocol::batch::{BatchHeader, records};
use chronik_types::{ErrorCode, Monotonic, ProducerEpoch, ProducerId, TopicPartition};
use parking_lot::Mutex;

use super::PartitionBatch;
use crate::request::context::RequestContext;

/// The newest version of Produce that kafkajs sends.
const KAFKAJS_VERSION: i16 = 7;
/// The time for which a client is asked to retry. It must fail and abort before its transaction times out, by default
/// after a minute, because that fences the producer.
const RETRY_FOR: Duration = Duration::from_secs(15);
/// The number of refusals that are remembered. Those of the oldest connections are forgotten first.
const REFUSALS_MAX: usize = 50_000;
/// The limit for decompressing a batch in the search for records without a key.
const DECOMPRESSED_BYTES_MAX: usize = 16 << 20;

/// The sequence numbers of a producer in a partition, as one connection sends them.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct SentSequence {
    connection: u64,
    producer: ProducerId,
    epoch: ProducerEpoch,
    tp: TopicPartition,
    first_sequence: i32,
}

/// The time at which each sequence number was first refused.
#[derive(Default)]
pub(crate) struct RefusedSequences(Mutex<BTreeMap<SentSequence, Monotonic>>);

/// What happens to a batch with the first sequence number of the last one.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Decision {
    Append(AppendOrigin),
    /// A retry of the request can succeed.
    Retry,
    /// The retry of the stored batch has not come.
    Fail,
}

impl RefusedSequences {
    fn decide(&self, sent: SentSequence, last: LastBatch, now: Monotonic) -> Decision {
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

/// kafkajs does not name itself. Other such clients never send other records with the same sequence numbers, and
/// never receive the response to a late copy.
pub(super) fn can_be_kafkajs(ctx: &RequestContext) -> bool {
    ctx.version <= KAFKAJS_VERSION && ctx.connection.software().is_none()
}

/// Sets the origin of the batches that may use a sequence number again, or refuses all batches. After an error in one
/// partition, kafkajs takes back its numbers in all, so an append to another partition would cause the next conflict.
pub(super) async fn check(ctx: &RequestContext, batches: &mut [PartitionBatch], frame: &[u8]) {
    let mut is_refused = false;
    let mut can_retry = true;
    for batch in batches.iter_mut() {
        let Ok(partition) = &batch.partition else { continue };
        let bytes = batch.range.clone().and_then(|range| frame.get(range)).unwrap_or_default();
        let Ok(header) = BatchHeader::parse(bytes) else { continue };
        let last = match partition.log.compare_with_last_batch(&header, bytes) {
            Ok(Some(last)) => last,
            Ok(None) => continue,
            Err(error) => {
                batch.partition = Err(append_error(&error));
                continue;
            }
        };

        let sent = SentSequence {
            connection: ctx.connection.id,
            producer: header.producer_id,
            epoch: header.producer_epoch,
            tp: partition.tp,
            first_sequence: header.base_sequence,
        };
        match ctx.broker.refused_sequences.decide(sent, last, ctx.broker.now()) {
            Decision::Append(origin) => batch.origin = origin,
            decision @ (Decision::Retry | Decision::Fail) => {
                is_refused = true;
                can_retry &= decision == Decision::Retry && keeps_partition(ctx, partition, bytes);
            }
        }
        // Each comparison can read and decompress a batch, and a request can have thousands.
        tokio::task::yield_now().await;
    }

    if is_refused {
        for batch in batches.iter_mut().filter(|batch| batch.partition.is_ok()) {
            batch.partition = Err(refusal(can_retry));
        }
    }
}

/// Whether a retry sends these records to the same partition. kafkajs distributes records without a key anew, so that
/// their transaction would commit some twice, or not at all.
fn keeps_partition(ctx: &RequestContext, partition: &Partition, batch: &[u8]) -> bool {
    let image = ctx.broker.image();
    if image.topic(partition.tp.topic_id).is_some_and(|topic| topic.partitions.len() == 1) {
        return true;
    }

    let Ok(records) = records(batch, DECOMPRESSED_BYTES_MAX) else { return false };
    records.iter().all(|record| record.is_ok_and(|record| record.key.is_some()))
}

fn refusal(can_retry: bool) -> RequestError {
    if can_retry {
        let reason = "An unacknowledged batch has these sequence numbers; retry after that batch.";
        RequestError::with_message(ErrorCode::RequestTimedOut, reason)
    } else {
        let reason = "An unacknowledged batch has these sequence numbers; abort the transaction.";
        RequestError::with_message(ErrorCode::UnknownProducerId, reason)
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
