//! Review of stored entries for groups and roles: those without an effect, and those that an upgrade gives one.

use std::collections::BTreeSet;

use chronik_client::Client;
use chronik_security::acl::{
    Acl, GROUP_TYPE, Permission, USER_TYPE, WILDCARD, check_group_or_role, intended_principal,
    is_group_or_role,
};
use chronik_types::ErrorCode;

use super::Entry;
use crate::{
    Result,
    command_line::command,
    roles::{self, Memberships, Support, role_of},
};

pub(super) const GROUPS_CLAIM: &str = "sasl.oauthbearer.groups.claim.name";

/// Entries that do not do what they seem to do.
#[derive(Debug)]
pub struct Notice {
    /// The entries and their effect, without a final period.
    pub finding: String,
    /// The next step.
    pub help: String,
}

impl Notice {
    /// Both parts as one warning.
    #[must_use]
    pub fn text(&self) -> String {
        format!("{}. {}", self.finding, self.help)
    }
}

/// Reviews all entries and roles of a cluster. One without an authorizer has none.
///
/// # Errors
/// See [`chronik_client::Error`].
pub async fn read(client: &Client) -> Result<Vec<Notice>> {
    let acls = match super::read(client).await {
        Ok(acls) => acls,
        Err(error) if error.code() == Some(ErrorCode::SecurityDisabled) => return Ok(Vec::new()),
        Err(error) => return error.empty_if_unsupported(),
    };
    let memberships = roles::read(client).await?;
    let mut notices = review(&acls, &memberships);

    if memberships.support == Support::Enabled {
        for id in roles::brokers_that_lack_groups(client).await? {
            notices.push(Notice {
                finding: format!(
                    "broker {id} reads no groups from tokens, so it misses their denials"
                ),
                help: format!("Set {GROUPS_CLAIM} there as on the other brokers."),
            });
        }
    }
    Ok(notices)
}

fn review(acls: &[Acl], memberships: &Memberships) -> Vec<Notice> {
    let support = memberships.support;
    let mut notices: Vec<Notice> = acls.iter().filter_map(|acl| of_entry(acl, support)).collect();
    notices.extend(missing_roles(acls, memberships));

    let roles = &memberships.roles;
    let members = roles.names().into_iter().flat_map(|name| roles.members(name));
    let principals = acls.iter().map(|acl| &*acl.principal).chain(members);
    notices.extend(missing_claim(principals, memberships));
    notices
}

/// The notice for one stored entry, if it needs one.
fn of_entry(acl: &Acl, support: Support) -> Option<Notice> {
    let text = || Entry::from(acl).text();

    if let Some(intended) = intended_principal(&acl.principal) {
        let grant = grant_command(acl, intended);
        let revoke = revoke_command(acl);
        let replacement = match support {
            _ if check_group_or_role(intended).is_err() => "Add valid entries".to_owned(),
            Support::Enabled => format!("Run `{grant}`"),
            Support::AfterUpgrade => format!("After the upgrade, run `{grant}`"),
            Support::Foreign => "Add an entry for each user".to_owned(),
        };
        return Some(Notice {
            finding: format!("`{}` applies to a user of that name, not to {intended}", text()),
            help: format!("{replacement}, and then run `{revoke}`."),
        });
    }

    if support == Support::Foreign || acl.principal.starts_with(USER_TYPE) {
        return None;
    }
    let finding = match check_group_or_role(&acl.principal) {
        _ if !is_group_or_role(&acl.principal) => {
            format!("`{}` matches no client (the types are User, Group and Role)", text())
        }
        Err(reason) => format!("`{}` matches no client ({reason})", text()),
        Ok(()) if support == Support::AfterUpgrade => {
            format!(
                "`{}` has no effect yet, and begins to apply when the upgrade is finished",
                text()
            )
        }
        Ok(()) => return None,
    };
    Some(Notice { finding, help: format!("`{}` removes it.", revoke_command(acl)) })
}

/// One notice for each role that has entries, but does not exist.
pub(super) fn missing_roles(acls: &[Acl], memberships: &Memberships) -> Vec<Notice> {
    if memberships.support != Support::Enabled {
        return Vec::new();
    }

    let valid = acls.iter().filter(|acl| check_group_or_role(&acl.principal).is_ok());
    let mut missing: BTreeSet<&str> = valid.filter_map(role_of).collect();
    missing.retain(|name| !memberships.roles.exists(name));

    let notice = |name: &str| Notice {
        finding: format!("role {name} does not exist, so its entries match no client"),
        help: format!(
            "`{}` creates it. If the name is wrong, revoke the entries of `{}`.",
            command(&["role", "create", name]),
            command(&["acl", "list", &format!("Role:{name}")])
        ),
    };
    missing.into_iter().map(notice).collect()
}

/// The notice if some of the principals are groups, but no client can be in a group.
pub(super) fn missing_claim<'a>(
    mut principals: impl Iterator<Item = &'a str>,
    memberships: &Memberships,
) -> Option<Notice> {
    if memberships.support != Support::Enabled || memberships.has_groups_claim {
        return None;
    }

    let group = principals.find(|principal| principal.starts_with(GROUP_TYPE))?;
    Some(Notice {
        finding: format!(
            "groups such as {group} match no client, because the broker reads no groups from tokens"
        ),
        help: format!("Set {GROUPS_CLAIM} on all nodes, for a listener with OAUTHBEARER."),
    })
}

/// The command that adds the same entry for another principal.
fn grant_command(acl: &Acl, principal: &str) -> String {
    let Entry { operation, resource, host, .. } = Entry::from(acl);
    let mut words: Vec<&str> = vec!["acl", "grant", principal, &operation, &resource];
    if host != WILDCARD {
        words.extend(["--host", host.as_str()]);
    }
    if acl.permission == Permission::Deny {
        words.push("--deny");
    }
    command(&words)
}

/// The command that removes only this entry.
fn revoke_command(acl: &Acl) -> String {
    let Entry { principal, operation, resource, host, .. } = Entry::from(acl);
    let mut words: Vec<&str> =
        vec!["acl", "revoke", &principal, &operation, "--on", &resource, "--host", &host];
    if acl.permission == Permission::Deny {
        words.push("--deny");
    }
    command(&words)
}

#[cfg(test)]
mod tests {
    use chronik_security::acl::{Operation, Roles};

    use super::*;
    use crate::acls::Grant;

    fn notices(principal: &str, support: Support) -> Vec<String> {
        let grant = Grant {
            principal: principal.to_owned(),
            operations: vec![Operation::Read],
            resource: "topic:hr.*".parse().unwrap(),
            host: WILDCARD.to_owned(),
            permission: Permission::Deny,
        };
        let mut roles = Roles::default();
        roles.add("known", ["Group:devs"]);

        let memberships = Memberships { support, has_groups_claim: true, roles };
        review(&grant.entries(), &memberships).iter().map(Notice::text).collect()
    }

    #[test]
    fn each_entry_without_its_apparent_effect_has_one_notice() {
        for (principal, support, expected) in [
            ("User:Group:a b", Support::Enabled, "grant 'Group:a b' read 'topic:hr.*' --deny`"),
            ("User:Role:x", Support::AfterUpgrade, "After the upgrade, run"),
            ("User:Group:devs", Support::Foreign, "for each user"),
            ("Group:devs", Support::AfterUpgrade, "begins to apply"),
            ("Role:x", Support::AfterUpgrade, "begins to apply"),
            ("Group:*", Support::AfterUpgrade, "matches no client"),
            ("Role:a b", Support::Enabled, "matches no client"),
            ("group:devs", Support::Enabled, "matches no client"),
            ("Role:x", Support::Enabled, "`chronik role create x`"),
        ] {
            let found = notices(principal, support);
            assert!(found.len() == 1 && found[0].contains(expected), "{principal}: {found:?}");
        }
    }

    #[test]
    fn working_entries_have_none() {
        for principal in ["User:ann", "User:*", "Group:devs", "Role:known"] {
            assert_eq!(notices(principal, Support::Enabled), [""; 0]);
            assert_eq!(notices(principal, Support::Foreign), [""; 0]);
        }
    }
}
