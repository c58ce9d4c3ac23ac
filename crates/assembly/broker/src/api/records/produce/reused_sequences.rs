//! Transactional batches of kafkajs that have the first sequence number of their producer's last batch.
//!
//! kafkajs takes back the sequence numbers of each request that fails, also if only its response was lost. The next
//! request gets these numbers, which is another one if the application sends concurrently. Kafka acknowledges that
//! request as a duplicate, and so loses its records. kafkajs never asks for a new epoch, so an error alone would fail
//! all later transactions.
//!
//! | transaction of the stored batch | other records | same records |
//! |---|---|---|
//! | open | refused, so that the transaction is aborted | a duplicate |
//! | ended | appended | refused once, because it can be a late copy |
//!
//! A refusal is never retriable. kafkajs would repeat its whole `send`, also the parts that other brokers have stored.
//!
//! **Not here:** the check of each append (`chronik-log`), and late requests on older connections (`late_requests`).

use chronik_core::error::{RequestError, append_error};
use chronik_protocol::batch::BatchHeader;
use chronik_types::ErrorCode;

use super::PartitionBatch;
use crate::refused_sequences::{Decision, SentSequence};
use crate::request::context::RequestContext;

/// The newest version of Produce that kafkajs sends.
const KAFKAJS_VERSION: i16 = 7;

/// kafkajs does not name itself. Other such clients never send other records with the same sequence numbers, and
/// never receive the response to a late copy.
pub(super) fn can_be_kafkajs(ctx: &RequestContext) -> bool {
    ctx.version <= KAFKAJS_VERSION && ctx.connection.software().is_none()
}

/// Sets the origin of the batches that may use a sequence number again, or refuses all batches. After an error in one
/// partition, kafkajs takes back its numbers in all, so an append to another partition would cause the next conflict.
pub(super) async fn check(ctx: &RequestContext, batches: &mut [PartitionBatch], frame: &[u8]) {
    let mut is_refused = false;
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
        match ctx.broker.refused_sequences.decide(sent, last) {
            Decision::Append(origin) => batch.origin = origin,
            Decision::Refuse => is_refused = true,
        }
        // Each comparison can read and decompress a batch, and a request can have thousands.
        tokio::task::yield_now().await;
    }

    if is_refused {
        let reason = "An unacknowledged batch has these sequence numbers; abort the transaction.";
        for batch in batches.iter_mut().filter(|batch| batch.partition.is_ok()) {
            batch.partition = Err(RequestError::with_message(ErrorCode::UnknownProducerId, reason));
        }
    }
}
