use chronik_types::ErrorCode::{
    InvalidConfig, InvalidPartitions, InvalidReplicaAssignment, InvalidReplicationFactor,
    InvalidRequest, InvalidTopicException, PolicyViolation, TopicAlreadyExists,
};

use super::*;
use crate::request::{Request, Response};
use crate::testing::{Cluster, brokers, error_of, id, topic};

fn with_configs(n: u8, configs: &[(&str, Option<&str>)]) -> CreatableTopic {
    let configs = configs.iter().map(|(k, v)| ((*k).to_owned(), v.map(str::to_owned))).collect();
    CreatableTopic { configs, ..topic(n, &format!("t{n}"), 1, 1) }
}

fn on(n: u8, assignments: &[(i32, &[i32])]) -> CreatableTopic {
    let assignments = assignments
        .iter()
        .map(|(partition, ids)| ReplicaAssignment { partition: *partition, brokers: brokers(ids) })
        .collect();
    CreatableTopic { assignments, ..topic(n, &format!("t{n}"), -1, -1) }
}

#[test]
fn partition_count_and_replication_factor_have_defaults() {
    let mut cluster =
        Cluster::with(3, &[("num.partitions", "4"), ("default.replication.factor", "2")]);
    let created = cluster.create(topic(1, "asked", 6, 3)).unwrap();
    assert_eq!((created.num_partitions, created.replication_factor), (6, 3));
    let created = cluster.create(topic(2, "defaults", -1, -1)).unwrap();
    assert_eq!((created.num_partitions, created.replication_factor), (4, 2));
    assert_eq!(created.topic_id, id(2));
    assert_eq!(cluster.committed.partition_count(), 10);
}

#[test]
fn the_response_has_every_topic_key_with_its_source() {
    let mut cluster = Cluster::with(1, &[("log.retention.hours", "1")]);
    let created = cluster.create(with_configs(1, &[("cleanup.policy", Some("compact"))])).unwrap();
    assert!(created.configs.is_sorted_by_key(|config| &config.name));
    assert_eq!(created.configs.len(), chronik_config_keys::topic_keys().count());
    let find = |name| {
        let config = created.configs.iter().find(|config| config.name == name).unwrap();
        (config.value.as_deref().unwrap().to_owned(), config.source)
    };
    assert_eq!(find("cleanup.policy"), ("compact".to_owned(), 1));
    assert_eq!(find("retention.ms"), ("3600000".to_owned(), 4));
    assert_eq!(find("segment.bytes"), ("1073741824".to_owned(), 5));
}

#[test]
fn the_response_has_the_current_effective_configuration() {
    let mut cluster = Cluster::of(1);
    let mut n = 0;
    let mut retention = |cluster: &mut Cluster, own: &[(&str, Option<&str>)]| {
        n += 1;
        let created = cluster.create(with_configs(n, own)).unwrap();
        let config = created.configs.iter().find(|config| config.name == "retention.ms").unwrap();
        (config.value.as_deref().unwrap().to_owned(), config.source)
    };
    let of = |value: &str, source| (value.to_owned(), source);
    assert_eq!(retention(&mut cluster, &[]), of("604800000", 5));
    cluster.configure_broker("", "log.retention.ms", "7");
    assert_eq!(retention(&mut cluster, &[]), of("7", 3));
    cluster.configure_broker("1", "log.retention.ms", "6");
    assert_eq!(retention(&mut cluster, &[]), of("6", 2));
    assert_eq!(retention(&mut cluster, &[("retention.ms", Some("5"))]), of("5", 1));
    assert_eq!(retention(&mut cluster, &[("retention.ms", Some("4"))]), of("4", 1));
    assert_eq!(retention(&mut cluster, &[]), of("6", 2));
    cluster.configure_broker("1", "log.retention.ms", "8");
    assert_eq!(retention(&mut cluster, &[]), of("8", 2));
}

#[test]
fn topic_values_are_validated_against_current_broker_values() {
    let mut cluster = Cluster::of(1);
    let lag = [("max.compaction.lag.ms", Some("50"))];
    cluster.create(with_configs(1, &lag)).unwrap();
    cluster.configure_broker("", "log.cleaner.min.compaction.lag.ms", "100");
    let (code, _) = error_of(cluster.create(with_configs(2, &lag)));
    assert_eq!(code, InvalidConfig);
    cluster.configure_broker("", "log.cleaner.min.compaction.lag.ms", "40");
    cluster.create(with_configs(2, &lag)).unwrap();
}

#[test]
fn invalid_topics_are_rejected_with_kafkas_errors() {
    let mut cluster = Cluster::of(2);
    cluster.create(topic(9, "a.b", 1, 1)).unwrap();
    let manual_factor = CreatableTopic { replication_factor: 1, ..on(1, &[(0, &[1])]) };
    let manual_count = CreatableTopic { num_partitions: 1, ..on(1, &[(0, &[1])]) };
    let cases = [
        (topic(1, "a.b", 1, 1), TopicAlreadyExists, "Topic 'a.b' already exists."),
        (
            topic(1, "a_b", 1, 1),
            InvalidTopicException,
            "Topic 'a_b' collides with existing topic: a.b",
        ),
        (
            topic(1, "", 1, 1),
            InvalidTopicException,
            "Topic name is invalid: the empty string is not allowed",
        ),
        (
            topic(1, "x/y", 1, 1),
            InvalidTopicException,
            "Topic name is invalid: 'x/y' contains one or more characters other than ASCII alphanumerics, '.', '_' and '-'",
        ),
        (
            topic(1, "__cluster_metadata", 1, 1),
            InvalidRequest,
            "Creation of internal topic __cluster_metadata is prohibited.",
        ),
        (
            topic(1, "t", 0, 1),
            InvalidPartitions,
            "Number of partitions was set to an invalid non-positive value.",
        ),
        (
            topic(1, "t", -2, 1),
            InvalidPartitions,
            "Number of partitions was set to an invalid non-positive value.",
        ),
        (
            topic(1, "t", 1, 0),
            InvalidReplicationFactor,
            "Replication factor must be larger than 0, or -1 to use the default value.",
        ),
        (
            topic(1, "t", 1, -2),
            InvalidReplicationFactor,
            "Replication factor must be larger than 0, or -1 to use the default value.",
        ),
        (
            topic(1, "t", 1, 3),
            InvalidReplicationFactor,
            "Unable to replicate the partition 3 time(s): The target replication factor of 3 cannot be reached because only 2 broker(s) are registered.",
        ),
        (
            manual_factor,
            InvalidRequest,
            "A manual partition assignment was specified, but replication factor was not set to -1.",
        ),
        (
            manual_count,
            InvalidRequest,
            "A manual partition assignment was specified, but numPartitions was not set to -1.",
        ),
        (
            on(1, &[(0, &[1]), (0, &[2])]),
            InvalidReplicaAssignment,
            "Found multiple manual partition assignments for partition 0",
        ),
        (
            on(1, &[(0, &[1]), (2, &[2])]),
            InvalidReplicaAssignment,
            "partitions should be a consecutive 0-based integer sequence",
        ),
        (
            on(1, &[(0, &[])]),
            InvalidReplicaAssignment,
            "The manual partition assignment includes an empty replica list.",
        ),
        (
            on(1, &[(0, &[7])]),
            InvalidReplicaAssignment,
            "The manual partition assignment includes broker 7, but no such broker is registered.",
        ),
        (
            on(1, &[(0, &[1, 1])]),
            InvalidReplicaAssignment,
            "The manual partition assignment includes the broker 1 more than once.",
        ),
        (
            on(1, &[(0, &[1, 2]), (1, &[1])]),
            InvalidReplicaAssignment,
            "The manual partition assignment includes a partition with 1 replica(s), but this is not consistent with previous partitions, which have 2 replica(s).",
        ),
        (
            with_configs(1, &[("retention.ms", None), ("x", None)]),
            InvalidConfig,
            "Null value not supported for topic configs: retention.ms,x",
        ),
        (with_configs(1, &[("nope", Some("1"))]), InvalidConfig, "Unknown topic config name: nope"),
        (
            with_configs(1, &[("retention.ms", Some("x"))]),
            InvalidConfig,
            "Invalid value x for configuration retention.ms: Not a number of type LONG",
        ),
    ];
    let before = cluster.committed.hash();
    for (topic, code, message) in cases {
        assert_eq!(error_of(cluster.create(topic)), (code, message.to_owned()));
    }
    assert_eq!(cluster.committed.hash(), before);
}

#[test]
fn a_partition_needs_at_least_one_active_replica() {
    let mut cluster = Cluster::of(2);
    cluster.fence(2);
    let (code, _) = error_of(cluster.create(on(1, &[(0, &[2])])));
    assert_eq!(code, InvalidReplicaAssignment);
    let partition = cluster.create_on(2, &[2, 1]);
    assert_eq!(cluster.leader_state(partition), (1, 0, vec![1]));
}

#[test]
fn duplicate_names_are_rejected_and_other_topics_are_created() {
    let mut cluster = Cluster::of(1);
    let topics = vec![topic(1, "a", 1, 1), topic(2, "b", 1, 1), topic(3, "a", 1, 1)];
    let results = cluster.create_all(topics).unwrap();
    let codes: Vec<_> = results
        .iter()
        .map(|r| (r.name.as_str(), r.result.as_ref().err().map(|error| error.code)))
        .collect();
    assert_eq!(codes, [("a", Some(InvalidRequest)), ("b", None)]);
    assert_eq!(cluster.committed.topic_count(), 1);
}

#[test]
fn a_retry_that_finds_its_own_topic_succeeds_without_a_change() {
    let mut cluster = Cluster::of(1);
    let created = cluster.create(topic(1, "t", 3, 1)).unwrap();
    let before = cluster.committed.hash();
    assert_eq!(cluster.create(topic(1, "t", 3, 1)), Ok(created));
    assert_eq!(cluster.committed.hash(), before);
    assert_eq!(error_of(cluster.create(topic(2, "t", 3, 1))).0, TopicAlreadyExists);
}

#[test]
fn validate_only_creates_no_topic() {
    let mut cluster = Cluster::of(1);
    let topics = vec![topic(1, "t", 3, 1), topic(2, "..", 1, 1)];
    let request = Request::CreateTopics(CreateTopics { topics, validate_only: true, client: None });
    let outcome = cluster.handle(request);
    let Response::CreateTopics(Ok(results)) = outcome.response else { panic!() };
    assert_eq!(results[0].result.as_ref().unwrap().num_partitions, 3);
    assert!(results[1].result.is_err());
    assert_eq!(outcome.release, crate::Release::Now);
    assert!(cluster.controller.next_batch().is_none());
    assert_eq!(cluster.controller.speculative().topic_count(), 0);
}

#[test]
fn too_many_partitions_are_rejected_before_allocation() {
    let mut cluster = Cluster::of(1);
    let topics = vec![topic(1, "a", i32::MAX, 1), topic(2, "b", i32::MAX, 1)];
    assert_eq!(error_of(cluster.create_all(topics)).0, PolicyViolation);
}

#[test]
fn internal_topics_have_the_configuration_that_coordinators_need() {
    let mut cluster = Cluster::of(2);
    let options = cluster.controller.options().clone();
    let offsets = crate::consumer_offsets(&options, &cluster.committed, id(1));
    let created = cluster.create(offsets).unwrap();
    assert_eq!((created.num_partitions, created.replication_factor), (50, 2));
    let transactions = crate::transaction_state(&options, &cluster.committed, id(2));
    assert_eq!(cluster.create(transactions).unwrap().replication_factor, 2);
    let configs = &cluster.committed.topic_named("__transaction_state").unwrap().configs;
    assert_eq!(configs.get("min.insync.replicas").unwrap(), "2");
    assert_eq!(configs.get("cleanup.policy").unwrap(), "compact");
    let caching = CreatableTopic {
        name: "__share_group_state".to_owned(),
        ..with_configs(3, &[("write.caching", Some("true"))])
    };
    assert_eq!(error_of(cluster.create(caching)).0, InvalidConfig);
}

#[test]
fn the_first_node_of_three_creates_no_unreplicated_internal_topic() {
    let voters = [("controller.quorum.voters", "1@a:1,2@b:1,3@c:1")];
    let mut cluster = Cluster::with(1, &voters);
    let options = cluster.controller.options().clone();
    let offsets = crate::consumer_offsets(&options, &cluster.committed, id(1));
    assert_eq!(offsets.replication_factor, 3);
    assert_eq!(cluster.create(offsets).unwrap_err().code, InvalidReplicationFactor);
}

#[test]
fn topic_ids_are_unique_and_not_zero() {
    let mut cluster = Cluster::of(1);
    cluster.create(topic(1, "t", 1, 1)).unwrap();
    assert_eq!(error_of(cluster.create(topic(1, "other", 1, 1))).0, InvalidRequest);
    let zero = CreatableTopic { topic_id: Default::default(), ..topic(2, "zero", 1, 1) };
    assert_eq!(error_of(cluster.create(zero)).0, InvalidRequest);
}
