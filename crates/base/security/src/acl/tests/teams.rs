//! Groups and roles: their rules, and a model that expands them to entries of the user.

use std::collections::BTreeSet;
use std::net::{IpAddr, Ipv4Addr};

use proptest::prelude::*;

use super::{acl, any_acl, index, model};
use crate::acl::{
    Acl, AclIndex, Action, ClientRights, Operation, Permission, ResourceType, explain,
};
use crate::{Groups, Principal};

const HOST: IpAddr = IpAddr::V4(Ipv4Addr::new(10, 0, 0, 1));
const READ: Action<'static> =
    Action { operation: Operation::Read, resource_type: ResourceType::Topic, resource: "t" };
/// Each principal that includes ann as a member of devs, with the path to it.
const PATHS: [(&str, &str); 5] = [
    ("User:ann", "User:ann"),
    ("User:*", "User:ann"),
    ("Group:devs", "User:ann Group:devs"),
    ("Role:own", "User:ann Role:own"),
    ("Role:team", "User:ann Group:devs Role:team"),
];

fn user(name: &str, groups: &[&str]) -> Principal {
    Principal::authenticated(name).unwrap().with_groups(Groups::new(groups).unwrap())
}

fn with_roles(acls: &[&str]) -> AclIndex {
    let mut index = index(acls);
    index.roles_mut().add("own", ["User:ann"]);
    index.roles_mut().add("team", ["Group:devs"]);
    index
}

#[test]
pub(crate) fn a_denial_by_any_path_wins_and_is_explained() {
    let ann = user("ann", &["devs", "others"]);
    for (granted, _) in PATHS {
        for (denied, path) in PATHS {
            let mut index = with_roles(&[&format!("allow {granted} * Read literal t")]);
            assert!(index.allows(&ann, HOST, READ, false), "{granted}");
            assert!(index.allows_any(&ann, HOST, Operation::Read, ResourceType::Topic));

            let denial = acl(&format!("deny {denied} * All prefix t"));
            index.insert(&denial);
            assert!(!index.allows(&ann, HOST, READ, false), "{granted} {denied}");
            assert!(!index.allows_any(&ann, HOST, Operation::Read, ResourceType::Topic));

            let acls: Vec<_> = index.iter().collect();
            let found = explain(&acls, index.roles(), &ann, HOST, READ).unwrap();
            assert_eq!(*found.entry, denial);
            assert_eq!(found.path.join(" "), path);
        }
    }
}

#[test]
pub(crate) fn a_name_with_another_type_gains_nothing() {
    for holder in ["User:ann", "Group:devs", "Role:own", "Role:team"] {
        let index = with_roles(&[&format!("allow {holder} * Read literal t")]);
        for name in ["User:ann", "Group:devs", "Role:team", "team"] {
            assert!(!index.allows(&user(name, &[]), HOST, READ, false), "{holder} {name}");
            assert!(!index.allows(&user("eve", &[name]), HOST, READ, false), "{holder} {name}");
        }
    }
}

#[test]
pub(crate) fn no_answer_outlives_the_removal_of_a_member() {
    let mut index = with_roles(&["allow Role:team * Read literal t"]);
    let mut rights = ClientRights::new(user("ann", &["devs"]), HOST);
    assert!(rights.allows(&index, READ, false));
    assert!(!rights.allows(&index, Action { operation: Operation::Write, ..READ }, false));
    assert!(!rights.allows(&index, Action { resource_type: ResourceType::Group, ..READ }, false));

    index.roles_mut().remove_member("team", "Group:devs");
    assert!(!rights.allows(&index, READ, false));
}

#[derive(Clone, Debug)]
enum Step {
    Insert(Acl),
    Remove(prop::sample::Index),
    ToggleMember(String, String),
    DeleteRole(String),
}

fn any_step() -> impl Strategy<Value = Step> {
    let operation = prop::sample::select(vec![Operation::Read, Operation::Write, Operation::All]);
    let parts = (any_acl(), "(User|Group|Role):[abc]", "[tu*]", operation);
    let insert = parts.prop_map(|(acl, principal, resource, operation)| {
        Step::Insert(Acl {
            principal: principal.into(),
            resource: resource.into(),
            operation,
            ..acl
        })
    });
    let toggle =
        ("[abc]", "(User|Group):[abc]").prop_map(|(role, member)| Step::ToggleMember(role, member));
    prop_oneof![
        6 => insert,
        2 => any::<prop::sample::Index>().prop_map(Step::Remove),
        4 => toggle,
        1 => "[abc]".prop_map(Step::DeleteRole),
    ]
}

/// The entries, and the pairs of role and member.
#[derive(Default)]
struct Lists {
    acls: Vec<Acl>,
    members: BTreeSet<(String, String)>,
}

impl Lists {
    fn apply(&mut self, step: Step, index: &mut AclIndex) {
        match step {
            Step::Insert(acl) => self.acls.extend(index.insert(&acl).then_some(acl)),
            Step::Remove(_) if self.acls.is_empty() => {}
            Step::Remove(at) => {
                let position = at.index(self.acls.len());
                assert!(index.remove(&self.acls.remove(position)));
            }
            Step::ToggleMember(role, member) => {
                if self.members.remove(&(role.clone(), member.clone())) {
                    index.roles_mut().remove_member(&role, &member);
                } else {
                    index.roles_mut().add(&role, [&member]);
                    self.members.insert((role, member));
                }
            }
            Step::DeleteRole(role) => {
                index.roles_mut().delete(&role);
                self.members.retain(|(known, _)| *known != role);
            }
        }
    }

    /// The entries, with `User:a` in the place of its groups and roles.
    fn expanded(&self, groups: &[String]) -> Vec<Acl> {
        let mut own: BTreeSet<_> = groups.iter().map(|group| format!("Group:{group}")).collect();
        for (role, member) in &self.members {
            if member == "User:a" || own.contains(member) {
                own.insert(format!("Role:{role}"));
            }
        }
        let expand = |acl: &Acl| match own.contains(&*acl.principal) {
            true => Acl { principal: "User:a".into(), ..acl.clone() },
            false => acl.clone(),
        };
        self.acls.iter().map(expand).collect()
    }
}

proptest! {
    #[test]
    fn groups_and_roles_decide_as_entries_of_their_users(
        steps in prop::collection::vec(any_step(), 1..30),
        groups in prop::collection::vec("[abc]", 0..4),
        open: bool,
    ) {
        let principal = user("a", &[]).with_groups(Groups::new(&groups).unwrap());
        let mut rights = ClientRights::new(principal.clone(), HOST);
        let mut lists = Lists::default();
        let mut index = AclIndex::default();
        let mut rebuilt = index.clone();

        for step in steps {
            lists.apply(step, &mut index);
            for operation in [Operation::Read, Operation::Describe] {
                let action = Action { operation, ..READ };
                let expected = model(&lists.expanded(&groups), "User:a", HOST, action, open);
                prop_assert_eq!(rights.allows(&index, action, open), expected);
            }
        }

        let found = explain(&lists.acls, index.roles(), &principal, HOST, READ);
        let is_granted = found.is_some_and(|found| found.entry.permission == Permission::Allow);
        prop_assert_eq!(is_granted, index.allows(&principal, HOST, READ, false));

        for acl in &lists.acls {
            rebuilt.insert(acl);
        }
        for entry in index.roles().entries() {
            rebuilt.roles_mut().add(&entry.role, entry.member);
        }
        prop_assert_eq!(rebuilt, index);
    }
}
