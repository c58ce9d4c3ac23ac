//! A leader that cannot reach the other nodes does not know whether it was replaced.

use chronik_protocol::messages::*;
use chronik_types::ErrorCode;

use crate::program;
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

/// The errors of searches for the end, the highest timestamp, a future time, and the start of the log.
async fn search_errors(leader: &Node, topic: &str) -> Vec<Option<ErrorCode>> {
    let mut errors = Vec::new();
    for timestamp in [-1, -3, i64::MAX, -2] {
        let partitions = vec![ListOffsetsPartition { timestamp, ..Default::default() }];
        let topics = vec![ListOffsetsTopic { name: topic.to_owned().into(), partitions }];
        let request = ListOffsetsRequest { replica_id: -1, topics, ..Default::default() };
        let response = leader.call(7, &request).await;
        errors.push(ErrorCode::from_code(response.topics[0].partitions[0].error_code));
    }
    errors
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

#[test]
fn only_a_leader_without_a_possible_successor_tells_the_end_of_its_log() {
    multi_threaded(async {
        let mut cluster = Cluster::start(1, &["controlled.shutdown.enable=false"]).await;
        cluster.add(2, "broker", &[]).await;
        cluster.add(3, "broker", &[]).await;
        cluster.add(4, "broker", &["controlled.shutdown.enable=true"]).await;
        create(cluster.node(2), "out-of-sync", vec![2, 4]).await;
        cluster.stop_node(4).await;
        create(cluster.node(2), "unreachable", vec![2, 1, 3]).await;
        create(cluster.node(2), "followed", vec![2, 3]).await;
        create(cluster.node(2), "single", vec![2]).await;

        let success = Some(ErrorCode::None);
        for topic in ["unreachable", "followed", "single"] {
            let errors = async || search_errors(cluster.node(2), topic).await;
            wait_for_async("the leadership of node 2", errors, |errors| *errors == [success; 4])
                .await;
        }

        cluster.stop_node(1).await;
        let retriable = Some(ErrorCode::NotLeaderOrFollower);
        let refused = [retriable, retriable, retriable, success];
        let errors = async || search_errors(cluster.node(2), "unreachable").await;
        wait_for_async("the refusal", errors, |errors| *errors == refused).await;

        assert_eq!(search_errors(cluster.node(2), "out-of-sync").await, refused);
        assert_eq!(search_errors(cluster.node(2), "single").await, [success; 4]);
        let errors = async || search_errors(cluster.node(2), "followed").await;
        wait_for_async("the response of node 3", errors, |errors| *errors == [success; 4]).await;
        cluster.stop().await;
    });
}

#[test]
fn the_records_of_the_last_node_are_read_as_an_incomplete_result() {
    let mut cluster = program::Cluster::start("last-node", &[]);
    cluster.run("topic create orders --partitions 1 --replicas 3");
    cluster.run("produce orders first");
    let described = cluster.run("topic describe orders -f json");
    let described: serde_json::Value = serde_json::from_str(&described).unwrap();
    let leader = described["partitions"][0]["leader"].as_u64().unwrap();
    for id in (1..=3).filter(|id| *id != leader) {
        cluster.kill(usize::try_from(id).unwrap());
    }

    let command = "consume orders --all --timeout 2s";
    let output = cluster.retry_until(command, 9, "The end of 1 partition is unknown");
    assert!(output.starts_with("first\n"), "{output}");

    let command = "consume orders --from 150 --to end --timeout 2s";
    let output = cluster.expect(command, 9, "The end of 1 partition is unknown");
    assert!(!output.contains("The end is used"), "{output}");

    let command = "consume orders --from 2100-01-01 --to end --timeout 2s";
    let output = cluster.expect(command, 9, "the result is incomplete");
    assert!(!output.contains("first"), "{output}");
}
