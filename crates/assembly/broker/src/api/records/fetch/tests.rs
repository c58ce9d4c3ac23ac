//! Tests of Fetch requests.

use std::time::Duration;

use chronik_core::replication::leader::leader_partition::LeaderPartition;
use chronik_protocol::codec::Records;
use chronik_protocol::header::decode_response;
use chronik_protocol::messages::{FetchPartition, FetchRequest, FetchTopic};
use chronik_types::{ErrorCode, TopicPartition};

use crate::testing::{Cluster, append, content, eventually, replicated, send};

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn concurrent_reads_keep_the_order_and_the_limit_of_the_request() {
    const PARTITIONS: i32 = 10;
    let cluster = Cluster::with_cache(1, Duration::from_secs(300), 0).await;
    let (broker, topic_id) = (cluster.broker(1), cluster.create_topic("t", PARTITIONS, &[1]));
    let mut written = Vec::new();
    for partition in 0..PARTITIONS {
        let tp = TopicPartition { topic_id, partition };
        replicated(broker, tp, append(broker, tp, &partition.to_string()).unwrap()).await;
        written.push(content(&broker.storage.log(tp).unwrap()));
    }
    broker.storage.flush_all().unwrap();
    let partition_max_bytes = i32::try_from(written[0].len()).unwrap();
    for fitting in 0..=PARTITIONS {
        let part =
            |partition| FetchPartition { partition, partition_max_bytes, ..Default::default() };
        let partitions = (0..PARTITIONS).map(part).collect();
        let topics = vec![FetchTopic { topic_id: topic_id.0, partitions, ..Default::default() }];
        let max_bytes = fitting * partition_max_bytes + 1;
        let request = FetchRequest { topics, max_bytes, ..Default::default() };
        let frame = send(broker, 13, &request).await.expect("a response");
        let (_, response) = decode_response::<FetchRequest<'_>>(&frame, 13).unwrap();
        let parts = &response.responses[0].partitions;
        assert_eq!(parts.len(), written.len());
        for (part, batch) in parts.iter().zip(&written) {
            let Records::Borrowed(records) = &part.records else { panic!("{part:?}") };
            // The first batch can exceed the limit.
            let expected = if part.partition_index < fitting.max(1) { &batch[..] } else { &[] };
            assert_eq!(&records[..], expected, "{fitting} batches fit");
        }
    }
    cluster.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_follower_returns_its_records_to_a_debugging_replica_in_each_version() {
    let cluster = Cluster::start(2, Duration::from_secs(300)).await;
    let tp = TopicPartition { topic_id: cluster.create_topic("t", 1, &[1, 2]), partition: 0 };
    let leader = cluster.broker(1);
    replicated(leader, tp, append(leader, tp, "record").unwrap()).await;
    let written = content(&leader.storage.log(tp).unwrap());

    let records = (ErrorCode::None, &written[..]);
    let refusal = (ErrorCode::NotLeaderOrFollower, &[][..]);
    for (version, replica_id, (code, expected)) in
        [(4, -2, records), (10, -2, records), (12, -2, records), (10, -1, refusal)]
    {
        let partition = FetchPartition { partition_max_bytes: 1 << 20, ..Default::default() };
        let topic =
            FetchTopic { topic: "t".into(), partitions: vec![partition], ..Default::default() };
        // The follower learns the high watermark after the leader.
        let request = FetchRequest {
            replica_id,
            min_bytes: 1,
            max_wait_ms: 20_000,
            topics: vec![topic],
            ..Default::default()
        };

        let frame = send(cluster.broker(2), version, &request).await.expect("a response");
        let (_, response) = decode_response::<FetchRequest<'_>>(&frame, version).unwrap();
        let part = &response.responses[0].partitions[0];
        let Records::Borrowed(found) = &part.records else { panic!("{part:?}") };
        assert_eq!((part.error_code, &found[..]), (code.code(), expected), "version {version}");
    }
    cluster.stop().await;
}

#[tokio::test]
async fn a_new_leader_does_not_name_itself_to_a_client_with_a_rack() {
    let cluster = Cluster::start(2, Duration::from_secs(300)).await;
    let topic_id = cluster.create_topic("t", 1, &[1, 2]);
    let broker = cluster.broker(2);
    cluster.fence(1);
    eventually("broker 2 leads", || broker.partitions.by_name("t", 0).is_ok()).await;

    for (rack, hint) in [("", 2), ("zone-b", -1)] {
        let partitions = vec![FetchPartition { current_leader_epoch: 0, ..Default::default() }];
        let topics = vec![FetchTopic { topic_id: topic_id.0, partitions, ..Default::default() }];
        let request = FetchRequest { topics, rack_id: rack.into(), ..Default::default() };
        let frame = send(broker, 16, &request).await.expect("a response");
        let (_, response) = decode_response::<FetchRequest<'_>>(&frame, 16).unwrap();
        let part = &response.responses[0].partitions[0];
        assert_eq!(part.error_code, ErrorCode::FencedLeaderEpoch.code());
        assert_eq!(part.current_leader.leader_id, hint);
    }
    cluster.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn restarted_replicas_do_not_report_their_last_flush_as_the_end() {
    let mut cluster = Cluster::start(3, Duration::from_secs(300)).await;
    let topic_id = cluster.create_topic_with("t", 1, &[1, 2, 3], &[("min.insync.replicas", "3")]);
    let tp = TopicPartition { topic_id, partition: 0 };
    let broker = cluster.broker(1);
    replicated(broker, tp, append(broker, tp, "flushed").unwrap()).await;
    broker.storage.flush_all().unwrap();
    replicated(broker, tp, append(broker, tp, "in the journal").unwrap()).await;

    for id in [3, 2, 1] {
        cluster.power_cut(id).await;
        cluster.fence(id);
    }
    cluster.start_node(1).await;
    cluster.start_node(2).await;
    let broker = cluster.broker(1);
    let has_waited =
        || broker.partitions.by_id(tp).ok()?.read_leader(LeaderPartition::shows_high_watermark);
    eventually("the leader has waited for its follower", || has_waited() == Some(true)).await;

    let topic = FetchTopic {
        topic_id: topic_id.0,
        partitions: vec![FetchPartition::default()],
        ..Default::default()
    };
    let request = FetchRequest { topics: vec![topic], ..Default::default() };
    for id in [1, 2] {
        let frame = send(cluster.broker(id), 13, &request).await.expect("a response");
        let (_, response) = decode_response::<FetchRequest<'_>>(&frame, 13).unwrap();
        let part = &response.responses[0].partitions[0];
        assert_eq!((part.error_code, part.high_watermark), (0, -1), "broker {id}");
    }
    cluster.stop().await;
}
