//! Access control entries: who may do what with which topics, groups and transactional IDs.

pub mod authorizer;
pub mod block;
mod decision;
mod names;
pub mod review;
pub mod warnings;

pub(crate) use decision::explain_with;
pub use decision::{Decision, Question, explain};
pub use names::{
    Resource, operation_name, parse_host, parse_operation, parse_principal, parse_stored_principal,
};

use chronik_client::{Client, Rejection, Results};
use chronik_protocol::messages::{
    AclCreation, CreateAclsRequest, DeleteAclsFilter, DeleteAclsRequest, DescribeAclsRequest,
};
use chronik_security::{
    Principal,
    acl::{Acl, Host, Operation, PatternType, Permission, ResourceType},
};
use chronik_types::ErrorCode;
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use crate::{Result, versions};

/// Kafka's number for every value of a type.
const ANY: i8 = 1;

/// An entry in the words of the command line.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[schema(as = AclEntry)]
pub struct Entry {
    /// The user, group or role, such as `User:ann`; `User:*` is every user.
    pub principal: String,
    /// `allow` or `deny`.
    pub permission: String,
    /// The operation, such as `read`.
    pub operation: String,
    /// The resource, such as `topic:orders*`.
    pub resource: String,
    /// The IP address of the client; `*` is every address.
    pub host: String,
}

impl From<&Acl> for Entry {
    fn from(acl: &Acl) -> Self {
        let resource = Resource::of(acl);
        Self {
            principal: acl.principal.to_string(),
            permission: match acl.permission {
                Permission::Allow => "allow".to_owned(),
                Permission::Deny => "deny".to_owned(),
            },
            operation: operation_name(acl.operation),
            resource: resource.to_string(),
            host: acl.host.to_string(),
        }
    }
}

impl Entry {
    /// The entry as a sentence fragment, such as `allow User:ann read topic:orders`.
    #[must_use]
    pub fn text(&self) -> String {
        let Self { principal, permission, operation, resource, host } = self;
        let from = if host == "*" { String::new() } else { format!(" from {host}") };
        format!("{permission} {principal} {operation} {resource}{from}")
    }
}

/// Entries that differ only in their operation.
#[derive(Clone, Debug)]
pub struct Grant {
    /// The user, group or role, as [`parse_principal`] returns it.
    pub principal: String,
    /// The operations.
    pub operations: Vec<Operation>,
    /// The resource.
    pub resource: Resource,
    /// The clients, as [`parse_host`] returns them.
    pub host: String,
    /// Whether the operations are allowed or denied.
    pub permission: Permission,
}

impl Grant {
    /// One entry for each operation.
    #[must_use]
    pub fn entries(&self) -> Vec<Acl> {
        let entry = |operation: &Operation| Acl {
            resource_type: self.resource.resource_type,
            pattern_type: self.resource.pattern,
            resource: self.resource.name.as_str().into(),
            principal: self.principal.as_str().into(),
            host: self.host.as_str().into(),
            operation: *operation,
            permission: self.permission,
        };
        self.operations.iter().map(entry).collect()
    }
}

/// The user with this name, without `User:`.
///
/// # Errors
/// No client can have this name.
pub fn user_named(name: &str) -> Result<Principal, String> {
    match Principal::anonymous() {
        anonymous if anonymous.name() == name => Ok(anonymous),
        _ => Principal::authenticated(name).map_err(|error| error.to_string()),
    }
}

/// Requests all entries, ordered by principal. Those with elements that this version does not know are omitted.
///
/// # Errors
/// See [`chronik_client::Error`].
pub async fn read(client: &Client) -> Result<Vec<Acl>> {
    let request = DescribeAclsRequest {
        resource_type_filter: ANY,
        resource_name_filter: None,
        pattern_type_filter: ANY,
        principal_filter: None,
        host_filter: None,
        operation: ANY,
        permission_type: ANY,
    };
    let reply = client.call(&request).await?;
    let response = reply.decode()?;
    Rejection::check(response.error_code, response.error_message.as_deref())
        .map_err(|rejection| rejection.about("access control entries"))?;
    let mut acls = Vec::new();
    for resource in &response.resources {
        acls.extend(resource.acls.iter().filter_map(|acl| {
            Some(Acl {
                resource_type: ResourceType::from_code(resource.resource_type)?,
                pattern_type: PatternType::from_code(resource.pattern_type)?,
                resource: (*resource.resource_name).into(),
                principal: (*acl.principal).into(),
                host: (*acl.host).into(),
                operation: Operation::from_code(acl.operation)?,
                permission: Permission::from_code(acl.permission_type)?,
            })
        }));
    }
    acls.sort_by(|a, b| {
        let key = |acl: &Acl| (acl.principal.clone(), acl.resource_type, acl.resource.clone());
        key(a).cmp(&key(b)).then_with(|| a.cmp(b))
    });
    Ok(acls)
}

/// Adds entries.
///
/// # Errors
/// See [`chronik_client::Error`]. The results can contain further errors.
pub async fn add(client: &Client, mut acls: Vec<Acl>) -> Result<Results<Acl, ()>> {
    let broker = client.any().await?;
    let is_chronik = versions::is_chronik(&broker).await?;
    for acl in &mut acls {
        let Ok(host) = Host::parse(&acl.host) else { continue };
        if acl.host.contains('/') && !versions::has_address_ranges(&broker).await? {
            let message = "this cluster would ignore a range of addresses; it needs Kafka 4.4, or a \
                           Chronik cluster of this or the previous release";
            let code = ErrorCode::UnsupportedVersion;
            let rejection = Rejection { code, message: Some(message.to_owned()) };
            return Err(rejection.about(format!("host {}", acl.host)));
        }
        // Kafka compares a single address as text.
        if !acl.host.contains('/') && !is_chronik {
            acl.host = host.to_string().into();
        }
    }
    let creation = |acl: &Acl| AclCreation {
        resource_type: acl.resource_type.code(),
        resource_name: acl.resource.to_string().into(),
        resource_pattern_type: acl.pattern_type.code(),
        principal: acl.principal.to_string().into(),
        host: acl.host.to_string().into(),
        operation: acl.operation.code(),
        permission_type: acl.permission.code(),
    };
    let request = CreateAclsRequest { creations: acls.iter().map(creation).collect() };
    let reply = client.call_controller(&request).await?;
    let results = reply.decode()?.results;
    let results = results.iter().map(|one| (one.error_code, one.error_message.as_deref()));
    Ok(by_entry(acls, results))
}

/// Removes entries.
///
/// # Errors
/// See [`chronik_client::Error`]. The results can contain further errors.
pub async fn remove(client: &Client, acls: Vec<Acl>) -> Result<Results<Acl, ()>> {
    let filter = |acl: &Acl| DeleteAclsFilter {
        resource_type_filter: acl.resource_type.code(),
        resource_name_filter: Some(acl.resource.to_string().into()),
        pattern_type_filter: acl.pattern_type.code(),
        principal_filter: Some(acl.principal.to_string().into()),
        host_filter: Some(acl.host.to_string().into()),
        operation: acl.operation.code(),
        permission_type: acl.permission.code(),
    };
    let request = DeleteAclsRequest { filters: acls.iter().map(filter).collect() };
    let reply = client.call_controller(&request).await?;
    let results = reply.decode()?.filter_results;
    let results = results.iter().map(|one| (one.error_code, one.error_message.as_deref()));
    Ok(by_entry(acls, results))
}

/// The results of a request with one element for each entry.
fn by_entry<'r>(
    acls: Vec<Acl>,
    results: impl Iterator<Item = (i16, Option<&'r str>)>,
) -> Results<Acl, ()> {
    let results = results.map(|(code, message)| Rejection::check(code, message));
    acls.into_iter().zip(results).collect()
}
