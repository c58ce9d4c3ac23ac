//! Explanation of a right: the answer of the authorizer, or the same evaluation of the entries if a broker gives none.

use std::net::IpAddr;

use chronik_client::Client;
use chronik_security::{
    Groups, Principal,
    acl::{
        self, Acl, AclIndex, Action, GROUP_TYPE, Host, Inquiry, Operation, PatternType, Permission,
        ROLE_TYPE, Roles, Ruling, USER_TYPE, WILDCARD,
    },
};
use serde::Serialize;
use utoipa::ToSchema;

use super::{
    Entry, Resource,
    authorizer::{self, OPEN_ACCESS},
    read,
    review::GROUPS_CLAIM,
    user_named,
};
use crate::{
    Result,
    lookup::Unchecked,
    roles::{self, Memberships, role_of},
};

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
pub struct Decision {
    /// Whether the cluster allows the operation.
    pub allowed: bool,
    /// The rule that decides.
    pub reason: String,
    /// The entry that decides, if it is one.
    pub entry: Option<Entry>,
    /// The memberships that lead to that entry, such as `User:ann`, `Group:devs`, `Role:payments`.
    pub path: Vec<String>,
    /// What could reverse the answer.
    pub unchecked: Unchecked,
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
        let user = user_named(&name)?;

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

    fn inquiry(&self) -> Inquiry<'_> {
        let Self { subject, principal, operation, resource, host } = self;
        let role = match subject {
            Subject::Role(name) => Some(name.as_str()),
            Subject::User | Subject::Group => None,
        };
        let action = Action {
            operation: *operation,
            resource_type: resource.resource_type,
            resource: &resource.name,
        };
        Inquiry { principal, role, client: *host, action }
    }
}

/// Finds the rule that decides.
///
/// # Errors
/// See [`chronik_client::Error`].
pub async fn explain(client: &Client, question: &Question) -> Result<Decision> {
    let Some(verdict) = authorizer::ask(client, question.inquiry()).await? else {
        return explain_with(client, question, &[], &Roles::default()).await;
    };
    if verdict.is_super_user {
        return Ok(Decision::for_super_user());
    }

    let memberships = memberships(client, question, &Roles::default()).await?;
    Ok(Decision::with_remarks(verdict.ruling, &memberships, question))
}

/// The decision after the addition of entries and roles.
pub(crate) async fn explain_with(
    client: &Client,
    question: &Question,
    added: &[Acl],
    added_roles: &Roles,
) -> Result<Decision> {
    let mut unchecked = Unchecked::default();
    if question.subject == Subject::User {
        let is_super_user = authorizer::is_super_user(client, &question.principal).await;
        if is_super_user.or_note("whether the user is a super user", &mut unchecked) == Some(true) {
            return Ok(Decision::for_super_user());
        }
    }

    let filter = question.inquiry().action.covering();
    let mut acls = read(client).await?;
    acls.extend_from_slice(added);
    acls.retain(|acl| filter.matches(acl));
    let memberships = memberships(client, question, added_roles).await?;

    let what = "whether resources without entries are open";
    let is_open = acls.is_empty()
        && authorizer::is_open(client).await.or_note(what, &mut unchecked) == Some(true);

    let decision = decide(&acls, &memberships, question, is_open);
    // Both settings can only allow more.
    Ok(if decision.allowed { decision } else { Decision { unchecked, ..decision } })
}

/// The roles, in which the subject of a question about a role is a member.
async fn memberships(client: &Client, question: &Question, added: &Roles) -> Result<Memberships> {
    let mut memberships = roles::read(client).await?;
    memberships.include(added);

    if !question.principal.groups().is_empty() {
        memberships.support.require()?;
    }
    if let Subject::Role(name) = &question.subject {
        memberships.find(name)?;
        memberships.roles.add(name, [question.principal.as_str()]);
    }
    Ok(memberships)
}

/// Evaluates entries as a broker does. `is_open` is the decision for resources without entries.
fn decide(acls: &[Acl], memberships: &Memberships, question: &Question, is_open: bool) -> Decision {
    let mut index = AclIndex::default();
    *index.roles_mut() = memberships.roles.clone();
    for acl in acls {
        index.insert(acl);
    }
    Decision::with_remarks(index.rule(question.inquiry(), is_open), memberships, question)
}

fn reaches_a_group(acl: &Acl, roles: &Roles) -> bool {
    match role_of(acl) {
        Some(role) => roles.members(role).iter().any(|member| member.starts_with(GROUP_TYPE)),
        None => acl.principal.starts_with(GROUP_TYPE),
    }
}

impl Decision {
    fn for_super_user() -> Self {
        Self::without_entry(true, "super.users contains the user".to_owned())
    }

    fn without_entry(allowed: bool, reason: String) -> Self {
        Self { allowed, reason, entry: None, path: Vec::new(), unchecked: Unchecked::default() }
    }

    fn new(ruling: &Ruling, subject: &Subject) -> Self {
        let allowed = ruling.is_allowed;
        let Some(entry) = ruling.entry.as_ref().map(Entry::from) else {
            let reason = match allowed {
                true => format!("no entry of any user covers the resource, and {OPEN_ACCESS}=true"),
                false => "no entry allows it".to_owned(),
            };
            return Self::without_entry(allowed, reason);
        };

        let mut path = ruling.path.clone();
        if *subject != Subject::User {
            path.retain(|step| !step.starts_with(USER_TYPE));
        }
        let reason = match path.len() {
            0 | 1 => entry.text(),
            _ => format!("{}, through {}", entry.text(), path.join(" -> ")),
        };
        Self { entry: Some(entry), path, ..Self::without_entry(allowed, reason) }
    }

    /// Also names the entries that would reverse the decision for another address, or with groups.
    fn with_remarks(ruling: Ruling, memberships: &Memberships, question: &Question) -> Self {
        let inquiry = question.inquiry();
        let Inquiry { principal, action, .. } = inquiry;
        let roles = &memberships.roles;
        let mut decision = Self::new(&ruling, &question.subject);

        // No further entry reverses a denial.
        let is_denied = ruling.entry.is_some_and(|entry| entry.permission == Permission::Deny);
        let would_reverse = |entry: Acl| {
            !is_denied
                && (entry.permission == Permission::Allow) != ruling.is_allowed
                && acl::explain(&[entry], roles, principal, inquiry.address(), action).is_some()
        };
        let (considered, of_other_hosts): (Vec<_>, Vec<_>) =
            ruling.covering.into_iter().partition(|acl| inquiry.considers(acl));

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
        if memberships.has_groups_claim && !has_groups && question.subject == Subject::User {
            let for_user = |acl: &Acl| Acl { principal: principal.as_str().into(), ..acl.clone() };
            let mut of_groups = considered.iter().filter(|acl| reaches_a_group(acl, roles));
            if let Some(acl) = of_groups.find(|acl| would_reverse(for_user(acl))) {
                decision
                    .add_remark("this depends on the groups of the user", &Entry::from(acl).text());
            }
        }
        if has_groups && !memberships.has_groups_claim {
            decision.add_remark("no client has groups until this key is set", GROUPS_CLAIM);
        }
        decision
    }

    fn add_remark(&mut self, remark: &str, detail: &str) {
        self.reason += &format!("; {remark}: {detail}");
    }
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

            let found = decide(&acls, &memberships(), &question, false);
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
            let Decision { allowed, reason, .. } = decide(&acls, &memberships(), &question, false);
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
