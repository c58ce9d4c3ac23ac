//! Keys and values with schemas or formats: decoded for the pages, and encoded for new records.

use std::time::Duration;

use chronik_client::{ConsumedRecord, Record};
use chronik_records::formats::{Format, Formats};
use chronik_registry_client::{Decoded, Decoder, Encoder, Part, Version};
use chronik_schema::framing::SchemaId;
use serde::Serialize;
use utoipa::ToSchema;

use crate::{
    failure::{ApiError, Result},
    view::View,
};

/// The time after which a list shows its remaining records as bytes.
pub(super) const LIST_TIMEOUT: Duration = Duration::from_secs(5);

/// A key or value that seems to have a schema ID: its JSON, or the reason why it is not decoded.
#[derive(Debug, Serialize, PartialEq, ToSchema)]
pub(crate) struct Decoding {
    id: String,
    format: Option<String>,
    json: Option<String>,
    shortened: bool,
    error: Option<String>,
}

/// A key or value in the format that the request names: its text, or the reason why it has none.
#[derive(Debug, Serialize, PartialEq, ToSchema)]
pub(crate) struct Formatted {
    format: String,
    text: Option<String>,
    error: Option<String>,
}

impl Formatted {
    /// Decodes contents of at most `max` bytes.
    pub(super) fn new(format: Format, bytes: &[u8], max: usize) -> Self {
        let decoded = match bytes.len() > max {
            true => Err(format!("it has more than {} KiB", max >> 10)),
            false => format.decode(bytes),
        };
        Self { format: format.to_string(), text: decoded.clone().ok(), error: decoded.err() }
    }
}

/// The formats with these names of a request.
pub(super) fn formats_named(key: Option<&str>, value: Option<&str>) -> Result<Formats> {
    let parse = |part: Part, name: Option<&str>| {
        let format = name.filter(|name| !name.is_empty()).map(str::parse).transpose();
        format.map_err(|reason| ApiError::invalid(format!("`{}_format`: {reason}", part.name())))
    };
    Ok(Formats { key: parse(Part::Key, key)?, value: parse(Part::Value, value)? })
}

/// Refuses a part that has both a format and a schema.
pub(super) fn check_one_encoding(formats: Formats, part: Part, schema: Option<&str>) -> Result<()> {
    if formats.of(part).is_some() && schema.is_some() {
        let name = part.name();
        return Err(ApiError::invalid(format!(
            "send `{name}_format` or `{name}_schema`, not both"
        )));
    }
    Ok(())
}

/// Decodes contents of at most `max` bytes, and shortens the JSON to that size.
pub(super) async fn decode(
    decoder: &Decoder,
    consumed: &ConsumedRecord,
    part: Part,
    max: usize,
) -> Option<Decoding> {
    let id = part.framed(&consumed.record)?.id.to_string();
    let mut decoding = Decoding { id, format: None, json: None, shortened: false, error: None };
    if part.of(&consumed.record)?.len() > max {
        decoding.error = Some(format!("it has more than {} KiB", max >> 10));
        return Some(decoding);
    }
    match decoder.decode(consumed, part).await? {
        Ok(Decoded { format, json, .. }) => {
            let end = (0..=max.min(json.len())).rfind(|end| json.is_char_boundary(*end));
            decoding.format = Some(format.to_string());
            decoding.shortened = json.len() > max;
            decoding.json = json.get(..end?).map(str::to_owned);
        }
        Err(undecoded) => decoding.error = Some(undecoded.to_string()),
    }
    Some(decoding)
}

/// The schema with which one part of new records is encoded.
pub(super) struct PartEncoder {
    pub encoder: Encoder,
    part: Part,
    id: i32,
}

impl PartEncoder {
    /// `schema` is `latest` or an ID.
    pub async fn find(
        view: &View,
        topic: &str,
        part: Part,
        schema: &str,
        message: Option<&str>,
    ) -> Result<Self> {
        let registry = &view.schemas().await?.registry;
        let subject = part.subject(topic);
        let (id, mut body) = match schema.parse() {
            Ok(id) => (id, registry.schema(SchemaId::Id(id), Some(&subject)).await?),
            Err(_) if schema == "latest" => {
                let body = registry.version(&subject, Version::Latest).await?;
                (body.id.unwrap_or_default(), body)
            }
            Err(_) => {
                return Err(ApiError::invalid(format!("`{schema}` is not latest or a schema ID")));
            }
        };
        body.subject.get_or_insert(subject);

        let encoder = Encoder::new(registry.load(&body).await?, message);
        let encoder = encoder.map_err(|error| ApiError::invalid(misfit(part, id, &error)))?;
        Ok(Self { encoder, part, id })
    }

    /// Replaces the JSON in its part of a record by the encoding. Null remains null.
    pub fn encode(&self, record: &mut Record) -> std::result::Result<(), String> {
        let Self { encoder, part, id } = self;
        let Some(text) = part.of(record) else { return Ok(()) };
        let encoded = encoder.encode(*id, &String::from_utf8_lossy(text));
        *part.of_mut(record) = Some(encoded.map_err(|error| misfit(*part, *id, &error))?.into());

        // The header of a copied record would take precedence over the new prefix.
        record.headers.retain(|header| header.key != part.header().as_bytes());
        Ok(())
    }
}

fn misfit(part: Part, id: i32, error: &chronik_schema::Error) -> String {
    format!("the {} does not fit schema {id}: {error}", part.name())
}
