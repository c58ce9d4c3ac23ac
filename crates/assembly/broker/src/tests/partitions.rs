//! Tests of the end of a role term and of a partition.

#![allow(
    clippy::unwrap_used,
    clippy::expect_used,
    clippy::panic,
    reason = "a test ends where something is not as expected"
)]

use std::sync::Arc;
use std::time::Duration;

use chronik_core::partition::latch::Latch;
use chronik_core::partition::offset_waiters::AckCondition;
use chronik_core::partition::*;
use chronik_log::LogListener as _;
use chronik_types::{ErrorCode, Offset, TopicPartition};

use crate::testing::{Cluster, append, append_to, batch, eventually, replicated};

/// A broker that leads a partition with one record.
async fn cluster_with_partition() -> (Cluster, Arc<Partition>) {
    let cluster = Cluster::start(1, Duration::from_secs(300)).await;
    let topic_id = cluster.create_topic("t", 1, &[1]);
    let tp = TopicPartition { topic_id, partition: 0 };
    append(cluster.broker(1), tp, "first").unwrap();
    replicated(cluster.broker(1), tp, Offset(1)).await;
    let partition = cluster.broker(1).partitions.by_id(tp).unwrap();
    (cluster, partition)
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn ended_term_wakes_waiters_and_refuses_appends() {
    let (cluster, partition) = cluster_with_partition().await;
    let second = AckCondition::Replicated(Offset(2));
    let latch = Arc::new(Latch::new(1));
    assert!(partition.notify(second, &latch));
    partition.end();
    latch.opened().await;
    assert!(!partition.is_released(second) && !partition.notify(second, &latch));
    let refused = append_to(cluster.broker(1), &partition, batch("second", 1));
    assert_eq!(refused, Err(ErrorCode::NotLeaderOrFollower));
    cluster.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn records_of_a_later_term_release_no_request_of_an_earlier_one() {
    let (cluster, partition) = cluster_with_partition().await;
    partition.end();
    partition.on_durable(Offset(2));
    assert!(partition.is_released(AckCondition::Replicated(Offset(1))));
    assert!(!partition.is_released(AckCondition::Durable(Offset(2))));
    assert_eq!(partition.log.high_watermark(), Offset(1));
    cluster.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn no_node_keeps_anything_of_a_deleted_topic() {
    let cluster = Cluster::start(2, Duration::from_secs(300)).await;
    let tp = TopicPartition { topic_id: cluster.create_topic("t", 1, &[1, 2]), partition: 0 };
    append(cluster.broker(1), tp, "first").unwrap();
    replicated(cluster.broker(1), tp, Offset(1)).await;
    let parts = [1, 2].map(|id| {
        let broker = cluster.broker(id);
        let partition = broker.partitions.replica_by_id(tp).unwrap();
        broker.storage.flush_all().unwrap();
        broker.metrics.traffic.produced(&partition, 1, 1);
        let settings = partition.settings();
        let traffic = partition.traffic.get().unwrap();
        let of_topic = (Arc::downgrade(&settings), Arc::downgrade(traffic));
        (Arc::downgrade(&partition), Arc::downgrade(&partition.log), of_topic)
    });
    cluster.delete_topic("t");
    for (partition, log, (settings, traffic)) in parts {
        eventually("the partition is dropped", || partition.strong_count() == 0).await;
        eventually("its log is dropped", || log.strong_count() == 0).await;
        eventually("its settings are dropped", || settings.strong_count() == 0).await;
        eventually("its counters are dropped", || traffic.strong_count() == 0).await;
    }
    cluster.stop().await;
}

/// Runs on one thread, so that the task that follows the image sees none with the topic.
#[tokio::test]
async fn a_topic_that_is_deleted_right_after_its_creation_leaves_no_log() {
    let (cluster, _) = cluster_with_partition().await;
    let tp = TopicPartition { topic_id: cluster.create_topic("short", 1, &[1]), partition: 0 };
    append(cluster.broker(1), tp, "first").unwrap();
    cluster.delete_topic("short");
    let broker = cluster.broker(1);
    eventually("the log is deleted", || !broker.storage.written_logs().contains(&tp)).await;
    assert!(broker.partitions.opened(tp).is_none());
    cluster.stop().await;
}

#[test]
fn one_blocking_call_deletes_the_logs_of_many_topics() {
    let mut builder = tokio::runtime::Builder::new_current_thread();
    let runtime = builder.max_blocking_threads(1).enable_all().build().unwrap();
    runtime.block_on(async {
        // After a first deletion, the task that follows the image has completed its start.
        let (cluster, first) = cluster_with_partition().await;
        let broker = cluster.broker(1);
        cluster.delete_topic("t");
        eventually("the first log is deleted", || broker.storage.log(first.tp).is_none()).await;

        let (release, released) = std::sync::mpsc::channel::<()>();
        let _busy = tokio::task::spawn_blocking(move || released.recv());
        let partitions = ["a", "b", "c"].map(|name| {
            let tp = TopicPartition { topic_id: cluster.create_topic(name, 1, &[1]), partition: 0 };
            append(broker, tp, "first").unwrap();
            cluster.delete_topic(name);
            tp
        });
        let is_closed = |tp| broker.partitions.opened(tp).is_none();
        eventually("the deletion has begun", || partitions.into_iter().any(is_closed)).await;

        // The only blocking thread runs this call after the first call of the deletion.
        let storage = broker.storage.clone();
        let are_deleted =
            tokio::task::spawn_blocking(move || partitions.map(|tp| storage.log(tp).is_none()));
        drop(release);
        assert_eq!(are_deleted.await.unwrap(), [true; 3]);
        cluster.stop().await;
    });
}

/// Runs on one thread, so that the task that follows the image sees none with the topics.
#[tokio::test]
async fn settings_that_are_resolved_during_deletions_do_not_accumulate() {
    let (cluster, _) = cluster_with_partition().await;
    let broker = cluster.broker(1);
    let mut resolved = Vec::new();
    for number in 0..10 {
        let name = format!("short{number}");
        let topic_id = cluster.create_topic(&name, 1, &[1]);
        let image = broker.core.image();
        cluster.delete_topic(&name);
        let settings = broker.partitions.settings_of(&image, image.topic(topic_id).unwrap());
        resolved.push(Arc::downgrade(&settings));
    }
    let are_dropped = || resolved.iter().all(|settings| settings.strong_count() == 0);
    eventually("the settings are dropped", are_dropped).await;
    cluster.stop().await;
}
