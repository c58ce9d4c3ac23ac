//! Quotas of users, client IDs and addresses.

use std::collections::BTreeMap;

use axum::{Extension, Json};
use chronik_admin::quotas::{self, Entity, Quota, parse_quota};
use serde::Deserialize;
use utoipa::ToSchema;
use utoipa_axum::{router::OpenApiRouter, routes};

use super::{Caller, Change, Done};
use crate::failure::{ApiError, Result};

pub(crate) fn routes() -> OpenApiRouter {
    OpenApiRouter::new().routes(routes!(list, alter))
}

/// Lists the quotas.
#[utoipa::path(get, path = "/quotas", responses((status = OK, body = Vec<Quota>)))]
async fn list(Extension(view): Caller) -> Result<Json<Vec<Quota>>> {
    Ok(Json(quotas::read(view.client().await?).await?))
}

/// Changes of the quotas of an entity.
#[derive(Debug, Deserialize, ToSchema)]
#[schema(as = QuotaChanges)]
struct Changes {
    entity: String,
    /// New values, such as `10MB`.
    #[serde(default)]
    set: BTreeMap<String, String>,
    /// Keys without a limit.
    #[serde(default)]
    unset: Vec<String>,
}

/// Changes the quotas of an entity.
#[utoipa::path(
    patch, path = "/quotas", request_body = Changes,
    responses((status = OK, body = Done))
)]
async fn alter(
    Extension(view): Caller,
    Change(mut intent, changes): Change<Changes>,
) -> Result<Json<Done>> {
    let entity: Entity = changes.entity.parse().map_err(ApiError::invalid)?;
    intent.warnings.extend(entity.warning());
    let set = changes.set.iter().map(|(key, value)| parse_quota(&format!("{key}={value}")));
    let set = set.collect::<Result<Vec<_>, _>>().map_err(ApiError::invalid)?;
    let set = set.iter().map(|(key, value)| (key.as_str(), Some(*value)));
    let unset = changes.unset.iter().map(|key| (key.as_str(), None));
    let quotas: Vec<_> = set.chain(unset).collect();
    quotas::alter(view.client().await?, &entity, &quotas, intent.is_dry_run).await?;
    Ok(Json(intent.done()))
}
