use super::*;
use crate::request::{Request, Response};
use crate::testing::{Cluster, brokers, topic};

fn grow(cluster: &mut Cluster, topics: Vec<CreatePartitionsTopic>) -> Vec<(String, String)> {
    let request = CreatePartitions { topics, validate_only: false, client: None };
    let Response::CreatePartitions(results) =
        cluster.commit_request(Request::CreatePartitions(request))
    else {
        panic!()
    };
    let text =
        |result: Result<(), ApiError>| result.map_or_else(|e| e.to_string(), |()| "ok".into());
    results.into_iter().map(|(name, result)| (name, text(result))).collect()
}

#[test]
fn partitions_are_added_or_rejected_with_kafkas_errors() {
    let mut cluster = Cluster::of(2);
    cluster.create(topic(1, "t", 2, 1)).unwrap();
    let to = |name: &str, count, assignments: Option<Vec<Vec<i32>>>| CreatePartitionsTopic {
        name: name.to_owned(),
        count,
        assignments: assignments.map(|all| all.iter().map(|ids| brokers(ids)).collect()),
    };
    let cases = [
        (to("t", 2, None), "INVALID_PARTITIONS: Topic already has 2 partition(s)."),
        (
            to("t", 1, None),
            "INVALID_PARTITIONS: The topic t currently has 2 partition(s); 1 would not be an increase.",
        ),
        (
            to("t", -5, None),
            "INVALID_PARTITIONS: The topic t currently has 2 partition(s); -5 would not be an increase.",
        ),
        (to("none", 3, None), "UNKNOWN_TOPIC_OR_PARTITION"),
        (
            to("t", 4, Some(vec![vec![1]])),
            "INVALID_REPLICA_ASSIGNMENT: Attempted to add 2 additional partition(s), but only 1 assignment(s) were specified.",
        ),
        (
            to("t", 3, Some(vec![vec![1, 2]])),
            "INVALID_REPLICA_ASSIGNMENT: The manual partition assignment includes a partition with 2 replica(s), but this is not consistent with previous partitions, which have 1 replica(s).",
        ),
        (
            to("t", i32::MAX, None),
            "POLICY_VIOLATION: Excessively large number of partitions per request.",
        ),
        (to("t", 4, Some(vec![vec![2], vec![1]])), "ok"),
        (to("t", 40, None), "ok"),
    ];
    for (topic, expected) in cases {
        assert_eq!(grow(&mut cluster, vec![topic])[0].1, expected);
    }
    let partitions = &cluster.committed.topic_named("t").unwrap().partitions;
    assert_eq!(partitions.len(), 40);
    assert_eq!(partitions.get(2).unwrap().leader.0, 2);
    let twice = grow(&mut cluster, vec![to("t", 41, None), to("t", 42, None)]);
    assert_eq!(twice.len(), 1);
    assert!(twice[0].1.starts_with("INVALID_REQUEST"));
}

#[test]
fn the_partition_count_of_internal_topics_cannot_be_changed() {
    for (name, key) in [
        ("__consumer_offsets", "offsets.topic.num.partitions"),
        ("__transaction_state", "transaction.state.log.num.partitions"),
        ("__share_group_state", "share.coordinator.state.topic.num.partitions"),
    ] {
        let mut cluster = Cluster::of(1);
        cluster.create(topic(1, name, 2, 1)).unwrap();
        let more = CreatePartitionsTopic { name: name.to_owned(), count: 3, assignments: None };
        let message = format!(
            "INVALID_TOPIC_EXCEPTION: The number of partitions of the internal topic {name} cannot \
             be changed; set {key} before the topic is created."
        );
        assert_eq!(grow(&mut cluster, vec![more]), [(name.to_owned(), message)]);
        assert_eq!(cluster.committed.topic_named(name).unwrap().partitions.len(), 2);
    }
}

#[test]
fn the_directory_name_of_each_partition_fits_a_filesystem() {
    let mut cluster = Cluster::of(1);
    let name = "n".repeat(249);
    cluster.create(topic(1, &name, 2, 1)).unwrap();
    let more = CreatePartitionsTopic { name, count: 100_001, assignments: None };
    let results = grow(&mut cluster, vec![more]);
    assert!(results[0].1.contains("too long for 100001 partitions"), "{}", results[0].1);
}
