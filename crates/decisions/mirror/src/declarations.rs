//! Declarations: the names that an operator has moved. All other rights and offsets follow the source.

use std::collections::BTreeSet;

use chronik_security::acl::{Acl, Permission, ROLE_TYPE, ResourceType, RoleEntry, USER_TYPE};
use chronik_security::quota::{EntityName, QuotaEntity};

use crate::acl_patterns::{EVERY_USER, names_one};

/// Users, groups of users and roles whose rights are local, each with its type, such as `User:billing`.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct MovedPrincipals(pub BTreeSet<String>);

impl MovedPrincipals {
    /// Whether the entry is for one of them.
    #[must_use]
    pub fn has_acl(&self, acl: &Acl) -> bool {
        self.0.contains(&*acl.principal)
    }

    /// Whether the role or the member is one of them.
    #[must_use]
    pub fn has_role_entry(&self, entry: &RoleEntry) -> bool {
        entry.member.as_deref().is_some_and(|member| self.0.contains(member))
            || self.0.contains(&format!("{ROLE_TYPE}{}", entry.role))
    }

    /// Whether the quotas of the entity are those of one of the users.
    #[must_use]
    pub fn has_quota(&self, entity: &QuotaEntity) -> bool {
        match entity {
            QuotaEntity::User(EntityName::Named(user))
            | QuotaEntity::UserClient(EntityName::Named(user), _) => {
                self.0.contains(&format!("{USER_TYPE}{user}"))
            }
            _ => false,
        }
    }
}

/// The rights in which the clusters differed when this release took over a mirror. Release 0.12.0 inferred which users
/// had moved, and did not copy the changes of their rights.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Exemptions {
    /// Entries that stay although the source has deleted them, and entries of the source that are left out.
    pub acls: BTreeSet<Acl>,
    /// Members that stay although the source has removed them.
    pub members: BTreeSet<RoleEntry>,
}

impl Exemptions {
    /// Whether there is none.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.acls.is_empty() && self.members.is_empty()
    }
}

/// Everything that no longer follows the source.
#[derive(Clone, Debug, Default)]
pub struct Declarations {
    /// The principals that have moved.
    pub principals: MovedPrincipals,
    /// The consumer groups and share groups that have moved.
    pub groups: BTreeSet<String>,
    /// The topics that are cut over.
    pub topics: BTreeSet<String>,
    /// Single rights.
    pub exemptions: Exemptions,
}

impl Declarations {
    /// Whether an entry is for exactly one topic or group that has moved.
    #[must_use]
    pub fn names_moved_resource(&self, acl: &Acl) -> bool {
        let names = match acl.resource_type {
            ResourceType::Topic => &self.topics,
            ResourceType::Group => &self.groups,
            _ => return false,
        };
        names_one(acl) && names.contains(&*acl.resource)
    }

    /// Whether a new entry of the source is a fence: it keeps clients away from the old topic or group, and would lock
    /// them out here. `own` are the entries that this cluster has made local, and `is_open` tells whether all users
    /// may use the resource because it has no entry. Then even a grant locks out all other users.
    ///
    /// Any other denial is copied, because it can limit a grant that follows the source.
    #[must_use]
    pub fn is_fence(&self, acl: &Acl, own: &[Acl], is_open: impl FnOnce() -> bool) -> bool {
        let is_own_grant = |grant: &Acl| {
            grant.permission == Permission::Allow
                && grant.principal == acl.principal
                && grant.resource_type == acl.resource_type
                && grant.resource == acl.resource
        };
        let denies_local_users = || {
            acl.permission == Permission::Deny
                && (&*acl.principal == EVERY_USER || own.iter().any(is_own_grant))
        };
        self.names_moved_resource(acl) && (denies_local_users() || is_open())
    }
}
