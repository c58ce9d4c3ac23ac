//! Tests of the rights that a cutover makes local.

mod cleanups;

use proptest::prelude::*;

use super::*;
use crate::Declarations;

/// Reads an entry such as `allow User:ann Read Topic ord*`.
fn acl(text: &str) -> Acl {
    let words: Vec<_> = text.split(' ').collect();
    let prefix = words[4].strip_suffix('*').filter(|prefix| !prefix.is_empty());
    let operations = Operation::ALL_VALUES.iter();
    let types = ResourceType::ALL_VALUES.iter();
    Acl {
        permission: if words[0] == "deny" { Permission::Deny } else { Permission::Allow },
        principal: words[1].into(),
        operation: *operations.into_iter().find(|one| format!("{one:?}") == words[2]).unwrap(),
        resource_type: *types.into_iter().find(|one| format!("{one:?}") == words[3]).unwrap(),
        pattern_type: prefix.map_or(PatternType::Literal, |_| PatternType::Prefixed),
        resource: prefix.unwrap_or(words[4]).into(),
        host: "*".into(),
    }
}

fn acls(texts: &[&str]) -> BTreeSet<Acl> {
    texts.iter().copied().map(acl).collect()
}

fn names(names: &[&str]) -> BTreeSet<String> {
    names.iter().map(ToString::to_string).collect()
}

/// Calls `decide` in a cluster that has copied all these entries and roles.
fn with_copies<T>(
    copied_acls: &BTreeSet<Acl>,
    members: &[(&str, &str)],
    decide: impl FnOnce(&LocalRights<'_>) -> T,
) -> T {
    let mut roles = Roles::default();
    members.iter().for_each(|(role, member)| roles.add(role, [member]));
    decide(&LocalRights {
        acls: &Vec::from_iter(copied_acls.clone()),
        roles: &roles,
        copied_acls,
        copied_roles: &roles.entries().collect(),
        is_open: false,
    })
}

fn promote_orders(copied: &BTreeSet<Acl>, members: &[(&str, &str)]) -> KeptRights {
    with_copies(copied, members, |rights| {
        rights.of_topics(&names(&["orders"]), &names(&["orders-eu", "prices"]))
    })
}

#[test]
fn a_promotion_keeps_what_the_users_of_the_topic_need_for_it() {
    let copied = acls(&[
        "allow User:ann Read Topic ord*",
        "allow User:ann Read Topic prices",
        "allow User:ann Read Group billing",
        "allow User:ann Write TransactionalId ann*",
        "allow User:ann Alter Cluster kafka-cluster",
        "deny Group:guests All Topic *",
        "allow User:bob Read Topic prices",
        "allow User:bob Read Group reports",
    ]);

    let kept = promote_orders(&copied, &[]);

    let expected = [
        "allow User:ann Read Topic orders",
        "allow User:ann Read Group billing",
        "allow User:ann Write TransactionalId ann*",
        "deny Group:guests All Topic orders",
    ];
    assert_eq!(kept.acls, acls(&expected));
    let following = [
        "allow User:ann Read Topic ord*",
        "allow User:ann Read Topic prices",
        "allow User:ann Alter Cluster kafka-cluster",
    ];
    assert_eq!(kept.following, acls(&following));
}

#[test]
fn a_member_stays_only_in_a_role_without_rights_on_copies() {
    let copied = acls(&[
        "allow Role:pay Write Topic orders",
        "allow Role:readers Read Topic *",
        "allow Role:readers Read Group reports",
    ]);

    let kept = promote_orders(&copied, &[("pay", "User:ann"), ("readers", "User:bob")]);

    let expected = [
        "allow Role:pay Write Topic orders",
        "allow User:bob Read Topic orders",
        "allow User:bob Read Group reports",
    ];
    assert_eq!(kept.acls, acls(&expected));
    assert_eq!(kept.members, [entry("pay", "User:ann")].into());
}

#[test]
fn a_moved_user_gets_its_own_entries_for_those_that_it_shares() {
    let copied = acls(&[
        "allow User:ann Read Topic prices",
        "allow Role:team All Topic ord*",
        "allow User:* Read Group *",
        "allow User:bob Read Topic orders",
        "allow User:bob Read Topic prices",
    ]);
    let members = [("team", "User:ann"), ("team", "User:bob"), ("own", "User:ann")];
    let application = Application {
        principals: MovedPrincipals(names(&["User:ann"])),
        groups: names(&["billing"]),
        topics: names(&["orders"]),
    };

    let (kept, roles) = with_copies(&copied, &members, |rights| {
        let roles = rights.own_roles(&application.principals, &MovedPrincipals::default());
        (rights.of_application(&application, &names(&["orders", "prices"])), roles)
    });

    let expected = [
        "allow User:ann Read Topic prices",
        "allow User:ann All Topic orders",
        "allow User:ann Read Group billing",
        "allow Role:team All Topic orders",
        "allow User:bob Read Topic orders",
    ];
    assert_eq!(kept.acls, acls(&expected));
    let members = [("own", "User:ann"), ("team", "User:ann"), ("team", "User:bob")];
    assert_eq!(kept.members, members.map(|(role, member)| entry(role, member)).into());
    assert_eq!(
        kept.following,
        acls(&["allow Role:team All Topic ord*", "allow User:* Read Group *"])
    );
    assert_eq!(roles, ["Role:own"]);
}

#[test]
fn only_an_entry_that_would_lock_out_moved_clients_is_a_fence() {
    let declared = Declarations { topics: names(&["orders"]), ..Declarations::default() };
    let own = [acl("allow User:ann Write Topic orders")];
    for (text, is_open, is_fence) in [
        ("deny User:ann All Topic orders", false, true),
        ("deny User:* Read Topic orders", false, true),
        ("deny User:bob Read Topic orders", true, true),
        ("deny User:bob Read Topic orders", false, false),
        ("deny User:ann All Topic *", false, false),
        ("deny User:* Read Topic prices", false, false),
        ("allow User:ann Read Topic orders", false, false),
        ("allow User:bob Read Topic orders", true, true),
        ("allow User:bob Read Topic prices", true, false),
    ] {
        assert_eq!(declared.is_fence(&acl(text), &own, || is_open), is_fence, "{text}");
    }
}

/// Whether these entries and members let a user read a topic.
fn may_read(acls: &BTreeSet<Acl>, members: &BTreeSet<RoleEntry>, user: &str, topic: &str) -> bool {
    let applies = |acl: &&Acl| {
        let is_member = role_of(acl).is_some_and(|role| members.contains(&entry(role, user)));
        (is_member || [user, EVERY_USER].contains(&&*acl.principal))
            && covers(acl, Topic, &names(&[topic]))
    };
    let permissions: BTreeSet<_> = acls.iter().filter(applies).map(|acl| acl.permission).collect();
    permissions == [Permission::Allow].into()
}

proptest! {
    #[test]
    fn after_the_cleanup_of_the_source_users_keep_the_topic_and_no_copy(
        texts in proptest::collection::vec(
            r"(allow|allow|deny) (User:a|User:b|User:\*|Role:r|Role:s) Read Topic (orders|ord\*|\*|prices)",
            0..6,
        ),
        members in proptest::sample::subsequence(
            vec![("r", "User:a"), ("r", "User:b"), ("s", "User:a"), ("s", "User:b")],
            0..=4,
        ),
    ) {
        let copied: BTreeSet<_> = texts.iter().map(|text| acl(text)).collect();
        let all_members = members.iter().map(|(role, member)| entry(role, member)).collect();

        let kept = promote_orders(&copied, &members);

        // The source removes everything, or only the members.
        let with_entries = &kept.acls | &copied;
        for user in ["User:a", "User:b"] {
            let before = may_read(&copied, &all_members, user, "orders");
            prop_assert_eq!(may_read(&kept.acls, &kept.members, user, "orders"), before);
            for topic in ["orders-eu", "prices"] {
                prop_assert!(!may_read(&kept.acls, &kept.members, user, topic));
                let in_source = may_read(&copied, &BTreeSet::new(), user, topic);
                prop_assert!(in_source || !may_read(&with_entries, &kept.members, user, topic));
            }
        }
    }
}
