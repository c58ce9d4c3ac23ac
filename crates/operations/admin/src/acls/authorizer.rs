//! The rules of the authorizer beyond its entries: super users, and whether resources without entries are open.
//!
//! A node of Chronik Stream tells each user who may describe the cluster. Other brokers have it only in their settings.

use chronik_client::{Client, Rejection};
use chronik_protocol::messages::{CoveringEntry, DescribeDecisionRequest};
use chronik_security::{
    Principal,
    acl::{
        Acl, Action, CLUSTER, Inquiry, Operation, PatternType, Permission, ResourceType, Ruling,
    },
};
use chronik_types::ErrorCode;

use crate::{Result, lookup::Lookup, rights::Right, settings, versions};

pub(super) const OPEN_ACCESS: &str = "allow.everyone.if.no.acl.found";
const SUPER_USERS: &str = "super.users";

/// The answer of a broker.
pub(super) struct Verdict {
    pub is_super_user: bool,
    pub is_open: bool,
    /// Without entries for a super user.
    pub ruling: Ruling,
}

/// Whether every user may do everything with a resource that no entry covers.
pub async fn is_open(client: &Client) -> Lookup<bool> {
    match look_up(client, &Principal::anonymous()).await {
        Some(verdict) => verdict.map(|verdict| verdict.is_open),
        None => setting(client, OPEN_ACCESS).await.map(|text| text.eq_ignore_ascii_case("true")),
    }
}

/// Whether no entry applies to a user.
pub async fn is_super_user(client: &Client, user: &Principal) -> Lookup<bool> {
    let has_user = |text: String| text.split(';').any(|name| name.trim() == user.as_str());
    match look_up(client, user).await {
        Some(verdict) => verdict.map(|verdict| verdict.is_super_user),
        None => setting(client, SUPER_USERS).await.map(has_user),
    }
}

/// Asks the authorizer; `None` if the broker has no such request.
pub(super) async fn ask(client: &Client, inquiry: Inquiry<'_>) -> Result<Option<Verdict>> {
    let broker = client.any().await?;
    if !versions::is_chronik(&broker).await? {
        return Ok(None);
    }

    let Inquiry { principal, role, client: address, action } = inquiry;
    let is_anonymous = principal.as_str() == Principal::anonymous().as_str();
    let request = DescribeDecisionRequest {
        user: (!is_anonymous).then(|| principal.name().into()),
        groups: principal.groups().names().map(Into::into).collect(),
        role: role.map(Into::into),
        host: address.map(|address| address.to_string().into()),
        operation: action.operation.code(),
        resource_type: action.resource_type.code(),
        resource_name: action.resource.into(),
    };
    let reply = broker.call(&request).await?;
    let response = reply.decode()?;
    Rejection::check(response.error_code, response.error_message.as_deref())
        .map_err(|rejection| rejection.about("access control entries"))?;

    let parse = |entry| acl_of(entry, action.resource_type);
    let ruling = Ruling {
        is_allowed: response.is_allowed,
        entry: response.entries.iter().find(|entry| entry.decides).and_then(parse),
        path: response.path.iter().map(ToString::to_string).collect(),
        covering: response.entries.iter().filter_map(parse).collect(),
    };
    Ok(Some(Verdict { is_super_user: response.is_super_user, is_open: response.is_open, ruling }))
}

/// `None` for an entry with elements that this version does not know.
fn acl_of(entry: &CoveringEntry<'_>, resource_type: ResourceType) -> Option<Acl> {
    Some(Acl {
        resource_type,
        pattern_type: PatternType::from_code(entry.pattern_type)?,
        resource: (*entry.resource_name).into(),
        principal: (*entry.principal).into(),
        host: (*entry.host).into(),
        operation: Operation::from_code(entry.operation)?,
        permission: Permission::from_code(entry.permission_type)?,
    })
}

/// The verdict about any action of a user; `None` if only the settings can tell, also without an authorizer.
async fn look_up(client: &Client, principal: &Principal) -> Option<Lookup<Verdict>> {
    let action = Action {
        operation: Operation::Describe,
        resource_type: ResourceType::Cluster,
        resource: CLUSTER,
    };
    let inquiry = Inquiry { principal, role: None, client: None, action };

    let request = async {
        match ask(client, inquiry).await {
            Err(error) if error.code() == Some(ErrorCode::SecurityDisabled) => Ok(None),
            verdict => verdict,
        }
    };
    match Right::DESCRIBE_CLUSTER.look_up(client, request).await {
        Lookup::Known(verdict) => verdict.map(Lookup::Known),
        Lookup::NotPermitted(cause) => Some(Lookup::NotPermitted(cause)),
        Lookup::Unavailable(cause) => Some(Lookup::Unavailable(cause)),
    }
}

/// The value of a key; empty if it is not set.
async fn setting(client: &Client, key: &str) -> Lookup<String> {
    settings::of_any_broker(client, Some(&[key])).await.and_then(|described| {
        // Kafka lists these keys only if they are set, and hides their values like secrets.
        match described.into_iter().find(|setting| setting.key == key) {
            None => Lookup::Known(String::new()),
            Some(setting) => match setting.value {
                Some(text) => Lookup::Known(text),
                None if setting.source == "default" => Lookup::Known(String::new()),
                None => Lookup::Unavailable(format!("the broker hides the value of {key}")),
            },
        }
    })
}
