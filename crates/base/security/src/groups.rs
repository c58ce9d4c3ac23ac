//! The groups of a user, as its identity provider names them.

use std::sync::Arc;

use crate::acl::{GROUP_TYPE, NAME_BYTES_MAX, is_valid_name};

/// The maximum number of groups in a token.
pub const GROUPS_MAX: usize = 1_000;

/// A sorted set of groups, each in the form `Group:name`. Cloning is O(1).
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub struct Groups(Arc<[Box<str>]>);

/// The groups are not completely known. A part of them is never used, because a denial could be missed.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum InvalidGroups {
    /// The claim has another type.
    #[error("the groups are neither a string nor a list of strings; name another claim")]
    Malformed,
    /// One string seems to contain several groups.
    #[error("the groups are one string with commas; let the identity provider send a list")]
    Joined,
    /// No entry could name one of the groups.
    #[error(
        "the name of a group is empty, is *, contains control characters or has more than \
         {NAME_BYTES_MAX} bytes; rename that group or leave it out"
    )]
    Name,
    /// There are more than [`GROUPS_MAX`].
    #[error(
        "there are more than {GROUPS_MAX} groups; let the identity provider send only those \
         that this cluster uses"
    )]
    TooMany,
    /// The token only says where the groups can be requested.
    #[error(
        "the identity provider has replaced the groups by a reference (overage); let it send \
         only the groups that are assigned to the application"
    )]
    Overage,
}

impl Groups {
    /// The groups with these names, which have no type.
    ///
    /// # Errors
    /// A name is invalid, or there are too many.
    pub fn new<S: AsRef<str>>(names: impl IntoIterator<Item = S>) -> Result<Self, InvalidGroups> {
        let mut groups: Vec<Box<str>> = Vec::new();
        for name in names {
            let name: &str = name.as_ref();
            if !is_valid_name(name) {
                return Err(InvalidGroups::Name);
            }
            if groups.len() == GROUPS_MAX {
                return Err(InvalidGroups::TooMany);
            }
            groups.push(format!("{GROUP_TYPE}{name}").into());
        }

        groups.sort_unstable();
        groups.dedup();
        Ok(Self(groups.into()))
    }

    /// The names without their type, in order.
    pub fn names(&self) -> impl Iterator<Item = &str> {
        self.principals().filter_map(|group| group.strip_prefix(GROUP_TYPE))
    }

    /// The number of groups.
    #[must_use]
    pub fn len(&self) -> usize {
        self.0.len()
    }

    /// Whether there is no group.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// The names with their type, as in ACLs.
    pub(crate) fn principals(&self) -> impl Iterator<Item = &str> {
        self.0.iter().map(|group| &**group)
    }

    pub(crate) fn contains(&self, principal: &str) -> bool {
        self.0.binary_search_by(|group| str::cmp(group, principal)).is_ok()
    }
}
