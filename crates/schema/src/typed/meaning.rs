//! Logical types, also those of Kafka Connect and Debezium.

use super::Datum;
use crate::json::Json;
use crate::{decimal, time};

/// The record in which Debezium has a number without a fixed scale.
pub(crate) const VARIABLE_DECIMAL: &str = "io.debezium.data.VariableScaleDecimal";

/// What an integer, a string or bytes stand for. Times have `digits` of a fraction of a second.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Meaning {
    Date,
    Time { digits: u32 },
    Timestamp { digits: u32, has_zone: bool },
    Decimal { precision: u32, scale: u32 },
}

impl Meaning {
    /// The logical type of Kafka Connect or Debezium with this name.
    pub fn of_connect(name: &str, parameters: Option<&Json>) -> Option<Self> {
        let simple = name.strip_prefix("io.debezium.time.");
        let timestamp = |digits, has_zone| Self::Timestamp { digits, has_zone };
        let number = |key: &str| parameters?.get(key)?.as_str()?.parse().ok();
        Some(match simple.or_else(|| name.strip_prefix("org.apache.kafka.connect.data."))? {
            "Date" => Self::Date,
            "Time" => Self::Time { digits: 3 },
            "MicroTime" => Self::Time { digits: 6 },
            "NanoTime" => Self::Time { digits: 9 },
            "Timestamp" => timestamp(3, simple.is_none()),
            "MicroTimestamp" => timestamp(6, false),
            "NanoTimestamp" => timestamp(9, false),
            "ZonedTimestamp" => timestamp(6, true),
            "Decimal" => Self::Decimal {
                precision: number("connect.decimal.precision").unwrap_or(38),
                scale: number("scale")?,
            },
            _ => return None,
        })
    }

    /// The same for a subschema of JSON Schema.
    pub fn of_json_schema(schema: &Json) -> Option<Self> {
        match schema.get("format").and_then(Json::as_str) {
            Some("date") => Some(Self::Date),
            Some("date-time") => Some(Self::Timestamp { digits: 3, has_zone: true }),
            _ => Self::of_connect(schema.get("title")?.as_str()?, schema.get("connect.parameters")),
        }
    }

    pub fn of_integer(self, number: i64) -> Option<Datum<'static>> {
        match self {
            Self::Date => Datum::date(number),
            Self::Time { digits } => {
                let (unit, mut text) = (10_i64.pow(digits), String::new());
                let nanos = number.rem_euclid(unit) as u32 * 10_u32.pow(9 - digits);
                time::write_time(&mut text, number.div_euclid(unit), nanos, digits)
                    .then(|| Datum::String(text.into()))
            }
            Self::Timestamp { digits, has_zone } => {
                let micros = match digits.checked_sub(6) {
                    Some(finer) => number.div_euclid(10_i64.pow(finer)).into(),
                    None => i128::from(number) * 10_i128.pow(6 - digits),
                };
                Datum::timestamp(micros, has_zone)
            }
            Self::Decimal { .. } => None,
        }
    }

    pub fn of_text(self, text: &str) -> Option<Datum<'static>> {
        match self {
            Self::Date => Datum::date(time::parse_date(text)?),
            Self::Timestamp { has_zone: true, .. } => {
                let (seconds, nanos) = time::parse_timestamp(text)?;
                Datum::timestamp(i128::from(seconds) * 1_000_000 + i128::from(nanos / 1000), true)
            }
            _ => None,
        }
    }

    pub fn of_bytes(self, bytes: &[u8]) -> Option<Datum<'static>> {
        let Self::Decimal { precision, scale } = self else { return None };
        Datum::decimal(bytes, precision, scale).or_else(|| decimal_text(bytes, scale.into()))
    }

    pub fn sample(self) -> Datum<'static> {
        self.of_integer(0).or_else(|| self.of_bytes(&[0])).unwrap_or(Datum::Null)
    }
}

/// A decimal as a JSON number.
pub(crate) fn decimal_text(unscaled: &[u8], scale: i64) -> Option<Datum<'static>> {
    let mut text = String::new();
    decimal::write(&mut text, unscaled, scale).then(|| Datum::Json(text.into()))
}
