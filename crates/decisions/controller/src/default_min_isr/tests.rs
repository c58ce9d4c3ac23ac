use chronik_types::{ErrorCode, TopicPartition};

use super::*;
use crate::features::{CURRENT_LEVEL, PREVIOUS_LEVEL, RECORD_VERSION, initial_features};
use crate::partition_change::TopicRules;
use crate::testing::Cluster;
use crate::{
    ApiError, ConfigChange, FeatureUpdate, IncrementalAlterConfigs, Request, ResourceName,
    Response, UpdateFeatures,
};

const ONE: &[(&str, &str)] = &[(MinIsr::KEY, "1")];
const TWO: &[(&str, &str)] = &[(MinIsr::KEY, "2")];
const THREE: &[(&str, &str)] = &[(MinIsr::KEY, "3")];
const SILENT: &[(&str, &str)] = &[];

/// The brokers 1, 2 and 3 report these files.
fn report(cluster: &mut Cluster, files: [&[(&str, &str)]; 3]) -> Option<usize> {
    (1..).zip(files).for_each(|(broker, file)| cluster.report_file(broker, file));
    stored(&cluster.committed)
}

fn minimum(cluster: &Cluster, partition: TopicPartition) -> usize {
    let topic = cluster.committed.topic(partition.topic_id).unwrap();
    let rules = TopicRules::of(cluster.controller.options(), &cluster.committed, topic);
    rules.min_isr(cluster.partition(partition))
}

fn of_previous_release() -> Cluster {
    let mut features = initial_features();
    features.retain(|(name, _)| name != RECORD_VERSION);
    features.push((RECORD_VERSION.to_owned(), PREVIOUS_LEVEL));

    let mut cluster = Cluster::with_features(&[], features);
    (1..=3).for_each(|broker| cluster.start(broker, None));
    cluster
}

fn set_level(cluster: &mut Cluster, level: i16) {
    let upgrade_type = if level == CURRENT_LEVEL { 1 } else { 2 };
    let updates = vec![FeatureUpdate { name: RECORD_VERSION.to_owned(), level, upgrade_type }];
    let request = Request::UpdateFeatures(UpdateFeatures { updates, validate_only: false });
    assert_eq!(cluster.commit_request(request), Response::UpdateFeatures(Ok(())));
}

fn remove(cluster: &mut Cluster) -> Result<(), ApiError> {
    let resource = ResourceName { resource_type: 4, name: String::new() };
    let change = ConfigChange { name: MinIsr::KEY.to_owned(), operation: 1, value: None };
    let resources = vec![(resource, vec![change])];
    let request = IncrementalAlterConfigs { resources, validate_only: false };
    match cluster.commit_request(Request::IncrementalAlterConfigs(request)) {
        Response::IncrementalAlterConfigs(mut results) => results.remove(0).result,
        other => panic!("{other:?}"),
    }
}

#[test]
fn a_new_cluster_stores_no_value_and_needs_two_of_three_replicas() {
    let mut cluster = Cluster::new_cluster_of(3);
    assert_eq!(report(&mut cluster, [SILENT; 3]), None);

    let pair = cluster.create_on(1, &[1, 2]);
    let triple = cluster.create_on(2, &[1, 2, 3]);
    assert_eq!([minimum(&cluster, pair), minimum(&cluster, triple)], [1, 2]);

    // The leader alone acknowledges nothing, so the follower that left last stays complete.
    cluster.fence(3);
    cluster.fence(2);
    assert_eq!(cluster.partition(triple).elr(), crate::testing::brokers(&[2]));
    assert_eq!(cluster.partition(pair).elr(), []);
}

#[test]
fn the_highest_value_of_the_files_applies_until_no_file_states_it() {
    let mut cluster = Cluster::new_cluster_of(3);
    assert_eq!(report(&mut cluster, [TWO, SILENT, SILENT]), Some(2));
    assert_eq!(report(&mut cluster, [TWO, THREE, ONE]), Some(3));
    assert_eq!(report(&mut cluster, [TWO; 3]), Some(2));
    assert_eq!(report(&mut cluster, [SILENT; 3]), None);
}

#[test]
fn only_all_brokers_together_introduce_a_value_of_one() {
    let mut cluster = Cluster::new_cluster_of(3);
    assert_eq!(report(&mut cluster, [SILENT, SILENT, ONE]), None);
    assert_eq!(report(&mut cluster, [ONE; 3]), Some(1));
    assert_eq!(report(&mut cluster, [SILENT, SILENT, ONE]), Some(1));
}

#[test]
fn a_new_controller_lowers_nothing_before_all_brokers_have_reported() {
    let mut cluster = Cluster::new_cluster_of(3);
    assert_eq!(report(&mut cluster, [TWO, SILENT, THREE]), Some(3));

    cluster.fail_over();
    cluster.report_file(1, TWO);
    cluster.report_file(2, SILENT);
    assert_eq!(stored(&cluster.committed), Some(3));

    cluster.report_file(3, SILENT);
    assert_eq!(stored(&cluster.committed), Some(2));
}

#[test]
fn the_file_of_a_separate_controller_applies() {
    let mut cluster = Cluster::new_cluster(&[("process.roles", "controller"), (MinIsr::KEY, "1")]);
    cluster.report_file(1, SILENT);
    assert_eq!(stored(&cluster.committed), Some(1));
}

#[test]
fn the_value_of_an_operator_stays_even_if_it_equals_that_of_the_files() {
    let mut cluster = Cluster::new_cluster_of(3);
    assert_eq!(report(&mut cluster, [TWO; 3]), Some(2));
    assert_eq!(remove(&mut cluster).unwrap_err().code, ErrorCode::InvalidConfig);

    cluster.configure_broker("", MinIsr::KEY, "2");
    assert_eq!(report(&mut cluster, [SILENT; 3]), Some(2));
    assert_eq!(report(&mut cluster, [THREE; 3]), Some(2));

    remove(&mut cluster).unwrap();
    assert_eq!(stored(&cluster.committed), Some(3));
}

#[test]
fn the_end_of_the_upgrade_removes_the_stored_one_unless_a_file_states_it() {
    for (files, expected) in
        [([SILENT; 3], None), ([SILENT, ONE, SILENT], Some(1)), ([TWO; 3], Some(2))]
    {
        let mut cluster = of_previous_release();
        assert_eq!(report(&mut cluster, files), Some(1));
        assert_eq!(cluster.committed.applied_defaults().count(), 0);

        set_level(&mut cluster, CURRENT_LEVEL);
        assert_eq!(report(&mut cluster, files), expected);
    }
}

#[test]
fn the_end_of_the_upgrade_keeps_a_higher_value() {
    let mut cluster = of_previous_release();
    cluster.configure_broker("", MinIsr::KEY, "2");
    set_level(&mut cluster, CURRENT_LEVEL);
    assert_eq!(report(&mut cluster, [SILENT; 3]), Some(2));
}

#[test]
fn the_stored_one_stays_while_its_removal_would_stop_writes() {
    let mut cluster = of_previous_release();
    let partition = cluster.create_on(1, &[1, 2, 3]);
    cluster.propose_isr(partition, &[1]).unwrap();

    set_level(&mut cluster, CURRENT_LEVEL);
    assert_eq!(report(&mut cluster, [TWO; 3]), Some(1));
    assert_eq!(report(&mut cluster, [SILENT; 3]), Some(1));

    cluster.join(partition, 2);
    assert_eq!(report(&mut cluster, [SILENT; 3]), None);
    assert_eq!(minimum(&cluster, partition), 2);
}

#[test]
fn a_lower_level_has_a_stored_value_and_no_newer_record() {
    for (files, expected) in [([SILENT; 3], 1), ([TWO; 3], 2)] {
        let mut cluster = Cluster::new_cluster_of(3);
        report(&mut cluster, files);

        set_level(&mut cluster, PREVIOUS_LEVEL);
        assert_eq!(stored(&cluster.committed), Some(expected));
        assert_eq!(cluster.committed.applied_defaults().count(), 0);
    }
}

#[test]
fn eligible_replicas_end_only_where_the_leader_meets_the_new_minimum() {
    let mut cluster = Cluster::new_cluster_of(3);
    let partition = cluster.create_on(1, &[1, 2, 3]);
    cluster.propose_isr(partition, &[1]).unwrap();

    report(&mut cluster, [THREE; 3]);
    assert_eq!(cluster.partition(partition).elr().len(), 2);

    report(&mut cluster, [ONE; 3]);
    assert_eq!(cluster.partition(partition).elr(), []);
}
