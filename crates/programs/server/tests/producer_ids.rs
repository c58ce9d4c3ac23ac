//! Producer IDs: each cluster assigns those of its own range.

use chronik_protocol::{batch::BatchBuilder, codec::Records, messages::*};
use chronik_types::{ProducerEpoch, ProducerId, Timestamp};

use crate::support::{self, Cluster, Node};
use crate::transactions::until_accepted;

async fn init(node: &Node) -> ProducerId {
    until_accepted(async || {
        let request = InitProducerIdRequest {
            transactional_id: None,
            transaction_timeout_ms: 60_000,
            ..Default::default()
        };
        let response = node.call(4, &request).await;
        (response.error_code, ProducerId(response.producer_id))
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

#[test]
fn a_new_producer_is_not_taken_for_one_of_another_cluster() {
    support::multi_threaded(async {
        let cluster = Cluster::start(1, &[]).await;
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

        let own = init(node).await;
        assert_eq!(write_first_batch(node, own).await, 1);
        cluster.stop().await;
    });
}
