//! EndTxn: commits or aborts a transaction.

use std::future::Future;

use chronik_coordinator::transaction::{EndTransaction, ProducerIdentity};
use chronik_protocol::batch::TransactionResult;
use chronik_protocol::messages::{EndTxnRequest, EndTxnResponse};
use chronik_types::{ErrorCode, ProducerEpoch, ProducerId, TransactionProtocol};

use crate::api::transactions::{Submitted, client_code, completed};
use crate::late_requests::transaction_client;
use crate::request::context::RequestContext;
use crate::request::handler::Deferred;

/// From this version on, the response contains a new producer epoch (KIP-890).
const NEW_EPOCH_FROM: i16 = 5;
/// From this version on, clients know PRODUCER_FENCED.
const FENCED_FROM: i16 = 2;

/// Handles EndTxn.
pub(crate) async fn handle(
    ctx: &RequestContext,
    request: EndTxnRequest<'_>,
) -> Deferred<impl Future<Output = EndTxnResponse> + Send + use<>> {
    crate::librdkafka::cancel_wake(&ctx.connection);
    let submitted = submit(ctx, &request).await;
    let ctx = ctx.clone();
    Deferred::Response(async move {
        let ended = completed(&ctx, submitted).await;
        let mut response = EndTxnResponse {
            error_code: client_code(&ended, ctx.version, FENCED_FROM),
            ..Default::default()
        };
        if let (Ok(producer), NEW_EPOCH_FROM..) = (ended, ctx.version) {
            response.producer_id = producer.id.0;
            response.producer_epoch = producer.epoch.0;
        }
        response
    })
}

async fn submit(ctx: &RequestContext, request: &EndTxnRequest<'_>) -> Submitted<ProducerIdentity> {
    let broker = &ctx.broker;
    if request.transactional_id.is_empty() {
        return Err(ErrorCode::InvalidRequest);
    }
    let (id, epoch) = (ProducerId(request.producer_id), ProducerEpoch(request.producer_epoch));
    let producer = ProducerIdentity { id, epoch };
    let has_new_epoch = ctx.version >= NEW_EPOCH_FROM;
    let new_id = match has_new_epoch && producer.is_exhausted() {
        true => Some(broker.producer_ids.next(broker).await?),
        false => None,
    };
    let end = EndTransaction {
        transactional_id: (&*request.transactional_id).into(),
        producer,
        result: match request.committed {
            true => TransactionResult::Commit,
            false => TransactionResult::Abort,
        },
        protocol: match has_new_epoch {
            true => TransactionProtocol::V2,
            false => TransactionProtocol::V1,
        },
        new_id,
    };
    let client = transaction_client(ctx, &end.transactional_id);
    broker
        .coordinators
        .transactions
        .submit(&broker.coordinators, client, &end.transactional_id, &end)
        .await
}
