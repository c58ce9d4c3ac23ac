//! Latency: where the time of requests goes, as the nodes measure it.

use axum::{Extension, Json};
use chronik_admin::{
    findings::{Finding, findings_of_latency, state_of_latency},
    measurements::Latency,
};
use serde::Serialize;
use utoipa::ToSchema;
use utoipa_axum::{router::OpenApiRouter, routes};

use super::Caller;
use crate::{failure::Result, own_node};

/// The measured requests with their diagnosis.
#[derive(Debug, Serialize, ToSchema)]
pub(crate) struct LatencyDetail {
    #[serde(flatten)]
    latency: Latency,
    /// A summary.
    state: String,
    findings: Vec<Finding>,
}

pub(crate) fn routes() -> OpenApiRouter {
    OpenApiRouter::new().routes(routes!(describe))
}

/// Describes the latency of requests.
#[utoipa::path(get, path = "/latency", responses((status = OK, body = LatencyDetail)))]
async fn describe(Extension(view): Caller) -> Result<Json<LatencyDetail>> {
    let node = own_node::of(&view, "the latency of requests").await?;
    let (latency, clients) = tokio::try_join!(node.latency(), node.clients())?;
    let state = state_of_latency(&latency);
    let findings = findings_of_latency(&latency, &clients);
    Ok(Json(LatencyDetail { latency, state, findings }))
}
