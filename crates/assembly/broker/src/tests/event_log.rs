//! Events of the cluster, and their way to the topic.

use std::time::Duration;

use chronik_controller::{AlterPartition, AlterPartitionData, Request};
use chronik_core::event::Severity;
use chronik_core::internal_log;
use chronik_metadata::MetadataImage;
use chronik_monitoring::event_log::summary::Summarizer;
use chronik_monitoring::event_log::{metadata_changes, write};
use chronik_monitoring::metrics::phases::Phase;
use chronik_monitoring::metrics::recent_requests::MeasuredRequest;
use chronik_types::internal_topics::{AUDIT, HISTORY};
use chronik_types::{BrokerEpoch, BrokerId, CONSOLE_CLIENT_ID, Timestamp, TopicPartition};
use futures_util::FutureExt;
use serde_json::json;

use crate::testing::{Cluster, content, eventually, wait_for};

const LAG_TIME_MAX: Duration = Duration::from_secs(30);

/// The severity and text of the events between two images.
fn shown(old: &MetadataImage, new: &MetadataImage) -> Vec<String> {
    let events = metadata_changes::events(old, new, LAG_TIME_MAX).into_iter().map(|one| one.0);
    events.map(|event| format!("{:?} {} {}", event.severity, event.about[0], event.text)).collect()
}

#[tokio::test(flavor = "multi_thread")]
async fn changes_of_partitions_are_summed_by_node_and_cause() {
    let cluster = Cluster::start(3, LAG_TIME_MAX).await;
    let controller = &cluster.controller;
    let before = controller.image();
    let topic_id = cluster.create_topic("a", 3, &[3, 1, 2]);
    cluster.create_topic("b", 1, &[3]);
    let created = controller.image();
    assert_eq!(
        shown(&before, &created),
        ["Info topic/a Topic a was created.", "Info topic/b Topic b was created."]
    );

    // Otherwise a leader could add node 2 again.
    controller.disconnect(3);
    controller.disconnect(1);
    let partition = created.partition(TopicPartition { topic_id, partition: 1 }).unwrap();
    let member = |id| (BrokerId(id), BrokerEpoch::NONE);
    let change = AlterPartitionData {
        topic_id,
        partition: 1,
        leader_epoch: partition.leader_epoch,
        partition_epoch: partition.partition_epoch,
        new_isr: vec![member(3), member(1)],
        recovering: false,
    };
    controller.handle(Request::AlterPartition(AlterPartition {
        unconnected: Vec::new(),
        broker_id: BrokerId(3),
        broker_epoch: created.broker(BrokerId(3)).unwrap().epoch,
        partitions: vec![change],
    }));
    let shrunk = controller.image();
    let lag = "Warn node/2 Node 2 left the in-sync set of partition a-1 because it was not connected to the leader, or had lacked records for 30 s.";
    assert_eq!(shown(&created, &shrunk), [lag]);

    cluster.fence(3);
    let fenced = controller.image();
    assert_eq!(
        shown(&shrunk, &fenced),
        [
            "Bad node/3 Node 3 was fenced because it did not respond.",
            "Warn node/3 Node 3 left the in-sync sets of 3 partitions because it is not active.",
            "Info node/1 Node 1 leads 3 partitions instead of node 3 because node 3 is not active.",
        ]
    );
    assert_eq!(shown(&fenced, &fenced), [""; 0]);
    cluster.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn every_node_can_write_events_and_minor_ones_do_not_create_the_topic() {
    let cluster = Cluster::start(2, LAG_TIME_MAX).await;
    let has_topic = || cluster.controller.image().topic_named(HISTORY).is_some();
    for id in [1, 2] {
        let broker = cluster.broker(id);
        broker.add_node_event(Severity::Info, format!("minor {id}"));
        assert_eq!(write(&broker.monitoring).await, Ok(()));
    }
    assert!(!has_topic());
    cluster.broker(1).add_node_event(Severity::Warn, "major".to_owned());
    for id in [1, 2] {
        // The first attempt creates the topic.
        let attempt = async || write(&cluster.broker(id).monitoring).await;
        wait_for("the events are written", attempt, Result::is_ok).await.unwrap();
    }
    let leader =
        cluster.controller.image().topic_named(HISTORY).unwrap().partitions.get(0).unwrap().leader;
    let partition = cluster.broker(leader.0).partitions.by_name(HISTORY, 0).unwrap();
    eventually("all events", || {
        let content = content(&partition.log);
        let content = String::from_utf8_lossy(&content);
        ["minor 1", "major", "minor 2"].iter().all(|text| content.contains(text))
    })
    .await;
    cluster.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn only_minutes_with_traffic_of_applications_have_a_summary() {
    let cluster = Cluster::start(1, LAG_TIME_MAX).await;
    let broker = cluster.broker(1);
    let measure_fetch = |millis| {
        let phases = [(Phase::Process, Duration::from_millis(millis))].into();
        let request = MeasuredRequest {
            api: "Fetch",
            time: Timestamp(0),
            client_id: None,
            topic: None,
            phases,
        };
        broker.monitoring.metrics.phases.add(broker.now(), request);
    };
    let (traffic, mut summarizer) = (&broker.metrics.traffic, Summarizer::default());
    let [orders, history] = ["orders", HISTORY].map(|topic| {
        cluster.create_topic(topic, 1, &[1]);
        broker.partitions.by_name(topic, 0).unwrap()
    });
    traffic.consumed(Some(CONSOLE_CLIENT_ID), &orders, 5);
    traffic.consumed(None, &history, 5);
    traffic.replicated(HISTORY, 5);
    measure_fetch(100);
    assert!(summarizer.take(&broker.monitoring).await.is_none());

    traffic.consumed(None, &orders, 7);
    measure_fetch(1);
    measure_fetch(4);
    let summary = json!(summarizer.take(&broker.monitoring).await);
    assert_eq!(summary["consumed_bytes"], 7);
    assert!(summary.get("topics").is_some());
    assert_eq!(
        summary["apis"],
        json!([{"api": "Fetch", "requests": 2, "phases": {"process": 2.5}}])
    );
    assert!(summarizer.take(&broker.monitoring).await.is_none());
    cluster.stop().await;
}

#[tokio::test]
async fn an_audit_record_that_only_a_former_leader_has_is_not_confirmed() {
    let mut cluster = Cluster::start(2, Duration::from_secs(60)).await;
    cluster.create_topic(AUDIT, 1, &[1, 2]);
    let leader = cluster.broker(1).clone();
    eventually("node 1 leads", || leader.partitions.by_name(AUDIT, 0).is_ok()).await;
    cluster.power_cut(2).await;

    let batch = internal_log::batch([(leader.env.clock.wall(), None, "trim")]).unwrap();
    let first = internal_log::append(&leader.core, AUDIT, batch.clone()).await;
    assert_eq!(first, Err(chronik_types::ErrorCode::RequestTimedOut));

    let mut append = Box::pin(internal_log::append(&leader.core, AUDIT, batch));
    assert!(append.as_mut().now_or_never().is_none());
    let end = leader.partitions.by_name(AUDIT, 0).unwrap().log.end();
    assert_eq!(end.0, 1, "a further attempt adds no duplicate while the first is not replicated");
    cluster.fence(1);

    assert_eq!(append.await, Err(chronik_types::ErrorCode::NotLeaderOrFollower));
    cluster.stop().await;
}
