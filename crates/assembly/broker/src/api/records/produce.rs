//! Produce: validates and appends batches; the response is deferred until they are durable.
//!
//! Batches are appended in the order of the requests of a connection. The wait for durability does not
//! delay later requests, so the requests of a pipelining producer share syncs. A request that begins a
//! transaction in a partition delays later ones until the transaction coordinator has confirmed it.
//!
//! **Zero copy:** the frame is split into one buffer per batch. The log writes offsets into it in place, and
//! journal, tail and consumers use the same buffer. (The log copies a batch that is much smaller than its
//! frame, to release the rest of the frame.)

mod response;
mod reused_sequences;
#[cfg(test)]
pub(crate) mod tests;
mod validation;
mod verification;

use std::borrow::Cow;
use std::collections::HashMap;
use std::ops::Range;
use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

use bytes::BytesMut;
use chronik_controller::GIVE_BACK;
use chronik_core::audit::Kind;
use chronik_core::error::{RequestError, append_error};
use chronik_core::metrics;
use chronik_core::metrics::racks::TrafficKind;
use chronik_core::partition::Partition;
use chronik_core::partition::latch::Latch;
use chronik_core::partition::offset_waiters::AckCondition;
use chronik_journal::gather;
use chronik_log::{AppendOrigin, AppendPermit};
use chronik_monitoring::metrics::phases::Phase;
use chronik_net::RequestFrame;
use chronik_protocol::batch::BatchHeader;
use chronik_protocol::codec::Records;
use chronik_protocol::messages::{ProduceRequest, ProduceResponse};
use chronik_protocol::validate::ValidBatch;
use chronik_security::acl::Operation;
use chronik_security::quota::Quota;
use chronik_types::{Acks, ErrorCode, Monotonic, TopicId, TopicPartition};
use response::{Appended, PartitionOutcome, RejectedAppend, RequestedTopic, response};

use crate::first_batches::SentBatch;
use crate::librdkafka::is_librdkafka;
use crate::request::context::RequestContext;
use crate::request::handler::Deferred;
use crate::request::quotas::millis;
use crate::{Broker, late_requests, mutations};

/// The client ID that can write to internal topics, as in Kafka.
const ADMIN_CLIENT: &str = "__admin_client";
/// Minimum timeout for the sync to the local disk, even if the timeout in the request is shorter.
const OWN_DISK_TIMEOUT: Duration = Duration::from_secs(5);

/// A decoded request that does not borrow its frame.
pub(crate) struct ProduceBatches {
    acks: Result<Acks, RequestError>,
    timeout: Duration,
    transactional_id: Option<String>,
    topics: Vec<RequestedTopic>,
    batches: Vec<PartitionBatch>,
}

/// One partition of a request.
struct PartitionBatch {
    topic: usize,
    index: i32,
    /// The position of the batch in the frame.
    range: Option<Range<usize>>,
    partition: Result<Arc<Partition>, RequestError>,
    origin: AppendOrigin,
}

/// The parameters of a request that apply to all its batches.
#[derive(Clone, Copy)]
struct AppendParams {
    acks: Acks,
    is_transactional: bool,
    deadline: Monotonic,
    /// The size of the buffer that all batches share.
    frame_bytes: usize,
}

/// Appends the batches of a request. The response is deferred until they are durable.
pub(crate) async fn handle(
    ctx: &RequestContext,
    frame: RequestFrame,
    request: ProduceBatches,
) -> Deferred<impl Future<Output = ProduceResponse<'static>> + Send + use<>> {
    let ProduceBatches { acks, timeout, transactional_id, topics, mut batches } = request;
    let RequestFrame { bytes: buffer, permit: memory, .. } = frame;
    let frame_bytes = buffer.len();
    let request_bytes = frame_bytes as f64;
    let transactional_id =
        transactional_id.filter(|id| ctx.allows_transaction(Operation::Write, id));
    if let Some(transactional_id) = &transactional_id {
        ctx.phase_ended(Phase::Append);
        let verified = Box::pin(verification::verify(ctx, transactional_id, &mut batches, &buffer));
        if verified.await.is_err() {
            late_requests::close(ctx);
            return Deferred::CloseConnection;
        }
        ctx.phase_ended(Phase::Queue);
        if reused_sequences::can_be_kafkajs(ctx) {
            Box::pin(reused_sequences::check(ctx, &mut batches, &buffer)).await;
        }
    }
    let deadline = ctx.broker.after(timeout);
    let needs_no_response = matches!(acks, Ok(Acks::None));
    let is_transactional = transactional_id.is_some();
    let params = acks.map(|acks| AppendParams { acks, is_transactional, deadline, frame_bytes });
    let outcomes = gather(pin!(append_all(ctx, &params, &topics, batches, buffer))).await;
    ctx.phase_ended(Phase::Append);
    drop(memory);
    if needs_no_response {
        let failed = outcomes.iter().any(|outcome| outcome.result.is_err());
        ctx.connection.throttle(ctx.use_quota(Quota::ProducerByteRate, request_bytes));
        return if failed { Deferred::CloseConnection } else { Deferred::NoResponse };
    }
    let ctx = ctx.clone();
    Deferred::Response(async move {
        wait_until_acknowledged(&ctx, &outcomes, deadline).await;
        let throttle_time_ms = millis(ctx.use_quota(Quota::ProducerByteRate, request_bytes));
        ProduceResponse { throttle_time_ms, ..response(&ctx, topics, outcomes) }
    })
}

/// Finds the partitions of a request, and the position of each batch in the frame.
pub(crate) fn read(
    ctx: &RequestContext,
    frame: &[u8],
    request: ProduceRequest<'_>,
) -> ProduceBatches {
    let acks = Acks::try_from(request.acks)
        .map_err(|_| RequestError::from(ErrorCode::InvalidRequiredAcks));
    let timeout = Duration::from_millis(u64::try_from(request.timeout_ms).unwrap_or(0));
    let mut topics: Vec<RequestedTopic> = Vec::new();
    let mut batches =
        Vec::with_capacity(request.topic_data.iter().map(|topic| topic.partition_data.len()).sum());
    let has_one_topic = request.topic_data.len() == 1;
    let mut positions = HashMap::new();
    for topic in request.topic_data {
        // The response contains each topic once, and no topic without partitions.
        if topic.partition_data.is_empty() {
            continue;
        }
        let id = TopicId(topic.topic_id);
        let mut add = || {
            topics.push(RequestedTopic { name: topic.name.to_string(), id });
            topics.len() - 1
        };
        let at = if has_one_topic {
            add()
        } else {
            *positions.entry((topic.name.clone(), id)).or_insert_with(add)
        };
        for data in topic.partition_data {
            let range = match &data.records {
                Records::Borrowed(batch) => range_within(frame, batch),
                _ => None,
            };
            let partition = match &acks {
                Err(error) => Err(error.clone()),
                Ok(_) => find(ctx, &topic.name, id, data.index, request.transactional_id.is_some()),
            };
            let origin = AppendOrigin::Client;
            batches.push(PartitionBatch { topic: at, index: data.index, range, partition, origin });
        }
    }
    let transactional_id = request.transactional_id.map(Cow::into_owned);
    ProduceBatches { acks, timeout, transactional_id, topics, batches }
}

fn find(
    ctx: &RequestContext,
    name: &str,
    id: TopicId,
    index: i32,
    is_transactional: bool,
) -> Result<Arc<Partition>, RequestError> {
    let is_by_id = ctx.version >= 13;
    if is_by_id && id.is_zero() {
        return Err(ErrorCode::UnknownTopicId.into());
    }

    ctx.check_topic(Operation::Write, name, id)?;
    let partition = if is_by_id {
        ctx.broker.partitions.by_id(TopicPartition { topic_id: id, partition: index })?
    } else {
        ctx.broker.partitions.by_name(name, index)?
    };
    // Any client can send this client ID, and forge group offsets with it.
    let is_admin = || {
        ctx.client_id.as_deref() == Some(ADMIN_CLIENT)
            && ctx.allows_cluster(Operation::ClusterAction)
    };
    let settings = partition.settings();
    if settings.config.schema_registry_managed {
        let message = format!("Only the schema registry writes this topic. {GIVE_BACK}");
        return Err(RequestError::with_message(ErrorCode::InvalidTopicException, message));
    }
    if is_transactional {
        partition.check_open_to_transactions()?;
    }
    partition.check_writable()?;
    if settings.internal && !is_admin() {
        ctx.audit(Kind::Denied, &format!("Write Topic:{}", partition.topic));
        return Err(ErrorCode::InvalidTopicException.into());
    }
    Ok(partition)
}

/// The position of `part`, a slice of `whole`.
fn range_within(whole: &[u8], part: &[u8]) -> Option<Range<usize>> {
    let start = (part.as_ptr() as usize).checked_sub(whole.as_ptr() as usize)?;
    let end = start.checked_add(part.len())?;
    (end <= whole.len()).then_some(start..end)
}

/// Appends the batches in the order of the request.
async fn append_all(
    ctx: &RequestContext,
    params: &Result<AppendParams, RequestError>,
    topics: &[RequestedTopic],
    batches: Vec<PartitionBatch>,
    mut buffer: BytesMut,
) -> Vec<PartitionOutcome> {
    let first_batches = &ctx.broker.rejected_first_batches;
    let mut consumed = 0;
    let mut outcomes = Vec::with_capacity(batches.len());
    for PartitionBatch { topic, index, range, mut partition, origin } in batches {
        let batch = range.and_then(|range| split_out(&mut buffer, &mut consumed, range));
        let header = batch.as_deref().and_then(|bytes| BatchHeader::of(bytes).ok());
        let sent = topics.get(topic).zip(header.as_ref()).map(|(topic, header)| SentBatch {
            topic_name: &topic.name,
            topic_id: topic.id,
            partition: index,
            header,
        });
        if partition.is_ok()
            && let Some(sent) = sent
            && let Err(code) = first_batches.check(sent, ctx.received)
        {
            partition = Err(code.into());
        }

        let result = match (partition, params) {
            (Err(error), _) => Err(error.into()),
            (Ok(_), Err(error)) => Err(error.clone().into()),
            (Ok(partition), Ok(params)) => {
                append(ctx, *params, partition, batch.unwrap_or_default(), origin).await
            }
        };
        if let (Some(sent), Err(RejectedAppend { error, .. })) = (sent, &result) {
            first_batches.remember(sent, error.code, ctx.broker.now());
        }
        outcomes.push(PartitionOutcome { topic, index, result });
    }
    outcomes
}

/// Splits `range` out of the frame. Ranges are in ascending order; `consumed` is the end of the last one.
fn split_out(buffer: &mut BytesMut, consumed: &mut usize, range: Range<usize>) -> Option<BytesMut> {
    let skip = range.start.checked_sub(*consumed)?;
    if range.end.checked_sub(*consumed)? > buffer.len() {
        return None;
    }
    let _gap = buffer.split_to(skip);
    *consumed = range.end;
    Some(buffer.split_to(range.len()))
}

async fn append(
    ctx: &RequestContext,
    params: AppendParams,
    partition: Arc<Partition>,
    batch: BytesMut,
    origin: AppendOrigin,
) -> Result<Appended, RejectedAppend> {
    let AppendParams { mut acks, is_transactional, deadline, frame_bytes } = params;
    ctx.uses_topic(&partition.topic);
    if is_transactional && acks == Acks::Leader {
        // A commit must not include records that a change of the leader can remove.
        acks = Acks::All;
    }
    if acks == Acks::All && partition.is_under_min_isr() {
        return Err(RejectedAppend::by_log(ErrorCode::NotEnoughReplicas.into(), &partition));
    }
    let valid = validation::validate(ctx, &partition, batch).await?;
    let needs_id = valid.header.attributes.is_transactional();
    if needs_id && !is_transactional && !mutations::ignore_transactional_flag() {
        ctx.audit_denial();
        return Err(RequestError::from(ErrorCode::TransactionalIdAuthorizationFailed).into());
    }
    let bytes = valid.batch.len();
    let records = u64::from(valid.header.record_count.unsigned_abs());
    ctx.phase_ended(Phase::Append);
    // A leader whose disk has failed never gets the capacity, and the wait blocks the connection.
    let permit = tokio::select! {
        biased;
        permit = ctx.broker.admit_client(&partition, bytes, deadline) => permit.map_err(RequestError::from),
        () = partition.until_ended() => Err(ErrorCode::NotLeaderOrFollower.into()),
    };
    ctx.phase_ended(Phase::Queue);
    let mut permit = permit?.in_buffer(frame_bytes);
    if needs_id && ctx.connection.software().is_some_and(is_librdkafka) {
        let checked = partition.log.check_reused_sequence(&valid.header);
        checked.map_err(|error| RejectedAppend::by_log(append_error(&error), &partition))?;
    }
    let appended = append_valid(&ctx.broker, acks, partition, valid, origin, &mut permit)?;
    ctx.broker.monitoring.metrics.produced_bytes.inc_by(bytes as u64);
    ctx.broker.metrics.traffic.produced(&appended.partition, bytes as u64, records);
    ctx.count_rack_traffic(TrafficKind::Produce, None, bytes as u64);
    Ok(appended)
}

fn append_valid(
    broker: &Broker,
    acks: Acks,
    partition: Arc<Partition>,
    batch: ValidBatch,
    origin: AppendOrigin,
    permit: &mut AppendPermit,
) -> Result<Appended, RejectedAppend> {
    let appended = partition
        .append(permit, batch, origin)
        .inspect_err(|error| {
            if error.code == ErrorCode::PolicyViolation {
                metrics::refused(broker, metrics::PRODUCERS_KEY, &partition);
            }
        })
        .map_err(|error| RejectedAppend::by_log(error, &partition))?;
    let end = appended.last_offset.next();
    Ok(Appended {
        base_offset: appended.base_offset,
        log_append_time: appended.log_append_time.0,
        log_start: partition.log_start_with(appended.log_start),
        end,
        release: match acks {
            Acks::All if mutations::acknowledge_before_high_watermark() => {
                AckCondition::Durable(end)
            }
            Acks::All => AckCondition::Replicated(end),
            Acks::Leader | Acks::None => AckCondition::Durable(end),
        },
        partition,
    })
}

/// Waits until all appended batches satisfy `acks`, or until the deadline.
async fn wait_until_acknowledged(
    ctx: &RequestContext,
    outcomes: &[PartitionOutcome],
    deadline: Monotonic,
) {
    let appended = || outcomes.iter().filter_map(|outcome| outcome.result.as_ref().ok());
    let durable = || appended().map(|batch| (batch, AckCondition::Durable(batch.end))).collect();
    if ctx.phase_timer.is_some() {
        // The replicas in sync include this broker, so this does not prolong the wait.
        reach(&ctx.broker, durable(), deadline).await;
        ctx.phase_ended(Phase::Journal);
    }
    let released = appended().map(|batch| (batch, batch.release)).collect();
    let is_released = reach(&ctx.broker, released, deadline).await;
    ctx.phase_ended(Phase::Followers);
    if is_released {
        return;
    }
    // As in Kafka, the timeout in the request limits only the wait for other replicas: even with timeout 0,
    // the request waits for the local append.
    reach(&ctx.broker, durable(), ctx.received.after(OWN_DISK_TIMEOUT)).await;
    ctx.phase_ended(Phase::Journal);
}

/// Waits until all conditions hold. Returns `false` at the deadline.
async fn reach(
    broker: &Broker,
    batches: Vec<(&Appended, AckCondition)>,
    deadline: Monotonic,
) -> bool {
    if batches.is_empty() {
        return true;
    }
    let latch = Arc::new(Latch::new(batches.len()));
    for (batch, when) in batches {
        if !batch.partition.notify(when, &latch) {
            latch.count_down();
        }
    }
    broker.until(deadline, latch.opened()).await
}
