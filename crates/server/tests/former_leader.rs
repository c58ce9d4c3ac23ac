//! A leader that cannot reach the other nodes does not know whether it was replaced.

use chronik_protocol::messages::*;
use chronik_types::ErrorCode;

use crate::support::{Cluster, Node, multi_threaded};
use crate::wait::wait_for_async;

/// The error of a fetch at offset 150, and of a request for the end of leader epoch 5. The log has neither.
async fn errors_beyond_the_log(leader: &Node, topic: &str) -> [Option<ErrorCode>; 2] {
    let partition = FetchPartition { fetch_offset: 150, ..Default::default() };
    let fetched = FetchTopic {
        topic: topic.to_owned().into(),
        partitions: vec![partition],
        ..Default::default()
    };
    let fetch = FetchRequest { topics: vec![fetched], ..Default::default() };
    let fetch_error = leader.call(12, &fetch).await.responses[0].partitions[0].error_code;

    let partitions = vec![OffsetForLeaderPartition { leader_epoch: 5, ..Default::default() }];
    let topics = vec![OffsetForLeaderTopic { topic: topic.to_owned().into(), partitions }];
    let request = OffsetForLeaderEpochRequest { topics, ..Default::default() };
    let epoch_error = leader.call(4, &request).await.topics[0].partitions[0].error_code;

    [fetch_error, epoch_error].map(ErrorCode::from_code)
}

async fn create(node: &Node, name: &'static str, broker_ids: Vec<i32>) {
    let topic = CreatableTopic {
        name: name.into(),
        num_partitions: -1,
        replication_factor: -1,
        assignments: vec![CreatableReplicaAssignment { partition_index: 0, broker_ids }],
        ..Default::default()
    };
    let request =
        CreateTopicsRequest { topics: vec![topic], timeout_ms: 30_000, validate_only: false };
    assert_eq!(node.call(7, &request).await.topics[0].error_code, 0);
}

#[test]
fn only_a_confirmed_leader_makes_a_consumer_reset_its_offset() {
    multi_threaded(async {
        // Node 2 leads, and does not learn of the stop of the only controller.
        let mut cluster = Cluster::start(1, &["controlled.shutdown.enable=false"]).await;
        cluster.add(2, "broker", &[]).await;
        create(cluster.node(2), "replicated", vec![2, 1]).await;
        create(cluster.node(2), "single", vec![2]).await;

        let out_of_range = [Some(ErrorCode::OffsetOutOfRange), Some(ErrorCode::None)];
        for topic in ["replicated", "single"] {
            let errors = async || errors_beyond_the_log(cluster.node(2), topic).await;
            wait_for_async("the leadership of node 2", errors, |errors| *errors == out_of_range)
                .await;
        }

        cluster.stop_node(1).await;
        let retriable = [Some(ErrorCode::NotLeaderOrFollower); 2];
        assert_eq!(errors_beyond_the_log(cluster.node(2), "replicated").await, retriable);
        assert_eq!(errors_beyond_the_log(cluster.node(2), "single").await, out_of_range);
        cluster.stop().await;
    });
}
