//! `chronik schema check` and `chronik schema register`.
//!
//! **Invariant:** nothing is registered before the file and all its imports are checked.

use std::sync::Arc;
use std::{collections::BTreeMap, fmt, fmt::Write as _, path::PathBuf};

use chronik_admin::{
    explanation::Cause,
    schemas::{self, Registry, Version},
};
use chronik_registry::api::{self, Config, Incompatibility, Level, Reference, SchemaBody};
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
        self.all().all(|one| one.compatible)
    }

    /// A sentence for the file and each import.
    pub fn text(&self) -> String {
        let mut text = String::new();
        for one in self.all() {
            let Self { subject, file, .. } = one;
            let _ = match one.version.zip(one.id) {
                Some((number, id)) if one.registered => {
                    writeln!(text, "Registered {file} as {subject} version {number}, ID {id}.")
                }
                Some((number, id)) => {
                    writeln!(text, "{file} is {subject} version {number}, ID {id}.")
                }
                None if one.compatible => {
                    writeln!(text, "{file} can be a new version of {subject}.")
                }
                None => writeln!(text, "{file} cannot be a new version of {subject}:"),
            };
            one.reasons.iter().for_each(|reason| _ = writeln!(text, "  {reason}"));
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
    visit(registry, file, normalize, false).await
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
    visit(registry, file, normalize, true).await
}

async fn visit(
    registry: &Registry,
    file: &SchemaFile,
    normalize: bool,
    registers: bool,
) -> Result<Outcome> {
    let mut references = file.references.clone();
    let mut outcomes: Vec<Outcome> = Vec::new();
    for source in file.imports.iter().chain([&file.main]) {
        let outcome = visit_one(registry, source, &references, normalize, registers).await;
        let outcome = outcome.map_err(|error| {
            let failure =
                Failure::from(if error.is_outage() { error } else { error.about(&source.file) });
            failure.after_changes(outcomes.iter().any(|one| one.registered))
        })?;
        references.extend(
            outcome.version.map(|version| (source.name.clone(), source.reference(version))),
        );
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
    registers: bool,
) -> schemas::Result<Outcome> {
    let subject = source.subject.as_str();
    let body = source.body(references);
    let file = source.file.clone();
    let mut outcome = Outcome { subject: subject.to_owned(), file, ..Outcome::default() };
    let mut found = match &body {
        Some(body) => registry.find(subject, body, normalize).await?,
        None => None,
    };
    match (&found, &body) {
        (Some(_), _) => {}
        (None, Some(body)) if registers => {
            let id = registry.register(subject, body, normalize).await?;
            // Metadata of the configuration can make the version differ from the request.
            let version = match registry.find(subject, body, normalize).await? {
                Some(version) => version,
                None => registry.version(subject, Version::Latest).await?,
            };
            found = Some(SchemaBody { id: Some(id), ..version });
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
        (None, None) => outcome.reasons = compare(registry, source, None, &[]).await?,
    }
    (outcome.version, outcome.id) = found.map_or((None, None), |found| (found.version, found.id));
    Ok(Outcome { compatible: outcome.reasons.is_empty(), ..outcome })
}

/// The reasons in the messages of a negative verdict; at least one.
fn reasons_in(messages: Vec<String>) -> Vec<Reason> {
    let found = Incompatibility::find_all(&messages.join(", "));
    let only = |reason: String| Reason { reason, ..Reason::default() };
    match (found.is_empty(), messages.is_empty()) {
        (true, true) => vec![only("the registry gives no reason".to_owned())],
        (true, false) => messages.into_iter().map(only).collect(),
        (false, _) => Vec::from_iter(found.into_iter().map(|one| Reason {
            kind: one.kind,
            path: one.path,
            reason: one.reason,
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
) -> schemas::Result<Vec<Reason>> {
    let versions = registry.versions(&source.subject, false).await?;
    if versions.is_empty() && pending.is_empty() {
        return Ok(Vec::new());
    }
    let config = match registry.config(&source.subject).await {
        Err(error) if error.cause == Cause::NotFound => registry.config("").await?,
        config => config?,
    };
    let (count, is_backward, is_forward) =
        match level.or(config.compatibility_level).unwrap_or_default() {
            Level::None => (0, false, false),
            Level::Backward => (1, true, false),
            Level::Forward => (1, false, true),
            Level::Full => (1, true, true),
            Level::BackwardTransitive => (usize::MAX, true, false),
            Level::ForwardTransitive => (usize::MAX, false, true),
            Level::FullTransitive => (usize::MAX, true, true),
        };
    let reasons_against = |schema: &Schema, name: &str| -> schemas::Result<Vec<Reason>> {
        let old = (schema, name);
        let new = (&source.schema, "the new schema");
        let mut found = Vec::new();
        if is_backward {
            found.extend(reasons(new, old, policy(&config))?);
        }
        if is_forward {
            found.extend(reasons(old, new, policy(&config))?);
        }
        Ok(found)
    };

    for file in pending.iter().rev().take(count) {
        let found = reasons_against(&file.main.schema, &file.main.file)?;
        if !found.is_empty() {
            return Ok(found);
        }
    }
    for number in versions.into_iter().rev().take(count.saturating_sub(pending.len())) {
        let body = registry.version(&source.subject, Version::Number(number)).await?;
        let found = reasons_against(&registry.load(&body).await?, &format!("version {number}"))?;
        if !found.is_empty() {
            return Ok(found);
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

/// The reasons why `reader` cannot read the records of `writer`. Each has its name beside it.
pub(super) fn reasons(
    reader: (&Schema, &str),
    writer: (&Schema, &str),
    policy: Policy,
) -> schemas::Result<Vec<Reason>> {
    let reason = |difference: &Difference| {
        let Difference { error_type, path, reason } = difference.with_names(reader.1, writer.1);
        Reason { kind: error_type.to_owned(), path, reason }
    };
    Ok(reader.0.differences(writer.0, policy)?.iter().map(reason).collect())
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
