//! Copy of access control entries, and the task that also copies roles and quotas. Only a complete listing without errors removes any.

use std::collections::BTreeSet;
use std::sync::Arc;

use chronik_client::{Client, Rejection};
use chronik_controller::{MirrorChange, Refusals};
use chronik_core::Core;
use chronik_core::controller::client::split_by_weight;
use chronik_metadata::{MetadataImage, Mirror};
use chronik_mirror::{
    Cause, CauseKind, Declarations, MovedPrincipals, is_write_fence, matching_names,
};
use chronik_protocol::messages::DescribeAclsRequest;
use chronik_security::acl::{Acl, Operation, PatternType, Permission, ResourceType};
use chronik_types::ErrorCode;

use super::exemptions::Takeover;
use super::rounds::Rounds;
use super::source::{cause, rejected};
use super::state::Task;
use super::topics::INTERVAL;
use super::{Context, local_rights, quotas, roles};
use crate::mutations;

/// The code of each filter that matches everything.
const ANY: i8 = 1;
/// The bytes of names that weigh as much as a small item of a request.
pub(super) const BYTES_PER_WEIGHT: usize = 128;

pub(super) async fn run(ctx: Arc<Context>) {
    let mut rounds = Rounds::new(&ctx, Task::Rights, "copy ACLs and quotas", INTERVAL);
    let mut takeover = Takeover::default();
    loop {
        let causes = match ctx.source.client().await {
            Ok(client) => {
                let acls = copy_acls(&ctx, client, &mut takeover).await;
                let quotas = quotas::copy(&ctx, client).await;
                [causes(acls), causes(quotas)].concat()
            }
            Err(cause) => vec![cause],
        };
        rounds.report(causes);
        rounds.pause().await;
    }
}

fn causes(result: Result<Refusals, Cause>) -> Vec<Cause> {
    let refused = |(what, error)| {
        CauseKind::NotCreated.because(format!("This cluster does not accept {what}: {error}"))
    };
    match result {
        Ok(refusals) => refusals.into_iter().map(refused).collect(),
        Err(cause) => vec![cause],
    }
}

/// The entries of the source that this cluster knows; `None` if it has no authorizer, or no API for them.
pub(super) async fn list_acls(client: &Client) -> Result<Option<BTreeSet<Acl>>, Cause> {
    let request = DescribeAclsRequest {
        resource_type_filter: ANY,
        resource_name_filter: None,
        pattern_type_filter: ANY,
        principal_filter: None,
        host_filter: None,
        operation: ANY,
        permission_type: ANY,
    };
    let reply = match client.call(&request).await {
        Err(chronik_client::Error::Unsupported { .. }) => return Ok(None),
        reply => reply.map_err(cause)?,
    };
    let response = reply.decode().map_err(cause)?;
    match Rejection::check(response.error_code, response.error_message.as_deref()) {
        Err(rejection) if rejection.code == ErrorCode::SecurityDisabled => return Ok(None),
        checked => checked.map_err(|rejection| rejected("list the ACLs", rejection))?,
    }

    let acls = response.resources.iter().flat_map(|resource| {
        resource.acls.iter().filter_map(|entry| {
            Some(Acl {
                resource_type: ResourceType::from_code(resource.resource_type)?,
                pattern_type: PatternType::from_code(resource.pattern_type)?,
                resource: (*resource.resource_name).into(),
                principal: (*entry.principal).into(),
                host: (*entry.host).into(),
                operation: Operation::from_code(entry.operation)?,
                permission: Permission::from_code(entry.permission_type)?,
            })
        })
    });
    Ok(Some(acls.collect()))
}

/// The entries that the mirror copies.
async fn list_copied_acls(client: &Client) -> Result<Option<BTreeSet<Acl>>, Cause> {
    let mut listed = match list_acls(client).await {
        Err(_) if mutations::remove_acls_after_error() => Some(BTreeSet::new()),
        listed => listed?,
    };
    if let Some(listed) = &mut listed {
        listed.retain(|acl| !is_write_fence(acl));
    }
    Ok(listed)
}

/// Fails if records that the source protects would be open to all clients of this cluster.
pub(super) async fn check_protection(ctx: &Context, client: &Client) -> Result<(), Cause> {
    if !ctx.definition.copies_acls || ctx.core.options.authorizer.is_some() {
        return Ok(());
    }

    let is_protected = match list_copied_acls(client).await {
        Ok(listed) => listed.is_some_and(|listed| !listed.is_empty()),
        Err(cause) if cause.kind == CauseKind::Denied => true,
        Err(cause) => return Err(cause),
    };
    match is_protected {
        true => Err(CauseKind::Unprotected
            .because("The source has ACLs, but this cluster has no authorizer.")),
        false => Ok(()),
    }
}

async fn copy_acls(
    ctx: &Context,
    client: &Client,
    takeover: &mut Takeover,
) -> Result<Refusals, Cause> {
    check_protection(ctx, client).await?;
    let Some(listed) = list_copied_acls(client).await? else { return Ok(Refusals::new()) };
    let listed_roles = roles::list(client).await;
    let exemptions = takeover.exemptions(ctx, &listed, &listed_roles).await?;

    let image = ctx.image();
    let Some(mirror) = image.mirror(ctx.name()) else { return Ok(Refusals::new()) };
    let declared = Declarations { exemptions, ..local_rights::declarations(&image, mirror) };
    let AclDifference { changes, mut notices } =
        difference(&ctx.core, &listed, &image, mirror, &declared);

    let mut role_changes = Vec::new();
    if let Ok(Some(listed_roles)) = &listed_roles {
        let difference = roles::difference(listed_roles, image.acls().roles(), mirror, &declared);
        role_changes = difference.changes;
        notices.extend(difference.notices);
    }
    ctx.state.set_causes(Task::KeptRights, notices);

    // Restrictions go first, so that between two requests no client has a right that it has neither before nor
    // after all of them. A member can gain or lose rights by its role, so roles are in the middle.
    let (widening, restricting): (Vec<_>, Vec<_>) =
        changes.into_iter().partition(AclChange::widens_access);
    let mut refusals = send_acls(ctx, restricting).await?;

    // No grant is copied while a denial that the source applies to a group or a role can be missing here.
    listed_roles?;

    // The roles were listed after the entries. The source can have added a denial in between, and then the member that
    // it limits. The next round has both.
    if !role_changes.is_empty() {
        let later = list_copied_acls(client).await?.unwrap_or_default();
        let is_restriction =
            |acl: &Acl| (acl.permission == Permission::Deny) == later.contains(acl);
        if later.symmetric_difference(&listed).any(is_restriction) {
            return Ok(refusals);
        }
    }

    refusals.extend(roles::send(ctx, role_changes, &listed).await?);
    refusals.extend(send_acls(ctx, widening).await?);
    Ok(refusals)
}

/// The addition or removal of an entry.
struct AclChange {
    acl: Acl,
    is_added: bool,
}

impl AclChange {
    /// Whether it adds a grant or removes a denial.
    fn widens_access(&self) -> bool {
        (self.acl.permission == Permission::Allow) == self.is_added
    }
}

async fn send_acls(ctx: &Context, changes: Vec<AclChange>) -> Result<Refusals, Cause> {
    let weighted = changes.into_iter().map(|AclChange { acl, is_added }| {
        let weight = weight_of(&acl);
        ((acl, is_added), weight)
    });

    let mut refusals = Refusals::new();
    for part in split_by_weight(weighted) {
        refusals.extend(ctx.send(MirrorChange::CopyAcls(part)).await?);
    }
    Ok(refusals)
}

/// The difference between the entries of the source and the local ones.
struct AclDifference {
    changes: Vec<AclChange>,
    /// The changes that are not copied, as far as an operator should know them.
    notices: Vec<Cause>,
}

fn difference(
    core: &Core,
    listed: &BTreeSet<Acl>,
    image: &MetadataImage,
    mirror: &Mirror,
    declared: &Declarations,
) -> AclDifference {
    let exempt = &declared.exemptions.acls;
    let kept = exempt.iter().filter(|acl| image.acls().contains(acl));
    let mut notices: Vec<_> =
        kept.map(|acl| notice("An ACL that the source has deleted stays", acl)).collect();

    // An entry is removed only if the mirror has copied it and a complete listing lacks it. So neither a
    // failed request nor the source can remove the entries of a local administrator.
    let deleted = mirror.acls.iter().filter(|acl| !listed.contains(*acl) && !exempt.contains(*acl));
    let mut changes: Vec<_> =
        deleted.map(|acl| AclChange { acl: acl.clone(), is_added: false }).collect();

    let own: Vec<Acl> = image.acls().iter().filter(|acl| !mirror.acls.contains(acl)).collect();
    for acl in listed.iter().filter(|acl| !image.acls().contains(acl)) {
        let is_open = || {
            let name = BTreeSet::from([acl.resource.to_string()]);
            let applies = |entry: Acl| matching_names(&entry, acl.resource_type, &name).count() > 0;
            local_rights::is_open(core) && !image.acls().iter().any(applies)
        };
        let has_moved = declared.principals.has_acl(acl);
        if has_moved || exempt.contains(acl) || declared.is_fence(acl, &own, is_open) {
            // The grants of a moved user are managed here. A denial can be meant for both clusters. Where a resource
            // without entries is open to all users, a grant also closes it, or is the only way past other new entries.
            if !has_moved || acl.permission == Permission::Deny || local_rights::is_open(core) {
                notices.push(notice("An ACL of the source is not copied", acl));
            }
        } else {
            changes.push(AclChange { acl: acl.clone(), is_added: true });
        }
    }
    AclDifference { changes, notices }
}

/// Whether the source has a change of the rights of these principals that the mirror has not copied yet.
pub(super) async fn is_behind(
    core: &Core,
    client: &Client,
    image: &MetadataImage,
    mirror: &Mirror,
    principals: &MovedPrincipals,
) -> Result<bool, Cause> {
    let declared = local_rights::declarations(image, mirror);
    let mut is_behind = false;
    if let Some(listed) = list_copied_acls(client).await? {
        let changes = difference(core, &listed, image, mirror, &declared).changes;
        is_behind |= changes.iter().any(|change| principals.has_acl(&change.acl));

        if let Some(listed) = roles::list(client).await? {
            let changes =
                roles::difference(&listed, image.acls().roles(), mirror, &declared).changes;
            is_behind |= changes.iter().any(|(entry, _)| principals.has_role_entry(entry));
        }
    }
    if let Some(listed) = quotas::list(client).await? {
        let changes = quotas::changes(&listed, image, mirror);
        is_behind |= changes.iter().any(|change| principals.has_quota(&change.entity));
    }
    Ok(is_behind)
}

/// The weight of an entry in a request to the controller.
pub(super) fn weight_of(acl: &Acl) -> usize {
    1 + (acl.resource.len() + acl.principal.len() + acl.host.len()) / BYTES_PER_WEIGHT
}

fn notice(what: &str, acl: &Acl) -> Cause {
    CauseKind::RightsKept.because(format!("{what}: {}.", text_of(acl)))
}

pub(super) fn text_of(acl: &Acl) -> String {
    let Acl { permission, principal, operation, resource_type, resource, .. } = acl;
    let star = if acl.pattern_type == PatternType::Prefixed { "*" } else { "" };
    format!("{permission:?} {principal} {operation:?} on {resource_type:?} {resource}{star}")
}
