//! Clusters of nodes in one process, on real sockets and files: formation, metadata changes through every node,
//! controller failover, voter changes.

use std::time::{Duration, Instant};

use crate::support::{Cluster, Node, multi_threaded, on_disk};
use chronik_env::SimDisk;
use chronik_protocol::messages::*;
use chronik_types::ErrorCode;

use crate::wait::wait_for_async;

fn create(name: &str, partitions: i32, factor: i16) -> CreateTopicsRequest<'static> {
    let topic = CreatableTopic {
        name: name.to_owned().into(),
        num_partitions: partitions,
        replication_factor: factor,
        ..Default::default()
    };
    CreateTopicsRequest { topics: vec![topic], timeout_ms: 10_000, validate_only: false }
}

async fn created(node: &Node, name: &str) {
    let code = node.call(7, &create(name, 2, 2)).await.topics[0].error_code;
    assert_eq!(code, 0, "{name}");
}

/// Controller, brokers, topics.
async fn metadata(node: &Node) -> (i32, Vec<i32>, Vec<String>) {
    let request = MetadataRequest { topics: None, ..Default::default() };
    let response = node.call(12, &request).await;
    let brokers = response.brokers.iter().map(|broker| broker.node_id).collect();
    let names = response.topics.iter().map(|topic| topic.name.as_deref().unwrap().to_owned());
    (response.controller_id, brokers, names.collect())
}

async fn quorum(node: &Node) -> (i32, i64, Vec<(i32, i64)>, usize) {
    let partitions = vec![DescribeQuorumRequestPartitionData { partition_index: 0 }];
    let topic_name = "__cluster_metadata".into();
    let topics = vec![DescribeQuorumRequestTopicData { topic_name, partitions }];
    let response = node.call(2, &DescribeQuorumRequest { topics }).await;
    let state = &response.topics[0].partitions[0];
    let voters = state.current_voters.iter().map(|v| (v.replica_id, v.log_end_offset));
    (state.leader_id, state.high_watermark, voters.collect(), state.observers.len())
}

/// Voters and observers, with the ids of their directories.
async fn members(node: &Node) -> [Vec<(i32, chronik_types::Uuid)>; 2] {
    let partitions = vec![DescribeQuorumRequestPartitionData { partition_index: 0 }];
    let topic_name = "__cluster_metadata".into();
    let topics = vec![DescribeQuorumRequestTopicData { topic_name, partitions }];
    let response = node.call(2, &DescribeQuorumRequest { topics }).await;
    let state = &response.topics[0].partitions[0];
    [&state.current_voters, &state.observers]
        .map(|those| those.iter().map(|r| (r.replica_id, r.replica_directory_id)).collect())
}

/// Waits until node 4 is in the first or the second list of [`members`].
async fn becomes(node: &Node, list: usize) -> chronik_types::Uuid {
    let observe = async || members(node).await[list].iter().find(|(id, _)| *id == 4).copied();
    let (_, directory) =
        wait_for_async("node 4 is listed", observe, Option::is_some).await.unwrap();
    directory
}

#[test]
fn every_node_accepts_metadata_changes_and_shows_them_immediately() {
    multi_threaded(async {
        let cluster = Cluster::start(3, &[]).await;
        for node in cluster.nodes() {
            let name = format!("made-at-{}", node.id);
            created(node, &name).await;
            let (_, brokers, topics) = metadata(node).await;
            assert_eq!(brokers, [1, 2, 3]);
            assert!(topics.contains(&name), "{topics:?}");
        }
        let mut controllers = Vec::new();
        for node in cluster.nodes() {
            controllers.push(metadata(node).await.0);
            let (leader, _, voters, observers) = quorum(node).await;
            assert_eq!(leader, controllers[0]);
            assert_eq!((voters.len(), observers), (3, 0));
            assert!(voters.iter().all(|(_, end)| *end > 0), "{voters:?}");
        }
        assert!(controllers.iter().all(|controller| *controller == controllers[0]));
        cluster.stop().await;
    });
}

#[test]
fn another_node_becomes_controller_when_the_controller_stops() {
    multi_threaded(async {
        let mut cluster = Cluster::start(3, &["metadata.acks=leader"]).await;
        created(cluster.node(1), "before").await;
        let controller = metadata(cluster.node(1)).await.0;
        cluster.stop_node(controller).await;
        for node in cluster.nodes() {
            created(node, &format!("without-{controller}-at-{}", node.id)).await;
            let (now, brokers, _) = metadata(node).await;
            assert_ne!(now, controller);
            assert!(!brokers.contains(&controller), "{brokers:?}");
        }
        cluster.start_node(controller).await;
        let back = cluster.node(controller);
        created(back, "after").await;
        // Other nodes receive acknowledged changes with a delay.
        let observe = async || metadata(back).await;
        let (_, brokers, _) =
            wait_for_async("four topics", observe, |(_, _, topics)| topics.len() >= 4).await;
        assert_eq!(brokers, [1, 2, 3]);
        cluster.stop().await;
    });
}

#[test]
fn stopping_nodes_do_not_wait_for_each_other() {
    // A node that waits in vain takes at least the time limit for transferring leaderships.
    let prompt = Duration::from_secs(5);
    // A stop has many syncs, which take seconds on a disk that other tests use.
    let start = async || {
        let envs = (1..=3).map(|seed| on_disk(&SimDisk::new(seed)));
        Cluster::in_envs(envs.collect(), "broker,controller", &[]).await
    };
    multi_threaded(async {
        let mut cluster = start().await;
        created(cluster.node(1), "one-by-one").await;
        for id in 1..=3 {
            let begun = Instant::now();
            cluster.stop_node(id).await;
            assert!(begun.elapsed() < prompt, "node {id} took {:?}", begun.elapsed());
        }
        for round in 0..4 {
            let cluster = start().await;
            created(cluster.node(1), "all-at-once").await;
            let begun = Instant::now();
            cluster.stop().await;
            assert!(begun.elapsed() < prompt, "round {round} took {:?}", begun.elapsed());
        }
    });
}

#[test]
fn acknowledged_topics_are_visible_on_the_controller_immediately() {
    multi_threaded(async {
        let cluster = Cluster::start(3, &["metadata.acks=leader"]).await;
        let controller = metadata(cluster.node(1)).await.0;
        let controller = cluster.node(controller);
        for n in 0..50 {
            let name = format!("t{n}");
            created(controller, &name).await;
            assert!(metadata(controller).await.2.contains(&name), "{name} is not seen");
            let topics =
                vec![DeleteTopicState { name: Some(name.clone().into()), ..Default::default() }];
            let request = DeleteTopicsRequest { topics, timeout_ms: 10_000, ..Default::default() };
            assert_eq!(controller.call(6, &request).await.responses[0].error_code, 0);
            assert!(!metadata(controller).await.2.contains(&name), "{name} is still seen");
        }
        cluster.stop().await;
    });
}

#[test]
fn a_broker_without_a_vote_is_an_observer() {
    multi_threaded(async {
        let mut cluster = Cluster::start(1, &[]).await;
        cluster.add(2, "broker", &[]).await;
        let broker = cluster.node(2);
        created(broker, "there").await;
        let (controller, brokers, _) = metadata(broker).await;
        assert_eq!((controller, brokers), (1, vec![1, 2]));
        let (_, _, voters, observers) = quorum(broker).await;
        assert_eq!((voters.len(), observers), (1, 1));
        cluster.stop().await;
    });
}

#[test]
fn controllers_and_brokers_can_be_separate_nodes() {
    multi_threaded(async {
        let mut cluster = Cluster::of(3, "controller", &[]).await;
        cluster.add(4, "broker", &[]).await;
        cluster.add(5, "broker", &[]).await;
        created(cluster.node(4), "there").await;
        // Other nodes receive acknowledged changes with a delay.
        let observe = async || metadata(cluster.node(5)).await;
        let (_, brokers, topics) =
            wait_for_async("node 5 has the topic", observe, |seen| !seen.2.is_empty()).await;
        assert_eq!((brokers, topics), (vec![4, 5], vec!["there".to_owned()]));
        let (leader, _, voters, observers) = quorum(cluster.node(4)).await;
        assert!((1..=3).contains(&leader), "{leader}");
        assert_eq!((voters.len(), observers), (3, 2));
        cluster.stop().await;
    });
}

#[test]
fn voters_are_added_and_removed_at_runtime() {
    multi_threaded(async {
        let mut cluster = Cluster::start(3, &[]).await;
        let port = cluster.add_voter(4).await;
        let node = cluster.node(4);
        let voter_directory_id = becomes(node, 0).await;
        created(node, "with-four").await;
        let voter_id = 4;
        let remove = RemoveRaftVoterRequest { cluster_id: None, voter_id, voter_directory_id };
        // Any node accepts the request.
        let answer = node.call(0, &remove).await;
        assert_eq!(answer.error_code, 0, "{answer:?}");
        assert_eq!(becomes(node, 1).await, voter_directory_id);
        assert_eq!(members(cluster.node(1)).await[0].len(), 3);
        created(node, "with-three").await;
        let (name, host) = ("CONTROLLER".into(), "127.0.0.1".into());
        let add = AddRaftVoterRequest {
            cluster_id: None,
            timeout_ms: 20_000,
            voter_id,
            voter_directory_id,
            listeners: vec![AddRaftVoterListener { name, host, port }],
            ack_when_committed: true,
        };
        assert_eq!(node.call(0, &add).await.error_code, 0);
        becomes(node, 0).await;
        created(cluster.node(1), "with-four-again").await;
        cluster.stop().await;
    });
}

#[test]
fn connection_limits_are_changed_at_runtime() {
    let limit = IncrementalAlterConfigsAlterableConfig {
        name: "max.connections.per.ip.overrides".into(),
        config_operation: 0,
        value: Some("127.0.0.1:1".into()),
    };
    let resource = IncrementalAlterConfigsResource {
        resource_type: 4,
        resource_name: "".into(),
        configs: vec![limit],
    };
    let change = IncrementalAlterConfigsRequest { resources: vec![resource], validate_only: false };
    multi_threaded(async {
        let cluster = Cluster::start(1, &[]).await;
        let node = cluster.node(1);
        let address = node.running.listeners()[0].address;
        let _only_connection = tokio::net::TcpStream::connect(address).await.unwrap();
        assert_eq!(node.call(1, &change).await.responses[0].error_code, 0);
        while node.call_on("PLAINTEXT", 0, &ApiVersionsRequest::default()).await.is_some() {}
        cluster.stop().await;
    });
}

#[test]
fn clients_cannot_bypass_their_login_through_the_controller_listener() {
    let settings = [
        "listeners=PLAINTEXT://127.0.0.1:0,CONTROLLER://0.0.0.0:0",
        "advertised.listeners=PLAINTEXT://127.0.0.1:9092,CONTROLLER://127.0.0.1:9093",
        "listener.security.protocol.map=PLAINTEXT:SASL_PLAINTEXT,CONTROLLER:PLAINTEXT",
        "sasl.enabled.mechanisms=SCRAM-SHA-512",
    ];
    let partitions = vec![DescribeQuorumRequestPartitionData { partition_index: 0 }];
    let topic_name = "__cluster_metadata".into();
    let topics = vec![DescribeQuorumRequestTopicData { topic_name, partitions }];
    let quorum = DescribeQuorumRequest { topics };
    let controllers = DescribeClusterRequest { endpoint_type: 2, ..Default::default() };
    multi_threaded(async {
        let cluster = Cluster::start(1, &settings).await;
        let node = cluster.node(1);
        assert!(node.call_on("CONTROLLER", 2, &quorum).await.is_none());
        assert!(node.call_on("CONTROLLER", 1, &controllers).await.is_some());
        cluster.stop().await;
        let on_loopback = settings.map(|setting| setting.replace("0.0.0.0", "127.0.0.1"));
        let cluster = Cluster::start(1, &on_loopback.each_ref().map(String::as_str)).await;
        assert!(cluster.node(1).call_on("CONTROLLER", 2, &quorum).await.is_none());
        cluster.stop().await;
    });
}

#[test]
fn the_metadata_request_that_creates_a_topic_returns_its_leaders() {
    multi_threaded(async {
        for acks in ["metadata.acks=quorum", "metadata.acks=leader"] {
            let cluster = Cluster::start(3, &[acks, "num.partitions=2"]).await;
            let topic = MetadataRequestTopic { name: Some("new".into()), ..Default::default() };
            let request = MetadataRequest { topics: Some(vec![topic]), ..Default::default() };

            // One node creates the topic, and the others find that it exists.
            let calls = cluster.nodes().map(|node| node.call(12, &request));
            for response in futures_util::future::join_all(calls).await {
                let partitions = &response.topics[0].partitions;
                let led = partitions.iter().filter(|partition| partition.leader_id > 0);
                assert_eq!(led.count(), 2, "{acks}: {response:?}");
            }
            cluster.stop().await;
        }
    });
}

#[test]
fn a_group_is_listed_before_it_has_stored_anything() {
    multi_threaded(async {
        let cluster = Cluster::start(1, &[]).await;
        let node = cluster.node(1);
        let protocol = JoinGroupRequestProtocol { name: "range".into(), ..Default::default() };
        let join = JoinGroupRequest {
            group_id: "billing".into(),
            session_timeout_ms: 60_000,
            rebalance_timeout_ms: 60_000,
            protocol_type: "consumer".into(),
            protocols: vec![protocol],
            ..Default::default()
        };
        let without_topic = node.call(5, &join).await;
        assert_eq!(without_topic.error_code, ErrorCode::NotCoordinator.code());

        let search = FindCoordinatorRequest { key: "billing".into(), ..Default::default() };
        let error = async || node.call(3, &search).await.error_code;
        wait_for_async("the coordinator", error, |code| *code == 0).await;
        assert_eq!(node.call(5, &join).await.error_code, ErrorCode::MemberIdRequired.code());

        let listed = node.call(4, &ListGroupsRequest::default()).await.groups;
        assert_eq!(listed.iter().map(|group| &*group.group_id).collect::<Vec<_>>(), ["billing"]);
        cluster.stop().await;
    });
}

#[test]
fn a_replica_gets_the_directory_that_was_requested_before_its_creation() {
    multi_threaded(async {
        let directory = crate::program::Directory::new("early-request");
        let [first, second] = ["a", "b"].map(|name| directory.0.join(name).display().to_string());
        let cluster = Cluster::start(1, &[&format!("log.dirs={first},{second}")]).await;
        let node = cluster.node(1);
        let topic = AlterReplicaLogDirTopic { name: "orders".into(), partitions: vec![0, 1, 2] };
        let dirs = vec![AlterReplicaLogDir { path: second.into(), topics: vec![topic] }];
        let early = node.call(2, &AlterReplicaLogDirsRequest { dirs }).await;
        let unknown = ErrorCode::UnknownTopicOrPartition.code();
        assert_eq!(early.results[0].partitions[0].error_code, unknown);

        let all = DescribeLogDirsRequest { topics: None, ..Default::default() };
        node.call(4, &all).await;
        assert_eq!(node.call(7, &create("orders", 3, 1)).await.topics[0].error_code, 0);

        let listed = node.call(4, &all).await.results;
        assert!(listed[0].topics.is_empty(), "{listed:?}");
        assert_eq!(listed[1].topics[0].partitions.len(), 3);
        cluster.stop().await;
    });
}
