//! The forms of keys and values in JSON, and the media types that select them.

use std::borrow::Cow;

use axum::http::{
    HeaderMap,
    header::{ACCEPT, CONTENT_TYPE},
};
use base64::{
    Engine as _, alphabet,
    engine::{DecodePaddingMode, GeneralPurpose, GeneralPurposeConfig, general_purpose::STANDARD},
};
use bytes::Bytes;
use chronik_schema::json::{self, Comments};
use serde::{Deserialize, Serialize};
use serde_json::value::RawValue;
use utoipa::ToSchema;

use crate::{
    body,
    error::{ApiError, Result, code},
    text::{Text, text_of, well_formed},
};

/// Like Java's decoder, it needs no padding.
const BASE64: GeneralPurpose = GeneralPurpose::new(
    &alphabet::STANDARD,
    GeneralPurposeConfig::new().with_decode_padding_mode(DecodePaddingMode::Indifferent),
);
const SUPPORTED: &str = "Use application/json, or application/vnd.kafka.FORMAT.v2+json with json, binary, avro, protobuf or jsonschema.";

/// The form of keys and values.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Deserialize, ToSchema)]
#[serde(rename_all = "lowercase")]
pub(crate) enum Format {
    /// A string with Base64.
    Binary,
    /// Any JSON value.
    #[default]
    Json,
    /// Avro's JSON encoding.
    Avro,
    /// Protobuf's canonical JSON.
    Protobuf,
    /// JSON that follows a schema.
    JsonSchema,
}

impl Format {
    pub const ALL: [Self; 5] =
        [Self::Json, Self::Binary, Self::Avro, Self::Protobuf, Self::JsonSchema];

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

    /// Whether the client accepts this format.
    pub fn is_accepted(self, headers: &HeaderMap) -> bool {
        accepted_types(headers).any(|one| is_wildcard(one) || Self::named(one) == Some(self))
    }

    /// The first format that the client accepts.
    pub fn accepted(headers: &HeaderMap) -> Result<Self> {
        let accepts_any = accepted_types(headers).any(is_wildcard);
        let found =
            accepted_types(headers).find_map(Self::named).or(accepts_any.then_some(Self::Json));
        found.ok_or_else(|| {
            ApiError::new(
                code::NOT_ACCEPTABLE,
                format!("Accept has no supported type. {SUPPORTED}"),
            )
        })
    }

    fn named(media_type: &str) -> Option<Self> {
        match &*essence(media_type).to_ascii_lowercase() {
            "application/json" => Some(Self::Json),
            body::V2 => Some(Self::Binary),
            other => Self::ALL.into_iter().find(|format| format.media_type() == other),
        }
    }

    pub fn media_type(self) -> &'static str {
        match self {
            Self::Binary => "application/vnd.kafka.binary.v2+json",
            Self::Json => "application/vnd.kafka.json.v2+json",
            Self::Avro => "application/vnd.kafka.avro.v2+json",
            Self::Protobuf => "application/vnd.kafka.protobuf.v2+json",
            Self::JsonSchema => "application/vnd.kafka.jsonschema.v2+json",
        }
    }

    /// The language of its schemas; `None` if it has none.
    pub fn language(self) -> Option<chronik_schema::Format> {
        match self {
            Self::Binary | Self::Json => None,
            Self::Avro => Some(chronik_schema::Format::Avro),
            Self::Protobuf => Some(chronik_schema::Format::Protobuf),
            Self::JsonSchema => Some(chronik_schema::Format::Json),
        }
    }

    /// The bytes that Confluent's proxy stores, but numbers keep their digits. Other bytes would move keys to other partitions.
    ///
    /// A format with a schema keeps the text, which its [`Writer`](crate::schemas::Writer) converts.
    pub fn encode(self, value: &RawValue) -> Result<Bytes, String> {
        match self {
            Self::Binary => decode_base64(&text_of(value)?),
            Self::Json => {
                let text = well_formed(value.get());
                let parsed =
                    json::parse(&text, Comments::Rejected).map_err(|error| error.to_string())?;
                // Unlike a string of another format, JSON can keep half a surrogate pair as its escape.
                let with_escapes =
                    matches!(text, Cow::Owned(_)).then(|| json::compact(value.get().as_bytes()));
                Ok(with_escapes.flatten().unwrap_or_else(|| parsed.to_string()).into())
            }
            Self::Avro | Self::Protobuf | Self::JsonSchema => {
                Ok(well_formed(value.get()).into_owned().into())
            }
        }
    }
}

fn accepted_types(headers: &HeaderMap) -> impl Iterator<Item = &str> {
    headers.get(ACCEPT).and_then(|value| value.to_str().ok()).unwrap_or("*/*").split(',')
}

fn is_wildcard(media_type: &str) -> bool {
    matches!(essence(media_type), "*/*" | "application/*")
}

/// A media type without its parameters.
fn essence(media_type: &str) -> &str {
    media_type.split(';').next().unwrap_or_default().trim()
}

pub(crate) fn decode_base64(text: &str) -> Result<Bytes, String> {
    BASE64.decode(text).map(Bytes::from).map_err(|error| format!("invalid Base64: {error}"))
}

/// A header of a record. Its value is Base64 in each format.
#[derive(Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct Header {
    #[serde(alias = "name", deserialize_with = "Text::content")]
    key: String,
    value: Option<String>,
}

/// A header of a record in version 3. Its value is Base64.
#[derive(Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct HeaderV3 {
    #[serde(alias = "key", deserialize_with = "Text::content")]
    name: String,
    value: Option<String>,
}

impl From<HeaderV3> for Header {
    fn from(HeaderV3 { name, value }: HeaderV3) -> Self {
        Self { key: name, value }
    }
}

impl Header {
    pub fn new(header: &chronik_client::RecordHeader) -> Self {
        Self {
            key: String::from_utf8_lossy(&header.key).into_owned(),
            value: header.value.as_ref().map(|bytes| STANDARD.encode(bytes)),
        }
    }

    pub fn decode(self) -> Result<chronik_client::RecordHeader, String> {
        let value = self.value.as_deref().map(decode_base64).transpose();
        Ok(chronik_client::RecordHeader {
            key: self.key.into(),
            value: value.map_err(|cause| format!("a header has {cause}"))?,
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
}
