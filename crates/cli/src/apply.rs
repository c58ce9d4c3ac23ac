//! `chronik apply` and `chronik topic apply`: change a cluster so that it matches a file.
//!
//! **Invariants**
//! - Nothing is changed before the whole file is read and compared.
//! - Only `--prune` deletes or resets, only what a section of the file could name, and only after all other changes have succeeded.
//! - The new values of a topic or group are set together. A policy without its retention could delete records.
//! - No step permits what neither the old nor the new rights permit. Roles have two exceptions, because no request changes
//!   more than one role: a role whose members and entries both change, which causes a warning, and a member of several roles that each
//!   allow and deny. The change that ends the right to alter the cluster is a third one, because no step can follow it.
//! - The user who runs the command keeps its rights and its password until all other changes have succeeded.

mod access;
mod change;
mod command;
mod connectors;
mod file;
mod limits;
mod own_rights;
mod roles;
mod schemas;
mod topics;
mod values;

use std::{
    fmt,
    mem::take,
    path::{Path, PathBuf},
    sync::Arc,
};

use chronik_admin::lookup::Unchecked;
use chronik_client::{Client, ConnectionOptions, Topic};
use chronik_connect::{self as connect, Cluster};
use chronik_env::Env;
use chronik_registry_client::Registry;
use chronik_security::acl::{Acl, Roles};
use clap::Args;
use serde::Serialize;

pub(crate) use self::command::{run, run_for_topics};
use self::{
    change::{Action, Keys, Kind, RightsEffect},
    file::WantedFile,
};
use crate::{
    context::Context,
    exit::Exit,
    failure::{Failure, Result},
    output::warn,
    settings::Target,
};

pub(crate) const HELP: &str = "\
Example of a file:
  topics:  [{name: orders, partitions: 6, replicas: 3, config: {retention.ms: 7d}}]
  users:   [{name: ann, password_env: ANN_PASSWORD}, {name: bob, password_file: bob.txt}]
  roles:   [{name: shop, members: [ann, 'Group:shop-devs']}]
  acls:    [{user: 'Role:shop', operations: [read, write], resource: 'topic:orders*'}]
  quotas:  [{entity: user/ann, limits: {producer_byte_rate: 10MB}}]
  groups:  [{name: billing, config: {consumer.session.timeout.ms: 50s}}]
  schemas: [{subject: orders-value, file: order.avsc, compatibility: FULL}]
  connectors: [{name: shop-db, file: debezium.properties, config: {tasks.max: 1}}]

What the file does not name stays unchanged, unless `--prune` is set and the file has its section.";

pub(crate) const TOPIC_HELP: &str = "\
Example of a file:
  topics:
  - name: orders
    partitions: 6
    replicas: 3
    config:
      retention.ms: 7d

Topics and settings that the file does not name stay unchanged, unless `--prune` is set.";

/// Arguments of `apply` and `topic apply`.
#[derive(Args, Debug)]
pub struct ApplyArgs {
    /// YAML or JSON file
    file: PathBuf,
    /// Delete objects and reset settings that the file does not name
    #[arg(long)]
    prune: bool,
    /// Only show the differences
    #[arg(long)]
    dry_run: bool,
    /// Do not ask for confirmation
    #[arg(short, long)]
    yes: bool,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Mode {
    Add,
    Prune,
    /// Only creates what is missing. A restart must not revert a retention or a password that an operator has changed.
    Start,
}

#[derive(Serialize)]
#[serde(untagged)]
enum Change {
    Topic(topics::Change),
    Other(change::Change),
}

impl Change {
    fn is_deletion(&self) -> bool {
        match self {
            Self::Topic(change) => matches!(change, topics::Change::Delete { .. }),
            Self::Other(change) => change.kind == Kind::Delete,
        }
    }

    /// A deletion, or a return to a default, with which a retention can delete records.
    fn is_removal(&self) -> bool {
        self.is_deletion()
            || match self {
                Self::Topic(change) => matches!(change, topics::Change::Set { new: None, .. }),
                Self::Other(change) => change.is_reset(),
            }
    }

    fn rights_effect(&self) -> Option<RightsEffect> {
        let Self::Other(change) = self else { return None };
        change.rights_effect()
    }

    fn is_last(&self) -> bool {
        matches!(self, Self::Other(change) if change.is_last)
    }

    fn entries(&self) -> &[Acl] {
        let Self::Other(change) = self else { return &[] };
        change.entries()
    }

    fn connector(&self) -> Option<Arc<connect::Plan>> {
        let Self::Other(change) = self else { return None };
        change.connector()
    }

    fn into_other(self) -> Option<change::Change> {
        let Self::Other(change) = self else { return None };
        Some(change)
    }

    fn settings(&self) -> Option<(Target, Keys)> {
        match self {
            Self::Topic(topics::Change::Set { topic, key, new, .. }) => {
                Some((Target::Topic(topic.clone()), vec![(key.clone(), new.clone())]))
            }
            Self::Topic(_) => None,
            Self::Other(change) => change.settings(),
        }
    }

    /// One change for the keys or the entries of both, if they belong together.
    fn merge(&self, next: &Self) -> Option<Self> {
        if let (Self::Other(one), Self::Other(other)) = (self, next)
            && let Some(merged) = one.merge_last(other)
        {
            return Some(merged.into());
        }

        let ((target, keys), (other, more)) = self.settings().zip(next.settings())?;
        (target == other && self.is_removal() == next.is_removal()).then(|| {
            Self::Other(change::Change::new(
                Kind::Set,
                target.to_string(),
                Action::SetKeys(target, [keys, more].concat()),
            ))
        })
    }

    /// The line of the change, without colors.
    fn plain(&self) -> String {
        anstream::adapter::strip_str(&self.to_string()).to_string()
    }
}

impl From<topics::Change> for Change {
    fn from(change: topics::Change) -> Self {
        Self::Topic(change)
    }
}

impl From<change::Change> for Change {
    fn from(change: change::Change) -> Self {
        Self::Other(change)
    }
}

impl fmt::Display for Change {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Topic(change) => change.fmt(f),
            Self::Other(change) => change.fmt(f),
        }
    }
}

/// The changes as they are sent.
fn requests(changes: impl IntoIterator<Item = Change>) -> Vec<Change> {
    let mut requests: Vec<Change> = Vec::new();
    for change in changes
        .into_iter()
        .filter(|change| !matches!(change, Change::Other(change) if change.is_only_shown()))
    {
        let merged = requests.last().and_then(|last| last.merge(&change));
        requests.truncate(requests.len() - usize::from(merged.is_some()));
        requests.push(merged.unwrap_or(change));
    }
    requests
}

#[derive(Default)]
struct Plan {
    changes: Vec<Change>,
    /// Passwords that cannot be compared. They are set again, but are no differences.
    passwords: Vec<change::Change>,
    /// The topics that `changes` delete.
    deleted_topics: Vec<Topic>,
    warnings: Vec<String>,
    unchecked: Unchecked,
}

/// Compares the sections of a file with a cluster.
struct Planner<'a> {
    client: &'a Client,
    connection: &'a ConnectionOptions,
    mode: Mode,
    plan: Plan,
}

impl Planner<'_> {
    fn add(&mut self, change: impl Into<Change>) {
        self.plan.changes.push(change.into());
    }

    /// Adds a change of something that an operator can have chosen. A start only reports it.
    fn overwrite(&mut self, change: impl Into<Change>) {
        if self.mode != Mode::Start {
            return self.add(change);
        }

        let line = change.into().plain();
        self.plan
            .warnings
            .push(format!("a difference remains until you run `chronik apply`: {line}"));
    }
}

/// The result of a setup at the start of a cluster.
pub struct StartReport {
    /// A line for each change.
    pub changes: Vec<String>,
    /// The differences that remain, and the entries that do not have the expected effect.
    pub warnings: Vec<String>,
}

/// A checked file, with its passwords.
pub struct Setup {
    file: WantedFile,
    users: Vec<access::User>,
    roles: Roles,
    acls: Vec<Acl>,
    quotas: limits::Quotas,
}

impl Setup {
    /// Reads a file of `chronik apply`.
    ///
    /// # Errors
    /// It is invalid, or a password is missing.
    pub fn read(env: &Env, path: &Path) -> Result<Self> {
        let file = WantedFile::read(env, path)?;
        let users = access::read_users(env, &file)?;
        let roles = roles::read_roles(&file)?;
        let acls = access::read_acls(&file)?;
        Ok(Self { users, roles, acls, quotas: limits::read_quotas(&file)?, file })
    }

    /// Applies the file to a cluster that has just started.
    ///
    /// # Errors
    /// A change has failed. The others remain.
    pub async fn apply_at_start(
        &self,
        client: &Client,
        connection: &ConnectionOptions,
        registry: Option<&Registry>,
    ) -> Result<StartReport> {
        let mut plan = self.plan(client, connection, registry, &[], Mode::Start).await?;
        // Clients are waiting for the topics, so the rights must exist first.
        plan.changes.sort_by_key(|change| change.rights_effect().is_none());

        let report = StartReport {
            changes: plan.changes.iter().map(Change::plain).collect(),
            warnings: plan.warnings.clone(),
        };
        self.execute(None, client, plan).await?;
        Ok(report)
    }

    /// The first change that a start would still make.
    ///
    /// # Errors
    /// The file does not fit the cluster, or the cluster does not respond.
    pub async fn first_missing(
        &self,
        client: &Client,
        connection: &ConnectionOptions,
        registry: Option<&Registry>,
    ) -> Result<Option<String>> {
        let plan = self.plan(client, connection, registry, &[], Mode::Start).await?;
        Ok(plan.changes.first().map(Change::plain))
    }

    /// The file, and those of its schemas.
    pub fn paths(&self) -> impl Iterator<Item = PathBuf> {
        let schemas = self.file.schemas.iter().flatten();
        std::iter::once(self.file.path.clone())
            .chain(schemas.map(|schema| self.file.resolve(&schema.file)))
    }

    /// The names of its topics.
    pub fn topics(&self) -> impl Iterator<Item = &str> {
        self.file.topics.iter().flatten().map(|topic| topic.name.as_str())
    }

    /// Rights come before users, so that a user who can log in has them.
    async fn plan(
        &self,
        client: &Client,
        connection: &ConnectionOptions,
        registry: Option<&Registry>,
        connect: &[Cluster],
        mode: Mode,
    ) -> Result<Plan> {
        let Self { file, users, roles, acls, quotas } = self;
        let mut planner = Planner { client, connection, mode, plan: Plan::default() };
        if let Some(wanted) = &file.topics {
            planner.topics(wanted).await?;
        }
        if file.schemas.is_some() {
            let registry = registry
                .ok_or_else(|| file.invalid("schemas", "the schema registry is disabled"))?;
            planner.schemas(registry, file).await?;
        }
        planner.groups(file.groups.as_deref().unwrap_or_default()).await?;
        if file.quotas.is_some() {
            planner.quotas(quotas).await?;
        }
        if file.acls.is_some() || file.roles.is_some() {
            let acls = file.acls.is_some().then_some(acls.as_slice());
            let roles = file.roles.is_some().then_some(roles);
            planner.rights(acls, roles).await?;
        }
        if file.users.is_some() {
            planner.users(users).await?;
        }
        // A connector starts at once, so its topics and its user come first.
        if file.connectors.is_some() {
            planner.connectors(connect, file).await?;
        }
        planner.plan.changes.sort_by_key(|change| (change.is_removal(), change.is_deletion()));
        // A start logs in as a super user, and changes no password.
        if mode != Mode::Start {
            planner.keep_own_rights(file).await?;
        }

        let mut plan = planner.plan;
        plan.warnings.extend(plan.unchecked.warnings());
        Ok(plan)
    }

    /// Asks the cluster whether it would accept the changes.
    async fn validate(&self, context: &Context, client: &Client, plan: Plan) -> Result<()> {
        let wanted = self.file.topics.as_deref().unwrap_or_default();
        let mut failures = Vec::new();
        for change in requests(plan.changes) {
            let result = match change {
                Change::Topic(change) => topics::validate(context, client, wanted, change).await,
                Change::Other(change) => change.validate(client).await,
            };
            match result {
                Ok(()) => {}
                // A pipeline often shows the differences with a user who may only read.
                Err(failure) if failure.exit == Exit::NotAuthorized => {
                    warn(&[format!("not checked: {}", failure.message)])
                }
                Err(failure) => failures.push(failure),
            }
        }

        let total = failures.len();
        Failure::summary(failures, total)
    }

    async fn execute(&self, context: Option<&Context>, client: &Client, plan: Plan) -> Result<()> {
        let changes = requests(plan.passwords.into_iter().map(Change::Other).chain(plan.changes));
        let mut total = changes.len();
        let wanted = self.file.topics.as_deref().unwrap_or_default();
        let mut failures = Vec::new();
        let mut may_remove = true;
        let mut may_widen = true;
        let mut started_connectors = Vec::new();

        for change in changes {
            let is_removal = change.is_removal();
            // A new connector that fails does not replace the one that is to be deleted.
            if is_removal
                && let Err(failure) = connectors::check_states(take(&mut started_connectors)).await
            {
                failures.push(failure);
                total += 1;
                may_remove = false;
            }

            let connector = change.connector();
            let effect = change.rights_effect();
            let widens = matches!(effect, Some(RightsEffect::Widens | RightsEffect::Mixed));
            let is_skipped = (is_removal && !may_remove)
                || (widens && !may_widen)
                || (change.is_last() && !failures.is_empty());
            let result = match change {
                _ if is_skipped => Err(Failure::other(format!(
                    "{change}: skipped, because another change has failed"
                ))),
                Change::Topic(change) => topics::apply(context, client, wanted, change).await,
                Change::Other(change) => change.apply(client).await,
            };

            let Err(failure) = result else {
                started_connectors.extend(connector);
                continue;
            };
            failures.push(failure);
            // An entry that allows can rely on a denial that is missing now.
            if matches!(effect, Some(RightsEffect::Narrows | RightsEffect::Mixed)) {
                may_widen = false;
            }
            // What is to be removed can lack its replacement.
            if !is_removal {
                may_remove = false;
            }
        }
        Failure::summary(failures, total)?;
        connectors::check_states(started_connectors).await
    }
}
