//! Review of stored entries: those without the effect that they seem to have.

use std::collections::{BTreeMap, BTreeSet};

use chronik_client::Client;
use chronik_security::acl::{
    Acl, GROUP_TYPE, Permission, USER_TYPE, WILDCARD, check_group_or_role, intended_principal,
    is_group_or_role,
};
use chronik_types::ErrorCode;

use super::{Entry, warnings::slip_in_principal};
use crate::{
    Result,
    command_line::command,
    lookup::Unchecked,
    roles::{self, Claims, Memberships, Support, role_of},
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
        let mut unchecked = Unchecked::default();
        notices.extend(differing_claims(&roles::claims_by_broker(client, &mut unchecked).await?));
        notices.extend(unchecked.warnings().iter().map(|warning| Notice {
            finding: warning.trim_end_matches('.').to_owned(),
            help: "Repeat the check when all brokers respond.".to_owned(),
        }));
    }
    Ok(notices)
}

/// The notice if the groups of a token depend on the broker. Only the operator knows which claim is right.
fn differing_claims(by_broker: &BTreeMap<i32, Claims>) -> Option<Notice> {
    let mut brokers_by_claims: BTreeMap<&Claims, Vec<String>> = BTreeMap::new();
    for (id, claims) in by_broker {
        brokers_by_claims.entry(claims).or_default().push(id.to_string());
    }
    if brokers_by_claims.len() < 2 {
        return None;
    }

    let mut variants = Vec::new();
    for (claims, ids) in brokers_by_claims {
        let quoted: Vec<String> = claims.iter().map(|claim| format!("`{claim}`")).collect();
        let names = if quoted.is_empty() { "none".to_owned() } else { quoted.join(" and ") };
        variants.push(format!("{names} on broker {}", ids.join(", ")));
    }
    Some(Notice {
        finding: format!(
            "the brokers read groups from different claims, so some can miss denials: {}",
            variants.join("; ")
        ),
        help: format!("Give {GROUPS_CLAIM} the same value on all brokers."),
    })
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
            Support::Foreign => "Add an entry for each user".to_owned(),
        };
        return Some(Notice {
            finding: format!("`{}` applies to a user of that name, not to {intended}", text()),
            help: format!("{replacement}, and then run `{revoke}`."),
        });
    }

    if support == Support::Foreign {
        return None;
    }

    // A slip in a grant shows when its user is refused. A slip in a denial shows nowhere else.
    let slip = slip_in_principal(&acl.principal).filter(|_| acl.permission == Permission::Deny);
    let finding = match check_group_or_role(&acl.principal) {
        _ if acl.principal.starts_with(USER_TYPE) => format!("`{}` {}", text(), slip?),
        _ if !is_group_or_role(&acl.principal) => {
            format!("`{}` matches no client (the types are User, Group and Role)", text())
        }
        Err(reason) => format!("`{}` matches no client ({reason})", text()),
        Ok(()) => format!("`{}` {}", text(), slip?),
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
            ("User:Group:devs", Support::Foreign, "for each user"),
            ("Group:*", Support::Enabled, "matches no client"),
            ("Role:a b", Support::Enabled, "matches no client"),
            ("group:devs", Support::Enabled, "matches no client"),
            ("User:group:devs", Support::Enabled, "write `Group:devs`"),
            ("Group:dev-*", Support::Enabled, "no patterns"),
            ("Role:x", Support::Enabled, "`chronik role create x`"),
        ] {
            let found = notices(principal, support);
            assert!(found.len() == 1 && found[0].contains(expected), "{principal}: {found:?}");
        }
    }

    #[test]
    fn a_missing_or_misspelled_claim_is_named_with_its_broker() {
        let claim = |name: &str| Claims::from([name.to_owned()]);
        let mut by_broker = BTreeMap::from([(1, claim("groups")), (2, claim("groups"))]);
        assert!(differing_claims(&by_broker).is_none());

        by_broker.extend([(3, claim("group")), (4, Claims::new())]);
        let finding = differing_claims(&by_broker).unwrap().finding;
        let variants = "none on broker 4; `group` on broker 3; `groups` on broker 1, 2";
        assert!(finding.ends_with(variants), "{finding}");
    }

    #[test]
    fn working_entries_have_none() {
        for principal in ["User:ann", "User:*", "Group:devs", "Role:known"] {
            assert_eq!(notices(principal, Support::Enabled), [""; 0]);
            assert_eq!(notices(principal, Support::Foreign), [""; 0]);
        }
    }
}
