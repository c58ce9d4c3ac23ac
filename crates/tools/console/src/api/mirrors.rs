//! Mirrors of other clusters: their state, and the obstacles to their cutover.

pub(crate) mod topics;

use axum::{Extension, Json, extract::Path};
use chronik_admin::mirrors::{Cause, Mirror, State, Totals};
use serde::Serialize;
use utoipa::ToSchema;
use utoipa_axum::{router::OpenApiRouter, routes};

use super::Caller;
use crate::{failure::Result, mirrors};

/// The mirrors of the cluster, ordered by name.
#[derive(Debug, Serialize, ToSchema)]
pub(crate) struct Mirrors {
    rows: Vec<MirrorRow>,
    /// The reason why the cluster cannot have any.
    unavailable: Option<String>,
}

/// A mirror. Its state is `copying`, `paused`, `stopping` or `promoted`; `fault` is the first cause that needs an operator.
#[derive(Debug, Serialize, ToSchema)]
pub(crate) struct MirrorRow {
    mirror: String,
    bootstrap: Vec<String>,
    state: String,
    fault: Option<String>,
    topics: usize,
    promoted_topics: usize,
    lag: Option<i64>,
    lag_ms: Option<i64>,
    copied_percent: Option<f64>,
    bytes_per_second: i64,
    remaining_ms: Option<i64>,
}

/// A mirror with its causes and settings, without its credentials.
#[derive(Debug, Serialize, ToSchema)]
pub(crate) struct MirrorDetail {
    summary: MirrorRow,
    causes: Vec<Cause>,
    /// What the copy leaves out without a fault.
    notices: Vec<Cause>,
    failover: Option<MirrorFailover>,
    source_cluster_id: String,
    uses_tls: bool,
    mechanism: Option<String>,
    include: Vec<String>,
    exclude: Vec<String>,
    max_bytes_per_second: Option<i64>,
    copies_acls: bool,
    copied_acls: i32,
    copied_quotas: i32,
    /// The users, groups of users and roles whose rights no longer follow the source.
    moved_users: Vec<String>,
    /// The groups whose offsets no longer follow the source.
    moved_groups: Vec<String>,
}

/// The losses of the topics that failed over. `lost_records` is the last known lag, which `unknown_partitions` lack.
#[derive(Debug, Serialize, ToSchema)]
pub(crate) struct MirrorFailover {
    topics: usize,
    lost_records: Option<i64>,
    unknown_partitions: usize,
    aborted_transactions: i64,
    lowered_offsets: i64,
}

/// The current obstacles to a promotion. Only the promotion itself watches for writes and compares records.
#[derive(Debug, Serialize, ToSchema)]
pub(crate) struct MirrorCutover {
    obstacles: Vec<Cause>,
}

pub(crate) fn routes() -> OpenApiRouter {
    OpenApiRouter::new()
        .routes(routes!(list))
        .routes(routes!(describe))
        .routes(routes!(cutover))
        .merge(topics::routes())
}

/// Lists the mirrors.
#[utoipa::path(get, path = "/mirrors", responses((status = OK, body = Mirrors)))]
async fn list(Extension(view): Caller) -> Result<Json<Mirrors>> {
    let listing = mirrors::list(&view).await?;
    let rows = listing.mirrors.iter().map(|mirror| row(mirror)).collect();
    Ok(Json(Mirrors { rows, unavailable: listing.unavailable.clone() }))
}

/// Describes a mirror.
#[utoipa::path(get, path = "/mirrors/{mirror}", responses((status = OK, body = MirrorDetail)))]
async fn describe(Extension(view): Caller, Path(name): Path<String>) -> Result<Json<MirrorDetail>> {
    let mirror = mirrors::find(&view, &name).await?;
    Ok(Json(MirrorDetail {
        summary: row(&mirror),
        causes: mirror.causes.clone(),
        notices: mirror.notices.clone(),
        failover: failover(&mirror),
        source_cluster_id: mirror.source_cluster_id.clone(),
        uses_tls: mirror.uses_tls,
        mechanism: mirror.mechanism.clone(),
        include: mirror.include.clone(),
        exclude: mirror.exclude.clone(),
        max_bytes_per_second: mirror.max_bytes_per_second,
        copies_acls: mirror.copies_acls,
        copied_acls: mirror.copied_acls,
        copied_quotas: mirror.copied_quotas,
        moved_users: mirror.moved_users.iter().cloned().collect(),
        moved_groups: mirror.moved_groups.iter().cloned().collect(),
    }))
}

/// Checks the conditions for the cutover, at most every 5 s. Changes nothing, but requires Alter on the cluster.
#[utoipa::path(get, path = "/mirrors/{mirror}/cutover", responses((status = OK, body = MirrorCutover)))]
async fn cutover(Extension(view): Caller, Path(name): Path<String>) -> Result<Json<MirrorCutover>> {
    Ok(Json(MirrorCutover { obstacles: mirrors::obstacles(&view, &name).await? }))
}

fn row(mirror: &Mirror) -> MirrorRow {
    MirrorRow {
        mirror: mirror.mirror.clone(),
        bootstrap: mirror.bootstrap.clone(),
        state: mirror.state.name().to_owned(),
        fault: mirror.causes.iter().find(|cause| cause.is_fault()).map(|cause| cause.text.clone()),
        topics: mirror.topics.len(),
        promoted_topics: mirror
            .topics
            .iter()
            .filter(|topic| topic.state == State::Promoted)
            .count(),
        lag: mirror.totals.exact_lag(),
        lag_ms: mirror.totals.lag_ms,
        copied_percent: mirror.totals.copied_percent,
        bytes_per_second: mirror.bytes_per_second,
        remaining_ms: mirror.remaining_ms,
    }
}

fn failover(mirror: &Mirror) -> Option<MirrorFailover> {
    let topics: Vec<_> = mirror.topics.iter().filter(|topic| topic.is_failover).collect();
    let totals = Totals::of(topics.iter().flat_map(|topic| &topic.partitions));
    (!topics.is_empty()).then(|| MirrorFailover {
        topics: topics.len(),
        lost_records: totals.lag,
        unknown_partitions: totals.unknown_partitions,
        aborted_transactions: totals.aborted_transactions,
        lowered_offsets: topics.iter().map(|topic| i64::from(topic.lowered_offsets)).sum(),
    })
}
