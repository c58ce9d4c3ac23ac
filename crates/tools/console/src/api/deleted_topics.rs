//! Deleted topics: their list, and their restore from the backup.

use std::collections::BTreeMap;

use axum::{Extension, Json, extract::Path};
use chronik_admin::undo::{
    self, DeletedTopic,
    restore::{self, Restore, RestoreStage},
};
use chronik_types::Timestamp;
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;
use utoipa_axum::{router::OpenApiRouter, routes};

use super::{Caller, Change, Done, settings::without_units};
use crate::failure::{ApiError, Result};

/// Limit of the topics in the list.
const ROWS_MAX: usize = 1_000;

/// The deleted topics that the user may describe, the newest first.
#[derive(Debug, Serialize, ToSchema)]
pub(crate) struct DeletedTopics {
    /// At most 1,000.
    rows: Vec<DeletedTopic>,
    total: usize,
}

#[derive(Debug, Deserialize, ToSchema)]
struct TopicRestore {
    /// The ID that the topic had; by default, that of its last deletion.
    id: Option<String>,
    /// The name of the new topic; by default, the original one.
    #[serde(rename = "as")]
    new_name: Option<String>,
    /// Take the last catalog up to this time; by default, the state at the deletion.
    at_ms: Option<i64>,
    /// If the topic was created again, keep its records behind the restored ones.
    #[serde(default)]
    keep_newer: bool,
    /// Settings of the new topic, in place of the old ones.
    #[serde(default)]
    configs: BTreeMap<String, String>,
}

pub(crate) fn routes() -> OpenApiRouter {
    OpenApiRouter::new().routes(routes!(list)).routes(routes!(restore))
}

/// Lists the deleted topics that a restore can bring back.
#[utoipa::path(get, path = "/deleted-topics", responses((status = OK, body = DeletedTopics)))]
async fn list(Extension(view): Caller) -> Result<Json<DeletedTopics>> {
    let mut rows = undo::deletions(view.client().await?, None).await?.deleted;
    let total = rows.len();
    rows.truncate(ROWS_MAX);
    Ok(Json(DeletedTopics { rows, total }))
}

/// Begins the restore of a topic from the backup. Clients can use it a few seconds later, or when it is downloaded.
#[utoipa::path(
    post,
    path = "/topics/{topic}/restore",
    request_body = TopicRestore,
    responses((status = OK, body = Done))
)]
async fn restore(
    Extension(view): Caller,
    Path(topic): Path<String>,
    Change(mut intent, request): Change<TopicRestore>,
) -> Result<Json<Done>> {
    intent.refuse_unknown(
        &["at", "time", "name"],
        "the last state would return under the original name",
    )?;
    let id = request.id.map(|id| id.parse()).transpose();
    let wanted = Restore {
        new_name: request.new_name.unwrap_or_else(|| topic.clone()),
        topic,
        id: id.map_err(|_| ApiError::invalid("`id` must be the 22 characters of a topic ID"))?,
        at: request.at_ms.map(Timestamp),
        keeps_newer: request.keep_newer,
        configs: without_units(request.configs)?.into_iter().collect(),
    };

    let client = view.client().await?;
    if intent.is_dry_run {
        let effect = match restore::plan(client, &wanted).await? {
            RestoreStage::Planned(plan) | RestoreStage::Begun(plan) => {
                intent.warnings.extend(plan.restarts());
                plan.effects()
            }
            RestoreStage::Running { .. } => {
                format!("The restore of {} is running.", wanted.new_name)
            }
            RestoreStage::Done => format!("{} is restored already.", wanted.new_name),
        };
        return Ok(Json(intent.planned(effect)));
    }

    if let RestoreStage::Begun(plan) = restore::begin(client, &wanted).await? {
        intent.warnings.extend(plan.restarts());
    }
    view.changed().await;
    Ok(Json(intent.done()))
}
