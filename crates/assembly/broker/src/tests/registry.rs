//! Tests of the registry between brokers in one process.

#![allow(
    clippy::unwrap_used,
    clippy::panic,
    clippy::indexing_slicing,
    reason = "a failed expectation ends the test"
)]

pub(crate) mod faults;
pub(crate) mod foreign_topic;
mod validation;

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use chronik_config::Authorizer;
use chronik_controller::{CreateAcls, Request as Change};
use chronik_core::feature::Feature;
use chronik_features::registry::SchemaRegistry;
use chronik_protocol::batch::BatchBuilder;
use chronik_protocol::codec::Records;
use chronik_protocol::header::decode_response;
use chronik_protocol::messages::{
    IncrementalAlterConfigsAlterableConfig, IncrementalAlterConfigsRequest,
    IncrementalAlterConfigsResource, PartitionProduceData, ProduceRequest, TopicProduceData,
};
use chronik_registry::Request;
use chronik_security::Principal;
use chronik_types::internal_topics::{AUDIT, SCHEMAS};
use chronik_types::{ErrorCode, Timestamp, TopicPartition};
use futures_util::future::join_all;
use serde_json::{Value, json};

use crate::Broker;
use crate::authorization::tests::acls;
use crate::testing::{Cluster, content, eventually, send, wait_for};

const COMPACT: (&str, &str) = ("cleanup.policy", "compact");
const MANAGED: (&str, &str) = ("schema.registry.managed", "true");

/// Brokers without a cache of flushed records.
async fn start(nodes: i32) -> Cluster {
    let cluster = Cluster::with_cache(nodes, Duration::from_secs(300), 0).await;
    let others = usize::try_from(nodes - 1).unwrap();
    let knows_all = |id| cluster.broker(id).controller.peers().addresses().len() == others;
    eventually("brokers have addresses", || (1..=nodes).all(knows_all)).await;
    cluster
}

fn create_schemas(cluster: &Cluster, replicas: &[i32], configs: &[(&str, &str)]) -> TopicPartition {
    TopicPartition {
        topic_id: cluster.create_topic_with(SCHEMAS, 1, replicas, configs),
        partition: 0,
    }
}

/// The body of the response to `METHOD TARGET`.
async fn call_as(broker: &Arc<Broker>, user: &str, line: &str, body: &Value) -> Value {
    let (method, target) = line.split_once(' ').unwrap();
    let (path, query) = target.split_once('?').unwrap_or((target, ""));
    let body = if body.is_null() { String::new() } else { body.to_string() };
    let request = Request::parse(method, path, query, body.as_bytes()).unwrap();
    let registry = SchemaRegistry(Arc::clone(&broker.features.registry));
    let user = Principal::authenticated(user).unwrap();
    serde_json::from_str(&registry.call(&user, [127, 0, 0, 1].into(), request).await.body).unwrap()
}

async fn call(broker: &Arc<Broker>, line: &str) -> Value {
    call_as(broker, "admin", line, &Value::Null).await
}

/// Repeats a request while it fails with status 500, as clients do.
async fn retried<F: Future<Output = Value>>(request: impl Fn() -> F) -> Value {
    let is_final =
        |response: &Value| response["error_code"].as_u64().is_none_or(|code| code < 50_000);
    wait_for("a status below 500", async || request().await, is_final).await
}

async fn get(broker: &Arc<Broker>, path: &str) -> Value {
    let line = format!("GET {path}");
    retried(|| call(broker, &line)).await
}

/// One of a series of compatible Avro schemas, in canonical form.
fn schema(number: usize) -> String {
    let field = format!(r#"{{"name":"f{number}","type":"int","default":0}}"#);
    format!(r#"{{"type":"record","name":"Order","namespace":"shop","fields":[{field}]}}"#)
}

async fn register_as(broker: &Arc<Broker>, user: &str, subject: &str, number: usize) -> Value {
    let line = format!("POST /subjects/{subject}/versions");
    call_as(broker, user, &line, &json!({ "schema": schema(number) })).await
}

async fn register(broker: &Arc<Broker>, subject: &str, number: usize) -> Value {
    retried(|| register_as(broker, "admin", subject, number)).await
}

fn assert_error(response: &Value, code: u32, text: &str) {
    assert_eq!(response["error_code"], code, "{response}");
    assert!(response["message"].as_str().unwrap().contains(text), "{response}");
}

fn batch_of(mut builder: BatchBuilder, records: &[(&[u8], Option<&[u8]>)]) -> Bytes {
    for (key, value) in records {
        builder.append(Timestamp(1), Some(key), *value, &[]).unwrap();
    }
    builder.build().unwrap().freeze()
}

/// The error, its message, and the indexes of the rejected records.
type Produced = (ErrorCode, String, Vec<i32>);

async fn produce(broker: &Arc<Broker>, topic: &str, batch: Bytes) -> Produced {
    let data = PartitionProduceData { index: 0, records: Records::Chunks(vec![batch]) };
    let topic =
        TopicProduceData { name: topic.into(), partition_data: vec![data], ..Default::default() };
    let request = ProduceRequest {
        transactional_id: Some("mirror".into()),
        acks: -1,
        timeout_ms: 20_000,
        topic_data: vec![topic],
    };
    let frame = send(broker, 11, &request).await.unwrap();
    let (_, response) = decode_response::<ProduceRequest<'_>>(&frame, 11).unwrap();
    let partition = &response.responses[0].partition_responses[0];
    (
        ErrorCode::from_code(partition.error_code).unwrap(),
        partition.error_message.as_deref().unwrap_or_default().to_owned(),
        partition.record_errors.iter().map(|error| error.batch_index).collect(),
    )
}

/// Sets a key of `_schemas`, or of the cluster, as a client. Returns the error message.
pub(super) async fn set_config(
    broker: &Arc<Broker>,
    topic: &str,
    (name, value): (&str, &str),
) -> String {
    let config = IncrementalAlterConfigsAlterableConfig {
        name: name.into(),
        config_operation: 0,
        value: Some(value.into()),
    };
    let resource = IncrementalAlterConfigsResource {
        resource_type: if topic.is_empty() { 4 } else { 2 },
        resource_name: topic.into(),
        configs: vec![config],
    };
    let request =
        IncrementalAlterConfigsRequest { resources: vec![resource], validate_only: false };
    let frame = send(broker, 1, &request).await.unwrap();
    let (_, response) = decode_response::<IncrementalAlterConfigsRequest<'_>>(&frame, 1).unwrap();
    response.responses[0].error_message.as_deref().unwrap_or_default().to_owned()
}

fn problem_kinds(broker: &Broker) -> Vec<String> {
    broker.features.registry.measured_problems().into_iter().map(|one| one.kind).collect()
}

#[tokio::test]
async fn the_first_write_creates_the_topic() {
    let cluster = Cluster::start(3, Duration::from_secs(300)).await;
    assert_eq!(get(cluster.broker(1), "/subjects").await, json!([]));
    let invalid = json!({ "schema": "{" });
    let invalid = call_as(cluster.broker(1), "admin", "POST /subjects/s/versions", &invalid).await;
    assert_eq!(invalid["error_code"], 42201);
    assert!(cluster.controller.image().topic_named(SCHEMAS).is_none());

    assert_eq!(register(cluster.broker(2), "s", 1).await["id"], 1);
    let topic = cluster.controller.image().topic_named(SCHEMAS).cloned().unwrap();
    assert!(chronik_controller::is_managed(&topic));
    assert_eq!(topic.partitions.get(0).unwrap().replicas.len(), 3);
    for id in 1..=3 {
        assert_eq!(get(cluster.broker(id), "/schemas/ids/1").await["schema"], schema(1));
    }
    cluster.stop().await;
}

#[tokio::test]
pub(crate) async fn concurrent_writes_on_all_nodes_get_different_ids() {
    let cluster = start(3).await;
    create_schemas(&cluster, &[1, 2, 3], &[MANAGED, COMPACT]);
    let write = async |number: usize| {
        let broker = cluster.broker(i32::try_from(number % 3 + 1).unwrap());
        register(broker, "s", number).await["id"].as_i64().unwrap()
    };
    let ids = join_all((0..18).map(write)).await;
    assert_eq!(BTreeSet::from_iter(ids.clone()), (1..=18).collect());
    for (number, id) in ids.iter().enumerate() {
        let found = get(cluster.broker(3), &format!("/schemas/ids/{id}")).await;
        assert_eq!(found["schema"], schema(number));
    }
    let versions: Vec<_> = (1..=18).collect();
    assert_eq!(get(cluster.broker(2), "/subjects/s/versions").await, json!(versions));
    cluster.stop().await;
}

#[tokio::test]
async fn rights_are_those_of_the_topic_and_are_audited() {
    let super_users = ["User:admin".to_owned()].into();
    let cluster = Cluster::restricted(Authorizer { super_users, allow_without_acl: false }).await;
    let acls = acls(&["alice Write topic orders", "bob Read topic orders"]);
    cluster.controller.handle(Change::CreateAcls(CreateAcls { acls }));
    let broker = cluster.broker(1);
    assert_eq!(register_as(broker, "alice", "orders-value", 1).await["id"], 1);
    assert_eq!(register_as(broker, "bob", "orders-value", 2).await["error_code"], 40301);
    let read = async |user, line| call_as(broker, user, line, &Value::Null).await;
    assert_eq!(read("bob", "GET /schemas/ids/1").await["schema"], schema(1));
    assert_eq!(read("eve", "GET /schemas/ids/1").await["error_code"], 40301);
    assert_eq!(read("eve", "GET /subjects").await, json!([]));
    assert_eq!(read("alice", "POST /v1/adopt").await["error_code"], 40301);

    let audit = || {
        let partition = broker.partitions.by_name(AUDIT, 0);
        let bytes = partition.map(|partition| content(&partition.log)).unwrap_or_default();
        String::from_utf8_lossy(&bytes).into_owned()
    };
    eventually("the audit log", || audit().contains("AlterConfigs Cluster:")).await;
    for line in [
        r#""event":"change","principal":"User:alice","address":"127.0.0.1","action":"schema registry: "#,
        r#""event":"denied","principal":"User:bob","address":"127.0.0.1","action":"schema registry: Write Topic:orders""#,
    ] {
        assert!(audit().contains(line), "{}", audit());
    }
    cluster.stop().await;
}

#[tokio::test]
async fn the_limits_follow_the_configuration() {
    let cluster = start(1).await;
    let broker = cluster.broker(1);
    register(broker, "s", 1).await;
    assert_eq!(problem_kinds(broker), [""; 0]);
    assert_eq!(set_config(broker, SCHEMAS, ("max.message.bytes", "200")).await, "");
    assert_eq!(register(broker, "s", 2).await["error_code"], 42209);
    assert_eq!(set_config(broker, SCHEMAS, ("max.message.bytes", "2000")).await, "");
    assert_eq!(set_config(broker, "", ("schema.registry.max.bytes", "110")).await, "");
    let refused = register(broker, "s", 2).await;
    assert!(
        refused["message"].as_str().unwrap().contains("schema.registry.max.bytes"),
        "{refused}"
    );
    assert_eq!(problem_kinds(broker), ["schemas_nearly_full"]);
    assert_eq!(register(broker, "s", 1).await["id"], 1);
    cluster.stop().await;
}
