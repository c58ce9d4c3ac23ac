//! Explanation of a right: evaluates the entries as a broker does.

use std::net::{IpAddr, Ipv4Addr};

use chronik_client::{Client, Topics};
use chronik_security::{
    Groups, Principal,
    acl::{
        self, Acl, AclFilter, Action, GROUP_TYPE, Host, Operation, PatternFilter, PatternType,
        Permission, ROLE_TYPE, Roles, USER_TYPE, WILDCARD,
    },
};
use serde::Serialize;
use utoipa::ToSchema;

use super::{Entry, Resource, read, review::GROUPS_CLAIM};
use crate::{
    Result,
    roles::{self, Memberships, role_of},
    settings::{self, Setting, Target, value},
};

pub(super) const OPEN_ACCESS: &str = "allow.everyone.if.no.acl.found";

/// Whether a user may do something.
#[derive(Clone, Debug)]
pub struct Question {
    subject: Subject,
    /// The user with its groups. For a group or role, it stands for a member without rights of its own.
    principal: Principal,
    operation: Operation,
    resource: Resource,
    /// Without an address, entries for certain addresses do not apply.
    host: Option<IpAddr>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
enum Subject {
    User,
    Group,
    Role(String),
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
    /// The memberships that lead to that entry, such as `User:ann`, `Group:devs`, `Role:payments`.
    pub path: Vec<String>,
}

impl Question {
    /// A question about one principal, as [`super::parse_principal`] returns it, and one resource.
    ///
    /// # Errors
    /// The resource is a pattern, or the principal has no valid name.
    pub fn new(
        principal: &str,
        operation: Operation,
        resource: Resource,
        host: Option<IpAddr>,
    ) -> Result<Self, String> {
        if resource.pattern != PatternType::Literal || resource.name == WILDCARD {
            return Err("name one resource, such as topic:orders".to_owned());
        }

        let subject = match principal.strip_prefix(ROLE_TYPE) {
            Some(role) => Subject::Role(role.to_owned()),
            None if principal.starts_with(GROUP_TYPE) => Subject::Group,
            None => Subject::User,
        };
        let name = match subject {
            Subject::User => principal.strip_prefix(USER_TYPE).unwrap_or(principal).to_owned(),
            Subject::Group | Subject::Role(_) => format!("(a member of {principal})"),
        };
        let user = match Principal::anonymous() {
            anonymous if anonymous.name() == name => anonymous,
            _ => Principal::authenticated(&name).map_err(|error| error.to_string())?,
        };

        let group = principal.strip_prefix(GROUP_TYPE);
        let groups = Groups::new(group).map_err(|error| error.to_string())?;
        Ok(Self { subject, principal: user.with_groups(groups), operation, resource, host })
    }

    /// Adds the groups in the token of the user, written as `devs` or `Group:devs`.
    ///
    /// # Errors
    /// No token can have these groups.
    pub fn with_groups(self, names: &[String]) -> Result<Self, String> {
        let added = names.iter().map(|name| name.strip_prefix(GROUP_TYPE).unwrap_or(name));
        let mut all: Vec<String> = added.map(str::to_owned).collect();
        all.extend(self.principal.groups().names().map(str::to_owned));

        let groups = Groups::new(all).map_err(|error| error.to_string())?;
        Ok(Self { principal: self.principal.with_groups(groups), ..self })
    }
}

/// Finds the rule that decides.
///
/// # Errors
/// See [`chronik_client::Error`].
pub async fn explain(client: &Client, question: &Question) -> Result<Decision> {
    explain_with(client, question, &[], &Roles::default()).await
}

/// The decision after the addition of entries and roles.
pub(crate) async fn explain_with(
    client: &Client,
    question: &Question,
    added: &[Acl],
    added_roles: &Roles,
) -> Result<Decision> {
    let settings = broker_settings(client).await?;
    let setting = |key| value(&settings, key).unwrap_or_default();
    if setting("super.users").split(';').any(|user| user.trim() == question.principal.as_str()) {
        let reason = "super.users contains the user".to_owned();
        return Ok(Decision { allowed: true, reason, entry: None, path: Vec::new() });
    }

    let mut acls = read(client).await?;
    acls.extend_from_slice(added);
    let mut memberships = roles::read(client).await?;
    memberships.include(added_roles);

    if !question.principal.groups().is_empty() {
        memberships.support.require()?;
    }
    if let Subject::Role(name) = &question.subject {
        memberships.find(name)?;
        memberships.roles.add(name, [question.principal.as_str()]);
    }
    Ok(decide(acls, &memberships, question, is_open(&settings)))
}

/// Whether a broker with these settings is known to allow everything on resources without entries.
pub(crate) fn is_open(settings: &[Setting]) -> bool {
    value(settings, OPEN_ACCESS) == Some("true")
}

/// `is_open` is the decision for resources without entries.
fn decide(
    mut acls: Vec<Acl>,
    memberships: &Memberships,
    question: &Question,
    is_open: bool,
) -> Decision {
    let Question { subject, principal, operation, resource, host } = question;
    let roles = &memberships.roles;
    let client = host.unwrap_or(Ipv4Addr::UNSPECIFIED.into());
    let action = Action {
        operation: *operation,
        resource_type: resource.resource_type,
        resource: &resource.name,
    };

    let covering = AclFilter {
        resource_type: Some(resource.resource_type),
        pattern: PatternFilter::Match,
        resource: Some(resource.name.clone()),
        ..AclFilter::default()
    };
    acls.retain(|acl| covering.matches(acl));
    let is_allowed_by_default = is_open && acls.is_empty();
    let (considered, of_other_hosts): (Vec<_>, Vec<_>) = acls.into_iter().partition(|acl| {
        Host::parse(&acl.host).is_ok_and(|of_entry| host.is_some() || of_entry == Host::Any)
    });

    let found = acl::explain(&considered, roles, principal, client, action);
    let permission = found.as_ref().map(|found| found.entry.permission);
    let mut decision = Decision::new(found, subject, is_allowed_by_default);

    // No further entry reverses a denial.
    let allowed = decision.allowed;
    let would_reverse = |entry: Acl| {
        permission != Some(Permission::Deny)
            && (entry.permission == Permission::Allow) != allowed
            && acl::explain(&[entry], roles, principal, client, action).is_some()
    };

    let for_any_host = |acl: &Acl| Acl { host: WILDCARD.into(), ..acl.clone() };
    if let Some(acl) = of_other_hosts.iter().find(|acl| would_reverse(for_any_host(acl))) {
        let remark = match Host::parse(&acl.host) {
            Ok(_) => "this depends on the address of the client",
            Err(_) => "this entry has no effect, because its host is not an address",
        };
        decision.add_remark(remark, &Entry::from(acl).text());
    }

    // The cluster does not store the groups of a user, so a question without groups can lack some.
    let has_groups = !principal.groups().is_empty();
    if memberships.has_groups_claim && !has_groups && *subject == Subject::User {
        let for_user = |acl: &Acl| Acl { principal: principal.as_str().into(), ..acl.clone() };
        let mut of_groups = considered.iter().filter(|acl| reaches_a_group(acl, roles));
        if let Some(acl) = of_groups.find(|acl| would_reverse(for_user(acl))) {
            decision.add_remark("this depends on the groups of the user", &Entry::from(acl).text());
        }
    }
    if has_groups && !memberships.has_groups_claim {
        decision.add_remark("no client has groups until this key is set", GROUPS_CLAIM);
    }
    decision
}

fn reaches_a_group(acl: &Acl, roles: &Roles) -> bool {
    match role_of(acl) {
        Some(role) => roles.members(role).iter().any(|member| member.starts_with(GROUP_TYPE)),
        None => acl.principal.starts_with(GROUP_TYPE),
    }
}

impl Decision {
    fn new(
        found: Option<acl::Explanation<'_>>,
        subject: &Subject,
        is_allowed_by_default: bool,
    ) -> Self {
        let Some(found) = found else {
            let reason = match is_allowed_by_default {
                true => format!("no entry of any user covers the resource, and {OPEN_ACCESS}=true"),
                false => "no entry allows it".to_owned(),
            };
            return Self { allowed: is_allowed_by_default, reason, entry: None, path: Vec::new() };
        };

        let mut path = found.path;
        if *subject != Subject::User {
            path.retain(|step| !step.starts_with(USER_TYPE));
        }

        let entry = Entry::from(found.entry);
        let reason = match path.len() {
            0 | 1 => entry.text(),
            _ => format!("{}, through {}", entry.text(), path.join(" -> ")),
        };
        let allowed = found.entry.permission == Permission::Allow;
        Self { allowed, reason, entry: Some(entry), path }
    }

    fn add_remark(&mut self, remark: &str, detail: &str) {
        self.reason += &format!("; {remark}: {detail}");
    }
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
    use crate::{acls::Grant, roles::Support};

    fn memberships() -> Memberships {
        let mut roles = Roles::default();
        roles.add("pay", ["Group:devs", "User:bob"]);
        Memberships { support: Support::Enabled, has_groups_claim: true, roles }
    }

    #[test]
    fn explanations_name_the_path_and_entries_that_depend_on_groups() {
        let resource = || "topic:t".parse::<Resource>().unwrap();
        let grant = |principal: &str, permission| {
            let principal = principal.to_owned();
            let operations = vec![Operation::Read];
            let host = WILDCARD.to_owned();
            Grant { principal, operations, resource: resource(), host, permission }.entries()
        };
        let acls =
            [grant("Role:pay", Permission::Allow), grant("Group:ext", Permission::Deny)].concat();

        for (principal, groups, allowed, ending) in [
            ("User:ann", "devs", true, "through User:ann -> Group:devs -> Role:pay"),
            ("User:ann", "devs Group:ext", false, "through User:ann -> Group:ext"),
            ("User:ann", "", false, "groups of the user: allow Role:pay read topic:t"),
            ("User:bob", "", true, "groups of the user: deny Group:ext read topic:t"),
            ("Group:devs", "", true, "through Group:devs -> Role:pay"),
            ("User:Group:devs", "other", false, "no entry allows it"),
        ] {
            let groups: Vec<String> = groups.split_whitespace().map(str::to_owned).collect();
            let question = Question::new(principal, Operation::Read, resource(), None).unwrap();
            let question = question.with_groups(&groups).unwrap();

            let found = decide(acls.clone(), &memberships(), &question, false);
            assert!(found.allowed == allowed && found.reason.ends_with(ending), "{found:?}");
        }
    }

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
            let Decision { allowed, reason, .. } = decide(acls, &memberships(), &question, false);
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
