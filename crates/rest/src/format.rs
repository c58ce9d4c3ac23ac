//! The forms of keys and values in JSON, and the media types that select them.

use axum::http::{
    HeaderMap,
    header::{ACCEPT, CONTENT_TYPE},
};
use base64::{
    Engine as _, alphabet,
    engine::{DecodePaddingMode, GeneralPurpose, GeneralPurposeConfig, general_purpose::STANDARD},
};
use bytes::Bytes;
use chronik_client::ConsumedRecord;
use chronik_schema::json::{self, Comments};
use serde::{Deserialize, Serialize};
use serde_json::value::{RawValue, to_raw_value};

use crate::error::{ApiError, Result, code};

/// Like Java's decoder, it needs no padding.
const BASE64: GeneralPurpose = GeneralPurpose::new(
    &alphabet::STANDARD,
    GeneralPurposeConfig::new().with_decode_padding_mode(DecodePaddingMode::Indifferent),
);
const SUPPORTED: &str = "Use application/json, application/vnd.kafka.json.v2+json or application/vnd.kafka.binary.v2+json.";

/// The form of keys and values.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "lowercase")]
pub(crate) enum Format {
    /// A string with Base64.
    Binary,
    /// Any JSON value.
    #[default]
    Json,
}

impl Format {
    /// The format of a body.
    pub fn of_content(headers: &HeaderMap) -> Result<Self> {
        let named =
            headers.get(CONTENT_TYPE).and_then(|value| value.to_str().ok()).unwrap_or_default();
        Self::named(named).ok_or_else(|| {
            ApiError::new(
                code::MEDIA_TYPE,
                format!("The Content-Type is not supported. {SUPPORTED}"),
            )
        })
    }

    /// The first format that the client accepts.
    pub fn accepted(headers: &HeaderMap) -> Result<Self> {
        let accepted = headers.get(ACCEPT).and_then(|value| value.to_str().ok()).unwrap_or("*/*");
        let accepts_any =
            accepted.split(',').any(|one| matches!(essence(one), "*/*" | "application/*"));
        let found = accepted.split(',').find_map(Self::named).or(accepts_any.then_some(Self::Json));
        found.ok_or_else(|| {
            ApiError::new(
                code::NOT_ACCEPTABLE,
                format!("Accept has no supported type. {SUPPORTED}"),
            )
        })
    }

    fn named(media_type: &str) -> Option<Self> {
        match &*essence(media_type).to_ascii_lowercase() {
            "application/json" | "application/vnd.kafka.json.v2+json" => Some(Self::Json),
            "application/vnd.kafka.binary.v2+json" | "application/vnd.kafka.v2+json" => {
                Some(Self::Binary)
            }
            _ => None,
        }
    }

    pub fn media_type(self) -> &'static str {
        match self {
            Self::Binary => "application/vnd.kafka.binary.v2+json",
            Self::Json => "application/vnd.kafka.json.v2+json",
        }
    }

    /// The bytes that Confluent's proxy stores, but numbers keep their digits. Other bytes would move keys to other partitions.
    pub fn encode(self, value: &RawValue) -> Result<Bytes, String> {
        match self {
            Self::Binary => decode_base64(&text_of(value)?),
            Self::Json => {
                let parsed = json::parse(value.get(), Comments::Rejected)
                    .map_err(|error| error.to_string())?;
                Ok(parsed.to_string().into())
            }
        }
    }

    /// One line of JSON; `None` if the bytes do not have this format.
    fn decode(self, bytes: &[u8]) -> Option<Box<RawValue>> {
        match self {
            Self::Binary => to_raw_value(&STANDARD.encode(bytes)).ok(),
            Self::Json => RawValue::from_string(json::compact(bytes)?).ok(),
        }
    }

    /// Keys are often plain text beside values in JSON, and must not stop a reader.
    fn decode_key(self, bytes: &[u8]) -> Option<Box<RawValue>> {
        let as_text = || to_raw_value(str::from_utf8(bytes).ok()?).ok();
        self.decode(bytes).or_else(as_text).or_else(|| Self::Binary.decode(bytes))
    }
}

/// A media type without its parameters.
fn essence(media_type: &str) -> &str {
    media_type.split(';').next().unwrap_or_default().trim()
}

pub(crate) fn text_of(value: &RawValue) -> Result<String, String> {
    serde_json::from_str(value.get()).map_err(|_| "expected a string".to_owned())
}

pub(crate) fn decode_base64(text: &str) -> Result<Bytes, String> {
    BASE64.decode(text).map(Bytes::from).map_err(|error| format!("invalid Base64: {error}"))
}

/// A record for a reader.
#[derive(Serialize)]
pub(crate) struct ShownRecord<'r> {
    topic: &'r str,
    key: Option<Box<RawValue>>,
    value: Option<Box<RawValue>>,
    partition: i32,
    offset: i64,
    /// Strict parsers refuse fields that Confluent's proxy lacks.
    #[serde(flatten)]
    details: Option<Details>,
}

#[derive(Serialize)]
struct Details {
    timestamp: i64,
    headers: Vec<Header>,
}

/// A header of a record. Its value is Base64 in each format.
#[derive(Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct Header {
    #[serde(alias = "name")]
    key: String,
    value: Option<String>,
}

impl Header {
    pub fn decode(self) -> Result<chronik_client::RecordHeader, String> {
        let value = self.value.as_deref().map(decode_base64).transpose();
        Ok(chronik_client::RecordHeader {
            key: self.key.into(),
            value: value.map_err(|cause| format!("a header has {cause}"))?,
        })
    }
}

impl<'r> ShownRecord<'r> {
    /// `None` if the value does not have the format.
    pub fn new(consumed: &'r ConsumedRecord, format: Format, has_details: bool) -> Option<Self> {
        let ConsumedRecord { partition, offset, record, .. } = consumed;
        let value = match &record.value {
            Some(bytes) => Some(format.decode(bytes)?),
            None => None,
        };

        let headers = record.headers.iter().map(|header| Header {
            key: String::from_utf8_lossy(&header.key).into_owned(),
            value: header.value.as_ref().map(|bytes| STANDARD.encode(bytes)),
        });
        Some(Self {
            topic: &partition.topic,
            key: record.key.as_ref().and_then(|bytes| format.decode_key(bytes)),
            value,
            partition: partition.partition,
            offset: *offset,
            details: has_details
                .then(|| Details { timestamp: record.timestamp.0, headers: headers.collect() }),
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn encoded(format: Format, text: &str) -> Result<Bytes, String> {
        format.encode(&RawValue::from_string(text.to_owned()).unwrap())
    }

    #[test]
    fn json_is_compact_and_keeps_its_order_and_digits() {
        let text = r#"{"b": 1.10, "a": ["\u00e9", 12345678901234567890123]}"#;
        assert_eq!(
            encoded(Format::Json, text).unwrap(),
            r#"{"b":1.10,"a":["é",12345678901234567890123]}"#
        );
        assert_eq!(encoded(Format::Json, r#""ann""#).unwrap(), r#""ann""#);
        assert!(encoded(Format::Json, &("[".repeat(200) + &"]".repeat(200))).is_err());

        assert_eq!(encoded(Format::Binary, r#""YQ""#).unwrap(), "a");
        assert!(
            encoded(Format::Binary, "1").is_err() && encoded(Format::Binary, r#""a b""#).is_err()
        );
    }

    #[test]
    fn a_key_of_another_format_is_text_or_base64() {
        let shown = |bytes: &[u8]| Format::Json.decode_key(bytes).unwrap().get().to_owned();
        assert_eq!([&b"{\n}"[..], b"ann", b"\xff"].map(shown), ["{}", r#""ann""#, r#""/w==""#]);
    }
}
