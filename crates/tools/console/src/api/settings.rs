//! Settings of nodes and of the cluster.

use std::{collections::BTreeMap, sync::Arc};

use axum::{Extension, Json, extract::Path};
use chronik_admin::{
    losses,
    settings::{self, Setting, Target},
    units::plain_setting,
};
use serde::Deserialize;
use utoipa::ToSchema;
use utoipa_axum::{router::OpenApiRouter, routes};

use super::{Caller, Change, Done, Intent};
use crate::{
    failure::{ApiError, Result},
    view::View,
};

/// The words that show settings in a wrong field. Without these settings, the default retention deletes records.
pub(super) const SETTING_WORDS: [&str; 7] =
    ["config", "setting", "properties", "retention", "cleanup", "compact", "policy"];

/// Changes of settings.
#[derive(Debug, Deserialize, ToSchema)]
#[schema(as = SettingChanges)]
pub(crate) struct Changes {
    /// New values.
    #[serde(default)]
    set: BTreeMap<String, String>,
    /// Keys that get their defaults.
    #[serde(default)]
    unset: Vec<String>,
}

/// Converts values such as `7d` to the numbers that a cluster expects.
pub(super) fn without_units(settings: BTreeMap<String, String>) -> Result<Vec<(String, String)>> {
    let plain = |(key, value): (String, String)| {
        let value = plain_setting(&key, &value).map_err(ApiError::invalid)?;
        Ok((key, value))
    };
    settings.into_iter().map(plain).collect()
}

impl Changes {
    pub async fn apply(
        self,
        view: &Arc<View>,
        mut intent: Intent,
        target: &Target,
    ) -> Result<Json<Done>> {
        intent.refuse_unknown(&SETTING_WORDS, "its settings would not apply; put them in `set`")?;

        let set = without_units(self.set)?.into_iter().map(|(key, value)| (key, Some(value)));
        let changes: Vec<_> = set.chain(self.unset.into_iter().map(|key| (key, None))).collect();
        let client = view.client().await?;
        intent.warnings = losses::of_settings(client, target, &changes).await;
        settings::alter(client, target, &changes, intent.is_dry_run).await?;
        view.changed().await;
        Ok(Json(intent.done()))
    }
}

pub(crate) fn routes() -> OpenApiRouter {
    OpenApiRouter::new()
        .routes(routes!(of_cluster, alter_cluster))
        .routes(routes!(of_node, alter_node))
}

/// Lists the settings of the cluster.
#[utoipa::path(get, path = "/settings", responses((status = OK, body = Vec<Setting>)))]
async fn of_cluster(Extension(view): Caller) -> Result<Json<Vec<Setting>>> {
    Ok(Json(settings::describe_one(view.client().await?, &Target::Cluster).await?))
}

/// Changes settings of the cluster.
#[utoipa::path(
    patch, path = "/settings", request_body = Changes,
    responses((status = OK, body = Done))
)]
async fn alter_cluster(
    Extension(view): Caller,
    Change(intent, changes): Change<Changes>,
) -> Result<Json<Done>> {
    changes.apply(&view, intent, &Target::Cluster).await
}

/// Lists the settings of a node.
#[utoipa::path(get, path = "/nodes/{node}/settings", responses((status = OK, body = Vec<Setting>)))]
async fn of_node(Extension(view): Caller, Path(node): Path<i32>) -> Result<Json<Vec<Setting>>> {
    Ok(Json(settings::describe_one(view.client().await?, &Target::Broker(node)).await?))
}

/// Changes settings of a node.
#[utoipa::path(
    patch, path = "/nodes/{node}/settings", request_body = Changes,
    responses((status = OK, body = Done))
)]
async fn alter_node(
    Extension(view): Caller,
    Path(node): Path<i32>,
    Change(intent, changes): Change<Changes>,
) -> Result<Json<Done>> {
    changes.apply(&view, intent, &Target::Broker(node)).await
}
