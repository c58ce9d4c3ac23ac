//! TxnOffsetCommit: commits offsets of a consumer group in a transaction.

use std::future::Future;
use std::time::Duration;

use chronik_coordinator::Request as _;
use chronik_coordinator::group::TransactionalOffsetCommit;
use chronik_coordinator::transaction::ProducerIdentity;
use chronik_coordinator_runtime::coordinator::GroupCoordinator;
use chronik_coordinator_runtime::transaction::verification;
use chronik_log::TransactionStart;
use chronik_protocol::messages::{
    OffsetCommitRequest, OffsetCommitRequestPartition, OffsetCommitRequestTopic,
    OffsetCommitResponse, TxnOffsetCommitRequest, TxnOffsetCommitResponse,
    TxnOffsetCommitResponsePartition, TxnOffsetCommitResponseTopic,
};
use chronik_types::{ErrorCode, ProducerEpoch, ProducerId, TransactionProtocol};

use crate::api::groups::offset_commit::{remove_unknown_partitions, set_codes};
use crate::api::groups::topic_name;
use crate::late_requests;
use crate::request::context::RequestContext;
use crate::request::handler::Deferred;

/// From this version on, topics have IDs instead of names.
const TOPIC_IDS_FROM: i16 = 6;
/// From this version on, the broker adds the offsets to the transaction (KIP-890).
const ADDS_PARTITION_FROM: i16 = 5;
/// From this version on, clients know TRANSACTION_ABORTABLE.
const ABORTABLE_FROM: i16 = 4;
/// Before this version, clients do not retry COORDINATOR_LOAD_IN_PROGRESS.
const LOAD_IN_PROGRESS_FROM: i16 = 2;
/// The maximum wait for the transaction coordinator.
const VERIFICATION_TIMEOUT: Duration = Duration::from_secs(5);

/// A request that does not borrow its frame.
struct Commit {
    transactional_id: String,
    producer: ProducerIdentity,
    offsets: OffsetCommitRequest<'static>,
}

/// Handles TxnOffsetCommit.
pub(crate) async fn handle(
    ctx: &RequestContext,
    request: TxnOffsetCommitRequest<'_>,
) -> Deferred<impl Future<Output = TxnOffsetCommitResponse<'static>> + Send + use<>> {
    let ctx = ctx.clone();
    let mut commit = owned(request);
    let has_topic_ids = ctx.version >= TOPIC_IDS_FROM;
    if has_topic_ids {
        for topic in &mut commit.offsets.topics {
            topic.name = topic_name(&ctx.broker, topic.topic_id).into();
        }
    }
    Deferred::Response(async move {
        let mut response =
            remove_unknown_partitions(&ctx.broker, &mut commit.offsets, has_topic_ids);
        if !commit.offsets.topics.is_empty() || response.topics.is_empty() {
            let committed = match verify(&ctx, &commit).await {
                Ok(()) => commit_verified(&ctx, &commit).await,
                Err(code) => commit.offsets.error_response(code, ctx.version),
            };
            set_codes(&mut response, &committed);
        }
        transactional_response(response, ctx.version)
    })
}

/// Asks the transaction coordinator to add the partition of `__consumer_offsets` to the transaction, or whether
/// it is part of it.
async fn verify(ctx: &RequestContext, commit: &Commit) -> Result<(), ErrorCode> {
    let broker = &ctx.broker;
    if commit.offsets.group_id.is_empty() {
        return Err(ErrorCode::InvalidGroupId);
    }
    let partition =
        broker.coordinators.groups.partition_of(&broker.coordinators, &commit.offsets.group_id);
    let partition = partition.ok_or(ErrorCode::CoordinatorNotAvailable)?;
    let partition = GroupCoordinator::leader_partition(&broker.coordinators, partition)?;
    let start = TransactionStart {
        producer_id: commit.producer.id,
        producer_epoch: commit.producer.epoch,
        first_sequence: -1,
        protocol: match ctx.version >= ADDS_PARTITION_FROM {
            true => TransactionProtocol::V2,
            false => TransactionProtocol::V1,
        },
    };
    let deadline = broker.after(VERIFICATION_TIMEOUT);
    let partitions = vec![(partition, start)];
    let results =
        verification::verify(&broker.coordinators, &commit.transactional_id, partitions, deadline);
    let result = results.await.into_iter().next().unwrap_or(Err(ErrorCode::UnknownServerError));
    result.map_err(|code| verification_error(code, ctx.version))
}

/// The error that clients of this version handle.
fn verification_error(code: ErrorCode, version: i16) -> ErrorCode {
    match code {
        ErrorCode::NotLeaderOrFollower => ErrorCode::NotCoordinator,
        ErrorCode::TransactionAbortable if version < ABORTABLE_FROM => ErrorCode::InvalidTxnState,
        ErrorCode::ConcurrentTransactions if version >= ADDS_PARTITION_FROM => code,
        // Clients retry this code without a new search for the group coordinator.
        code if code.is_retriable() => ErrorCode::CoordinatorLoadInProgress,
        ErrorCode::ProducerFenced => ErrorCode::InvalidProducerEpoch,
        code => code,
    }
}

async fn commit_verified(ctx: &RequestContext, commit: &Commit) -> OffsetCommitResponse<'static> {
    // Checked after the verification, during which the client can have repeated the request.
    let group = &commit.offsets.group_id;
    let is_first_protocol = ctx.version < ADDS_PARTITION_FROM;
    if is_first_protocol
        && late_requests::are_offsets_late(ctx, &commit.transactional_id, commit.producer, group)
    {
        return late_requests::discard(ctx).await;
    }

    let broker = &ctx.broker;
    let request = TransactionalOffsetCommit { request: &commit.offsets, producer: commit.producer };
    let client = if is_first_protocol { late_requests::offsets_client(ctx) } else { ctx.into() };
    broker.coordinators.groups.request(&broker.coordinators, client, group, &request).await
}

fn owned(request: TxnOffsetCommitRequest<'_>) -> Commit {
    let topics = request.topics.into_iter().map(|topic| OffsetCommitRequestTopic {
        name: topic.name.into_owned().into(),
        topic_id: topic.topic_id,
        partitions: topic
            .partitions
            .into_iter()
            .map(|partition| OffsetCommitRequestPartition {
                partition_index: partition.partition_index,
                committed_offset: partition.committed_offset,
                committed_leader_epoch: partition.committed_leader_epoch,
                committed_metadata: partition.committed_metadata.map(|m| m.into_owned().into()),
            })
            .collect(),
    });
    let offsets = OffsetCommitRequest {
        group_id: request.group_id.into_owned().into(),
        generation_id_or_member_epoch: request.generation_id,
        member_id: request.member_id.into_owned().into(),
        group_instance_id: request.group_instance_id.map(|id| id.into_owned().into()),
        topics: topics.collect(),
        ..Default::default()
    };
    let (id, epoch) = (ProducerId(request.producer_id), ProducerEpoch(request.producer_epoch));
    Commit {
        transactional_id: request.transactional_id.into_owned(),
        producer: ProducerIdentity { id, epoch },
        offsets,
    }
}

fn transactional_response(
    response: OffsetCommitResponse<'static>,
    version: i16,
) -> TxnOffsetCommitResponse<'static> {
    let code = |code| match version {
        ..LOAD_IN_PROGRESS_FROM if code == ErrorCode::CoordinatorLoadInProgress.code() => {
            ErrorCode::CoordinatorNotAvailable.code()
        }
        _ => code,
    };
    let topics = response.topics.into_iter().map(|topic| TxnOffsetCommitResponseTopic {
        name: topic.name,
        topic_id: topic.topic_id,
        partitions: topic
            .partitions
            .into_iter()
            .map(|partition| TxnOffsetCommitResponsePartition {
                partition_index: partition.partition_index,
                error_code: code(partition.error_code),
            })
            .collect(),
    });
    TxnOffsetCommitResponse { topics: topics.collect(), ..Default::default() }
}
