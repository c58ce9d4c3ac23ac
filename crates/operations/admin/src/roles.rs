//! Roles: named sets of users and groups, to which access control entries can refer.

mod change;

pub use change::{Change, Preview};

use std::collections::{BTreeMap, BTreeSet};

use chronik_client::{Client, Connection, Rejection, Topics};
use chronik_protocol::messages::DescribeRolesRequest;
use chronik_security::acl::{Acl, ROLE_TYPE, Roles, check_member, check_role_name};
use chronik_types::ErrorCode;
use serde::Serialize;
use utoipa::ToSchema;

use crate::{
    Error, Result,
    acls::parse_principal,
    lookup::{Lookup, Unchecked},
    mirrors, versions,
};

const ABOUT: &str = "roles";

/// The names of the claims from which the listeners of a broker read groups.
pub(crate) type Claims = BTreeSet<String>;

/// A role with its members, as in a setup file.
#[derive(Clone, Debug, Serialize, ToSchema)]
#[schema(as = AccessRole)]
pub struct Role {
    /// The name, without `Role:`.
    pub name: String,
    /// Users and groups, such as `User:ann` and `Group:devs`.
    pub members: Vec<String>,
}

/// The login of a client as a broker sees it.
#[derive(Clone, Debug, Serialize)]
pub struct Identity {
    /// The user, such as `User:ann`.
    pub principal: String,
    /// The groups of its token, without `Group:`.
    pub groups: Vec<String>,
    /// The roles of the user and of these groups, without `Role:`.
    pub roles: Vec<String>,
}

/// Whether a cluster has roles, and applies the entries of groups and roles.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Support {
    /// It does.
    Enabled,
    /// It is not Chronik. A plugin can give such entries a meaning.
    Foreign,
}

/// The roles of a cluster, and whether groups and roles have an effect there.
#[derive(Clone, Debug)]
pub struct Memberships {
    /// Without support, there are no roles and no claim.
    pub support: Support,
    /// Whether a listener of the responding broker reads groups from tokens.
    pub has_groups_claim: bool,
    /// All roles.
    pub roles: Roles,
}

impl Support {
    /// Brokers without support close the connection when they receive a request for roles.
    pub(crate) async fn of(broker: &Connection) -> Result<Self> {
        Ok(if versions::is_chronik(broker).await? { Self::Enabled } else { Self::Foreign })
    }

    /// Checks that the cluster has groups and roles.
    ///
    /// # Errors
    /// See [`unsupported`].
    pub fn require(self) -> Result<()> {
        if self == Self::Enabled { Ok(()) } else { Err(unsupported()) }
    }
}

impl Memberships {
    /// All roles, ordered by name.
    #[must_use]
    pub fn list(&self) -> Vec<Role> {
        self.roles.names().into_iter().map(|name| self.role(name)).collect()
    }

    /// An existing role.
    ///
    /// # Errors
    /// The cluster has no roles, or not this one.
    pub fn find(&self, name: &str) -> Result<Role> {
        self.support.require()?;
        if !self.roles.exists(name) {
            return Err(Rejection::from(ErrorCode::ResourceNotFound).about(format!("role {name}")));
        }
        Ok(self.role(name))
    }

    /// Adds roles and members that the cluster is about to get.
    pub fn include(&mut self, planned: &Roles) {
        for name in planned.names() {
            self.roles.add(name, planned.members(name));
        }
    }

    fn role(&self, name: &str) -> Role {
        let members = self.roles.members(name).into_iter().map(str::to_owned).collect();
        Role { name: name.to_owned(), members }
    }
}

/// The error for a cluster without groups and roles.
#[must_use]
pub fn unsupported() -> Error {
    versions::not_chronik().about("groups and roles")
}

/// Parses `payments` or `Role:payments`, and returns the name without the type.
///
/// # Errors
/// No role can have this name.
pub fn parse_name(text: &str) -> Result<String, String> {
    let name = text.strip_prefix(ROLE_TYPE).unwrap_or(text);
    check_role_name(name).map_err(|error| error.to_string())?;
    Ok(name.to_owned())
}

/// Parses `ann`, `User:ann` or `Group:devs`, and returns the member with its type.
///
/// # Errors
/// It is a role or `*`, or its name is invalid.
pub fn parse_member(text: &str) -> Result<String, String> {
    let member = parse_principal(text)?;
    check_member(&member).map_err(|error| error.to_string())?;
    Ok(member)
}

/// The role for which an entry is, without `Role:`.
#[must_use]
pub fn role_of(acl: &Acl) -> Option<&str> {
    acl.principal.strip_prefix(ROLE_TYPE)
}

/// Requests all roles. A cluster without support has none.
///
/// # Errors
/// See [`chronik_client::Error`].
pub async fn read(client: &Client) -> Result<Memberships> {
    describe(client, None).await
}

/// Requests all roles, or only what the named mirror has copied.
pub(crate) async fn describe(client: &Client, copied_by: Option<&str>) -> Result<Memberships> {
    let broker = client.any().await?;
    let support = Support::of(&broker).await?;
    let mut roles = Roles::default();
    if support != Support::Enabled {
        return Ok(Memberships { support, has_groups_claim: false, roles });
    }

    let request = DescribeRolesRequest { only_own: false, copied_by: copied_by.map(Into::into) };
    let reply = broker.call(&request).await?;
    let response = reply.decode()?;
    Rejection::check(response.error_code, response.error_message.as_deref())
        .map_err(|rejection| rejection.about(ABOUT))?;

    for role in &response.roles {
        roles.add(&role.name, &role.members);
    }
    Ok(Memberships { support, has_groups_claim: !response.groups_claims.is_empty(), roles })
}

/// Looks up what each mirror has copied, by its name.
pub(crate) async fn copies(client: &Client, unchecked: &mut Unchecked) -> BTreeMap<String, Roles> {
    const WHAT: &str = "the roles that mirrors copy";
    let mut copies = BTreeMap::new();
    for mirror in mirrors::look_up(client).await.or_note(WHAT, unchecked).into_iter().flatten() {
        if mirror.copies_acls && !mirror.has_ended {
            let copied = Lookup::from(describe(client, Some(&mirror.mirror)).await);
            copies.extend(copied.or_note(WHAT, unchecked).map(|one| (mirror.mirror, one.roles)));
        }
    }
    copies
}

/// The claims from which each broker reads groups. Brokers that do not respond are left out.
pub(crate) async fn claims_by_broker(
    client: &Client,
    unchecked: &mut Unchecked,
) -> Result<BTreeMap<i32, Claims>> {
    let mut by_broker = BTreeMap::new();
    for broker in client.metadata(Topics::None).await?.brokers {
        let what = format!("the claim for groups on broker {}", broker.id);
        if let Some(claims) =
            Lookup::from(claims_of(client, broker.id).await).or_note(&what, unchecked)
        {
            by_broker.insert(broker.id, claims);
        }
    }
    Ok(by_broker)
}

async fn claims_of(client: &Client, id: i32) -> Result<Claims> {
    let request = DescribeRolesRequest { only_own: true, copied_by: None };
    let reply = client.broker(id).await?.call(&request).await?;
    Ok(reply.decode()?.groups_claims.iter().map(ToString::to_string).collect())
}

/// Requests the groups and roles of this client, which needs no right. `None` for a cluster without support.
///
/// # Errors
/// See [`chronik_client::Error`].
pub async fn own(client: &Client) -> Result<Option<Identity>> {
    let broker = client.any().await?;
    if Support::of(&broker).await? != Support::Enabled {
        return Ok(None);
    }

    let reply = broker.call(&DescribeRolesRequest { only_own: true, copied_by: None }).await?;
    let response = reply.decode()?;
    Rejection::check(response.error_code, response.error_message.as_deref())
        .map_err(|rejection| rejection.about(ABOUT))?;

    Ok(Some(Identity {
        principal: response.principal.to_string(),
        groups: response.groups.iter().map(ToString::to_string).collect(),
        roles: response.own_roles.iter().map(ToString::to_string).collect(),
    }))
}
