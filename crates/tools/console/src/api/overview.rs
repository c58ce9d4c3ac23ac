//! Overview: problems of the cluster and its traffic.

use std::{sync::Arc, time::Duration};

use axum::{Extension, Json, extract::Query};
use chronik_admin::lookup::Unchecked;
use serde::Serialize;
use utoipa::ToSchema;
use utoipa_axum::{router::OpenApiRouter, routes};

use super::Caller;
use crate::{
    failure::Result,
    history::{Figure, HistoryQuery, Key},
    problems::{Problem, Reported, problems},
    snapshot::{Snapshot, sum},
    view::NextSnapshot,
};

/// During an outage, the problems wait this long for the first snapshot.
const SNAPSHOT_TIMEOUT: Duration = Duration::from_secs(1);

/// The state of the cluster.
#[derive(Debug, Serialize, ToSchema)]
pub(crate) struct Overview {
    /// The reason why values on the pages are missing.
    incomplete: Option<String>,
    /// The most severe ones first.
    problems: Vec<Problem>,
    /// Otherwise only those of the topics that the user may describe are known.
    has_all_problems: bool,
    /// What the rights of the user, or failed requests, leave out.
    unchecked: Unchecked,
    nodes: usize,
    active_nodes: usize,
    topics: usize,
    /// `null` while they are read for the first time.
    groups: Option<usize>,
    /// New records per second.
    records_in: Figure,
    /// Records per second that groups have read.
    records_out: Figure,
    /// Produced bytes per second; `null` outside a node, or without the right to describe the cluster.
    bytes_in: Option<Figure>,
    /// Fetched bytes per second; `null` like `bytes_in`.
    bytes_out: Option<Figure>,
    /// Of the last one to two minutes; `null` outside a node.
    produce_p99_ms: Option<Figure>,
    /// Active brokers that these three figures do not include.
    unmeasured_nodes: Vec<i32>,
    /// Of the fullest disk; `null` if the sizes of the disks are unknown.
    disk_used_percent: Option<Figure>,
    /// The time until the first disk is full, at the rate of the last hour.
    disk_full_in_ms: Option<i64>,
    size_bytes: Figure,
}

pub(crate) fn routes() -> OpenApiRouter {
    OpenApiRouter::new().routes(routes!(describe))
}

/// Describes the problems and the traffic of the cluster.
#[utoipa::path(get, path = "/overview", params(HistoryQuery), responses((status = OK, body = Overview)))]
async fn describe(
    Extension(view): Caller,
    Query(query): Query<HistoryQuery>,
) -> Result<(Extension<NextSnapshot>, Json<Overview>)> {
    let next = view.next_snapshot();
    let reported = Reported::read(&view).await?;
    let snapshot = if reported.has_outage() {
        let known = tokio::time::timeout(SNAPSHOT_TIMEOUT, view.snapshot()).await;
        known.ok().and_then(Result::ok).unwrap_or_else(|| {
            let missing = vec!["The values are missing because of the outage.".to_owned()];
            Arc::new(Snapshot { missing, ..Snapshot::default() })
        })
    } else {
        view.snapshot().await?
    };
    let history = view.history.lock();
    let records_out = history.last(&Key::AllRecordsOut);
    let size = sum(snapshot.disks.values().map(|disk| Some(disk.used as f64)));
    let figure = |key: Key, now: Option<f64>| history.figure(&key, now, query.hours);
    let traffic = snapshot.traffic.as_ref();
    let p99 = traffic.and_then(|traffic| traffic.produce_p99_ms);
    let full_in = |node: &i32| history.zero_in_ms(&Key::Free(*node));
    let mut unchecked = Unchecked::default();
    let problems = problems(reported, &snapshot, &history, view.warnings(), &mut unchecked);
    let has_all_problems = unchecked.is_empty();
    let parts = &snapshot.unchecked;

    let overview = Overview {
        incomplete: snapshot.incomplete(),
        problems,
        has_all_problems,
        unchecked: Unchecked::from_iter([
            &unchecked,
            &parts.sizes,
            &parts.hidden_topics,
            &parts.groups,
        ]),
        nodes: snapshot.nodes.len(),
        active_nodes: snapshot.nodes.iter().filter(|node| node.is_active()).count(),
        topics: snapshot.user_topics,
        groups: snapshot.has_groups.then(|| snapshot.groups.len()),
        records_in: figure(Key::AllRecordsIn, snapshot.records_in()),
        records_out: figure(Key::AllRecordsOut, records_out),
        bytes_in: traffic.map(|traffic| figure(Key::BytesIn, traffic.bytes_in)),
        bytes_out: traffic.map(|traffic| figure(Key::BytesOut, traffic.bytes_out)),
        produce_p99_ms: view.own_node().map(|_| figure(Key::ProduceP99, p99)),
        unmeasured_nodes: traffic.map(|traffic| traffic.missing.clone()).unwrap_or_default(),
        disk_used_percent: snapshot.disk_used_percent().map(|now| figure(Key::DiskUsed, Some(now))),
        disk_full_in_ms: snapshot.disks.keys().filter_map(full_in).min(),
        size_bytes: figure(Key::Size, size),
    };
    Ok((next, Json(overview)))
}
