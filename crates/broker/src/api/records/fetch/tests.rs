//! Tests of Fetch requests that read from segments.

use std::time::Duration;

use chronik_protocol::codec::Records;
use chronik_protocol::header::decode_response;
use chronik_protocol::messages::{FetchPartition, FetchRequest, FetchTopic};
use chronik_types::TopicPartition;

use crate::testing::{Cluster, append, content, replicated, send};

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
