//! A block: the denials that together end all access of a user.
//!
//! Each request is checked against the present entries, so a block also applies to open connections, sessions of the
//! console and tokens. It has no state of its own, and so works with Kafka too.

use chronik_client::Client;
use chronik_security::{
    Principal,
    acl::{Acl, CLUSTER, Operation, PatternType, Permission, ResourceType, USER_TYPE, WILDCARD},
};

use super::{
    authorizer::{self, OPEN_ACCESS},
    warnings::uncovered_resources,
};
use crate::{Result, command_line::command, lookup::Unchecked, roles, users};

/// The reason not to add a block, or not to remove its entries.
#[derive(Debug)]
pub struct Obstacle {
    /// What the change would do, without a final period.
    pub cause: String,
    /// The next step.
    pub help: String,
}

/// The entries of a block, for a principal such as `User:ann`.
#[must_use]
pub fn entries(principal: &str) -> Vec<Acl> {
    let denial = |(resource_type, resource): (ResourceType, &str)| Acl {
        resource_type,
        pattern_type: PatternType::Literal,
        resource: resource.into(),
        principal: principal.into(),
        host: WILDCARD.into(),
        operation: Operation::All,
        permission: Permission::Deny,
    };

    // The cluster is first, so that a blocked administrator cannot remove the others.
    let resources = [
        (ResourceType::Cluster, CLUSTER),
        (ResourceType::Topic, WILDCARD),
        (ResourceType::Group, WILDCARD),
        (ResourceType::TransactionalId, WILDCARD),
    ];
    resources.map(denial).into()
}

/// The entries that `block` has to add.
///
/// A denial that exists already must outlast the block. Entries have no field for that, so a note records it.
#[must_use]
pub fn to_add(principal: &str, existing: &[Acl]) -> Vec<Acl> {
    // A denial that exists can be the copy of a mirror, which would end with that of the source. Adding it makes it local.
    let mut added = entries(principal);
    if !is_blocked(principal, existing) {
        let notes: Vec<Acl> =
            added.iter().filter(|denial| existing.contains(denial)).map(note_of).collect();
        added.extend(notes);
    }
    added
}

/// The entries that [`to_add`] has added, without the denials that were there before.
#[must_use]
pub fn to_remove(principal: &str, existing: &[Acl]) -> Vec<Acl> {
    let note_or_denial =
        |denial| Some(note_of(&denial)).filter(|note| existing.contains(note)).unwrap_or(denial);
    entries(principal).into_iter().map(note_or_denial).collect()
}

/// An entry that says that `denial` is older than the block. It has no effect, because the block denies all groups.
fn note_of(denial: &Acl) -> Acl {
    let resource = format!("denied-before-block-{:?}", denial.resource_type).to_lowercase();
    Acl { resource_type: ResourceType::Group, resource: resource.into(), ..denial.clone() }
}

/// The warning if the cluster knows no user of this name, which is probably not the one that the broker sees.
pub async fn of_unknown_user(
    client: &Client,
    user: &Principal,
    existing: &[Acl],
) -> Option<String> {
    let name = user.name();
    if existing.iter().any(|acl| *acl.principal == *user.as_str()) {
        return None;
    }

    let has_password = users::read(client).await.is_ok_and(|users| users.contains_key(name));
    let has_role = roles::read(client).await.is_ok_and(|found| !found.roles.of(user).is_empty());
    (!has_password && !has_role).then(|| {
        format!(
            "no password, entry or role has the name {name}, so check its spelling. The name of a user with a token \
             is the claim sub by default. The audit log shows it."
        )
    })
}

/// Whether `existing` has all entries of a block.
#[must_use]
pub fn is_blocked(principal: &str, existing: &[Acl]) -> bool {
    entries(principal).iter().all(|entry| existing.contains(entry))
}

/// Whether an entry is a denial or a note of a block in `existing`. Only `user unblock` removes such an entry.
#[must_use]
pub fn is_part(acl: &Acl, existing: &[Acl]) -> bool {
    let is_of_denial = |denial: &Acl| acl == denial || *acl == note_of(denial);
    is_user(&acl.principal)
        && entries(&acl.principal).iter().any(is_of_denial)
        && is_blocked(&acl.principal, existing)
}

/// `user block` takes the name of one user.
fn is_user(principal: &str) -> bool {
    principal.strip_prefix(USER_TYPE).is_some_and(|name| name != WILDCARD)
}

/// The reason not to remove these entries from `existing`, if that would end a block.
#[must_use]
pub fn obstacle_to_removal(removed: &[Acl], existing: &[Acl]) -> Option<Obstacle> {
    let part = removed.iter().find(|acl| is_part(acl, existing))?;
    let name = part.principal.strip_prefix(USER_TYPE)?;
    Some(Obstacle {
        cause: format!("this would end the block of user {name}"),
        help: format!("`{}` ends the block.", command(&["user", "unblock", name])),
    })
}

/// Checks that a block stops the user, and only that user. `login` is the name with which the client has logged in.
///
/// # Errors
/// See [`chronik_client::Error`].
pub async fn find_obstacle(
    client: &Client,
    user: &Principal,
    login: Option<&str>,
    existing: &[Acl],
    unchecked: &mut Unchecked,
) -> Result<Option<Obstacle>> {
    let name = user.name();

    let is_super_user = authorizer::is_super_user(client, user).await;
    if is_super_user.or_note("whether super.users overrides the block", unchecked) == Some(true) {
        return Ok(Some(Obstacle {
            cause: format!("no entry applies to {name}, because super.users has this user"),
            help: "Remove the user from super.users on all nodes, and restart them one at a time."
                .to_owned(),
        }));
    }

    // Kafka does not say who a client is.
    let own = roles::own(client).await?;
    if own.map_or(login == Some(name), |own| own.principal == user.as_str()) {
        return Ok(Some(Obstacle {
            cause: format!("this command has logged in as {name}, who could not end the block"),
            help: "Run the command as another user.".to_owned(),
        }));
    }

    // Any entry, also a denial for one user, closes its resources to all users without a grant.
    let covering: Vec<&Acl> = existing.iter().collect();
    let Some(open) = uncovered_resources(&entries(user.as_str()), &covering) else {
        return Ok(None);
    };
    let is_open = authorizer::is_open(client).await;
    let is_open = is_open.or_note(&format!("whether {OPEN_ACCESS} is true"), unchecked);
    Ok((is_open == Some(true)).then(|| Obstacle {
        cause: format!(
            "with {OPEN_ACCESS}=true, the first entry for {open} would also stop all users without a grant"
        ),
        help: format!(
            "Grant the other users their rights, and set that key to false. `{}` stops new logins with a password.",
            command(&["user", "delete", name])
        ),
    }))
}
