//! Tests of Fetch requests.

use std::time::Duration;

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
