//! The types of principals in entries, and the valid names of groups, roles and members.

use super::WILDCARD;

/// The start of a principal that names a user.
pub const USER_TYPE: &str = "User:";
/// The start of a principal that names a group of the identity provider.
pub const GROUP_TYPE: &str = "Group:";
/// The start of a principal that names a role.
pub const ROLE_TYPE: &str = "Role:";

/// Size limit of the name of a group or a member. Directories use distinguished names, which can be long.
pub(crate) const NAME_BYTES_MAX: usize = 1_024;
const ROLE_BYTES_MAX: usize = 249;
/// The number of characters of an invalid name that an error repeats.
const EXCERPT_CHARS: usize = 80;

/// A principal that can match no client. Each variant has the start of its text.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum InvalidPrincipal {
    /// The name of a role is invalid.
    #[error(
        "{0:?} is not a valid name of a role; use 1 to {ROLE_BYTES_MAX} ASCII letters, digits, dots, underscores and hyphens"
    )]
    RoleName(String),
    /// The name of a user or a group is invalid.
    #[error(
        "{0:?} does not name one user or group; use 1 to {NAME_BYTES_MAX} bytes without control characters, and not *"
    )]
    Name(String),
    /// A member is neither a user nor a group.
    #[error("{0:?} cannot be a member of a role; write User:NAME or Group:NAME")]
    MemberType(String),
}

/// Whether the principal of an entry has the type of a group or of a role.
#[must_use]
pub fn is_group_or_role(principal: &str) -> bool {
    principal.starts_with(GROUP_TYPE) || principal.starts_with(ROLE_TYPE)
}

/// The group or role that the author of a principal such as `User:Group:devs` has probably meant.
#[must_use]
pub fn intended_principal(principal: &str) -> Option<&str> {
    principal.strip_prefix(USER_TYPE).filter(|name| is_group_or_role(name))
}

/// Checks the name of a role, without its type.
///
/// # Errors
/// No role can have this name.
pub fn check_role_name(name: &str) -> Result<(), InvalidPrincipal> {
    let is_allowed = |c: char| c.is_ascii_alphanumeric() || matches!(c, '.' | '_' | '-');
    // Browsers remove these two from the path of a URL.
    let is_path_step = matches!(name, "." | "..");
    if (1..=ROLE_BYTES_MAX).contains(&name.len()) && name.chars().all(is_allowed) && !is_path_step {
        return Ok(());
    }
    Err(InvalidPrincipal::RoleName(excerpt(name)))
}

/// Checks a member of a role, with its type.
///
/// # Errors
/// The member is not one user or one group.
pub fn check_member(member: &str) -> Result<(), InvalidPrincipal> {
    match member.strip_prefix(USER_TYPE).or_else(|| member.strip_prefix(GROUP_TYPE)) {
        Some(name) if is_valid_name(name) => Ok(()),
        Some(_) => Err(InvalidPrincipal::Name(excerpt(member))),
        None => Err(InvalidPrincipal::MemberType(excerpt(member))),
    }
}

/// Checks the principal of an entry. As in Kafka, all other types are accepted.
///
/// # Errors
/// It names a group or a role that cannot exist.
pub fn check_group_or_role(principal: &str) -> Result<(), InvalidPrincipal> {
    match principal.strip_prefix(ROLE_TYPE) {
        Some(role) => check_role_name(role),
        None if principal.starts_with(GROUP_TYPE) => check_member(principal),
        None => Ok(()),
    }
}

/// Whether a group or a member can have this name.
pub(crate) fn is_valid_name(name: &str) -> bool {
    (1..=NAME_BYTES_MAX).contains(&name.len())
        && name != WILDCARD
        && !name.contains(char::is_control)
}

fn excerpt(name: &str) -> String {
    name.chars().take(EXCERPT_CHARS).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn principals_that_match_no_client_are_rejected() {
        for principal in ["Group:/a b/é", "Role:pay.eu-1", "User:*", "Other:*"] {
            assert_eq!(check_group_or_role(principal), Ok(()));
        }
        for principal in ["Group:*", "Group:", "Group:a\n", "Role:*", "Role:a b", "Role:.."] {
            assert!(check_group_or_role(principal).is_err(), "{principal}");
        }
        for member in ["Role:a", "User:*", "ann", "group:a"] {
            assert!(check_member(member).is_err(), "{member}");
        }
    }

    #[test]
    fn a_group_with_the_type_of_a_user_is_recognized() {
        assert_eq!(intended_principal("User:Group:devs"), Some("Group:devs"));
        assert_eq!(intended_principal("User:devs"), None);
        assert_eq!(intended_principal("Group:devs"), None);
    }
}
