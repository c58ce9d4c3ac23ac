//! Tests of DeleteRecords with followers.

use std::time::Duration;

use chronik_protocol::header::decode_response;
use chronik_protocol::messages::{
    DeleteRecordsPartition, DeleteRecordsRequest, DeleteRecordsTopic,
};
use chronik_types::{ErrorCode, Offset, TopicPartition};

use crate::testing::{Cluster, append, replicated, send};

const VERSION: i16 = 2;

/// Deletes the records of the partition before `offset`. Returns the low watermark and the error code.
async fn delete_before(cluster: &Cluster, offset: i64, timeout_ms: i32) -> (i64, i16) {
    let partitions = vec![DeleteRecordsPartition { partition_index: 0, offset }];
    let topics = vec![DeleteRecordsTopic { name: "t".into(), partitions }];
    let request = DeleteRecordsRequest { topics, timeout_ms };
    let frame = send(cluster.broker(1), VERSION, &request).await.expect("a response");
    let (_, response) = decode_response::<DeleteRecordsRequest<'_>>(&frame, VERSION).unwrap();
    let result = &response.topics[0].partitions[0];
    (result.low_watermark, result.error_code)
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn response_follows_the_move_of_all_live_replicas() {
    let cluster = Cluster::start(3, Duration::from_secs(300)).await;
    let topic_id = cluster.create_topic("t", 1, &[1, 2, 3]);
    let tp = TopicPartition { topic_id, partition: 0 };
    for n in 1..=10 {
        append(cluster.broker(1), tp, "record").unwrap();
        replicated(cluster.broker(1), tp, Offset(n)).await;
    }
    assert_eq!(delete_before(&cluster, 4, 20_000).await, (4, 0));
    for id in [1, 2, 3] {
        let log = cluster.broker(id).storage.log(tp).unwrap();
        assert_eq!(log.start(), Offset(4), "on broker {id}");
    }
    cluster.close_listener(1).await;
    let timed_out = (-1, ErrorCode::RequestTimedOut.code());
    assert_eq!(delete_before(&cluster, 6, 100).await, timed_out, "the followers are disconnected");
    cluster.fence(2);
    cluster.fence(3);
    assert_eq!(delete_before(&cluster, 6, 20_000).await, (6, 0), "fenced brokers are not live");
    cluster.stop().await;
}
