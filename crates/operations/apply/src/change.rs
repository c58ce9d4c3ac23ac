//! Changes of users, roles, rights, quotas, groups, schemas and connectors.

use std::sync::Arc;

use chronik_admin::{
    acls::{self, Entry},
    failure::{Failure, Result},
    lookup::Unchecked,
    observer::Observer,
    quotas::{self, Entity},
    roles,
    settings::{self, Target},
    users,
};
use chronik_client::{Client, Results};
use chronik_connect as connect;
use chronik_registry::api::{Config, Level, Mode};
use chronik_registry_client::{
    self as registry_client, Registry, file::SchemaFile, registration::register,
};
use chronik_security::{
    acl::{Acl, AclIndex, Permission},
    sasl::ScramMechanism,
};
use chronik_types::Secret;
use serde::Serialize;

use super::{Kind, Line, line::change_of_key, values::Difference};

/// One difference between the file and the cluster.
#[derive(Serialize)]
pub(super) struct Change {
    #[serde(rename = "change")]
    pub kind: Kind,
    /// Its type and name, such as `user ann`.
    object: String,
    key: Option<String>,
    old: Option<String>,
    new: Option<String>,
    #[serde(skip)]
    action: Action,
    /// Whether it waits until all other changes have succeeded, because the command itself depends on what it ends.
    #[serde(skip)]
    pub is_last: bool,
}

/// The effect of a change on what clients may do, in the order in which such changes are safe.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum RightsEffect {
    /// It permits nothing new.
    Narrows,
    /// A change of the members of a role that both allows and denies.
    Mixed,
    /// It forbids nothing new.
    Widens,
}

impl RightsEffect {
    /// The effect when an entry begins to apply.
    pub fn of(permission: Permission) -> Self {
        match permission {
            Permission::Allow => Self::Widens,
            Permission::Deny => Self::Narrows,
        }
    }

    /// The effect of the opposite change.
    pub fn reversed(self) -> Self {
        match self {
            Self::Narrows => Self::Widens,
            Self::Mixed => Self::Mixed,
            Self::Widens => Self::Narrows,
        }
    }
}

/// Settings with their new values.
pub(super) type Keys = Vec<(String, Option<String>)>;

/// The request that makes a change.
pub(super) enum Action {
    SetPassword(String, Secret, Vec<ScramMechanism>),
    DeletePasswords(String, Vec<ScramMechanism>),
    /// The entries have one permission, unless they are last.
    Grant(Vec<Acl>),
    Revoke(Vec<Acl>),
    AlterRole(roles::Change, RightsEffect),
    SetQuota(Entity, String, Option<f64>),
    SetKeys(Target, Keys),
    Register(Registry, Arc<SchemaFile>),
    SetLevel(Registry, String, Level),
    DeleteSubject(Registry, String),
    /// One request makes all differences of a connector, so only one of their lines has it.
    Connector(Option<Arc<connect::Plan>>),
    DeleteConnector(connect::Cluster, String),
}

impl Change {
    pub fn new(kind: Kind, object: String, action: Action) -> Self {
        Self { kind, object, key: None, old: None, new: None, action, is_last: false }
    }

    pub fn of_key(
        object: String,
        Difference { key, old, new }: Difference,
        action: Action,
    ) -> Self {
        Self { kind: Kind::Set, object, key: Some(key), old, new, action, is_last: false }
    }

    pub fn is_reset(&self) -> bool {
        matches!(self.action, Action::SetQuota(.., None))
            || (matches!(self.action, Action::Connector(_))
                && self.kind == Kind::Set
                && self.new.is_none())
            || self
                .settings()
                .is_some_and(|(_, keys)| keys.iter().any(|(_, value)| value.is_none()))
    }

    pub fn connector(&self) -> Option<Arc<connect::Plan>> {
        let Action::Connector(plan) = &self.action else { return None };
        plan.clone()
    }

    /// Whether the request of another change makes this one.
    pub fn is_only_shown(&self) -> bool {
        matches!(self.action, Action::Connector(None))
    }

    pub fn settings(&self) -> Option<(Target, Keys)> {
        let Action::SetKeys(target, keys) = &self.action else { return None };
        Some((target.clone(), keys.clone()))
    }

    /// `None` unless it changes an access control entry or a role.
    pub fn rights_effect(&self) -> Option<RightsEffect> {
        match &self.action {
            Action::Grant(acls) => Some(RightsEffect::of(acls.first()?.permission)),
            Action::Revoke(acls) => Some(RightsEffect::of(acls.first()?.permission).reversed()),
            Action::AlterRole(_, effect) => Some(*effect),
            _ => None,
        }
    }

    /// The entries that it adds or removes.
    pub fn entries(&self) -> &[Acl] {
        match &self.action {
            Action::Grant(acls) | Action::Revoke(acls) => acls,
            _ => &[],
        }
    }

    pub fn revokes(&self) -> bool {
        matches!(self.action, Action::Revoke(_))
    }

    pub fn sets_password_of(&self, name: &str) -> bool {
        matches!(&self.action, Action::SetPassword(user, ..) if user == name)
    }

    pub fn into_last(self) -> Self {
        Self { is_last: true, ..self }
    }

    /// Makes the change in a copy of the entries and roles.
    pub fn replay(&self, index: &mut AclIndex) {
        match &self.action {
            Action::Grant(acls) => acls.iter().for_each(|acl| _ = index.insert(acl)),
            Action::Revoke(acls) => acls.iter().for_each(|acl| _ = index.remove(acl)),
            Action::AlterRole(change, _) => change.replay(index.roles_mut()),
            _ => {}
        }
    }

    /// Whether one request can make both changes. The cluster checks the right for a request only once.
    pub fn shares_request_with(&self, next: &Self) -> bool {
        matches!(
            (&self.action, &next.action),
            (Action::Grant(_), Action::Grant(_)) | (Action::Revoke(_), Action::Revoke(_))
        )
    }

    /// One change for the entries of both, if they are last.
    pub fn merge_last(&self, next: &Self) -> Option<Self> {
        if !(self.is_last && next.is_last && self.shares_request_with(next)) {
            return None;
        }

        let acls = [self.entries(), next.entries()].concat();
        let action = if self.revokes() { Action::Revoke(acls) } else { Action::Grant(acls) };
        let object = format!("{}, {}", self.object, next.object);
        Some(Self::new(self.kind, object, action).into_last())
    }

    pub fn line(&self) -> Line {
        let details = match &self.key {
            // The values of a password are hidden.
            Some(key) if self.old == self.new => format!(" {key}"),
            Some(key) => change_of_key(key, self.old.as_deref(), self.new.as_deref()),
            None => String::new(),
        };
        Line::new(self.kind, &self.object, &details)
    }

    pub async fn validate(&self, observer: &dyn Observer, client: &Client) -> Result<()> {
        match &self.action {
            Action::SetQuota(entity, key, value) => {
                quotas::alter(client, entity, &[(key, *value)], true).await?
            }
            Action::SetKeys(target, keys) => settings::alter(client, target, keys, true).await?,
            Action::Register(registry, file) => {
                let mut unchecked = Unchecked::default();
                let mode =
                    registry_client::optional_setting(registry.mode(&file.main.subject).await);
                let mode = mode.or_note(&format!("the mode of {}", self.object), &mut unchecked);
                observer.warn(&unchecked.warnings());

                let mode = mode.flatten().unwrap_or(Mode::ReadWrite);
                if mode != Mode::ReadWrite {
                    return Err(Failure::other(format!(
                        "{}: the mode is {}",
                        self.object,
                        mode.name()
                    )));
                }
            }
            _ => {}
        }
        Ok(())
    }

    pub async fn apply(self, client: &Client) -> Result<()> {
        match self.action {
            Action::SetPassword(user, password, mechanisms) => {
                users::set_password(client, &user, &password, &mechanisms).await?;
            }
            Action::DeletePasswords(user, mechanisms) => {
                users::delete(client, &user, &mechanisms).await?
            }
            Action::Grant(acls) => check(acls::add(client, acls).await?)?,
            Action::Revoke(acls) => check(acls::remove(client, acls).await?)?,
            Action::AlterRole(change, _) => change.apply(client).await?,
            Action::SetQuota(entity, key, value) => {
                quotas::alter(client, &entity, &[(&key, value)], false).await?;
            }
            Action::SetKeys(target, keys) => settings::alter(client, &target, &keys, false).await?,
            Action::Register(registry, file) => drop(register(&registry, &file, false).await?),
            Action::SetLevel(registry, subject, level) => {
                let config = Config { compatibility_level: Some(level), ..Config::default() };
                registry.set_config(&subject, &config).await?;
            }
            Action::DeleteSubject(registry, subject) => {
                registry.delete(&subject, None, false).await?
            }
            Action::Connector(Some(plan)) => plan.apply().await?,
            Action::Connector(None) => {}
            Action::DeleteConnector(cluster, name) => cluster.delete(&name).await?,
        }
        Ok(())
    }
}

fn check(results: Results<Acl, ()>) -> Result<()> {
    for (acl, result) in results {
        result.map_err(|rejection| rejection.about(Entry::from(&acl).text()))?;
    }
    Ok(())
}
