//! The settings of a new instance. Confluent's clients send numbers and flags also as strings.

use std::{borrow::Cow, time::Duration};

use chronik_records::select::shortened;
use serde::Deserialize as _;
use serde_json::{Map, Value};
use utoipa::{
    PartialSchema, ToSchema,
    openapi::{ObjectBuilder, RefOr, Schema, Type, schema::SchemaType},
};

use crate::{
    error::{ApiError, Result, code},
    format::Format,
    list,
};

const NAME_BYTES_MAX: usize = 249;
/// The name of each setting, its type besides a string, and its description.
const KEYS: [(&str, Option<Type>, &str); 6] = [
    ("name", None, "Random by default."),
    ("format", None, "`binary` (the default), `json`, `avro`, `protobuf` or `jsonschema`."),
    ("auto.offset.reset", None, "`earliest`, `latest` (the default) or `none`."),
    ("auto.commit.enable", Some(Type::Boolean), "By default, a poll commits the previous one."),
    ("fetch.min.bytes", Some(Type::Integer), "A poll waits for keys and values of this size."),
    ("consumer.request.timeout.ms", Some(Type::Integer), "The default of `timeout` in a poll."),
];

pub(super) struct Settings {
    pub name: Option<String>,
    pub format: Format,
    pub reset: Reset,
    pub commits_automatically: bool,
    /// The size of keys and values for which a poll waits.
    pub payload_bytes_min: usize,
    /// The time for which a poll waits, unless it names another one.
    pub wait: Duration,
}

/// Where a partition without a committed offset begins.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Reset {
    Earliest,
    Latest,
    /// Polls fail until a seek.
    None,
}

impl Settings {
    pub fn parse(object: &Map<String, Value>) -> Result<Self> {
        let mut settings = Self {
            name: None,
            format: Format::Binary,
            reset: Reset::Latest,
            commits_automatically: true,
            payload_bytes_min: 0,
            wait: list::WAIT,
        };
        for (key, value) in object.iter().filter(|(_, value)| !value.is_null()) {
            let text = value.as_str().map_or_else(|| value.to_string(), str::to_owned);
            settings.set(key, &text)?;
        }
        Ok(settings)
    }

    fn set(&mut self, key: &str, text: &str) -> Result<()> {
        let invalid = |expected: &str| {
            ApiError::new(code::INVALID_SETTING, format!("`{key}` must be {expected}."))
        };
        let word = text.to_ascii_lowercase();
        match key {
            // `id` is its name in version 1.
            "name" | "id" => {
                // Clients remove these names from an address.
                if matches!(text, "" | "." | "..") || text.len() > NAME_BYTES_MAX {
                    return Err(invalid(&format!("a name with 1 to {NAME_BYTES_MAX} bytes")));
                }
                self.name = Some(text.to_owned());
            }
            "format" => {
                let format = Format::deserialize(Value::String(word));
                self.format =
                    format.map_err(|_| invalid("binary, json, avro, protobuf or jsonschema"))?;
            }
            "auto.offset.reset" => {
                self.reset = match word.as_str() {
                    "earliest" | "smallest" => Reset::Earliest,
                    "latest" | "largest" => Reset::Latest,
                    "none" => Reset::None,
                    _ => return Err(invalid("earliest, latest or none")),
                };
            }
            "auto.commit.enable" => {
                self.commits_automatically = word.parse().map_err(|_| invalid("true or false"))?
            }
            "fetch.min.bytes" => {
                // Confluent's default is -1.
                let bytes: i64 = text.parse().map_err(|_| invalid("a number of bytes"))?;
                self.payload_bytes_min = usize::try_from(bytes).unwrap_or(0);
            }
            "consumer.request.timeout.ms" => {
                self.wait = Duration::from_millis(
                    text.parse().map_err(|_| invalid("a number of milliseconds"))?,
                );
            }
            "enable.auto.commit" => {
                let text = "`enable.auto.commit` is the key of Strimzi's bridge; use `auto.commit.enable`. Check your commits \
                            too: here `offsets` names the last processed record and one is added, while Strimzi adds nothing.";
                return Err(ApiError::new(code::INVALID_SETTING, text));
            }
            _ => {
                let keys = KEYS.map(|(name, ..)| name).join(", ");
                let text = format!("Unknown setting `{}`; an instance has {keys}.", shortened(key));
                return Err(ApiError::new(code::UNPROCESSABLE, text));
            }
        }
        Ok(())
    }
}

impl ToSchema for Settings {
    fn name() -> Cow<'static, str> {
        "InstanceSettings".into()
    }
}

impl PartialSchema for Settings {
    fn schema() -> RefOr<Schema> {
        let mut object = ObjectBuilder::new();
        for (name, own_type, description) in KEYS {
            let types =
                SchemaType::from_iter(own_type.into_iter().chain([Type::String, Type::Null]));
            let setting = ObjectBuilder::new().schema_type(types).description(Some(description));
            object = object.property(name, setting);
        }
        object.into()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn parse(text: &str) -> Result<Settings> {
        Settings::parse(&serde_json::from_str(text).unwrap())
    }

    #[test]
    fn a_setting_has_its_type_or_is_a_string() {
        for text in [
            r#"{"format": "avro", "auto.commit.enable": false, "fetch.min.bytes": 7, "name": null}"#,
            r#"{"format": "AVRO", "auto.commit.enable": "False", "fetch.min.bytes": "7"}"#,
        ] {
            let settings = parse(text).unwrap();
            assert_eq!(
                (settings.format, settings.commits_automatically, settings.payload_bytes_min),
                (Format::Avro, false, 7)
            );
        }

        for (text, error_code) in [
            (r#"{"auto.commit.enable": 1}"#, code::INVALID_SETTING),
            (r#"{"consumer.request.timeout.ms": -1}"#, code::INVALID_SETTING),
            (r#"{"enable.auto.commit": false}"#, code::INVALID_SETTING),
            (r#"{"name": ".."}"#, code::INVALID_SETTING),
            (r#"{"max.poll.records": 1}"#, code::UNPROCESSABLE),
        ] {
            assert_eq!(parse(text).err().unwrap().error_code, error_code, "{text}");
        }
    }
}
