//! Index of all entries by principal and resource.
//!
//! A decision reads the entries of its user and of `User:*`, and those of groups and roles for its resource. Clones
//! share all unchanged parts.
//!
//! **Invariants**
//! - No list of entries is empty.
//! - `covered` contains the number of entries for each resource pattern.
//! - Indexes with the same entries and roles have the same fingerprint, whatever their history.
//! - `shared` has exactly the entries of `by_principal` that name a group or a role.

mod shared;

use std::{collections::BTreeSet, net::IpAddr, sync::Arc};

use aws_lc_rs::digest::{SHA256, digest};
use foldhash::fast::FixedState;
use imbl::{GenericHashMap, shared_ptr::DefaultSharedPtr};

use self::shared::SharedEntries;
use super::{
    Acl, Action, Host, Operation, PatternType, Permission, ResourceType, Roles, WILDCARD,
    is_group_or_role,
};
use crate::{Principal, mutations};

pub(super) const EVERY_USER: &str = "User:*";

/// Values by name. The hash function has no random key, so that runs are repeatable. Only users who may change
/// entries choose the keys.
pub(super) type ByName<V> = GenericHashMap<Arc<str>, V, FixedState, DefaultSharedPtr>;

/// All entries and roles of a cluster. Cloning is O(1).
#[derive(Clone, Debug, Default, PartialEq)]
pub struct AclIndex {
    by_principal: ByName<Arc<Resources<Vec<Entry>>>>,
    /// The number of entries of all principals.
    covered: Resources<usize>,
    shared: SharedEntries,
    roles: Roles,
    /// Of the entries only.
    fingerprint: u64,
}

/// An entry without its resource and principal.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
struct Entry {
    /// The host as it was written, by which the entry is described and deleted.
    text: Arc<str>,
    /// `None` if the text matches no client.
    host: Option<Host>,
    operation: Operation,
    permission: Permission,
}

/// Values by resource pattern, for each resource type.
#[derive(Clone, Debug, PartialEq)]
struct Resources<V>([Patterns<V>; ResourceType::ALL_VALUES.len()]);

#[derive(Clone, Debug, PartialEq)]
struct Patterns<V> {
    literal: ByName<V>,
    /// Whether `literal` contains the name for all resources.
    has_wildcard: bool,
    /// A decision looks up the start of a name for each of the `lengths`.
    prefixed: ByName<V>,
    /// The lengths of the prefixes in order, each with the number of prefixes.
    lengths: Arc<Vec<(usize, usize)>>,
}

impl<V> Default for Patterns<V> {
    fn default() -> Self {
        Self {
            literal: ByName::default(),
            has_wildcard: false,
            prefixed: ByName::default(),
            lengths: Arc::default(),
        }
    }
}

impl<V> Default for Resources<V> {
    fn default() -> Self {
        Self(std::array::from_fn(|_| Patterns::default()))
    }
}

impl<V: Clone> Patterns<V> {
    fn get(&self, pattern_type: PatternType, name: &str) -> Option<&V> {
        match pattern_type {
            PatternType::Literal => self.literal.get(name),
            PatternType::Prefixed => self.prefixed.get(name),
        }
    }

    /// Replaces the value of a pattern, or removes it.
    fn set(&mut self, pattern_type: PatternType, name: &Arc<str>, value: Option<V>) {
        let map = match pattern_type {
            PatternType::Literal => &mut self.literal,
            PatternType::Prefixed => &mut self.prefixed,
        };
        let is_present = value.is_some();
        let previous = match value {
            Some(value) => map.insert(Arc::clone(name), value),
            None => map.remove(&**name),
        };
        if pattern_type == PatternType::Literal && &**name == WILDCARD {
            self.has_wildcard = is_present;
        }
        if pattern_type == PatternType::Prefixed && previous.is_some() != is_present {
            let lengths = Arc::make_mut(&mut self.lengths);
            let position = lengths.partition_point(|(length, _)| *length < name.len());
            match lengths.get_mut(position).filter(|(length, _)| *length == name.len()) {
                Some((_, count)) if is_present => *count += 1,
                Some((_, count)) if *count > 1 => *count -= 1,
                Some(_) => drop(lengths.remove(position)),
                None => lengths.insert(position, (name.len(), 1)),
            }
        }
    }

    fn is_empty(&self) -> bool {
        self.literal.is_empty() && self.prefixed.is_empty()
    }
}

impl<V: Clone> Resources<V> {
    fn patterns(&self, resource_type: ResourceType) -> Option<&Patterns<V>> {
        let position = ResourceType::ALL_VALUES.iter().position(|known| *known == resource_type);
        position.and_then(|position| self.0.get(position))
    }

    fn get(&self, acl: &Acl) -> Option<&V> {
        self.patterns(acl.resource_type)?.get(acl.pattern_type, &acl.resource)
    }

    /// Replaces the value of the pattern of an entry, or removes it.
    fn set(&mut self, acl: &Acl, value: Option<V>) {
        let position = ResourceType::ALL_VALUES.iter().position(|t| *t == acl.resource_type);
        if let Some(patterns) = position.and_then(|position| self.0.get_mut(position)) {
            patterns.set(acl.pattern_type, &acl.resource, value);
        }
    }

    /// Calls `visit` with the values of all patterns that match a resource, until it returns `true`.
    fn any_matching(
        &self,
        resource_type: ResourceType,
        name: &str,
        mut visit: impl FnMut(&V) -> bool,
    ) -> bool {
        let Some(patterns) = self.patterns(resource_type) else { return false };
        let Patterns { literal, has_wildcard, prefixed, lengths } = patterns;
        let wildcard = (*has_wildcard && name != WILDCARD).then(|| literal.get(WILDCARD));
        let literals = [literal.get(name), wildcard.flatten()];
        let prefixes = lengths.iter().filter_map(|(length, _)| name.get(..*length));
        let prefixes = prefixes.filter(|prefix| !mutations::prefix_as_literal() || *prefix == name);
        let prefixed = prefixes.filter_map(|prefix| prefixed.get(prefix));
        literals.into_iter().flatten().chain(prefixed).any(&mut visit)
    }
}

fn fingerprint(acl: &Acl) -> u64 {
    let Acl { resource_type, pattern_type, resource, principal, host, operation, permission } = acl;
    let codes = [resource_type.code(), pattern_type.code(), operation.code(), permission.code()];
    hash(&format!("{codes:?}\0{resource}\0{principal}\0{host}"))
}

pub(super) fn hash(text: &str) -> u64 {
    let digest = digest(&SHA256, text.as_bytes());
    digest.as_ref().first_chunk().map_or(0, |bytes| u64::from_be_bytes(*bytes))
}

impl AclIndex {
    /// Whether an entry exists.
    #[must_use]
    pub fn contains(&self, acl: &Acl) -> bool {
        let resources = self.by_principal.get(&*acl.principal);
        let entries = resources.and_then(|resources| resources.get(acl));
        entries.is_some_and(|entries| entries.binary_search(&Entry::new(acl)).is_ok())
    }

    /// Adds an entry. Returns `false` if it exists already.
    pub fn insert(&mut self, acl: &Acl) -> bool {
        if self.contains(acl) {
            return false;
        }
        let resources = self.by_principal.entry(Arc::clone(&acl.principal)).or_default();
        let mut entries = resources.get(acl).cloned().unwrap_or_default();
        let entry = Entry::new(acl);
        let position = entries.partition_point(|known| *known < entry);
        entries.insert(position, entry);
        Arc::make_mut(resources).set(acl, Some(entries));
        let count = self.covered.get(acl).copied().unwrap_or(0);
        self.covered.set(acl, Some(count + 1));
        if is_group_or_role(&acl.principal) {
            self.shared.insert(acl);
        }
        self.fingerprint = self.fingerprint.wrapping_add(fingerprint(acl));
        true
    }

    /// Removes an entry. Returns `false` if it does not exist.
    pub fn remove(&mut self, acl: &Acl) -> bool {
        let Some(resources) = self.by_principal.get_mut(&*acl.principal) else { return false };
        let Some(mut entries) = resources.get(acl).cloned() else { return false };
        let Ok(position) = entries.binary_search(&Entry::new(acl)) else { return false };
        entries.remove(position);
        if mutations::remove_all_entries() {
            entries.clear();
        }
        let resources = Arc::make_mut(resources);
        resources.set(acl, Some(entries).filter(|entries| !entries.is_empty()));
        if resources.0.iter().all(Patterns::is_empty) {
            self.by_principal.remove(&*acl.principal);
        }
        let count = self.covered.get(acl).copied().filter(|count| *count > 1);
        self.covered.set(acl, count.map(|count| count - 1));
        if is_group_or_role(&acl.principal) {
            self.shared.remove(acl);
        }
        self.fingerprint = self.fingerprint.wrapping_sub(fingerprint(acl));
        true
    }

    /// The roles.
    #[must_use]
    pub fn roles(&self) -> &Roles {
        &self.roles
    }

    /// The roles, to be changed.
    pub fn roles_mut(&mut self) -> &mut Roles {
        &mut self.roles
    }

    /// Whether a decision can depend on groups and roles.
    pub(super) fn evaluates_groups_and_roles(&self) -> bool {
        !self.shared.is_empty()
    }

    /// A number that changes with everything here that can change a decision: another node can check that it has the
    /// same rights. Nodes of the previous release must compute the same number.
    #[must_use]
    pub fn fingerprint(&self) -> u64 {
        let has_shared = u64::from(self.evaluates_groups_and_roles());
        self.fingerprint.wrapping_add(self.roles.fingerprint()).wrapping_add(has_shared)
    }

    /// Whether a client is allowed to perform an action. `without_acl` is the decision for resources that no entry
    /// of any principal covers (`allow.everyone.if.no.acl.found`).
    #[must_use]
    pub fn allows(
        &self,
        principal: &Principal,
        client: IpAddr,
        action: Action<'_>,
        without_acl: bool,
    ) -> bool {
        let client = match mutations::keep_mapped_addresses() {
            true => client,
            false => client.to_canonical(),
        };
        let Action { operation, resource_type, resource } = action;
        let mut allowed = false;
        for name in [principal.as_str(), EVERY_USER] {
            let Some(resources) = self.by_principal.get(name) else { continue };
            let denied = resources.any_matching(resource_type, resource, |entries| {
                let matching = entries.iter().filter(|entry| entry.applies_to(client));
                let mut denied = false;
                for entry in matching {
                    match entry.permission {
                        Permission::Deny if mutations::deny_includes_describe() => {
                            denied |= entry.allows(operation);
                        }
                        Permission::Deny => denied |= entry.denies(operation),
                        Permission::Allow => allowed |= entry.allows(operation),
                    }
                }
                denied
            });
            if denied && !mutations::allow_overrides_deny() {
                return false;
            }
        }

        if self.evaluates_groups_and_roles() {
            let has =
                |permission| self.shared.has(permission, &self.roles, principal, client, action);
            if has(Permission::Deny) && !mutations::ignore_denials_of_groups_and_roles() {
                return false;
            }
            allowed = allowed || has(Permission::Allow);
        }

        let is_covered = || {
            !mutations::ignore_entries_of_others()
                && self.covered.any_matching(resource_type, resource, |_| true)
        };
        allowed || (without_acl && !is_covered())
    }

    /// Whether a client is allowed to perform an operation on any resource of a type. An ALLOW entry that a DENY
    /// entry covers does not count.
    #[must_use]
    pub fn allows_any(
        &self,
        principal: &Principal,
        client: IpAddr,
        operation: Operation,
        resource_type: ResourceType,
    ) -> bool {
        let canonical = client.to_canonical();
        let mut names = BTreeSet::from([principal.as_str(), EVERY_USER]);
        if self.evaluates_groups_and_roles() {
            names.extend(self.roles.groups_and_roles(principal));
        }

        names.into_iter().any(|name| {
            let patterns = self.by_principal.get(name).and_then(|r| r.patterns(resource_type));
            patterns.is_some_and(|patterns| {
                let grants = |entries: &Vec<Entry>| {
                    entries.iter().any(|entry| {
                        entry.permission == Permission::Allow
                            && entry.allows(operation)
                            && entry.applies_to(canonical)
                    })
                };
                let is_allowed = |resource: &str| {
                    let action = Action { operation, resource_type, resource };
                    self.allows(principal, client, action, false)
                };
                // A name with the prefix that no literal entry denies.
                let name_of = |prefix: &str| format!("{prefix}\u{10ffff}");
                let mut literal = patterns.literal.iter();
                let mut prefixed = patterns.prefixed.iter();
                literal.any(|(name, entries)| grants(entries) && is_allowed(name))
                    || prefixed.any(|(prefix, e)| grants(e) && is_allowed(&name_of(prefix)))
            })
        })
    }

    /// All entries.
    pub fn iter(&self) -> impl Iterator<Item = Acl> + '_ {
        self.by_principal.iter().flat_map(|(principal, resources)| {
            let types = ResourceType::ALL_VALUES.iter().zip(&resources.0);
            types.flat_map(move |(resource_type, Patterns { literal, prefixed, .. })| {
                let literal = literal.iter().map(|found| (PatternType::Literal, found));
                let prefixed = prefixed.iter().map(|found| (PatternType::Prefixed, found));
                literal.chain(prefixed).flat_map(move |(pattern_type, (resource, entries))| {
                    entries.iter().map(move |entry| Acl {
                        resource_type: *resource_type,
                        pattern_type,
                        resource: Arc::clone(resource),
                        principal: Arc::clone(principal),
                        host: Arc::clone(&entry.text),
                        operation: entry.operation,
                        permission: entry.permission,
                    })
                })
            })
        })
    }
}

impl Entry {
    fn new(acl: &Acl) -> Self {
        let (operation, permission) = (acl.operation, acl.permission);
        Self {
            text: Arc::clone(&acl.host),
            host: Host::parse(&acl.host).ok(),
            operation,
            permission,
        }
    }

    fn applies_to(&self, client: IpAddr) -> bool {
        self.host.is_some_and(|host| host.contains(client))
    }

    fn denies(&self, operation: Operation) -> bool {
        self.operation == Operation::All || self.operation == operation
    }

    /// The right to read or change something includes the right to see it.
    fn allows(&self, operation: Operation) -> bool {
        use Operation::{Alter, AlterConfigs, Delete, Describe, DescribeConfigs, Read, Write};
        self.denies(operation)
            || match operation {
                Describe => matches!(self.operation, Read | Write | Delete | Alter),
                DescribeConfigs => self.operation == AlterConfigs,
                _ => false,
            }
    }
}
