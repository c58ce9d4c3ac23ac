//! Logical types, also those of Kafka Connect and Debezium.

use super::Datum;
use super::exact::DIGITS_MAX;
use crate::json::Json;
use crate::{decimal, time};

/// The record in which Debezium has a number without a fixed scale.
pub(crate) const VARIABLE_DECIMAL: &str = "io.debezium.data.VariableScaleDecimal";

/// What an integer, a string or bytes stand for. Times have `digits` of a fraction of a second.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Meaning {
    Date,
    Time {
        digits: u32,
    },
    Timestamp {
        digits: u32,
        has_zone: bool,
    },
    Decimal {
        precision: u32,
        scale: i64,
    },
    /// The text of a date, with `Z` at its end.
    IsoDate,
    /// The text of a timestamp without a zone, also with `Z` at its end.
    IsoTimestamp,
}

impl Meaning {
    /// The logical type of Kafka Connect or Debezium with this name.
    pub fn of_connect(name: &str, parameters: Option<&Json>) -> Option<Self> {
        let debezium_name = name.strip_prefix("io.debezium.time.");
        let timestamp = |digits, has_zone| Self::Timestamp { digits, has_zone };
        let number = |key: &str| parameters?.get(key)?.as_str()?.parse::<i32>().ok();
        let simple =
            debezium_name.or_else(|| name.strip_prefix("org.apache.kafka.connect.data."))?;
        Some(match simple {
            "Date" => Self::Date,
            "Time" => Self::Time { digits: 3 },
            "MicroTime" => Self::Time { digits: 6 },
            "NanoTime" => Self::Time { digits: 9 },
            "Timestamp" => timestamp(3, debezium_name.is_none()),
            "MicroTimestamp" => timestamp(6, false),
            "NanoTimestamp" => timestamp(9, false),
            "ZonedTimestamp" => timestamp(6, true),
            "IsoDate" => Self::IsoDate,
            "IsoTimestamp" => Self::IsoTimestamp,
            "Decimal" => Self::Decimal {
                precision: number("connect.decimal.precision")
                    .map_or(DIGITS_MAX, i32::unsigned_abs),
                scale: number("scale")?.into(),
            },
            _ => return None,
        })
    }

    /// The logical type of a subschema of JSON Schema: by its `format`, or else by the name of
    /// Kafka Connect in its `title`.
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
                let unit = 10_i64.pow(digits);
                let mut text = String::new();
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
            Self::Decimal { .. } | Self::IsoDate | Self::IsoTimestamp => None,
        }
    }

    pub fn of_text(self, text: &str) -> Option<Datum<'static>> {
        match self {
            Self::Date => Datum::date(time::parse_date(text)?),
            Self::Timestamp { has_zone: true, .. } => {
                let (seconds, nanos) = time::parse_timestamp(text)?;
                Datum::timestamp(i128::from(seconds) * 1_000_000 + i128::from(nanos / 1000), true)
            }
            Self::IsoDate | Self::IsoTimestamp => {
                let local = text.trim_end_matches('Z');
                let typed = if self == Self::IsoDate {
                    Self::Date.of_text(local)
                } else {
                    Datum::parse_time(local)
                };
                Some(Datum::String(text.to_owned().into()).refine(typed))
            }
            _ => None,
        }
    }

    pub fn of_bytes(self, bytes: &[u8]) -> Option<Datum<'static>> {
        let Self::Decimal { precision, scale } = self else { return None };
        let fixed_scale = u32::try_from(scale).ok();
        let fixed = fixed_scale.and_then(|scale| Datum::decimal(bytes, precision, scale));
        fixed.or_else(|| Some(Datum::wide_number(decimal_text(bytes, scale)?.into(), fixed_scale)))
    }

    pub fn sample(self) -> Datum<'static> {
        let sample = self.of_integer(0).or_else(|| self.of_bytes(&[0]));
        sample.or_else(|| self.sample_of_text()).unwrap_or(Datum::Null)
    }

    pub fn sample_of_text(self) -> Option<Datum<'static>> {
        self.of_text(if self == Self::IsoDate { "1970-01-01Z" } else { "1970-01-01T00:00:00Z" })
    }
}

/// A decimal as a JSON number.
fn decimal_text(unscaled: &[u8], scale: i64) -> Option<String> {
    let mut text = String::new();
    decimal::write(&mut text, unscaled, scale).then_some(text)
}

/// A decimal whose scale comes with each value. No bytes stand for 0, as in Protobuf.
pub(crate) fn variable_decimal(unscaled: &[u8], scale: i32) -> Option<Datum<'static>> {
    let text = decimal_text(if unscaled.is_empty() { &[0] } else { unscaled }, scale.into())?;
    Some(Datum::wide_number(text.into(), None))
}

pub(crate) fn sample_of_variable_decimal() -> Datum<'static> {
    Datum::wide_number("0".into(), None)
}

/// The fields of a [`VARIABLE_DECIMAL`] in Protobuf or JSON Schema, as a number.
pub(crate) fn refine_decimal_struct(fields: Datum<'_>) -> Datum<'_> {
    let number = match (fields.field("value"), fields.field("scale")) {
        (Some(Datum::Binary(unscaled)), Some(Datum::Int(scale))) => {
            variable_decimal(unscaled, *scale)
        }
        _ => None,
    };
    match number {
        Some(Datum::Refined(number)) => fields.refine(Some(number.typed)),
        _ => fields,
    }
}
