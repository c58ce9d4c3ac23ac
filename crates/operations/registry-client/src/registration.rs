//! The check of a schema file against its subject, and its registration.
//!
//! **Invariant:** nothing is registered before the file and all its imports are checked.

use std::{collections::BTreeMap, fmt, fmt::Write as _, sync::Arc};

use chronik_admin::{
    explanation::Cause,
    failure::{Failure, Result},
    text::plain,
};
use chronik_registry::api::{self, Config, Incompatibility, Level, Reference, SchemaBody};
use chronik_schema::{Difference, Policy, Schema};
use serde::Serialize;

use crate::{
    Registry, Version,
    file::{SchemaFile, Source},
};

/// A reason why one schema cannot read the records of another.
#[derive(Debug, Default, Serialize)]
pub struct Reason {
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
pub struct Outcome {
    subject: String,
    file: String,
    compatible: bool,
    /// Whether this command has added the version.
    registered: bool,
    /// The version with this schema, if there is one.
    version: Option<i32>,
    /// The ID of that version.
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

/// Finds or checks the file and its imports, without a change.
///
/// # Errors
/// The registry refuses a request, or does not respond.
pub async fn examine(registry: &Registry, file: &SchemaFile, normalize: bool) -> Result<Outcome> {
    visit(registry, file, normalize, Action::Examine).await
}

/// Like [`examine`], if the subject of the file had this level and these further versions.
///
/// # Errors
/// As [`examine`].
pub async fn examine_after(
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
///
/// # Errors
/// As [`examine`]. The imports that were registered before remain.
pub async fn register(registry: &Registry, file: &SchemaFile, normalize: bool) -> Result<Outcome> {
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
) -> crate::Result<Outcome> {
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
) -> crate::Result<Vec<Reason>> {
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

    let reasons_against = |schema: &Schema, name: &str| -> crate::Result<Vec<Reason>> {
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

/// Parses a compatibility level, also with hyphens.
///
/// # Errors
/// There is no such level.
pub fn parse_level(text: &str) -> Result<Level, String> {
    text.replace('-', "_").parse().map_err(|error: chronik_registry::Error| error.message)
}

/// The policy with which a subject of this configuration compares schemas.
#[must_use]
pub fn policy(config: &Config) -> Policy {
    match config.compatibility_policy.unwrap_or_default() {
        api::Policy::Strict => Policy::Strict,
        api::Policy::Lenient => Policy::Lenient,
    }
}

/// A schema with its name in messages.
#[derive(Clone, Copy)]
pub struct Named<'a> {
    /// The schema.
    pub schema: &'a Schema,
    /// Such as `version 3`.
    pub name: &'a str,
}

/// The reasons why `reader` cannot read the records of `writer`.
///
/// # Errors
/// The schemas cannot be compared.
pub fn reasons(reader: Named<'_>, writer: Named<'_>, policy: Policy) -> crate::Result<Vec<Reason>> {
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
