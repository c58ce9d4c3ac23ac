//! Throttled requests, through the router.

use std::time::Duration;

use chronik_controller::{AlterClientQuotas, QuotaChanges, Request};
use chronik_protocol::codec::{Records, Request as ProtocolRequest};
use chronik_protocol::header::decode_response;
use chronik_protocol::messages::*;
use chronik_security::quota::Quota;

use crate::request::processing_time::measured;
use crate::testing::{Cluster, batch, eventually, send};

/// A broker with the topic `t` and this quota for all users.
async fn limited(quota: Quota, value: f64) -> Cluster {
    let cluster = Cluster::start(1, Duration::from_secs(30)).await;
    cluster.create_topic("t", 1, &[1]);
    limit(&cluster, quota, value).await;
    cluster
}

async fn limit(cluster: &Cluster, quota: Quota, value: f64) {
    let changes = QuotaChanges {
        entity: vec![("user".to_owned(), None)],
        quotas: vec![(quota.key().to_owned(), Some(value))],
    };
    let request = AlterClientQuotas { entities: vec![changes], validate_only: false };
    cluster.controller.handle(Request::AlterClientQuotas(request));
    eventually("the quota applies", || cluster.broker(1).quotas.has(quota)).await;
}

async fn ask<R: ProtocolRequest<'static>>(
    cluster: &Cluster,
    version: i16,
    request: &R,
) -> R::Response<'static> {
    let bytes = send(cluster.broker(1), version, request).await.expect("a response");
    decode_response::<R>(Vec::leak(bytes.to_vec()), version).unwrap().1
}

async fn produce(cluster: &Cluster) -> ProduceResponse<'static> {
    let records = Records::Chunks(vec![batch("value", 10).batch.freeze()]);
    let topic = TopicProduceData {
        name: "t".into(),
        partition_data: vec![PartitionProduceData { index: 0, records }],
        ..Default::default()
    };
    let (acks, timeout_ms) = (1, 5_000);
    let request =
        ProduceRequest { transactional_id: None, acks, timeout_ms, topic_data: vec![topic] };
    ask(cluster, 9, &request).await
}

async fn fetch(cluster: &Cluster) -> FetchResponse<'static> {
    let partition = FetchPartition { partition_max_bytes: 1 << 20, ..Default::default() };
    let topic = FetchTopic { topic: "t".into(), partitions: vec![partition], ..Default::default() };
    let (session_epoch, max_bytes) = (-1, 1 << 20);
    let request =
        FetchRequest { session_epoch, max_bytes, topics: vec![topic], ..Default::default() };
    ask(cluster, 11, &request).await
}

#[tokio::test]
async fn producers_beyond_their_quota_wait_after_the_response() {
    let cluster = limited(Quota::ProducerByteRate, 1.0).await;
    let response = produce(&cluster).await;
    assert_eq!(response.responses[0].partition_responses[0].error_code, 0);
    assert!(response.throttle_time_ms > 0);
    assert_eq!(fetch(&cluster).await.throttle_time_ms, 0, "another quota");
    cluster.stop().await;
}

#[tokio::test]
async fn fetch_response_beyond_the_quota_is_empty_and_not_counted() {
    let cluster = limited(Quota::ConsumerByteRate, 10.0).await;
    assert_eq!(produce(&cluster).await.throttle_time_ms, 0, "another quota");
    let waits = [fetch(&cluster).await, fetch(&cluster).await].map(|response| {
        assert!(response.responses.is_empty());
        response.throttle_time_ms
    });
    assert!(waits[0] > 0 && waits[1] <= waits[0], "{waits:?}");
    cluster.stop().await;
}

/// Creates a topic with 20 partitions. Returns the error code and the wait.
async fn create(cluster: &Cluster, name: &'static str, version: i16) -> (i16, i32) {
    let topic = CreatableTopic {
        name: name.into(),
        num_partitions: 20,
        replication_factor: 1,
        ..Default::default()
    };
    let request =
        CreateTopicsRequest { topics: vec![topic], timeout_ms: 5_000, ..Default::default() };
    let response = ask(cluster, version, &request).await;
    (response.topics[0].error_code, response.throttle_time_ms)
}

#[tokio::test]
async fn topic_changes_beyond_the_quota_are_rejected_or_delayed() {
    let cluster = limited(Quota::ControllerMutationRate, 1.0).await;
    assert_eq!(create(&cluster, "a", 7).await, (0, 0));
    assert_eq!(create(&cluster, "b", 7).await, (89, 9_000));
    assert_eq!(create(&cluster, "b", 5).await, (0, 29_000));
    cluster.stop().await;
}

#[tokio::test]
pub(crate) async fn the_longest_wait_applies_if_several_quotas_are_exceeded() {
    let cluster = limited(Quota::ControllerMutationRate, 1.0).await;
    limit(&cluster, Quota::RequestPercentage, 1e-9).await;
    let broker = cluster.broker(1);
    let create = async |name| {
        let request = std::pin::pin!(create(&cluster, name, 7));
        measured(broker.request_clock(), Duration::from_secs(1), request).await
    };
    // The wait for the processing time is at most one second.
    assert_eq!(create("a").await, (0, 1_000));
    assert_eq!(create("b").await, (89, 9_000));
    cluster.stop().await;
}
