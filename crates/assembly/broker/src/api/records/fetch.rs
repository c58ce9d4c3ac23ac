//! Fetch: returns records below the high watermark or the last stable offset. The response is deferred until
//! `min_bytes` are available.
//!
//! **Zero copy:** buffers of the tail are written to the socket without a copy. Records that are no longer in
//! memory are read from the segment into one buffer per partition.
//!
//! **Not here:** the partitions of an incremental request (`fetch_sessions.rs`).

mod aborted_order;
mod empty_batches;
mod response;

use std::borrow::Cow;
use std::collections::HashMap;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use chronik_core::error::read_error_code;
use chronik_core::partition::Partition;
use chronik_core::partition::latch::Latch;
use chronik_core::reader::Source;
use chronik_core::reader::isolation::IsolationLevel;
use chronik_core::reader::remote::{self, Download, OldRecords};
use chronik_log::{AbortedTransaction, FetchedBatches, ReadError, ReadLimit};
use chronik_monitoring::metrics::phases::Phase;
use chronik_protocol::MIRROR_CLIENT_ID;
use chronik_protocol::messages::{FetchRequest, FetchResponse};
use chronik_security::acl::Operation;
use chronik_security::quota::Quota;
use chronik_types::{BrokerId, ErrorCode, LeaderEpoch, Offset, TopicId, TopicPartition};
use futures_util::future::join_all;
use response::{response, throttled, unknown_isolation};

use crate::api::records::leader_check::LeaderCheck;
use crate::api::records::{DEBUGGING_REPLICA, preferred_read_replica};
use crate::fetch_sessions::{FetchPartition, SessionRequest, TopicKey};
use crate::request::context::RequestContext;
use crate::request::handler::Deferred;
use crate::{Broker, mutations};

/// The first version that identifies topics by ID.
const BY_TOPIC_ID: i16 = 13;
/// The first version whose clients can read from followers.
const FROM_REPLICAS: i16 = 11;
/// The first version with the replica ID in a struct.
const WITH_REPLICA_STATE: i16 = 15;
/// Maximum number of partitions of one request that are read from segments at the same time.
const CONCURRENT_READS_MAX: usize = 8;
/// Maximum number of reads from the tier in a search for records behind empty batches. The search begins again after
/// each download, so all that it has read must fit in the cache of the tier.
const REMOTE_READS_MAX: usize = 256;

/// The parameters of a request that apply to all its partitions.
struct FetchParams {
    min_bytes: usize,
    max_bytes: usize,
    isolation: IsolationLevel,
    /// The request contains a replica ID. It is rejected, because replicas use the internal protocol.
    claims_replica: bool,
    /// The client reads from leaders only.
    leader_only: bool,
    /// The client is a mirror, which needs the empty batches for the state of their producers.
    is_mirror: bool,
    /// The rack of the client, or an empty string.
    rack: String,
    /// The rights of the client, which can change while the request waits for records.
    rights: RequestContext,
    leader_check: LeaderCheck,
}

/// The result for one partition.
struct FetchedPartition {
    request: FetchPartition,
    partition: Option<Arc<Partition>>,
    error: ErrorCode,
    /// The high watermark in the response. Unknown while a new leader learns the high watermark of its
    /// predecessor, because clients may have seen the higher value.
    high_watermark: Offset,
    /// Unknown if the high watermark is, or if the producer state has not been read from disk.
    last_stable: Offset,
    /// Records below this offset can be returned.
    readable_end: Offset,
    log_start: Offset,
    diverging: Option<(LeaderEpoch, Offset)>,
    preferred_replica: Option<BrokerId>,
    chunks: Vec<Bytes>,
    bytes: usize,
    /// The response contains only a part of the readable records, because of its limits.
    is_partial: bool,
    /// The records were no longer in memory.
    is_from_segment: bool,
    /// The aborted transactions in the records.
    aborted: Vec<AbortedTransaction>,
    /// The records are being read from the tier.
    download: Option<Arc<Download>>,
}

impl FetchedPartition {
    fn set_records(&mut self, broker: &Broker, fetched: FetchedBatches) {
        broker.monitoring.metrics.fetched_bytes.inc_by(fetched.bytes as u64);
        self.bytes = fetched.bytes;
        self.is_partial = fetched.next_offset < self.readable_end;
        self.chunks = fetched.chunks;
        self.aborted = fetched.aborted;
    }

    /// Whether the response is sent without waiting for records.
    fn is_urgent(&self) -> bool {
        self.error.is_error() || self.diverging.is_some() || self.preferred_replica.is_some()
    }

    /// The bytes that count for `min_bytes`. A partition that has reached its limit counts with the limit, because
    /// more records would not make its part longer.
    fn counted_bytes(&self) -> usize {
        let limit = if self.is_partial { self.request.max_bytes } else { 0 };
        self.bytes.max(usize::try_from(limit).unwrap_or(0))
    }
}

/// Handles Fetch.
pub(crate) async fn handle(
    ctx: &RequestContext,
    request: FetchRequest<'_>,
) -> Deferred<impl Future<Output = FetchResponse<'static>> + Send + use<>> {
    let ctx = ctx.clone();
    let broker = &ctx.broker;
    let now = broker.now();
    let by_topic_id = ctx.version >= BY_TOPIC_ID;
    let session =
        SessionRequest { id: request.session_id, epoch: request.session_epoch, by_topic_id };
    let (requested, forgotten) = read(&request, by_topic_id);
    let begun = match broker.fetch_sessions.is_of(request.session_id, ctx.principal()) {
        true => broker.fetch_sessions.begin(now, session, requested, &forgotten),
        false => Err(ErrorCode::FetchSessionIdNotFound),
    };
    let begun =
        begun.map_err(|code| FetchResponse { error_code: code.code(), ..Default::default() });
    let begun = begun.and_then(|(session, partitions)| {
        let params = params(&ctx, &request);
        let params = params.ok_or_else(|| unknown_isolation(by_topic_id, &request))?;
        Ok((session, partitions, params))
    });
    let wait = Duration::from_millis(u64::try_from(request.max_wait_ms).unwrap_or(0));
    Deferred::Response(async move {
        let (session, partitions, params) = match begun {
            Ok(begun) => begun,
            Err(error) => return error,
        };
        let fetched = fetch(&ctx.broker, &partitions, &params, now.after(wait)).await;
        let bytes: usize = fetched.iter().map(|partition| partition.bytes).sum();
        match ctx.use_quota(Quota::ConsumerByteRate, bytes as f64) {
            Duration::ZERO => response(&ctx, session, &params, fetched),
            wait => throttled(session, wait),
        }
    })
}

/// `None` if the isolation level is unknown.
fn params(ctx: &RequestContext, request: &FetchRequest<'_>) -> Option<FetchParams> {
    let (broker, version) = (&ctx.broker, ctx.version);
    let isolation = IsolationLevel::from_code(request.isolation_level)?;
    let max = usize::try_from(request.max_bytes).unwrap_or(0);
    let max_bytes = max.min(broker.options.fetch_max_bytes).min(ctx.fetch_bytes_max());
    let min_bytes = usize::try_from(request.min_bytes).unwrap_or(0).min(max_bytes);
    let replica = if version >= WITH_REPLICA_STATE {
        request.replica_state.replica_id
    } else {
        request.replica_id
    };
    Some(FetchParams {
        min_bytes,
        max_bytes,
        isolation,
        claims_replica: replica >= 0,
        leader_only: version < FROM_REPLICAS && replica != DEBUGGING_REPLICA,
        is_mirror: ctx.client_id.as_deref() == Some(MIRROR_CLIENT_ID),
        rack: request.rack_id.to_string(),
        rights: ctx.clone(),
        leader_check: LeaderCheck::default(),
    })
}

fn read(
    request: &FetchRequest<'_>,
    by_topic_id: bool,
) -> (Vec<FetchPartition>, Vec<(TopicKey, i32)>) {
    let key = |name: &Cow<'_, str>, id| match by_topic_id {
        true => TopicKey::Id(TopicId(id)),
        false => TopicKey::Name(Arc::from(&**name)),
    };
    // Any negative value means that the client has no epoch.
    let epoch = |epoch: i32| LeaderEpoch(epoch.max(LeaderEpoch::NONE.0));
    let mut requested = Vec::new();
    for topic in &request.topics {
        let topic_key = key(&topic.topic, topic.topic_id);
        requested.extend(topic.partitions.iter().map(|part| FetchPartition {
            topic: topic_key.clone(),
            partition: part.partition,
            current_leader_epoch: epoch(part.current_leader_epoch),
            fetch_offset: Offset(part.fetch_offset),
            last_fetched_epoch: epoch(part.last_fetched_epoch),
            max_bytes: part.partition_max_bytes,
        }));
    }
    let requested = once_each(requested);
    let mut forgotten = Vec::new();
    for topic in &request.forgotten_topics_data {
        let topic_key = key(&topic.topic, topic.topic_id);
        forgotten.extend(topic.partitions.iter().map(|&part| (topic_key.clone(), part)));
    }
    (requested, forgotten)
}

/// Removes duplicate partitions. The first position and the last parameters apply.
fn once_each(requested: Vec<FetchPartition>) -> Vec<FetchPartition> {
    let mut positions = HashMap::with_capacity(requested.len());
    let mut once: Vec<FetchPartition> = Vec::with_capacity(requested.len());
    for part in requested {
        let position = *positions.entry((part.topic.clone(), part.partition)).or_insert(once.len());
        match once.get_mut(position) {
            Some(earlier) => *earlier = part,
            None => once.push(part),
        }
    }
    once
}

/// Reads until there are `min_bytes` or an urgent result, or until the deadline.
async fn fetch(
    broker: &Arc<Broker>,
    requested: &[FetchPartition],
    params: &FetchParams,
    deadline: chronik_types::Monotonic,
) -> Vec<FetchedPartition> {
    loop {
        let mut fetched = read_all(broker, requested, params).await;
        let bytes: usize = fetched.iter().map(FetchedPartition::counted_bytes).sum();
        let urgent = fetched.iter().any(FetchedPartition::is_urgent);
        let enough = bytes >= params.min_bytes || urgent || requested.is_empty();
        if enough || broker.now() >= deadline {
            return fetched;
        }
        // Read again when any partition has more readable records.
        let latch = Arc::new(Latch::new(1));
        for part in &fetched {
            let Some(partition) = &part.partition else { continue };
            match &part.download {
                Some(download) => download.notify(&latch),
                None => params.isolation.notify_beyond(partition, part.readable_end, &latch),
            }
        }
        if !mutations::keep_rights_of_waiting_fetches() {
            // The records are read again after the wait. Meanwhile, others can use their memory.
            fetched.iter_mut().for_each(|part| part.chunks.clear());
        }
        params.rights.phase_ended(Phase::Process);
        let has_more = broker.until(deadline, latch.opened()).await;
        params.rights.phase_ended(Phase::Wait);
        if !has_more {
            if mutations::keep_rights_of_waiting_fetches() {
                return fetched;
            }
            return read_all(broker, requested, params).await;
        }
    }
}

async fn read_all(
    broker: &Arc<Broker>,
    requested: &[FetchPartition],
    params: &FetchParams,
) -> Vec<FetchedPartition> {
    let mut left = params.max_bytes;
    let mut any = false;
    let mut fetched: Vec<FetchedPartition> = Vec::with_capacity(requested.len());
    while let Some(rest @ [next, ..]) = requested.get(fetched.len()..) {
        let before = fetched.len();
        let is_from_segments = any && fetched.last().is_some_and(|last| last.is_from_segment);
        match if is_from_segments { concurrent_reads(rest, left) } else { 0 } {
            0 | 1 => fetched.push(read_one(broker, next, params, left, !any).await),
            count => {
                let read = |part| read_one(broker, part, params, left, false);
                fetched.extend(join_all(rest.iter().take(count).map(read)).await);
            }
        }
        let bytes: usize = fetched.iter().skip(before).map(|part| part.bytes).sum();
        left = left.saturating_sub(bytes);
        any |= bytes > 0;
    }
    fetched
}

/// The number of the first partitions that can be read at the same time, because their limits fit in `left`.
fn concurrent_reads(requested: &[FetchPartition], left: usize) -> usize {
    let fit = requested.iter().take(CONCURRENT_READS_MAX).scan(left, |left, part| {
        *left = left.checked_sub(usize::try_from(part.max_bytes).unwrap_or(0))?;
        Some(())
    });
    fit.count()
}

async fn read_one(
    broker: &Arc<Broker>,
    requested: &FetchPartition,
    params: &FetchParams,
    left: usize,
    first: bool,
) -> FetchedPartition {
    let mut result = FetchedPartition {
        request: requested.clone(),
        partition: None,
        error: ErrorCode::None,
        high_watermark: Offset::UNKNOWN,
        last_stable: Offset::UNKNOWN,
        readable_end: Offset::ZERO,
        log_start: Offset::UNKNOWN,
        diverging: None,
        preferred_replica: None,
        chunks: Vec::new(),
        bytes: 0,
        is_partial: false,
        is_from_segment: false,
        aborted: Vec::new(),
        download: None,
    };
    let found = find(broker, requested, params);
    let read = match found {
        Ok(partition) => {
            params.rights.uses_topic(&partition.topic);
            result.preferred_replica = preferred_read_replica::preferred(
                broker,
                &partition,
                &params.rack,
                requested.fetch_offset,
            );
            let limit = ReadLimit {
                max_bytes: usize::try_from(requested.max_bytes).unwrap_or(0).min(left),
                end: Offset::ZERO,
                at_least_one: first,
            };
            read_into(broker, partition, params, limit, &mut result).await
        }
        Err(code) => Err(code),
    };
    if let Err(code) = read {
        result.error = code;
        result.preferred_replica = None;
        result.high_watermark = Offset::UNKNOWN;
        result.last_stable = Offset::UNKNOWN;
        result.log_start = Offset::UNKNOWN;
    }
    result
}

fn find(
    broker: &Broker,
    requested: &FetchPartition,
    params: &FetchParams,
) -> Result<Arc<Partition>, ErrorCode> {
    let (name, id) = match &requested.topic {
        TopicKey::Id(id) if id.is_zero() => return Err(ErrorCode::UnknownTopicId),
        TopicKey::Id(id) => ("", *id),
        TopicKey::Name(name) => (&**name, TopicId::default()),
    };
    if !params.claims_replica {
        params.rights.check_topic(Operation::Read, name, id)?;
    } else if !params.rights.allows_cluster(Operation::ClusterAction) {
        params.rights.audit_denial();
        return Err(ErrorCode::TopicAuthorizationFailed);
    }
    let found = match &requested.topic {
        TopicKey::Id(id) => {
            let tp = TopicPartition { topic_id: *id, partition: requested.partition };
            broker.partitions.replica_by_id(tp)
        }
        TopicKey::Name(name) => broker.partitions.replica_by_name(name, requested.partition),
    };
    let partition = found.map_err(|error| error.code)?;
    partition.check_epoch(requested.current_leader_epoch)?;
    partition.check_readable()?;
    if params.leader_only {
        partition.check_leader()?;
    }
    if params.claims_replica { Err(ErrorCode::NotLeaderOrFollower) } else { Ok(partition) }
}

/// Reads up to the end of the readable records; `limit` contains the other limits.
async fn read_into(
    broker: &Arc<Broker>,
    partition: Arc<Partition>,
    params: &FetchParams,
    limit: ReadLimit,
    result: &mut FetchedPartition,
) -> Result<(), ErrorCode> {
    let is_current = partition.is_leader() && partition.is_high_watermark_current();
    // A mirror would take an end that is too low for being up to date.
    let shows_end = is_current || (!params.is_mirror && partition.shows_high_watermark());
    let (readable_end, offsets) = params.isolation.fetch_end(broker, &partition.log).await?;
    result.readable_end = readable_end;
    if shows_end {
        result.high_watermark = offsets.high_watermark;
        result.last_stable = offsets.last_stable.unwrap_or(Offset::UNKNOWN);
    }
    result.log_start = partition.log_start_with(offsets.start);
    result.partition = Some(Arc::clone(&partition));
    let from = result.request.fetch_offset;
    if let Some(diverging) = divergence(broker, &partition, params, &result.request).await? {
        result.diverging = Some(diverging);
        return Ok(());
    }
    // A consumer that is ahead of a mirror waits for records. After an error, it would ask again without a pause.
    if from > offsets.end && !(partition.is_leader() && partition.is_copying()) {
        return Err(beyond_end(broker, &partition, params).await);
    }
    if from < offsets.start.max(result.log_start) && remote::locate(&partition, from)?.is_err() {
        return Err(ErrorCode::OffsetOutOfRange);
    }
    if result.preferred_replica.is_some() {
        return Ok(());
    }
    if from >= readable_end || (limit.max_bytes == 0 && !limit.at_least_one) {
        return Ok(());
    }
    let limit = ReadLimit { end: readable_end, ..limit };
    let Some(fetched) = read_batches(broker, &partition, params, limit, result).await? else {
        return Ok(());
    };
    // After a truncation since the first check, the batches would not continue those of the client.
    result.diverging = divergence(broker, &partition, params, &result.request).await?;
    if result.diverging.is_none() {
        result.set_records(broker, fetched);
    }
    Ok(())
}

/// Reads from the log or, below its start, from the tier. `None` during a download, so that a slow store does not
/// delay other partitions.
async fn read_batches(
    broker: &Broker,
    partition: &Partition,
    params: &FetchParams,
    limit: ReadLimit,
    result: &mut FetchedPartition,
) -> Result<Option<FetchedBatches>, ErrorCode> {
    let visibility = params.isolation.visibility();
    let mut at = result.request.fetch_offset;
    let mut remote_reads = 0;
    loop {
        let (mut fetched, source) =
            match broker.reader.read_for_client(&partition.log, visibility, at, limit).await {
                Err(ReadError::OutOfRange { start, .. }) if at < start => {
                    remote_reads += 1;
                    match remote::read(broker, partition, params.isolation, at, limit)? {
                        OldRecords::Ready(fetched) => (fetched, Source::Segment),
                        OldRecords::Deleted(_) => return Err(ErrorCode::OffsetOutOfRange),
                        OldRecords::Pending(download) => {
                            result.download = Some(download);
                            return Ok(None);
                        }
                    }
                }
                read => read.map_err(|error| read_error_code(broker, partition.tp, &error))?,
            };
        result.is_from_segment |= source == Source::Segment;
        if params.is_mirror {
            return Ok(Some(fetched));
        }

        // Several clients stop at a response without records, so the read continues behind empty batches.
        let is_last = fetched.chunks.is_empty() || fetched.next_offset >= limit.end;
        if is_last || fetched.has_records() || remote_reads == REMOTE_READS_MAX {
            empty_batches::remove(&mut fetched);
            aborted_order::sort(&mut fetched);
            return Ok(Some(fetched));
        }
        at = fetched.next_offset;
    }
}

/// The error for an offset beyond the end of the log. A follower or a former leader may lag behind the leader,
/// and after OFFSET_OUT_OF_RANGE the client would reset its offset, and skip or repeat records.
async fn beyond_end(broker: &Broker, partition: &Partition, params: &FetchParams) -> ErrorCode {
    // Boxed, because each fetch would otherwise have the space for this rare wait.
    match Box::pin(params.leader_check.confirms(broker, partition)).await {
        true => ErrorCode::OffsetOutOfRange,
        false => ErrorCode::NotLeaderOrFollower,
    }
}

/// The end of the last common epoch, if the client's records diverge from this log (KIP-595).
///
/// # Errors
/// When this log has not reached the client's epoch.
async fn divergence(
    broker: &Broker,
    partition: &Partition,
    params: &FetchParams,
    requested: &FetchPartition,
) -> Result<Option<(LeaderEpoch, Offset)>, ErrorCode> {
    let is_open =
        || partition.is_copying() && requested.last_fetched_epoch >= partition.log.leader_epoch();
    if requested.last_fetched_epoch == LeaderEpoch::NONE || is_open() {
        return Ok(None);
    }
    let (epoch, end) = partition.log.end_offset_for_epoch(requested.last_fetched_epoch);
    if end == Offset::UNKNOWN {
        return Err(beyond_end(broker, partition, params).await);
    }
    let diverges = epoch < requested.last_fetched_epoch || end < requested.fetch_offset;
    Ok(diverges.then_some((epoch, end)))
}

#[cfg(test)]
mod tests;
