//! Changes of a role: their checks, their effect on rights, and their request.

use std::{borrow::Cow, collections::BTreeSet};

use chronik_client::{Client, Rejection};
use chronik_protocol::messages::AlterRoleRequest;
use chronik_security::acl::{Acl, Permission, Roles};
use chronik_types::ErrorCode;

use super::{Memberships, Support, copies, read, role_of};
use crate::{
    Error, Result,
    acls::{self, Entry, warnings},
    lookup::Unchecked,
    mirrors::check::listed,
    units::plural,
};

/// Limit of the entries that one warning names.
const NAMED_ENTRIES_MAX: usize = 5;

/// One atomic change. Names and members are as [`super::parse_name`] and [`super::parse_member`] return them.
#[derive(Clone, Debug)]
pub struct Change {
    kind: Kind,
    role: String,
    added: Vec<String>,
    removed: Vec<String>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Kind {
    Create,
    Update,
    Delete,
}

/// The consequences of a change.
#[derive(Debug)]
pub struct Preview {
    /// The change in sentences.
    pub effect: String,
    /// Members that match no client, denials that end, and entries that begin to apply.
    pub warnings: Vec<String>,
}

impl Change {
    /// Creates a role with these members.
    #[must_use]
    pub fn create(role: &str, members: Vec<String>) -> Self {
        Self { kind: Kind::Create, role: role.to_owned(), added: members, removed: Vec::new() }
    }

    /// Adds and removes members.
    #[must_use]
    pub fn update(role: &str, added: Vec<String>, removed: Vec<String>) -> Self {
        Self { kind: Kind::Update, role: role.to_owned(), added, removed }
    }

    /// Deletes a role with its members. Its entries remain.
    #[must_use]
    pub fn delete(role: &str) -> Self {
        Self { kind: Kind::Delete, role: role.to_owned(), added: Vec::new(), removed: Vec::new() }
    }

    /// Compares the change with the cluster.
    ///
    /// # Errors
    /// A new role exists, or another role or a removed member does not. See also [`chronik_client::Error`].
    pub async fn preview(&self, client: &Client) -> Result<Preview> {
        let memberships = read(client).await?;
        let leaving = self.leaving_members(&memberships)?;
        let mut entries = acls::read(client).await?;
        entries.retain(|acl| role_of(acl) == Some(self.role.as_str()));

        let mut warnings = warnings::of_members(&self.added, &memberships);
        if self.kind == Kind::Create && !entries.is_empty() {
            let existing = named(&entries);
            warnings.push(format!("existing entries will apply to the members: {existing}."));
        }

        entries.retain(|acl| acl.permission == Permission::Deny);
        if !leaving.is_empty() && !entries.is_empty() {
            let denials = named(&entries);
            warnings.push(format!("denials end for the members that leave the role: {denials}."));
        }
        if !leaving.is_empty() {
            warnings.extend(self.returning_members(client, &leaving).await);
        }
        Ok(Preview { effect: self.effect(&leaving), warnings })
    }

    /// A warning for each mirror that would undo the removal of these members.
    async fn returning_members(&self, client: &Client, leaving: &[String]) -> Vec<String> {
        let leaving: BTreeSet<&str> = leaving.iter().map(String::as_str).collect();
        let mut warnings = Vec::new();
        let mut unchecked = Unchecked::default();
        for (mirror, copied) in copies(client, &mut unchecked).await {
            let mut members = copied.members(&self.role);
            members.retain(|member| leaving.contains(member));
            if !members.is_empty() {
                warnings.push(format!(
                    "mirror {mirror} adds these members again while its source has them: {}.",
                    listed(members)
                ));
            }
        }
        warnings.extend(unchecked.warnings());
        warnings
    }

    /// Makes the change in a copy of the roles.
    pub fn replay(&self, roles: &mut Roles) {
        if self.kind == Kind::Delete {
            return roles.delete(&self.role);
        }

        roles.add(&self.role, &self.added);
        for member in &self.removed {
            roles.remove_member(&self.role, member);
        }
    }

    /// Makes the change. The creation of an existing role only adds its members.
    ///
    /// # Errors
    /// See [`chronik_client::Error`].
    pub async fn apply(&self, client: &Client) -> Result<()> {
        let broker = client.any().await?;
        Support::of(&broker).await?.require()?;

        let request = AlterRoleRequest {
            action: match self.kind {
                Kind::Create => AlterRoleRequest::CREATE,
                Kind::Update => AlterRoleRequest::UPDATE,
                Kind::Delete => AlterRoleRequest::DELETE,
            },
            name: self.role.as_str().into(),
            add: borrowed(&self.added),
            remove: borrowed(&self.removed),
        };
        let reply = broker.call_up_to(i16::MAX, &request, client.timeout()).await?;
        let response = reply.decode()?;
        Rejection::check(response.error_code, response.error_message.as_deref())
            .map_err(|rejection| self.error(rejection))
    }

    /// The members that lose the role, if the change fits the present roles.
    fn leaving_members(&self, memberships: &Memberships) -> Result<Vec<String>> {
        memberships.support.require()?;
        match self.kind {
            Kind::Create if memberships.roles.exists(&self.role) => {
                Err(self.error(Rejection::from(ErrorCode::DuplicateResource)))
            }
            Kind::Create => Ok(Vec::new()),
            Kind::Delete => Ok(memberships.find(&self.role)?.members),
            Kind::Update => {
                let members = memberships.find(&self.role)?.members;
                // A user who takes a right away must learn if the command has missed it.
                if let Some(other) = self.removed.iter().find(|one| !members.contains(one)) {
                    let code = ErrorCode::ResourceNotFound;
                    let message = Some(format!("{other} is no member; nothing was changed"));
                    return Err(self.error(Rejection { code, message }));
                }
                Ok(self.removed.clone())
            }
        }
    }

    fn effect(&self, leaving: &[String]) -> String {
        let role = &self.role;
        let mut sentences = Vec::new();
        match self.kind {
            Kind::Create => sentences.push(format!("This creates role {role}.")),
            Kind::Update => {}
            Kind::Delete => sentences.push(format!(
                "This deletes role {role}. Its entries remain, and would apply to a new role of this name."
            )),
        }

        for (members, verb) in [(self.added.as_slice(), "join"), (leaving, "leave")] {
            if !members.is_empty() {
                let count = plural(members.len(), "member");
                sentences.push(format!("{count} will {verb} role {role}: {}.", members.join(", ")));
            }
        }
        sentences.join("\n")
    }

    fn error(&self, rejection: Rejection) -> Error {
        rejection.about(format!("role {}", self.role))
    }
}

fn borrowed(members: &[String]) -> Vec<Cow<'_, str>> {
    members.iter().map(|member| Cow::Borrowed(member.as_str())).collect()
}

fn named(acls: &[Acl]) -> String {
    let first = acls.iter().take(NAMED_ENTRIES_MAX);
    let mut texts: Vec<String> =
        first.map(|acl| format!("`{}`", Entry::from(acl).text())).collect();
    if acls.len() > NAMED_ENTRIES_MAX {
        texts.push(format!("and {} more", acls.len() - NAMED_ENTRIES_MAX));
    }
    texts.join(", ")
}
