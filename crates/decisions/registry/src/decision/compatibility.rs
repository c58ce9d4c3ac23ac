//! The comparison of a new schema with earlier versions.

use std::collections::BTreeSet;

use super::candidate::Candidate;
use super::{Decider, Failure, Outcome, respond};
use crate::api::{CompatibilityBody, Config, Incompatibility, Level, Policy, SchemaBody};
use crate::image::Version;
use crate::request::Selector;
use crate::{Error, Operation, StoredSchema, code, mutations};

/// The metadata property with the names that no top-level field may have, separated by commas.
const RESERVED_PROPERTY: &str = "confluent:reserved";
/// The most characters of the old schema in a message.
const OLD_SCHEMA_CHARS: usize = 10 << 10;
const NEW: &str = "the new schema";

impl<'a> Decider<'a> {
    /// The verdict that a registration would get, or that against one version.
    pub(super) fn check(
        &self,
        subject: &str,
        only: Option<Selector>,
        body: &SchemaBody,
    ) -> Outcome {
        self.reader.require(Operation::Describe, subject)?;

        let selected = only.and_then(|selector| self.image.select(subject, selector));
        let selected = selected.filter(|version| !version.is_deleted);
        if let (Some(Selector::Number(number)), None) = (only, selected) {
            return Err(super::read::version_not_found(number).into());
        }

        let verdict = match only {
            Some(_) => self.verdict(subject, body, selected.into_iter()),
            None => self.verdict(subject, body, self.image.newest_first(subject, false)),
        };
        let verbose = self.parameters.verbose;
        let messages = match verdict {
            Err(Failure::Error(error)) if verbose && error.code == code::INVALID_SCHEMA => {
                vec![error.message]
            }
            other => other?,
        };

        let is_compatible = messages.is_empty();
        respond(&CompatibilityBody { is_compatible, messages: verbose.then_some(messages) })
    }

    /// The reasons why the schema of a request cannot follow the `earlier` versions.
    fn verdict(
        &self,
        subject: &str,
        body: &SchemaBody,
        earlier: impl Iterator<Item = &'a Version>,
    ) -> Result<Vec<String>, Failure> {
        let config = self.image.effective_config(subject);
        let candidate = self.candidate(subject, &self.sent(subject, body)?, &config)?;
        self.check_new(&candidate)?;

        let candidate = candidate.inherit(subject, &config, self.image.latest(subject));
        Ok(self.incompatibilities(&candidate, earlier, &config)?)
    }

    /// The checks that only a new version has to pass.
    pub(super) fn check_new(&self, candidate: &Candidate) -> Result<(), Error> {
        for reference in candidate.stored.references() {
            let subject = candidate.stored.target(reference);
            let referenced = self.image.version(&subject, reference.version);
            if referenced.is_none_or(|version| version.is_deleted) {
                return Err(Error::missing_reference(&subject, reference));
            }
        }
        candidate.rejection.clone().map_or(Ok(()), Err)
    }

    /// The messages about the newest of the `earlier` versions that the candidate cannot follow.
    pub(super) fn incompatibilities(
        &self,
        candidate: &Candidate,
        earlier: impl Iterator<Item = &'a Version>,
        config: &Config,
    ) -> Result<Vec<String>, Error> {
        let mut earlier = earlier.peekable();
        let level = config.compatibility_level.unwrap_or_default();
        let validates_fields = config.validate_fields == Some(true);
        let mut messages = Vec::new();
        if validates_fields {
            let conflicts = reserved_conflicts(candidate, earlier.peek().copied());
            messages.extend(conflicts.iter().map(ToString::to_string));
        }

        let count = match level {
            Level::None => 0,
            Level::Backward | Level::Forward | Level::Full => 1,
            _ if mutations::check_last_version_only() => 1,
            _ => usize::MAX,
        };
        let group = config.compatibility_group.as_deref();
        let is_in_group = |version: &&Version| {
            group
                .is_none_or(|name| version.schema.property(name) == candidate.stored.property(name))
        };
        for version in earlier.filter(is_in_group).take(count) {
            let reasons = self.compare(candidate, version, config)?;
            if !reasons.is_empty() {
                let text = version.schema.text();
                messages.extend(reasons.iter().map(ToString::to_string));
                messages.push(format!("{{oldSchemaVersion: {}}}", version.number));
                let cut = if text.chars().nth(OLD_SCHEMA_CHARS).is_some() { "..." } else { "" };
                messages.push(format!("{{oldSchema: '{text:.OLD_SCHEMA_CHARS$}{cut}'}}"));
                break;
            }
        }

        if !messages.is_empty() {
            messages.push(format!(
                "{{validateFields: '{validates_fields}', compatibility: '{level}'}}"
            ));
        }
        Ok(messages)
    }

    fn compare(
        &self,
        candidate: &Candidate,
        version: &Version,
        config: &Config,
    ) -> Result<Vec<Incompatibility>, Error> {
        let old_name = format!("version {}", version.number);
        let failed = |cause: &dyn std::fmt::Display| {
            Error::invalid_schema(format!(
                "it cannot be compared with {old_name}: {cause}. The level NONE skips the \
                 comparison."
            ))
        };
        let old = self.parse(&version.schema).map_err(|error| failed(&error))?;

        let new = (&candidate.parsed, NEW);
        let old = (&old, old_name.as_str());
        let directions = match config.compatibility_level.unwrap_or_default() {
            Level::Forward | Level::ForwardTransitive => vec![(old, new)],
            Level::Full | Level::FullTransitive => vec![(old, new), (new, old)],
            _ => vec![(new, old)],
        };
        let policy = match config.compatibility_policy.unwrap_or_default() {
            Policy::Strict => chronik_schema::Policy::Strict,
            Policy::Lenient => chronik_schema::Policy::Lenient,
        };

        let mut reasons = Vec::new();
        for ((reader, reader_name), (writer, writer_name)) in directions {
            let differences = self.environment.cache.differences(reader, writer, policy);
            for difference in differences.map_err(|error| failed(&error))?.iter() {
                let named = difference.with_names(reader_name, writer_name);
                reasons.push(incompatibility(named.error_type, &named.path, named.reason));
            }
        }
        Ok(reasons)
    }
}

/// A reserved name stays reserved, and no field has it.
fn reserved_conflicts(candidate: &Candidate, latest: Option<&Version>) -> Vec<Incompatibility> {
    let names = reserved(&candidate.stored);
    let earlier = latest.map(|version| reserved(&version.schema)).unwrap_or_default();
    let removed = earlier.difference(&names).map(|name| {
        let reason = format!("{NEW} no longer lists the name in {RESERVED_PROPERTY}");
        incompatibility("RESERVED_FIELD_REMOVED", name, reason)
    });

    let fields = candidate.parsed.schema.field_names();
    let used = fields.iter().filter(|name| names.contains(name.as_str())).map(|name| {
        let reason = format!("{NEW} has a field whose name is listed in {RESERVED_PROPERTY}");
        incompatibility("FIELD_CONFLICTS_WITH_RESERVED_FIELD", name, reason)
    });
    removed.chain(used).take(chronik_schema::limits::DIFFERENCES_MAX).collect()
}

fn reserved(schema: &StoredSchema) -> BTreeSet<&str> {
    let names = schema.property(RESERVED_PROPERTY).unwrap_or_default().split(',');
    names.map(str::trim).filter(|name| !name.is_empty()).collect()
}

fn incompatibility(kind: &str, path: &str, reason: String) -> Incompatibility {
    Incompatibility { kind: kind.to_owned(), reason, path: path.to_owned(), version: None }
}
