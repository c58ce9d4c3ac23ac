//! Overview: problems of the cluster and its traffic.

use axum::{Extension, Json};
use serde::Serialize;
use utoipa::ToSchema;
use utoipa_axum::{router::OpenApiRouter, routes};

use super::Caller;
use crate::{
    failure::Result,
    history::{Figure, Key},
    problems::{Problem, problems},
    snapshot::sum,
    view::NextSnapshot,
};

/// The state of the cluster.
#[derive(Debug, Serialize, ToSchema)]
#[cfg_attr(test, derive(ts_rs::TS))]
pub(crate) struct Overview {
    /// The most severe ones first.
    problems: Vec<Problem>,
    nodes: usize,
    active_nodes: usize,
    topics: usize,
    /// `null` while they are read for the first time.
    groups: Option<usize>,
    /// New records per second.
    records_in: Figure,
    /// Records per second that groups have read.
    records_out: Option<Figure>,
    /// Not measured yet.
    bytes_in: Option<Figure>,
    /// Not measured yet.
    produce_p99_ms: Option<Figure>,
    size_bytes: Figure,
}

pub(crate) fn routes() -> OpenApiRouter {
    OpenApiRouter::new().routes(routes!(describe))
}

/// Describes the problems and the traffic of the cluster.
#[utoipa::path(get, path = "/overview", responses((status = OK, body = Overview)))]
async fn describe(Extension(view): Caller) -> Result<(Extension<NextSnapshot>, Json<Overview>)> {
    let next = view.next_snapshot();
    let snapshot = view.snapshot().await?;
    let history = view.history.lock();
    let records_in = sum(snapshot.topics.iter().map(|topic| topic.totals.records_in));
    let records_out = history.last(&Key::AllRecordsOut);
    let size = sum(snapshot.disks.values().map(|disk| Some(disk.used as f64)));
    let overview = Overview {
        problems: problems(&snapshot, &history, view.warnings()),
        nodes: snapshot.nodes.len(),
        active_nodes: snapshot.nodes.iter().filter(|node| node.is_active()).count(),
        topics: snapshot.topics.iter().filter(|topic| !topic.topic.is_internal).count(),
        groups: snapshot.has_groups.then(|| snapshot.groups.len()),
        records_in: history.figure(&Key::AllRecordsIn, records_in),
        records_out: Some(history.figure(&Key::AllRecordsOut, records_out)),
        bytes_in: None,
        produce_p99_ms: None,
        size_bytes: history.figure(&Key::Size, size),
    };
    Ok((next, Json(overview)))
}
