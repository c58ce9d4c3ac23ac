//! The key and the value of a record in version 3, each of which has its own type or schema.

use std::slice;

use bytes::Bytes;
use chronik_registry_client::{Part, Version};
use chronik_schema::Format as Language;
use serde::{Deserialize, Serialize};
use serde_json::value::RawValue;
use utoipa::ToSchema;

use crate::{
    Proxy,
    error::{ApiError, Result, code},
    format::Format,
    memory::Reservation,
    schemas::{Choice, Converted, SchemaText, Writer},
    sessions::Session,
    text::text_of,
    write::Decoded,
};

/// Without a type or a schema, the latest schema of TOPIC-key or TOPIC-value applies.
#[derive(Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
#[schema(as = NewDataV3)]
pub(super) struct NewPart<'b> {
    #[serde(rename = "type")]
    kind: Option<Kind>,
    subject: Option<String>,
    #[schema(value_type = Option<String>)]
    schema: Option<SchemaText>,
    schema_id: Option<i32>,
    schema_version: Option<i32>,
    #[serde(borrow)]
    #[schema(value_type = Option<Value>)]
    data: Option<&'b RawValue>,
}

#[derive(Clone, Copy, Deserialize, Serialize, ToSchema)]
#[serde(rename_all = "UPPERCASE")]
#[schema(as = DataTypeV3)]
enum Kind {
    Binary,
    Json,
    String,
    Avro,
    Protobuf,
    JsonSchema,
}

/// A part that is valid. Its schema can be new to the registry.
pub(super) struct Prepared {
    pub part: Part,
    content: Content,
}

enum Content {
    /// The record has its bytes.
    Plain(Option<Kind>),
    WithSchema(Box<Converted>),
}

#[derive(Default, Serialize, ToSchema)]
#[schema(as = StoredDataV3)]
pub(super) struct StoredPart {
    #[serde(rename = "type", skip_serializing_if = "Option::is_none")]
    kind: Option<Kind>,
    #[serde(skip_serializing_if = "Option::is_none")]
    subject: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    schema_id: Option<i32>,
    #[serde(skip_serializing_if = "Option::is_none")]
    schema_version: Option<i32>,
    size: usize,
}

impl Kind {
    fn language(self) -> Option<Language> {
        match self {
            Self::Binary | Self::Json | Self::String => None,
            Self::Avro => Some(Language::Avro),
            Self::Protobuf => Some(Language::Protobuf),
            Self::JsonSchema => Some(Language::Json),
        }
    }
}

impl From<Language> for Kind {
    fn from(language: Language) -> Self {
        match language {
            Language::Avro => Self::Avro,
            Language::Protobuf => Self::Protobuf,
            Language::Json => Self::JsonSchema,
        }
    }
}

impl NewPart<'_> {
    /// Checks the data, and puts it into the record.
    pub async fn prepare(
        self,
        proxy: &Proxy,
        session: &Session,
        (topic, part): (&str, Part),
        decoded: &mut Decoded,
        reservation: &mut Reservation,
    ) -> Result<Prepared> {
        let choice = self.choice()?;
        let encoded = self.data.map(|data| self.encode(data)).transpose();
        let invalid = |cause| ApiError::bad_request(format!("Invalid {}: {cause}", part.name()));
        *part.of_mut(&mut decoded.record) = encoded.map_err(invalid)?;

        // A null needs no schema.
        let Some(choice) = choice.filter(|_| self.data.is_some()) else {
            return Ok(Prepared { part, content: Content::Plain(self.kind) });
        };
        let subject = self.subject.unwrap_or_else(|| part.subject(topic));
        let language = self.kind.and_then(Kind::language);
        let writer = Writer::find(session, part, subject, choice, language).await?;
        let converted = writer.convert(proxy, slice::from_ref(decoded), reservation).await?;
        Ok(Prepared { part, content: Content::WithSchema(Box::new(converted)) })
    }

    /// `None` for a type without a schema.
    fn choice(&self) -> Result<Option<Choice>> {
        let refusal = |text: &str| Err(ApiError::new(code::UNPROCESSABLE, text));
        let language = self.kind.and_then(Kind::language);
        let is_plain = self.kind.is_some() && language.is_none();

        match (&self.schema, self.schema_id, self.schema_version) {
            (None, None, None) if is_plain && self.subject.is_none() => Ok(None),
            _ if is_plain => refusal("The types BINARY, JSON and STRING have no schema."),
            (None, None, None) => Ok(Some(Choice::Version(Version::Latest))),
            (None, None, Some(number)) => Ok(Some(Choice::Version(Version::Number(number)))),
            (None, Some(id), None) => Ok(Some(Choice::Id(id))),
            (Some(text), None, None) => match language {
                Some(language) => Ok(Some(Choice::Text(language, text.0.clone()))),
                None => refusal("A schema needs the type AVRO, PROTOBUF or JSONSCHEMA."),
            },
            _ => refusal("Set only one of schema, schema_id and schema_version."),
        }
    }

    /// With a schema, the text stays as it is until its writer converts it.
    fn encode(&self, data: &RawValue) -> Result<Bytes, String> {
        match self.kind {
            Some(Kind::Binary) => Format::Binary.encode(data),
            Some(Kind::Json) => Format::Json.encode(data),
            Some(Kind::String) => Ok(text_of(data)?.into()),
            Some(Kind::Avro | Kind::Protobuf | Kind::JsonSchema) | None => {
                Format::Avro.encode(data)
            }
        }
    }
}

impl Prepared {
    /// `None` without a schema.
    pub fn converted(&self) -> Option<&Converted> {
        match &self.content {
            Content::Plain(_) => None,
            Content::WithSchema(converted) => Some(converted),
        }
    }

    /// Gives the record its final bytes, and describes them.
    pub async fn finish(self, session: &Session, decoded: &mut Decoded) -> Result<StoredPart> {
        let stored = match self.content {
            Content::Plain(kind) => StoredPart { kind, ..StoredPart::default() },
            Content::WithSchema(converted) => {
                let applied = converted.apply(session, slice::from_mut(decoded)).await?;
                StoredPart {
                    kind: Some(applied.language.into()),
                    subject: Some(applied.subject),
                    schema_id: Some(applied.id),
                    schema_version: applied.version,
                    size: 0,
                }
            }
        };
        Ok(StoredPart { size: self.part.of(&decoded.record).map_or(0, Bytes::len), ..stored })
    }
}
