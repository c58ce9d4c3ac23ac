//! Tests of the migration, on clusters with the level of an earlier release.

use std::sync::Arc;

use chronik_security::acl::{Operation, PatternType, ResourceType};
use chronik_types::BrokerId;

use super::*;
use crate::testing::{Cluster, map};
use crate::{CURRENT_LEVEL, CreateAcls, Request};

const STOPPED: (&str, &str) = (STOPPED_KEY, VERSION);

fn at_level(level: i16, file: &[(&str, &str)]) -> Cluster {
    Cluster::with_features(file, vec![(RECORD_VERSION.to_owned(), level)])
}

fn check(cluster: &Cluster, members: usize, file: &[(&str, &str)]) -> Result<(), MigrationRefusal> {
    let options = Options::new(BrokerId(1), Arc::new(map(file)));
    check_migration(&options, &cluster.committed, members)
}

fn level_after_migration(mut cluster: Cluster, members: usize) -> Option<i16> {
    let _ = cluster.controller.migrate(members);
    cluster.commit();
    cluster.committed.feature(RECORD_VERSION)
}

#[test]
fn each_earlier_level_is_raised_to_that_of_the_previous_release() {
    for level in 0..PREVIOUS_LEVEL {
        assert_eq!(level_after_migration(at_level(level, &[]), 1), Some(PREVIOUS_LEVEL));
        assert_eq!(level_after_migration(at_level(level, &[STOPPED]), 3), Some(PREVIOUS_LEVEL));
    }
    for level in [PREVIOUS_LEVEL, CURRENT_LEVEL] {
        assert_eq!(level_after_migration(at_level(level, &[]), 3), Some(level));
    }
}

#[test]
fn several_nodes_need_the_statement_for_this_version() {
    let cluster = at_level(12, &[]);
    let refused = Err(MigrationRefusal::NotStopped { level: 12 });
    assert_eq!(check(&cluster, 2, &[]), refused);
    let other = MigrationRefusal::OtherVersion { stated: PREVIOUS_VERSION.to_owned() };
    assert_eq!(check(&cluster, 2, &[(STOPPED_KEY, PREVIOUS_VERSION)]), Err(other));
    assert_eq!(check(&cluster, 1, &[("controller.quorum.voters", "1@a:1,2@b:1")]), refused);
    assert_eq!(check(&cluster, 2, &[STOPPED]), Ok(()));
    assert_eq!(level_after_migration(cluster, 2), Some(12));

    // Level 0 is not stored, so the brokers of this release can register.
    let mut with_brokers = at_level(0, &[]);
    (1..=2).for_each(|broker| with_brokers.start(broker, None));
    assert_eq!(check(&with_brokers, 1, &[]), Err(MigrationRefusal::NotStopped { level: 0 }));
}

#[test]
fn a_new_cluster_needs_no_statement() {
    let options = Options::new(BrokerId(1), Arc::default());
    assert_eq!(check_migration(&options, &MetadataImage::default(), 3), Ok(()));
}

#[test]
fn entries_that_begin_to_grant_are_named_and_need_consent() {
    let acl = |principal: &str, host: &str, permission| Acl {
        resource_type: ResourceType::Topic,
        pattern_type: PatternType::Literal,
        resource: "pay".into(),
        principal: principal.into(),
        host: host.into(),
        operation: Operation::Read,
        permission,
    };
    let acls = vec![
        acl("Group:devs", "*", Permission::Allow),
        acl("Role:ops", "*", Permission::Allow),
        acl("User:ann", "10.0.0.0/8", Permission::Allow),
        acl("User:bob", "10.0.0.1", Permission::Allow),
        acl("Group:guests", "*", Permission::Deny),
    ];

    for (level, expected) in [(3, 3), (4, 2), (10, 2), (11, 0)] {
        let mut cluster = at_level(level, &[]);
        cluster.commit_request(Request::CreateAcls(CreateAcls { acls: acls.clone() }));
        assert_eq!(check(&cluster, 1, &[(ACCEPT_ACLS_KEY, "true")]), Ok(()));

        let count = match check(&cluster, 1, &[STOPPED]) {
            Err(MigrationRefusal::NewGrants { count, named }) => {
                assert!(named.contains(r#"Group:devs from * may Read the Topic "pay""#), "{named}");
                count
            }
            other => other.map(|()| 0).unwrap(),
        };
        assert_eq!(count, expected, "level {level}");
    }
}

#[test]
fn the_stored_values_of_a_removed_key_are_dropped() {
    let [key] = REMOVED_KEYS;
    let resources = [ConfigResource::DefaultBroker, ConfigResource::Broker(BrokerId(1))];
    let mut update = MetadataUpdate::new(at_level(PREVIOUS_LEVEL, &[]).committed);
    for resource in &resources {
        update.push(config_record(resource, key, Some(&"header".to_owned())));
        update.push(config_record(resource, "log.retention.ms", Some(&"5".to_owned())));
    }

    migrate(&Options::new(BrokerId(1), Arc::default()), &mut update);
    for resource in &resources {
        let configs = update.image().configs(resource);
        assert_eq!(Vec::from_iter(configs.keys()), ["log.retention.ms"]);
    }
}
