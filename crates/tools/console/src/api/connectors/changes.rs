//! Changes of connectors.
//!
//! **Invariant:** a change runs in its own task. So it is audited, and a stopped connector gets its state again, also if the
//! browser has left.

use std::{collections::BTreeMap, sync::Arc};

use axum::{Extension, Json, extract::Path, http::StatusCode};
use chronik_connect::{
    self as connect, Action, Cluster, ConnectorDifference, ConnectorFile, ConnectorSummary,
    FILE_BYTES_MAX, OffsetChange, Plan,
};
use chronik_security::acl::Operation;
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use super::{denial, may};
use crate::{
    api::{Caller, Change, Done, Intent},
    connect::WatchedCluster,
    failure::{ApiError, Result},
    view::View,
};

/// A new connector.
#[derive(Deserialize, ToSchema)]
pub(super) struct NewConnector {
    /// The text of its file: JSON with or without `config` around the keys, or Java's properties.
    file: String,
    /// Replaces the name in the file.
    name: Option<String>,
}

/// The keys that change. All others keep their values.
#[derive(Deserialize, ToSchema)]
pub(super) struct ConnectorKeys {
    /// Null removes a key.
    config: BTreeMap<String, Option<String>>,
}

#[derive(Deserialize, ToSchema)]
pub(super) struct ActionOptions {
    /// Whether a restart includes the tasks that have not failed.
    #[serde(default)]
    all: bool,
}

/// The response to a change of a connector.
#[derive(Debug, Serialize, ToSchema)]
pub(crate) struct ConnectorChange {
    #[serde(flatten)]
    done: Done,
    /// The keys that change.
    differences: Vec<ConnectorDifference>,
    /// The state a few seconds after the change; null in a dry run, and if no worker has sent it.
    connector: Option<ConnectorSummary>,
}

/// A Connect cluster that the user may change.
struct Target {
    view: Arc<View>,
    watched: Arc<WatchedCluster>,
}

impl Target {
    /// A dry run needs the right too, because a validation makes the worker read its files and connect to other systems.
    async fn open(view: Arc<View>, cluster: &str) -> Result<Self> {
        if !may(&view, Operation::Alter).await? {
            if let Some(node) = view.own_node() {
                node.audit_connect_denial(view.caller(), Operation::Alter).await?;
            }
            return Err(denial(Operation::Alter));
        }
        let watched = Arc::clone(view.connect().named(cluster)?);
        Ok(Self { view, watched })
    }

    fn cluster(&self) -> Cluster {
        self.watched.cluster.clone()
    }

    /// Carries out a change and records it. `subject` begins with the name of the connector, and has no value of a key.
    async fn run<T: Send + 'static>(
        &self,
        verb: &'static str,
        subject: String,
        change: impl Future<Output = connect::Result<T>> + Send + 'static,
    ) -> Result<T> {
        let view = Arc::clone(&self.view);
        let watched = Arc::clone(&self.watched);
        let caller = view.caller();
        let task = tokio::spawn(async move {
            let result = change.await;
            watched.changed();

            let is_done = result
                .as_ref()
                .map_or_else(|error| (!error.is_uncertain()).then_some(false), |_| Some(true));
            if let Some(node) = view.own_node() {
                // It fails only while the node stops, and the result of the change matters more.
                let _ = node
                    .audit_connector(
                        caller,
                        verb,
                        format!("{}/{subject}", watched.cluster.name()),
                        is_done,
                    )
                    .await;
            }
            result
        });
        Ok(task.await.map_err(|_| {
            ApiError::new(StatusCode::SERVICE_UNAVAILABLE, "the console is stopping")
        })??)
    }

    async fn apply(&self, intent: Intent, plan: Plan) -> Result<Json<ConnectorChange>> {
        let differences = plan.differences();
        if intent.is_dry_run || differences.is_empty() {
            return Ok(Json(ConnectorChange { done: intent.done(), differences, connector: None }));
        }

        let keys =
            Vec::from_iter(differences.iter().map(|difference| difference.key.as_str())).join(", ");
        let (verb, subject) = if plan.is_creation() {
            ("create", plan.name().to_owned())
        } else {
            ("alter", format!("{}: {keys}", plan.name()))
        };
        let plan =
            self.run(verb, subject, async move { plan.apply().await.map(|()| plan) }).await?;
        Ok(Json(ConnectorChange {
            done: intent.done(),
            differences,
            connector: plan.outcome().await.ok(),
        }))
    }

    async fn outcome(&self, intent: Intent, name: &str, state: &str) -> Json<ConnectorChange> {
        let connector = self.watched.cluster.settled(name, state).await.ok();
        self.watched.changed();
        Json(ConnectorChange { done: intent.done(), differences: Vec::new(), connector })
    }
}

fn planned(done: Done) -> Json<ConnectorChange> {
    Json(ConnectorChange { done, differences: Vec::new(), connector: None })
}

/// Creates a connector, after Connect has validated its configuration.
#[utoipa::path(post, path = "/connect/{cluster}/connectors", request_body = NewConnector, responses((status = OK, body = ConnectorChange)))]
pub(super) async fn create(
    Extension(view): Caller,
    Path(cluster): Path<String>,
    Change(intent, new): Change<NewConnector>,
) -> Result<Json<ConnectorChange>> {
    let target = Target::open(view, &cluster).await?;
    if new.file.len() as u64 > FILE_BYTES_MAX {
        return Err(ApiError::invalid(format!(
            "the file of a connector has at most {} MiB",
            FILE_BYTES_MAX >> 20
        )));
    }
    let mut file = ConnectorFile::parse(&new.file)?;
    if let Some(name) = new.name.as_deref().filter(|name| !name.trim().is_empty()) {
        file.set_name(name);
    }

    let plan = target.cluster().plan_creation(file).await?;
    target.apply(intent, plan).await
}

/// Changes keys of a connector, after Connect has validated the result. A mask is refused as a value.
#[utoipa::path(patch, path = "/connect/{cluster}/connectors/{name}", request_body = ConnectorKeys, responses((status = OK, body = ConnectorChange)))]
pub(super) async fn alter(
    Extension(view): Caller,
    Path((cluster, name)): Path<(String, String)>,
    Change(intent, keys): Change<ConnectorKeys>,
) -> Result<Json<ConnectorChange>> {
    let target = Target::open(view, &cluster).await?;
    // The differences have the old values.
    super::require(&target.view, Operation::DescribeConfigs).await?;
    let plan = target.cluster().plan_change(&name, keys.config).await?;
    target.apply(intent, plan).await
}

/// Deletes a connector. Its offsets remain.
#[utoipa::path(delete, path = "/connect/{cluster}/connectors/{name}", responses((status = OK, body = Done)))]
pub(super) async fn delete(
    Extension(view): Caller,
    Path((cluster, name)): Path<(String, String)>,
    Change(intent, _): Change,
) -> Result<Json<Done>> {
    intent.refuse_unknown(&["task", "offset", "key"], "the whole connector would be deleted")?;
    let target = Target::open(view, &cluster).await?;
    let cluster = target.cluster();
    if intent.is_dry_run {
        return Ok(Json(intent.planned(cluster.summary(&name).await?.effect_of_deletion())));
    }

    target.run("delete", name.clone(), async move { cluster.delete(&name).await }).await?;
    Ok(Json(intent.done()))
}

/// Deletes the offsets of a connector, so that it begins as a new one. It is stopped for that time.
#[utoipa::path(delete, path = "/connect/{cluster}/connectors/{name}/offsets", responses((status = OK, body = ConnectorChange)))]
pub(super) async fn reset(
    Extension(view): Caller,
    Path((cluster, name)): Path<(String, String)>,
    Change(intent, _): Change,
) -> Result<Json<ConnectorChange>> {
    intent
        .refuse_unknown(&["topic", "partition", "offset", "to"], "all offsets would be deleted")?;
    let target = Target::open(view, &cluster).await?;
    let cluster = target.cluster();
    if intent.is_dry_run {
        let effect = cluster.effect_of_reset(&name, Some(target.view.client().await?)).await?;
        return Ok(planned(intent.planned(effect)));
    }

    let own_name = name.clone();
    let change = async move {
        cluster.change_offsets(&own_name, &OffsetChange::Reset, std::future::pending()).await
    };
    let changed = target.run("reset", name.clone(), change).await?;
    Ok(target.outcome(intent, &name, changed.state).await)
}

/// Pauses, resumes, stops or restarts a connector: `action` is `pause`, `resume`, `stop` or `restart`.
#[utoipa::path(post, path = "/connect/{cluster}/connectors/{name}/{action}", request_body = ActionOptions, responses((status = OK, body = ConnectorChange)))]
pub(super) async fn act(
    Extension(view): Caller,
    Path((cluster, name, verb)): Path<(String, String, String)>,
    Change(intent, options): Change<ActionOptions>,
) -> Result<Json<ConnectorChange>> {
    let restart = if options.all { Action::RestartAll } else { Action::RestartFailed };
    let action = [Action::Pause, Action::Resume, Action::Stop, restart]
        .into_iter()
        .find(|action| action.verb() == verb);
    let action = action.ok_or_else(|| {
        ApiError::new(StatusCode::NOT_FOUND, "the actions are pause, resume, stop and restart")
    })?;
    let target = Target::open(view, &cluster).await?;
    let cluster = target.cluster();
    if intent.is_dry_run {
        cluster.summary(&name).await?;
        return Ok(planned(intent.done()));
    }

    let own_name = name.clone();
    let state = target
        .run(action.verb(), name.clone(), async move { cluster.act(&own_name, action).await })
        .await?;
    Ok(target.outcome(intent, &name, state).await)
}
