//! Records in the JSON of readers.

use std::sync::Arc;

use base64::{Engine as _, engine::general_purpose::STANDARD};
use chronik_client::ConsumedRecord;
use chronik_registry_client::{Decoder, Part};
use chronik_schema::{Notation, json};
use serde::Serialize;
use serde_json::value::RawValue;
use utoipa::ToSchema;

use crate::{
    Proxy,
    error::{ApiError, Result, code},
    format::{Format, Header},
    keys::ShownKey,
    sessions::Session,
};

/// One line of JSON.
type Text = Box<RawValue>;

/// A record. Its key and value are strings with Base64 in the format binary, and any JSON value in the others.
#[derive(Serialize, ToSchema)]
#[schema(as = Record)]
pub(crate) struct ShownRecord<'r> {
    topic: &'r str,
    #[serde(flatten)]
    key: ShownKey,
    #[schema(value_type = Value)]
    value: Option<Text>,
    partition: i32,
    offset: i64,
    /// Only with `details`, because strict parsers refuse fields that Confluent's proxy lacks.
    #[serde(skip_serializing_if = "Option::is_none")]
    timestamp: Option<i64>,
    /// Only with `details`.
    #[serde(skip_serializing_if = "Option::is_none")]
    headers: Option<Vec<Header>>,
}

/// The wishes of one reader, and the schemas of its records.
pub(crate) struct View {
    pub format: Format,
    has_details: bool,
    decoder: Decoder,
}

impl View {
    pub fn new(proxy: &Proxy, session: &Session, format: Format, has_details: bool) -> Self {
        let decoder = Decoder::new(session.registry.clone(), Arc::clone(&proxy.env.clock));
        Self { format, has_details, decoder }
    }

    /// Fails with [`code::UNDECODABLE`] if the value does not have the format.
    pub async fn show<'r>(&self, consumed: &'r ConsumedRecord) -> Result<ShownRecord<'r>> {
        let value = self.decode(consumed, Part::Value).await?;

        // Keys are often plain text or numbers beside values in another format, and must not stop a reader.
        let stored_key = consumed.record.key.as_deref().unwrap_or_default();
        let key = match self.decode(consumed, Part::Key).await {
            Err(error) if error.is_temporary() => return Err(error),
            Err(_) => ShownKey::text_or_base64(stored_key),
            Ok(Some(key)) => ShownKey::decoded(self.format, stored_key, key, self.has_details),
            Ok(None) => ShownKey::default(),
        };
        Ok(self.record(consumed, key, value))
    }

    /// Each record has this form.
    pub fn show_as_base64<'r>(&self, consumed: &'r ConsumedRecord) -> ShownRecord<'r> {
        let key = consumed.record.key.as_deref().map(ShownKey::base64).unwrap_or_default();
        let value = consumed.record.value.as_deref().and_then(base64);
        self.record(consumed, key, value)
    }

    fn record<'r>(
        &self,
        consumed: &'r ConsumedRecord,
        key: ShownKey,
        value: Option<Text>,
    ) -> ShownRecord<'r> {
        let ConsumedRecord { partition, offset, record, .. } = consumed;
        ShownRecord {
            topic: &partition.topic,
            key,
            value,
            partition: partition.partition,
            offset: *offset,
            timestamp: self.has_details.then_some(record.timestamp.0),
            headers: self.has_details.then(|| record.headers.iter().map(Header::new).collect()),
        }
    }

    async fn decode(&self, consumed: &ConsumedRecord, part: Part) -> Result<Option<Text>> {
        let Some(bytes) = part.of(&consumed.record) else { return Ok(None) };
        let text = match self.format.language() {
            Some(language) => self.decode_with_schema(consumed, part, language).await?,
            None if self.format == Format::Binary => return Ok(base64(bytes)),
            None => json::compact(bytes).ok_or_else(|| match part.framed(&consumed.record) {
                Some(_) => undecodable(
                    consumed,
                    "it is not JSON, and seems to need the format avro, protobuf or jsonschema",
                ),
                None => undecodable(consumed, "it is not JSON"),
            })?,
        };
        RawValue::from_string(text).map(Some).map_err(|error| undecodable(consumed, error))
    }

    async fn decode_with_schema(
        &self,
        consumed: &ConsumedRecord,
        part: Part,
        language: chronik_schema::Format,
    ) -> Result<String> {
        let framed = part
            .framed(&consumed.record)
            .ok_or_else(|| undecodable(consumed, "it has no schema ID"))?;
        let id = framed.id;

        // A missing right or an outage is no fault of the record, so the reader must not skip it.
        let origin = (Arc::clone(&consumed.partition.topic), part);
        let schema = match self.decoder.schema(origin, id).await {
            Ok(schema) => schema,
            Err(error) => {
                let error = ApiError::from(error.about(format!("schema {id}")));
                let is_about_record = !error.is_temporary() && error.error_code != code::DENIED;
                return Err(if is_about_record {
                    undecodable(consumed, error.message)
                } else {
                    error
                });
            }
        };
        if schema.format() != language {
            return Err(undecodable(
                consumed,
                format!("its schema {id} has the type {}", schema.format()),
            ));
        }

        let decoded = framed
            .payload(language)
            .and_then(|payload| schema.decode_as(Notation::Standard, &payload));
        decoded.map_err(|error| undecodable(consumed, format!("schema {id}: {error}")))
    }
}

fn undecodable(consumed: &ConsumedRecord, cause: impl std::fmt::Display) -> ApiError {
    let ConsumedRecord { partition, offset, .. } = consumed;
    let text = format!(
        "The value at {partition} offset {offset} cannot be decoded: {cause}. Continue after it, or read it in the format binary."
    );
    ApiError::new(code::UNDECODABLE, text)
}

/// Base64 needs no escapes, so a large value is not copied for its quotes.
fn base64(bytes: &[u8]) -> Option<Text> {
    let mut text = String::with_capacity(base64::encoded_len(bytes.len(), true)? + 2);
    text.push('"');
    STANDARD.encode_string(bytes, &mut text);
    text.push('"');
    RawValue::from_string(text).ok()
}
