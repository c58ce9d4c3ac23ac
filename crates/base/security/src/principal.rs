//! Principal: the name under which a client is authorized.

use std::{fmt, sync::Arc};

use crate::Groups;
use crate::acl::USER_TYPE;

/// The user of a client, with the groups of its token. Two logins of one user have the same [`Self::as_str`], but are
/// equal only if their groups are.
#[derive(Clone, Debug, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub struct Principal {
    /// Always has the form `User:name`, so no name can be mistaken for a group or a role.
    user: Arc<str>,
    groups: Groups,
}

/// The name of a client that has not authenticated.
const ANONYMOUS: &str = "ANONYMOUS";

/// A name that no authenticated client can have.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{0:?} is not a valid user name: it is empty, reserved or contains control characters")]
pub struct InvalidName(String);

impl Principal {
    /// The principal of clients that have not authenticated.
    #[must_use]
    pub fn anonymous() -> Self {
        Self { user: format!("{USER_TYPE}{ANONYMOUS}").into(), groups: Groups::default() }
    }

    /// The principal of an authenticated client.
    ///
    /// # Errors
    /// The name is empty or contains control characters, or ACLs give it another meaning.
    pub fn authenticated(name: &str) -> Result<Self, InvalidName> {
        let reserved = name.is_empty() || name == ANONYMOUS || name == "*";
        if reserved || name.contains(char::is_control) {
            return Err(InvalidName(name.to_owned()));
        }
        Ok(Self { user: format!("{USER_TYPE}{name}").into(), groups: Groups::default() })
    }

    /// Whether the client has not authenticated.
    #[must_use]
    pub fn is_anonymous(&self) -> bool {
        self.name() == ANONYMOUS
    }

    /// The same user with these groups.
    #[must_use]
    pub fn with_groups(self, groups: Groups) -> Self {
        Self { user: self.user, groups }
    }

    /// The groups. Only a login with a token has any.
    #[must_use]
    pub fn groups(&self) -> &Groups {
        &self.groups
    }

    /// The user and then its groups, each with its type.
    pub(crate) fn user_and_groups(&self) -> impl Iterator<Item = &str> {
        std::iter::once(self.as_str()).chain(self.groups.principals())
    }

    /// The name without the type `User`.
    #[must_use]
    pub fn name(&self) -> &str {
        self.user.strip_prefix(USER_TYPE).unwrap_or_default()
    }

    /// The name with the type, as in ACLs.
    #[must_use]
    pub fn as_str(&self) -> &str {
        &self.user
    }

    /// [`Self::as_str`], to be shared.
    #[must_use]
    pub fn as_shared(&self) -> &Arc<str> {
        &self.user
    }
}

impl fmt::Display for Principal {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.user)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn reserved_names_are_rejected() {
        for name in ["", "*", "ANONYMOUS", "a\nb", "a\0", "\u{85}"] {
            assert!(Principal::authenticated(name).is_err(), "{name:?}");
        }
        for name in ["alice", "anonymous", "CN=a, b", "é", "a*"] {
            assert_eq!(Principal::authenticated(name).unwrap().name(), name);
        }
    }
}
