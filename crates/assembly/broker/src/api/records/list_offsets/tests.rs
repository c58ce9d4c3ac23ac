//! Tests of ListOffsets for partitions that are not open.

use std::time::Duration;

use chronik_protocol::header::decode_response;
use chronik_protocol::messages::{ListOffsetsPartition, ListOffsetsRequest, ListOffsetsTopic};
use chronik_types::{ErrorCode, Offset, TopicPartition};

use super::{EARLIEST, LATEST};
use crate::testing::{Cluster, append, replicated, send};

const VERSION: i16 = 7;

/// Returns the offset and the leader epoch of partition 0.
async fn list(
    cluster: &Cluster,
    broker: i32,
    timestamp: i64,
    current_leader_epoch: i32,
) -> Result<(i64, i32), Option<ErrorCode>> {
    let partition = ListOffsetsPartition { partition_index: 0, current_leader_epoch, timestamp };
    let topics = vec![ListOffsetsTopic { name: "t".into(), partitions: vec![partition] }];
    let request = ListOffsetsRequest { replica_id: -1, topics, ..Default::default() };
    let frame = send(cluster.broker(broker), VERSION, &request).await.expect("a response");
    let (_, response) = decode_response::<ListOffsetsRequest<'_>>(&frame, VERSION).unwrap();
    let found = &response.topics[0].partitions[0];
    match found.error_code {
        0 => Ok((found.offset, found.leader_epoch)),
        code => Err(ErrorCode::from_code(code)),
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn offsets_of_a_partition_without_log_are_listed_without_opening_it() {
    let cluster = Cluster::start(2, Duration::from_secs(300)).await;
    let tp = TopicPartition { topic_id: cluster.create_topic("t", 1, &[1, 2]), partition: 0 };
    assert_eq!(list(&cluster, 1, LATEST, -1).await, Ok((0, 0)));
    assert_eq!(list(&cluster, 1, EARLIEST, 0).await, Ok((0, 0)));
    assert!(cluster.broker(1).partitions.opened(tp).is_none());
    assert_eq!(list(&cluster, 2, LATEST, -1).await, Err(Some(ErrorCode::NotLeaderOrFollower)));
    assert_eq!(list(&cluster, 1, LATEST, 1).await, Err(Some(ErrorCode::UnknownLeaderEpoch)));
    append(cluster.broker(1), tp, "record").unwrap();
    replicated(cluster.broker(1), tp, Offset(1)).await;
    assert_eq!(list(&cluster, 1, LATEST, -1).await, Ok((1, 0)));
    cluster.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_follower_tells_its_own_offsets_to_a_debugging_replica() {
    let cluster = Cluster::start(3, Duration::from_secs(300)).await;
    let tp = TopicPartition { topic_id: cluster.create_topic("t", 1, &[1, 2]), partition: 0 };
    append(cluster.broker(1), tp, "record").unwrap();
    replicated(cluster.broker(1), tp, Offset(1)).await;

    let not_a_replica = (ErrorCode::NotLeaderOrFollower.code(), -1);
    for (broker, timestamp, expected) in
        [(2, EARLIEST, (0, 0)), (2, LATEST, (0, 1)), (3, LATEST, not_a_replica)]
    {
        let partitions = vec![ListOffsetsPartition { timestamp, ..Default::default() }];
        let topics = vec![ListOffsetsTopic { name: "t".into(), partitions }];
        let request = ListOffsetsRequest { replica_id: -2, topics, ..Default::default() };
        let frame = send(cluster.broker(broker), VERSION, &request).await.unwrap();
        let (_, response) = decode_response::<ListOffsetsRequest<'_>>(&frame, VERSION).unwrap();
        let found = &response.topics[0].partitions[0];
        assert_eq!((found.error_code, found.offset), expected);
    }
    cluster.stop().await;
}
