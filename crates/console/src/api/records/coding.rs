//! Keys and values with schemas: decoded for the pages, and encoded for new records.

use std::time::Duration;

use chronik_admin::schemas::{Decoded, Decoder, Encoder, Part, Version};
use chronik_client::{ConsumedRecord, Record};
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
#[cfg_attr(test, derive(ts_rs::TS))]
pub(crate) struct Decoding {
    id: String,
    format: Option<String>,
    json: Option<String>,
    shortened: bool,
    error: Option<String>,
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

/// Replaces the JSON in a part of a record by its encoding. `schema` is `latest` or an ID.
pub(super) async fn encode(
    view: &View,
    topic: &str,
    (record, part): (&mut Record, Part),
    schema: &str,
    message: Option<&str>,
) -> Result<()> {
    let Some(text) = part.of(record).cloned() else { return Ok(()) };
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
    let encoded = Encoder::new(registry.load(&body).await?, message)
        .and_then(|encoder| encoder.encode(id, &String::from_utf8_lossy(&text)))
        .map_err(|error| {
            ApiError::invalid(format!("the {} does not fit schema {id}: {error}", part.name()))
        })?;
    *part.of_mut(record) = Some(encoded.into());
    // The header of a copied record would take precedence over the new prefix.
    record.headers.retain(|header| header.key != part.header().as_bytes());
    Ok(())
}
