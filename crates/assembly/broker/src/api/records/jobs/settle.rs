//! SettleJobs: each receipt has its own result. The response is deferred until the new state of the records is replicated.

use std::sync::Arc;
use std::time::Duration;

use chronik_core::error::RequestError;
use chronik_core::partition::Partition;
use chronik_features::queues::driver::PendingWrite;
use chronik_features::queues::{RENEWAL_CONFIRMATION_TIMEOUT, ShareSettings};
use chronik_protocol::messages::{
    SettleJobsRequest, SettleJobsResponse, SettledReceipt, SettledResult,
};
use chronik_security::acl::Operation;
use chronik_share::{AcknowledgeError, Delay, ReceiptHolder, Settlement};
use chronik_types::{ErrorCode, Offset, Timestamp, TopicId, TopicPartition};

use super::find_topic;
use crate::request::context::RequestContext;
use crate::request::handler::Deferred;

/// Consecutive receipts of one partition, after they are applied.
struct Applied {
    results: Vec<Result<(), RequestError>>,
    /// The successful ones depend on it.
    write: Option<PendingWrite>,
    /// The partition, if locks were renewed. They end with its leadership.
    renewed: Option<Arc<Partition>>,
}

/// Handles SettleJobs.
pub(crate) async fn handle(
    ctx: &RequestContext,
    request: SettleJobsRequest<'_>,
) -> Deferred<impl Future<Output = SettleJobsResponse<'static>> + Send + use<>> {
    let applied = apply_all(ctx, &request);
    let broker = Arc::clone(&ctx.broker);
    Deferred::Response(async move {
        let mut response = SettleJobsResponse::default();
        let Some(applied) = applied else {
            response.error_code = ErrorCode::InvalidRequest.code();
            return response;
        };

        let renewed = Vec::from_iter(applied.iter().filter_map(|one| one.renewed.as_deref()));
        let confirmed = broker.confirm_leaderships(&renewed, RENEWAL_CONFIRMATION_TIMEOUT).await;

        for Applied { results, write, renewed } in applied {
            let outcome = match (write, renewed) {
                (Some(write), _) => write.result().await,
                (None, Some(partition)) if !confirmed.contains(&partition.tp) => {
                    Err(ErrorCode::NotLeaderOrFollower)
                }
                (None, _) => Ok(()),
            };
            for result in results {
                let error = result.and(outcome.map_err(RequestError::from)).err();
                let RequestError { code, message, .. } = error.unwrap_or(ErrorCode::None.into());
                response
                    .results
                    .push(SettledResult { error_code: code.code(), error_message: message });
            }
        }
        response
    })
}

/// `None` if the request is invalid.
fn apply_all(ctx: &RequestContext, request: &SettleJobsRequest<'_>) -> Option<Vec<Applied>> {
    if request.receipts.len() > SettleJobsRequest::RECEIPTS_MAX {
        return None;
    }
    let settlement = settlement_of(request, ctx.broker.env.clock.wall())?;
    let group = Arc::from(&*request.group_id);

    let of_partitions = request.receipts.chunk_by(|a, b| partition_of(a) == partition_of(b));
    let apply_some = |receipts: &[SettledReceipt]| {
        apply(ctx, &group, receipts, &settlement).unwrap_or_else(|error| Applied {
            results: vec![Err(error); receipts.len()],
            write: None,
            renewed: None,
        })
    };
    Some(of_partitions.map(apply_some).collect())
}

fn settlement_of(request: &SettleJobsRequest<'_>, now: Timestamp) -> Option<Settlement> {
    let delay = u64::try_from(request.delay_ms).ok().map(|ms| Delay {
        duration: Duration::from_millis(ms),
        end: Timestamp(now.0 + i64::from(request.delay_ms)),
    });
    let reason = request.reason.as_deref().and_then(|text| {
        let end = text.floor_char_boundary(SettleJobsRequest::REASON_BYTES_MAX);
        text.get(..end).map(Arc::from)
    });
    match request.action {
        SettleJobsRequest::ACCEPT => Some(Settlement::Accept),
        SettleJobsRequest::RELEASE => Some(Settlement::Release { delay, reason }),
        SettleJobsRequest::REJECT => Some(Settlement::Reject { reason }),
        SettleJobsRequest::RENEW => Some(Settlement::Renew),
        SettleJobsRequest::WITHDRAW => Some(Settlement::Withdraw),
        _ => None,
    }
}

fn partition_of(receipt: &SettledReceipt) -> TopicPartition {
    TopicPartition { topic_id: TopicId(receipt.topic_id), partition: receipt.partition }
}

/// The receipts are of one partition.
fn apply(
    ctx: &RequestContext,
    group: &Arc<str>,
    receipts: &[SettledReceipt],
    settlement: &Settlement,
) -> Result<Applied, RequestError> {
    let stale = |cause| RequestError::with_message(ErrorCode::InvalidRecordState, cause);
    let tp = receipts.first().map(partition_of).ok_or(ErrorCode::InvalidRequest)?;
    find_topic(ctx, tp.topic_id, Operation::Read).map_err(|code| match code {
        ErrorCode::UnknownTopicId => stale("The topic was deleted."),
        code => code.into(),
    })?;

    let principal = ctx.principal().as_str();
    let record = |receipt: &SettledReceipt| {
        (ReceiptHolder::new(receipt.delivery_id, principal), Offset(receipt.offset))
    };
    let records = Vec::from_iter(receipts.iter().map(record));

    let queues = &ctx.broker.features.queues;
    let config = ShareSettings::of(queues, group).config;
    let no_locks =
        || stale("The partition has changed its leader, or the group has no locks in it.");
    let driver = queues.loaded(group, tp).ok_or_else(no_locks)?;
    let settled = driver.settle(queues, &config, &records, settlement).ok_or_else(no_locks)?;
    let renewed = (*settlement == Settlement::Renew).then(|| Arc::clone(&driver.partition));

    let explained = |error: AcknowledgeError| RequestError::with_message(error.code, error.message);
    let results = settled.results.into_iter().map(|result| result.map_err(explained)).collect();
    Ok(Applied { results, write: settled.write, renewed })
}
