//! The format of keys or values, judged by their bytes, and the converter that reads it.

use chronik_admin::explanation::Cause;
use chronik_client::ConsumedRecord;
use chronik_registry_client::{Decoder, Part};
use chronik_schema::{Format, framing::SchemaId};
use serde::de::IgnoredAny;

use super::{
    Config,
    converter::{converter_key, is_envelope},
};

/// Stands for the address of the registry, if the connector has none. Only the user knows where the workers reach it.
pub(super) const UNKNOWN_URL: &str = "REGISTRY_URL";
const JSON_CONVERTER: &str = "org.apache.kafka.connect.json.JsonConverter";
/// The length of Kafka's serialized long, whose first byte is 0 as in a schema ID.
const LONG_BYTES: usize = 8;

/// The format of one key or value, or of all in a sample.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum RecordFormat {
    Schema(Format),
    /// It seems to have a schema ID, with which the registry does not decode it.
    UnknownSchema,
    Envelope,
    /// An object, an array or a string in quotes.
    Json,
    /// A number, a boolean or `null`, which is both JSON and text.
    JsonScalar,
    Text,
    Binary,
}

impl RecordFormat {
    /// `None` for null.
    pub async fn of(
        decoder: Option<&Decoder>,
        consumed: &ConsumedRecord,
        part: Part,
    ) -> Option<Self> {
        let bytes = part.of(&consumed.record)?;
        let Some(framed) = part.framed(&consumed.record) else {
            return Some(Self::without_schema(bytes));
        };
        let decoded = match decoder {
            Some(decoder) => decoder.decode(consumed, part).await,
            None => None,
        };

        let is_refused = |cause| matches!(cause, Cause::NotFound | Cause::Other);
        Some(match decoded {
            Some(Ok(decoded)) => Self::Schema(decoded.format),
            // No registry assigns this ID, and small numbers begin with it.
            _ if framed.id == SchemaId::Id(0) => Self::Binary,
            Some(Err(undecoded))
                if bytes.len() == LONG_BYTES && is_refused(undecoded.error.cause) =>
            {
                Self::Binary
            }
            _ => Self::UnknownSchema,
        })
    }

    fn without_schema(bytes: &[u8]) -> Self {
        let is_printable = |letter: char| !letter.is_control() || letter.is_ascii_whitespace();
        let Some(text) = str::from_utf8(bytes).ok().filter(|text| text.chars().all(is_printable))
        else {
            return Self::Binary;
        };

        if serde_json::from_str::<IgnoredAny>(text).is_err() {
            Self::Text
        } else if is_envelope(bytes) {
            Self::Envelope
        } else if text.trim_start().starts_with(['{', '[', '"']) {
            Self::Json
        } else {
            Self::JsonScalar
        }
    }

    /// The format for which a converter should be chosen.
    pub fn common(formats: &[Self], part: Part) -> Self {
        let has_majority = |format: &Self| {
            2 * formats.iter().filter(|other| *other == format).count() > formats.len()
        };
        let is_text = |format: &Self| {
            matches!(format, Self::Envelope | Self::Json | Self::JsonScalar | Self::Text)
        };
        let is_plain_json = |format: &Self| matches!(format, Self::Json | Self::JsonScalar);

        // The converters of these formats refuse the minority, so that no record changes unnoticed.
        let is_checked = |format: &Self| {
            matches!(format, Self::Schema(_) | Self::UnknownSchema | Self::Envelope | Self::Json)
        };
        if let Some(format) = formats.iter().copied().filter(is_checked).find(has_majority) {
            return format;
        }

        // Keys such as 42 are usually text, and the next one need not be a number.
        if part == Part::Value && formats.iter().all(is_plain_json) {
            Self::Json
        } else if formats.iter().all(is_text) {
            Self::Text
        } else {
            // The converter of text would silently replace the bytes that are not UTF-8.
            Self::Binary
        }
    }

    /// What follows "The keys are".
    pub fn description(self) -> &'static str {
        match self {
            Self::Schema(Format::Avro) => "Avro with a schema ID",
            Self::Schema(Format::Protobuf) => "Protobuf with a schema ID",
            Self::Schema(Format::Json) => "JSON with the ID of a JSON Schema",
            Self::UnknownSchema => "binary, and seem to have a schema ID",
            Self::Envelope => "JSON with `schema` and `payload`",
            Self::Json | Self::JsonScalar => "JSON without an envelope",
            Self::Text => "text",
            Self::Binary => "binary",
        }
    }

    /// The `KEY=VALUE` that make a connector read this format; none if its converter is unknown.
    pub fn assignments(self, part: Part, config: &Config) -> Vec<String> {
        let with_registry =
            |class| (class, Some(format!("schema.registry.url={}", registry_url(config, part))));
        let (class, setting) = match self {
            Self::Schema(Format::Avro) => with_registry("io.confluent.connect.avro.AvroConverter"),
            Self::Schema(Format::Protobuf) => {
                with_registry("io.confluent.connect.protobuf.ProtobufConverter")
            }
            Self::Schema(Format::Json) => {
                with_registry("io.confluent.connect.json.JsonSchemaConverter")
            }
            Self::UnknownSchema => return Vec::new(),
            Self::Envelope => (JSON_CONVERTER, Some("schemas.enable=true".to_owned())),
            Self::Json | Self::JsonScalar => {
                (JSON_CONVERTER, Some("schemas.enable=false".to_owned()))
            }
            Self::Text => ("org.apache.kafka.connect.storage.StringConverter", None),
            Self::Binary => ("org.apache.kafka.connect.converters.ByteArrayConverter", None),
        };

        let key = converter_key(part);
        let mut assignments = vec![format!("{key}={class}")];
        assignments.extend(setting.map(|setting| format!("{key}.{setting}")));
        assignments
    }
}

/// The registry that one of the converters has, unless its address is masked.
fn registry_url(config: &Config, part: Part) -> &str {
    let url_of = |part| config.get(&format!("{}.schema.registry.url", converter_key(part)));
    let mut urls = [part, Part::Value, Part::Key].into_iter().filter_map(url_of);
    urls.find(|url| !url.contains(super::MASK)).map_or(UNKNOWN_URL, String::as_str)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_common_format_changes_no_record_unnoticed() {
        let common = |part, all: &[&[u8]]| {
            let formats =
                Vec::from_iter(all.iter().map(|bytes| RecordFormat::without_schema(bytes)));
            RecordFormat::common(&formats, part)
        };

        assert_eq!(common(Part::Key, &[b"1", b"2"]), RecordFormat::Text);
        assert_eq!(common(Part::Value, &[b"1", b"2"]), RecordFormat::Json);
        assert_eq!(common(Part::Value, &[b"1 Main Street", b"007"]), RecordFormat::Text);
        assert_eq!(common(Part::Value, &[b"{}", b"[]", b"oops"]), RecordFormat::Json);
        assert_eq!(common(Part::Value, &[b"a", b"b", b"caf\xe9"]), RecordFormat::Binary);
        assert_eq!(
            common(Part::Key, &[br#"{"schema": null, "payload": 1}"#]),
            RecordFormat::Envelope
        );
    }
}
