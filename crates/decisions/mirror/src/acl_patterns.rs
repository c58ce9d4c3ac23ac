//! The names to which an access control entry applies.

use std::collections::BTreeSet;
use std::ops::Bound;

use chronik_security::acl::{Acl, Operation, PatternType, Permission, ResourceType, WILDCARD};

/// The principal of the entries that apply to all users.
pub const EVERY_USER: &str = "User:*";

/// The names that an entry matches, if it is for this type of resource.
pub fn matching_names<'n>(
    acl: &'n Acl,
    resource_type: ResourceType,
    names: &'n BTreeSet<String>,
) -> impl Iterator<Item = &'n String> {
    let prefix = if names_all(acl) { "" } else { &*acl.resource };
    let later = names.range::<str, _>((Bound::Included(prefix), Bound::Unbounded));
    later.take_while(move |name| {
        let matches = if names_one(acl) { *name == prefix } else { name.starts_with(prefix) };
        matches && acl.resource_type == resource_type
    })
}

/// Whether an entry applies to at least one of the named resources.
pub(crate) fn covers(acl: &Acl, resource_type: ResourceType, names: &BTreeSet<String>) -> bool {
    matching_names(acl, resource_type, names).next().is_some()
}

/// Whether an entry applies to all resources of its type.
#[must_use]
pub fn names_all(acl: &Acl) -> bool {
    acl.pattern_type == PatternType::Literal && &*acl.resource == WILDCARD
}

pub(crate) fn names_one(acl: &Acl) -> bool {
    acl.pattern_type == PatternType::Literal && &*acl.resource != WILDCARD
}

/// Whether an entry allows this operation.
#[must_use]
pub fn allows(acl: &Acl, operation: Operation) -> bool {
    acl.permission == Permission::Allow && [operation, Operation::All].contains(&acl.operation)
}
