//! Metadata quorum: its members and the entries of its log.

use axum::{
    Extension, Json,
    extract::{Path, Query},
};
use chronik_admin::{
    membership::{self, Endpoint, VoterChange},
    quorum::{self, Member, MetadataRole},
    rights::Right,
};
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;
use utoipa_axum::{router::OpenApiRouter, routes};

use super::{Caller, Change, Done};
use crate::{
    failure::{ApiError, Result},
    own_node,
    rights::client_with,
};

/// The metadata quorum.
#[derive(Debug, Serialize, ToSchema)]
pub(crate) struct Quorum {
    leader: Option<i32>,
    epoch: i32,
    /// The number of committed entries.
    high_watermark: Option<i64>,
    /// The voters first.
    members: Vec<QuorumMember>,
}

/// A node that has the metadata log.
#[derive(Debug, Serialize, ToSchema)]
pub(crate) struct QuorumMember {
    node: i32,
    role: MetadataRole,
    /// The address for clients; `null` for nodes without one.
    address: Option<String>,
    log_end: Option<i64>,
    /// The number of missing entries.
    lag: Option<i64>,
    /// The time since the node had all entries.
    lag_ms: Option<i64>,
}

/// An entry of the metadata log, without secrets.
#[derive(Debug, Serialize, ToSchema)]
pub struct MetadataEntry {
    /// The offset.
    pub offset: i64,
    /// The time of the request, or else the time at which the node of the console appended it.
    pub time: i64,
    /// One line for each record.
    pub changes: Vec<String>,
    /// For each line, the principal of the client that requested the change, if it is known.
    pub authors: Vec<Option<String>>,
}

pub(crate) fn routes() -> OpenApiRouter {
    OpenApiRouter::new()
        .routes(routes!(describe))
        .routes(routes!(entries))
        .routes(routes!(add_voter, remove_voter))
}

/// Describes the metadata quorum.
#[utoipa::path(get, path = "/metadata", responses((status = OK, body = Quorum)))]
async fn describe(Extension(view): Caller) -> Result<Json<Quorum>> {
    let quorum = quorum::read(client_with(&view, Right::DESCRIBE_CLUSTER).await?).await?;
    let quorum = quorum.ok_or_else(|| {
        ApiError::invalid("the cluster has no metadata quorum, because it uses ZooKeeper")
    })?;
    let snapshot = view.snapshot().await?;
    let address = |id| {
        let node = snapshot.nodes.iter().find(|node| node.id == id)?;
        node.address.as_ref().map(ToString::to_string)
    };
    let member = |member: &Member| QuorumMember {
        node: member.node,
        role: member.role,
        address: address(member.node),
        log_end: member.log_end,
        lag: member.lag.map(|lag| lag.entries),
        lag_ms: member.lag.and_then(|lag| lag.millis),
    };
    Ok(Json(Quorum {
        leader: quorum.leader,
        epoch: quorum.epoch,
        high_watermark: quorum.high_watermark,
        members: quorum.members.iter().map(member).collect(),
    }))
}

#[derive(Debug, Deserialize, utoipa::IntoParams)]
#[into_params(parameter_in = Query)]
struct EntriesQuery {
    before: Option<i64>,
}

/// Lists entries of the metadata log.
#[utoipa::path(
    get, path = "/metadata/entries", params(EntriesQuery),
    responses((status = OK, body = Vec<MetadataEntry>))
)]
async fn entries(
    Extension(view): Caller,
    Query(query): Query<EntriesQuery>,
) -> Result<Json<Vec<MetadataEntry>>> {
    let node = own_node::of(&view, "the entries of the metadata log").await?;
    Ok(Json(node.metadata_entries(query.before.unwrap_or(i64::MAX)).await?))
}

#[derive(Debug, Deserialize, ToSchema)]
struct NewVoter {
    /// Such as `CONTROLLER://kafka-4:9093`.
    endpoint: String,
}

/// Adds a voter to the metadata quorum.
#[utoipa::path(
    post, path = "/metadata/voters/{node}", request_body = NewVoter,
    responses((status = OK, body = Done))
)]
async fn add_voter(
    Extension(view): Caller,
    Path(node): Path<i32>,
    Change(intent, voter): Change<NewVoter>,
) -> Result<Json<Done>> {
    let endpoint: Endpoint = voter.endpoint.parse().map_err(ApiError::invalid)?;
    let client = view.client().await?;
    if intent.is_dry_run {
        return match membership::obstacle(client, node, VoterChange::Add).await? {
            Some(obstacle) => Err(ApiError::invalid(obstacle)),
            None => Ok(Json(intent.done())),
        };
    }

    membership::add_voter(client, node, &endpoint).await?;
    view.changed().await;
    Ok(Json(intent.done()))
}

/// Removes a voter from the metadata quorum.
#[utoipa::path(delete, path = "/metadata/voters/{node}", responses((status = OK, body = Done)))]
async fn remove_voter(
    Extension(view): Caller,
    Path(node): Path<i32>,
    Change(intent, _): Change,
) -> Result<Json<Done>> {
    let client = view.client().await?;
    if let Some(obstacle) = membership::obstacle(client, node, VoterChange::Remove).await? {
        return Err(ApiError::invalid(obstacle));
    }
    if intent.is_dry_run {
        let effect = format!("Node {node} would no longer vote.");
        return Ok(Json(intent.planned(effect)));
    }

    membership::remove_voter(client, node).await?;
    view.changed().await;
    Ok(Json(intent.done()))
}
