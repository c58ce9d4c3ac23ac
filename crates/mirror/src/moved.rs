//! The ACLs that no longer follow the source, because their applications have moved.
//!
//! After the cutover of a topic, operators remove its rights in the old cluster, or deny them there. An ACL does not
//! say which application it serves, so a user counts as moved if it has access to such a topic, or to a group
//! that has committed offsets here.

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
    /// `groups` have committed offsets in this cluster, and `acls` are its entries. It `is_open` if all users may use
    /// a resource without entries.
    #[must_use]
    pub fn new(
        topics: BTreeSet<String>,
        groups: &BTreeSet<String>,
        acls: &[Acl],
        is_open: bool,
    ) -> Self {
        // A right to all groups does not tell who uses one. Each reader of a standby would end the revocations.
        let names_group = |acl: &Acl| {
            acl.resource_type == ResourceType::Group
                && &*acl.resource != WILDCARD
                && matching(acl, groups).next().is_some()
        };
        let gives_access = |acl: &&Acl| {
            acl.permission == Permission::Allow
                && matches!(acl.operation, Operation::Read | Operation::Write | Operation::All)
                && (covers_topic(acl, &topics) || names_group(acl))
        };
        let mut users: BTreeSet<_> =
            acls.iter().filter(gives_access).map(|acl| Arc::clone(&acl.principal)).collect();

        if is_open {
            let of_topics = acls.iter().filter(|acl| acl.resource_type == ResourceType::Topic);
            let closed: BTreeSet<_> = of_topics.flat_map(|acl| matching(acl, &topics)).collect();
            users.extend((closed.len() < topics.len()).then(|| EVERY_USER.into()));
        }
        Self { topics, users }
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
        covers_topic(acl, &self.topics) || (self.covers_user(acl) && serves_application)
    }

    /// Whether a new entry of the source is left out, because it would change the rights of what has moved.
    #[must_use]
    pub fn withholds(&self, acl: &Acl) -> bool {
        match (acl.permission, acl.resource_type) {
            // It could lack a denial that is left out. As the first entry of an open topic, it would exclude the others.
            (Permission::Allow, _) => covers_topic(acl, &self.topics),
            (Permission::Deny, ResourceType::Topic) => {
                covers_topic(acl, &self.topics) && self.covers_user(acl)
            }
            (Permission::Deny, _) => self.keeps(acl),
        }
    }

    fn covers_user(&self, acl: &Acl) -> bool {
        match &*acl.principal {
            EVERY_USER => !self.users.is_empty(),
            user => self.users.contains(user) || self.users.contains(EVERY_USER),
        }
    }
}

fn covers_topic(acl: &Acl, topics: &BTreeSet<String>) -> bool {
    acl.resource_type == ResourceType::Topic && matching(acl, topics).next().is_some()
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
        Moved::new(topics.iter().map(ToString::to_string).collect(), &BTreeSet::new(), &acls, true)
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
}
