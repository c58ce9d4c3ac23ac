//! The registration and the import of a version.

use std::sync::Arc;

use super::batch::{Batch, title};
use super::candidate::{self, Candidate, VERSION_PROPERTY};
use super::{Change, Decider, Outcome};
use crate::api::{Config, Mode, SchemaBody};
use crate::image::Version;
use crate::record::{Key, Value};
use crate::{Error, Operation, Response, Right, StoredSchema, code, subject};

/// A version that is about to be written.
struct Addition {
    number: i32,
    id: i32,
    schema: Arc<StoredSchema>,
}

impl Decider<'_> {
    /// Responds with the version that already has the schema, or else adds one.
    pub(super) fn register(&self, subject: &str, body: &SchemaBody) -> Outcome {
        // An alias can name any subject.
        subject::check_subject(subject)?;
        let mode = self.image.effective_mode(subject);
        if let (Mode::Import, Some(id)) = (mode, body.id) {
            return self.import(subject, id, body);
        }

        // Either right is enough to get an existing version. A new version needs WRITE.
        if !self.reader.may_describe(subject) {
            self.reader.require(Operation::Write, subject)?;
        }

        let config = self.image.effective_config(subject);
        let latest = self.image.latest(subject);
        let sent = match latest {
            // A request without a text changes the metadata or rules of the latest version.
            Some(latest) if body.schema.trim().is_empty() => {
                let metadata = body.metadata.clone();
                let rule_set = body.rule_set.clone();
                let changed = SchemaBody { metadata, rule_set, ..latest.schema.to_body() };
                candidate::stored(subject, changed)
            }
            _ => self.sent(subject, body)?,
        };

        // Some clients send 0 for no ID.
        let id = body.id.filter(|id| *id > 0);
        let eligible = self.eligible_versions(subject, id, body.version);
        // If the configuration adds metadata or rules, only a version that has them counts as
        // equal.
        let matches_as_sent = !config.adds_to_versions();
        if matches_as_sent
            && let Some(version) = self.find_verbatim(eligible.clone(), &sent, &config)
        {
            return self.existing(version);
        }

        let plain = self.candidate(subject, &sent, &config)?;
        if matches_as_sent && let Some(version) = self.find_equal(eligible.clone(), &plain) {
            return self.existing(version);
        }

        let candidate = plain.inherit(subject, &config, latest);
        let was_searched = matches_as_sent && candidate.stored.is_same(&plain.stored);
        if !was_searched && let Some(version) = self.find_equal(eligible, &candidate) {
            return self.existing(version);
        }

        let right = self.reader.require(Operation::Write, subject)?;
        let batch = self.batch_in(subject)?;
        let refusal = match (mode, id) {
            (Mode::Import, _) => "is in import mode. Send an id, or set the mode READWRITE",
            (_, Some(_)) => "is not in import mode. Send no id, or set the mode IMPORT",
            (_, None) => {
                let addition = self.admit(subject, body.version, candidate, &config)?;
                return self.add(batch, subject, &addition, right, "registered");
            }
        };
        Err(Error::new(code::NOT_PERMITTED, format!("{} {refusal}.", title(subject))).into())
    }

    /// The versions that a registration with this ID and version number can return, the newest
    /// first. With the number -1, only the latest version counts.
    fn eligible_versions(
        &self,
        subject: &str,
        id: Option<i32>,
        number: Option<i32>,
    ) -> impl Iterator<Item = &Version> + Clone {
        let count = if number == Some(-1) { 1 } else { usize::MAX };
        self.image.newest_first(subject, false).take(count).filter(move |version| {
            id.is_none_or(|id| id == version.id)
                && number.is_none_or(|number| number < 0 || number == version.number)
        })
    }

    /// Checks a new version, and gives it its number and ID.
    fn admit(
        &self,
        subject: &str,
        requested: Option<i32>,
        mut candidate: Candidate,
        config: &Config,
    ) -> Result<Addition, Error> {
        self.check_new(&candidate)?;
        let earlier = self.image.newest_first(subject, false);
        let reasons = self.incompatibilities(&candidate, earlier, config)?;
        if !reasons.is_empty() {
            let message = format!(
                "Schema being registered is incompatible with an earlier schema for subject \
                 \"{subject}\", details: [{}]",
                reasons.join(", ")
            );
            return Err(Error::new(code::INCOMPATIBLE, message));
        }

        let number = self.next_number(subject)?;
        if let Some(requested) = requested
            && requested > 0
            && requested != number
        {
            let cause = format!("the next version of the subject is {number}, not {requested}");
            return Err(Error::invalid_schema(cause));
        }

        let is_numbered = |schema: &StoredSchema| schema.property(VERSION_PROPERTY).is_some();
        if requested.is_some()
            || is_numbered(&candidate.stored)
            || self.image.latest(subject).is_some_and(|latest| is_numbered(&latest.schema))
        {
            candidate = candidate.with(subject, |body| {
                let properties = &mut body.metadata.get_or_insert_default().properties;
                properties.insert(VERSION_PROPERTY.to_owned(), number.to_string());
            });
        }

        let (id, schema) = self.assign_id(subject, candidate.stored)?;
        Ok(Addition { number, id, schema })
    }

    /// The ID that the schema had in this subject or has in the context, or else the next one.
    fn assign_id(
        &self,
        subject: &str,
        schema: Arc<StoredSchema>,
    ) -> Result<(i32, Arc<StoredSchema>), Error> {
        let first = self.environment.limits.first_id;
        let Some(context) = self.image.context(subject::context_of(subject)) else {
            return Ok((first, schema));
        };

        let own =
            self.image.newest_first(subject, true).map(|version| (version.id, &version.schema));
        let others = context.ids_of(schema.guid()).filter_map(|id| Some((id, context.schema(id)?)));
        if let Some((id, stored)) = own.chain(others).find(|(_, stored)| stored.is_same(&schema)) {
            return Ok((id, stored.clone()));
        }

        let message = "The context has used its last ID. Register the schema in another context.";
        let id = context.highest_id().checked_add(1).map(|id| id.max(first));
        Ok((id.ok_or_else(|| Error::new(code::NOT_PERMITTED, message))?, schema))
    }

    fn next_number(&self, subject: &str) -> Result<i32, Error> {
        let last = self.image.versions(subject).last().map_or(0, |version| version.number);
        let message = "The subject has used its last version. Register under another subject.";
        last.checked_add(1).ok_or_else(|| Error::new(code::NOT_PERMITTED, message))
    }

    /// Stores a version with its ID and number, and with its text as it was sent.
    fn import(&self, subject: &str, id: i32, body: &SchemaBody) -> Outcome {
        let right = self.reader.require(Operation::AlterConfigs, "")?;
        let mut schema = self.sent(subject, body)?;
        let parsed = self.parse(&schema)?.schema;
        if candidate::is_descriptor(&schema) {
            // Clients expect text, not a descriptor.
            let body = SchemaBody { schema: parsed.canonical(), ..schema.to_body() };
            schema = candidate::stored(subject, body);
        }

        let refuse = |message: String| Err(Error::new(code::NOT_PERMITTED, message).into());
        let context = self.image.context(subject::context_of(subject));
        match context.and_then(|context| context.schema(id)) {
            Some(stored) if stored.is_same(&schema) => schema = stored.clone(),
            Some(_) => {
                return refuse(format!(
                    "ID {id} belongs to another schema. Import into an empty context, or delete \
                     that schema permanently."
                ));
            }
            None => {}
        }

        let present = match body.version.filter(|number| *number > 0) {
            Some(number) => self.image.version(subject, number),
            None => self.image.newest_first(subject, false).find(|version| version.id == id),
        };
        let number = match (present, body.version) {
            (Some(&Version { number, id: other, .. }), _) if other != id => {
                return refuse(format!(
                    "Version {number} of the subject '{subject}' has ID {other}, not {id}. Delete \
                     it permanently first."
                ));
            }
            (Some(version), _) if !version.is_deleted => return self.existing(version),
            (_, Some(number @ 1..)) => number,
            _ => self.next_number(subject)?,
        };

        let batch = self.batch_in(subject)?;
        self.add(batch, subject, &Addition { number, id, schema }, right, "imported")
    }

    fn add(
        &self,
        mut batch: Batch,
        subject: &str,
        addition: &Addition,
        right: Right,
        verb: &str,
    ) -> Outcome {
        let &Addition { number, id, ref schema } = addition;
        let context = subject::context_of(subject);
        if !context.is_empty() && !self.image.contains(&Key::Context(context.into())) {
            batch.put(&Key::Context(context.into()), &Value::Context);
        }
        let value = Value::Schema { id, is_deleted: false, schema: schema.clone() };
        batch.put(&Key::Schema(subject.into(), number), &value);

        // The new version replaces soft-deleted versions with its ID, which stays readable through
        // it. Referenced versions stay, and so do all during an import, which copies soft-deleted
        // versions too.
        for old in self.image.versions(subject) {
            if old.is_deleted
                && old.id == id
                && self.image.effective_mode(subject) != Mode::Import
                && self.image.referrers(subject, old.number).next().is_none()
            {
                batch.delete(&Key::Schema(subject.into(), old.number));
            }
        }

        let description = format!("{verb} version {number} with ID {id}");
        let change = Change { right, subject: subject.to_owned(), description };
        self.commit(batch, change, self.registration(number, id, schema)?)
    }

    fn existing(&self, version: &Version) -> Outcome {
        Ok(self.registration(version.number, version.id, &version.schema)?.into())
    }

    fn registration(
        &self,
        number: i32,
        id: i32,
        schema: &Arc<StoredSchema>,
    ) -> Result<Response, Error> {
        let body = SchemaBody { version: Some(number), id: Some(id), ..schema.to_body() };
        Ok(Response::json(&self.present(schema, body)?))
    }
}
