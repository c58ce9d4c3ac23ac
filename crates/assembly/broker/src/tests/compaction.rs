//! Tests of compaction in a running cluster.

use std::sync::Arc;
use std::time::Duration;

use chronik_env::{Clock, RealClock};
use chronik_log::Log;
use chronik_protocol::batch::{BatchBuilder, BatchHeader, batches};
use chronik_protocol::codec::Records;
use chronik_protocol::header::{decode_response, encode_request};
use chronik_protocol::messages::{
    FetchPartition, FetchRequest, FetchTopic, OffsetCommitRequest, OffsetCommitRequestPartition,
    OffsetCommitRequestTopic, OffsetFetchRequest, OffsetFetchRequestGroup,
    OffsetFetchRequestTopics,
};
use chronik_protocol::validate::ValidBatch;
use chronik_types::internal_topics::CONSUMER_OFFSETS;
use chronik_types::{Offset, TopicPartition};

use crate::testing::{
    Cluster, append_to, content, eventually, replicated, send, send_frame, wait_for,
};

const LONG_LAG: Duration = Duration::from_secs(300);
/// Each flush closes a segment, which is compacted immediately.
const CONFIGS: [(&str, &str); 4] = [
    ("cleanup.policy", "compact"),
    ("min.cleanable.dirty.ratio", "0"),
    ("delete.retention.ms", "0"),
    ("segment.ms", "1"),
];

/// Appends a record to partition 0 on broker 1, and waits until it is replicated.
async fn write(cluster: &Cluster, tp: TopicPartition, key: &str, value: Option<&str>) -> Offset {
    let mut builder = BatchBuilder::new();
    let now = RealClock::new().wall();
    builder.append(now, Some(key.as_bytes()), value.map(str::as_bytes), &[]).unwrap();
    let batch = builder.build().unwrap();
    let header = BatchHeader::of(&batch).unwrap();
    let batch = ValidBatch { batch, header, max_timestamp: now, offset_of_max_timestamp_delta: 0 };
    let broker = cluster.broker(1);
    let partition = broker.partitions.by_id(tp).unwrap();
    let end = append_to(broker, &partition, batch).unwrap();
    replicated(broker, tp, end).await;
    end
}

async fn flush(cluster: &Cluster, id: i32) {
    let storage = cluster.broker(id).storage.clone();
    chronik_env::blocking(move || storage.flush_all()).await.unwrap();
}

/// Writes to other keys until `done` returns true for the log of broker 1.
async fn write_until(cluster: &Cluster, tp: TopicPartition, done: impl Fn(&Arc<Log>) -> bool) {
    let log = || cluster.broker(1).storage.log(tp).unwrap();
    let write_and_flush = async || {
        write(cluster, tp, "other", Some("value")).await;
        flush(cluster, 1).await;
        log().position()
    };
    wait_for("compaction", write_and_flush, |_| done(&log())).await;
}

/// The offsets of the records in `data`.
fn offsets(data: &[u8]) -> Vec<i64> {
    let mut offsets = Vec::new();
    for batch in batches(data) {
        let (header, _) = batch.unwrap();
        if header.record_count > 0 {
            offsets.push(header.base_offset.0);
        }
    }
    offsets
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn follower_without_a_removed_tombstone_deletes_its_value() {
    let mut cluster = Cluster::start(3, LONG_LAG).await;
    let topic_id = cluster.create_topic_with("t", 1, &[1, 2, 3], &CONFIGS);
    let tp = TopicPartition { topic_id, partition: 0 };
    write(&cluster, tp, "deleted", Some("value")).await;
    cluster.power_cut(3).await;
    cluster.fence(3);
    let end = write(&cluster, tp, "deleted", None).await;
    // The offsets are recorded as purged before the segments are replaced.
    let is_purged = |log: &Arc<Log>| offsets(&content(log)).iter().all(|offset| *offset > 1);
    write_until(&cluster, tp, |log| log.position().purged.end >= end && is_purged(log)).await;
    cluster.start_node(3).await;
    let end = write(&cluster, tp, "last", Some("value")).await;
    let log = || cluster.broker(3).storage.log(tp);
    eventually("broker 3 has the last record", || log().is_some_and(|log| log.end() == end)).await;
    assert!(offsets(&content(&log().unwrap())).iter().all(|offset| *offset > 1));
    cluster.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn fetch_skips_batches_without_records() {
    let cluster = Cluster::start(1, LONG_LAG).await;
    let topic_id = cluster.create_topic_with("t", 1, &[1], &CONFIGS);
    let tp = TopicPartition { topic_id, partition: 0 };
    write_until(&cluster, tp, |log| log.position().compacted_end > Offset(2)).await;
    let partition = FetchPartition {
        partition: 0,
        fetch_offset: 0,
        partition_max_bytes: 1,
        ..Default::default()
    };
    let topic =
        FetchTopic { topic_id: topic_id.0, partitions: vec![partition], ..Default::default() };
    let request = FetchRequest { topics: vec![topic], ..Default::default() };
    let frame = send(cluster.broker(1), 13, &request).await.expect("a response");
    let (_, response) = decode_response::<FetchRequest<'_>>(&frame, 13).unwrap();
    let records = &response.responses[0].partitions[0].records;
    let Records::Borrowed(records) = records else { panic!("{records:?}") };
    let offsets = offsets(records);
    assert!(offsets.len() == 1 && offsets[0] > 0, "{offsets:?}");
    cluster.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn only_mirrors_get_the_empty_batches_between_records() {
    let cluster = Cluster::start(1, LONG_LAG).await;
    let topic_id = cluster.create_topic_with("t", 1, &[1], &CONFIGS);
    let tp = TopicPartition { topic_id, partition: 0 };
    for key in ["a", "b", "b", "b", "c"] {
        write(&cluster, tp, key, Some("value")).await;
    }
    write_until(&cluster, tp, |log| offsets(&content(log)).starts_with(&[0, 3, 4])).await;

    // Mirrors of all releases have this client ID.
    for (client_id, gets_empty) in [("consumer", false), ("chronik-mirror", true)] {
        let mut received = Vec::new();
        let mut fetch_offset = 0;
        while fetch_offset < 5 {
            let partition =
                FetchPartition { fetch_offset, partition_max_bytes: 1 << 20, ..Default::default() };
            let topic = FetchTopic {
                topic_id: topic_id.0,
                partitions: vec![partition],
                ..Default::default()
            };
            let request = FetchRequest { topics: vec![topic], ..Default::default() };
            let request = encode_request(1, Some(client_id), 13, &request).unwrap();
            let frame = send_frame(cluster.broker(1), request).await.unwrap();
            let (_, response) = decode_response::<FetchRequest<'_>>(&frame, 13).unwrap();
            let records = &response.responses[0].partitions[0].records;
            let Records::Borrowed(records) = records else { panic!("{records:?}") };
            fetch_offset = batches(records).flatten().last().unwrap().0.next_offset().0;
            received.extend_from_slice(records);
        }

        assert!(offsets(&received).starts_with(&[0, 3, 4]));
        let has_empty = batches(&received).flatten().any(|(header, _)| header.record_count == 0);
        assert_eq!(has_empty, gets_empty, "{client_id}");
    }
    cluster.stop().await;
}

/// Commits `offset` for 100 partitions, with metadata that makes the log large. Returns whether the
/// coordinator was available.
async fn commit(cluster: &Cluster, group: &str, offset: i64) -> bool {
    let metadata = "m".repeat(4_000);
    let partition = |partition_index| OffsetCommitRequestPartition {
        partition_index,
        committed_offset: offset,
        committed_metadata: Some(metadata.as_str().into()),
        ..Default::default()
    };
    let partitions = (0..100).map(partition).collect();
    let topics =
        vec![OffsetCommitRequestTopic { name: "t".into(), partitions, ..Default::default() }];
    let request = OffsetCommitRequest { group_id: group.into(), topics, ..Default::default() };
    let frame = send(cluster.broker(1), 8, &request).await.expect("a response");
    let (_, response) = decode_response::<OffsetCommitRequest<'_>>(&frame, 8).unwrap();
    response.topics[0].partitions.iter().all(|partition| partition.error_code == 0)
}

async fn committed(cluster: &Cluster, group: &str) -> Vec<i64> {
    let partition_indexes = (0..100).collect();
    let topics = vec![OffsetFetchRequestTopics {
        name: "t".into(),
        partition_indexes,
        ..Default::default()
    }];
    let group = OffsetFetchRequestGroup {
        group_id: group.into(),
        topics: Some(topics),
        ..Default::default()
    };
    let request = OffsetFetchRequest { groups: vec![group], ..Default::default() };
    let frame = send(cluster.broker(1), 8, &request).await.expect("a response");
    let (_, response) = decode_response::<OffsetFetchRequest<'_>>(&frame, 8).unwrap();
    let topics = response.groups[0].topics.iter();
    topics.flat_map(|topic| topic.partitions.iter().map(|p| p.committed_offset)).collect()
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn compacted_coordinator_log_has_the_last_committed_offsets() {
    let mut cluster = Cluster::start(1, LONG_LAG).await;
    cluster.create_topic("t", 100, &[1]);
    let configs = [("cleanup.policy", "compact")];
    let topic_id = cluster.create_topic_with(CONSUMER_OFFSETS, 1, &[1], &configs);
    let tp = TopicPartition { topic_id, partition: 0 };
    // Its offsets are at the start of the log.
    wait_for("the commit", async || commit(&cluster, "idle", 1).await, |is_ok| *is_ok).await;
    for offset in 1..=20 {
        wait_for("the commit", async || commit(&cluster, "active", offset).await, |is_ok| *is_ok)
            .await;
    }
    let log = cluster.broker(1).storage.log(tp).unwrap();
    assert!(log.end() >= Offset(2_100), "more than 8 MB of records");
    // The log may contain 4 MiB more than twice its live records.
    eventually("the log is compacted", || log.size_bytes() < 6 << 20).await;
    cluster.power_cut(1).await;
    cluster.start_node(1).await;
    let offsets = async || committed(&cluster, "active").await;
    wait_for("the offsets are loaded", offsets, |offsets| *offsets == [20; 100]).await;
    assert_eq!(committed(&cluster, "idle").await, [1; 100]);
    cluster.stop().await;
}
