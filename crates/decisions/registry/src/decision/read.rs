//! Reads of one schema.

use std::borrow::Cow;
use std::sync::Arc;

use chronik_schema::framing::Guid;

use super::access::Use;
use super::{Decider, Failure, Outcome, respond};
use crate::api::SchemaBody;
use crate::image::Version;
use crate::request::{Selector, Shape};
use crate::{Error, Operation, Response, StoredSchema, code, subject};

pub(super) fn version_not_found(number: i32) -> Error {
    Error::new(code::VERSION_NOT_FOUND, format!("Version {number} not found."))
}

impl<'a> Decider<'a> {
    pub(super) fn get_version(&self, subject: &str, selector: Selector, shape: Shape) -> Outcome {
        let (subject, version) = self.find_version(subject, selector, self.parameters.deleted)?;
        self.reply(&version.schema, version.to_body(&subject), shape)
    }

    /// The version in the first of the subject's namesakes that has it.
    pub(super) fn find_version<'s>(
        &self,
        subject: &'s str,
        selector: Selector,
        with_deleted: bool,
    ) -> Result<(Cow<'s, str>, &'a Version), Failure>
    where
        'a: 's,
    {
        let is_present = |name: &Cow<'_, str>| {
            self.image
                .select(name, selector)
                .is_some_and(|version| with_deleted || !version.is_deleted)
        };
        let name = self.image.namesakes(subject).find(is_present).unwrap_or(subject.into());
        match self.reader.version(&name, selector)? {
            Some(version) if with_deleted || !version.is_deleted => Ok((name, version)),
            _ => Err(self.missing_version(subject, selector, with_deleted).into()),
        }
    }

    pub(super) fn missing_version(
        &self,
        subject: &str,
        version: Selector,
        with_deleted: bool,
    ) -> Error {
        let number = if let Selector::Number(number) = version { number } else { -1 };
        self.unless_subject_is_missing(subject, with_deleted, version_not_found(number))
    }

    fn unless_subject_is_missing(&self, subject: &str, with_deleted: bool, error: Error) -> Error {
        match self.image.newest_first(subject, with_deleted).next() {
            Some(_) => error,
            None => Error::subject_not_found(subject),
        }
    }

    fn missing_schema(&self, subject: &str) -> Error {
        let error = Error::new(code::SCHEMA_NOT_FOUND, "Schema not found");
        self.unless_subject_is_missing(subject, self.parameters.deleted, error)
    }

    /// The newest version that has all the given metadata properties.
    pub(super) fn get_by_metadata(&self, subject: &str) -> Outcome {
        self.reader.require(Operation::Describe, subject)?;
        let has_properties = |version: &&Version| {
            let mut properties = self.parameters.keys.iter().zip(&self.parameters.values);
            version.schema.metadata().is_some()
                && properties.all(|(key, value)| version.schema.property(key) == Some(value))
        };

        let version =
            self.image.newest_first(subject, self.parameters.deleted).find(has_properties);
        let version = version.ok_or_else(|| self.missing_schema(subject))?;
        self.reply(&version.schema, version.to_body(subject), Shape::Object)
    }

    /// The version that has the schema, in the first of the subject's namesakes.
    pub(super) fn look_up(&self, subject: &str, body: &SchemaBody) -> Outcome {
        self.reader.require(Operation::Describe, subject)?;

        let mut failure = None;
        for name in self.image.namesakes(subject) {
            if name != subject && self.image.versions(&name).is_empty() {
                continue;
            }
            match self.find_schema(&name, body) {
                Ok(Some(version)) => {
                    return self.reply(&version.schema, version.to_body(&name), Shape::Object);
                }
                Err(error) if name == subject => failure = Some(error),
                Ok(None) | Err(_) => {}
            }
        }
        Err(failure.unwrap_or_else(|| self.missing_schema(subject).into()))
    }

    fn find_schema(
        &self,
        subject: &str,
        body: &SchemaBody,
    ) -> Result<Option<&'a Version>, Failure> {
        let config = self.image.effective_config(subject);
        let versions = self.image.newest_first(subject, self.parameters.deleted);
        let sent = self.sent(subject, body)?;
        if let Some(version) = self.find_verbatim(versions.clone(), &sent, &config) {
            return Ok(Some(version));
        }

        let plain = self.candidate(subject, &sent, &config)?;
        if let Some(version) = self.find_for_lookup(versions.clone(), &plain) {
            return Ok(Some(version));
        }

        // A registration of this request would have added inherited metadata and rules.
        let full = plain.inherit(subject, &config, self.image.latest(subject));
        if full.stored.is_same(&plain.stored) {
            return Ok(None);
        }
        Ok(self.find_for_lookup(versions, &full))
    }

    pub(super) fn get_by_id(&self, id: i32, scope: &str, shape: Shape) -> Outcome {
        let (subject, version): Use<'_> = self.reader.by_id(id, scope)?;
        let mut body = SchemaBody { id: None, ..version.to_body(subject) };
        if !self.reader.may_describe(subject) {
            body.subject = None;
            body.version = None;
        }
        if self.parameters.fetch_max_id {
            body.max_id = self
                .image
                .context(subject::context_of(subject))
                .map(|context| context.highest_id());
        }
        self.reply(&version.schema, body, shape)
    }

    pub(super) fn get_by_guid(&self, guid: Guid) -> Outcome {
        let (_, version) = self.reader.by_guid(guid)?;
        let body = SchemaBody { subject: None, version: None, id: None, ..version.to_body("") };
        self.reply(&version.schema, body, Shape::Object)
    }

    fn reply(&self, schema: &Arc<StoredSchema>, body: SchemaBody, shape: Shape) -> Outcome {
        let body = self.present(schema, body)?;
        match shape {
            Shape::Object => respond(&body),
            Shape::Text => Ok(Response { status: 200, body: body.schema }.into()),
        }
    }

    /// Applies the parameters `format` and `referenceFormat` to the body of a schema.
    pub(super) fn present(
        &self,
        schema: &Arc<StoredSchema>,
        mut body: SchemaBody,
    ) -> Result<SchemaBody, Error> {
        if !self.parameters.format.is_empty() {
            let text = self.parse(schema)?.schema.formatted(&self.parameters.format);
            body.schema = text.map_err(Error::invalid_schema)?.unwrap_or(body.schema);
        }
        if self.parameters.qualified_references {
            for reference in &mut body.references {
                reference.subject = schema.target(reference).into_owned();
            }
        }
        Ok(body)
    }
}
