//! Explanation of a right: evaluates the entries as a broker does.

use std::net::{IpAddr, Ipv4Addr};

use chronik_client::{Client, Topics};
use chronik_security::{
    Principal,
    acl::{
        AclFilter, Action, Operation, PatternFilter, PatternType, Permission, WILDCARD,
        deciding_entry,
    },
};
use serde::Serialize;
use utoipa::ToSchema;

use super::{Entry, Resource, read};
use crate::{
    Result,
    settings::{self, Setting, Target, value},
};

/// Whether a user may do something.
#[derive(Clone, Debug)]
pub struct Question {
    principal: Principal,
    operation: Operation,
    resource: Resource,
    /// Without an address, entries for single addresses do not apply.
    host: IpAddr,
}

/// The answer to a [`Question`].
#[derive(Debug, Serialize, ToSchema)]
#[cfg_attr(feature = "typescript", derive(ts_rs::TS))]
pub struct Decision {
    /// Whether the cluster allows the operation.
    pub allowed: bool,
    /// The rule that decides.
    pub reason: String,
    /// The entry that decides, if it is one.
    pub entry: Option<Entry>,
}

impl Question {
    /// A question about one user, as [`super::parse_principal`] returns it, and one resource.
    ///
    /// # Errors
    /// The resource is a pattern, or the user has no valid name.
    pub fn new(
        user: &str,
        operation: Operation,
        resource: Resource,
        host: Option<IpAddr>,
    ) -> Result<Self, String> {
        if resource.pattern != PatternType::Literal || resource.name == WILDCARD {
            return Err("name one resource, such as topic:orders".to_owned());
        }
        let name = user.trim_start_matches("User:");
        let principal = match Principal::anonymous() {
            anonymous if anonymous.name() == name => anonymous,
            _ => Principal::authenticated(name).map_err(|error| error.to_string())?,
        };
        let host = host.unwrap_or(Ipv4Addr::UNSPECIFIED.into());
        Ok(Self { principal, operation, resource, host })
    }
}

/// Finds the rule that decides.
///
/// # Errors
/// See [`chronik_client::Error`].
pub async fn explain(client: &Client, question: &Question) -> Result<Decision> {
    let Question { principal, operation, resource, host } = question;
    let settings = broker_settings(client).await?;
    let setting = |key| value(&settings, key).unwrap_or_default();
    if setting("super.users").split(';').any(|user| user.trim() == principal.as_str()) {
        let reason = "super.users contains the user".to_owned();
        return Ok(Decision { allowed: true, reason, entry: None });
    }
    let acls = read(client).await?;
    let action = Action {
        operation: *operation,
        resource_type: resource.resource_type,
        resource: &resource.name,
    };
    if let Some(acl) = deciding_entry(&acls, principal, *host, action) {
        let entry = Entry::from(acl);
        let allowed = acl.permission == Permission::Allow;
        return Ok(Decision { allowed, reason: entry.text(), entry: Some(entry) });
    }
    let covering = AclFilter {
        resource_type: Some(resource.resource_type),
        pattern: PatternFilter::Match,
        resource: Some(resource.name.clone()),
        ..AclFilter::default()
    };
    let is_covered = acls.iter().any(|acl| covering.matches(acl));
    let allowed = !is_covered && setting("allow.everyone.if.no.acl.found") == "true";
    let reason = match allowed {
        true => "no entry of any user covers the resource, and allow.everyone.if.no.acl.found=true",
        false => "no entry allows it",
    };
    Ok(Decision { allowed, reason: reason.to_owned(), entry: None })
}

/// The settings of a broker that concern decisions; empty if the user may not read them.
async fn broker_settings(client: &Client) -> Result<Vec<Setting>> {
    let metadata = client.metadata(Topics::None).await?;
    let Some(broker) = metadata.brokers.first() else { return Ok(Vec::new()) };
    Ok(settings::describe_one(client, &Target::Broker(broker.id)).await.unwrap_or_default())
}
