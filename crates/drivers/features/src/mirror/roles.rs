//! Copy of roles and their members.
//!
//! **Not here:** their order among the changes of access control entries (`rights`).

use std::collections::BTreeSet;

use chronik_client::{Client, Rejection};
use chronik_controller::{MirrorChange, RECORD_VERSION, Refusals};
use chronik_core::controller::client::split_by_weight;
use chronik_metadata::Mirror;
use chronik_mirror::{Cause, CauseKind, Declarations};
use chronik_protocol::messages::{ApiVersionsRequest, DescribeRolesRequest};
use chronik_security::acl::{Acl, Permission, ROLE_TYPE, RoleEntry, Roles};

use super::Context;
use super::rights::BYTES_PER_WEIGHT;
use super::source::{cause, rejected};

/// The difference between the roles of the source and the local ones.
pub(super) struct Difference {
    /// As in [`MirrorChange::CopyRoles`].
    pub changes: Vec<(RoleEntry, bool)>,
    /// The changes that are not copied.
    pub notices: Vec<Cause>,
}

/// The level from which a source knows roles. A mirror can copy a cluster of any release.
const SOURCE_ROLES_LEVEL: i16 = 11;

/// The roles of the source; `None` if it cannot have any.
pub(super) async fn list(client: &Client) -> Result<Option<Roles>, Cause> {
    // Kafka and earlier releases close the connection at an unknown request.
    if !has_roles_level(client).await? {
        return Ok(None);
    }

    let reply = client
        .call(&DescribeRolesRequest { only_own: false, copied_by: None })
        .await
        .map_err(cause)?;
    let response = reply.decode().map_err(cause)?;
    Rejection::check(response.error_code, response.error_message.as_deref())
        .map_err(|rejection| rejected("list the roles", rejection))?;

    let mut roles = Roles::default();
    for role in &response.roles {
        roles.add(&role.name, &role.members);
    }
    Ok(Some(roles))
}

async fn has_roles_level(client: &Client) -> Result<bool, Cause> {
    let request = ApiVersionsRequest {
        client_software_name: "chronik".into(),
        client_software_version: env!("CARGO_PKG_VERSION").into(),
        ..Default::default()
    };
    let reply = match client.call(&request).await {
        Err(chronik_client::Error::Unsupported { .. }) => return Ok(false),
        reply => reply.map_err(cause)?,
    };
    let response = reply.decode().map_err(cause)?;
    Rejection::check(response.error_code, None)
        .map_err(|rejection| rejected("list the features", rejection))?;

    let feature = response.finalized_features.iter().find(|feature| feature.name == RECORD_VERSION);
    Ok(feature.is_some_and(|feature| feature.max_version_level >= SOURCE_ROLES_LEVEL))
}

/// Only what the mirror has copied is removed.
pub(super) fn difference(
    listed: &Roles,
    local: &Roles,
    mirror: &Mirror,
    declared: &Declarations,
) -> Difference {
    let notice = |what: &str, entry: &RoleEntry| {
        let text = format!("{what}: {} of Role:{}.", entry.member.as_ref()?, entry.role);
        Some(CauseKind::RightsKept.because(text))
    };
    let kept = &declared.exemptions.members;
    let mut notices: Vec<_> = kept
        .iter()
        .filter_map(|entry| notice("A member that the source has removed stays", entry))
        .collect();

    // A moved user stays in a role whose entries follow the source, and so gets the grants that the source adds to it.
    for entry in local.entries().filter(|entry| !listed.contains(entry) && !kept.contains(entry)) {
        let has_moved = |principal: &str| declared.principals.0.contains(principal);
        let is_shared = !has_moved(&format!("{ROLE_TYPE}{}", entry.role));
        if is_shared && entry.member.as_deref().is_some_and(has_moved) {
            notices.extend(notice(
                "A member that the source lacks gets the grants of its role",
                &entry,
            ));
        }
    }

    let removed = mirror.roles.iter().filter(|one| !listed.contains(one) && !kept.contains(*one));
    let mut changes: Vec<_> = removed.map(|entry| (entry.clone(), false)).collect();
    // A role is deleted after its members.
    changes.reverse();

    for entry in listed.entries().filter(|entry| !local.contains(entry)) {
        match declared.principals.has_role_entry(&entry) {
            true => notices.extend(notice("A member of the source is not copied", &entry)),
            false => changes.push((entry, true)),
        }
    }
    Difference { changes, notices }
}

/// Sends the changes that restrict rights first. `acls` are the entries of the source.
pub(super) async fn send(
    ctx: &Context,
    mut changes: Vec<(RoleEntry, bool)>,
    acls: &BTreeSet<Acl>,
) -> Result<Refusals, Cause> {
    let denials = acls.iter().filter(|acl| acl.permission == Permission::Deny);
    let denying: BTreeSet<_> =
        denials.filter_map(|acl| acl.principal.strip_prefix(ROLE_TYPE)).collect();
    // The sort is stable, so a role keeps its place among its members.
    changes.sort_by_key(|(entry, is_added)| denying.contains(&*entry.role) != *is_added);

    let weighted = changes.into_iter().map(|(entry, is_added)| {
        let weight = weight_of(&entry);
        ((entry, is_added), weight)
    });
    let mut refusals = Refusals::new();
    for part in split_by_weight(weighted) {
        refusals.extend(ctx.send(MirrorChange::CopyRoles(part)).await?);
    }
    Ok(refusals)
}

/// The weight of a role or a member in a request to the controller.
pub(super) fn weight_of(entry: &RoleEntry) -> usize {
    1 + (entry.role.len() + entry.member.as_deref().map_or(0, str::len)) / BYTES_PER_WEIGHT
}
