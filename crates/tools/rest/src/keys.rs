//! Keys that the format of a reader cannot show exactly.
//!
//! **Invariant:** a write with the members of a read whose names begin with `key` has the bytes of that key. With
//! other bytes, a tombstone would delete nothing.

use base64::{Engine as _, engine::general_purpose::STANDARD};
use bytes::Bytes;
use chronik_schema::json;
use serde::{Deserialize, Serialize};
use serde_json::{
    Value,
    value::{RawValue, to_raw_value},
};
use utoipa::ToSchema;

use crate::{
    format::{Format, decode_base64},
    text::{text_of, well_formed},
};

/// The magic byte and the schema ID.
const SCHEMA_PREFIX_BYTES: usize = 5;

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
    /// Only for a key in JSON that a client or a write could spell differently, such as one with spaces or a long number.
    #[serde(skip_serializing_if = "Option::is_none")]
    key_text: Option<String>,
    /// The bytes of a key with a schema: with `details`, or if a client or a write could spell it differently.
    #[serde(skip_serializing_if = "Option::is_none")]
    key_base64: Option<String>,
}

/// The members of a record in a write.
pub(crate) struct NewKey<'b> {
    pub key: Option<&'b RawValue>,
    pub encoding: Option<KeyEncoding>,
    pub text: Option<&'b RawValue>,
    pub base64: Option<&'b RawValue>,
}

impl ShownKey {
    /// A key that has the format.
    pub fn decoded(format: Format, stored: &[u8], key: Box<RawValue>, has_details: bool) -> Self {
        let is_respelled = format == Format::Json && !keeps_its_spelling(stored);
        let key_text = is_respelled.then(|| String::from_utf8_lossy(stored).into_owned());

        // The bytes also have the schema ID, which a reader can learn in no other way.
        let needs_bytes = match format {
            Format::Binary | Format::Json => false,
            _ if has_details => true,
            Format::JsonSchema => {
                !stored.get(SCHEMA_PREFIX_BYTES..).is_some_and(keeps_its_spelling)
            }
            Format::Avro | Format::Protobuf => {
                !serde_json::from_str(key.get()).is_ok_and(|value| survives_javascript(&value))
            }
        };
        let key_base64 = needs_bytes.then(|| STANDARD.encode(stored));
        Self { key: Some(key), key_encoding: None, key_text, key_base64 }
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
        Self { key: to_raw_value(text).ok(), key_encoding: Some(encoding), ..Self::default() }
    }
}

impl NewKey<'_> {
    /// Whether the format of the request and its key schema do not apply.
    pub fn is_exact(&self) -> bool {
        self.encoding.is_some() || self.text.is_some() || self.base64.is_some()
    }

    pub fn encode(&self, format: Format) -> Result<Option<Bytes>, String> {
        if let Some(base64) = self.base64 {
            if self.encoding.is_some() || self.text.is_some() {
                return Err("`key_base64` excludes `key_encoding` and `key_text`".to_owned());
            }
            return decode_base64(&text_of(base64)?).map(Some);
        }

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

/// Whether a key in JSON has the same bytes after the parser of a client and after a write.
fn keeps_its_spelling(stored: &[u8]) -> bool {
    let Ok(key) = serde_json::from_slice::<Value>(stored) else { return false };
    let written = serde_json::from_slice(stored).ok().map(|key| Format::Json.encode(key));
    // A write takes `null` for no key. The length shows a name that occurs twice.
    !key.is_null()
        && written.is_some_and(|written| written.is_ok_and(|bytes| bytes == stored))
        && key.to_string().len() == stored.len()
        && survives_javascript(&key)
}

/// JavaScript has only floating-point numbers, and sorts the members whose names are numbers.
fn survives_javascript(value: &Value) -> bool {
    match value {
        Value::Number(number) => {
            number.as_i64().is_some_and(|exact| exact.unsigned_abs() < 1 << 53)
        }
        Value::Array(items) => items.iter().all(survives_javascript),
        Value::Object(members) => members
            .iter()
            .all(|(name, member)| name.parse::<u64>().is_err() && survives_javascript(member)),
        Value::Null | Value::Bool(_) | Value::String(_) => true,
    }
}

/// A program that changes `key` and passes on the other members must not write the old key.
fn spelled(key: Option<&RawValue>, text: String) -> Result<Bytes, String> {
    let Some(key) = key else { return Ok(text.into()) };
    let parse = |json: &str| serde_json::from_str::<Value>(&well_formed(json)).ok();
    let is_same = match parse(key.get()).zip(parse(&text)) {
        Some((key, of_text)) => is_same_value(&key, &of_text),
        // A number can be too large for this parser.
        None => json::compact(text.as_bytes()) == json::compact(key.get().as_bytes()),
    };
    if !is_same {
        return Err("`key_text` is not a spelling of `key`; send only one of them".to_owned());
    }
    Ok(text.into())
}

/// The parser of a client can have rounded a number of the first.
fn is_same_value(first: &Value, second: &Value) -> bool {
    match (first, second) {
        (Value::Number(first), Value::Number(second)) if !first.is_f64() && !second.is_f64() => {
            let rounded = second.as_f64().map(|number| number.to_string());
            first == second || rounded == Some(first.to_string())
        }
        (Value::Number(first), Value::Number(second)) => {
            let numbers = first.as_f64().zip(second.as_f64());
            numbers.is_some_and(|(a, b)| (a - b).abs() <= 2.0 * f64::EPSILON * a.abs())
        }
        (Value::Array(first), Value::Array(second)) => {
            first.len() == second.len()
                && first.iter().zip(second).all(|(a, b)| is_same_value(a, b))
        }
        (Value::Object(first), Value::Object(second)) => {
            let has_same = |(name, a)| second.get(name).is_some_and(|b| is_same_value(a, b));
            first.len() == second.len() && first.iter().all(has_same)
        }
        _ => first == second,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_key_that_a_client_could_change_gets_its_text() {
        for plain in [r#""ann""#, "-42", "9007199254740991", "true", r#"{"b":[1,null],"a":"é"}"#] {
            assert!(keeps_its_spelling(plain.as_bytes()), "{plain}");
        }
        let numbers =
            ["9007199254740993", "2.0", "1.10", "12e3", "4213e07", "-0", "1e999", "[1.5]"];
        let others =
            ["null", " 1", r#"{"b":1,"2":2}"#, r#"{"a":1,"a":2}"#, r#""\ud83d""#, r#""\/""#];
        for fragile in numbers.iter().chain(&others) {
            assert!(!keeps_its_spelling(fragile.as_bytes()), "{fragile}");
        }
    }

    #[test]
    fn the_text_of_a_key_must_spell_it() {
        let encoded = |key: &str, text: &str| {
            let key = serde_json::from_str(key).unwrap();
            let text = to_raw_value(text).unwrap();
            NewKey { key, encoding: None, text: Some(&text), base64: None }.encode(Format::Json)
        };

        assert_eq!(encoded(r#"{"a":1}"#, r#" {"a": 1}"#).unwrap().unwrap(), r#" {"a": 1}"#);
        assert_eq!(encoded("null", "ann").unwrap().unwrap(), "ann");
        assert_eq!(
            encoded("9007199254740992", "9007199254740993").unwrap().unwrap(),
            "9007199254740993"
        );
        assert_eq!(
            encoded(r#"{"2":2,"b":1}"#, r#"{"b":1.0,"2":2}"#).unwrap().unwrap(),
            r#"{"b":1.0,"2":2}"#
        );
        assert!(encoded("1541815603606036500", "1541815603606036481").is_ok());
        assert!(encoded("1541815603606036482", "1541815603606036481").is_err());
        assert!(encoded(r#"{"a":2}"#, r#"{"a": 1}"#).is_err());
        assert!(encoded(r#""ann""#, "ann").is_err());
    }
}
