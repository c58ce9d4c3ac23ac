//! Parsing and validation of values, with Kafka's rules and error messages.
//!
//! **Invariants**
//! - A parsed value satisfies the [`Check`] of its key.
//! - Parsing allocates memory in proportion to the text.
//!
//! **Not here:** rules between the keys of a topic ([`crate::topic_config`]) or of a node.

use std::collections::HashMap;
use std::fmt;
use std::net::IpAddr;

use crate::OffsetReset;
use crate::table_config::{TablePartitioning, TableValueFormat};
use crate::types::{Check, ConfigKey, ConfigType};

/// A typed value.
#[derive(Clone, Debug, PartialEq)]
pub enum Value {
    /// The value of a `Bool` key.
    Bool(bool),
    /// The value of an `Int`, `Short` or `Long` key, within the range of that type.
    Number(i64),
    /// The value of a `Double` key; never NaN.
    Double(f64),
    /// The trimmed value of a `String`, `Class` or `Password` key.
    Text(String),
    /// The trimmed elements of a `List` key. An empty text has no elements.
    List(Vec<String>),
}

impl fmt::Display for Value {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Bool(value) => value.fmt(f),
            Self::Number(value) => value.fmt(f),
            // `Debug` keeps the ".0" of a whole number, as Java does.
            Self::Double(value) => fmt::Debug::fmt(value, f),
            Self::Text(value) => f.write_str(value),
            Self::List(value) => write!(f, "[{}]", value.join(", ")),
        }
    }
}

/// An invalid value; the message is Kafka's.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("Invalid value {value} for configuration {name}: {reason}")]
pub struct InvalidValue {
    /// The key.
    pub name: String,
    /// The value; hidden if the key is sensitive.
    pub value: String,
    /// The reason.
    pub reason: String,
}

impl ConfigKey {
    /// Parses and validates a value of this key.
    ///
    /// # Errors
    /// [`InvalidValue`] if the text does not have the type of the key or violates its rule.
    pub fn parse(&self, text: &str) -> Result<Value, InvalidValue> {
        let value = self
            .parse_type(text)
            .ok_or_else(|| self.invalid(text.to_owned(), type_message(self.config_type)))?;
        match check_message(self, &value) {
            None => Ok(value),
            Some(reason) => Err(self.invalid(invalid_part(self, &value), reason)),
        }
    }

    fn parse_type(&self, text: &str) -> Option<Value> {
        let text = text.trim();
        match self.config_type {
            ConfigType::Bool if text.eq_ignore_ascii_case("true") => Some(Value::Bool(true)),
            ConfigType::Bool if text.eq_ignore_ascii_case("false") => Some(Value::Bool(false)),
            ConfigType::Bool => None,
            ConfigType::Short => text.parse::<i16>().ok().map(|n| Value::Number(n.into())),
            ConfigType::Int => text.parse::<i32>().ok().map(|n| Value::Number(n.into())),
            ConfigType::Long => text.parse::<i64>().ok().map(Value::Number),
            ConfigType::Double => {
                text.parse::<f64>().ok().filter(|n| n.is_finite()).map(Value::Double)
            }
            ConfigType::List => Some(Value::List(split_list(text))),
            ConfigType::String | ConfigType::Class | ConfigType::Password => {
                Some(Value::Text(text.to_owned()))
            }
        }
    }

    fn invalid(&self, value: String, reason: String) -> InvalidValue {
        let value = if self.is_sensitive() { "[hidden]".to_owned() } else { value };
        InvalidValue { name: self.name.to_owned(), value, reason }
    }
}

/// Splits a list as Kafka does: at commas, with trimmed elements. An empty text has no elements.
#[must_use]
pub fn split_list(text: &str) -> Vec<String> {
    let text = text.trim();
    if text.is_empty() {
        return Vec::new();
    }
    text.split(',').map(|element| element.trim().to_owned()).collect()
}

/// `current` with the elements of `addition` that it does not contain yet (operation APPEND).
#[must_use]
pub fn append_to_list(current: Option<&str>, addition: &str) -> String {
    let mut elements = split_list(current.unwrap_or_default());
    for element in split_list(addition) {
        if !elements.contains(&element) {
            elements.push(element);
        }
    }
    elements.join(",")
}

/// `current` without the elements of `removal` (operation SUBTRACT).
#[must_use]
pub fn subtract_from_list(current: Option<&str>, removal: &str) -> String {
    let mut elements = split_list(current.unwrap_or_default());
    for element in split_list(removal) {
        if let Some(at) = elements.iter().position(|existing| *existing == element) {
            elements.remove(at);
        }
    }
    elements.join(",")
}

/// The numbers in a list of `address:count`.
///
/// # Errors
/// The reason if an element has another form.
pub fn address_counts(text: &str) -> Result<HashMap<IpAddr, usize>, String> {
    let parse = |element: &str| {
        let (host, count) = element.rsplit_once(':')?;
        let host = host.trim_start_matches('[').trim_end_matches(']');
        Some((host.parse().ok()?, count.parse().ok()?))
    };
    let elements = text.split(',').map(str::trim).filter(|element| !element.is_empty());
    let numbers = elements.map(|element| {
        parse(element).ok_or_else(|| format!("`{element}` is not of the form address:count"))
    });
    numbers.collect()
}

/// The value for the error message: the first invalid element if the rule applies to single elements.
fn invalid_part(key: &ConfigKey, value: &Value) -> String {
    match (key.check, value) {
        (Check::EachOf(allowed), Value::List(list)) => {
            let invalid = list.iter().find(|element| !allowed.contains(&element.as_str()));
            invalid.cloned().unwrap_or_default()
        }
        _ => value.to_string(),
    }
}

fn type_message(config_type: ConfigType) -> String {
    match config_type {
        ConfigType::Bool => "Expected value to be either true or false".to_owned(),
        other => format!("Not a number of type {other}"),
    }
}

fn check_message(key: &ConfigKey, value: &Value) -> Option<String> {
    match (key.check, value) {
        (Check::AtLeast(min), Value::Number(n)) if *n < min => {
            Some(format!("Value must be at least {min}"))
        }
        (Check::AtLeast(min), Value::Double(n)) if *n < min as f64 => {
            Some(format!("Value must be at least {min}"))
        }
        (Check::Between(min, max), Value::Number(n)) => outside(*n as f64, min, max),
        (Check::Between(min, max), Value::Double(n)) => outside(*n, min, max),
        (Check::GzipLevel, Value::Number(n)) if *n != -1 && !(1..=9).contains(n) => {
            Some("Value must be between 1 and 9 or equal to -1".to_owned())
        }
        (Check::OneOf(allowed), Value::Text(text)) if !allowed.contains(&text.as_str()) => {
            Some(one_of(allowed))
        }
        (Check::OneOfIgnoringCase(allowed), Value::Text(text))
            if !allowed.iter().any(|allowed| allowed.eq_ignore_ascii_case(text)) =>
        {
            Some(format!("String must be one of (case insensitive): {}", allowed.join(", ")))
        }
        (Check::EachOf(allowed), Value::List(list))
            if !list.iter().all(|element| allowed.contains(&element.as_str())) =>
        {
            Some(one_of(allowed))
        }
        (Check::NonEmpty, Value::Text(text)) if text.is_empty() => {
            Some("String must be non-empty".to_owned())
        }
        (Check::LogFilter, Value::Text(text)) if !crate::is_log_filter(text) => Some(
            "use error, warn, info, debug, trace, or a filter such as info,chronik_net=debug"
                .to_owned(),
        ),
        (Check::ThrottledReplicas, Value::List(list)) if !are_throttled_replicas(list) => {
            Some(format!(
                "{} must be the literal '*' or a list of replicas in the following format: \
                 [partitionId]:[brokerId],[partitionId]:[brokerId],...",
                key.name
            ))
        }
        (Check::OffsetReset, Value::Text(text)) if OffsetReset::parse(text).is_none() => Some(
            "The value must be 'earliest', 'latest' or of the format 'by_duration:PnDTnHnMn.nS'"
                .to_owned(),
        ),
        (Check::TablePartitioning, Value::Text(text))
            if TablePartitioning::parse(text).is_none() =>
        {
            Some(
                "The value must be day, hour, none, day(COLUMN), hour(COLUMN) or \
                 identity(COLUMN). COLUMN is a column at the top level, whose name has only \
                 ASCII letters, digits and _"
                    .to_owned(),
            )
        }
        (Check::TableValueFormat, Value::Text(text)) if TableValueFormat::parse(text).is_none() => {
            Some(
                "The value must be auto, json, text, binary, protobuf or protobuf:MESSAGE"
                    .to_owned(),
            )
        }
        (Check::AddressCounts, Value::Text(text)) => address_counts(text).err(),
        _ => None,
    }
}

fn one_of(allowed: &[&str]) -> String {
    format!("String must be one of: {}", allowed.join(", "))
}

fn outside(n: f64, min: f64, max: f64) -> Option<String> {
    if n < min {
        Some(format!("Value must be at least {min}"))
    } else if n > max {
        Some(format!("Value must be no more than {max}"))
    } else {
        None
    }
}

fn are_throttled_replicas(list: &[String]) -> bool {
    let is_number = |text: &str| !text.is_empty() && text.bytes().all(|b| b.is_ascii_digit());
    let is_pair = |text: &str| {
        text.split_once(':')
            .is_some_and(|(partition, broker)| is_number(partition) && is_number(broker))
    };
    match list {
        [only] if only == "*" => true,
        list => list.iter().all(|element| is_pair(element)),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{topic_key, topic_keys};

    /// The error messages of Kafka 4.4 for these values of topic keys.
    const INVALID: &[(&str, &str, &str)] = &[
        (
            "retention.ms",
            "abc",
            "Invalid value abc for configuration retention.ms: Not a number of type LONG",
        ),
        (
            "retention.ms",
            "-2",
            "Invalid value -2 for configuration retention.ms: Value must be at least -1",
        ),
        (
            "segment.bytes",
            "100",
            "Invalid value 100 for configuration segment.bytes: Value must be at least 1048576",
        ),
        (
            "segment.bytes",
            "99999999999",
            "Invalid value 99999999999 for configuration segment.bytes: Not a number of type INT",
        ),
        (
            "segment.bytes",
            "",
            "Invalid value  for configuration segment.bytes: Not a number of type INT",
        ),
        (
            "cleanup.policy",
            "foo",
            "Invalid value foo for configuration cleanup.policy: String must be one of: compact, delete",
        ),
        (
            "cleanup.policy",
            "Delete",
            "Invalid value Delete for configuration cleanup.policy: String must be one of: compact, delete",
        ),
        (
            "preallocate",
            "yes",
            "Invalid value yes for configuration preallocate: Expected value to be either true or false",
        ),
        (
            "min.cleanable.dirty.ratio",
            "2",
            "Invalid value 2.0 for configuration min.cleanable.dirty.ratio: Value must be no more than 1",
        ),
        (
            "min.cleanable.dirty.ratio",
            "x",
            "Invalid value x for configuration min.cleanable.dirty.ratio: Not a number of type DOUBLE",
        ),
        (
            "compression.type",
            "foo",
            "Invalid value foo for configuration compression.type: String must be one of: uncompressed, zstd, lz4, snappy, gzip, producer",
        ),
        (
            "compression.gzip.level",
            "0",
            "Invalid value 0 for configuration compression.gzip.level: Value must be between 1 and 9 or equal to -1",
        ),
        (
            "compression.lz4.level",
            "18",
            "Invalid value 18 for configuration compression.lz4.level: Value must be no more than 17",
        ),
        (
            "compression.zstd.level",
            "23",
            "Invalid value 23 for configuration compression.zstd.level: Value must be no more than 22",
        ),
        (
            "message.timestamp.type",
            "x",
            "Invalid value x for configuration message.timestamp.type: String must be one of: CreateTime, LogAppendTime",
        ),
        (
            "leader.replication.throttled.replicas",
            "1:x",
            "Invalid value [1:x] for configuration leader.replication.throttled.replicas: leader.replication.throttled.replicas must be the literal '*' or a list of replicas in the following format: [partitionId]:[brokerId],[partitionId]:[brokerId],...",
        ),
        (
            "max.compaction.lag.ms",
            "0",
            "Invalid value 0 for configuration max.compaction.lag.ms: Value must be at least 1",
        ),
        (
            "min.insync.replicas",
            "0",
            "Invalid value 0 for configuration min.insync.replicas: Value must be at least 1",
        ),
        (
            "min.compaction.lag.ms",
            "9223372036854775808",
            "Invalid value 9223372036854775808 for configuration min.compaction.lag.ms: Not a number of type LONG",
        ),
        (
            "local.retention.ms",
            "-3",
            "Invalid value -3 for configuration local.retention.ms: Value must be at least -2",
        ),
        (
            "retention.bytes",
            "1.5",
            "Invalid value 1.5 for configuration retention.bytes: Not a number of type LONG",
        ),
    ];

    const VALID: &[(&str, &str)] = &[
        ("retention.ms", " 5 "),
        ("retention.bytes", "-100"),
        ("segment.ms", "+5"),
        ("cleanup.policy", ""),
        ("cleanup.policy", "delete,delete"),
        ("cleanup.policy", "compact, delete"),
        ("preallocate", "TRUE"),
        ("min.cleanable.dirty.ratio", "1e-1"),
        ("compression.zstd.level", "-131072"),
        ("leader.replication.throttled.replicas", "*"),
        ("leader.replication.throttled.replicas", "1:2,3:4"),
        ("leader.replication.throttled.replicas", ""),
    ];

    #[test]
    fn error_messages_are_those_of_kafka() {
        for (name, text, message) in INVALID {
            let error = topic_key(name).unwrap().parse(text).unwrap_err();
            assert_eq!(error.to_string(), *message);
        }
    }

    #[test]
    fn values_that_kafka_accepts_are_valid() {
        for (name, text) in VALID {
            assert!(topic_key(name).unwrap().parse(text).is_ok(), "{name}={text}");
        }
    }

    #[test]
    fn append_adds_no_duplicates_and_subtract_removes_elements() {
        assert_eq!(append_to_list(None, "a,b"), "a,b");
        assert_eq!(append_to_list(Some("a,b"), "b, c"), "a,b,c");
        assert_eq!(subtract_from_list(Some("a,b,c"), "b,x"), "a,c");
        assert_eq!(subtract_from_list(Some("a"), "a"), "");
        assert_eq!(subtract_from_list(None, "a"), "");
    }

    proptest::proptest! {
        #[test]
        fn arbitrary_text_causes_no_panic(text in ".{0,40}") {
            for key in topic_keys() {
                let _ = key.parse(&text);
            }
        }
    }
}
