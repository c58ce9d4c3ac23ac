//! The ACLs that no longer follow the source, because their applications have moved.
//!
//! After the cutover of a topic, operators remove its rights in the old cluster, or deny them there. An ACL does not
//! say which application it serves, so a user with access to such a topic counts as moved.

use std::collections::BTreeSet;
use std::ops::Bound;
use std::sync::Arc;

use chronik_security::acl::{Acl, Operation, PatternType, Permission, ResourceType, WILDCARD};

const EVERY_USER: &str = "User:*";

/// The topics that are cut over, and their users.
#[derive(Debug)]
pub struct Moved {
    topics: BTreeSet<String>,
    users: BTreeSet<Arc<str>>,
}

impl Moved {
    /// `acls` are the entries of this cluster.
    #[must_use]
    pub fn new(topics: BTreeSet<String>, acls: impl IntoIterator<Item = Acl>) -> Self {
        let moved = Self { topics, users: BTreeSet::new() };
        let gives_access = |acl: &Acl| {
            acl.permission == Permission::Allow
                && matches!(acl.operation, Operation::Read | Operation::Write | Operation::All)
                && moved.covers_topic(acl)
        };
        let users = acls.into_iter().filter(gives_access).map(|acl| acl.principal).collect();
        Self { users, ..moved }
    }

    /// Whether an entry stays although the source has deleted it. Denials stay with the rights that they limit.
    #[must_use]
    pub fn keeps(&self, acl: &Acl) -> bool {
        let serves_application = match acl.resource_type {
            // An application can read a copy, but not write it. With a prefix, Kafka Streams creates its own topics.
            ResourceType::Topic => {
                acl.operation != Operation::Write
                    || !names_one_resource(acl)
                    || acl.permission == Permission::Deny
            }
            // The rights of administrators follow the source.
            ResourceType::Cluster => !matches!(
                acl.operation,
                Operation::All
                    | Operation::Alter
                    | Operation::AlterConfigs
                    | Operation::ClusterAction
            ),
            _ => true,
        };
        self.covers_topic(acl) || (self.covers_user(acl) && serves_application)
    }

    /// Whether a new entry of the source is left out, because it could take access from an application that has moved.
    #[must_use]
    pub fn withholds(&self, acl: &Acl) -> bool {
        match (acl.permission, acl.resource_type) {
            // With `allow.everyone.if.no.acl.found`, the first entry of a topic excludes all other users.
            (Permission::Allow, _) => self.covers_topic(acl) && names_one_resource(acl),
            (Permission::Deny, ResourceType::Topic) => {
                self.covers_topic(acl) && (self.covers_user(acl) || names_one_resource(acl))
            }
            (Permission::Deny, _) => self.keeps(acl),
        }
    }

    fn covers_topic(&self, acl: &Acl) -> bool {
        let name = &*acl.resource;
        let has_match = match acl.pattern_type {
            PatternType::Literal if name == WILDCARD => !self.topics.is_empty(),
            PatternType::Literal => self.topics.contains(name),
            PatternType::Prefixed => {
                let mut later =
                    self.topics.range::<str, _>((Bound::Included(name), Bound::Unbounded));
                later.next().is_some_and(|topic| topic.starts_with(name))
            }
        };
        acl.resource_type == ResourceType::Topic && has_match
    }

    fn covers_user(&self, acl: &Acl) -> bool {
        match &*acl.principal {
            EVERY_USER => !self.users.is_empty(),
            user => self.users.contains(user) || self.users.contains(EVERY_USER),
        }
    }
}

fn names_one_resource(acl: &Acl) -> bool {
    acl.pattern_type == PatternType::Literal && &*acl.resource != WILDCARD
}

#[cfg(test)]
mod tests {
    use Operation::{All, Alter, IdempotentWrite, Read, Write};
    use ResourceType::{Cluster, Group, Topic};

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
        Moved::new(topics.iter().map(ToString::to_string).collect(), acls)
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
    fn only_entries_that_could_exclude_a_moved_application_are_left_out() {
        for (acl, is_left_out) in [
            (deny(allow("ann", All, Topic, "*")), true),
            (deny(allow("ann", Read, Group, "billing")), true),
            (allow("bob", Read, Topic, "orders"), true),
            (deny(allow("ann", Read, Topic, "prices")), false),
            (deny(allow("bob", Read, Group, "billing")), false),
            (allow("bob", Read, Topic, "*"), false),
            (deny(allow("bob", Read, Topic, "*")), false),
        ] {
            assert_eq!(moved(&["orders"]).withholds(&acl), is_left_out, "{acl:?}");
            assert!(!moved(&[]).withholds(&acl), "{acl:?}");
        }
    }
}
