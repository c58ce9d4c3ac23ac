//! The rights that become local when a part of a mirror is cut over, so that they outlast the cleanup of the source.
//!
//! **Invariant:** a kept entry gives no access to a topic that is still a copy, unless an operator has declared its
//! principal as moved. An entry for a prefix is therefore kept as one entry for each topic.

use std::collections::BTreeSet;
use std::sync::Arc;

use chronik_security::acl::ResourceType::{Cluster, Group, Topic, TransactionalId};
use chronik_security::acl::{
    Acl, Operation, PatternType, Permission, ROLE_TYPE, ResourceType, RoleEntry, Roles,
};

use crate::MovedPrincipals;
use crate::acl_patterns::{EVERY_USER, allows, covers, matching_names, names_all};

/// The rights in this cluster.
#[derive(Debug)]
pub struct LocalRights<'r> {
    /// All entries.
    pub acls: &'r [Acl],
    /// All roles.
    pub roles: &'r Roles,
    /// The entries that follow the source.
    pub copied_acls: &'r BTreeSet<Acl>,
    /// The roles and members that follow the source.
    pub copied_roles: &'r BTreeSet<RoleEntry>,
    /// Whether all users may use a resource without entries.
    pub is_open: bool,
}

/// The result of a cutover for the rights.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct KeptRights {
    /// The entries that become local. Some are new.
    pub acls: BTreeSet<Acl>,
    /// The members that become local.
    pub members: BTreeSet<RoleEntry>,
    /// The grants of the same users or topics that still follow the source.
    pub following: BTreeSet<Acl>,
}

/// The names that move together.
#[derive(Clone, Debug, Default)]
pub struct Application {
    /// Its users, and their own roles.
    pub principals: MovedPrincipals,
    /// Its consumer groups and share groups.
    pub groups: BTreeSet<String>,
    /// The topics that it writes.
    pub topics: BTreeSet<String>,
}

/// The principals that may read or write some topics.
struct TopicUsers {
    /// With the members of the roles among them.
    named: BTreeSet<String>,
    /// Whether any user may.
    is_everyone: bool,
}

impl TopicUsers {
    fn contains(&self, principal: &str) -> bool {
        self.is_everyone || self.named.contains(principal)
    }
}

impl LocalRights<'_> {
    /// All entries of `topics`, and what their users need for them, when no user is declared. `copies` are the topics
    /// that stay copies.
    #[must_use]
    pub fn of_topics(&self, topics: &BTreeSet<String>, copies: &BTreeSet<String>) -> KeptRights {
        let users = self.users_of(topics);
        let mut kept = KeptRights::default();

        let wide_roles = self.roles_with_other_rights(copies);
        let mut of_users = Vec::new();
        for acl in self.acls {
            // A denial of the topic can limit a grant that follows the source. If resources without entries are open,
            // each entry also closes the topic to other users.
            let is_of_topic = covers(acl, Topic, topics);
            let is_affected = |principal: &str| is_of_topic || users.contains(principal);
            let needed = needed_for_topics(acl, topics);

            let Some(role) = role_of(acl) else {
                let is_of_any_user = &*acl.principal == EVERY_USER && !users.named.is_empty();
                let applies = is_affected(&acl.principal) || is_of_any_user;
                if applies && self.copied_acls.contains(acl) {
                    kept.acls.extend(needed);
                    of_users.extend(users.named.contains(&*acl.principal).then_some(acl));
                }
                continue;
            };

            let mut members = self.roles.members(role);
            members.retain(|member| is_affected(member));
            let memberships: Vec<_> = members.iter().map(|member| entry(role, member)).collect();
            let can_change = self.copied_acls.contains(acl)
                || memberships.iter().any(|member| self.copied_roles.contains(member));
            if members.is_empty() && is_of_topic && can_change {
                kept.acls.extend(needed);
                continue;
            }
            if members.is_empty() || !can_change {
                continue;
            }

            of_users.extend(members.iter().any(|one| users.named.contains(*one)).then_some(acl));
            if wide_roles.contains(role) {
                // A member that stayed would keep the other rights of the role, so it gets its own entries.
                for member in members {
                    kept.acls.extend(needed.iter().map(|acl| for_principal(acl, member)));
                }
            } else if !needed.is_empty() {
                kept.acls.extend(needed);
                kept.members.extend(memberships);
            }
        }

        let follows = |acl: &&Acl| {
            acl.permission == Permission::Allow
                && self.copied_acls.contains(*acl)
                && !kept.acls.contains(*acl)
        };
        kept.following = of_users.into_iter().filter(follows).cloned().collect();
        kept
    }

    /// The rights of a declared application, and all entries of its topics. `copies` are the topics that are copies now.
    ///
    /// The entries for all users, and those of roles with other members, still follow the source. So the users get their
    /// own entries for what these allow in the topics and groups that move.
    #[must_use]
    pub fn of_application(
        &self,
        application: &Application,
        copies: &BTreeSet<String>,
    ) -> KeptRights {
        // A topic that has moved earlier must not keep what the source has granted since.
        let moving = &application.topics & copies;
        let mut kept = self.of_topics(&moving, &(copies - &moving));
        // The groups and transactional IDs of other users move with these users.
        kept.acls.retain(|acl| acl.resource_type == Topic);
        kept.following.clear();

        let principals = &application.principals;
        for acl in self.acls.iter().filter(|acl| self.copied_acls.contains(*acl)) {
            if principals.has_acl(acl) {
                kept.acls.insert(acl.clone());
                continue;
            }

            let sharing: Vec<_> =
                principals.0.iter().filter(|principal| self.is_shared(acl, principal)).collect();
            let needed = match acl.resource_type {
                Group => narrowed(acl, Group, &application.groups),
                _ => needed_for_topics(acl, &application.topics),
            };
            for principal in &sharing {
                kept.acls.extend(needed.iter().map(|acl| for_principal(acl, principal)));
            }

            let names_topic = !names_all(acl) && covers(acl, Topic, &application.topics);
            let follows = acl.permission == Permission::Allow && !kept.acls.contains(acl);
            if follows && (!sharing.is_empty() || names_topic) {
                kept.following.insert(acl.clone());
            }
        }

        let is_own_member =
            |entry: &&RoleEntry| entry.member.is_some() && principals.has_role_entry(entry);
        kept.members.extend(self.copied_roles.iter().filter(is_own_member).cloned());
        kept
    }

    /// What these principals need to keep their rights on the moved `topics` when they follow the source again: their
    /// entries, each for exactly one topic, and own entries in place of the memberships that the source can then end.
    #[must_use]
    pub fn before_follow(
        &self,
        principals: &MovedPrincipals,
        topics: &BTreeSet<String>,
    ) -> KeptRights {
        let mut kept = KeptRights::default();
        for acl in self.acls {
            // The source can have added such a grant after the move of a topic.
            if acl.permission == Permission::Allow && self.copied_acls.contains(acl) {
                continue;
            }
            let of_topics = narrowed(acl, Topic, topics);

            let role = role_of(acl);
            for member in role.into_iter().flat_map(|role| self.roles.members(role)) {
                if role.is_some_and(|role| principals.has_role_entry(&entry(role, member))) {
                    kept.acls.extend(of_topics.iter().map(|acl| for_principal(acl, member)));
                }
            }
            if principals.has_acl(acl) {
                kept.acls.extend(of_topics);
            }
        }
        kept
    }

    /// One of these principals that is denied everything on the cluster and on all topics, as by `chronik user block`.
    #[must_use]
    pub fn blocked<'p>(&self, principals: &'p MovedPrincipals) -> Option<&'p String> {
        let denies_all = |principal: &str, resource_type: ResourceType| {
            self.acls.iter().any(|acl| {
                &*acl.principal == principal
                    && (acl.permission, acl.operation) == (Permission::Deny, Operation::All)
                    && acl.resource_type == resource_type
                    && (resource_type == Cluster || names_all(acl))
            })
        };
        principals.0.iter().find(|one| denies_all(one, Cluster) && denies_all(one, Topic))
    }

    /// The roles that have a member among `moving`, and none outside `moving` and `moved`. Each has its type.
    #[must_use]
    pub fn own_roles(&self, moving: &MovedPrincipals, moved: &MovedPrincipals) -> Vec<String> {
        let is_own = |role: &&str| {
            let members = self.roles.members(role);
            members.iter().any(|member| moving.0.contains(*member))
                && members.iter().all(|one| moving.0.contains(*one) || moved.0.contains(*one))
        };
        let roles = self.roles.names().into_iter().filter(is_own);
        roles.map(|role| format!("{ROLE_TYPE}{role}")).collect()
    }

    /// Whether an entry applies to a principal without naming it.
    #[must_use]
    pub fn is_shared(&self, acl: &Acl, principal: &str) -> bool {
        &*acl.principal == EVERY_USER
            || role_of(acl).is_some_and(|role| self.roles.contains(&entry(role, principal)))
    }

    fn users_of(&self, topics: &BTreeSet<String>) -> TopicUsers {
        let mut named = BTreeSet::new();
        let mut closed = BTreeSet::new();
        for acl in self.acls.iter().filter(|acl| covers(acl, Topic, topics)) {
            closed.extend(matching_names(acl, Topic, topics));
            if allows(acl, Operation::Read) || allows(acl, Operation::Write) {
                named.insert(acl.principal.to_string());
                let members = role_of(acl).map(|role| self.roles.members(role));
                named.extend(members.into_iter().flatten().map(str::to_owned));
            }
        }

        let has_open_topic = self.is_open && closed.len() < topics.len();
        TopicUsers { is_everyone: has_open_topic || named.contains(EVERY_USER), named }
    }

    /// The roles with a grant for one of the `copies`, for all topics, or for the administration of the cluster.
    fn roles_with_other_rights(&self, copies: &BTreeSet<String>) -> BTreeSet<&str> {
        let is_other_right = |acl: &&Acl| match acl.resource_type {
            _ if acl.permission == Permission::Deny => false,
            Topic => names_all(acl) || covers(acl, Topic, copies),
            Cluster => acl.operation != Operation::IdempotentWrite,
            _ => false,
        };
        self.acls.iter().filter(is_other_right).filter_map(role_of).collect()
    }
}

/// The part of an entry that a client needs to read or write these topics.
fn needed_for_topics(acl: &Acl, topics: &BTreeSet<String>) -> Vec<Acl> {
    let is_needed = match acl.resource_type {
        Topic => return narrowed(acl, Topic, topics),
        Group => acl.permission == Permission::Deny || allows(acl, Operation::Read),
        TransactionalId => true,
        Cluster => acl.operation == Operation::IdempotentWrite,
        _ => false,
    };
    Vec::from_iter(is_needed.then(|| acl.clone()))
}

/// One entry for each of the names that an entry matches.
fn narrowed(acl: &Acl, resource_type: ResourceType, names: &BTreeSet<String>) -> Vec<Acl> {
    let for_name = |name: &String| Acl {
        pattern_type: PatternType::Literal,
        resource: name.as_str().into(),
        ..acl.clone()
    };
    matching_names(acl, resource_type, names).map(for_name).collect()
}

fn for_principal(acl: &Acl, principal: &str) -> Acl {
    Acl { principal: principal.into(), ..acl.clone() }
}

fn role_of(acl: &Acl) -> Option<&str> {
    acl.principal.strip_prefix(ROLE_TYPE)
}

fn entry(role: &str, member: &str) -> RoleEntry {
    RoleEntry { role: role.into(), member: Some(Arc::from(member)) }
}

#[cfg(test)]
mod tests;
