//! Copy of roles and their members.
//!
//! **Not here:** their order among the changes of access control entries (`rights`).

use std::collections::BTreeSet;

use chronik_client::{Client, Rejection};
use chronik_controller::{MirrorChange, RECORD_VERSION, ROLES_LEVEL, Refusals};
use chronik_core::controller::client::split_by_weight;
use chronik_metadata::Mirror;
use chronik_mirror::{Cause, CauseKind};
use chronik_protocol::messages::{ApiVersionsRequest, DescribeRolesRequest};
use chronik_security::acl::{RoleEntry, Roles};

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
    Ok(feature.is_some_and(|feature| feature.max_version_level >= ROLES_LEVEL))
}

/// Only what the mirror has copied is removed. The roles in `kept` lose nothing, and those in `closed` gain nothing.
pub(super) fn difference(
    listed: &Roles,
    local: &Roles,
    mirror: &Mirror,
    kept: &BTreeSet<&str>,
    closed: &BTreeSet<&str>,
) -> Difference {
    let mut changes = Vec::new();
    let mut notices = Vec::new();
    for entry in mirror.roles.iter().filter(|entry| !listed.contains(entry)) {
        if !kept.contains(&*entry.role) || !local.contains(entry) {
            changes.push((entry.clone(), false));
        } else if let Some(member) = &entry.member {
            let role = &entry.role;
            let text =
                format!("A member that the source has removed stays: {member} of Role:{role}.");
            notices.push(CauseKind::RightsKept.because(text));
        }
    }
    // A role is deleted after its members.
    changes.reverse();

    for entry in listed.entries().filter(|entry| !local.contains(entry)) {
        if !closed.contains(&*entry.role) {
            changes.push((entry, true));
        } else if let Some(member) = &entry.member {
            let role = &entry.role;
            let text = format!("A member of the source is not copied: {member} of Role:{role}.");
            notices.push(CauseKind::RightsKept.because(text));
        }
    }
    Difference { changes, notices }
}

pub(super) async fn send(
    ctx: &Context,
    changes: Vec<(RoleEntry, bool)>,
) -> Result<Refusals, Cause> {
    let weighted = changes.into_iter().map(|(entry, is_added)| {
        let bytes = entry.role.len() + entry.member.as_deref().map_or(0, str::len);
        ((entry, is_added), 1 + bytes / BYTES_PER_WEIGHT)
    });

    let mut refusals = Refusals::new();
    for part in split_by_weight(weighted) {
        refusals.extend(ctx.send(MirrorChange::CopyRoles(part)).await?);
    }
    Ok(refusals)
}
