//! Access control entries, roles and quotas that follow the source. A mirror changes only those with its mark.

use chronik_metadata::MetadataImage;
use chronik_metadata::record::{Change, ClientQuota, Marked};
use chronik_mirror::MovedPrincipals;
use chronik_security::acl::{Acl, RoleEntry};

use super::{CopiedQuota, Refusals};
use crate::error::ApiError;
use crate::handlers::{CreateAcls, QuotaChanges, alter_client_quotas, alter_role};
use crate::metadata_update::MetadataUpdate;
use crate::mirrors::mark;

/// The principals whose rights are local. A change that was computed before their move must not reach them.
pub(super) fn moved_principals(image: &MetadataImage, mirror: &str) -> MovedPrincipals {
    let names = image.mirror(mirror).into_iter().flat_map(|mirror| &mirror.moved_principals);
    MovedPrincipals(names.cloned().collect())
}

pub(super) fn copy_acls(
    update: &mut MetadataUpdate,
    mirror: &str,
    acls: &[(Acl, bool)],
) -> Refusals {
    let mut refusals = Refusals::new();
    let moved = moved_principals(update.image(), mirror);
    for (acl, exists_in_source) in acls.iter().filter(|(acl, _)| !moved.has_acl(acl)) {
        let image = update.image();
        let is_marked = image.mirror(mirror).is_some_and(|mirror| mirror.acls.contains(acl));
        let change = match exists_in_source {
            true if !image.acls().contains(acl) => {
                if let Err(error) = CreateAcls::check(acl) {
                    refusals.push((format!("an entry for {}", acl.principal), error));
                    continue;
                }
                Change::CreateAcl(acl.into())
            }
            // An entry that an administrator has created has no mark, and stays.
            false if is_marked => Change::DeleteAcl(acl.into()),
            _ => continue,
        };
        update.push_all([change, mark(mirror, Marked::Acl(acl.into()), *exists_in_source)]);
    }
    refusals
}

pub(super) fn copy_roles(
    update: &mut MetadataUpdate,
    mirror: &str,
    entries: &[(RoleEntry, bool)],
) -> Result<Refusals, ApiError> {
    let mut refusals = Refusals::new();
    let moved = moved_principals(update.image(), mirror);
    for (entry, exists_in_source) in entries.iter().filter(|(one, _)| !moved.has_role_entry(one)) {
        let image = update.image();
        let roles = image.acls().roles();
        let is_marked = image.mirror(mirror).is_some_and(|mirror| mirror.roles.contains(entry));
        let change = match exists_in_source {
            true if !roles.contains(entry) => {
                if let Err(error) = alter_role::check_names(entry) {
                    refusals.push(("a role or a member".to_owned(), error));
                    continue;
                }
                Some(Change::CreateRoleEntry(entry.into()))
            }
            false if is_marked => {
                // The copied members were removed before. A role with others becomes local.
                let stays = entry.member.is_none() && !roles.members(&entry.role).is_empty();
                (!stays).then(|| Change::DeleteRoleEntry(entry.into()))
            }
            _ => continue,
        };
        update.push_all(change);
        update.push(mark(mirror, Marked::Role(entry.into()), *exists_in_source));
    }
    Ok(refusals)
}

pub(super) fn copy_quotas(
    update: &mut MetadataUpdate,
    mirror: &str,
    quotas: Vec<CopiedQuota>,
) -> Refusals {
    let mut refusals = Refusals::new();
    let moved = moved_principals(update.image(), mirror);
    for CopiedQuota { entity, key, value } in quotas {
        let changes = QuotaChanges { entity, quotas: vec![(key.clone(), value)] };
        let (entity, values) = match alter_client_quotas::check(&changes) {
            Ok((entity, _)) if moved.has_quota(&entity) => continue,
            Ok(valid) => valid,
            Err(error) => {
                refusals.push((format!("the quota {key}"), error));
                continue;
            }
        };

        for (quota, value) in values {
            let image = update.image();
            let is_marked = image
                .mirror(mirror)
                .is_some_and(|mirror| mirror.quotas.contains(&(entity.clone(), quota)));
            // A quota without the mark is not this mirror's to change.
            if !is_marked && image.quotas().get(&entity, quota).is_some() {
                continue;
            }

            alter_client_quotas::set(update, &entity, quota, value);
            if is_marked != value.is_some() {
                let marked = Marked::Quota(ClientQuota::new(&entity, quota, None));
                update.push(mark(mirror, marked, value.is_some()));
            }
        }
    }
    refusals
}
