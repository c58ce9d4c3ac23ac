//! Tests of the request processing that all APIs share.

use std::time::Duration;

use bytes::Bytes;
use chronik_monitoring::metrics::ApiLabel;
use chronik_protocol::api::ApiKey;
use chronik_protocol::batch::BatchBuilder;
use chronik_protocol::codec::Records;
use chronik_protocol::header::{decode_response, encode_request};
use chronik_protocol::messages::{
    ApiVersionsRequest, FetchPartition, FetchRequest, FetchTopic, HeartbeatRequest,
    MetadataRequest, PartitionProduceData, ProduceRequest, TopicProduceData,
};
use chronik_types::{ErrorCode, Offset, Timestamp, TopicPartition};
use prometheus_client::encoding::text::encode;
use prometheus_client::registry::Registry;

use crate::Broker;
use crate::testing::{Cluster, append_to, batch, eventually, send, send_frame};

async fn cluster() -> Cluster {
    Cluster::start(1, Duration::from_secs(30)).await
}

#[tokio::test]
async fn unsupported_api_versions_request_gets_a_response_of_version_0() {
    let cluster = cluster().await;
    let request = ApiVersionsRequest::default();
    let mut frame = encode_request(5, None, 3, &request).unwrap();
    frame[6..8].copy_from_slice(&99_i16.to_be_bytes());
    let response = send_frame(cluster.broker(1), frame).await.expect("a response");
    let (id, response) = decode_response::<ApiVersionsRequest<'_>>(&response, 0).unwrap();
    assert_eq!((id, response.error_code), (5, ErrorCode::UnsupportedVersion.code()));
    assert_eq!(response.api_keys.len(), 1);
    assert_eq!(response.api_keys[0].max_version, ApiKey::ApiVersions.api().max);
    cluster.stop().await;
}

#[tokio::test]
async fn malformed_request_closes_the_connection() {
    let cluster = cluster().await;
    let request = HeartbeatRequest { group_id: "group".into(), ..Default::default() };
    let mut frame = encode_request(1, None, 4, &request).unwrap();
    frame.truncate(frame.len() - 3);
    assert_eq!(send_frame(cluster.broker(1), frame).await, None);
    cluster.stop().await;
}

#[tokio::test]
async fn each_request_is_counted() {
    let cluster = cluster().await;
    let broker = cluster.broker(1);
    for _ in 0..2 {
        send(broker, 12, &MetadataRequest::default()).await.expect("a response");
    }
    let label = ApiLabel { api: ApiKey::Metadata.name() };
    assert_eq!(broker.monitoring.metrics.requests.get_or_create(&label).get(), 2);
    cluster.stop().await;
}

/// The phases of the measured requests.
fn phases(broker: &Broker) -> Vec<String> {
    let mut registry = Registry::default();
    registry.register("phases", "", broker.monitoring.metrics.phases.seconds.clone());
    let mut text = String::new();
    encode(&mut text, &registry).unwrap();
    let counts = text.lines().filter_map(|line| line.strip_prefix("phases_count"));
    let mut phases: Vec<String> = counts.map(str::to_owned).collect();
    phases.sort();
    phases
}

#[tokio::test]
async fn each_phase_of_a_produce_request_is_measured() {
    let cluster = Cluster::start(2, Duration::from_secs(30)).await;
    cluster.create_topic("orders", 1, &[1, 2]);
    let mut batch = BatchBuilder::new();
    batch.append(Timestamp(1), None, Some(b"value"), &[]).unwrap();
    let records = Records::Chunks(vec![Bytes::from(batch.build().unwrap())]);
    let partition_data = vec![PartitionProduceData { index: 0, records }];
    let topic = TopicProduceData { name: "orders".into(), partition_data, ..Default::default() };
    let request = ProduceRequest {
        transactional_id: None,
        acks: -1,
        timeout_ms: 20_000,
        topic_data: vec![topic],
    };
    // The first request is measured, the second one is not.
    for _ in 0..2 {
        send(cluster.broker(1), 12, &request).await.expect("a response");
    }
    let expected = ["append", "followers", "journal", "queue", "read", "write"]
        .map(|phase| format!("{{api=\"Produce\",phase=\"{phase}\"}} 1"));
    assert_eq!(phases(cluster.broker(1)), expected);
    cluster.stop().await;
}

#[tokio::test]
async fn wait_of_a_fetch_for_records_is_a_phase_of_its_own() {
    let cluster = cluster().await;
    cluster.create_topic("orders", 1, &[1]);
    let partition = FetchPartition { partition_max_bytes: 1, ..Default::default() };
    let topic =
        FetchTopic { topic: "orders".into(), partitions: vec![partition], ..Default::default() };
    let request =
        FetchRequest { max_wait_ms: 500, min_bytes: 1, topics: vec![topic], ..Default::default() };
    send(cluster.broker(1), 12, &request).await.expect("a response");
    let expected = ["process", "read", "wait", "write"]
        .map(|phase| format!("{{api=\"Fetch\",phase=\"{phase}\"}} 1"));
    assert_eq!(phases(cluster.broker(1)), expected);
    cluster.stop().await;
}

#[tokio::test]
async fn fetch_does_not_wait_if_the_limit_of_a_partition_prevents_more_records() {
    let cluster = cluster().await;
    let topic_id = cluster.create_topic("orders", 1, &[1]);
    let broker = cluster.broker(1);
    let partition = broker.partitions.by_id(TopicPartition { topic_id, partition: 0 }).unwrap();
    let mut end = Offset::ZERO;
    for _ in 0..3 {
        end = append_to(broker, &partition, batch(&"x".repeat(600), 1)).unwrap();
    }
    eventually("all records are readable", || partition.log.high_watermark() == end).await;
    let partition = FetchPartition { partition_max_bytes: 1_000, ..Default::default() };
    let topic =
        FetchTopic { topic: "orders".into(), partitions: vec![partition], ..Default::default() };
    let request = FetchRequest {
        max_wait_ms: 300_000,
        min_bytes: 1_000,
        max_bytes: 1 << 20,
        topics: vec![topic],
        ..Default::default()
    };
    let response = tokio::time::timeout(Duration::from_secs(30), send(broker, 12, &request)).await;
    assert!(response.expect("at once").expect("a response").len() > 600);
    cluster.stop().await;
}

/// This state is allocated for each request, and its size shows in the CPU time of small requests.
#[test]
fn state_of_a_request_is_small() {
    fn output_bytes<A, B, C, Output>(_: impl Fn(A, B, C) -> Output) -> usize {
        size_of::<Output>()
    }
    let bytes = output_bytes(super::router::route);
    assert!(bytes <= 4 << 10, "{bytes} bytes");
}
