//! AlterRole: creates or deletes a role, and changes its members. A request succeeds or fails as a whole.

use std::collections::BTreeSet;
use std::sync::Arc;

use chronik_metadata::record::Change;
use chronik_security::acl::{InvalidPrincipal, RoleEntry, Roles, check_member, check_role_name};
use chronik_types::ErrorCode;

use crate::error::ApiError;
use crate::metadata_update::MetadataUpdate;
use crate::mirrors;

/// A change of one role.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct AlterRole {
    /// The name of the role, without a type.
    pub name: String,
    /// The change of the role itself.
    pub action: RoleAction,
    /// The new members, each with its type. An existing one is not an error.
    pub add: Vec<String>,
    /// The members to remove. Each must exist.
    pub remove: Vec<String>,
}

/// The change of a role itself.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum RoleAction {
    /// Creates the role unless it exists.
    Create,
    /// Requires that the role exists.
    Update,
    /// Deletes the role with its members. The entries that name it stay.
    Delete,
}

/// Handles AlterRole.
pub(super) fn handle(update: &mut MetadataUpdate, request: &AlterRole) -> Result<(), ApiError> {
    request.check_form()?;
    request.check_existence(update.image().acls().roles())?;

    let role = request.entry(None);
    match request.action {
        RoleAction::Create => create(update, &role),
        RoleAction::Update => {}
        RoleAction::Delete => update.push(Change::DeleteRoleEntry((&role).into())),
    }

    for member in &request.add {
        create(update, &request.entry(Some(member)));
    }
    for member in request.remove.iter().collect::<BTreeSet<_>>() {
        let entry = request.entry(Some(member));
        update.push(Change::DeleteRoleEntry((&entry).into()));
    }
    Ok(())
}

/// Checks the names of a role and its member.
pub(super) fn check_names(entry: &RoleEntry) -> Result<(), ApiError> {
    check_role_name(&entry.role).map_err(invalid)?;
    entry.member.as_deref().map_or(Ok(()), check_member).map_err(invalid)
}

fn invalid(error: InvalidPrincipal) -> ApiError {
    ApiError::new(ErrorCode::InvalidRequest, error.to_string())
}

fn create(update: &mut MetadataUpdate, entry: &RoleEntry) {
    mirrors::release_role(update, entry);
    if !update.image().acls().roles().contains(entry) {
        update.push(Change::CreateRoleEntry(entry.into()));
    }
}

impl AlterRole {
    fn entry(&self, member: Option<&str>) -> RoleEntry {
        RoleEntry { role: self.name.as_str().into(), member: member.map(Arc::from) }
    }

    fn check_form(&self) -> Result<(), ApiError> {
        check_role_name(&self.name).map_err(invalid)?;
        for member in self.add.iter().chain(&self.remove) {
            check_member(member).map_err(invalid)?;
        }

        let has_members = !self.add.is_empty() || !self.remove.is_empty();
        if self.action == RoleAction::Delete && has_members {
            let message = "The deletion of a role cannot name members.";
            return Err(ApiError::new(ErrorCode::InvalidRequest, message));
        }

        let added: BTreeSet<&String> = self.add.iter().collect();
        if let Some(member) = self.remove.iter().find(|member| added.contains(*member)) {
            let message = format!("{member} cannot be both added and removed.");
            return Err(ApiError::new(ErrorCode::InvalidRequest, message));
        }
        Ok(())
    }

    /// A revocation with a misspelled name must not look like a success.
    fn check_existence(&self, roles: &Roles) -> Result<(), ApiError> {
        let name = &self.name;
        if self.action != RoleAction::Create && !roles.exists(name) {
            let message = format!("The role {name} does not exist.");
            return Err(ApiError::new(ErrorCode::ResourceNotFound, message));
        }

        for member in &self.remove {
            if !roles.contains(&self.entry(Some(member))) {
                let message = format!("{member} is not a member of the role {name}.");
                return Err(ApiError::new(ErrorCode::ResourceNotFound, message));
            }
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests;
