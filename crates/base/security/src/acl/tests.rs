//! The index against a simple model, and the rules of Kafka.

pub(crate) mod teams;

use std::net::IpAddr;

use proptest::prelude::*;

use super::*;
use crate::Principal;

fn acl(text: &str) -> Acl {
    let [permission, principal, host, operation, pattern, resource] =
        text.split(' ').collect::<Vec<_>>().try_into().unwrap();
    Acl {
        resource_type: ResourceType::Topic,
        pattern_type: if pattern == "prefix" {
            PatternType::Prefixed
        } else {
            PatternType::Literal
        },
        resource: resource.into(),
        principal: principal.into(),
        host: host.into(),
        operation: *Operation::ALL_VALUES
            .iter()
            .find(|known| format!("{known:?}") == operation)
            .unwrap(),
        permission: if permission == "deny" { Permission::Deny } else { Permission::Allow },
    }
}

fn index(acls: &[&str]) -> AclIndex {
    let mut index = AclIndex::default();
    for text in acls {
        assert!(index.insert(&acl(text)), "{text}");
    }
    index
}

fn allows(index: &AclIndex, user: &str, host: &str, operation: Operation, topic: &str) -> bool {
    let action = Action { operation, resource_type: ResourceType::Topic, resource: topic };
    let principal = Principal::authenticated(user).unwrap();
    index.allows(&principal, host.parse().unwrap(), action, false)
}

#[test]
pub(crate) fn a_deny_entry_has_precedence_over_all_allow_entries() {
    let index = index(&[
        "allow User:alice * All literal *",
        "deny User:* * Write prefix secret-",
        "deny User:alice 10.0.0.1 Read literal t",
    ]);
    assert!(allows(&index, "alice", "10.0.0.2", Operation::Read, "t"));
    assert!(!allows(&index, "alice", "10.0.0.1", Operation::Read, "t"));
    assert!(!allows(&index, "alice", "::ffff:10.0.0.1", Operation::Read, "t"), "a mapped address");
    assert!(allows(&index, "alice", "10.0.0.1", Operation::Describe, "t"), "DENY includes nothing");
    assert!(!allows(&index, "alice", "10.0.0.2", Operation::Write, "secret-a"));
    assert!(!allows(&index, "bob", "10.0.0.2", Operation::Read, "t"));
}

#[test]
fn entries_apply_to_ranges_of_addresses() {
    let mut index = index(&[
        "allow User:a 10.0.0.0/8 Read literal t",
        "allow User:a 2001:db8::/32 Read literal t",
        "deny User:* 10.1.0.0/16 All literal *",
        // Stored by a release that did not check hosts.
        "deny User:a 10.0.0.0/33 Read literal t",
        "allow User:a localhost Read literal t",
    ]);
    let allowed = |index: &AclIndex, host| allows(index, "a", host, Operation::Read, "t");
    assert!(["10.0.0.1", "::ffff:10.2.0.1", "2001:db8::1"].iter().all(|h| allowed(&index, h)));
    assert!(!["10.1.0.1", "::ffff:10.1.0.1", "127.0.0.1"].iter().any(|h| allowed(&index, h)));
    assert!(!index.remove(&acl("deny User:* 10.1.0.1/16 All literal *")), "another spelling");
    assert!(index.remove(&acl("deny User:* 10.1.0.0/16 All literal *")));
    assert!(index.remove(&acl("deny User:a 10.0.0.0/33 Read literal t")));
    assert!(allowed(&index, "10.1.0.1"));
}

#[test]
fn the_right_to_use_a_resource_includes_the_right_to_describe_it() {
    for (granted, included) in [
        (Operation::Read, Operation::Describe),
        (Operation::Write, Operation::Describe),
        (Operation::Delete, Operation::Describe),
        (Operation::Alter, Operation::Describe),
        (Operation::AlterConfigs, Operation::DescribeConfigs),
    ] {
        let index = index(&[&format!("allow User:a * {granted:?} literal t")]);
        assert!(allows(&index, "a", "::1", included, "t"), "{granted:?}");
        assert!(!allows(&index, "a", "::1", Operation::Create, "t"), "{granted:?}");
    }
}

#[test]
pub(crate) fn a_prefix_is_not_a_wildcard() {
    let index = index(&["allow User:a * Read prefix *", "allow User:a * Read prefix ab"]);
    assert!(!allows(&index, "a", "::1", Operation::Read, "x"));
    assert!(allows(&index, "a", "::1", Operation::Read, "*x"));
    assert!(
        allows(&index, "a", "::1", Operation::Read, "ab")
            && allows(&index, "a", "::1", Operation::Read, "abc")
    );
    assert!(!allows(&index, "a", "::1", Operation::Read, "a"));
}

#[test]
pub(crate) fn a_resource_is_covered_by_the_entries_of_any_principal() {
    let index = index(&["allow User:bob * Read literal t", "deny User:x * Read prefix p"]);
    let open = |topic| {
        let action = Action {
            operation: Operation::Read,
            resource_type: ResourceType::Topic,
            resource: topic,
        };
        let alice = Principal::authenticated("alice").unwrap();
        index.allows(&alice, "::1".parse().unwrap(), action, true)
    };
    assert!(open("other") && !open("t") && !open("pp"));
}

#[test]
pub(crate) fn a_removed_entry_leaves_the_others() {
    let removed = "deny User:a 10.0.0.1 Write literal t";
    let mut index = index(&["allow User:a * Read literal t", removed]);
    assert!(index.remove(&acl(removed)));
    assert!(allows(&index, "a", "::1", Operation::Read, "t"));
}

#[test]
fn a_right_for_any_resource_must_not_be_covered_by_a_deny_entry() {
    let any = |acls: &[&str]| {
        let alice = Principal::authenticated("alice").unwrap();
        let (host, topic) = ("::1".parse().unwrap(), ResourceType::Topic);
        index(acls).allows_any(&alice, host, Operation::Write, topic)
    };
    assert!(any(&["allow User:alice * Write prefix a"]));
    assert!(any(&["allow User:* * All literal t", "deny User:alice * Write literal u"]));
    assert!(!any(&["allow User:alice * Write literal t", "deny User:* * Write prefix t"]));
    assert!(!any(&["allow User:alice * Read literal t"]));
}

#[test]
fn filters_select_entries() {
    let entry = acl("allow User:a * Read prefix ab");
    let filter = |pattern, resource: &str| AclFilter {
        pattern,
        resource: Some(resource.to_owned()),
        ..AclFilter::default()
    };
    assert!(AclFilter::default().matches(&entry));
    assert!(filter(PatternFilter::Match, "abc").matches(&entry));
    assert!(!filter(PatternFilter::Any, "abc").matches(&entry));
    assert!(filter(PatternFilter::Any, "ab").matches(&entry));
    assert!(!filter(PatternFilter::Exact(PatternType::Literal), "ab").matches(&entry));
    assert!(filter(PatternFilter::Match, "x").matches(&acl("allow User:a * Read literal *")));
}

fn any_acl() -> impl Strategy<Value = Acl> {
    let operation = prop::sample::select(Operation::ALL_VALUES.to_vec());
    let host = prop::sample::select(vec!["*", "10.0.0.1", "10.0.0.2", "::ffff:10.0.0.1", "name"]);
    let principal = prop::sample::select(vec!["User:*", "User:a", "User:b", "Group:a"]);
    (principal, host, operation, "[abé*]{0,3}", any::<bool>(), any::<bool>()).prop_map(
        |(principal, host, operation, resource, prefixed, deny)| Acl {
            resource_type: ResourceType::Topic,
            pattern_type: if prefixed { PatternType::Prefixed } else { PatternType::Literal },
            resource: resource.into(),
            principal: principal.into(),
            host: host.into(),
            operation,
            permission: if deny { Permission::Deny } else { Permission::Allow },
        },
    )
}

/// The decision, from a list of entries.
fn model(acls: &[Acl], principal: &str, host: IpAddr, action: Action<'_>, open: bool) -> bool {
    let covers = |acl: &&Acl| match acl.pattern_type {
        PatternType::Literal => *acl.resource == *action.resource || &*acl.resource == "*",
        PatternType::Prefixed => action.resource.starts_with(&*acl.resource),
    };
    let is_mine = |acl: &&Acl| {
        let host_matches = &*acl.host == "*"
            || acl.host.parse::<IpAddr>().is_ok_and(|known| known.to_canonical() == host);
        host_matches && (&*acl.principal == "User:*" || *acl.principal == *principal)
    };
    let has = |permission, includes_describe: bool| {
        acls.iter().filter(covers).filter(is_mine).any(|acl| {
            let implied = match action.operation {
                Operation::Describe => {
                    [Operation::Read, Operation::Write, Operation::Delete, Operation::Alter]
                        .contains(&acl.operation)
                }
                Operation::DescribeConfigs => acl.operation == Operation::AlterConfigs,
                _ => false,
            };
            let same = [Operation::All, action.operation].contains(&acl.operation);
            acl.permission == permission && (same || (includes_describe && implied))
        })
    };
    let covered = acls.iter().any(|acl| covers(&acl));
    !has(Permission::Deny, false) && (has(Permission::Allow, true) || (open && !covered))
}

proptest! {
    #[test]
    fn the_index_decides_as_the_model(
        acls in prop::collection::vec(any_acl(), 0..12),
        removed in prop::collection::vec(any::<prop::sample::Index>(), 0..4),
        topic in "[abé*]{1,4}",
        operation in prop::sample::select(Operation::ALL_VALUES.to_vec()),
        open: bool,
    ) {
        let (mut index, mut list) = (AclIndex::default(), Vec::new());
        for acl in acls {
            let is_new = !list.contains(&acl);
            prop_assert_eq!(index.insert(&acl), is_new);
            if is_new {
                list.push(acl);
            }
        }
        for position in removed {
            if !list.is_empty() {
                let acl = list.remove(position.index(list.len()));
                prop_assert!(index.remove(&acl) && !index.remove(&acl));
            }
        }
        let mut found: Vec<_> = index.iter().collect();
        found.sort();
        let mut sorted = list.clone();
        sorted.sort();
        prop_assert_eq!(found, sorted);
        let mut rebuilt = AclIndex::default();
        list.iter().rev().for_each(|acl| assert!(rebuilt.insert(acl)));
        prop_assert_eq!(rebuilt.fingerprint(), index.fingerprint());
        if rebuilt.insert(&acl("allow User:new * Read literal t")) {
            prop_assert_ne!(rebuilt.fingerprint(), index.fingerprint());
        }
        let action = Action { operation, resource_type: ResourceType::Topic, resource: &topic };
        for user in ["a", "b", "c"] {
            let principal = Principal::authenticated(user).unwrap();
            for host in ["10.0.0.1", "10.0.0.3"] {
                let host = host.parse().unwrap();
                let expected = model(&list, &format!("User:{user}"), host, action, open);
                prop_assert_eq!(index.allows(&principal, host, action, open), expected);
                let deciding = explain(&list, &Roles::default(), &principal, host, action);
                let allowed = deciding.map(|found| found.entry.permission == Permission::Allow);
                let without = expected && !index.allows(&principal, host, action, false);
                prop_assert_eq!(allowed.unwrap_or(without), expected);
            }
        }
    }
}
