//! Rebalancing: the plan, its start, and the progress and cancellation of all moves.

use std::time::Duration;

use axum::{Extension, Json};
use chronik_admin::{
    elections,
    lookup::Unchecked,
    placement::{Placement, RebalancePlan},
    reassignments::{self, Transfer},
    rights::Right,
    throttle,
    units::plural,
};
use chronik_client::{Client, Error};
use chronik_types::ErrorCode;
use serde::Deserialize;
use utoipa::ToSchema;
use utoipa_axum::{router::OpenApiRouter, routes};

use super::{Caller, Change, Done};
use crate::{
    failure::{ApiError, Result, check},
    rights::client_with,
};

/// Pause between two checks whether the moves have ended.
const CHECK_INTERVAL: Duration = Duration::from_secs(1);
/// The number of failed checks in a row after which the end of a rebalance is left to the user.
const FAILURES_MAX: usize = 600;

pub(crate) fn routes() -> OpenApiRouter {
    OpenApiRouter::new().routes(routes!(plan, start)).routes(routes!(progress, cancel))
}

/// Shows the effect of a rebalance.
#[utoipa::path(get, path = "/rebalance", responses((status = OK, body = RebalancePlan)))]
async fn plan(Extension(view): Caller) -> Result<Json<RebalancePlan>> {
    Ok(Json(read_plan(view.client().await?).await?))
}

async fn read_plan(client: &Client) -> Result<RebalancePlan> {
    let is_moving = !reassignments::ongoing(client).await?.is_empty();
    let placement = Placement::read(client).await?;
    // The console shares its threads with the broker.
    let mut plan = chronik_env::blocking(move || placement.rebalance()).await;
    if is_moving {
        plan.obstacle = Some("other moves are in progress".to_owned());
    }
    Ok(plan)
}

#[derive(Debug, Deserialize, ToSchema)]
struct NewRebalance {
    /// The limit of the replication traffic of each broker per second, such as `50MB`; 100 MB by default.
    throttle: Option<String>,
}

/// Starts a rebalance.
#[utoipa::path(
    post, path = "/rebalance", request_body = NewRebalance,
    responses((status = OK, body = Done))
)]
async fn start(
    Extension(view): Caller,
    Change(mut intent, request): Change<NewRebalance>,
) -> Result<Json<Done>> {
    let rate = request.throttle.as_deref().map_or(Ok(throttle::REBALANCE_RATE), throttle::parse);
    let rate = rate.map_err(|reason| ApiError::invalid(format!("throttle: {reason}")))?;
    let client = view.client().await?;
    let plan = read_plan(client).await?;
    intent.warnings.extend(plan.unchecked.warnings());
    if let Some(obstacle) = plan.obstacle {
        return Err(ApiError::invalid(obstacle));
    }
    if intent.is_dry_run {
        let effect = format!("Would move {}.", plural(plan.moves.len(), "partition"));
        return Ok(Json(intent.planned(effect)));
    }

    let started = async {
        throttle::set(client, &plan.moves, rate).await?;
        reassignments::start(client, &plan.moves).await
    };
    let started = started.await;
    // Also after an error, because some moves can have started.
    tokio::spawn(complete(client.clone()));
    check(started?)?;
    view.changed().await;
    Ok(Json(intent.done()))
}

/// Removes the throttle and elects the new leaders when the moves have ended, also if the page is closed.
async fn complete(client: Client) {
    let attempt = async || -> Result<bool, Error> {
        if !reassignments::ongoing(&client).await?.is_empty() {
            return Ok(false);
        }
        // No page waits for this. The plan has named the topics that the user cannot see.
        throttle::clear(&client, &mut Unchecked::default()).await?;
        elections::elect_preferred(&client).await?;
        Ok(true)
    };
    let mut failures = 0;
    while failures < FAILURES_MAX {
        tokio::time::sleep(CHECK_INTERVAL).await;
        match attempt().await {
            Ok(true) => return,
            Ok(false) => failures = 0,
            // A refused request is not repeated.
            Err(error) if error.code() == Some(ErrorCode::ClusterAuthorizationFailed) => return,
            Err(_) => failures += 1,
        }
    }
}

/// Shows the progress of all moves of replicas.
#[utoipa::path(get, path = "/moves", responses((status = OK, body = Transfer)))]
async fn progress(Extension(view): Caller) -> Result<Json<Transfer>> {
    let client = client_with(&view, Right::DESCRIBE_CLUSTER).await?;
    Ok(Json(reassignments::transfer(client, &reassignments::list(client).await?).await?))
}

/// Cancels all moves of replicas.
#[utoipa::path(delete, path = "/moves", responses((status = OK, body = Done)))]
async fn cancel(Extension(view): Caller, Change(mut intent, _): Change) -> Result<Json<Done>> {
    intent.refuse_unknown(&["topic", "partition", "node"], "all moves would be cancelled")?;
    let client = view.client().await?;
    let moves = reassignments::list(client).await?;
    if intent.is_dry_run {
        let effect = format!("Would cancel {}.", plural(moves.len(), "move"));
        return Ok(Json(intent.planned(effect)));
    }

    let results = reassignments::cancel(client, &moves).await?;
    let mut unchecked = Unchecked::default();
    throttle::clear(client, &mut unchecked).await?;
    intent.warnings.extend(unchecked.warnings());
    view.changed().await;
    check(results)?;
    Ok(Json(intent.done()))
}
