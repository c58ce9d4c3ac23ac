//! Explanation of a right: evaluates the entries as a broker does.

use std::net::{IpAddr, Ipv4Addr};

use chronik_client::{Client, Topics};
use chronik_security::{
    Principal,
    acl::{
        Acl, AclFilter, Action, Host, Operation, PatternFilter, PatternType, Permission, WILDCARD,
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

pub(super) const OPEN_ACCESS: &str = "allow.everyone.if.no.acl.found";

/// Whether a user may do something.
#[derive(Clone, Debug)]
pub struct Question {
    principal: Principal,
    operation: Operation,
    resource: Resource,
    /// Without an address, entries for certain addresses do not apply.
    host: Option<IpAddr>,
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
        Ok(Self { principal, operation, resource, host })
    }
}

/// Finds the rule that decides.
///
/// # Errors
/// See [`chronik_client::Error`].
pub async fn explain(client: &Client, question: &Question) -> Result<Decision> {
    explain_with(client, question, &[]).await
}

/// The decision after the addition of entries.
pub(crate) async fn explain_with(
    client: &Client,
    question: &Question,
    added: &[Acl],
) -> Result<Decision> {
    let settings = broker_settings(client).await?;
    let setting = |key| value(&settings, key).unwrap_or_default();
    if setting("super.users").split(';').any(|user| user.trim() == question.principal.as_str()) {
        let reason = "super.users contains the user".to_owned();
        return Ok(Decision { allowed: true, reason, entry: None });
    }

    Ok(decide(&[&read(client).await?, added].concat(), question, is_open(&settings)))
}

/// Whether a broker with these settings is known to allow everything on resources without entries.
pub(crate) fn is_open(settings: &[Setting]) -> bool {
    value(settings, OPEN_ACCESS) == Some("true")
}

/// `is_open` is the decision for resources without entries.
fn decide(acls: &[Acl], question: &Question, is_open: bool) -> Decision {
    let Question { principal, operation, resource, host } = question;
    let action = Action {
        operation: *operation,
        resource_type: resource.resource_type,
        resource: &resource.name,
    };
    let client = host.unwrap_or(Ipv4Addr::UNSPECIFIED.into());
    let (considered, others): (Vec<_>, Vec<_>) = acls.iter().cloned().partition(|acl| {
        Host::parse(&acl.host).is_ok_and(|of_entry| host.is_some() || of_entry == Host::Any)
    });
    let covering = AclFilter {
        resource_type: Some(resource.resource_type),
        pattern: PatternFilter::Match,
        resource: Some(resource.name.clone()),
        ..AclFilter::default()
    };
    let is_covered = acls.iter().any(|acl| covering.matches(acl));
    let found = deciding_entry(&considered, principal, client, action);
    let allowed = found.map_or(is_open && !is_covered, |acl| acl.permission == Permission::Allow);
    let entry = found.map(Entry::from);
    let mut reason = match (&entry, allowed) {
        (Some(entry), _) => entry.text(),
        (None, true) => "no entry of any user covers the resource, and \
                         allow.everyone.if.no.acl.found=true"
            .to_owned(),
        (None, false) => "no entry allows it".to_owned(),
    };
    // An entry that would reverse the decision if its host were that of the client.
    let reverses = |acl: &&Acl| {
        let everywhere = [Acl { host: WILDCARD.into(), ..Acl::clone(acl) }];
        (acl.permission == Permission::Allow) != allowed
            && found.is_none_or(|found| found.permission == Permission::Allow)
            && deciding_entry(&everywhere, principal, client, action).is_some()
    };
    if let Some(acl) = others.iter().find(reverses) {
        let text = Entry::from(acl).text();
        reason += &match Host::parse(&acl.host) {
            Ok(_) => format!("; this depends on the address of the client: {text}"),
            Err(_) => {
                format!("; this entry has no effect, because its host is not an address: {text}")
            }
        };
    }
    Decision { allowed, reason, entry }
}

/// The settings of a broker that concern decisions; empty if the user may not read them.
pub(crate) async fn broker_settings(client: &Client) -> Result<Vec<Setting>> {
    let metadata = client.metadata(Topics::None).await?;
    let Some(broker) = metadata.brokers.first() else { return Ok(Vec::new()) };
    Ok(settings::describe_one(client, &Target::Broker(broker.id)).await.unwrap_or_default())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::acls::Grant;

    #[test]
    fn explanations_name_entries_that_depend_on_the_address() {
        let resource = || "topic:t".parse::<Resource>().unwrap();
        let explain = |denied: &str, client: Option<&str>| {
            let grant = |host: &str, permission| {
                let (principal, operations) = ("User:a".to_owned(), vec![Operation::Read]);
                let host = host.to_owned();
                Grant { principal, operations, resource: resource(), host, permission }.entries()
            };
            let acls = [grant("*", Permission::Allow), grant(denied, Permission::Deny)].concat();
            let client = client.map(|client| client.parse().unwrap());
            let question = Question::new("User:a", Operation::Read, resource(), client).unwrap();
            let Decision { allowed, reason, .. } = decide(&acls, &question, false);
            (allowed, reason)
        };
        let (allow, deny) = ("allow User:a read topic:t", "deny User:a read topic:t from");
        assert_eq!(explain("0.0.0.0/1", Some("10.0.0.1")), (false, format!("{deny} 0.0.0.0/1")));
        assert_eq!(explain("0.0.0.0/1", Some("128.0.0.1")), (true, allow.to_owned()));
        let (allowed, reason) = explain("0.0.0.0/1", None);
        assert!(
            allowed && reason.ends_with(&format!("of the client: {deny} 0.0.0.0/1")),
            "{reason}"
        );
        let (allowed, reason) = explain("localhost", Some("127.0.0.1"));
        assert!(allowed && reason.contains("this entry has no effect"), "{reason}");
    }
}
