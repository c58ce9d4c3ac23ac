//! The connectors of Kafka Connect clusters.
//!
//! Connect sees only the login of the console. So the console of a node checks the rights of its user on the Kafka cluster
//! itself: Describe for states, DescribeConfigs for configurations, traces and offsets, and Alter for changes.

pub(crate) mod changes;

use std::time::Duration;

use axum::{Extension, Json, extract::Path, http::StatusCode};
use chronik_admin::{
    command_line::command,
    findings::Finding,
    lookup::{Lookup, Unchecked},
    rights::Right,
};
use chronik_connect::{
    self as connect, Cluster, ConnectorDescription, ConnectorDiagnosis, ConnectorHealth,
    ConnectorOffset, ConnectorSummary, Kafka, Plugin, PluginKey,
};
use chronik_security::acl::Operation;
use serde::Serialize;
use tokio::time::timeout;
use utoipa::ToSchema;
use utoipa_axum::{router::OpenApiRouter, routes};

use super::Caller;
use crate::{
    connect::{LIST_WAIT, Listing},
    failure::{ApiError, Result},
    view::{NextSnapshot, View},
};

const DIAGNOSIS_WAIT: Duration = Duration::from_millis(3_500);

/// The connectors of all Connect clusters.
#[derive(Debug, Serialize, ToSchema)]
pub(crate) struct Connectors {
    /// The time of this response, by the clock that has set `read_ms`.
    time_ms: i64,
    clusters: Vec<ConnectClusterState>,
    connectors: Vec<ConnectorSummary>,
    /// Without a configured cluster: the URLs that workers announce in their groups. The console does not call them.
    announced_workers: Vec<String>,
}

/// How current the connectors of a cluster are.
#[derive(Debug, Serialize, ToSchema)]
pub(crate) struct ConnectClusterState {
    name: String,
    /// The time of their states; null before the first response.
    read_ms: Option<i64>,
    /// Why the last request has failed.
    error: Option<String>,
    hint: Option<String>,
}

/// The connectors that write or read a topic.
#[derive(Debug, Default, Serialize, ToSchema)]
pub(crate) struct TopicConnectors {
    connectors: Vec<ConnectorSummary>,
    unchecked: Unchecked,
}

pub(crate) fn routes() -> OpenApiRouter {
    OpenApiRouter::new()
        .routes(routes!(list))
        .routes(routes!(of_topic))
        .routes(routes!(plugins))
        .routes(routes!(plugin_keys))
        .routes(routes!(changes::create))
        .routes(routes!(describe, changes::alter, changes::delete))
        .routes(routes!(diagnose))
        .routes(routes!(offsets, changes::reset))
        .routes(routes!(changes::act))
}

/// Whether the user has this right on the cluster. The user of `chronik console` has given it the login for Connect.
async fn may(view: &View, operation: Operation) -> Result<bool> {
    if view.own_node().is_none() {
        return Ok(true);
    }
    Ok(Right::cluster(operation).is_granted(view.client().await?).await?)
}

fn denial(operation: Operation) -> ApiError {
    ApiError::new(
        StatusCode::FORBIDDEN,
        format!("not authorized: this needs {}", Right::cluster(operation)),
    )
}

async fn require(view: &View, operation: Operation) -> Result<()> {
    if may(view, operation).await? { Ok(()) } else { Err(denial(operation).repeatable()) }
}

/// A Connect cluster, for a user with this right.
async fn cluster_with<'v>(view: &'v View, name: &str, operation: Operation) -> Result<&'v Cluster> {
    require(view, operation).await?;
    Ok(&view.connect().named(name)?.cluster)
}

/// Lists the connectors of all Connect clusters.
#[utoipa::path(get, path = "/connectors", responses((status = OK, body = Connectors)))]
async fn list(Extension(view): Caller) -> Result<Json<Connectors>> {
    require(&view, Operation::Describe).await?;
    let mut all = Connectors {
        time_ms: 0,
        clusters: Vec::new(),
        connectors: Vec::new(),
        announced_workers: Vec::new(),
    };
    if view.connect().is_empty() {
        // It is only a help for the configuration.
        all.announced_workers =
            connect::announced_workers(view.client().await?).await.unwrap_or_default();
    }

    for (watched, listing) in view.connect().listings(LIST_WAIT).await {
        all.connectors.extend(listing.connectors.iter().cloned());
        all.clusters.push(ConnectClusterState {
            name: watched.cluster.name().to_owned(),
            read_ms: listing.read_at.map(|time| time.0),
            hint: listing.error.as_ref().and_then(|error| error.help.clone()),
            error: listing.error.map(|error| error.message),
        });
    }
    all.time_ms = view.env().clock.wall().0;
    Ok(Json(all))
}

/// Lists the sources that have written a topic, and the sinks that subscribe to it.
#[utoipa::path(get, path = "/topics/{topic}/connectors", responses((status = OK, body = TopicConnectors)))]
async fn of_topic(
    Extension(view): Caller,
    Path(topic): Path<String>,
) -> Result<Json<TopicConnectors>> {
    let mut found = TopicConnectors::default();
    if view.connect().is_empty() {
        return Ok(Json(found));
    }
    if !may(&view, Operation::Describe).await? {
        Right::DESCRIBE_CLUSTER.refusal::<()>().or_note("its connectors", &mut found.unchecked);
        return Ok(Json(found));
    }

    for (watched, listing) in view.connect().listings(LIST_WAIT).await {
        let (writers, is_complete) = watched.writers_of(&topic, &listing).await;
        let uses_topic = |connector: &&ConnectorSummary| {
            writers.contains(&connector.name) || connector.subscribes_to(&topic)
        };
        found.connectors.extend(listing.connectors.iter().filter(uses_topic).cloned());

        if !is_complete || !is_current(&listing) {
            let cause = format!(
                "Connect cluster {} has not named the topics of all connectors",
                watched.cluster.name()
            );
            Lookup::<()>::Unavailable(cause).or_note("its connectors", &mut found.unchecked);
        }
    }
    Ok(Json(found))
}

fn is_current(listing: &Listing) -> bool {
    listing.read_at.is_some() && listing.error.is_none()
}

/// Lists the plugins of a Connect cluster.
#[utoipa::path(get, path = "/connect/{cluster}/plugins", responses((status = OK, body = Vec<Plugin>)))]
async fn plugins(
    Extension(view): Caller,
    Path(cluster): Path<String>,
) -> Result<Json<Vec<Plugin>>> {
    Ok(Json(cluster_with(&view, &cluster, Operation::Describe).await?.plugins().await?))
}

/// Lists the keys of a plugin.
#[utoipa::path(get, path = "/connect/{cluster}/plugins/{class}", responses((status = OK, body = Vec<PluginKey>)))]
async fn plugin_keys(
    Extension(view): Caller,
    Path((cluster, class)): Path<(String, String)>,
) -> Result<Json<Vec<PluginKey>>> {
    Ok(Json(cluster_with(&view, &cluster, Operation::Describe).await?.plugin_keys(&class).await?))
}

/// Describes a connector with its tasks and its configuration.
#[utoipa::path(get, path = "/connect/{cluster}/connectors/{name}", responses((status = OK, body = ConnectorDescription)))]
async fn describe(
    Extension(view): Caller,
    Path((cluster, name)): Path<(String, String)>,
) -> Result<(Extension<NextSnapshot>, Json<ConnectorDescription>)> {
    let next = view.next_snapshot();
    let cluster = cluster_with(&view, &cluster, Operation::Describe).await?;
    Ok((next, Json(description(&view, cluster, &name).await?)))
}

async fn description(view: &View, cluster: &Cluster, name: &str) -> Result<ConnectorDescription> {
    let shows_config = may(view, Operation::DescribeConfigs).await?;
    let mut description = cluster.describe(name, shows_config).await?;
    if !shows_config {
        let refusal = Right::cluster(Operation::DescribeConfigs).refusal::<()>();
        refusal.or_note("its configuration and its errors", &mut description.unchecked);
    }
    Ok(description)
}

/// Finds the reasons for the state of a connector. After an error of its converter, this searches its records.
#[utoipa::path(get, path = "/connect/{cluster}/connectors/{name}/diagnosis", responses((status = OK, body = ConnectorDiagnosis)))]
async fn diagnose(
    Extension(view): Caller,
    Path((cluster, name)): Path<(String, String)>,
) -> Result<Json<ConnectorDiagnosis>> {
    let cluster = cluster_with(&view, &cluster, Operation::Describe).await?;
    Ok(Json(diagnosis(&view, cluster, &name).await?))
}

async fn diagnosis(view: &View, cluster: &Cluster, name: &str) -> Result<ConnectorDiagnosis> {
    let description = description(view, cluster, name).await?;
    let kafka = Kafka { client: view.client().await?, decoder: view.decoder() };
    let _permit = view.searches.acquire().await;
    let mut diagnosis = cluster.diagnose(&description, Lookup::Known(kafka)).await;
    diagnosis.unchecked.include(&description.unchecked);
    Ok(diagnosis)
}

/// Lists the offsets of a connector.
#[utoipa::path(get, path = "/connect/{cluster}/connectors/{name}/offsets", responses((status = OK, body = Vec<ConnectorOffset>)))]
async fn offsets(
    Extension(view): Caller,
    Path((cluster, name)): Path<(String, String)>,
) -> Result<Json<Vec<ConnectorOffset>>> {
    Ok(Json(cluster_with(&view, &cluster, Operation::DescribeConfigs).await?.offsets(&name).await?))
}

/// The sink that has this group, if the user may know it.
async fn sink_of<'v>(
    view: &'v View,
    group: &str,
    wait: Duration,
) -> Result<Option<(&'v Cluster, ConnectorSummary)>> {
    if view.connect().is_empty() || !may(view, Operation::Describe).await? {
        return Ok(None);
    }
    let has_group = |connector: &&ConnectorSummary| connector.group.as_deref() == Some(group);
    let listings = view.connect().listings(wait).await;
    Ok(listings.iter().find_map(|(watched, listing)| {
        Some((&watched.cluster, listing.connectors.iter().find(has_group)?.clone()))
    }))
}

/// For the page of a group, which must not wait for a worker.
pub(super) async fn hint_for_group(view: &View, group: &str) -> Result<Option<Finding>> {
    let sink = sink_of(view, group, Duration::ZERO).await?.map(|(_, sink)| sink);
    Ok(sink.filter(|sink| sink.health != ConnectorHealth::Good).as_ref().map(hint))
}

/// For `chronik why group`, which waits for the console only for five seconds.
pub(super) async fn findings_for_group(view: &View, group: &str) -> Result<Vec<Finding>> {
    let Some((cluster, sink)) = sink_of(view, group, LIST_WAIT).await? else {
        return Ok(Vec::new());
    };
    Ok(match timeout(DIAGNOSIS_WAIT, diagnosis(view, cluster, &sink.name)).await {
        Ok(Ok(diagnosis)) => diagnosis.findings,
        Ok(Err(_)) | Err(_) => vec![hint(&sink)],
    })
}

fn hint(sink: &ConnectorSummary) -> Finding {
    let text = format!(
        "The group belongs to connector {}, whose last known state is {}.",
        sink.name,
        sink.state_text()
    );
    Finding { text, evidence: None, command: Some(command(&["why", "connector", &sink.name])) }
}
