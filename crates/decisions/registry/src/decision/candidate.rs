//! The schema in a request, and the versions that are equal to it.

use std::sync::Arc;

use chronik_schema::limits::REFERENCES_MAX;
use chronik_schema::{Checks, Format, Schema};

use super::{Decider, Failure};
use crate::api::{Config, Metadata, RuleSet, SchemaBody};
use crate::cache::Parsed;
use crate::image::Version;
use crate::request::Selector;
use crate::stored::Fingerprint;
use crate::{Error, StoredSchema, subject};

/// The metadata property with the number of its version. It lets one text have several versions.
pub(super) const VERSION_PROPERTY: &str = "confluent:version";

/// The schema of a request, as it would be stored.
#[derive(Clone)]
pub(super) struct Candidate {
    pub(super) stored: Arc<StoredSchema>,
    pub(super) parsed: Parsed,
    as_sent: Schema,
    /// The identities of a descriptor before its normalization, and of the versions that Confluent's registry stores for
    /// the same request.
    other_identities: Vec<String>,
    /// The error of the checks for new schemas. An existing version need not pass them.
    pub(super) rejection: Option<Error>,
}

impl Candidate {
    /// The candidate with the metadata and rules that it gets as a new version: its own or else
    /// those of the latest version, between the defaults and the overrides.
    pub(super) fn inherit(&self, subject: &str, config: &Config, latest: Option<&Version>) -> Self {
        let latest = latest.map(|version| &version.schema);
        let inherited = latest.and_then(|schema| without_version(schema.metadata()));
        let metadata = self.stored.metadata().cloned().or(inherited);
        let rule_set =
            self.stored.rule_set().or(latest.and_then(|schema| schema.rule_set())).cloned();

        let metadata =
            [config.default_metadata.clone(), metadata, config.override_metadata.clone()];
        let rule_set =
            [config.default_rule_set.clone(), rule_set, config.override_rule_set.clone()];
        self.with(subject, |body| {
            body.metadata = metadata.into_iter().flatten().reduce(Metadata::overlaid);
            body.rule_set = rule_set.into_iter().flatten().reduce(RuleSet::overlaid);
        })
    }

    /// The candidate with other metadata or rules.
    pub(super) fn with(&self, subject: &str, change: impl FnOnce(&mut SchemaBody)) -> Self {
        let mut body = self.stored.to_body();
        change(&mut body);
        Self { stored: stored(subject, body), ..self.clone() }
    }
}

pub(super) fn stored(subject: &str, body: SchemaBody) -> Arc<StoredSchema> {
    Arc::new(StoredSchema::new(subject::context_of(subject), body))
}

/// Whether the text is a Protobuf descriptor in base64.
pub(super) fn is_descriptor(schema: &StoredSchema) -> bool {
    let is_base64 = |byte: u8| byte.is_ascii_alphanumeric() || b"+/=".contains(&byte);
    schema.schema_type() == Format::Protobuf.name() && schema.text().trim().bytes().all(is_base64)
}

impl<'a> Decider<'a> {
    /// The schema as it was sent, with the numbers of its references. All of them are readable.
    pub(super) fn sent(
        &self,
        subject: &str,
        body: &SchemaBody,
    ) -> Result<Arc<StoredSchema>, Failure> {
        let mut body = body.clone();
        if body.schema.trim().is_empty() {
            return Err(Error::invalid_schema("the field schema is empty").into());
        }
        if body.references.len() > REFERENCES_MAX {
            let cause = format!("it has more than {REFERENCES_MAX} references");
            return Err(Error::invalid_schema(cause).into());
        }

        for reference in &mut body.references {
            if reference.name.is_empty() {
                return Err(Error::invalid_schema("a reference has no name").into());
            }
            let target = subject::qualify(subject::context_of(subject), &reference.subject);
            let number = reference.version;
            let selector = if number == -1 { Selector::Latest } else { Selector::Number(number) };
            let version = self.reader.version(&target, selector)?;
            let version = version.ok_or_else(|| Error::missing_reference(&target, reference))?;
            reference.version = version.number;
        }
        Ok(stored(subject, body))
    }

    pub(super) fn normalizes(&self, config: &Config) -> bool {
        self.parameters.normalize || config.normalize == Some(true)
    }

    /// Parses the schema, and gives it its canonical or normalized text.
    pub(super) fn candidate(
        &self,
        subject: &str,
        sent: &Arc<StoredSchema>,
        config: &Config,
    ) -> Result<Candidate, Error> {
        let (parsed, rejection) = if config.validate_new_schemas == Some(false) {
            (self.parse(sent)?, None)
        } else {
            match self.image.parse_with(sent, Checks::New, self.environment.cache) {
                Ok(parsed) => (parsed, None),
                // The schema can still be equal to an existing version, if it parses without the
                // checks.
                Err(error) => (self.parse(sent).map_err(|_| error.clone())?, Some(error)),
            }
        };

        let mut body = sent.to_body();
        let normalizes = self.normalizes(config);
        if normalizes {
            body.schema = parsed.schema.normalized();
            body.references.sort_by(|a, b| (&a.subject, a.version).cmp(&(&b.subject, b.version)));
            body.references.dedup();
        } else {
            body.schema = parsed.schema.canonical();
        }

        // Comparisons use the text that is stored, as they will when it is an earlier version.
        let stored = stored(subject, body);
        let as_sent = parsed.schema;
        let parsed = self.parse(&stored)?;

        let is_descriptor = is_descriptor(sent);
        let mut other_identities =
            Vec::from_iter(parsed.schema.identity_at_confluent(is_descriptor, normalizes));
        if is_descriptor && normalizes {
            other_identities.push(as_sent.identity().to_owned());
            other_identities.extend(as_sent.identity_at_confluent(true, false));
        }
        Ok(Candidate { parsed, as_sent, other_identities, stored, rejection })
    }

    pub(super) fn parse(&self, schema: &Arc<StoredSchema>) -> Result<Parsed, Error> {
        self.image.parse_with(schema, Checks::None, self.environment.cache)
    }

    /// The first version that has exactly the sent text. This needs no parser, so it also finds a
    /// copied version that ours rejects.
    pub(super) fn find_verbatim(
        &self,
        mut versions: impl Iterator<Item = &'a Version>,
        sent: &StoredSchema,
        config: &Config,
    ) -> Option<&'a Version> {
        if self.normalizes(config) {
            return None;
        }
        versions.find(|version| version.schema.is_same(sent))
    }

    /// The first version with the candidate's GUID, or else the first with another spelling of it, or else the first
    /// with what Confluent keeps of it.
    pub(super) fn find_equal(
        &self,
        versions: impl Iterator<Item = &'a Version> + Clone,
        candidate: &Candidate,
    ) -> Option<&'a Version> {
        let find = |identity: &str| self.find_identity(versions.clone(), candidate, identity);
        let same = versions.clone().find(|version| version.schema.is_same(&candidate.stored));
        same.or_else(|| find(candidate.parsed.schema.identity()))
            .or_else(|| candidate.other_identities.iter().find_map(|identity| find(identity)))
    }

    /// As [`Self::find_equal`], or else the first version that only a lookup takes for the candidate.
    pub(super) fn find_for_lookup(
        &self,
        versions: impl Iterator<Item = &'a Version> + Clone,
        candidate: &Candidate,
    ) -> Option<&'a Version> {
        if let Some(equal) = self.find_equal(versions.clone(), candidate) {
            return Some(equal);
        }

        let forms = [&candidate.parsed.schema, &candidate.as_sent];
        let mut identities = forms.into_iter().flat_map(Schema::lookup_identities);
        identities.find_map(|identity| self.find_identity(versions.clone(), candidate, &identity))
    }

    /// The first version whose parsed schema has this identity, and that agrees with the candidate
    /// in type, references, rules and metadata.
    fn find_identity(
        &self,
        mut versions: impl Iterator<Item = &'a Version>,
        candidate: &Candidate,
        identity: &str,
    ) -> Option<&'a Version> {
        let new = &candidate.stored;
        let fingerprint = Fingerprint::of(identity);
        versions.find(|version| {
            let old = &version.schema;
            let can_match = old.fingerprint.get().is_none_or(|known| known == fingerprint)
                && new.schema_type() == old.schema_type()
                && (new.references().is_empty() || new.references() == old.references())
                && new.rule_set() == old.rule_set()
                && has_metadata_of(new, version);
            if !can_match {
                return false;
            }

            // Parsing is costly. With the fingerprint, later searches can skip this version.
            let Ok(parsed) = self.parse(old) else { return false };
            old.fingerprint.set(parsed.schema.identity());
            parsed.schema.identity() == identity
        })
    }
}

/// Whether the metadata is equal, apart from a version property that only one of both has.
fn has_metadata_of(new: &StoredSchema, version: &Version) -> bool {
    let old = &version.schema;
    let rest = |schema: &StoredSchema| without_version(schema.metadata()).unwrap_or_default();
    match (new.property(VERSION_PROPERTY), old.property(VERSION_PROPERTY)) {
        (None, Some(_)) => rest(new) == rest(old),
        (Some(number), None) => number.parse() == Ok(version.number) && rest(new) == rest(old),
        _ => new.metadata() == old.metadata(),
    }
}

/// The metadata without [`VERSION_PROPERTY`]; `None` if that was its only content.
fn without_version(metadata: Option<&Metadata>) -> Option<Metadata> {
    let mut metadata = metadata?.clone();
    let had_version = metadata.properties.remove(VERSION_PROPERTY).is_some();
    (!had_version || metadata != Metadata::default()).then_some(metadata)
}
