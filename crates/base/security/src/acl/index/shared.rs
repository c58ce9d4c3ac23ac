//! The entries of groups and roles, by resource.
//!
//! A client can have a thousand groups and roles, but few of them have an entry for one resource. So a decision starts
//! at the resource. Denials and grants are apart, because the first match ends the search for each.
//!
//! **Invariant:** no map of principals and no list of entries is empty, and the lists are sorted.

use std::{net::IpAddr, sync::Arc};

use imbl::OrdMap;

use super::{Entry, Resources};
use crate::acl::{Acl, Action, Permission, ROLE_TYPE, Roles};
use crate::{Principal, mutations};

/// The entries for one resource pattern, by group or role. Most patterns have one, for which a hash map would be
/// larger.
type Holders = OrdMap<Arc<str>, Vec<Entry>>;

#[derive(Clone, Debug, Default, PartialEq)]
pub(super) struct SharedEntries {
    denials: Resources<Holders>,
    grants: Resources<Holders>,
    count: usize,
}

impl SharedEntries {
    pub fn is_empty(&self) -> bool {
        self.count == 0
    }

    /// Adds an entry that does not exist.
    pub fn insert(&mut self, acl: &Acl) {
        self.change(acl, |entries| {
            entries.reserve_exact(1);
            entries.push(Entry::new(acl));
            entries.sort();
        });
        self.count += 1;
    }

    /// Removes an entry that exists.
    pub fn remove(&mut self, acl: &Acl) {
        let removed = Entry::new(acl);
        self.change(acl, |entries| entries.retain(|entry| *entry != removed));
        self.count -= 1;
    }

    /// Whether a group or a role of a client has an entry with this permission for an action.
    pub fn has(
        &self,
        permission: Permission,
        roles: &Roles,
        principal: &Principal,
        client: IpAddr,
        action: Action<'_>,
    ) -> bool {
        let resources = match permission {
            Permission::Deny => &self.denials,
            Permission::Allow => &self.grants,
        };
        let decides = |entry: &Entry| match permission {
            Permission::Deny => entry.denies(action.operation) && entry.applies_to(client),
            Permission::Allow => entry.allows(action.operation) && entry.applies_to(client),
        };

        resources.any_matching(action.resource_type, action.resource, |holders| {
            // Both searches have the same result. The one with fewer names is faster.
            if holders.len() <= principal.groups().len() + 1 {
                holders.iter().any(|(holder, entries)| {
                    entries.iter().any(decides) && includes(holder, roles, principal)
                })
            } else {
                let own = roles.groups_and_roles(principal);
                own.filter_map(|holder| holders.get(holder)).flatten().any(decides)
            }
        })
    }

    /// Changes the list to which an entry belongs.
    fn change(&mut self, acl: &Acl, edit: impl FnOnce(&mut Vec<Entry>)) {
        let resources = match acl.permission {
            Permission::Deny => &mut self.denials,
            Permission::Allow => &mut self.grants,
        };
        let mut holders = resources.get(acl).cloned().unwrap_or_default();
        let mut entries = holders.remove(&*acl.principal).unwrap_or_default();

        edit(&mut entries);

        if !entries.is_empty() {
            holders.insert(Arc::clone(&acl.principal), entries);
        }
        resources.set(acl, Some(holders).filter(|holders| !holders.is_empty()));
    }
}

/// Whether a group or a role includes a client.
fn includes(holder: &str, roles: &Roles, principal: &Principal) -> bool {
    if mutations::take_user_names_as_groups() && holder == principal.name() {
        return true;
    }
    match holder.strip_prefix(ROLE_TYPE) {
        Some(role) => roles.member_for(role, principal).is_some(),
        None => principal.groups().contains(holder),
    }
}
