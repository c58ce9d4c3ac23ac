//! The decision about an action of any user, with the entries on which it rests.

use std::net::{IpAddr, Ipv4Addr};

use super::{Acl, AclFilter, AclIndex, Action, Host, PatternFilter, explain};
use crate::Principal;

/// A client that need not be connected, and its action.
#[derive(Clone, Copy, Debug)]
pub struct Inquiry<'a> {
    /// The user with its groups.
    pub principal: &'a Principal,
    /// A role of which the user counts as a member, without `Role:`.
    pub role: Option<&'a str>,
    /// Without an address, entries for certain addresses do not apply.
    pub client: Option<IpAddr>,
    /// The action.
    pub action: Action<'a>,
}

/// The answer to an [`Inquiry`] about a user who is no super user.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Ruling {
    /// Whether the action is allowed.
    pub is_allowed: bool,
    /// The entry that decides, if it is one.
    pub entry: Option<Acl>,
    /// The principals from the user to that entry.
    pub path: Vec<String>,
    /// The entries of all principals and hosts for the resource, ordered by principal.
    pub covering: Vec<Acl>,
}

impl Action<'_> {
    /// Selects the entries of all principals for the resource.
    #[must_use]
    pub fn covering(&self) -> AclFilter {
        AclFilter {
            resource_type: Some(self.resource_type),
            pattern: PatternFilter::Match,
            resource: Some(self.resource.to_owned()),
            ..AclFilter::default()
        }
    }
}

impl Inquiry<'_> {
    /// Whether the host of an entry is compared with the client. Otherwise the entry is left out.
    #[must_use]
    pub fn considers(&self, acl: &Acl) -> bool {
        Host::parse(&acl.host).is_ok_and(|host| self.client.is_some() || host == Host::Any)
    }

    /// The address of the client, or one that stands for all.
    #[must_use]
    pub fn address(&self) -> IpAddr {
        self.client.unwrap_or(Ipv4Addr::UNSPECIFIED.into())
    }
}

impl AclIndex {
    /// Decides with [`Self::allows`], and finds the reason. It reads all entries.
    #[must_use]
    pub fn rule(&self, inquiry: Inquiry<'_>, without_acl: bool) -> Ruling {
        let Inquiry { principal, role, action, .. } = inquiry;
        let filter = action.covering();
        let mut covering: Vec<Acl> = self.iter().filter(|acl| filter.matches(acl)).collect();
        covering
            .sort_by_cached_key(|acl| (acl.principal.clone(), acl.resource.clone(), acl.clone()));

        let (considered, ignored): (Vec<Acl>, Vec<Acl>) =
            covering.iter().cloned().partition(|acl| inquiry.considers(acl));
        let mut index = self.clone();
        for acl in &ignored {
            index.remove(acl);
        }
        if let Some(role) = role {
            index.roles_mut().add(role, [principal.as_str()]);
        }

        // An entry closes its resource, also if it does not apply to this client.
        let is_open = without_acl && covering.is_empty();
        let is_allowed = index.allows(principal, inquiry.address(), action, is_open);

        let found = explain(&considered, index.roles(), principal, inquiry.address(), action);
        let entry = found.as_ref().map(|found| found.entry.clone());
        let path = found.map(|found| found.path).unwrap_or_default();
        Ruling { is_allowed, entry, path, covering }
    }
}
