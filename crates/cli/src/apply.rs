//! `chronik apply` and `chronik topic apply`: change a cluster so that it matches a file.
//!
//! **Invariants**
//! - Nothing is changed before the whole file is read and compared.
//! - Only `--prune` deletes or resets, only what a section of the file could name, and only after all other changes have succeeded.
//! - The new values of a topic or group are set together. A policy without its retention could delete records.
//! - No step permits what neither the old nor the new rights permit.

mod access;
mod change;
mod file;
mod limits;
mod schemas;
mod topics;

use std::{
    fmt,
    path::{Path, PathBuf},
};

use chronik_admin::schemas::Registry;
use chronik_client::{Client, ConnectionOptions};
use chronik_env::Env;
use chronik_security::acl::Acl;
use clap::Args;
use serde::Serialize;

use self::{
    change::{Action, Keys, Kind},
    file::WantedFile,
};
use crate::{
    context::Context,
    exit::Exit,
    failure::{Failure, Result},
    settings::Target,
    units::plural,
};

pub(crate) const HELP: &str = "\
Example of a file:
  topics:  [{name: orders, partitions: 6, replicas: 3, config: {retention.ms: 7d}}]
  users:   [{name: ann, password_env: ANN_PASSWORD}, {name: bob, password_file: bob.txt}]
  acls:    [{user: ann, operations: [read, write], resource: 'topic:orders*'}]
  quotas:  [{entity: user/ann, limits: {producer_byte_rate: 10MB}}]
  groups:  [{name: billing, config: {consumer.session.timeout.ms: 50s}}]
  schemas: [{subject: orders-value, file: order.avsc, compatibility: FULL}]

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

    fn widens_rights(&self) -> Option<bool> {
        let Self::Other(change) = self else { return None };
        change.widens_rights()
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

    /// One change that sets the keys of both, if they belong together.
    fn merge(&self, next: &Self) -> Option<Self> {
        let ((target, keys), (other, more)) = self.settings().zip(next.settings())?;
        (target == other && self.is_removal() == next.is_removal()).then(|| {
            Self::Other(change::Change::new(
                Kind::Set,
                target.to_string(),
                Action::SetKeys(target, [keys, more].concat()),
            ))
        })
    }

    /// Asks the cluster whether it would accept the change, as far as the user has the right to.
    async fn validate(&self, client: &Client) -> Result<()> {
        let result = match self {
            Self::Topic(change) => topics::validate(client, change).await,
            Self::Other(change) => change.validate(client).await,
        };
        match result.map_err(Failure::from) {
            Err(failure) if failure.exit == Exit::NotAuthorized => Ok(()),
            result => result,
        }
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
    for change in changes {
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
}

/// Compares the sections of a file with a cluster.
struct Planner<'a> {
    client: &'a Client,
    connection: &'a ConnectionOptions,
    mode: Mode,
    plan: Plan,
}

impl Planner<'_> {
    fn add(&mut self, change: change::Change) {
        self.plan.changes.push(Change::Other(change));
    }
}

/// A checked file, with its passwords.
pub struct Setup {
    file: WantedFile,
    users: Vec<access::User>,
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
        let (users, acls) = (access::read_users(env, &file)?, access::read_acls(&file)?);
        Ok(Self { users, acls, quotas: limits::read_quotas(&file)?, file })
    }

    /// Applies the file to a cluster that has just started. Returns a line for each change.
    ///
    /// # Errors
    /// A change has failed. The others remain.
    pub async fn apply_at_start(
        &self,
        client: &Client,
        connection: &ConnectionOptions,
        registry: Option<&Registry>,
    ) -> Result<Vec<String>> {
        let plan = self.plan(client, connection, registry, Mode::Start).await?;
        let line = |change: &Change| anstream::adapter::strip_str(&change.to_string()).to_string();
        let lines = plan.changes.iter().map(line).collect();
        self.execute(None, client, plan).await.map(|()| lines)
    }

    /// The file, and those of its schemas.
    pub fn paths(&self) -> impl Iterator<Item = PathBuf> {
        let schemas = self.file.schemas.iter().flatten();
        std::iter::once(self.file.path.clone())
            .chain(schemas.map(|schema| self.file.resolve(&schema.file)))
    }

    pub(crate) fn topics(&self) -> impl Iterator<Item = &str> {
        self.file.topics.iter().flatten().map(|topic| topic.name.as_str())
    }

    /// Rights come before users, so that a user who can log in has them.
    async fn plan(
        &self,
        client: &Client,
        connection: &ConnectionOptions,
        registry: Option<&Registry>,
        mode: Mode,
    ) -> Result<Plan> {
        let Self { file, users, acls, quotas } = self;
        let mut planner = Planner { client, connection, mode, plan: Plan::default() };
        if let Some(wanted) = &file.topics {
            let changes = topics::plan(client, wanted, mode).await?;
            planner.plan.changes.extend(changes.into_iter().map(Change::Topic));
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
        if file.acls.is_some() {
            planner.acls(acls).await?;
        }
        if file.users.is_some() {
            planner.users(users).await?;
        }
        planner.plan.changes.sort_by_key(|change| (change.is_removal(), change.is_deletion()));
        Ok(planner.plan)
    }

    async fn execute(&self, context: Option<&Context>, client: &Client, plan: Plan) -> Result<()> {
        let changes = requests(plan.passwords.into_iter().map(Change::Other).chain(plan.changes));
        let (total, wanted) = (changes.len(), self.file.topics.as_deref().unwrap_or_default());
        let (mut failures, mut may_delete, mut may_widen) = (Vec::new(), true, true);
        for change in changes {
            let (is_removal, widens) = (change.is_removal(), change.widens_rights());
            let result = match change {
                _ if (is_removal && !may_delete) || (widens == Some(true) && !may_widen) => Err(
                    Failure::other(format!("{change}: skipped, because another change has failed")),
                ),
                Change::Topic(change) => topics::apply(context, client, wanted, change).await,
                Change::Other(change) => change.apply(client).await,
            };
            may_widen &= widens != Some(false) || result.is_ok();
            may_delete &= is_removal || result.is_ok();
            failures.extend(result.err());
        }
        Failure::summary(failures, total)
    }
}

/// `topic apply`.
pub(crate) async fn run_for_topics(context: &Context, args: &ApplyArgs) -> Result<()> {
    let setup = Setup::read(&context.env, &args.file)?;
    if !setup.file.has_only_topics() {
        let message = format!("{} has more than topics", args.file.display());
        return Err(Failure::new(Exit::Configuration, message).help("Use `chronik apply`."));
    }
    // Scripts rely on it that this command resets settings without a confirmation.
    run_with(context, args, &setup, Change::is_deletion).await
}

pub(crate) async fn run(context: &Context, args: &ApplyArgs) -> Result<()> {
    run_with(context, args, &Setup::read(&context.env, &args.file)?, Change::is_removal).await
}

async fn run_with(
    context: &Context,
    args: &ApplyArgs,
    setup: &Setup,
    is_loss: fn(&Change) -> bool,
) -> Result<()> {
    let (client, output) = (context.client().await?, &context.output);
    let registry = setup.file.schemas.as_ref().map(|_| context.registry()).transpose()?;
    let mode = if args.prune { Mode::Prune } else { Mode::Add };
    let plan = setup.plan(&client, context.connection_options(), registry.as_ref(), mode).await?;
    let has_changes = !plan.changes.is_empty();
    if !has_changes {
        output.note("No differences.");
    }
    output.object(&plan.changes, || {
        plan.changes.iter().map(|change| format!("{change}\n")).collect()
    })?;
    if !plan.passwords.is_empty() {
        let count = plural(plan.passwords.len(), "password");
        output.note(&format!(
            "{count} cannot be compared without a login with SCRAM, and will be set again."
        ));
    }
    if args.dry_run {
        let mut failures = Vec::new();
        for change in requests(plan.changes) {
            failures.extend(change.validate(&client).await.err());
        }
        let total = failures.len();
        return Failure::summary(failures, total);
    }
    if !has_changes && plan.passwords.is_empty() {
        return Ok(());
    }
    let losses = plan.changes.iter().filter(|change| is_loss(change)).count();
    let deleted = plan.changes.iter().filter(|change| change.is_deletion()).count();
    let mut effects = Vec::from_iter((deleted > 0).then(|| match setup.file.has_only_topics() {
        true => format!("{deleted} topics will be deleted with all records."),
        false => format!("{} will be deleted, topics with all records.", plural(deleted, "object")),
    }));
    if losses > deleted {
        effects.push(format!("{} will be reset.", plural(losses - deleted, "setting")));
    }
    match losses {
        0 => context.confirm_change("Apply these changes.", args.yes)?,
        _ => context.confirm_loss(&effects.join(" "), &losses.to_string(), args.yes)?,
    }
    setup.execute(Some(context), &client, plan).await?;
    if has_changes {
        output.note("Applied.");
    }
    Ok(())
}
