//! Producer IDs: each cluster assigns those of its own range.

use chronik_protocol::{batch::BatchBuilder, codec::Records, messages::*};
use chronik_types::{ProducerEpoch, ProducerId, Timestamp};

use crate::support::{self, Cluster, Node};
use crate::transactions::until_accepted;

const FEATURE: &str = "chronik.metadata.version";
const SETTINGS: [&str; 1] = ["transaction.state.log.num.partitions=1"];

async fn init(node: &Node, transactional_id: Option<&'static str>) -> (ProducerId, i16) {
    until_accepted(async || {
        if let Some(id) = transactional_id {
            let find = FindCoordinatorRequest { key: id.into(), key_type: 1, ..Default::default() };
            node.call(3, &find).await;
        }
        let request = InitProducerIdRequest {
            transactional_id: transactional_id.map(Into::into),
            transaction_timeout_ms: 60_000,
            ..Default::default()
        };
        let response = node.call(4, &request).await;
        (response.error_code, (ProducerId(response.producer_id), response.producer_epoch))
    })
    .await
}

/// Writes the first batch of a producer, and returns its offset.
async fn write_first_batch(node: &Node, producer: ProducerId) -> i64 {
    let mut builder = BatchBuilder::new().producer(producer, ProducerEpoch(0), 0);
    builder.append(Timestamp(1), None, Some(b"value"), &[]).unwrap();
    let records = Records::Chunks(vec![builder.build().unwrap().freeze()]);
    let partition_data = vec![PartitionProduceData { index: 0, records }];
    let topic = TopicProduceData { name: "orders".into(), partition_data, ..Default::default() };
    let request = ProduceRequest {
        transactional_id: None,
        acks: -1,
        timeout_ms: 30_000,
        topic_data: vec![topic],
    };
    until_accepted(async || {
        let response = node.call(9, &request).await;
        let result = &response.responses[0].partition_responses[0];
        (result.error_code, result.base_offset)
    })
    .await
}

/// Sets the level, and waits until the node has it.
async fn set_level(node: &Node, level: i16, upgrade_type: i8) {
    let update = FeatureUpdateKey {
        feature: FEATURE.into(),
        max_version_level: level,
        upgrade_type,
        ..Default::default()
    };
    let request = UpdateFeaturesRequest { feature_updates: vec![update], ..Default::default() };
    assert_eq!(node.call(2, &request).await.error_code, 0);
    let request = ApiVersionsRequest {
        client_software_name: "test".into(),
        client_software_version: "1".into(),
        ..Default::default()
    };
    until_accepted(async || {
        let features = node.call(4, &request).await.finalized_features;
        let is_set =
            features.iter().any(|one| one.name == FEATURE && one.max_version_level == level);
        (i16::from(!is_set), ())
    })
    .await;
}

#[test]
fn a_new_producer_is_not_taken_for_one_of_another_cluster() {
    support::multi_threaded(async {
        let cluster = Cluster::start(1, &SETTINGS).await;
        let node = cluster.node(1);
        let topic = CreatableTopic {
            name: "orders".into(),
            num_partitions: 1,
            replication_factor: 1,
            ..Default::default()
        };
        let create =
            CreateTopicsRequest { topics: vec![topic], timeout_ms: 30_000, ..Default::default() };
        assert_eq!(node.call(7, &create).await.topics[0].error_code, 0);
        // The first producer of a Kafka cluster. A second one with its ID is acknowledged, and not stored.
        assert_eq!(write_first_batch(node, ProducerId(0)).await, 0);
        assert_eq!(write_first_batch(node, ProducerId(0)).await, 0);

        let (own, _) = init(node, None).await;
        assert_eq!(write_first_batch(node, own).await, 1);
        cluster.stop().await;
    });
}

#[test]
fn earlier_ids_are_replaced_when_the_upgrade_is_finished() {
    support::multi_threaded(async {
        let mut cluster = Cluster::start(1, &SETTINGS).await;
        let node = cluster.node(1);
        set_level(node, 5, 2).await;
        assert_eq!(init(node, None).await, (ProducerId(0), 0));
        let (earlier, _) = init(node, Some("payments")).await;
        assert!(!earlier.is_in_cluster_range(), "{earlier}");
        assert_eq!(init(node, Some("payments")).await, (earlier, 1));

        set_level(node, 6, 1).await;
        let (first, _) = init(node, None).await;
        assert!(first.is_in_cluster_range(), "{first}");
        let replaced = ProducerId(first.0 + 1);
        assert_eq!(init(node, Some("payments")).await, (replaced, 0));

        cluster.stop_node(1).await;
        cluster.start_node(1).await;
        let node = cluster.node(1);
        assert_eq!(init(node, None).await, (ProducerId(first.0 + 1000), 0));
        assert_eq!(init(node, Some("payments")).await, (replaced, 1));
        cluster.stop().await;
    });
}
