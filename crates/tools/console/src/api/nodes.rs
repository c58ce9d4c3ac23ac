//! Nodes of the cluster.

use axum::{Extension, Json, extract::Path, http::StatusCode};
use chronik_admin::{
    lookup::Unchecked,
    placement::Placement,
    reassignments::{self, Reassignment},
    units::plural,
};
use chronik_client::Client;
use serde::Serialize;
use utoipa::ToSchema;
use utoipa_axum::{router::OpenApiRouter, routes};

use super::{Caller, Change, Done};
use crate::{
    failure::{ApiError, Result, check},
    history::Key,
};

/// A node.
#[derive(Debug, Serialize, ToSchema)]
pub(crate) struct NodeRow {
    node: i32,
    /// The address for clients; `null` for nodes without one.
    address: Option<String>,
    rack: Option<String>,
    /// Whether it is known to vote in the metadata quorum.
    controller: bool,
    /// The same; `null` if the quorum could not be checked.
    voter: Option<bool>,
    /// Whether clients can use it.
    active: bool,
    /// The number of replicas.
    partitions: usize,
    /// The number of partitions that it leads.
    led: usize,
    /// The size of its replicas.
    size_bytes: Option<i64>,
    disk_total_bytes: Option<i64>,
    disk_free_bytes: Option<i64>,
    /// The time until the disk is full at the rate of the last hour; `null` if it does not fill up or too few values are
    /// known.
    disk_full_in_ms: Option<i64>,
    unchecked: Unchecked,
}

pub(crate) fn routes() -> OpenApiRouter {
    OpenApiRouter::new().routes(routes!(list)).routes(routes!(plan_drain, drain))
}

/// Lists the nodes.
#[utoipa::path(get, path = "/nodes", responses((status = OK, body = Vec<NodeRow>)))]
async fn list(Extension(view): Caller) -> Result<Json<Vec<NodeRow>>> {
    let snapshot = view.snapshot().await?;
    let history = view.history.lock();
    let parts = &snapshot.unchecked;
    let unchecked = Unchecked::from_iter([&parts.quorum, &parts.sizes, &parts.hidden_topics]);

    let row = |node: &chronik_admin::status::Node| {
        let disk = snapshot.disks.get(&node.id);
        NodeRow {
            node: node.id,
            address: node.address.as_ref().map(ToString::to_string),
            rack: node.rack.clone(),
            controller: node.controller,
            voter: parts.quorum.is_empty().then_some(node.controller),
            active: node.is_active(),
            partitions: node.replicas,
            led: node.leads,
            size_bytes: disk.map(|disk| disk.used),
            disk_total_bytes: disk.and_then(|disk| disk.total),
            disk_free_bytes: disk.and_then(|disk| disk.free),
            disk_full_in_ms: history.zero_in_ms(&Key::Free(node.id)),
            unchecked: unchecked.clone(),
        }
    };
    Ok(Json(snapshot.nodes.iter().map(row).collect()))
}

/// The effect of draining a node.
#[derive(Debug, Serialize, ToSchema)]
pub(crate) struct Drain {
    /// The partitions that move.
    partitions: usize,
    /// Those that already are on all other brokers.
    without_replacement: usize,
}

/// Shows the effect of draining a node.
#[utoipa::path(get, path = "/nodes/{node}/drain", responses((status = OK, body = Drain)))]
async fn plan_drain(Extension(view): Caller, Path(node): Path<i32>) -> Result<Json<Drain>> {
    let moves = placement_for_drain(view.client().await?, node).await?.drain(node);
    let without_replacement = moves.iter().filter(|one| one.is_reduction()).count();
    Ok(Json(Drain { partitions: moves.len(), without_replacement }))
}

/// Starts to move all replicas of a node to other brokers.
#[utoipa::path(post, path = "/nodes/{node}/drain", responses((status = OK, body = Done)))]
async fn drain(
    Extension(view): Caller,
    Path(node): Path<i32>,
    Change(mut intent, _): Change,
) -> Result<Json<Done>> {
    let client = view.client().await?;
    let placement = placement_for_drain(client, node).await?;
    intent.warnings.extend(placement.unchecked.warnings());
    let moves = placement.drain(node);
    for one in &moves {
        if let Some(obstacle) = one.obstacle(&placement.metadata) {
            let error = ApiError::invalid(format!("{} cannot move: {obstacle}", one.name));
            return Err(
                error.hint(format!("`chronik cluster drain {node}` moves the other partitions."))
            );
        }
    }
    if moves.iter().any(Reassignment::is_reduction) {
        let error =
            ApiError::invalid(format!("no broker can replace node {node} in all partitions"));
        return Err(error.hint("Start another broker."));
    }
    if intent.is_dry_run {
        let effect = format!("Would move {}.", plural(moves.len(), "partition"));
        return Ok(Json(intent.planned(effect)));
    }

    check(reassignments::start(client, &moves).await?)?;
    view.changed().await;
    Ok(Json(intent.done()))
}

async fn placement_for_drain(client: &Client, node: i32) -> Result<Placement> {
    let placement = Placement::read(client).await?;
    match placement.obstacle_to_drain(node) {
        Some(obstacle) => Err(ApiError::new(StatusCode::FORBIDDEN, obstacle)),
        None => Ok(placement),
    }
}
