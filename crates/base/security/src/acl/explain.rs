//! The entry that decides about an action, for people who look for the reason of a decision.

use std::net::IpAddr;

use super::{
    Acl, AclIndex, Action, Operation, PatternType, Permission, ROLE_TYPE, Roles, WILDCARD,
    index::EVERY_USER,
};
use crate::Principal;

/// The reason of a decision.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Explanation<'a> {
    /// The entry that decides.
    pub entry: &'a Acl,
    /// The principals from the user to the entry, such as `User:ann`, `Group:devs`, `Role:payments`.
    pub path: Vec<String>,
}

/// The entry that denies an action, or else one that allows it. `None` if no entry applies.
#[must_use]
pub fn explain<'a>(
    acls: &'a [Acl],
    roles: &Roles,
    principal: &Principal,
    client: IpAddr,
    action: Action<'_>,
) -> Option<Explanation<'a>> {
    let first = |permission: Permission| {
        acls.iter().filter(|acl| acl.permission == permission).find_map(|entry| {
            let path = path_to(&entry.principal, roles, principal)?;
            applies(entry, client, action).then_some(Explanation { entry, path })
        })
    };
    first(Permission::Deny).or_else(|| first(Permission::Allow))
}

/// The path from a client to the principal of an entry, if there is one.
fn path_to(holder: &str, roles: &Roles, principal: &Principal) -> Option<Vec<String>> {
    let user = principal.as_str();
    let mut path = match holder.strip_prefix(ROLE_TYPE) {
        Some(role) => vec![user, roles.member_for(role, principal)?, holder],
        None if holder == user || holder == EVERY_USER => vec![user],
        None if principal.groups().contains(holder) => vec![user, holder],
        None => return None,
    };
    // The user can itself be the member of the role.
    path.dedup();
    Some(path.into_iter().map(str::to_owned).collect())
}

/// Whether an entry applies to an action, whatever its principal is.
///
/// It does if an index that contains it, and otherwise the opposite for everything, decides as it says. So there is
/// only one evaluation.
fn applies(acl: &Acl, client: IpAddr, action: Action<'_>) -> bool {
    let mut index = AclIndex::default();
    index.insert(&Acl { principal: EVERY_USER.into(), ..acl.clone() });
    if acl.permission == Permission::Deny {
        index.insert(&Acl {
            resource_type: action.resource_type,
            pattern_type: PatternType::Literal,
            resource: WILDCARD.into(),
            principal: EVERY_USER.into(),
            host: WILDCARD.into(),
            operation: Operation::All,
            permission: Permission::Allow,
        });
    }

    let is_allowed = index.allows(&Principal::anonymous(), client, action, false);
    is_allowed == (acl.permission == Permission::Allow)
}
