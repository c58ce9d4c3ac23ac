//! `chronik schema check` and `chronik schema register`.
//!
//! **Invariant:** nothing is registered before the file and all its imports are checked.

use std::sync::Arc;
use std::{collections::BTreeMap, fmt, fmt::Write as _, path::PathBuf};

use chronik_admin::explanation::Cause;
use chronik_registry::api::{self, Config, Incompatibility, Level, Reference, SchemaBody};
use chronik_registry_client::{self as registry_client, Registry, Version};
use chronik_schema::{Difference, Policy, Schema};
use clap::Args;
use clap_complete::ArgValueCandidates;
use serde::Serialize;

use super::{
    file::{FileOptions, SchemaFile, Source},
    parse_subject, plain,
};
use crate::{
    completion,
    context::Context,
    exit::Exit,
    failure::{Failure, Result},
};

/// Arguments of `schema check`.
#[derive(Args, Debug)]
pub(super) struct CheckArgs {
    /// The subject, such as orders-value for the values of the topic orders
    #[arg(value_parser = parse_subject, add = ArgValueCandidates::new(completion::subjects))]
    subject: String,
    /// The schema: Avro, Protobuf or JSON Schema; - is standard input
    file: PathBuf,
    #[command(flatten)]
    options: FileOptions,
    /// Ignore the order of attributes and fields where it has no meaning
    #[arg(long)]
    normalize: bool,
}

/// Arguments of `schema register`.
#[derive(Args, Debug)]
pub(super) struct RegisterArgs {
    #[command(flatten)]
    schema: CheckArgs,
    /// Only check the file
    #[arg(long)]
    dry_run: bool,
    /// Do not ask for confirmation
    #[arg(short, long)]
    yes: bool,
}

/// A reason why one schema cannot read the records of another.
#[derive(Debug, Default, Serialize)]
pub(super) struct Reason {
    kind: String,
    path: String,
    reason: String,
}

impl fmt::Display for Reason {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        // Confluent's sentences contain the path, and have other details in its place.
        match self.path.is_empty() || self.reason.contains(" at path ") {
            true => f.write_str(&self.reason),
            false => write!(f, "{}: {}", self.path, self.reason),
        }
    }
}

/// The relation of a file to its subject.
#[derive(Debug, Default, Serialize)]
pub(crate) struct Outcome {
    subject: String,
    file: String,
    compatible: bool,
    /// Whether this command has added the version.
    registered: bool,
    /// The version with this schema, if there is one.
    version: Option<i32>,
    pub id: Option<i32>,
    reasons: Vec<Reason>,
    imports: Vec<Outcome>,
}

impl Outcome {
    fn all(&self) -> impl Iterator<Item = &Self> {
        self.imports.iter().chain([self])
    }

    /// Whether the file and its imports can be registered.
    pub fn is_compatible(&self) -> bool {
        self.all().all(|outcome| outcome.compatible)
    }

    /// A sentence for the file and each import.
    pub fn text(&self) -> String {
        let mut text = String::new();
        for outcome in self.all() {
            let Self { subject, file, .. } = outcome;
            let _ = match outcome.version.zip(outcome.id) {
                Some((number, id)) if outcome.registered => {
                    writeln!(text, "Registered {file} as {subject} version {number}, ID {id}.")
                }
                Some((number, id)) => {
                    writeln!(text, "{file} is {subject} version {number}, ID {id}.")
                }
                None if outcome.compatible => {
                    writeln!(text, "{file} can be a new version of {subject}.")
                }
                None => writeln!(text, "{file} cannot be a new version of {subject}:"),
            };
            for reason in &outcome.reasons {
                let _ = writeln!(text, "  {reason}");
            }
        }
        plain(&text)
    }
}

pub(super) async fn check(context: &Context, registry: &Registry, args: &CheckArgs) -> Result<()> {
    let file = read(context, registry, args).await?;
    print(context, &examine(registry, &file, args.normalize).await?)
}

pub(super) async fn run(context: &Context, registry: &Registry, args: &RegisterArgs) -> Result<()> {
    let file = read(context, registry, &args.schema).await?;
    let mut outcome = examine(registry, &file, args.schema.normalize).await?;
    if !args.dry_run && outcome.is_compatible() && outcome.id.is_none() {
        context.confirm_change(outcome.text().trim_end(), args.yes)?;
        outcome = register(registry, &file, args.schema.normalize).await?;
    }
    print(context, &outcome)
}

async fn read(context: &Context, registry: &Registry, args: &CheckArgs) -> Result<SchemaFile> {
    SchemaFile::read(&context.env, Some(registry), &args.file, &args.subject, &args.options).await
}

fn print(context: &Context, outcome: &Outcome) -> Result<()> {
    context.output.object(outcome, || outcome.text())?;
    if outcome.is_compatible() { Ok(()) } else { Err(Failure::new(Exit::ConditionNotMet, "")) }
}

/// Finds or checks the file and its imports, without a change.
pub(crate) async fn examine(
    registry: &Registry,
    file: &SchemaFile,
    normalize: bool,
) -> Result<Outcome> {
    visit(registry, file, normalize, Action::Examine).await
}

/// Like [`examine`], if the subject of the file had this level and these further versions.
pub(crate) async fn examine_after(
    registry: &Registry,
    file: &SchemaFile,
    level: Option<Level>,
    pending: &[Arc<SchemaFile>],
) -> Result<Outcome> {
    let mut outcome = examine(registry, file, false).await?;
    if outcome.id.is_none() && (level.is_some() || !pending.is_empty()) {
        outcome.reasons = compare(registry, &file.main, level, pending).await?;
        outcome.compatible = outcome.reasons.is_empty();
    }
    Ok(outcome)
}

/// Registers the imports and the file, which are examined.
pub(crate) async fn register(
    registry: &Registry,
    file: &SchemaFile,
    normalize: bool,
) -> Result<Outcome> {
    visit(registry, file, normalize, Action::Register).await
}

/// What happens to a schema that its subject does not have yet.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Action {
    Examine,
    Register,
}

async fn visit(
    registry: &Registry,
    file: &SchemaFile,
    normalize: bool,
    action: Action,
) -> Result<Outcome> {
    let mut references = file.references.clone();
    let mut outcomes: Vec<Outcome> = Vec::new();
    for source in file.imports.iter().chain([&file.main]) {
        let outcome = visit_one(registry, source, &references, normalize, action).await;
        let outcome = outcome.map_err(|error| {
            let failure =
                Failure::from(if error.is_outage() { error } else { error.about(&source.file) });
            failure.after_changes(outcomes.iter().any(|earlier| earlier.registered))
        })?;
        if let Some(version) = outcome.version {
            references.insert(source.name.clone(), source.reference(version));
        }
        outcomes.push(outcome);
    }

    let main = outcomes.pop().unwrap_or_default();
    Ok(Outcome { imports: outcomes, ..main })
}

async fn visit_one(
    registry: &Registry,
    source: &Source,
    references: &BTreeMap<String, Reference>,
    normalize: bool,
    action: Action,
) -> registry_client::Result<Outcome> {
    let subject = source.subject.as_str();
    let body = source.body(references);
    let file = source.file.clone();
    let mut outcome = Outcome { subject: subject.to_owned(), file, ..Outcome::default() };

    let mut stored = match &body {
        Some(body) => registry.find(subject, body, normalize).await?,
        None => None,
    };
    match (&stored, &body) {
        (Some(_), _) => {}
        (None, Some(body)) if action == Action::Register => {
            let id = registry.register(subject, body, normalize).await?;
            // Metadata of the configuration can make the version differ from the request.
            let version = match registry.find(subject, body, normalize).await? {
                Some(version) => version,
                None => registry.version(subject, Version::Latest).await?,
            };
            stored = Some(SchemaBody { id: Some(id), ..version });
            outcome.registered = true;
        }
        (None, Some(body)) => {
            outcome.reasons = match registry.check(subject, body, normalize).await {
                Ok(verdict) if verdict.is_compatible => Vec::new(),
                Ok(verdict) => reasons_in(verdict.messages.unwrap_or_default()),
                // Some registries lack the route, or the check for a new subject.
                Err(error) if matches!(error.status, Some(404 | 405)) => {
                    compare(registry, source, None, &[]).await?
                }
                Err(error) => return Err(error),
            };
        }
        // The registry cannot check a schema whose imports it does not have yet.
        (None, None) => outcome.reasons = compare(registry, source, None, &[]).await?,
    }

    if let Some(stored) = stored {
        outcome.version = stored.version;
        outcome.id = stored.id;
    }
    Ok(Outcome { compatible: outcome.reasons.is_empty(), ..outcome })
}

/// The reasons in the messages of a negative verdict; at least one.
fn reasons_in(messages: Vec<String>) -> Vec<Reason> {
    let parsed = Incompatibility::find_all(&messages.join(", "));
    let only = |reason: String| Reason { reason, ..Reason::default() };
    match (parsed.is_empty(), messages.is_empty()) {
        (true, true) => vec![only("the registry gives no reason".to_owned())],
        (true, false) => messages.into_iter().map(only).collect(),
        (false, _) => Vec::from_iter(parsed.into_iter().map(|cause| Reason {
            kind: cause.kind,
            path: cause.path,
            reason: cause.reason,
        })),
    }
}

/// Compares a schema with the versions of its subject, which `pending` will follow. The registry cannot do so before
/// these and the imports are registered.
async fn compare(
    registry: &Registry,
    source: &Source,
    level: Option<Level>,
    pending: &[Arc<SchemaFile>],
) -> registry_client::Result<Vec<Reason>> {
    let versions = registry.versions(&source.subject, false).await?;
    if versions.is_empty() && pending.is_empty() {
        return Ok(Vec::new());
    }

    let config = match registry.config(&source.subject).await {
        Err(error) if error.cause == Cause::NotFound => registry.config("").await?,
        config => config?,
    };
    let level = level.or(config.compatibility_level).unwrap_or_default();
    let versions_to_compare = match level {
        Level::None => 0,
        Level::Backward | Level::Forward | Level::Full => 1,
        Level::BackwardTransitive | Level::ForwardTransitive | Level::FullTransitive => usize::MAX,
    };
    let is_full = matches!(level, Level::Full | Level::FullTransitive);
    let is_backward = is_full || matches!(level, Level::Backward | Level::BackwardTransitive);
    let is_forward = is_full || matches!(level, Level::Forward | Level::ForwardTransitive);

    let reasons_against = |schema: &Schema, name: &str| -> registry_client::Result<Vec<Reason>> {
        let old = Named { schema, name };
        let new = Named { schema: &source.schema, name: "the new schema" };
        let mut conflicts = Vec::new();
        if is_backward {
            conflicts.extend(reasons(new, old, policy(&config))?);
        }
        if is_forward {
            conflicts.extend(reasons(old, new, policy(&config))?);
        }
        Ok(conflicts)
    };

    for file in pending.iter().rev().take(versions_to_compare) {
        let conflicts = reasons_against(&file.main.schema, &file.main.file)?;
        if !conflicts.is_empty() {
            return Ok(conflicts);
        }
    }
    for number in versions.into_iter().rev().take(versions_to_compare.saturating_sub(pending.len()))
    {
        let body = registry.version(&source.subject, Version::Number(number)).await?;
        let conflicts =
            reasons_against(&registry.load(&body).await?, &format!("version {number}"))?;
        if !conflicts.is_empty() {
            return Ok(conflicts);
        }
    }
    Ok(Vec::new())
}

pub(super) fn policy(config: &Config) -> Policy {
    match config.compatibility_policy.unwrap_or_default() {
        api::Policy::Strict => Policy::Strict,
        api::Policy::Lenient => Policy::Lenient,
    }
}

/// A schema with its name in messages.
#[derive(Clone, Copy)]
pub(super) struct Named<'a> {
    pub schema: &'a Schema,
    pub name: &'a str,
}

/// The reasons why `reader` cannot read the records of `writer`.
pub(super) fn reasons(
    reader: Named<'_>,
    writer: Named<'_>,
    policy: Policy,
) -> registry_client::Result<Vec<Reason>> {
    let reason = |difference: &Difference| {
        let Difference { error_type, path, reason } =
            difference.with_names(reader.name, writer.name);
        Reason { kind: error_type.to_owned(), path, reason }
    };
    Ok(reader.schema.differences(writer.schema, policy)?.iter().map(reason).collect())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_form_of_a_verdict_gives_a_reason() {
        let shown = |messages: &[&str]| {
            let reasons = reasons_in(messages.iter().map(ToString::to_string).collect());
            reasons.iter().map(ToString::to_string).collect::<Vec<_>>().join("|")
        };
        let own = "{errorType:'A', description:'it is new', additionalInfo:'items[].price'}";
        assert_eq!(shown(&[own, "{oldSchemaVersion: 1}"]), "items[].price: it is new");
        let other =
            "{errorType:'A', description:'A field at path '/a' differs', additionalInfo:'int'}";
        assert_eq!(shown(&[other]), "A field at path '/a' differs");
        assert_eq!(shown(&["one", "two"]), "one|two");
        assert_eq!(shown(&[]), "the registry gives no reason");
    }
}
