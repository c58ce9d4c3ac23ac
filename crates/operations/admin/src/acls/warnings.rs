//! Warnings before a change of entries: entries that match nothing, and effects on other users.
//!
//! These are no errors, because Kafka accepts all such entries, and scripts rely on that.

use std::collections::BTreeSet;

use chronik_client::Client;
use chronik_security::acl::{
    Acl, GROUP_TYPE, Operation, PatternType, Permission, ResourceType, Roles, USER_TYPE, WILDCARD,
    is_group_or_role,
};

use super::{
    Entry, Resource,
    authorizer::{self, OPEN_ACCESS},
    operation_name, read,
    review::{self, Notice},
    user_named,
};
use crate::{
    command_line::command,
    lookup::{Lookup, Unchecked},
    rights::Right,
    roles::{self, Memberships, Support},
};

const FIRST_ENTRY: &str = "With allow.everyone.if.no.acl.found=true, the first entry takes all access \
                           there from the users that no entry allows.";

/// The warnings for the addition of entries.
pub async fn of_grant(client: &Client, added: &[Acl]) -> Vec<String> {
    of_grant_with(client, added, &Roles::default()).await
}

/// The same, if the `planned` roles are created together with the entries.
pub async fn of_grant_with(client: &Client, added: &[Acl], planned: &Roles) -> Vec<String> {
    let mut unchecked = Unchecked::default();
    let mut warnings = of_spelling(added);
    warnings.extend(denied_super_users(client, added, &mut unchecked).await);
    warnings.extend(of_groups_and_roles(client, added, planned, &mut unchecked).await);
    warnings.extend(unchecked.warnings());

    warnings.extend(of_first_entry(client, added).await);
    warnings
}

/// The warning for entries that close a resource which is open so far.
async fn of_first_entry(client: &Client, added: &[Acl]) -> Option<String> {
    let existing = match Right::DESCRIBE_CLUSTER.look_up(client, read(client)).await {
        Lookup::Known(existing) => existing,
        Lookup::NotPermitted(cause) | Lookup::Unavailable(cause) => {
            let all = uncovered_resources(added, &[])?;
            return Some(format!(
                "could not check whether this is the first entry for {all} ({cause}). {FIRST_ENTRY}"
            ));
        }
    };

    let for_everyone = added.iter().filter(|acl| allows_everything(acl));
    let covering: Vec<&Acl> = existing.iter().chain(for_everyone).collect();
    let first = uncovered_resources(added, &covering)?;
    if_open(client, format!("this is the first entry for {first}. {FIRST_ENTRY}")).await
}

/// The warning, unless resources without entries are known to be closed.
async fn if_open(client: &Client, warning: String) -> Option<String> {
    match authorizer::is_open(client).await {
        Lookup::Known(is_open) => is_open.then_some(warning),
        Lookup::NotPermitted(cause) | Lookup::Unavailable(cause) => {
            Some(format!("{warning} Could not check that key: {cause}."))
        }
    }
}

async fn of_groups_and_roles(
    client: &Client,
    added: &[Acl],
    planned: &Roles,
    unchecked: &mut Unchecked,
) -> Vec<String> {
    let Some(first) = added.iter().find(|acl| is_group_or_role(&acl.principal)) else {
        return Vec::new();
    };
    let principal = &first.principal;

    let memberships = Right::DESCRIBE_CLUSTER.look_up(client, roles::read(client)).await;
    let what = format!("whether {principal} can match");
    let Some(mut memberships) = memberships.or_note(&what, unchecked) else { return Vec::new() };
    if memberships.support == Support::Foreign {
        return vec![format!(
            "{principal} matches no user, unless the authorizer of this cluster has groups and roles."
        )];
    }

    memberships.include(planned);
    let mut notices = review::missing_roles(added, &memberships);
    notices.extend(review::missing_claim(added.iter().map(|acl| &*acl.principal), &memberships));
    notices.iter().map(Notice::text).collect()
}

/// The warnings for new members of roles.
#[must_use]
pub fn of_members(members: &[String], memberships: &Memberships) -> Vec<String> {
    let mut warnings = Vec::new();
    for member in members {
        warnings.extend(slip_in_principal(member).map(|slip| format!("`{member}` {slip}.")));
    }

    let notice = review::missing_claim(members.iter().map(String::as_str), memberships);
    warnings.extend(notice.as_ref().map(Notice::text));
    warnings
}

/// The warnings for the groups of a question.
#[must_use]
pub fn of_groups(names: &[String]) -> Vec<String> {
    names
        .iter()
        .filter_map(|name| slip_in_group(name))
        .map(|slip| format!("--group {slip}."))
        .collect()
}

/// The warning that the entries of a user or group are not all of its rights.
pub async fn of_other_paths(client: &Client, principal: &str) -> Option<String> {
    let mut unchecked = Unchecked::default();
    let what = format!("whether {principal} has the rights of roles");
    let memberships = Lookup::from(roles::read(client).await).or_note(&what, &mut unchecked);
    let Some(Memberships { roles, .. }) = memberships else { return unchecked.warnings().pop() };

    let mut own = roles.names();
    own.retain(|role| roles.members(role).contains(&principal));

    let remove = command(&["role", "remove", own.first()?, principal]);
    Some(format!(
        "{principal} has the rights of its roles: {}. `{remove}` ends a membership.",
        own.join(", ")
    ))
}

/// The warning for a removal that opens resources to all users. `remaining` are the entries after the change.
pub async fn of_removal(client: &Client, removed: &[Acl], remaining: &[Acl]) -> Option<String> {
    let opened = uncovered_resources(removed, &Vec::from_iter(remaining))?;
    let warning = format!(
        "this removes the last entry for {opened}. With {OPEN_ACCESS}=true, every user then has all access there."
    );
    if_open(client, warning).await
}

/// The warnings that need no cluster: one for each slip, however many entries have it.
#[must_use]
pub fn of_spelling(acls: &[Acl]) -> Vec<String> {
    let mut reported = BTreeSet::new();
    let mut warnings = Vec::new();
    for acl in acls {
        let slips =
            [slip_in_principal(&acl.principal), slip_in_resource(acl), slip_in_operation(acl)];
        for slip in slips.into_iter().flatten() {
            if reported.insert(slip.clone()) {
                warnings.push(format!("`{}` {slip}.", Entry::from(acl).text()));
            }
        }
    }
    warnings
}

pub(super) fn slip_in_principal(principal: &str) -> Option<String> {
    match principal.strip_prefix(GROUP_TYPE) {
        Some(name) => slip_in_group(name),
        None => slip_in_user(principal),
    }
}

fn slip_in_group(name: &str) -> Option<String> {
    // The name of a group in a directory has commas, as in `CN=devs,OU=a`.
    let is_distinguished = name.contains('=');

    let advice = if name != name.trim() {
        "remove the spaces"
    } else if name.contains(WILDCARD) {
        "names of groups have no patterns"
    } else if name.contains([',', ';']) && !is_distinguished {
        "name each group separately"
    } else {
        return None;
    };
    Some(format!("matches only a group with the exact name `{name}`; {advice}"))
}

fn slip_in_user(principal: &str) -> Option<String> {
    let name = principal.strip_prefix("User:").filter(|name| *name != WILDCARD)?;
    let typed = name.split_once(':').map(|(kind, rest)| (kind.trim().to_lowercase(), rest.trim()));
    // The name in a certificate can have an asterisk and commas.
    let is_certificate = name.contains('=');

    let advice = match typed {
        Some((kind, rest)) if kind == "user" => format!("write `{rest}` or `User:{rest}`"),
        Some((kind, rest)) if kind == "group" => format!("write `Group:{rest}` for the group"),
        Some((kind, rest)) if kind == "role" => format!("write `Role:{rest}` for the role"),
        _ if name == "anonymous" => "clients without a login are `ANONYMOUS`".to_owned(),
        _ if name != name.trim() => "remove the spaces".to_owned(),
        _ if name.contains(WILDCARD) && !is_certificate => {
            "names of users have no patterns".to_owned()
        }
        _ if name.contains([',', ';']) && !is_certificate => {
            "write one entry for each user".to_owned()
        }
        _ => return None,
    };
    Some(format!("matches only a user with the exact name `{name}`; {advice}"))
}

fn slip_in_resource(acl: &Acl) -> Option<String> {
    let name = &*acl.resource;
    if name == WILDCARD && acl.pattern_type == PatternType::Literal {
        return None;
    }

    if acl.pattern_type == PatternType::Prefixed && (name == "." || name.ends_with("..")) {
        return Some(format!(
            "matches only names that begin with `{name}`; it is no regular expression"
        ));
    }

    let is_topic = acl.resource_type == ResourceType::Topic;
    let is_legal_in_topic = |letter: char| letter.is_ascii_alphanumeric() || "._-".contains(letter);
    let advice = if name.contains(WILDCARD) {
        "`*` is a pattern only at the end of a name"
    } else if name != name.trim() {
        "remove the spaces"
    } else if name.contains(',') {
        "write one entry for each name"
    } else if is_topic && !name.chars().all(is_legal_in_topic) {
        "names of topics have only ASCII letters, digits, `.`, `_` and `-`"
    } else {
        return None;
    };

    Some(match is_topic {
        true => format!("cannot match, because no topic can have the name `{name}`; {advice}"),
        false => format!("matches only the exact text `{name}`; {advice}"),
    })
}

fn slip_in_operation(acl: &Acl) -> Option<String> {
    use Operation::{
        Alter, AlterConfigs, ClusterAction, Create, Delete, DescribeConfigs, IdempotentWrite, Read,
        Write,
    };

    let unchecked: &[Operation] = match acl.resource_type {
        ResourceType::Topic => &[ClusterAction, IdempotentWrite],
        ResourceType::Group => &[Write, Create, Alter, ClusterAction, IdempotentWrite],
        ResourceType::TransactionalId => {
            &[Read, Create, Delete, Alter, DescribeConfigs, AlterConfigs]
        }
        ResourceType::Cluster => &[Read, Write],
        _ => &[],
    };
    // Allowing such an operation is harmless, and can imply `describe`.
    let is_void = acl.permission == Permission::Deny && unchecked.contains(&acl.operation);
    let operation = operation_name(acl.operation);
    is_void.then(|| {
        format!("cannot match, because no request needs `{operation}` on {}", Resource::of(acl))
    })
}

async fn denied_super_users(
    client: &Client,
    acls: &[Acl],
    unchecked: &mut Unchecked,
) -> Vec<String> {
    let mut names = BTreeSet::new();
    for acl in acls.iter().filter(|acl| acl.permission == Permission::Deny) {
        names.extend(acl.principal.strip_prefix(USER_TYPE).filter(|name| *name != WILDCARD));
    }

    let mut warnings = Vec::new();
    for name in names {
        // No client has an invalid name.
        let Ok(user) = user_named(name) else { continue };
        let is_super_user = authorizer::is_super_user(client, &user).await;
        if is_super_user.or_note("whether super.users overrides a denial", unchecked) == Some(true)
        {
            let user = user.as_str();
            warnings.push(format!(
                "no entry can deny {user} anything, because super.users has this user."
            ));
        }
    }
    warnings
}

fn allows_everything(acl: &Acl) -> bool {
    acl.permission == Permission::Allow
        && &*acl.principal == "User:*"
        && &*acl.host == WILDCARD
        && acl.operation == Operation::All
}

/// The resources of `acls` to which none of `others` applies, as a list; `None` if there are none.
pub(super) fn uncovered_resources(acls: &[Acl], others: &[&Acl]) -> Option<String> {
    let uncovered: BTreeSet<String> = acls
        .iter()
        .map(Resource::of)
        .filter(|resource| !others.iter().any(|other| covers(other, resource)))
        .map(|resource| resource.to_string())
        .collect();
    (!uncovered.is_empty()).then(|| Vec::from_iter(uncovered).join(", "))
}

/// Whether an entry applies to all resources of a pattern.
fn covers(acl: &Acl, resource: &Resource) -> bool {
    let has_names = match acl.pattern_type {
        PatternType::Literal => &*acl.resource == WILDCARD || resource.is_of(acl),
        PatternType::Prefixed => resource.name.starts_with(&*acl.resource),
    };
    acl.resource_type == resource.resource_type && has_names
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::acls::{Grant, parse_principal};

    fn warnings(user: &str, resource: &str) -> Vec<String> {
        let grant = Grant {
            principal: parse_principal(user).unwrap(),
            operations: vec![Operation::Read, Operation::Describe],
            resource: resource.parse().unwrap(),
            host: WILDCARD.to_owned(),
            permission: Permission::Deny,
        };
        of_spelling(&grant.entries())
    }

    #[test]
    fn each_slip_has_one_warning() {
        for (user, resource, advice) in [
            ("bob", "topic: hr.pay", "remove the spaces"),
            ("bob", "topic:*.pay", "only at the end"),
            ("bob", "topic:**", "only at the end"),
            ("bob", "topic:.*", "no regular expression"),
            ("anonymous", "topic:a", "ANONYMOUS"),
            ("bob", "topic:hr/pay", "only ASCII letters"),
            ("bob", "topic:a,b", "for each name"),
            ("bob", "group: hr", "remove the spaces"),
            ("bob", "cluster", "no request needs `read`"),
            ("user:bob", "topic:a", "write `bob`"),
            ("User: bob", "topic:a", "remove the spaces"),
            ("group:devs", "topic:a", "write `Group:devs`"),
            ("User:Role:pay", "topic:a", "write `Role:pay`"),
            ("Group:dev-*", "topic:a", "no patterns"),
            ("Group:a,Group:b", "topic:a", "each group"),
            ("app-*", "topic:a", "no patterns"),
            ("ann,bob", "topic:a", "for each user"),
        ] {
            let found = warnings(user, resource);
            assert!(found.len() == 1 && found[0].contains(advice), "{user} {resource}: {found:?}");
        }
    }

    #[test]
    fn usual_entries_have_none() {
        for user in ["*", "User:bob", "CN=*.example.com,O=a", "system:serviceaccount:a:b"] {
            for resource in ["topic:*", "topic:hr.*", "topic:a_b-c", "group:my app"] {
                assert_eq!(warnings(user, resource), [""; 0]);
            }
        }
    }
}
