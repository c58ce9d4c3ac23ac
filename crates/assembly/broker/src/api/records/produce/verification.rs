//! Verification of the transactional batches of a produce request.

use std::borrow::Cow;
use std::time::Duration;

use chronik_coordinator::transaction::ProducerIdentity;
use chronik_coordinator_runtime::transaction::verification;
use chronik_core::error::RequestError;
use chronik_log::TransactionStart;
use chronik_protocol::batch::BatchHeader;
use chronik_types::{ErrorCode, TransactionProtocol};

use crate::api::records::produce::PartitionBatch;
use crate::late_requests::TransactionalWrite;
use crate::request::context::RequestContext;

/// The first version whose partitions the leader adds to the transaction (KIP-890).
const ADDS_PARTITIONS: i16 = 12;
/// The first version with TRANSACTION_ABORTABLE.
const WITH_ABORTABLE: i16 = 11;
/// The maximum wait for the transaction coordinator, even if the timeout in the request is shorter.
const TIMEOUT: Duration = Duration::from_secs(5);

/// The producer has sent batches on a newer connection, so the request can belong to an earlier transaction.
pub(super) struct LateRequest;

/// Asks the transaction coordinator about all partitions in which this request begins a transaction, in one
/// question. The partitions that it does not confirm get an error.
pub(super) async fn verify(
    ctx: &RequestContext,
    transactional_id: &str,
    batches: &mut [PartitionBatch],
    frame: &[u8],
) -> Result<(), LateRequest> {
    let protocol = match ctx.version >= ADDS_PARTITIONS {
        true => TransactionProtocol::V2,
        false => TransactionProtocol::V1,
    };
    let (mut partitions, mut positions) = (Vec::new(), Vec::new());
    let mut producer = None;
    for (position, batch) in batches.iter_mut().enumerate() {
        let Ok(partition) = &batch.partition else { continue };
        let bytes = batch.range.clone().and_then(|range| frame.get(range)).unwrap_or_default();
        let header = BatchHeader::parse(bytes).ok();
        let Some(header) = header.filter(|header| header.attributes.is_transactional()) else {
            continue;
        };
        let (producer_id, producer_epoch) = (header.producer_id, header.producer_epoch);
        if *producer.get_or_insert((producer_id, producer_epoch)) != (producer_id, producer_epoch) {
            batch.partition = Err(ErrorCode::InvalidProducerIdMapping.into());
            continue;
        }
        let first_sequence = header.base_sequence;
        let start = TransactionStart { producer_id, producer_epoch, first_sequence, protocol };
        partitions.push((partition.clone(), start));
        positions.push(position);
    }
    let deadline = ctx.broker.after(TIMEOUT);
    let results =
        verification::verify(&ctx.broker.coordinators, transactional_id, partitions, deadline)
            .await;
    for (position, result) in positions.into_iter().zip(results) {
        if let (Err(code), Some(batch)) = (result, batches.get_mut(position)) {
            batch.partition = Err(produce_error(code, ctx.version));
        }
    }

    // With V2, the epoch shows a late batch.
    let (Some((id, epoch)), TransactionProtocol::V1) = (producer, protocol) else { return Ok(()) };
    let producer = ProducerIdentity { id, epoch };
    let connections = &ctx.broker.producer_connections;
    match connections.accept(
        TransactionalWrite::Records,
        transactional_id,
        producer,
        ctx.connection.id,
    ) {
        true => Ok(()),
        false => Err(LateRequest),
    }
}

/// The error that clients of this version handle.
fn produce_error(code: ErrorCode, version: i16) -> RequestError {
    match code {
        ErrorCode::TransactionAbortable => {
            let code = match version >= WITH_ABORTABLE {
                true => ErrorCode::TransactionAbortable,
                false => ErrorCode::InvalidTxnState,
            };
            let reason = "The partition is not part of a transaction of this producer.";
            RequestError::with_message(code, reason)
        }
        ErrorCode::ConcurrentTransactions if version >= ADDS_PARTITIONS => code.into(),
        ErrorCode::ConcurrentTransactions
        | ErrorCode::CoordinatorLoadInProgress
        | ErrorCode::CoordinatorNotAvailable
        | ErrorCode::NotCoordinator
        | ErrorCode::UnknownTopicOrPartition => {
            // Clients retry this code without a new search for the leader.
            let reason =
                format!("The transaction coordinator has not confirmed the transaction: {code}");
            RequestError::with_message(ErrorCode::NotEnoughReplicas, Cow::Owned(reason))
        }
        ErrorCode::ProducerFenced => ErrorCode::InvalidProducerEpoch.into(),
        _ => code.into(),
    }
}

#[cfg(test)]
mod tests {
    use ErrorCode::{
        ConcurrentTransactions, CoordinatorNotAvailable, InvalidProducerEpoch, InvalidTxnState,
        NotEnoughReplicas, ProducerFenced, TransactionAbortable,
    };

    use super::*;

    #[test]
    fn errors_are_those_that_the_client_handles() {
        let codes = |code| [10, 11, 12].map(|version| produce_error(code, version).code);
        let not_in_transaction = [InvalidTxnState, TransactionAbortable, TransactionAbortable];
        assert_eq!(codes(TransactionAbortable), not_in_transaction);
        assert_eq!(codes(CoordinatorNotAvailable), [NotEnoughReplicas; 3]);
        let prepare = [NotEnoughReplicas, NotEnoughReplicas, ConcurrentTransactions];
        assert_eq!(codes(ConcurrentTransactions), prepare);
        assert_eq!(codes(ProducerFenced), [InvalidProducerEpoch; 3]);
    }
}
