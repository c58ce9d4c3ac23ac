//! Copy of access control entries, roles and quotas. Only a complete listing without errors removes any.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use chronik_client::{Client, Rejection};
use chronik_controller::{CopiedQuota, MirrorChange, Refusals, check_roles_level};
use chronik_core::controller::client::split_by_weight;
use chronik_metadata::MetadataImage;
use chronik_metadata::record::MirrorState;
use chronik_mirror::{Cause, CauseKind, Moved, is_write_fence};
use chronik_protocol::messages::{DescribeAclsRequest, DescribeClientQuotasRequest};
use chronik_security::acl::{
    Acl, Operation, PatternType, Permission, ResourceType, is_group_or_role,
};
use chronik_security::quota::{Quota, QuotaEntity};
use chronik_types::ErrorCode;
use chronik_types::internal_topics::CONSUMER_OFFSETS;

use super::report::{Depth, Reports};
use super::rounds::Rounds;
use super::source::{cause, rejected};
use super::state::Task;
use super::topics::INTERVAL;
use super::{Context, roles};
use crate::mutations;

/// The code of each filter that matches everything.
const ANY: i8 = 1;
/// The bytes of names that weigh as much as a small item of a request.
pub(super) const BYTES_PER_WEIGHT: usize = 128;

pub(super) async fn run(ctx: Arc<Context>) {
    let mut rounds = Rounds::new(&ctx, Task::Rights, "copy ACLs and quotas", INTERVAL);
    loop {
        let causes = match ctx.source.client().await {
            Ok(client) => {
                let acls = copy_acls(&ctx, client).await;
                let quotas = copy_quotas(&ctx, client).await;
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

async fn copy_acls(ctx: &Context, client: &Client) -> Result<Refusals, Cause> {
    let listed = match list_acls(client).await {
        Err(_) if mutations::remove_acls_after_error() => Some(BTreeSet::new()),
        listed => listed?,
    };
    let image = ctx.image();
    let Some(mut listed) = listed else { return Ok(Refusals::new()) };
    let Some(mirror) = image.mirror(ctx.name()) else { return Ok(Refusals::new()) };
    listed.retain(|acl| !is_write_fence(acl));
    let listed_roles = roles::list(client).await;

    let moved = moved(ctx, &image, &listed).await;
    // An entry is removed only if the mirror has copied it and a complete listing lacks it. So neither a
    // failed request nor the source can remove the entries of a local administrator.
    let deleted = mirror.acls.iter().filter(|acl| !listed.contains(*acl));
    let (deleted, deleted_in_both): (Vec<_>, Vec<_>) =
        deleted.partition(|acl| image.acls().contains(acl));
    let added: Vec<_> = listed.iter().filter(|acl| !image.acls().contains(acl)).collect();
    let exceptions = moved.exceptions(&deleted, &added);

    let mut changes = Vec::new();
    let mut notices = Vec::new();
    for acl in deleted.into_iter().chain(deleted_in_both) {
        match exceptions.kept.contains(acl) {
            true => notices.push(notice("An ACL that the source has deleted stays", acl)),
            false => changes.push(AclChange { acl: acl.clone(), is_added: false }),
        }
    }
    for acl in added {
        match exceptions.withheld.contains(acl) {
            true => notices.push(notice("An ACL of the source is not copied", acl)),
            false => changes.push(AclChange { acl: acl.clone(), is_added: true }),
        }
    }

    let mut role_changes = Vec::new();
    if let Ok(Some(listed_roles)) = &listed_roles {
        let local: Vec<Acl> = image.acls().iter().collect();
        let kept = moved.kept_roles(&local, &exceptions);
        let closed = moved.closed_roles(&local);
        let difference =
            roles::difference(listed_roles, image.acls().roles(), mirror, &kept, &closed);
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
    let needs_level = listed_roles?.is_some_and(|roles| {
        !roles.is_empty() || listed.iter().any(|acl| is_group_or_role(&acl.principal))
    });
    if needs_level && let Err(error) = check_roles_level(&image, "A source with groups or roles") {
        refusals.push(("roles and new grants".to_owned(), error));
        return Ok(refusals);
    }

    refusals.extend(roles::send(ctx, role_changes).await?);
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
        let bytes = acl.resource.len() + acl.principal.len() + acl.host.len();
        ((acl, is_added), 1 + bytes / BYTES_PER_WEIGHT)
    });

    let mut refusals = Refusals::new();
    for part in split_by_weight(weighted) {
        refusals.extend(ctx.send(MirrorChange::CopyAcls(part)).await?);
    }
    Ok(refusals)
}

/// What has moved to this cluster. `listed` are the entries of the source.
async fn moved(ctx: &Context, image: &MetadataImage, listed: &BTreeSet<Acl>) -> Moved {
    let cut_over = image
        .mirrored_topics(ctx.name())
        .filter(|(_, mirror)| mirror.record.state() != MirrorState::Copying);
    let topics = cut_over.map(|(topic, _)| topic.name.to_string()).collect();
    let acls: Vec<_> = image.acls().iter().collect();

    let reports = Reports::collect(&ctx.mirrors, image, ctx.name(), Depth::GroupNames).await;
    let mut groups = reports.groups;
    let shards = image.topic_named(CONSUMER_OFFSETS).map_or(0, |topic| topic.partitions.len());
    if reports.listed_shards.len() < shards {
        // While a coordinator does not answer, each group that an entry names can be in use.
        let of_groups =
            acls.iter().chain(listed).filter(|acl| acl.resource_type == ResourceType::Group);
        groups.extend(of_groups.map(|acl| acl.resource.to_string()));
    }

    let open_access = ctx.core.options.static_configs.get("allow.everyone.if.no.acl.found");
    let is_open = open_access.is_some_and(|value| value.trim().eq_ignore_ascii_case("true"));
    Moved::new(topics, &groups, &acls, is_open).with_members(&acls, image.acls().roles())
}

fn notice(what: &str, acl: &Acl) -> Cause {
    let Acl { permission, principal, operation, resource_type, resource, .. } = acl;
    let star = if acl.pattern_type == PatternType::Prefixed { "*" } else { "" };
    CauseKind::RightsKept.because(format!(
        "{what}: {permission:?} {principal} {operation:?} on {resource_type:?} {resource}{star}."
    ))
}

async fn copy_quotas(ctx: &Context, client: &Client) -> Result<Refusals, Cause> {
    let reply = match client.call(&DescribeClientQuotasRequest::default()).await {
        Err(chronik_client::Error::Unsupported { .. }) => return Ok(Refusals::new()),
        reply => reply.map_err(cause)?,
    };
    let response = reply.decode().map_err(cause)?;
    Rejection::check(response.error_code, response.error_message.as_deref())
        .map_err(|rejection| rejected("list the quotas", rejection))?;

    let mut listed = BTreeMap::new();
    for entry in response.entries.iter().flatten() {
        let parts =
            entry.entity.iter().map(|part| (&*part.entity_type, part.entity_name.as_deref()));
        let Ok(entity) = QuotaEntity::from_parts(parts) else { continue };
        for limit in &entry.values {
            if let Some(quota) = Quota::from_key(&limit.key) {
                listed.insert((entity.clone(), quota), limit.value);
            }
        }
    }

    let image = ctx.image();
    let Some(mirror) = image.mirror(ctx.name()) else { return Ok(Refusals::new()) };
    // Only quotas that the mirror has copied are removed or changed. Those of a local administrator stay.
    let removed =
        mirror.quotas.iter().filter(|key| !listed.contains_key(*key)).map(|key| (key, None));
    let changed = listed.iter().filter(|(key, value)| match image.quotas().get(&key.0, key.1) {
        Some(local) => local != **value && mirror.quotas.contains(*key),
        None => true,
    });

    let changes = removed.chain(changed.map(|(key, value)| (key, Some(*value))));
    let changes = changes.map(|((entity, quota), value)| CopiedQuota {
        entity: entity.to_parts(),
        key: quota.key().to_owned(),
        value,
    });
    let changes: Vec<_> = changes.collect();
    ctx.send_all(&changes, MirrorChange::CopyQuotas).await
}
