//! Writes with a schema.
//!
//! ```text
//!  Choice ─► Writer: converts each text to a payload ─► registers a new schema ─► puts its ID before each payload
//! ```
//!
//! **Invariant:** a new schema is registered only after each record of the request has proved to follow it, and to
//! fit its topic.

use std::{sync::Arc, time::Duration};

use bytes::Bytes;
use chronik_registry::api::SchemaBody;
use chronik_registry_client::{self as registry_client, Part, Version};
use chronik_schema::{Checks, Format as Language, Notation, Schema, framing::SchemaId};
use serde::Deserialize;
use serde_json::value::RawValue;

use crate::{
    Proxy, body,
    error::{ApiError, Result, code},
    memory::Reservation,
    sessions::Session,
    text::text_of,
    write::Decoded,
};

/// Limit of the conversion of all keys or values of a request. A small schema can make each of them expensive.
const CONVERSION_TIMEOUT: Duration = Duration::from_secs(10);

/// A schema in a request.
#[derive(Deserialize)]
#[serde(try_from = "Box<RawValue>")]
pub(crate) struct SchemaText(pub String);

impl TryFrom<Box<RawValue>> for SchemaText {
    type Error = &'static str;

    fn try_from(value: Box<RawValue>) -> Result<Self, Self::Error> {
        let not_text = |_| "send the text of a schema as a string, with its quotes escaped";
        text_of(&value).map(Self).map_err(not_text)
    }
}

/// The schema that a request names.
pub(crate) enum Choice {
    /// It is registered if the subject lacks it.
    Text(Language, String),
    Id(i32),
    Version(Version),
}

/// The schema of the keys or the values of a request. It is not kept for later requests, so rights apply at once.
pub(crate) struct Writer {
    part: Part,
    subject: String,
    schema: Schema,
    /// It has an ID if it is from the registry.
    body: SchemaBody,
}

/// The schema that records have got.
pub(crate) struct Applied {
    pub language: Language,
    pub subject: String,
    pub id: i32,
    /// `None` unless the request has named a version, or the latest one.
    pub version: Option<i32>,
}

/// A key or value without its schema ID.
struct Payload {
    /// The indexes of a Protobuf message.
    message: Vec<usize>,
    bytes: Vec<u8>,
}

/// The keys or the values of all records of a request.
pub(crate) struct Converted {
    writer: Writer,
    /// `None` for a null.
    payloads: Vec<Option<Payload>>,
}

impl Writer {
    /// `expected` is the language that the request has declared.
    pub async fn find(
        session: &Session,
        part: Part,
        subject: String,
        choice: Choice,
        expected: Option<Language>,
    ) -> Result<Self> {
        let registry = &session.registry;
        let body = match choice {
            Choice::Text(language, text) => {
                return Self::parse(part, subject, language, text).await;
            }
            Choice::Id(id) => {
                let found = registry.schema(SchemaId::Id(id), Some(&subject)).await;
                let body = found.map_err(|error| error.about(format!("schema {id}")))?;
                SchemaBody { id: Some(id), version: None, ..body }
            }
            Choice::Version(version) => {
                let found = registry.version(&subject, version).await;
                found.map_err(|error| error.about(format!("subject {subject}")))?
            }
        };

        let schema = registry.load(&body).await?;
        if let Some(expected) = expected.filter(|expected| *expected != schema.format()) {
            let text = format!(
                "The schema of the {} has the type {}, and not {expected}.",
                part.name(),
                schema.format()
            );
            return Err(ApiError::new(code::UNUSABLE_SCHEMA, text));
        }
        Ok(Self { part, subject, schema, body })
    }

    async fn parse(part: Part, subject: String, language: Language, text: String) -> Result<Self> {
        let body = SchemaBody {
            schema: text.clone(),
            schema_type: Some(language.name().to_owned()),
            ..SchemaBody::default()
        };
        // The registry makes the further checks, which a schema that it has already need not pass.
        let parsed =
            chronik_env::background(move || Schema::parse(language, &text, &[], Checks::None))
                .await;
        let invalid = |error| {
            ApiError::new(
                code::INVALID_SCHEMA,
                format!("Invalid schema of the {}: {error}", part.name()),
            )
        };
        Ok(Self { part, subject, schema: parsed.map_err(invalid)?, body })
    }

    /// Converts its part of each record, which is still the text of the request.
    pub async fn convert(
        self,
        proxy: &Proxy,
        records: &[Decoded],
        reservation: &mut Reservation,
    ) -> Result<Converted> {
        let texts: Vec<_> =
            records.iter().map(|decoded| decoded.text_for_schema(self.part).cloned()).collect();
        let clock = Arc::clone(&proxy.env.clock);
        let deadline = clock.monotonic().after(CONVERSION_TIMEOUT);
        let converted = chronik_env::background(move || {
            self.convert_all(&texts, || clock.monotonic() > deadline)
        })
        .await?;

        // Defaults can make a payload far larger than its text.
        let bytes: usize =
            converted.payloads.iter().flatten().map(|payload| payload.bytes.len()).sum();
        reservation.grow(bytes)?;
        Ok(converted)
    }

    fn convert_all(self, texts: &[Option<Bytes>], is_late: impl Fn() -> bool) -> Result<Converted> {
        let mut payloads = Vec::with_capacity(texts.len());
        let mut bytes = 0;
        for (index, text) in texts.iter().enumerate() {
            let payload = text.as_deref().map(|text| self.payload(text)).transpose();
            let payload = payload.map_err(|cause| {
                ApiError::bad_request(format!("Invalid {}: {cause}", self.part.name())).at(index)
            })?;

            bytes += payload.as_ref().map_or(0, |payload| payload.bytes.len());
            if bytes > body::BYTES_MAX || is_late() {
                let text = format!(
                    "With their schema, the records need more than {} MiB or {} s; send fewer at a time.",
                    body::BYTES_MAX >> 20,
                    CONVERSION_TIMEOUT.as_secs()
                );
                return Err(ApiError::new(code::TOO_LARGE, text));
            }
            payloads.push(payload);
        }
        Ok(Converted { writer: self, payloads })
    }

    /// A Protobuf value is the first message of its file, unless it names another one.
    fn payload(&self, text: &[u8]) -> Result<Payload, chronik_schema::Error> {
        let text = String::from_utf8_lossy(text);
        let encode = |message: Vec<usize>| {
            let bytes = self.schema.encode_as(Notation::Standard, &message, &text)?;
            Ok(Payload { message, bytes })
        };
        encode(Vec::new()).or_else(|error| encode(self.schema.message_of(&text).ok_or(error)?))
    }
}

impl Converted {
    pub fn part(&self) -> Part {
        self.writer.part
    }

    /// Replaces the texts of the records. Those of a new schema have their final size, but not yet their ID.
    pub fn frame(&self, records: &mut [Decoded]) {
        let id = SchemaId::Id(self.writer.body.id.unwrap_or(0));
        let language = self.writer.schema.format();
        for (decoded, payload) in records.iter_mut().zip(&self.payloads) {
            if let Some(Payload { message, bytes }) = payload {
                let framed = [&id.to_bytes(language, message)[..], bytes].concat();
                *self.part().of_mut(&mut decoded.record) = Some(framed.into());
            }
        }
    }

    /// Fails if this schema would stay registered because the registry then refuses the second one.
    pub async fn check_pair(&self, second: &Self, session: &Session) -> Result<()> {
        let Writer { subject, body, .. } = &second.writer;
        if self.writer.body.id.is_some() || body.id.is_some() {
            return Ok(());
        }

        // An earlier version can be used again, also if it is incompatible with the latest one.
        let about = |error: registry_client::Error| error.about(format!("subject {subject}"));
        if session.registry.find(subject, body, false).await.map_err(about)?.is_some() {
            return Ok(());
        }
        let checked = session.registry.check(subject, body, false).await.map_err(about)?;
        if !checked.is_compatible {
            let reasons = checked.messages.unwrap_or_default().join("; ");
            let text = format!("subject {subject}: the schema is incompatible: {reasons}");
            return Err(ApiError::new(code::UNUSABLE_SCHEMA, text));
        }
        Ok(())
    }

    /// Registers a new schema, and gives its ID to the records, which [`Self::frame`] has had before.
    pub async fn apply(mut self, session: &Session, records: &mut [Decoded]) -> Result<Applied> {
        let Writer { subject, body, .. } = &mut self.writer;
        let id = match body.id {
            Some(id) => id,
            None => {
                let registered = session.registry.register(subject, body, false).await;
                let id = registered.map_err(|error| error.about(format!("subject {subject}")))?;
                body.id = Some(id);
                self.frame(records);
                id
            }
        };

        let Writer { subject, schema, body, .. } = self.writer;
        Ok(Applied { language: schema.format(), subject, id, version: body.version })
    }
}
