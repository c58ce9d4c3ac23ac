//! Keys that the format of a reader cannot show exactly.
//!
//! **Invariant:** a write with the members `key`, `key_encoding` and `key_text` of a read has the bytes of that key. With
//! other bytes, a tombstone would delete nothing.

use base64::{Engine as _, engine::general_purpose::STANDARD};
use bytes::Bytes;
use serde::{Deserialize, Serialize};
use serde_json::value::{RawValue, to_raw_value};
use utoipa::ToSchema;

use crate::{
    format::{Format, decode_base64},
    text::text_of,
};

/// The meaning of a `key` that is a string in place of the format of its record.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "lowercase")]
pub(crate) enum KeyEncoding {
    /// The key is this text in UTF-8, without quotes.
    Text,
    /// The key is these bytes.
    Base64,
}

/// The key of a record.
#[derive(Default, Serialize, ToSchema)]
#[schema(as = Key)]
pub(crate) struct ShownKey {
    #[schema(value_type = Value)]
    key: Option<Box<RawValue>>,
    /// Only for a key that does not have the format.
    #[serde(skip_serializing_if = "Option::is_none")]
    key_encoding: Option<KeyEncoding>,
    /// Only for a key in JSON that a write of `key` would spell differently, for example without its spaces.
    #[serde(skip_serializing_if = "Option::is_none")]
    key_text: Option<String>,
}

/// The members of a record in a write.
pub(crate) struct NewKey<'b> {
    pub key: Option<&'b RawValue>,
    pub encoding: Option<KeyEncoding>,
    pub text: Option<&'b RawValue>,
}

impl ShownKey {
    /// A key that has the format.
    pub fn decoded(format: Format, stored: &[u8], key: Box<RawValue>) -> Self {
        // A write takes `null` for no key.
        let is_respelled = format == Format::Json
            && (key.get() == "null" || format.encode(&key).ok().as_deref() != Some(stored));
        let key_text = is_respelled.then(|| String::from_utf8_lossy(stored).into_owned());
        Self { key: Some(key), key_encoding: None, key_text }
    }

    pub fn text_or_base64(stored: &[u8]) -> Self {
        match str::from_utf8(stored) {
            Ok(text) => Self::encoded(text, KeyEncoding::Text),
            Err(_) => Self::base64(stored),
        }
    }

    pub fn base64(stored: &[u8]) -> Self {
        Self::encoded(&STANDARD.encode(stored), KeyEncoding::Base64)
    }

    fn encoded(text: &str, encoding: KeyEncoding) -> Self {
        Self { key: to_raw_value(text).ok(), key_encoding: Some(encoding), key_text: None }
    }
}

impl NewKey<'_> {
    /// Whether the format of the request and its key schema do not apply.
    pub fn is_exact(&self) -> bool {
        self.encoding.is_some() || self.text.is_some()
    }

    pub fn encode(&self, format: Format) -> Result<Option<Bytes>, String> {
        let encoded = match (self.key, self.encoding, self.text) {
            (None, _, None) => return Ok(None),
            (Some(key), None, None) => format.encode(key)?,
            (Some(key), Some(KeyEncoding::Text), None) => text_of(key)?.into(),
            (Some(key), Some(KeyEncoding::Base64), None) => decode_base64(&text_of(key)?)?,
            (key, None, Some(text)) => spelled(key, text_of(text)?)?,
            (_, Some(_), Some(_)) => return Err("send `key_encoding` or `key_text`".to_owned()),
        };
        Ok(Some(encoded))
    }
}

/// A program that changes `key` and passes on the other members must not write the old key.
fn spelled(key: Option<&RawValue>, text: String) -> Result<Bytes, String> {
    if let Some(key) = key {
        let of_text = serde_json::from_str(&text).ok().map(|json| Format::Json.encode(json));
        if of_text != Some(Format::Json.encode(key)) {
            return Err("`key_text` is not a spelling of `key`; send only one of them".to_owned());
        }
    }
    Ok(text.into())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_text_of_a_key_must_spell_it() {
        let encoded = |key: &str, text: &str| {
            let key = serde_json::from_str(key).unwrap();
            let text = to_raw_value(text).unwrap();
            NewKey { key, encoding: None, text: Some(&text) }.encode(Format::Json)
        };

        assert_eq!(encoded(r#"{"a":1}"#, r#" {"a": 1}"#).unwrap().unwrap(), r#" {"a": 1}"#);
        assert_eq!(encoded("null", "ann").unwrap().unwrap(), "ann");
        assert!(encoded(r#"{"a":2}"#, r#"{"a": 1}"#).is_err());
        assert!(encoded(r#""ann""#, "ann").is_err());
    }
}
