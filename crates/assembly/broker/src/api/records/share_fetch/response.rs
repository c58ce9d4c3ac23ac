//! ShareFetch response.

use std::collections::BTreeMap;

use chronik_core::error::RequestError;
use chronik_core::metrics::racks::TrafficKind;
use chronik_protocol::codec::Records;
use chronik_protocol::messages::{
    AcquiredRecords, ShareFetchPartitionData, ShareFetchResponse, ShareFetchableTopicResponse,
};
use chronik_security::quota::Quota;
use chronik_share::{Counts, SessionPartition};
use chronik_types::TopicPartition;

use super::{FetchedPartition, ShareFetch};
use crate::api::records::leader_hint::LeaderHints;
use crate::api::records::share_acknowledge::{current_leader, node_endpoints};
use crate::request::context::RequestContext;
use crate::request::quotas::millis;

/// Builds the response. It omits partitions about which the client knows everything.
pub(super) fn response(
    ctx: &RequestContext,
    mut fetch: ShareFetch,
    acknowledged: Vec<(TopicPartition, RequestError)>,
) -> ShareFetchResponse<'static> {
    let bytes: usize = fetch.partitions.iter().map(|part| part.acquired.bytes).sum();
    let throttle_time = ctx.use_quota(Quota::ConsumerByteRate, bytes as f64);
    let sessions = &ctx.broker.features.queues.sessions;
    if !throttle_time.is_zero() || !sessions.lock().is_open(&fetch.session) {
        withdraw(ctx, &mut fetch);
    }

    let ShareFetch { session, settings, mut partitions, .. } = fetch;
    partitions.retain(|part| {
        let is_news = !part.of_session.is_confirmed && part.driver.is_some();
        is_news || part.error.is_error() || part.acquired.bytes > 0
    });
    let reported = partitions
        .iter()
        .map(|part| SessionPartition { is_confirmed: !part.error.is_error(), ..part.of_session });
    sessions.lock().confirm(&session, &reported.collect::<Vec<_>>());
    count(ctx, &partitions);

    let mut leaders = LeaderHints::new(ctx);
    let data =
        partitions.into_iter().map(|part| (part.of_session.tp, partition_data(part, &mut leaders)));
    let mut data: BTreeMap<_, _> = data.collect();
    for (tp, result) in acknowledged {
        let empty =
            || ShareFetchPartitionData { partition_index: tp.partition, ..Default::default() };
        let part = data.entry(tp).or_insert_with(empty);
        part.acknowledge_error_code = result.code.code();
        part.acknowledge_error_message = result.message;
    }

    let mut responses: Vec<ShareFetchableTopicResponse<'static>> = Vec::new();
    for (TopicPartition { topic_id, .. }, part) in data {
        match responses.last_mut().filter(|topic| topic.topic_id == topic_id.0) {
            Some(topic) => topic.partitions.push(part),
            None => responses
                .push(ShareFetchableTopicResponse { topic_id: topic_id.0, partitions: vec![part] }),
        }
    }

    ShareFetchResponse {
        throttle_time_ms: millis(throttle_time),
        acquisition_lock_timeout_ms: millis(settings.config.lock_duration),
        responses,
        node_endpoints: node_endpoints(leaders),
        ..Default::default()
    }
}

/// Removes the records from the response, and makes them available without using up an attempt.
fn withdraw(ctx: &RequestContext, fetch: &mut ShareFetch) {
    for FetchedPartition { driver, acquired, .. } in std::mem::take(&mut fetch.partitions) {
        if let Some(driver) = driver {
            driver.update(&ctx.broker.features.queues, &fetch.settings.config, |share, _| {
                share.unacquire(&fetch.session.member, &acquired.ranges);
            });
        }
    }
}

fn partition_data(
    part: FetchedPartition,
    leaders: &mut LeaderHints<'_>,
) -> ShareFetchPartitionData<'static> {
    let ranges = part.acquired.ranges.iter().map(|range| AcquiredRecords {
        first_offset: range.offsets.start.0,
        last_offset: range.offsets.end.0 - 1,
        delivery_count: range.delivery_count,
    });
    ShareFetchPartitionData {
        partition_index: part.of_session.tp.partition,
        error_code: part.error.code(),
        current_leader: current_leader(leaders, part.error, part.of_session.tp),
        acquired_records: ranges.collect(),
        records: Records::Chunks(part.acquired.batches),
        ..Default::default()
    }
}

/// Adds a response to the usage of the client and to the traffic of the node.
fn count(ctx: &RequestContext, partitions: &[FetchedPartition]) {
    let metrics = &ctx.broker.monitoring.metrics;
    let mut counts = Counts::default();
    let mut errors = 0;
    let mut segment_bytes = 0;
    for FetchedPartition { driver, error, acquired, .. } in partitions {
        errors += u64::from(error.is_error());
        segment_bytes += acquired.segment_bytes as u64;
        counts.acquired += acquired.records().unsigned_abs();
        metrics.fetched_bytes.inc_by(acquired.bytes as u64);
        ctx.count_rack_traffic(TrafficKind::Fetch, None, acquired.bytes as u64);
        if let Some(driver) = driver {
            ctx.broker.metrics.traffic.consumed(
                ctx.client_id.as_deref(),
                &driver.partition,
                acquired.bytes as u64,
            );
        }
    }

    ctx.broker.features.queues.count(&counts);
    ctx.count_usage(|usage| {
        usage.errors += errors;
        usage.segment_bytes += segment_bytes;
    });
}
