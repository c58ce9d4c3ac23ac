//! AddPartitionsToTxn and AddOffsetsToTxn: add partitions to a transaction. Clients use them with the first
//! protocol of transactions; with the second one, partition leaders add the partitions.

use std::future::Future;
use std::sync::Arc;

use chronik_controller::is_internal;
use chronik_coordinator::transaction::{AddPartitions, ProducerIdentity};
use chronik_core::audit::Kind;
use chronik_core::controller::auto_create;
use chronik_protocol::messages::{
    AddOffsetsToTxnRequest, AddOffsetsToTxnResponse, AddPartitionsToTxnPartitionResult,
    AddPartitionsToTxnRequest, AddPartitionsToTxnResponse, AddPartitionsToTxnResult,
    AddPartitionsToTxnTopic, AddPartitionsToTxnTopicResult, AddPartitionsToTxnTransaction,
};
use chronik_types::internal_topics::CONSUMER_OFFSETS;
use chronik_types::{ErrorCode, PartitionId, ProducerEpoch, ProducerId, TransactionProtocol};

use crate::api::transactions::{Submitted, client_code, completed};
use crate::late_requests::transaction_client;
use crate::request::context::RequestContext;
use crate::request::handler::Deferred;

/// From this version on, a request has several transactions, and only brokers send it.
const BATCH_FROM: i16 = 4;
/// From this version on, clients know PRODUCER_FENCED. Both APIs have the same versions.
const FENCED_FROM: i16 = 2;

type Results = Vec<Result<(), ErrorCode>>;

/// A transaction of a request, with its partitions by topic.
struct Transaction {
    transactional_id: String,
    topics: Vec<(String, Vec<PartitionId>)>,
    submitted: Submitted<Results>,
}

/// Handles AddPartitionsToTxn.
pub(crate) async fn partitions(
    ctx: &RequestContext,
    request: AddPartitionsToTxnRequest<'_>,
) -> Deferred<impl Future<Output = AddPartitionsToTxnResponse<'static>> + Send + use<>> {
    let transactions = match ctx.version {
        BATCH_FROM.. => request.transactions,
        _ => vec![AddPartitionsToTxnTransaction {
            transactional_id: request.v3_and_below_transactional_id,
            producer_id: request.v3_and_below_producer_id,
            producer_epoch: request.v3_and_below_producer_epoch,
            verify_only: false,
            topics: request.v3_and_below_topics,
        }],
    };
    let mut submitted = Vec::with_capacity(transactions.len());
    for transaction in transactions {
        submitted.push(submit(ctx, transaction).await);
    }
    let ctx = ctx.clone();
    Deferred::Response(async move {
        let mut results = Vec::with_capacity(submitted.len());
        for transaction in submitted {
            results.push(result(&ctx, transaction).await);
        }
        if ctx.version >= BATCH_FROM {
            return AddPartitionsToTxnResponse {
                results_by_transaction: results,
                ..Default::default()
            };
        }
        let topics = results.into_iter().flat_map(|result| result.topic_results);
        AddPartitionsToTxnResponse {
            results_by_topic_v3_and_below: topics.collect(),
            ..Default::default()
        }
    })
}

async fn submit(
    ctx: &RequestContext,
    transaction: AddPartitionsToTxnTransaction<'_>,
) -> Transaction {
    let broker = &ctx.broker;
    let AddPartitionsToTxnTransaction { transactional_id, topics, .. } = &transaction;
    let is_from_client = ctx.version < BATCH_FROM;
    let submitted = if transactional_id.is_empty() {
        Err(ErrorCode::InvalidRequest)
    } else if is_from_client
        && let Some(topic) = topics.iter().find(|topic| is_internal(&topic.name))
    {
        ctx.audit(Kind::Denied, &format!("Write Topic:{}", topic.name));
        Err(ErrorCode::TopicAuthorizationFailed)
    } else {
        let add = AddPartitions {
            transactional_id: (&**transactional_id).into(),
            producer: ProducerIdentity {
                id: ProducerId(transaction.producer_id),
                epoch: ProducerEpoch(transaction.producer_epoch),
            },
            protocol: match is_from_client {
                true => TransactionProtocol::V1,
                false => TransactionProtocol::V2,
            },
            verify_only: transaction.verify_only,
            partitions: topics.iter().flat_map(partitions_of).collect(),
        };
        let client = transaction_client(ctx, transactional_id);
        broker
            .coordinators
            .transactions
            .submit(&broker.coordinators, client, transactional_id, &add)
            .await
    };
    let topics = transaction.topics.into_iter();
    Transaction {
        transactional_id: transaction.transactional_id.into_owned(),
        topics: topics.map(|topic| (topic.name.into_owned(), topic.partitions)).collect(),
        submitted,
    }
}

fn partitions_of(
    topic: &AddPartitionsToTxnTopic<'_>,
) -> impl Iterator<Item = (Arc<str>, PartitionId)> + use<> {
    let name: Arc<str> = (&*topic.name).into();
    topic.partitions.clone().into_iter().map(move |partition| (Arc::clone(&name), partition))
}

async fn result(
    ctx: &RequestContext,
    transaction: Transaction,
) -> AddPartitionsToTxnResult<'static> {
    let added = completed(ctx, transaction.submitted).await;
    // The results are in the order of the partitions.
    let mut added = added.map(Vec::into_iter);
    let mut code = || {
        let result = match &mut added {
            Ok(results) => results.next().unwrap_or(Err(ErrorCode::UnknownServerError)),
            Err(code) => Err(*code),
        };
        client_code(&result, ctx.version, FENCED_FROM)
    };
    let topics = transaction.topics.into_iter().map(|(name, partitions)| {
        let partitions = partitions.into_iter().map(|partition_index| {
            AddPartitionsToTxnPartitionResult { partition_index, partition_error_code: code() }
        });
        let results_by_partition = partitions.collect();
        AddPartitionsToTxnTopicResult { name: name.into(), results_by_partition }
    });
    AddPartitionsToTxnResult {
        topic_results: topics.collect(),
        transactional_id: transaction.transactional_id.into(),
    }
}

/// Handles AddOffsetsToTxn: adds the partition of `__consumer_offsets` with the offsets of a group.
pub(crate) async fn offsets(
    ctx: &RequestContext,
    request: AddOffsetsToTxnRequest<'_>,
) -> Deferred<impl Future<Output = AddOffsetsToTxnResponse> + Send + use<>> {
    let submitted = submit_offsets(ctx, &request).await;
    let ctx = ctx.clone();
    Deferred::Response(async move {
        let added = completed(&ctx, submitted).await;
        let added = added.and_then(|results| results.into_iter().collect::<Result<Vec<()>, _>>());
        if added.is_ok() {
            crate::librdkafka::wake_if_stuck(&ctx.connection);
        }
        let error_code = client_code(&added, ctx.version, FENCED_FROM);
        AddOffsetsToTxnResponse { error_code, ..Default::default() }
    })
}

async fn submit_offsets(
    ctx: &RequestContext,
    request: &AddOffsetsToTxnRequest<'_>,
) -> Submitted<Results> {
    let broker = &ctx.broker;
    if request.transactional_id.is_empty() {
        return Err(ErrorCode::InvalidRequest);
    }
    if broker.coordinators.groups.partition_of(&broker.coordinators, &request.group_id).is_none() {
        auto_create::create_internal_topic(broker, CONSUMER_OFFSETS).await;
    }
    let partition =
        broker.coordinators.groups.partition_of(&broker.coordinators, &request.group_id);
    let partition = partition.ok_or(ErrorCode::CoordinatorLoadInProgress)?;
    let add = AddPartitions {
        transactional_id: (&*request.transactional_id).into(),
        producer: ProducerIdentity {
            id: ProducerId(request.producer_id),
            epoch: ProducerEpoch(request.producer_epoch),
        },
        protocol: TransactionProtocol::V1,
        verify_only: false,
        partitions: vec![(CONSUMER_OFFSETS.into(), partition)],
    };
    let client = transaction_client(ctx, &add.transactional_id);
    broker
        .coordinators
        .transactions
        .submit(&broker.coordinators, client, &add.transactional_id, &add)
        .await
}
