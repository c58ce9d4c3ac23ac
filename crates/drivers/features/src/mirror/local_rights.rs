//! The rights that a cutover makes local, and the declarations in the image.
//!
//! A right becomes local by the request with which an administrator would create it. That also works during an upgrade.
//!
//! **Not here:** which rights these are (`chronik-mirror`).

use std::collections::BTreeSet;

use chronik_controller::{AlterRole, ApiError, CreateAcls, Request, Response, RoleAction};
use chronik_core::Core;
use chronik_core::controller::client::{ControllerError, split_by_weight};
use chronik_core::controller::code_of;
use chronik_metadata::record::MirrorState;
use chronik_metadata::{MetadataImage, Mirror};
use chronik_mirror::{Declarations, Exemptions, KeptRights, LocalRights, MovedPrincipals};
use chronik_security::acl::{Acl, Permission};

use super::{rights, roles};

pub(super) fn moved_principals(mirror: &Mirror) -> MovedPrincipals {
    MovedPrincipals(mirror.moved_principals.iter().cloned().collect())
}

pub(super) fn declarations(image: &MetadataImage, mirror: &Mirror) -> Declarations {
    let exemptions = Exemptions {
        acls: mirror.exempt_acls.iter().cloned().collect(),
        members: mirror.exempt_members.iter().cloned().collect(),
    };
    Declarations {
        principals: moved_principals(mirror),
        groups: mirror.moved_groups.iter().cloned().collect(),
        topics: topic_names(image, mirror, |state| state != MirrorState::Copying),
        exemptions,
    }
}

/// The topics that still follow the source.
pub(super) fn copies(image: &MetadataImage, mirror: &Mirror) -> BTreeSet<String> {
    topic_names(image, mirror, |state| state == MirrorState::Copying)
}

fn topic_names(
    image: &MetadataImage,
    mirror: &Mirror,
    is_selected: impl Fn(MirrorState) -> bool,
) -> BTreeSet<String> {
    let topics = image.mirrored_topics(&mirror.definition.name);
    let selected = topics.filter(|(_, mirrored)| is_selected(mirrored.record.state()));
    selected.map(|(topic, _)| topic.name.to_string()).collect()
}

/// Calls `decide` with the rights of this cluster.
pub(super) fn with_rights<T>(
    core: &Core,
    image: &MetadataImage,
    mirror: &Mirror,
    decide: impl FnOnce(&LocalRights<'_>) -> T,
) -> T {
    decide(&LocalRights {
        acls: &Vec::from_iter(image.acls().iter()),
        roles: image.acls().roles(),
        copied_acls: &mirror.acls.iter().cloned().collect(),
        copied_roles: &mirror.roles.iter().cloned().collect(),
        is_open: is_open(core),
    })
}

/// Whether all users may use a resource without entries.
pub(super) fn is_open(core: &Core) -> bool {
    let setting = core.options.static_configs.get("allow.everyone.if.no.acl.found");
    setting.is_some_and(|value| value.trim().eq_ignore_ascii_case("true"))
}

/// What the users of these topics need for them. Nothing, if no right follows the source.
pub(super) fn of_topics(
    core: &Core,
    image: &MetadataImage,
    mirror: &Mirror,
    topics: &BTreeSet<String>,
) -> KeptRights {
    if !follows_rights(mirror) {
        return KeptRights::default();
    }
    let copies = &copies(image, mirror) - topics;
    with_rights(core, image, mirror, |rights| rights.of_topics(topics, &copies))
}

/// Whether the mirror copies ACLs, roles and quotas.
pub(super) fn follows_rights(mirror: &Mirror) -> bool {
    mirror.definition.copies_acls && !mirror.definition.has_ended
}

/// The requests that make rights local. Grants are last, so that none applies without its denials.
pub(super) fn requests(kept: &KeptRights) -> Vec<Request> {
    let create = |permission: Permission| {
        let acls = kept.acls.iter().filter(|acl| acl.permission == permission);
        let parts = split_by_weight(acls.map(|acl| (Acl::clone(acl), rights::weight_of(acl))));
        parts.into_iter().map(|acls| Request::CreateAcls(CreateAcls { acls })).collect::<Vec<_>>()
    };

    let mut requests = create(Permission::Deny);
    let members = Vec::from_iter(&kept.members);
    for of_role in members.chunk_by(|a, b| a.role == b.role) {
        let Some(first) = of_role.first() else { continue };
        let weighted = of_role.iter().filter_map(|entry| {
            Some((entry.member.as_deref()?.to_owned(), roles::weight_of(entry)))
        });
        for add in split_by_weight(weighted) {
            let name = first.role.to_string();
            let action = RoleAction::Create;
            requests.push(Request::AlterRole(AlterRole { name, action, add, remove: Vec::new() }));
        }
    }
    requests.extend(create(Permission::Allow));
    requests
}

/// The result of one of these requests.
pub(super) fn result_of(response: Result<Response, ControllerError>) -> Result<(), ApiError> {
    match response {
        Ok(Response::CreateAcls(results)) => results.into_iter().collect(),
        Ok(Response::AlterRole(result)) => result,
        other => Err(ApiError::new(
            code_of(&other),
            "The controller has not confirmed the rights. Repeat the command.",
        )),
    }
}
