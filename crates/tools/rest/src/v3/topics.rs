//! The cluster and its topics, in version 3.

use std::sync::Arc;

use axum::{
    Json,
    body::Body,
    extract::{Path, State},
    http::{HeaderMap, StatusCode},
};
use chronik_admin::{
    settings::{self, Target},
    topics::{self, NewTopic},
};
use chronik_security::acl;
use serde::{Deserialize, Serialize, de::DeserializeOwned};
use serde_json::value::RawValue;
use utoipa::ToSchema;

use super::{check_cluster, cluster_id, in_v3, require_json};
use crate::{
    Proxy, body,
    error::{ApiError, Result, code},
    sessions::Session,
};

#[derive(Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
#[schema(as = NewTopic)]
struct Creation {
    topic_name: String,
    partitions_count: Option<i32>,
    replication_factor: Option<i16>,
    #[serde(default)]
    configs: Vec<Setting>,
    #[serde(default)]
    validate_only: bool,
}

#[derive(Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
#[schema(as = ConfigEntry)]
struct Setting {
    name: String,
    /// A string, a number or a boolean.
    #[schema(value_type = Value)]
    value: SettingValue,
}

/// Kafka's settings are texts, but clients also send `60000` and `true` without quotes.
#[derive(Deserialize)]
#[serde(try_from = "Box<RawValue>")]
struct SettingValue(String);

impl TryFrom<Box<RawValue>> for SettingValue {
    type Error = &'static str;

    /// A number keeps its spelling, and a large array is refused without the memory for its elements.
    fn try_from(value: Box<RawValue>) -> Result<Self, Self::Error> {
        let json = value.get();
        let is_number = json.starts_with(|first: char| first.is_ascii_digit() || first == '-');
        if is_number || json == "true" || json == "false" {
            return Ok(Self(json.to_owned()));
        }

        let invalid = |_| "the value of a setting must be a string, a number or a boolean";
        serde_json::from_str(json).map(Self).map_err(invalid)
    }
}

#[derive(Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
#[schema(as = ConfigChanges)]
struct Alteration {
    data: Vec<Change>,
    #[serde(default)]
    validate_only: bool,
}

#[derive(Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
#[schema(as = ConfigChange)]
struct Change {
    name: String,
    /// A string, a number or a boolean. It is required, unless the operation is DELETE.
    #[schema(value_type = Option<Value>)]
    value: Option<SettingValue>,
    operation: Option<Operation>,
}

#[derive(Deserialize, ToSchema)]
#[serde(rename_all = "UPPERCASE")]
#[schema(as = ConfigOperation)]
enum Operation {
    Set,
    Delete,
}

#[derive(Serialize, ToSchema)]
#[schema(as = TopicV3)]
pub(crate) struct ShownTopic {
    kind: &'static str,
    cluster_id: String,
    topic_name: String,
    is_internal: bool,
    replication_factor: usize,
    partitions_count: usize,
}

#[derive(Serialize, ToSchema)]
pub(crate) struct ClusterList {
    kind: &'static str,
    data: Vec<Cluster>,
}

#[derive(Serialize, ToSchema)]
struct Cluster {
    kind: &'static str,
    cluster_id: String,
}

const TOPIC_KIND: &str = "KafkaTopic";

async fn read<T: DeserializeOwned>(proxy: &Proxy, headers: &HeaderMap, body: Body) -> Result<T> {
    let bytes = body::read(body, body::SETTINGS_BYTES_MAX, &mut proxy.memory.reservation()).await?;
    require_json(headers)?;
    body::parse(&bytes)
}

/// Gets the ID of the cluster.
#[utoipa::path(
    get, path = "/v3/clusters", operation_id = "listClusters",
    responses((status = OK, body = ClusterList))
)]
pub(crate) async fn clusters(session: Session) -> Result<Json<ClusterList>> {
    let cluster = Cluster { kind: "KafkaCluster", cluster_id: cluster_id(&session).await? };
    Ok(Json(ClusterList { kind: "KafkaClusterList", data: vec![cluster] }))
}

/// Creates a topic. With `validate_only`, it only checks that, and the status is 200.
#[utoipa::path(
    post, path = "/v3/clusters/{cluster}/topics", operation_id = "createTopic",
    request_body = Creation,
    responses((status = CREATED, body = ShownTopic), (status = OK, body = ShownTopic))
)]
pub(crate) async fn create(
    State(proxy): State<Arc<Proxy>>,
    session: Session,
    Path(cluster_id): Path<String>,
    headers: HeaderMap,
    body: Body,
) -> Result<(StatusCode, Json<ShownTopic>)> {
    let creation: Creation = read(&proxy, &headers, body).await?;
    check_cluster(&session, &cluster_id).await?;

    let new = NewTopic {
        name: creation.topic_name.clone(),
        partitions: creation.partitions_count,
        replicas: creation.replication_factor,
        configs: creation
            .configs
            .into_iter()
            .map(|setting| (setting.name, setting.value.0))
            .collect(),
    };
    let result =
        topics::create_topics(&session.client, &[new], creation.validate_only).await?.pop();
    let result = result.ok_or_else(|| {
        ApiError::new(code::UNAVAILABLE, "The controller has not answered for the topic.")
    })?;
    let shape =
        result.map_err(|rejection| rejection.about(format!("topic {}", creation.topic_name)))?;

    let (partitions, replicas) = shape.unwrap_or_default();
    let shown = ShownTopic {
        kind: TOPIC_KIND,
        cluster_id,
        topic_name: creation.topic_name,
        is_internal: false,
        replication_factor: usize::try_from(replicas).unwrap_or(0),
        partitions_count: usize::try_from(partitions).unwrap_or(0),
    };
    Ok((if creation.validate_only { StatusCode::OK } else { StatusCode::CREATED }, Json(shown)))
}

/// Describes a topic.
#[utoipa::path(
    get, path = "/v3/clusters/{cluster}/topics/{topic}", operation_id = "describeTopic",
    responses((status = OK, body = ShownTopic))
)]
pub(crate) async fn describe(
    session: Session,
    Path((cluster_id, name)): Path<(String, String)>,
) -> Result<Json<ShownTopic>> {
    check_cluster(&session, &cluster_id).await?;
    let topic = session.topic(&name).await.map_err(in_v3)?;
    Ok(Json(ShownTopic {
        kind: TOPIC_KIND,
        cluster_id,
        topic_name: name,
        is_internal: topic.is_internal,
        replication_factor: topic.partitions.first().map_or(0, |first| first.replicas.len()),
        partitions_count: topic.partitions.len(),
    }))
}

/// Deletes a topic.
#[utoipa::path(
    delete, path = "/v3/clusters/{cluster}/topics/{topic}", operation_id = "deleteTopic",
    responses((status = NO_CONTENT))
)]
pub(crate) async fn delete(
    session: Session,
    Path((cluster_id, name)): Path<(String, String)>,
) -> Result<StatusCode> {
    check_cluster(&session, &cluster_id).await?;
    for (_, result) in topics::delete_topics(&session.client, &[name]).await? {
        result.map_err(in_v3)?;
    }
    Ok(StatusCode::NO_CONTENT)
}

/// Changes settings of a topic.
#[utoipa::path(
    post, path = "/v3/clusters/{cluster}/topics/{topic}/configs:alter", operation_id = "alterTopicConfigs",
    request_body = Alteration,
    responses((status = NO_CONTENT))
)]
pub(crate) async fn alter(
    State(proxy): State<Arc<Proxy>>,
    session: Session,
    Path((cluster_id, name)): Path<(String, String)>,
    headers: HeaderMap,
    body: Body,
) -> Result<StatusCode> {
    session.require_on_topic(acl::Operation::AlterConfigs, &name).await?;
    let alteration: Alteration = read(&proxy, &headers, body).await?;
    check_cluster(&session, &cluster_id).await?;

    let mut changes = Vec::new();
    for Change { name, value, operation } in alteration.data {
        // A missing value must not reset a key such as retention.ms.
        let value = match operation {
            Some(Operation::Delete) => None,
            Some(Operation::Set) | None => Some(value.ok_or_else(|| {
                ApiError::bad_request(format!("{name} needs a value, or the operation DELETE."))
            })?),
        };
        changes.push((name, value.map(|SettingValue(text)| text)));
    }

    settings::alter(&session.client, &Target::Topic(name), &changes, alteration.validate_only)
        .await
        .map_err(in_v3)?;
    Ok(StatusCode::NO_CONTENT)
}
