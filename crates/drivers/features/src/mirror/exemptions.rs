//! Takeover of the rights that release 0.12.0 has kept for the users that it took for moved.
//!
//! That release stored nothing about them. It copied all other changes within seconds, so they are the differences that
//! the first listing of this release finds.
//!
//! **Invariant:** an exemption ends when both clusters agree about its right.

use std::collections::BTreeSet;

use chronik_controller::{ExemptionMarks, MirrorChange};
use chronik_core::controller::client::split_by_weight;
use chronik_metadata::{MetadataImage, Mirror};
use chronik_mirror::{Cause, CauseKind, Exemptions};
use chronik_security::acl::{Acl, PatternType, Permission, ResourceType, Roles};
use chronik_types::internal_topics::CONSUMER_OFFSETS;

use super::report::{Depth, Reports};
use super::{CONTROLLER_TIMEOUT, Context, local_rights, rights, roles};

/// The exemptions that are not stored yet.
#[derive(Default)]
pub(super) struct Takeover {
    /// `None` before the first complete listing.
    found: Option<Exemptions>,
}

impl Takeover {
    /// The current exemptions, from the entries and the roles that the source has now.
    pub async fn exemptions(
        &mut self,
        ctx: &Context,
        acls: &BTreeSet<Acl>,
        roles: &Result<Option<Roles>, Cause>,
    ) -> Result<Exemptions, Cause> {
        let image = ctx.image();
        let Some(mirror) = image.mirror(ctx.name()) else { return Ok(Exemptions::default()) };
        let listed_roles = roles.as_ref().ok().and_then(Option::as_ref);

        if mirror.has_all_exemptions {
            let mut stored = local_rights::declarations(&image, mirror).exemptions;
            let ended = remove_ended(&mut stored, &image, acls, listed_roles);
            store(ctx, &ended, false).await?;
            return Ok(stored);
        }

        let mut found = match self.found.take() {
            Some(found) => found,
            None => {
                roles.as_ref().map_err(Cause::clone)?;
                let differences = differences(&image, mirror, acls, listed_roles);
                match has_moved_clients(ctx, &image, mirror, &differences).await {
                    Some(true) => {
                        keep_rights_of_topics(ctx, &image, mirror, &differences).await?;
                        differences
                    }
                    Some(false) => Exemptions::default(),
                    None => return Ok(differences),
                }
            }
        };
        remove_ended(&mut found, &image, acls, listed_roles);
        self.found = Some(found.clone());

        store(ctx, &found, true).await?;
        let last = ExemptionMarks { acls: Vec::new(), members: Vec::new(), is_last: true };
        ctx.send(MirrorChange::Exempt(last)).await?;
        Ok(found)
    }
}

/// The copies that the source lacks, and the denials that this cluster lacks, with the new grants of their principals.
fn differences(
    image: &MetadataImage,
    mirror: &Mirror,
    acls: &BTreeSet<Acl>,
    roles: Option<&Roles>,
) -> Exemptions {
    // A mirror that begins to copy lacks all denials.
    if mirror.acls.is_empty() && mirror.roles.is_empty() {
        return Exemptions::default();
    }

    let missing: Vec<_> = acls.iter().filter(|acl| !image.acls().contains(acl)).collect();
    let denials = missing.iter().filter(|acl| acl.permission == Permission::Deny);
    let denied: BTreeSet<_> = denials.map(|acl| &acl.principal).collect();
    let left_out = missing.iter().copied().filter(|acl| denied.contains(&acl.principal));
    let kept = mirror.acls.iter().filter(|acl| !acls.contains(*acl));

    let members = mirror.roles.iter().filter(|entry| entry.member.is_some());
    let kept_members = members.filter(|entry| roles.is_some_and(|roles| !roles.contains(entry)));
    Exemptions {
        acls: kept.chain(left_out).cloned().collect(),
        members: kept_members.cloned().collect(),
    }
}

/// Whether the earlier release can have taken a user for moved; `None` while a group coordinator does not answer.
///
/// A standby has no such user, so it copies the revocations from the time of its upgrade, too.
async fn has_moved_clients(
    ctx: &Context,
    image: &MetadataImage,
    mirror: &Mirror,
    differences: &Exemptions,
) -> Option<bool> {
    if !local_rights::declarations(image, mirror).topics.is_empty() {
        return Some(true);
    }
    if differences.is_empty() {
        return Some(false);
    }

    let reports = Reports::collect(&ctx.mirrors, image, ctx.name(), Depth::GroupNames).await;
    let shards = image.topic_named(CONSUMER_OFFSETS).map_or(0, |topic| topic.partitions.len());
    let has_groups = !reports.groups.is_empty();
    (has_groups || reports.listed_shards.len() >= shards).then_some(has_groups)
}

/// Keeps what a promotion by this release would have kept, because the source may be cleaned up later.
async fn keep_rights_of_topics(
    ctx: &Context,
    image: &MetadataImage,
    mirror: &Mirror,
    exemptions: &Exemptions,
) -> Result<(), Cause> {
    // A restart can repeat the takeover, and would keep the grants that are new since the first attempt. The result of
    // that attempt is a local entry for the topic.
    let mut topics = local_rights::declarations(image, mirror).topics;
    for acl in image.acls().iter().filter(|acl| !mirror.acls.contains(acl)) {
        if acl.resource_type == ResourceType::Topic && acl.pattern_type == PatternType::Literal {
            topics.remove(&*acl.resource);
        }
    }

    // An exempt right stays anyway, and `status` lists it only while it is a copy.
    let mut kept = local_rights::of_topics(&ctx.core, image, mirror, &topics);
    kept.acls.retain(|acl| !exemptions.acls.contains(acl));
    kept.members.retain(|member| !exemptions.members.contains(member));
    for acl in &kept.acls {
        tracing::info!(
            "Mirror {} keeps an ACL for a promoted topic: {}.",
            ctx.name(),
            rights::text_of(acl)
        );
    }

    for request in local_rights::requests(&kept) {
        let response = ctx.core.controller.send(request, ctx.core.after(CONTROLLER_TIMEOUT)).await;
        local_rights::result_of(response).map_err(|error| {
            let text = format!("The rights of the promoted topics are not stored: {error}");
            CauseKind::LocalPartition.because(text)
        })?;
    }
    Ok(())
}

/// Removes the exemptions about which both clusters agree, and returns them.
fn remove_ended(
    exemptions: &mut Exemptions,
    image: &MetadataImage,
    acls: &BTreeSet<Acl>,
    roles: Option<&Roles>,
) -> Exemptions {
    let local = image.acls();
    let ended_acls =
        exemptions.acls.extract_if(.., |acl| acls.contains(acl) == local.contains(acl));
    let ended_members = exemptions.members.extract_if(.., |entry| {
        !local.roles().contains(entry) || roles.is_some_and(|roles| roles.contains(entry))
    });
    Exemptions { acls: ended_acls.collect(), members: ended_members.collect() }
}

async fn store(ctx: &Context, exemptions: &Exemptions, is_set: bool) -> Result<(), Cause> {
    let acls = exemptions.acls.iter().map(|acl| ((acl.clone(), is_set), rights::weight_of(acl)));
    for acls in split_by_weight(acls) {
        ctx.send(MirrorChange::Exempt(ExemptionMarks {
            acls,
            members: Vec::new(),
            is_last: false,
        }))
        .await?;
    }

    let members = exemptions.members.iter();
    let members = members.map(|entry| ((entry.clone(), is_set), roles::weight_of(entry)));
    for members in split_by_weight(members) {
        ctx.send(MirrorChange::Exempt(ExemptionMarks {
            acls: Vec::new(),
            members,
            is_last: false,
        }))
        .await?;
    }
    Ok(())
}
