//! The rights of one connection: its current login, and the reads and writes that it was allowed.
//!
//! Producers and consumers ask the same few questions for each partition of each request. Without the earlier answers,
//! their rate would depend on the number of groups and roles that have entries for their topics.
//!
//! **Invariant:** an answer is used only with the fingerprint of the entries and roles from which it was computed, and
//! only for the same login. So none outlives a revocation.

use std::{collections::BTreeMap, net::IpAddr};

use super::{AclIndex, Action, Operation, ResourceType};
use crate::{Principal, mutations};

/// Size limit of the answers of one connection.
const BYTES_MAX: usize = 64 << 10;
/// The approximate size of an answer without the name of its resource.
const ANSWER_BYTES: usize = 80;

/// The decisions for one login at one address. A new login gets a new value.
#[derive(Debug)]
pub struct ClientRights {
    principal: Principal,
    client: IpAddr,
    /// By the name of the resource.
    allowed: BTreeMap<String, Vec<(ResourceType, Operation)>>,
    fingerprint: u64,
    bytes: usize,
}

impl ClientRights {
    /// The rights of a client at an address.
    #[must_use]
    pub fn new(principal: Principal, client: IpAddr) -> Self {
        Self { principal, client, allowed: BTreeMap::new(), fingerprint: 0, bytes: 0 }
    }

    /// The user with its groups.
    #[must_use]
    pub fn principal(&self) -> &Principal {
        &self.principal
    }

    /// The result of [`AclIndex::allows`]. `without_acl` is a static setting, and the same in each call.
    pub fn allows(&mut self, acls: &AclIndex, action: Action<'_>, without_acl: bool) -> bool {
        let is_frequent = matches!(action.operation, Operation::Read | Operation::Write);
        if !is_frequent || !acls.evaluates_groups_and_roles() {
            return acls.allows(&self.principal, self.client, action, without_acl);
        }

        let has_changed =
            self.fingerprint != acls.fingerprint() && !mutations::keep_answers_after_changes();
        if has_changed || self.bytes > BYTES_MAX {
            self.allowed.clear();
            self.bytes = 0;
            self.fingerprint = acls.fingerprint();
        }

        let right = (action.resource_type, action.operation);
        if self.allowed.get(action.resource).is_some_and(|rights| rights.contains(&right)) {
            return true;
        }

        let is_allowed = acls.allows(&self.principal, self.client, action, without_acl);
        if is_allowed && action.resource.len() < BYTES_MAX {
            self.allowed.entry(action.resource.to_owned()).or_default().push(right);
            self.bytes += ANSWER_BYTES + action.resource.len();
        }
        is_allowed
    }
}
