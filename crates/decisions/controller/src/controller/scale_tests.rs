//! Tests of clusters with many partitions.

use chronik_metadata::encode_batch;
use chronik_metadata::record::{AddPartitions, Change};
use chronik_types::internal_topics::CONSUMER_OFFSETS;
use chronik_types::{BrokerId, ErrorCode};

use crate::Request;
use crate::handlers::{CreatePartitions, CreatePartitionsTopic, CreateTopics};
use crate::new_partitions::CLUSTER_PARTITIONS_MAX;
use crate::testing::{Cluster, id, topic};

#[test]
fn a_failover_takes_few_bytes_for_each_partition() {
    let mut cluster = Cluster::new_cluster_of(3);
    for n in 1..=3 {
        cluster.create(topic(n, &format!("t{n}"), 1_000, 3)).unwrap();
    }
    assert!(cluster.controller.on_broker_crash(cluster.now, BrokerId(2), cluster.now));
    cluster.controller.on_deadline(cluster.now);
    let batch = cluster.controller.next_batch().unwrap();
    cluster.apply(&batch);

    assert!(batch.changes().any(|(it, _)| matches!(it, Change::PartitionChanges(_))));
    assert!(encode_batch(&batch).len() < 3 * 3_000);
    for (_, _, partition) in cluster.committed.partitions() {
        assert!(partition.isr.len() == 2 && !partition.isr.contains(&BrokerId(2)));
        assert!(partition.isr.contains(&partition.leader));
    }
}

#[test]
fn only_internal_topics_exceed_the_limit_of_partitions() {
    let mut cluster = Cluster::of(1);
    cluster.create(topic(1, "large", 1, 1)).unwrap();
    let mut image = cluster.committed.clone();
    let added = AddPartitions {
        topic_id: id(1).into(),
        first_partition: 1,
        replication_factor: 1,
        replicas: vec![1; CLUSTER_PARTITIONS_MAX - 2],
        ..Default::default()
    };
    image.replay(&Change::AddPartitions(added).into()).unwrap();
    cluster.controller.activate(cluster.now, 9, image);
    let mut is_refused = |request| {
        let text = format!("{:?}", cluster.handle(request).response);
        text.contains(&format!("{:?}", ErrorCode::PolicyViolation))
    };
    let create = |n, name, count| {
        let topics = vec![topic(n, name, count, 1)];
        Request::CreateTopics(CreateTopics { topics, ..Default::default() })
    };
    assert!(is_refused(create(2, "last", 2)));
    assert!(!is_refused(create(2, "last", 1)));
    let topics = vec![CreatePartitionsTopic { name: "last".into(), count: 2, assignments: None }];
    let extend = CreatePartitions { topics, validate_only: false, client: None };
    assert!(is_refused(Request::CreatePartitions(extend)));
    assert!(!is_refused(create(3, CONSUMER_OFFSETS, 50)));
    assert_eq!(cluster.controller.speculative().partition_count(), CLUSTER_PARTITIONS_MAX + 50);
}
