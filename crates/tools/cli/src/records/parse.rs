//! Records from lines of JSON: those of `consume --json`, `kcat -J` and `rpk topic consume`.
//!
//! **Invariant:** only an explicit `null` is a tombstone, and no field is ignored unless it describes where a record was
//! read.

use std::fmt;

use base64::{Engine as _, engine::general_purpose::STANDARD};
use bytes::Bytes;
use chronik_admin::transactions::outcomes::TransactionOutcome;
use chronik_client::{Record, RecordHeader};
use chronik_records::formats::Formats;
use chronik_types::Timestamp;
use serde::{
    Deserialize, Deserializer,
    de::{Error, IgnoredAny, MapAccess, SeqAccess, Visitor},
};

/// A record, and where it is to be written.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct Item {
    pub topic: Option<String>,
    pub partition: Option<i32>,
    /// Whether it has an offset, so that its partition is the one from which it was read.
    pub is_copy: bool,
    /// The outcome of the transaction of its original.
    pub transaction: Option<TransactionOutcome>,
    /// The formats from which `consume` has converted its parts to text.
    pub formats: Formats,
    pub record: Record,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
#[allow(clippy::option_option, reason = "a missing value differs from null")]
struct Line {
    topic: Option<String>,
    partition: Option<i32>,
    offset: Option<i64>,
    #[serde(alias = "ts")]
    timestamp: Option<i64>,
    key: Option<Content>,
    #[serde(default, deserialize_with = "present")]
    value: Option<Option<Content>>,
    headers: Option<Headers>,
    transaction: Option<TransactionOutcome>,
    key_format: Option<String>,
    value_format: Option<String>,
    /// kcat's name of the value.
    #[serde(default, deserialize_with = "present")]
    payload: Option<Option<Content>>,
    #[serde(rename = "tstype")]
    _timestamp_type: Option<IgnoredAny>,
    #[serde(rename = "broker")]
    _broker: Option<IgnoredAny>,
    #[serde(rename = "delivery_count")]
    _delivery_count: Option<IgnoredAny>,
}

fn present<'de, D: Deserializer<'de>, T: Deserialize<'de>>(from: D) -> Result<Option<T>, D::Error> {
    T::deserialize(from).map(Some)
}

#[derive(Clone, Deserialize)]
#[serde(try_from = "ContentForm")]
struct Content(Bytes);

#[derive(Deserialize)]
#[serde(untagged, deny_unknown_fields)]
enum ContentForm {
    Text(String),
    Base64 { base64: String },
    Other(IgnoredAny),
}

impl TryFrom<ContentForm> for Content {
    type Error = String;

    fn try_from(form: ContentForm) -> Result<Self, String> {
        match form {
            ContentForm::Text(text) => Ok(Self(text.into())),
            ContentForm::Base64 { base64 } => match STANDARD.decode(base64) {
                Ok(bytes) => Ok(Self(bytes.into())),
                Err(error) => Err(format!("invalid base64: {error}")),
            },
            ContentForm::Other(_) => {
                Err("key, value and headers must be strings, null or {\"base64\": \"…\"}"
                    .to_owned())
            }
        }
    }
}

struct Headers(Vec<RecordHeader>);

const HEADERS: &str = r#"headers as [{"key": "a", "value": "1"}], ["a", "1"] or {"a": "1"}"#;

/// An element of a list of headers. In that of kcat, names and values alternate.
#[derive(Deserialize)]
#[serde(untagged, deny_unknown_fields)]
enum Element {
    Half(Option<Content>),
    Header { key: Content, value: Option<Content> },
    Other(IgnoredAny),
}

/// The values of a name in an object of headers.
#[derive(Deserialize)]
#[serde(untagged, expecting = "the value of a header must be a string, null or a list of them")]
enum Values {
    One(Option<Content>),
    Many(Vec<Option<Content>>),
}

impl<'de> Deserialize<'de> for Headers {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        deserializer.deserialize_any(Self(Vec::new()))
    }
}

impl Headers {
    fn add(&mut self, key: Content, value: Option<Content>) {
        self.0.push(RecordHeader { key: key.0, value: value.map(|value| value.0) });
    }
}

impl<'de> Visitor<'de> for Headers {
    type Value = Self;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(HEADERS)
    }

    fn visit_seq<A: SeqAccess<'de>>(mut self, mut list: A) -> Result<Self, A::Error> {
        let invalid = || Error::custom(format!("expected {HEADERS}"));
        while let Some(element) = list.next_element()? {
            match element {
                Element::Header { key, value } => self.add(key, value),
                Element::Half(Some(key)) => {
                    self.add(key, list.next_element()?.ok_or_else(invalid)?)
                }
                Element::Half(None) | Element::Other(_) => return Err(invalid()),
            }
        }
        Ok(self)
    }

    fn visit_map<A: MapAccess<'de>>(mut self, mut object: A) -> Result<Self, A::Error> {
        while let Some((key, values)) = object.next_entry::<String, Values>()? {
            let values = match values {
                Values::One(value) => vec![value],
                Values::Many(values) => values,
            };
            let key = Content(key.into());
            values.into_iter().for_each(|value| self.add(key.clone(), value));
        }
        Ok(self)
    }
}

/// Parses one line. `now` is the timestamp of a record without one.
pub(crate) fn parse(line: &[u8], now: Timestamp) -> Result<Item, String> {
    const AS_VALUE: &str = "Without --json, each line is the value of a record.";
    const ONE_LINE: &str = "each line must be one JSON object; `jq -c` converts other layouts";
    if !line.trim_ascii_start().starts_with(b"{") {
        return Err(ONE_LINE.to_owned());
    }

    // kcat writes binary data into strings as it is. Each byte becomes a character for the parser, and a byte again.
    let is_binary = str::from_utf8(line).is_err();
    let parsed = match is_binary {
        true => serde_json::from_str(&line.iter().copied().map(char::from).collect::<String>()),
        false => serde_json::from_slice(line),
    };
    let line: Line = parsed.map_err(|error| {
        let text = error.to_string().replace(" at line 1 column", " at column");
        match text.split_once(", expected one of").filter(|_| text.starts_with("unknown field")) {
            _ if error.is_eof() => ONE_LINE.to_owned(),
            Some((unknown, _)) => format!(
                "{unknown}\n  The fields are value, key, headers, timestamp, topic and \
                 partition. {AS_VALUE}"
            ),
            None => text,
        }
    })?;

    let value = match (line.value, line.payload) {
        (Some(_), None) if is_binary => {
            return Err(
                "the line is not UTF-8; write binary data as {\"base64\": \"…\"}".to_owned()
            );
        }
        (Some(value), None) | (None, Some(value)) => value,
        (Some(_), Some(_)) => return Err("the record has both value and payload".to_owned()),
        (None, None) => {
            return Err(format!(
                "the record has no value\n  A tombstone has \"value\": null. {AS_VALUE}"
            ));
        }
    };

    let mut record = Record {
        timestamp: line.timestamp.map_or(now, Timestamp),
        key: line.key.map(|key| key.0),
        value: value.map(|value| value.0),
        headers: line.headers.map(|headers| headers.0).unwrap_or_default(),
    };

    if is_binary {
        restore_bytes(&mut record)?;
    }

    let format_named = |name: Option<String>| name.map(|name| name.parse()).transpose();
    let formats =
        Formats { key: format_named(line.key_format)?, value: format_named(line.value_format)? };

    let is_copy = line.offset.is_some();
    Ok(Item {
        topic: line.topic,
        partition: line.partition,
        is_copy,
        transaction: line.transaction,
        formats,
        record,
    })
}

/// Turns each character of the key, value and headers into the byte for which it stood in the parser.
fn restore_bytes(record: &mut Record) -> Result<(), &'static str> {
    let headers = record.headers.iter_mut();
    let headers =
        headers.flat_map(|header| [Some(&mut header.key), header.value.as_mut()]).flatten();
    for content in record.key.iter_mut().chain(&mut record.value).chain(headers) {
        let text = String::from_utf8_lossy(content).into_owned();
        let bytes: Result<Bytes, _> = text.chars().map(u8::try_from).collect();
        *content = bytes.map_err(|_| "the line is not UTF-8")?;
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn record(line: &[u8]) -> Record {
        parse(line, Timestamp(1)).unwrap().record
    }

    #[test]
    fn all_forms_give_the_same_record() {
        let header = |value: Option<&'static str>| RecordHeader {
            key: "h".into(),
            value: value.map(Bytes::from),
        };
        let headers = vec![header(Some("1")), header(None)];
        let expected = Record {
            timestamp: Timestamp(5),
            key: Some("k".into()),
            value: Some("é".into()),
            headers,
        };
        for line in [
            r#"{"timestamp":5,"key":"k","value":"é","headers":[{"key":"h","value":"1"},{"key":"h"}]}"#,
            r#"{"topic":"t","partition":0,"offset":3,"tstype":"create","ts":5,"broker":1,"headers":["h","1","h",null],"key":"k","payload":"é"}"#,
            r#"{"ts":5,"headers":{"h":["1",null]},"key":"k","payload":"é"}"#,
            r#" {"ts":5,"headers":{"h":"1","h":null},"key":{"base64":"aw=="},"value":"\u00e9"} "#,
        ] {
            assert_eq!(record(line.as_bytes()), expected, "{line}");
        }
        assert_eq!(record(br#"{"key":"k","value":null}"#).value, None);
        assert_eq!(record(br#"{"key":"k","payload":null}"#).value, None);
    }

    #[test]
    fn binary_data_of_kcat_is_exact() {
        let record = record(
            b"{\"headers\":[\"h\",\"\x80\"],\"key\":\"\xc3\xa9\",\"payload\":\"\xff\\u0000\"}",
        );
        assert_eq!(record.key.unwrap(), "é");
        assert_eq!(record.value.unwrap(), &b"\xff\0"[..]);
        assert_eq!(record.headers[0].value.as_deref(), Some(&b"\x80"[..]));
    }

    #[test]
    fn nothing_is_guessed() {
        for (line, reason) in [
            (r#"{"id":1}"#, "unknown field `id`"),
            (r#"{"value":"v","header":[]}"#, "unknown field `header`"),
            (r#"{"payload":null,"payload_error":"x"}"#, "unknown field"),
            (r#"{"key":"k"}"#, "no value"),
            ("{}", "no value"),
            (r#"{"value":"a","payload":"b"}"#, "both"),
            (r#"{"value":"a","value":"b"}"#, "duplicate"),
            (r#"{"value":{"id":1}}"#, "must be strings"),
            (r#"{"value":["YQ=="]}"#, "must be strings"),
            (r#"{"value":{"base64":"YQ==","id":1}}"#, "must be strings"),
            (r#"{"value":"v","headers":["a"]}"#, "expected headers"),
            (r#"{"value":"v","headers":[{"key":"a","val":"1"}]}"#, "expected headers"),
            (r#"[null,null,null,null,null,null]"#, "one JSON object"),
            ("{", "one JSON object"),
        ] {
            let error = parse(line.as_bytes(), Timestamp(1)).unwrap_err();
            assert!(error.contains(reason), "{line}: {error}");
        }
    }
}
