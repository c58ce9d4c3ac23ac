//! The ACLs that no longer follow the source, because their applications have moved.
//!
//! After the cutover of a topic, operators remove its rights in the old cluster, or deny them there. An ACL does not
//! say which application it serves, so a user counts as moved if it has access to such a topic, or to a group
//! that is in use here.

use std::collections::BTreeSet;
use std::ops::Bound;
use std::sync::Arc;

use chronik_security::acl::ResourceType::{Group, Topic};
use chronik_security::acl::{
    Acl, Operation, PatternType, Permission, ROLE_TYPE, ResourceType, Roles, WILDCARD,
    is_group_or_role,
};

const EVERY_USER: &str = "User:*";

/// The topics that are cut over, and their users.
#[derive(Debug)]
pub struct Moved {
    topics: BTreeSet<String>,
    /// The principals of the entries that give access to what has moved.
    users: BTreeSet<Arc<str>>,
    /// Whether every user has access to one of the topics, so that its applications are unknown.
    has_public_topic: bool,
    /// The topics and groups that have moved, and that all users may use because they have no entry.
    open_topics: BTreeSet<String>,
    open_groups: BTreeSet<String>,
}

/// The changes of the source that are not copied.
#[derive(Debug, PartialEq, Eq)]
pub struct Exceptions<'a> {
    /// The entries that stay although the source has deleted them.
    pub kept: BTreeSet<&'a Acl>,
    /// The new entries that are left out.
    pub withheld: BTreeSet<&'a Acl>,
}

impl Moved {
    /// `groups` are in use in this cluster, and `acls` are its entries. It `is_open` if all users may use
    /// a resource without entries.
    #[must_use]
    pub fn new(
        topics: BTreeSet<String>,
        groups: &BTreeSet<String>,
        acls: &[Acl],
        is_open: bool,
    ) -> Self {
        let grants = acls.iter().filter(|acl| gives_access(acl));
        // A right to all groups does not tell who uses one. If it counted, a single reader of a standby
        // cluster would make all users with that right moved, and their revocations would no longer be copied.
        let names_group = |acl: &Acl| &*acl.resource != WILDCARD && covers(acl, Group, groups);
        let of_users = grants.clone().filter(|acl| covers(acl, Topic, &topics) || names_group(acl));
        let users = of_users.map(|acl| Arc::clone(&acl.principal)).collect();

        let open = |resource_type, names: &BTreeSet<String>| -> BTreeSet<String> {
            let entries = acls.iter().filter(|acl| acl.resource_type == resource_type);
            let closed: BTreeSet<_> = entries.flat_map(|acl| matching(acl, names)).collect();
            names.iter().filter(|name| is_open && !closed.contains(name)).cloned().collect()
        };
        let open_topics = open(Topic, &topics);
        let open_groups = open(Group, groups);

        let mut to_all = grants.filter(|acl| &*acl.principal == EVERY_USER);
        let has_public_topic =
            !open_topics.is_empty() || to_all.any(|acl| covers(acl, Topic, &topics));
        Self { topics, users, has_public_topic, open_topics, open_groups }
    }

    /// Lets the members of the roles that have moved count as moved users.
    #[must_use]
    pub fn with_members(mut self, acls: &[Acl], roles: &Roles) -> Self {
        for role in self.roles(acls) {
            self.users.extend(roles.members(role).into_iter().map(Arc::from));
        }
        self
    }

    /// The roles that keep the members that the source removes: those that have moved, and those with a denial
    /// that limits a grant that stays.
    #[must_use]
    pub fn kept_roles<'a>(
        &self,
        acls: &'a [Acl],
        exceptions: &Exceptions<'_>,
    ) -> BTreeSet<&'a str> {
        let mut roles = self.roles(acls);
        let of_roles =
            acls.iter().filter(|acl| role_of(acl).is_some_and(|role| roles.contains(role)));
        let staying: Vec<&Acl> = of_roles.chain(exceptions.kept.iter().copied()).collect();

        for denial in acls.iter().filter(|acl| acl.permission == Permission::Deny) {
            // A member loses the grants and the denials of one role together.
            let mut of_others = staying.iter().filter(|grant| grant.principal != denial.principal);
            if let Some(role) = role_of(denial)
                && of_others.any(|grant| limits(denial, grant))
            {
                roles.insert(role);
            }
        }
        roles
    }

    /// The roles that get no new members, because the source could not remove those again. A role with a denial is
    /// not among them: a user that is left out would escape the denial.
    #[must_use]
    pub fn closed_roles<'a>(&self, acls: &'a [Acl]) -> BTreeSet<&'a str> {
        let denials = acls.iter().filter(|acl| acl.permission == Permission::Deny);
        let denying: BTreeSet<&str> = denials.filter_map(role_of).collect();
        &self.roles(acls) - &denying
    }

    /// The roles that may read or write a topic that is cut over, except those of administrators.
    ///
    /// A group in use does not count here, or one rehearsal on a standby would end the removals for a whole team.
    /// Neither does a right to all topics, which does not tell who uses one.
    fn roles<'a>(&self, acls: &'a [Acl]) -> BTreeSet<&'a str> {
        let names_topic =
            |acl: &Acl| &*acl.resource != WILDCARD && covers(acl, Topic, &self.topics);
        let grants = acls.iter().filter(|acl| gives_access(acl) && names_topic(acl));
        let mut roles: BTreeSet<&str> = grants.filter_map(role_of).collect();

        let of_administrators =
            acls.iter().filter(|acl| acl.permission == Permission::Allow && is_administration(acl));
        for role in of_administrators.filter_map(role_of) {
            roles.remove(role);
        }
        roles
    }

    /// Decides about the entries that the source has `deleted` and `added`.
    #[must_use]
    pub fn exceptions<'a>(&self, deleted: &[&'a Acl], added: &[&'a Acl]) -> Exceptions<'a> {
        let mut kept: BTreeSet<_> = deleted.iter().copied().filter(|acl| self.keeps(acl)).collect();
        let mut withheld: BTreeSet<_> =
            added.iter().copied().filter(|acl| self.withholds(acl)).collect();

        // A grant without the denial that limits it would give access that the source has never given.
        let denials: Vec<_> =
            withheld.iter().copied().filter(|acl| acl.permission == Permission::Deny).collect();
        withheld.extend(
            added.iter().filter(|grant| denials.iter().any(|denial| limits(denial, grant))),
        );

        // A user whose grant the source has widened must not be left with neither of them.
        kept.extend(deleted.iter().filter(|old| withheld.iter().any(|new| widens(new, old))));

        // The grants that stay keep their denials.
        for denial in deleted.iter().filter(|acl| acl.permission == Permission::Deny) {
            if kept.iter().any(|grant| limits(denial, grant)) {
                kept.insert(denial);
            }
        }

        Exceptions { kept, withheld }
    }

    /// Whether an entry concerns a moved application.
    fn keeps(&self, acl: &Acl) -> bool {
        let may_have_moved = self.covers_user(acl) || self.has_public_topic;
        match acl.resource_type {
            Topic => {
                // An application can read a copy, but not write it. With a prefix, Kafka Streams creates its own topics.
                let only_writes = acl.operation == Operation::Write && names_one_resource(acl);
                covers(acl, Topic, &self.topics) || (self.covers_user(acl) && !only_writes)
            }
            // The rights of administrators follow the source.
            _ if is_administration(acl) => false,
            _ => may_have_moved,
        }
    }

    /// Whether a new entry of the source would change the rights of what has moved.
    fn withholds(&self, acl: &Acl) -> bool {
        // The first entry of a resource excludes all other users.
        if covers(acl, Topic, &self.open_topics) || covers(acl, Group, &self.open_groups) {
            return true;
        }
        let covers_topic = covers(acl, Topic, &self.topics);
        match (acl.permission, acl.resource_type) {
            // Its user would count as moved, so that the source could not revoke it.
            (Permission::Allow, _) => covers_topic,
            (Permission::Deny, Topic) => {
                covers_topic && (self.covers_user(acl) || self.has_public_topic)
            }
            (Permission::Deny, _) => self.keeps(acl),
        }
    }

    /// Whether an entry applies to a user that has moved.
    fn covers_user(&self, acl: &Acl) -> bool {
        match &*acl.principal {
            EVERY_USER => !self.users.is_empty() || self.has_public_topic,
            user => self.users.contains(user),
        }
    }
}

fn role_of(acl: &Acl) -> Option<&str> {
    acl.principal.strip_prefix(ROLE_TYPE)
}

fn gives_access(acl: &Acl) -> bool {
    acl.permission == Permission::Allow
        && matches!(acl.operation, Operation::Read | Operation::Write | Operation::All)
}

fn is_administration(acl: &Acl) -> bool {
    acl.resource_type == ResourceType::Cluster
        && matches!(
            acl.operation,
            Operation::All | Operation::Alter | Operation::AlterConfigs | Operation::ClusterAction
        )
}

/// Whether a denial and a grant can share a user and a resource. Operations imply each other, and are not compared.
fn limits(denial: &Acl, grant: &Acl) -> bool {
    let principals = [&*denial.principal, &*grant.principal];
    // Only the identity provider knows the users of a group, and a role can contain groups.
    let has_many_users =
        principals.iter().any(|name| *name == EVERY_USER || is_group_or_role(name));

    grant.permission == Permission::Allow
        && (denial.principal == grant.principal || has_many_users)
        && (includes(denial, grant) || includes(grant, denial))
}

/// Whether the grant `new` allows everything that the grant `old` does.
fn widens(new: &Acl, old: &Acl) -> bool {
    [new.permission, old.permission] == [Permission::Allow; 2]
        && (&new.principal, &new.host) == (&old.principal, &old.host)
        && [old.operation, Operation::All].contains(&new.operation)
        && includes(new, old)
}

/// Whether the pattern of `outer` matches all resources of `inner`.
fn includes(outer: &Acl, inner: &Acl) -> bool {
    let is_same_name = outer.resource == inner.resource && names_one_resource(inner);
    let includes_names = match outer.pattern_type == PatternType::Prefixed {
        true => inner.resource.starts_with(&*outer.resource),
        false => &*outer.resource == WILDCARD || is_same_name,
    };
    outer.resource_type == inner.resource_type && includes_names
}

/// Whether an entry applies to at least one of the named resources.
fn covers(acl: &Acl, resource_type: ResourceType, names: &BTreeSet<String>) -> bool {
    acl.resource_type == resource_type && matching(acl, names).next().is_some()
}

/// The names that the pattern of an entry matches.
fn matching<'n>(acl: &'n Acl, names: &'n BTreeSet<String>) -> impl Iterator<Item = &'n String> {
    let is_wildcard = acl.pattern_type == PatternType::Literal && &*acl.resource == WILDCARD;
    let prefix = if is_wildcard { "" } else { &*acl.resource };
    let later = names.range::<str, _>((Bound::Included(prefix), Bound::Unbounded));
    later.take_while(move |name| match names_one_resource(acl) {
        true => *name == prefix,
        false => name.starts_with(prefix),
    })
}

fn names_one_resource(acl: &Acl) -> bool {
    acl.pattern_type == PatternType::Literal && &*acl.resource != WILDCARD
}

#[cfg(test)]
mod tests {
    use Operation::{All, Alter, IdempotentWrite, Read, Write};
    use ResourceType::Cluster;

    use super::*;

    fn allow(user: &str, operation: Operation, resource_type: ResourceType, name: &str) -> Acl {
        let prefix = name.strip_suffix('*').filter(|prefix| !prefix.is_empty());
        Acl {
            resource_type,
            pattern_type: prefix.map_or(PatternType::Literal, |_| PatternType::Prefixed),
            resource: prefix.unwrap_or(name).into(),
            principal: format!("User:{user}").into(),
            host: WILDCARD.into(),
            operation,
            permission: Permission::Allow,
        }
    }

    fn deny(acl: Acl) -> Acl {
        Acl { permission: Permission::Deny, ..acl }
    }

    fn moved(topics: &[&str]) -> Moved {
        let acls = [allow("ann", Read, Topic, "ord*"), allow("bob", Read, Topic, "prices")];
        Moved::new(topics.iter().map(ToString::to_string).collect(), &BTreeSet::new(), &acls, true)
    }

    #[test]
    fn a_grant_that_stays_keeps_the_denials_and_members_of_roles() {
        let of_role = |acl: Acl| Acl { principal: "Role:interns".into(), ..acl };
        let grant = allow("ann", Read, Topic, "ord*");
        let denial = of_role(deny(allow("", Read, Topic, "ordinals")));
        let unrelated = of_role(deny(allow("", Read, Topic, "prices")));

        let exceptions = moved(&["orders"]).exceptions(&[&grant, &denial, &unrelated], &[]);
        assert_eq!(exceptions.kept, BTreeSet::from([&grant, &denial]));

        let exceptions = moved(&["orders"]).exceptions(&[&grant], &[]);
        assert_eq!(moved(&["orders"]).kept_roles(&[denial], &exceptions), ["interns"].into());
        assert!(moved(&["orders"]).kept_roles(&[unrelated], &exceptions).is_empty());
    }

    #[test]
    fn members_stay_after_a_promotion_but_not_after_a_rehearsal() {
        let of = |role: &str, acl: Acl| Acl { principal: role.into(), ..acl };
        let acls = [
            of("Role:pay", allow("", Read, Topic, "ord*")),
            of("Role:pay", allow("", Read, Group, "pay*")),
            of("Role:pay", deny(allow("", Read, Topic, "ordinals"))),
            of("Role:readers", allow("", Read, Topic, "*")),
            of("Role:admins", allow("", All, Topic, "orders")),
            of("Role:admins", allow("", Alter, Cluster, "kafka-cluster")),
        ];
        let mut roles = Roles::default();
        roles.add("pay", ["User:billing"]);
        let groups = ["pay.test".to_owned()].into();
        let fence = deny(allow("billing", Write, Topic, "orders"));

        let standby = Moved::new([].into(), &groups, &acls, false).with_members(&acls, &roles);
        assert!(standby.kept_roles(&acls, &standby.exceptions(&[&acls[0]], &[])).is_empty());
        assert!(!standby.withholds(&fence));

        let promoted = Moved::new(["orders".to_owned()].into(), &groups, &acls, false)
            .with_members(&acls, &roles);
        assert_eq!(promoted.kept_roles(&acls, &promoted.exceptions(&[], &[])), ["pay"].into());
        assert!(promoted.withholds(&fence));
        assert_eq!(promoted.closed_roles(&acls[..2]), ["pay"].into());
        assert!(promoted.closed_roles(&acls).is_empty());
    }

    #[test]
    fn only_the_rights_of_moved_applications_stay() {
        for (acl, stays) in [
            (allow("ann", Read, Topic, "ord*"), true),
            (allow("ann", Read, Topic, "prices"), true),
            (allow("ann", Read, Group, "billing"), true),
            (allow("*", Read, Group, "*"), true),
            (allow("ann", IdempotentWrite, Cluster, "kafka-cluster"), true),
            (deny(allow("eve", All, Topic, "orders")), true),
            (allow("ann", Write, Topic, "prices"), false),
            (allow("ann", Alter, Cluster, "kafka-cluster"), false),
            (allow("bob", Read, Topic, "orders-*"), false),
            (allow("bob", Read, Group, "orders"), false),
        ] {
            assert_eq!(moved(&["orders"]).keeps(&acl), stays, "{acl:?}");
            assert!(!moved(&[]).keeps(&acl), "{acl:?}");
        }
    }

    #[test]
    fn any_user_can_be_that_of_a_topic_without_entries() {
        for acl in [allow("app", All, Topic, "shop*"), allow("app", Read, Group, "shop")].map(deny)
        {
            assert!(moved(&["orders", "shop"]).withholds(&acl), "{acl:?}");
            assert!(!moved(&["orders"]).withholds(&acl), "{acl:?}");
        }
    }

    #[test]
    fn only_entries_that_could_exclude_a_moved_application_are_left_out() {
        for (acl, is_left_out) in [
            (deny(allow("ann", All, Topic, "*")), true),
            (deny(allow("ann", Read, Group, "billing")), true),
            (allow("bob", Read, Topic, "orders"), true),
            (deny(allow("ann", Read, Topic, "prices")), false),
            (deny(allow("bob", Read, Group, "billing")), false),
            (allow("bob", Read, Topic, "*"), true),
            (allow("bob", Read, Topic, "pr*"), false),
            (deny(allow("bob", Read, Topic, "orders")), false),
            (deny(allow("bob", Read, Topic, "*")), false),
        ] {
            assert_eq!(moved(&["orders"]).withholds(&acl), is_left_out, "{acl:?}");
            assert!(!moved(&[]).withholds(&acl), "{acl:?}");
        }
    }

    #[test]
    fn a_grant_is_never_here_without_the_denial_that_limits_it() {
        let old = [allow("*", Read, Topic, "pr*"), deny(allow("eve", Read, Topic, "prices"))];
        let new = [deny(allow("ann", Read, Group, "bobs")), allow("ann", Read, Group, "*")];
        let unrelated = [deny(allow("eve", Read, Topic, "logs")), allow("bob", Read, Group, "*")];

        let exceptions = moved(&["orders"])
            .exceptions(&[&old[0], &old[1], &unrelated[0]], &[&new[0], &new[1], &unrelated[1]]);

        assert_eq!(
            exceptions,
            Exceptions { kept: old.iter().collect(), withheld: new.iter().collect() }
        );
    }

    #[test]
    fn access_for_everyone_does_not_end_the_revocations_on_other_topics() {
        let groups = BTreeSet::from(["console-1".to_owned(), "sinks".to_owned()]);
        let standby =
            Moved::new(BTreeSet::new(), &groups, &[allow("*", Read, Group, "console-*")], true);

        let revoked = allow("bob", Read, Topic, "prices");
        assert!(!standby.keeps(&revoked));
        assert!(!moved(&["shop"]).keeps(&revoked));
        assert!(standby.withholds(&deny(allow("sink", Read, Group, "sinks"))));
    }

    #[test]
    fn a_grant_stays_while_the_wider_one_that_replaces_it_is_left_out() {
        let old = [Read, Write].map(|operation| allow("bob", operation, Topic, "prices"));
        let new = allow("bob", Read, Topic, "*");

        let exceptions = moved(&["orders"]).exceptions(&[&old[0], &old[1]], &[&new]);

        assert_eq!(exceptions, Exceptions { kept: [&old[0]].into(), withheld: [&new].into() });
    }
}
