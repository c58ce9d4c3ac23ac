//! Calls between two brokers pass through the controller while their own link fails.

use std::time::Duration;

use chronik_protocol::{batch::BatchBuilder, codec::Records, messages::*};
use chronik_types::{ErrorCode, ProducerEpoch, ProducerId, Timestamp, mutations};

use crate::{
    support::{Cluster, Node},
    transactions::until_accepted,
};

/// All nodes run on the thread of the test, because a mutation applies to one thread.
#[tokio::test]
async fn a_leader_reaches_the_transaction_coordinator_through_the_controller() {
    // Without other replicas, the coordinators cannot move. The controller stays on a busy machine, too.
    let settings = [
        "transaction.state.log.num.partitions=3",
        "transaction.state.log.replication.factor=1",
        "transaction.state.log.min.isr=1",
        "controller.quorum.election.timeout.ms=3000",
    ];
    let mut cluster = Cluster::start(3, &settings).await;
    let controller = cluster.node(1).call(12, &MetadataRequest::default()).await.controller_id;
    let leader = controller % 3 + 1;
    let coordinator = leader % 3 + 1;
    let request = first_record(cluster.node(coordinator)).await;

    mutations::enable(Some("take_no_detours"));
    cluster.cut_link(leader, coordinator).await;
    create_orders(cluster.node(leader)).await;
    let produce = async || {
        let response = cluster.node(leader).call(12, &request).await;
        (response.responses[0].partition_responses[0].error_code, ())
    };

    // The first failure would begin the detour. An optimized build has no mutations.
    if cfg!(debug_assertions) {
        for _ in 0..3 {
            assert_eq!(ErrorCode::from_code(produce().await.0), Some(ErrorCode::NotEnoughReplicas));
            tokio::time::sleep(Duration::from_millis(100)).await;
        }
    }

    mutations::enable(None);
    until_accepted(produce).await;
    cluster.stop().await;
}

async fn create_orders(leader: &Node) {
    let assignment = CreatableReplicaAssignment { partition_index: 0, broker_ids: vec![leader.id] };
    let topic = CreatableTopic {
        name: "orders".into(),
        num_partitions: -1,
        replication_factor: -1,
        assignments: vec![assignment],
        ..Default::default()
    };
    let request =
        CreateTopicsRequest { topics: vec![topic], timeout_ms: 30_000, validate_only: false };
    assert_eq!(leader.call(7, &request).await.topics[0].error_code, 0);
}

/// The request with the first record of a transaction that this node coordinates.
async fn first_record(coordinator: &Node) -> ProduceRequest<'static> {
    let (id, producer) = until_accepted(async || {
        // These IDs belong to the three partitions of the transaction log.
        let find = FindCoordinatorRequest {
            key_type: 1,
            coordinator_keys: vec!["a".into(), "b".into(), "c".into()],
            ..Default::default()
        };
        let found = coordinator.call(4, &find).await.coordinators;
        let id = found.iter().find(|one| one.node_id == coordinator.id).unwrap_or(&found[0]);
        let init = InitProducerIdRequest {
            transactional_id: Some(id.key.clone()),
            transaction_timeout_ms: 600_000,
            ..Default::default()
        };
        let response = coordinator.call(4, &init).await;
        (response.error_code, (init.transactional_id, response))
    })
    .await;

    let mut batch = BatchBuilder::new()
        .producer(ProducerId(producer.producer_id), ProducerEpoch(producer.producer_epoch), 0)
        .transactional();
    batch.append(Timestamp(1), None, Some(b"value"), &[]).unwrap();
    let records = Records::Chunks(vec![batch.build().unwrap().freeze()]);
    let partition_data = vec![PartitionProduceData { index: 0, records }];
    let topic = TopicProduceData { name: "orders".into(), partition_data, ..Default::default() };
    ProduceRequest { transactional_id: id, acks: -1, timeout_ms: 30_000, topic_data: vec![topic] }
}
