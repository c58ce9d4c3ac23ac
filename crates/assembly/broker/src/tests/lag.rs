//! Lag and traffic, from the requests of clients to the series of a scrape. Broker 1 is the coordinator.

use std::sync::Arc;
use std::time::Duration;

use chronik_monitoring::event_log::summary::Summarizer;
use chronik_monitoring::metrics::groups::GroupSeries;
use chronik_monitoring::metrics::topics::TopicMeter;
use chronik_protocol::batch::BatchBuilder;
use chronik_protocol::codec::Records;
use chronik_protocol::header::decode_response;
use chronik_protocol::messages::*;
use chronik_types::internal_topics::CONSUMER_OFFSETS;
use chronik_types::{ErrorCode, Timestamp};
use prometheus_client::collector::Collector;
use prometheus_client::registry::Registry;
use serde_json::json;

use crate::Broker;
use crate::testing::{Cluster, eventually, send, wait_for};

async fn start() -> Cluster {
    let cluster = Cluster::start(2, Duration::from_secs(300)).await;
    cluster.create_topic(CONSUMER_OFFSETS, 1, &[1]);
    cluster.create_topic("orders", 2, &[2]);
    eventually("an address", || cluster.broker(1).controller.peers().addresses().len() == 1).await;
    cluster
}

/// Produces a batch of records with this age in seconds.
async fn produce(broker: &Arc<Broker>, (topic, index): (&str, i32), count: usize, age: i64) {
    let time = Timestamp(broker.env.clock.wall().0 - age * 1_000);
    let mut builder = BatchBuilder::new();
    (0..count).for_each(|_| builder.append(time, None, Some(b"value"), &[]).unwrap());
    let records = Records::Chunks(vec![builder.build().unwrap().freeze()]);
    let partition_data = vec![PartitionProduceData { index, records }];
    let topic = TopicProduceData { name: topic.into(), partition_data, ..Default::default() };
    let request = ProduceRequest {
        transactional_id: None,
        acks: -1,
        timeout_ms: 30_000,
        topic_data: vec![topic],
    };
    send(broker, 12, &request).await.unwrap();
}

async fn commit(broker: &Arc<Broker>, group: &str, (topic, index): (&str, i32), offset: i64) {
    let partitions = vec![OffsetCommitRequestPartition {
        partition_index: index,
        committed_offset: offset,
        ..Default::default()
    }];
    let topic = OffsetCommitRequestTopic { name: topic.into(), partitions, ..Default::default() };
    let request =
        OffsetCommitRequest { group_id: group.into(), topics: vec![topic], ..Default::default() };
    let commit = async || {
        let frame = send(broker, 8, &request).await.unwrap();
        let (_, response) = decode_response::<OffsetCommitRequest<'_>>(&frame, 8).unwrap();
        response.topics[0].partitions[0].error_code
    };
    let loading = ErrorCode::CoordinatorLoadInProgress.code();
    assert_eq!(wait_for("the shard is loaded", commit, |code| *code != loading).await, 0);
}

fn text(series: impl Collector) -> String {
    let mut registry = Registry::default();
    let mut text = String::new();
    registry.register_collector(Box::new(series));
    prometheus_client::encoding::text::encode(&mut text, &registry).unwrap();
    text
}

async fn lag_text(broker: &Arc<Broker>) -> String {
    text(GroupSeries::new(
        &broker.monitoring.lag.measure(&broker.monitoring).await,
        &broker.options,
    ))
}

fn value(text: &str, series: &str) -> Option<f64> {
    text.lines().find_map(|line| line.strip_prefix(series)?.trim().parse().ok())
}

#[tokio::test(flavor = "multi_thread")]
async fn the_coordinator_reports_the_lag_in_partitions_of_other_leaders() {
    let cluster = start().await;
    let coordinator = cluster.broker(1);
    let leader = cluster.broker(2);
    for (partition, count, age) in [(0, 4, 9_000), (0, 6, 3_000), (1, 5, 1_000)] {
        produce(leader, ("orders", partition), count, age).await;
    }
    let odd = "a\"b\\c\nd";
    let long = "x".repeat(256);
    let commits = [("slow", 0, 4), ("slow", 1, 0), (odd, 0, 7), ("b", 1, 3), ("c", 1, 4)];
    for (group, partition, offset) in commits.into_iter().chain([(&*long, 1, 0), ("d", 1, 99)]) {
        commit(coordinator, group, ("orders", partition), offset).await;
    }
    // The second measurement knows the times.
    for _ in 0..2 {
        let text = lag_text(coordinator).await;
        let of = |series| value(&text, series).unwrap_or_else(|| panic!("{series}\n{text}"));
        assert_eq!(of(r#"group_lag_records{group="slow",topic="orders"}"#), 11.0);
        let seconds = of(r#"group_lag_seconds{group="slow",topic="orders"}"#);
        assert!((3_000.0..3_600.0).contains(&seconds), "{seconds}");
        assert_eq!(of(r#"group_lag_records{group="a\"b\\c\nd",topic="orders"}"#), 3.0);
        assert_eq!(of(r#"group_lag_records{group="(other)",topic="(other)"}"#), 6.0);
        assert_eq!(text.matches("\ngroup_lag_records{").count(), 4);
        let partition = r#"group_partition_lag_records{group="slow",topic="orders",partition="0"}"#;
        assert_eq!(of(partition), 6.0);
    }
    // Deleted records are not unread, and have no age.
    produce(leader, ("orders", 0), 2, 2_000).await;
    let partitions = vec![DeleteRecordsPartition { partition_index: 0, offset: 10 }];
    let topics = vec![DeleteRecordsTopic { name: "orders".into(), partitions }];
    send(leader, 2, &DeleteRecordsRequest { topics, timeout_ms: 30_000 }).await.unwrap();
    let text = lag_text(coordinator).await;
    assert_eq!(value(&text, r#"group_lag_records{group="slow",topic="orders"}"#), Some(7.0));
    let seconds = value(&text, r#"group_lag_seconds{group="slow",topic="orders"}"#).unwrap();
    assert!((2_000.0..2_600.0).contains(&seconds), "{seconds}");
    assert!(!lag_text(leader).await.contains("slow"));
    cluster.fence(2);
    assert!(!lag_text(coordinator).await.contains("slow"), "unknown lag is not 0");
    cluster.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn topics_beyond_the_limit_are_summed_in_a_counter_that_never_decreases() {
    let cluster = start().await;
    let broker = cluster.broker(2);
    for (topic, count) in [("a", 40), ("b", 30), ("c", 20), ("d", 2), ("e", 1)] {
        cluster.create_topic(topic, 1, &[2]);
        produce(broker, (topic, 0), count, 0).await;
    }
    let records = |text: &str, topic| {
        value(text, &format!("topic_produced_records_total{{topic=\"{topic}\"}}"))
    };
    let mut meter = TopicMeter::default();
    let first = text(meter.measure(broker));
    let found = ["a", "d", "(other)"].map(|topic| records(&first, topic));
    assert_eq!(found, [Some(40.0), None, Some(3.0)]);
    assert!(!first.contains("orders"), "{first}");
    let size = value(&first, r#"topic_size_bytes{topic="a"}"#).unwrap();
    assert_eq!(value(&first, r#"topic_produced_bytes_total{topic="a"}"#), Some(size));
    assert_eq!(value(&first, r#"partition_end_offset{topic="a",partition="0"}"#), Some(40.0));

    produce(broker, ("d", 0), 100, 0).await;
    cluster.delete_topic("a");
    let second = text(meter.measure(broker));
    let found = ["a", "d", "(other)"].map(|topic| records(&second, topic));
    assert_eq!(found, [None, Some(102.0), Some(103.0)]);

    produce(broker, ("absent", 0), 1, 0).await;
    let responses = text(broker.monitoring.metrics.responses.clone());
    let of =
        |error| value(&responses, &format!("responses_total{{api=\"Produce\",error=\"{error}\"}}"));
    assert_eq!([of("NONE"), of("UNKNOWN_TOPIC_OR_PARTITION")], [Some(6.0), Some(1.0)]);
    cluster.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn summaries_contain_busy_topics_and_changes_of_the_lag() {
    let cluster = start().await;
    let coordinator = cluster.broker(1);
    let leader = cluster.broker(2);
    produce(leader, ("orders", 0), 10, 0).await;
    commit(coordinator, "billing", ("orders", 0), 4).await;
    let summary = json!(Summarizer::default().take(&leader.monitoring).await);
    assert_eq!(summary["produced_records"], 10);
    assert_eq!(summary["topics"]["orders"]["produced_bytes"], summary["produced_bytes"]);

    let mut summarizer = Summarizer::default();
    assert_eq!(
        json!(summarizer.take(&coordinator.monitoring).await)["groups"]["billing"]["lag"],
        6
    );
    assert!(
        summarizer.take(&coordinator.monitoring).await.is_none(),
        "an idle cluster writes nothing"
    );
    commit(coordinator, "billing", ("orders", 0), 10).await;
    let summary = json!(summarizer.take(&coordinator.monitoring).await);
    assert_eq!(summary["groups"], json!({"billing": {"lag": 0, "behind_ms": 0}}));
    assert_eq!(summary["committed_records"], 6);
    assert!(summarizer.take(&coordinator.monitoring).await.is_none());
    cluster.stop().await;
}
