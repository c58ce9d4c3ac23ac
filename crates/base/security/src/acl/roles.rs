//! Roles: named sets of users and groups.
//!
//! **Invariants**
//! - `by_member` is the inverse of `members`, and has no empty set.
//! - Equal roles have the same fingerprint, whatever their history. Without roles it is 0.

use std::sync::Arc;

use imbl::{OrdMap, OrdSet};

use super::ROLE_TYPE;
use super::index::{ByName, hash};
use crate::{Principal, mutations};

/// The unit in which roles are stored and copied: the existence of a role, or one of its members.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct RoleEntry {
    /// The name of the role, without a type.
    pub role: Arc<str>,
    /// The member with its type; `None` for the role itself, which is ordered before its members.
    pub member: Option<Arc<str>>,
}

/// All roles of a cluster. Cloning is O(1).
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Roles {
    /// By the name of the role.
    members: OrdMap<Arc<str>, OrdSet<Arc<str>>>,
    /// The roles have the form `Role:name`, so that a decision finds their entries without an allocation.
    by_member: ByName<OrdSet<Arc<str>>>,
    fingerprint: u64,
}

impl Roles {
    /// The number of roles.
    #[must_use]
    pub fn len(&self) -> usize {
        self.members.len()
    }

    /// Whether there is no role.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.members.is_empty()
    }

    /// Whether a role has this name.
    #[must_use]
    pub fn exists(&self, role: &str) -> bool {
        self.members.contains_key(role)
    }

    /// The names of all roles, in order.
    #[must_use]
    pub fn names(&self) -> Vec<&str> {
        self.members.keys().map(|role| &**role).collect()
    }

    /// The members of a role, in order.
    #[must_use]
    pub fn members(&self, role: &str) -> Vec<&str> {
        self.members.get(role).into_iter().flatten().map(|member| &**member).collect()
    }

    /// The sum of the numbers of members of all roles.
    #[must_use]
    pub fn member_count(&self) -> usize {
        self.members.values().map(|members| members.len()).sum()
    }

    /// The names of the roles of a user and its groups, in order.
    #[must_use]
    pub fn of(&self, principal: &Principal) -> Vec<&str> {
        let roles = principal.user_and_groups().flat_map(|member| self.of_member(member));
        let mut names: Vec<&str> = roles.filter_map(|role| role.strip_prefix(ROLE_TYPE)).collect();
        names.sort_unstable();
        names.dedup();
        names
    }

    /// Each role followed by its members, in order.
    pub fn entries(&self) -> impl Iterator<Item = RoleEntry> + '_ {
        self.members.iter().flat_map(|(role, members)| {
            let members = std::iter::once(None).chain(members.iter().cloned().map(Some));
            members.map(move |member| RoleEntry { role: Arc::clone(role), member })
        })
    }

    /// Whether the role exists, and has the member if the entry names one.
    #[must_use]
    pub fn contains(&self, entry: &RoleEntry) -> bool {
        let Some(members) = self.members.get(&*entry.role) else { return false };
        entry.member.as_deref().is_none_or(|member| members.contains(member))
    }

    /// Creates a role unless it exists, and adds members.
    pub fn add<S: AsRef<str>>(&mut self, role: &str, members: impl IntoIterator<Item = S>) {
        let known = self.members.entry(Arc::from(role)).or_default();
        let principal: Arc<str> = format!("{ROLE_TYPE}{role}").into();
        for member in members {
            let name: &str = member.as_ref();
            let member: Arc<str> = Arc::from(name);
            if known.insert(Arc::clone(&member)).is_none() {
                self.by_member.entry(member).or_default().insert(Arc::clone(&principal));
                self.fingerprint = self.fingerprint.wrapping_add(fingerprint(role, name));
            }
        }
    }

    /// Removes a member, if the role has it.
    pub fn remove_member(&mut self, role: &str, member: &str) {
        let removed = self.members.get_mut(role).and_then(|members| members.remove(member));
        if removed.is_none() {
            return;
        }

        self.fingerprint = self.fingerprint.wrapping_sub(fingerprint(role, member));
        if let Some(roles) = self.by_member.get_mut(member) {
            roles.remove(format!("{ROLE_TYPE}{role}").as_str());
            if roles.is_empty() {
                self.by_member.remove(member);
            }
        }
    }

    /// Deletes a role with its members, if it exists.
    pub fn delete(&mut self, role: &str) {
        let members = self.members.get(role).cloned().unwrap_or_default();
        for member in &members {
            self.remove_member(role, member);
        }
        self.members.remove(role);
    }

    /// A number that changes with the members.
    pub(super) fn fingerprint(&self) -> u64 {
        if mutations::omit_roles_from_fingerprint() { 0 } else { self.fingerprint }
    }

    /// The groups and roles of a client, each with its type. A role occurs once for each path to it.
    pub(super) fn groups_and_roles<'a>(
        &'a self,
        principal: &'a Principal,
    ) -> impl Iterator<Item = &'a str> {
        let roles = principal.user_and_groups().flat_map(move |member| self.of_member(member));
        principal.groups().principals().chain(roles)
    }

    /// The member by which a client has a role: its user, or else the first of its groups.
    pub(super) fn member_for<'a>(
        &'a self,
        role: &str,
        principal: &'a Principal,
    ) -> Option<&'a str> {
        let members = self.members.get(role)?;
        if members.contains(principal.as_str()) {
            return Some(principal.as_str());
        }

        // Both sets are sorted, so the search in the smaller one has the same result.
        let groups = principal.groups();
        if members.len() < groups.len() {
            members.iter().map(|member| &**member).find(|member| groups.contains(member))
        } else {
            groups.principals().find(|group| members.contains(*group))
        }
    }

    fn of_member<'a>(&'a self, member: &str) -> impl Iterator<Item = &'a str> + use<'a> {
        self.by_member.get(member).into_iter().flatten().map(|role| &**role)
    }
}

fn fingerprint(role: &str, member: &str) -> u64 {
    hash(&format!("{ROLE_TYPE}{role}\0{member}"))
}
