//! ShareAcknowledge: accepts, releases or rejects acquired records, or renews their locks. The response is deferred
//! until the new state of the records is replicated.

use std::collections::BTreeMap;
use std::sync::Arc;

use chronik_core::error::RequestError;
use chronik_core::partition::Partition;
use chronik_features::queues::driver::PendingWrite;
use chronik_features::queues::{RENEWAL_CONFIRMATION_TIMEOUT, ShareSettings};
use chronik_metadata::GroupFeature;
use chronik_monitoring::metrics::phases::Phase;
use chronik_protocol::messages::{
    AcknowledgementBatch, ShareAcknowledgePartitionData, ShareAcknowledgeRequest,
    ShareAcknowledgeResponse, ShareAcknowledgeTopicResponse, ShareLeaderIdAndEpoch,
    ShareNodeEndpoint,
};
use chronik_security::acl::Operation;
use chronik_share::{
    Acknowledgement, Acknowledgements, FINAL_EPOCH, SessionHandle, SessionRequest, ShareConfig,
};
use chronik_types::{ErrorCode, Offset, TopicId, TopicPartition};

use crate::api::groups::is_enabled;
use crate::api::records::leader_hint::{LeaderHints, TopicRef};
use crate::request::context::RequestContext;
use crate::request::handler::Deferred;
use crate::request::quotas::millis;

/// The length limit of a member ID in UTF-16 units, as in Kafka.
const MEMBER_ID_MAX: usize = 36;

/// The acknowledgements of a request by partition. If it names a partition twice, the last ones apply.
pub(super) type Requested<'r> = BTreeMap<TopicPartition, &'r [AcknowledgementBatch]>;

/// The acknowledgements of a request after they are applied.
#[derive(Default)]
pub(super) struct AppliedAcknowledgements(Vec<(TopicPartition, Result<Applied, RequestError>)>);

/// What the success of the acknowledgements of one partition depends on.
enum Applied {
    Done,
    Write(PendingWrite),
    /// They only renew locks, which end with the leadership of this partition.
    Renewal(Arc<Partition>),
}

/// Handles ShareAcknowledge.
pub(crate) async fn handle(
    ctx: &RequestContext,
    request: ShareAcknowledgeRequest<'_>,
) -> Deferred<impl Future<Output = ShareAcknowledgeResponse<'static>> + Send + use<>> {
    let begun = begin(ctx, &request);
    let ctx = ctx.clone();
    Deferred::Response(async move {
        match begun {
            Ok((applied, config)) => response(&ctx, applied.results(&ctx).await, &config),
            Err(code) => ShareAcknowledgeResponse { error_code: code.code(), ..Default::default() },
        }
    })
}

fn begin(
    ctx: &RequestContext,
    request: &ShareAcknowledgeRequest<'_>,
) -> Result<(AppliedAcknowledgements, ShareConfig), ErrorCode> {
    let group = request.group_id.as_deref();
    let member = request.member_id.as_deref();
    let key = session_request(ctx, group, member, request.share_session_epoch)?;
    let queues = &ctx.broker.features.queues;
    let session = queues.sessions.lock().begin_acknowledge(key)?;

    let requested = request.topics.iter().flat_map(|topic| {
        topic.partitions.iter().map(|part| {
            let tp = TopicPartition {
                topic_id: TopicId(topic.topic_id),
                partition: part.partition_index,
            };
            (tp, part.acknowledgement_batches.as_slice())
        })
    });
    let config = ShareSettings::of(queues, &session.group).config;
    let applied = apply(ctx, &session, &requested.collect(), request.is_renew_ack, &config);
    if key.epoch == FINAL_EPOCH {
        queues.close_session(&session);
    }
    Ok((applied, config))
}

/// Checks the feature and the IDs of a ShareFetch or ShareAcknowledge request.
pub(super) fn session_request<'r>(
    ctx: &RequestContext,
    group: Option<&'r str>,
    member: Option<&'r str>,
    epoch: i32,
) -> Result<SessionRequest<'r>, ErrorCode> {
    if !is_enabled(&ctx.broker, GroupFeature::ShareGroups) {
        return Err(ErrorCode::UnsupportedVersion);
    }
    let is_valid = |id: &&str| !id.is_empty() && id.encode_utf16().nth(MEMBER_ID_MAX).is_none();
    let (group, member) = group.zip(member.filter(is_valid)).ok_or(ErrorCode::InvalidRequest)?;
    Ok(SessionRequest { group, member, epoch })
}

/// Applies the acknowledgements of a request.
pub(super) fn apply(
    ctx: &RequestContext,
    session: &SessionHandle,
    requested: &Requested<'_>,
    is_renewal: bool,
    config: &ShareConfig,
) -> AppliedAcknowledgements {
    let mut has_valid = false;
    let mut results = Vec::with_capacity(requested.len());
    for (&tp, batches) in requested {
        let result = match validate(ctx, tp, batches, is_renewal) {
            Err(code) => Err(RequestError::from(code)),
            Ok(valid) if valid.is_empty() => Ok(Applied::Done),
            Ok(valid) => {
                has_valid = true;
                apply_valid(ctx, session, tp, &valid, is_renewal, config)
            }
        };
        results.push((tp, result));
    }

    // As in Kafka, partitions without acknowledgements are reported only beside others.
    results.retain(|(_, result)| has_valid || result.is_err());
    AppliedAcknowledgements(results)
}

fn validate<'r>(
    ctx: &RequestContext,
    tp: TopicPartition,
    batches: &'r [AcknowledgementBatch],
    is_renewal: bool,
) -> Result<Acknowledgements<'r>, ErrorCode> {
    let batches = batches.iter().map(|batch| Acknowledgement {
        first: Offset(batch.first_offset),
        last: Offset(batch.last_offset),
        types: &batch.acknowledge_types,
    });
    match (check_partition(ctx, tp), Acknowledgements::new(batches.collect(), is_renewal)) {
        (Err(ErrorCode::UnknownTopicId), _) => Err(ErrorCode::UnknownTopicId),
        (_, None) => Err(ErrorCode::InvalidRequest),
        (checked, Some(valid)) => checked.map(|()| valid),
    }
}

/// Checks that a partition exists and that the client may read it.
pub(super) fn check_partition(ctx: &RequestContext, tp: TopicPartition) -> Result<(), ErrorCode> {
    let (name, exists) = {
        let committed = ctx.broker.committed.borrow();
        let topic = committed.image.topic(tp.topic_id).ok_or(ErrorCode::UnknownTopicId)?;
        (Arc::clone(&topic.name), topic.partitions.get(tp.partition).is_some())
    };
    ctx.check_topic(Operation::Read, &name, TopicId::default())?;
    ctx.uses_topic(&name);
    if exists { Ok(()) } else { Err(ErrorCode::UnknownTopicOrPartition) }
}

fn apply_valid(
    ctx: &RequestContext,
    session: &SessionHandle,
    tp: TopicPartition,
    acknowledgements: &Acknowledgements<'_>,
    is_renewal: bool,
    config: &ShareConfig,
) -> Result<Applied, RequestError> {
    let broker = &ctx.broker;
    let queues = &broker.features.queues;
    if let Some(driver) = queues.loaded(&session.group, tp) {
        return Ok(
            match driver.acknowledge(queues, &session.member, acknowledgements, config)? {
                Some(write) => Applied::Write(write),
                None if is_renewal => Applied::Renewal(Arc::clone(&driver.partition)),
                None => Applied::Done,
            },
        );
    }

    let leader = broker.committed.borrow().image.partition(tp).map(|state| state.leader);
    if leader != Some(broker.options.node_id) {
        return Err(ErrorCode::NotLeaderOrFollower.into());
    }
    let message = "The group has acquired no records of this partition from its current leader.";
    Err(RequestError::with_message(ErrorCode::UnknownTopicOrPartition, message))
}

impl AppliedAcknowledgements {
    /// Waits for the writes. Returns the result for each partition, in ascending order.
    pub async fn results(self, ctx: &RequestContext) -> Vec<(TopicPartition, RequestError)> {
        let mut results = Vec::with_capacity(self.0.len());
        ctx.phase_ended(Phase::Process);
        let renewed = Vec::from_iter(self.0.iter().filter_map(|(_, applied)| match applied {
            Ok(Applied::Renewal(partition)) => Some(&**partition),
            _ => None,
        }));
        let confirmed =
            ctx.broker.confirm_leaderships(&renewed, RENEWAL_CONFIRMATION_TIMEOUT).await;

        for (tp, applied) in self.0 {
            let result = match applied {
                Ok(Applied::Write(write)) => write.result().await.map_err(|code| {
                    let message = "The acknowledgement could not be stored. \
                                   The records can be delivered again.";
                    RequestError::with_message(code, message)
                }),
                Ok(Applied::Renewal(_)) if !confirmed.contains(&tp) => {
                    Err(ErrorCode::NotLeaderOrFollower.into())
                }
                Ok(Applied::Renewal(_) | Applied::Done) => Ok(()),
                Err(error) => Err(error),
            };
            results.push((tp, result.err().unwrap_or(ErrorCode::None.into())));
        }
        ctx.phase_ended(Phase::Wait);

        let errors = results.iter().filter(|(_, result)| result.code.is_error()).count() as u64;
        ctx.count_usage(|usage| usage.errors += errors);
        results
    }
}

fn response(
    ctx: &RequestContext,
    results: Vec<(TopicPartition, RequestError)>,
    config: &ShareConfig,
) -> ShareAcknowledgeResponse<'static> {
    let mut leaders = LeaderHints::new(ctx);
    let topics =
        results.chunk_by(|(a, _), (b, _)| a.topic_id == b.topic_id).filter_map(|results| {
            let partitions = results.iter().map(|(tp, result)| ShareAcknowledgePartitionData {
                partition_index: tp.partition,
                error_code: result.code.code(),
                error_message: result.message.clone(),
                current_leader: current_leader(&mut leaders, result.code, *tp),
            });
            let partitions = partitions.collect();
            Some(ShareAcknowledgeTopicResponse {
                topic_id: results.first()?.0.topic_id.0,
                partitions,
            })
        });
    ShareAcknowledgeResponse {
        acquisition_lock_timeout_ms: millis(config.lock_duration),
        responses: topics.collect(),
        node_endpoints: node_endpoints(leaders),
        ..Default::default()
    }
}

pub(super) fn current_leader(
    leaders: &mut LeaderHints<'_>,
    code: ErrorCode,
    tp: TopicPartition,
) -> ShareLeaderIdAndEpoch {
    let leader = leaders.leader(code, TopicRef::Id(tp.topic_id), tp.partition);
    let hint =
        leader.map(|(id, epoch)| ShareLeaderIdAndEpoch { leader_id: id.0, leader_epoch: epoch.0 });
    // The default of the schema names broker 0. After an error, franz-go would fetch the partition only from there.
    let unknown = if code.is_error() { -1 } else { 0 };
    hint.unwrap_or(ShareLeaderIdAndEpoch { leader_id: unknown, leader_epoch: unknown })
}

pub(super) fn node_endpoints(leaders: LeaderHints<'_>) -> Vec<ShareNodeEndpoint<'static>> {
    let endpoints = leaders.into_nodes().map(|node| ShareNodeEndpoint {
        node_id: node.id.0,
        host: node.host.into(),
        port: i32::from(node.port),
        rack: node.rack.map(Into::into),
    });
    endpoints.collect()
}
