//! Settings of brokers whose controllers are separate nodes, with files of their own.

use std::os::unix::process::CommandExt as _;

use chronik_protocol::messages::*;
use chronik_types::ErrorCode;

use crate::program::{self, free_port};
use crate::support::{Cluster, Node, multi_threaded};
use crate::wait::wait_for_async;

const BROKER: i8 = 4;
const SET: i8 = 0;
const DELETE: i8 = 1;

/// Lets a broker create a topic for a client. Returns the number of replicas of each partition.
async fn create_automatically(broker: &Node, name: &'static str) -> Vec<usize> {
    let topic = MetadataRequestTopic { name: Some(name.into()), ..Default::default() };
    let request = MetadataRequest {
        topics: Some(vec![topic]),
        allow_auto_topic_creation: true,
        ..Default::default()
    };
    let replicas = async || -> Vec<usize> {
        let response = broker.call(12, &request).await;
        response.topics[0].partitions.iter().map(|state| state.replica_nodes.len()).collect()
    };
    wait_for_async("the topic", replicas, |replicas| !replicas.is_empty()).await
}

#[test]
fn an_automatic_topic_has_the_defaults_of_its_broker_or_else_of_the_controller() {
    multi_threaded(async {
        let mut cluster = Cluster::of(1, "controller", &[]).await;
        cluster.stop_node(1).await;
        cluster.add(1, "controller", &["num.partitions=2", "default.replication.factor=1"]).await;
        cluster.add(2, "broker", &["num.partitions=3", "default.replication.factor=2"]).await;
        cluster.add(3, "broker", &[]).await;

        assert_eq!(create_automatically(cluster.node(2), "of-the-broker").await, [2, 2, 2]);
        assert_eq!(create_automatically(cluster.node(3), "of-the-controller").await, [1, 1]);
        cluster.stop().await;
    });
}

/// Sets or deletes a key of node `id`, over a listener of `node`.
async fn alter(
    (node, listener): (&Node, &str),
    id: i32,
    key: &'static str,
    value: Option<&'static str>,
) -> Option<ErrorCode> {
    let change = IncrementalAlterConfigsAlterableConfig {
        name: key.into(),
        config_operation: if value.is_some() { SET } else { DELETE },
        value: value.map(Into::into),
    };
    let resource = IncrementalAlterConfigsResource {
        resource_type: BROKER,
        resource_name: id.to_string().into(),
        configs: vec![change],
    };
    let request =
        IncrementalAlterConfigsRequest { resources: vec![resource], validate_only: false };
    let response = node.call_on(listener, 1, &request).await.unwrap();
    ErrorCode::from_code(response.responses[0].error_code)
}

async fn value_of((node, listener): (&Node, &str), key: &'static str) -> Option<String> {
    let resource = DescribeConfigsResource {
        resource_type: BROKER,
        resource_name: node.id.to_string().into(),
        configuration_keys: Some(vec![key.into()]),
    };
    let request = DescribeConfigsRequest { resources: vec![resource], ..Default::default() };
    let response = node.call_on(listener, 4, &request).await.unwrap();
    response.results[0].configs.first()?.value.as_deref().map(str::to_owned)
}

#[test]
fn a_controller_changes_the_settings_of_controllers_and_of_stopped_brokers() {
    multi_threaded(async {
        let (key, accepted) = ("max.connections", Some(ErrorCode::None));
        let mut cluster = Cluster::of(3, "controller", &[]).await;
        cluster.add(4, "broker", &[]).await;
        let broker = (cluster.node(4), "PLAINTEXT");
        let default = value_of(broker, key).await;
        assert_eq!(alter(broker, 4, key, Some("77")).await, accepted);
        assert_eq!(alter(broker, 1, key, Some("77")).await, Some(ErrorCode::InvalidRequest));
        cluster.stop_node(4).await;

        let controller = (cluster.node(1), "CONTROLLER");
        for id in 1..=3 {
            assert_eq!(alter(controller, id, key, Some("88")).await, accepted, "{id}");
        }
        assert_eq!(value_of(controller, key).await.as_deref(), Some("88"));
        assert_eq!(alter(controller, 4, key, None).await, accepted);
        assert_eq!(alter(controller, 9, key, None).await, Some(ErrorCode::BrokerIdNotRegistered));
        let unchecked = alter(controller, 4, "cordoned.log.dirs", Some("/data")).await;
        assert_eq!(unchecked, Some(ErrorCode::InvalidConfig));

        cluster.add(4, "broker", &[]).await;
        assert_eq!(value_of((cluster.node(4), "PLAINTEXT"), key).await, default);
        cluster.stop().await;
    });
}

#[test]
fn a_throttle_is_described_only_while_it_is_set() {
    multi_threaded(async {
        let mut cluster = Cluster::of(1, "controller", &[]).await;
        cluster.add(2, "broker", &[]).await;
        let broker = (cluster.node(2), "PLAINTEXT");

        for key in [
            "leader.replication.throttled.rate",
            "follower.replication.throttled.rate",
            "replica.alter.log.dirs.io.max.bytes.per.second",
        ] {
            for value in [Some("123"), None] {
                assert_eq!(alter(broker, 2, key, value).await, Some(ErrorCode::None));
                assert_eq!(value_of(broker, key).await.as_deref(), value, "{key}");
            }
        }
        cluster.stop().await;
    });
}

#[test]
fn the_next_topic_respects_a_cordon_and_its_end() {
    multi_threaded(async {
        let mut cluster = Cluster::of(1, "controller", &[]).await;
        cluster.add(2, "broker", &[]).await;
        let broker = (cluster.node(2), "PLAINTEXT");

        for (value, expected) in
            [(Some("*"), ErrorCode::InvalidReplicationFactor), (None, ErrorCode::None)]
        {
            assert_eq!(alter(broker, 2, "cordoned.log.dirs", value).await, Some(ErrorCode::None));

            let topic = CreatableTopic {
                name: "orders".into(),
                num_partitions: 1,
                replication_factor: 1,
                ..Default::default()
            };
            let request = CreateTopicsRequest {
                topics: vec![topic],
                timeout_ms: 30_000,
                validate_only: false,
            };
            let created = cluster.node(2).call(7, &request).await;
            assert_eq!(ErrorCode::from_code(created.topics[0].error_code), Some(expected));
        }
        cluster.stop().await;
    });
}

#[test]
fn keys_of_a_listener_are_described_without_their_secrets() {
    multi_threaded(async {
        let limit = "listener.name.plaintext.max.connections";
        let password = "listener.name.plaintext.ssl.truststore.password";
        let mut cluster = Cluster::of(1, "controller", &[]).await;
        cluster.add(2, "broker", &[&format!("{limit}=66"), &format!("{password}=secret")]).await;
        let broker = (cluster.node(2), "PLAINTEXT");

        assert_eq!(value_of(broker, password).await, None);
        assert_eq!(value_of(broker, limit).await.as_deref(), Some("66"));
        assert_eq!(alter(broker, 2, limit, Some("77")).await, Some(ErrorCode::None));
        assert_eq!(value_of(broker, limit).await.as_deref(), Some("77"));
        cluster.stop().await;
    });
}

#[test]
fn a_broker_compares_a_repeated_path_with_its_own_file() {
    multi_threaded(async {
        let key = "listener.name.plaintext.ssl.truststore.location";
        let mut cluster = Cluster::of(1, "controller", &[]).await;
        cluster.stop_node(1).await;
        cluster.add(1, "controller", &["ssl.truststore.location=/controller"]).await;
        cluster.add(2, "broker", &["ssl.truststore.location=/broker"]).await;
        let broker = (cluster.node(2), "PLAINTEXT");
        let controller = (cluster.node(1), "CONTROLLER");
        let refused = Some(ErrorCode::InvalidRequest);

        assert_eq!(alter(broker, 2, key, Some("/controller")).await, refused);
        assert_eq!(alter(controller, 2, key, Some("/controller")).await, refused);
        assert_eq!(alter(broker, 2, key, Some("/broker")).await, Some(ErrorCode::None));
        assert_eq!(alter(controller, 2, key, None).await, Some(ErrorCode::None));
        cluster.stop().await;
    });
}

#[test]
fn brokers_replicate_although_only_clients_can_reach_their_advertised_addresses() {
    let mut cluster = program::Cluster::start_controller("published-ports", 2, &[]);
    // Commands need an address that works, so only the listener between brokers has a closed port.
    let start = |cluster: &mut program::Cluster, id: usize, host: &str| {
        let clients = format!("PLAINTEXT://127.0.0.1:{}", cluster.ports[id - 1].0);
        let listeners = format!("listeners={clients},NODES://{host}:0");
        let advertised =
            format!("advertised.listeners={clients},NODES://127.0.0.1:{}", free_port());
        let protocols = "listener.security.protocol.map=PLAINTEXT:PLAINTEXT,NODES:PLAINTEXT,CONTROLLER:PLAINTEXT";
        let settings = [&listeners, &advertised, protocols, "inter.broker.listener.name=NODES"];
        cluster.start_broker(id, &settings);
    };
    start(&mut cluster, 2, "127.0.0.1");
    start(&mut cluster, 3, "0.0.0.0");
    cluster.wait_for_log(3, "advertised.listeners");
    cluster.run("topic create orders -p 2 -r 2");
    cluster.run("produce orders -p 0 first");
    cluster.run("produce orders -p 1 second");

    cluster.stop(3);
    start(&mut cluster, 3, "0.0.0.0");
    cluster.wait_until_healthy();
    cluster.run("produce orders -p 0 third");
    cluster.run("produce orders -p 1 fourth");
    assert_eq!(cluster.run("consume orders --all").lines().count(), 4);
}

#[test]
fn a_deletion_respects_the_protection_and_the_backup_in_the_file_of_its_broker() {
    let store = program::Directory::new("store-of-brokers");
    let url = format!("remote.log.storage.url=file://{}", store.0.display());
    let one_replica = "min.insync.replicas=1";
    let factor = "default.replication.factor=1";
    let mut cluster =
        program::Cluster::start_controller("own-defaults", 1, &[&url, one_replica, factor]);
    let defaults = ["deletion.protection=true", "remote.log.backup.enable=true"];
    cluster.start_broker(2, &[&[url.as_str(), one_replica][..], &defaults].concat());
    cluster.run("topic create orders");
    cluster.run("produce orders first");

    // Kafka's tool does not look for the protection before it sends the request.
    let delete =
        format!("--bootstrap-server 127.0.0.1:{} --delete --topic orders", cluster.ports[1].0);
    let refused = cluster.command(&delete).arg0("kafka-topics.sh").output().unwrap();
    assert!(
        !refused.status.success() && format!("{refused:?}").contains("is protected"),
        "{refused:?}"
    );

    cluster.run("topic alter orders -c deletion.protection=false --yes");
    cluster.run("topic delete orders --yes");
    cluster.run("topic restore orders --yes");
    cluster.expect("consume orders --all", 0, "first");
}

#[test]
fn the_first_broker_waits_for_the_others_before_it_creates_an_internal_topic() {
    multi_threaded(async {
        let factor = "offsets.topic.replication.factor=2";
        let mut cluster = Cluster::of(1, "controller", &[]).await;
        cluster.add(2, "broker", &[factor]).await;
        let search = FindCoordinatorRequest { key: "billing".into(), ..Default::default() };
        let early = cluster.node(2).call(3, &search).await;
        assert_eq!(
            ErrorCode::from_code(early.error_code),
            Some(ErrorCode::CoordinatorNotAvailable)
        );

        cluster.add(3, "broker", &[factor]).await;
        let replicas = create_automatically(cluster.node(2), "__consumer_offsets").await;
        assert_eq!(replicas, [2; 50]);
        cluster.stop().await;
    });
}

#[test]
fn the_quorum_has_addresses_only_for_its_voters() {
    multi_threaded(async {
        let mut cluster = Cluster::of(1, "controller", &[]).await;
        cluster.add(2, "broker", &[]).await;

        let partitions = vec![DescribeQuorumRequestPartitionData { partition_index: 0 }];
        let topic_name = "__cluster_metadata".into();
        let topics = vec![DescribeQuorumRequestTopicData { topic_name, partitions }];
        let quorum = cluster.node(2).call(2, &DescribeQuorumRequest { topics }).await;

        assert_eq!(quorum.topics[0].partitions[0].observers.len(), 1);
        assert_eq!(quorum.nodes.iter().map(|node| node.node_id).collect::<Vec<_>>(), [1]);
        cluster.stop().await;
    });
}

#[test]
fn a_new_cluster_postpones_a_topic_until_it_has_three_brokers() {
    multi_threaded(async {
        let mut cluster = Cluster::of(1, "controller", &[]).await;
        cluster.add(2, "broker", &[]).await;

        let topic = MetadataRequestTopic { name: Some("orders".into()), ..Default::default() };
        let topics = Some(vec![topic]);
        let request =
            MetadataRequest { topics, allow_auto_topic_creation: true, ..Default::default() };
        let early = cluster.node(2).call(12, &request).await;
        assert_eq!(early.topics[0].error_code, ErrorCode::LeaderNotAvailable.code());

        let topic = CreatableTopic {
            name: "orders".into(),
            num_partitions: -1,
            replication_factor: -1,
            ..Default::default()
        };
        let request =
            CreateTopicsRequest { topics: vec![topic], timeout_ms: 1_900, ..Default::default() };
        let early = cluster.node(2).call(7, &request).await;
        assert_eq!(early.topics[0].error_code, ErrorCode::NotController.code());
        assert!(early.topics[0].error_message.as_ref().unwrap().contains("further brokers"));

        cluster.add(3, "broker", &[]).await;
        cluster.add(4, "broker", &[]).await;
        assert_eq!(create_automatically(cluster.node(2), "orders").await, [3]);
        cluster.stop().await;
    });
}
