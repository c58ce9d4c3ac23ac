//! Built-in messages that have a form of their own in JSON, and the text of those that are one scalar in it.

use std::fmt::Write as _;

use super::scalar::parse_decimal;
use super::wire::{Items, Output};
use crate::decimal::{self, Decimal};
use crate::json::{Json, Value};
use crate::time;

const NANOS_PER_SECOND: u32 = 1_000_000_000;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum WellKnown {
    /// The form of its only field: the wrappers of scalars, `Struct` and `ListValue`.
    Wrapper,
    Value,
    /// The enum in `Value`.
    Null,
    Any,
    Text(Readable),
}

/// A message that is a string or number in JSON. If its fields are out of range, it is an object like others.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Readable {
    Timestamp,
    Duration,
    Date,
    TimeOfDay,
    Decimal,
}

impl WellKnown {
    pub(super) fn named(full_name: &str) -> Option<Self> {
        Some(match full_name.rsplit_once('.')? {
            ("google.protobuf", name) => match name {
                "DoubleValue" | "FloatValue" | "Int64Value" | "UInt64Value" | "Int32Value"
                | "UInt32Value" | "BoolValue" | "StringValue" | "BytesValue" | "Struct"
                | "ListValue" => Self::Wrapper,
                "Value" => Self::Value,
                "NullValue" => Self::Null,
                "Any" => Self::Any,
                "Timestamp" => Self::Text(Readable::Timestamp),
                "Duration" => Self::Text(Readable::Duration),
                _ => return None,
            },
            ("google.type", "Date") => Self::Text(Readable::Date),
            ("google.type", "TimeOfDay") => Self::Text(Readable::TimeOfDay),
            ("confluent.type", "Decimal") => Self::Text(Readable::Decimal),
            _ => return None,
        })
    }
}

impl Readable {
    pub(super) fn example(self) -> &'static str {
        match self {
            Self::Timestamp => "a timestamp such as \"2026-01-31T23:59:59Z\"",
            Self::Duration => "a duration such as \"1.5s\"",
            Self::Date => "a date such as \"2026-01-31\"",
            Self::TimeOfDay => "a time such as \"23:59:59\"",
            Self::Decimal => "a number such as 12.50",
        }
    }

    /// The JSON of the message.
    pub(super) fn decode(self, items: &Items<'_>) -> Option<String> {
        match self {
            Self::Timestamp => decode_timestamp(items),
            Self::Duration => decode_duration(items),
            Self::Date => decode_date(items),
            Self::TimeOfDay => decode_time_of_day(items),
            Self::Decimal => decode_decimal(items.bytes(1), items.int32(3)),
        }
    }

    /// The fields of the message.
    pub(super) fn encode(self, value: &Json) -> Option<Output> {
        let text = match (self, &value.value) {
            (_, Value::String(text)) | (Self::Decimal, Value::Number(text)) => text.as_str(),
            _ => return None,
        };

        // The values of the fields with the numbers 1 to 4.
        let fields: [i64; 4] = match self {
            Self::Timestamp => {
                let (seconds, nanos) = time::parse_timestamp(text)?;
                [seconds, nanos.into(), 0, 0]
            }
            Self::Duration => {
                let (nanos, scale) = parse_decimal(text.strip_suffix('s')?)?;
                let factor = 10_i128.checked_pow(u32::try_from(9 - i64::from(scale)).ok()?)?;
                let nanos = nanos.checked_mul(factor)?;
                let second = i128::from(NANOS_PER_SECOND);
                [i64::try_from(nanos / second).ok()?, (nanos % second) as i64, 0, 0]
            }
            Self::Date => {
                time::parse_date(text)?;
                let mut parts = text.split('-').map(|part| part.parse().unwrap_or(0));
                [parts.next().filter(|year| *year > 0)?, parts.next()?, parts.next()?, 0]
            }
            Self::TimeOfDay => {
                let (seconds, nanos) = time::parse_time(text)?;
                [seconds / 3600, seconds / 60 % 60, seconds % 60, nanos.into()]
            }
            Self::Decimal => return encode_decimal(text),
        };

        let mut out = Output::default();
        for (number, field) in (1..).zip(fields) {
            if field != 0 {
                out.int(number, field);
            }
        }
        Some(out)
    }
}

/// Protobuf's JSON has 0, 3, 6 or 9 digits after the point.
fn digits(nanos: u32) -> u32 {
    [0, 3, 6].into_iter().find(|digits| nanos.is_multiple_of(10_u32.pow(9 - digits))).unwrap_or(9)
}

fn valid_nanos(nanos: i32) -> Option<u32> {
    u32::try_from(nanos).ok().filter(|nanos| *nanos < NANOS_PER_SECOND)
}

fn decode_timestamp(items: &Items<'_>) -> Option<String> {
    let seconds = items.bits(1).cast_signed();
    let nanos = valid_nanos(items.int32(2))?;

    let mut text = String::from('"');
    if !time::write_timestamp(&mut text, seconds, nanos, digits(nanos)) {
        return None;
    }
    Some(text + "Z\"")
}

fn decode_duration(items: &Items<'_>) -> Option<String> {
    let seconds = items.bits(1).cast_signed();
    let signed_nanos = items.int32(2);
    let nanos = signed_nanos.unsigned_abs();
    let has_opposite_signs = seconds.signum() * i64::from(signed_nanos.signum()) < 0;
    if nanos >= NANOS_PER_SECOND || has_opposite_signs {
        return None;
    }

    let sign = if seconds < 0 || signed_nanos < 0 { "-" } else { "" };
    let mut text = format!("\"{sign}{}", seconds.unsigned_abs());
    if nanos > 0 {
        let width = digits(nanos);
        _ = write!(text, ".{:01$}", nanos / 10_u32.pow(9 - width), width as usize);
    }
    Some(text + "s\"")
}

fn decode_date(items: &Items<'_>) -> Option<String> {
    let [year, month, day] = [1, 2, 3].map(|number| items.int32(number));
    let date = format!("{year:04}-{month:02}-{day:02}");
    let is_valid = year > 0 && time::parse_date(&date).is_some();
    is_valid.then(|| format!("\"{date}\""))
}

fn decode_time_of_day(items: &Items<'_>) -> Option<String> {
    let [hour, minute, second] = [1, 2, 3].map(|number| i64::from(items.int32(number)));
    if !(0..60).contains(&minute) || !(0..60).contains(&second) {
        return None;
    }
    let seconds = hour * 3600 + minute * 60 + second;
    let nanos = valid_nanos(items.int32(4))?;

    let mut text = String::from('"');
    if !time::write_time(&mut text, seconds, nanos, digits(nanos)) {
        return None;
    }
    Some(text + "\"")
}

fn decode_decimal(unscaled: &[u8], scale: i32) -> Option<String> {
    let mut text = String::new();
    let unscaled = if unscaled.is_empty() { &[0] } else { unscaled };
    decimal::write(&mut text, unscaled, scale.into()).then_some(text)
}

fn encode_decimal(text: &str) -> Option<Output> {
    let number = Decimal::parse(text)?;
    let mut out = Output::default();
    out.bytes(1, number.to_bytes(number.precision(), number.scale, None).ok()?);
    out.int(2, number.precision());
    if number.scale != 0 {
        out.int(3, number.scale);
    }
    Some(out)
}
