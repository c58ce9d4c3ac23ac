//! The names that have moved, and the rights that an earlier release has kept.
//!
//! **Invariant:** no right of a moved principal has the mark of a copy.

use chronik_metadata::record::{ClientQuota, Marked, MirrorState};
use chronik_metadata::{MetadataImage, Mirror};
use chronik_mirror::MovedPrincipals;
use chronik_security::acl::{Acl, PatternType, ResourceType, RoleEntry};

use crate::error::ApiError;
use crate::metadata_update::MetadataUpdate;
use crate::mirrors::mark;

/// Names that have moved, or that follow the source again.
#[derive(Clone, Debug, Default)]
pub struct Declaration {
    /// Users, groups of users and roles, each with its type.
    pub principals: Vec<String>,
    /// Consumer groups and share groups.
    pub groups: Vec<String>,
    /// Whether the declaration is made or withdrawn.
    pub has_moved: bool,
}

/// Marks to set (`true`) or to remove.
#[derive(Clone, Debug, Default)]
pub struct ExemptionMarks {
    /// The entries.
    pub acls: Vec<(Acl, bool)>,
    /// The members.
    pub members: Vec<(RoleEntry, bool)>,
    /// Whether no further marks are set after these.
    pub is_last: bool,
}

/// Stores names, and makes all rights of the principals local. A withdrawal makes these rights copies, so the mirror then
/// removes those that the source lacks.
pub(super) fn declare(
    update: &mut MetadataUpdate,
    name: &str,
    declaration: Declaration,
) -> Result<(), ApiError> {
    let Declaration { principals, groups, has_moved } = declaration;
    let image = update.image().clone();
    let Some(mirror) = image.mirror(name) else { return Ok(()) };

    let is_change = |principal: &String| mirror.moved_principals.contains(principal) != has_moved;
    let changed = MovedPrincipals(principals.into_iter().filter(is_change).collect());
    let groups =
        groups.into_iter().filter(|group| mirror.moved_groups.contains(group) != has_moved);
    let names = changed.0.iter().cloned().map(Marked::MovedPrincipal);
    for marked in names.chain(groups.map(Marked::MovedGroup)) {
        update.push(mark(name, marked, has_moved));
    }

    let mut rights = Vec::new();
    if has_moved {
        let acls = mirror.acls.iter().filter(|acl| changed.has_acl(acl));
        rights.extend(acls.map(|acl| Marked::Acl(acl.into())));
        let roles = mirror.roles.iter().filter(|entry| changed.has_role_entry(entry));
        rights.extend(roles.map(|entry| Marked::Role(entry.into())));
        for (entity, quota) in mirror.quotas.iter().filter(|(entity, _)| changed.has_quota(entity))
        {
            rights.push(Marked::Quota(ClientQuota::new(entity, *quota, None)));
        }
    } else {
        let follows = |acl: &Acl| changed.has_acl(acl) && !is_of_moved_topic(&image, mirror, acl);
        let acls = image.acls().iter().filter(follows);
        rights.extend(acls.map(|acl| Marked::Acl((&acl).into())));

        // A membership stays local while its role or its member has moved.
        let remaining = super::rights::moved_principals(update.image(), name);
        let is_copy =
            |entry: &RoleEntry| changed.has_role_entry(entry) && !remaining.has_role_entry(entry);
        let roles = image.acls().roles().entries().filter(is_copy);
        rights.extend(roles.map(|entry| Marked::Role((&entry).into())));
        for (entity, quota, _) in image.quotas().iter() {
            if changed.has_quota(&entity) {
                rights.push(Marked::Quota(ClientQuota::new(&entity, quota, None)));
            }
        }
    }
    update.push_all(rights.into_iter().map(|right| mark(name, right, !has_moved)));
    Ok(())
}

/// Whether an entry is for exactly one topic that has moved. It stays local, also if its user follows the source again.
#[must_use]
pub fn is_of_moved_topic(image: &MetadataImage, mirror: &Mirror, acl: &Acl) -> bool {
    let names_topic =
        acl.resource_type == ResourceType::Topic && acl.pattern_type == PatternType::Literal;
    let topic = image.topic_named(&acl.resource).filter(|_| names_topic);
    topic.and_then(|topic| topic.mirror.as_deref()).is_some_and(|mirrored| {
        mirrored.record.mirror == mirror.definition.name
            && mirrored.record.state() != MirrorState::Copying
    })
}

pub(super) fn exempt(
    update: &mut MetadataUpdate,
    name: &str,
    marks: &ExemptionMarks,
) -> Result<(), ApiError> {
    let ExemptionMarks { acls, members, is_last } = marks;
    let is_complete = update.image().mirror(name).is_some_and(|mirror| mirror.has_all_exemptions);

    let acls = acls.iter().map(|(acl, is_set)| (Marked::ExemptAcl(acl.into()), *is_set));
    let members =
        members.iter().map(|(entry, is_set)| (Marked::ExemptMember(entry.into()), *is_set));
    let last = is_last.then_some((Marked::AllExemptions(true), true));
    for (marked, is_set) in acls.chain(members).chain(last) {
        // A late request of an earlier manager has compared the clusters at another time.
        if !(is_set && is_complete) {
            update.push(mark(name, marked, is_set));
        }
    }
    Ok(())
}
