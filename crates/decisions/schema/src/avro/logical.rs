//! Logical types, and their readable form in JSON.
//!
//! A value that has no readable form, such as a date after the year 9999, appears as its underlying type.

use std::fmt::Write as _;

use super::input::Input;
use super::types::Kind;
use crate::Error;
use crate::decimal::{self, Decimal};
use crate::framing::{Guid, write_zigzag};
use crate::json::Json;
use crate::time;

const DURATION_KEYS: [&str; 3] = ["months", "days", "milliseconds"];

/// Times have `digits` of a fraction of a second.
#[derive(Clone, Copy)]
pub(super) enum Logical {
    Decimal { precision: u32, scale: u32 },
    BigDecimal,
    Uuid,
    Date,
    Time { digits: u32 },
    Timestamp { digits: u32, is_local: bool },
    Duration,
}

impl Logical {
    /// The logical type of a schema. The specification requires that an unknown or invalid one is ignored.
    pub fn read(kind: &Kind, schema: &Json) -> Option<Self> {
        let timestamp = |digits, is_local| Self::Timestamp { digits, is_local };
        Some(match (schema.get("logicalType")?.as_str()?, kind) {
            ("decimal", Kind::Bytes | Kind::Fixed(_)) => Self::read_decimal(kind, schema)?,
            ("big-decimal", Kind::Bytes) => Self::BigDecimal,
            ("uuid", Kind::String | Kind::Fixed(16)) => Self::Uuid,
            ("date", Kind::Int) => Self::Date,
            ("time-millis", Kind::Int) => Self::Time { digits: 3 },
            ("time-micros", Kind::Long) => Self::Time { digits: 6 },
            ("timestamp-millis", Kind::Long) => timestamp(3, false),
            ("timestamp-micros", Kind::Long) => timestamp(6, false),
            ("timestamp-nanos", Kind::Long) => timestamp(9, false),
            ("local-timestamp-millis", Kind::Long) => timestamp(3, true),
            ("local-timestamp-micros", Kind::Long) => timestamp(6, true),
            ("local-timestamp-nanos", Kind::Long) => timestamp(9, true),
            ("duration", Kind::Fixed(12)) => Self::Duration,
            _ => return None,
        })
    }

    fn read_decimal(kind: &Kind, schema: &Json) -> Option<Self> {
        let number = |json: &Json| u32::try_from(i32::try_from(json.as_i64()?).ok()?).ok();
        let precision = number(schema.get("precision")?)?;
        let scale = schema.get("scale").map_or(Some(0), number)?;

        if let Kind::Fixed(size) = kind {
            let bits_without_sign = 8.0 * *size as f64 - 1.0;
            if f64::from(precision) > std::f64::consts::LOG10_2 * bits_without_sign {
                return None;
            }
        }
        (precision > 0 && scale <= precision).then_some(Self::Decimal { precision, scale })
    }

    /// Appends the readable form of an `int` or `long`, if it has one.
    pub fn write_integer(self, out: &mut String, number: i64) -> bool {
        let start = out.len();
        out.push('"');
        let is_written = match self {
            Self::Date => time::write_date(out, number),
            Self::Time { digits } => {
                let (seconds, nanos) = split(number, digits);
                time::write_time(out, seconds, nanos, digits)
            }
            Self::Timestamp { digits, is_local } => {
                let (seconds, nanos) = split(number, digits);
                let is_written = time::write_timestamp(out, seconds, nanos, digits);
                out.push_str(if is_local { "" } else { "Z" });
                is_written
            }
            _ => false,
        };
        out.push('"');
        if !is_written {
            out.truncate(start);
        }
        is_written
    }

    /// Appends the readable form of `bytes` or a `fixed`, if it has one.
    pub fn write_bytes(self, out: &mut String, bytes: &[u8]) -> bool {
        match self {
            Self::Decimal { scale, .. } => decimal::write(out, bytes, scale.into()),
            Self::BigDecimal => {
                let mut input = Input(bytes);
                match (input.bytes(), input.int(), input.0) {
                    (Ok(unscaled), Ok(scale), []) => decimal::write(out, unscaled, scale.into()),
                    _ => false,
                }
            }
            Self::Uuid => bytes.try_into().is_ok_and(|id| write!(out, r#""{}""#, Guid(id)).is_ok()),
            Self::Duration => {
                let parts = DURATION_KEYS.iter().zip(bytes.as_chunks::<4>().0);
                for (before, (key, part)) in ['{', ',', ','].iter().zip(parts) {
                    _ = write!(out, r#"{before}"{key}":{}"#, u32::from_le_bytes(*part));
                }
                out.push('}');
                true
            }
            _ => false,
        }
    }

    /// The `int` or `long` for the readable form.
    pub fn to_integer(self, value: &Json) -> Result<i64, Error> {
        let text = value.as_str().unwrap_or_default();
        let (time, digits) = match self {
            Self::Time { digits } => (time::parse_time(text), digits),
            Self::Timestamp { digits, is_local: false } => (time::parse_timestamp(text), digits),
            Self::Timestamp { digits, is_local: true } => {
                (time::parse_local_timestamp(text), digits)
            }
            _ => (time::parse_date(text).map(|days| (days, 0)), 0),
        };
        let (seconds, nanos) = time.ok_or_else(|| self.unexpected(value))?;

        let unit = 10_u32.pow(9 - digits);
        if !nanos.is_multiple_of(unit) {
            let cause =
                format!("{} has more than {digits} digits after the second", value.describe());
            return Err(Error::invalid(cause));
        }

        let number = i128::from(seconds) * 10_i128.pow(digits) + i128::from(nanos / unit);
        i64::try_from(number).map_err(|_| {
            Error::invalid(format!("{} is outside the years 1677 to 2262", value.describe()))
        })
    }

    /// The bytes for the readable form. `size` is that of a `fixed`.
    pub fn to_bytes(self, value: &Json, size: Option<usize>) -> Result<Vec<u8>, Error> {
        let decimal = || value.as_number().or(value.as_str()).and_then(Decimal::parse);
        let bytes = match self {
            Self::Decimal { precision, scale } => {
                let unscaled =
                    decimal().map(|number| number.to_bytes(precision, scale.into(), size));
                unscaled.transpose()?
            }
            Self::BigDecimal => decimal().map(big_decimal).transpose()?,
            Self::Uuid => {
                let text = value.as_str().filter(|text| text.len() == 36);
                let is_spelled =
                    |id: &Guid| text.is_some_and(|text| id.to_string().eq_ignore_ascii_case(text));
                text.and_then(Guid::parse).filter(is_spelled).map(|id| id.0.to_vec())
            }
            Self::Duration if value.as_object().is_some_and(|members| members.len() == 3) => {
                let part = |key: &str| u32::try_from(value.get(key)?.as_i64()?).ok();
                let parts: Option<Vec<_>> = DURATION_KEYS.into_iter().map(part).collect();
                parts.map(|parts| parts.into_iter().flat_map(u32::to_le_bytes).collect())
            }
            _ => None,
        };
        bytes.ok_or_else(|| self.unexpected(value))
    }

    pub fn unexpected(self, value: &Json) -> Error {
        let expected = match self {
            Self::Decimal { .. } | Self::BigDecimal => "a decimal number",
            Self::Uuid => r#"a UUID such as "123e4567-e89b-12d3-a456-426614174000""#,
            Self::Date => r#"a date such as "2026-01-31""#,
            Self::Time { .. } => r#"a time such as "23:59:59.123""#,
            Self::Timestamp { is_local: false, .. } => {
                r#"a timestamp with a zone, such as "2026-01-31T23:59:59Z""#
            }
            Self::Timestamp { is_local: true, .. } => {
                r#"a timestamp without a zone, such as "2026-01-31T23:59:59""#
            }
            Self::Duration => r#"a duration such as {"months":0,"days":1,"milliseconds":0}"#,
        };
        Error::invalid(format!("expected {expected}, found {}", value.describe()))
    }
}

/// The seconds and nanoseconds. Each divisor is a constant, which makes the division fast.
fn split(number: i64, digits: u32) -> (i64, u32) {
    let by = |unit: i64| {
        (number.div_euclid(unit), (number.rem_euclid(unit) * (1_000_000_000 / unit)) as u32)
    };
    match digits {
        3 => by(1_000),
        6 => by(1_000_000),
        _ => by(1_000_000_000),
    }
}

fn big_decimal(number: Decimal) -> Result<Vec<u8>, Error> {
    let unscaled = number.to_bytes(u32::MAX, number.scale, None)?;
    let mut bytes = Vec::new();
    write_zigzag(&mut bytes, unscaled.len() as i64);
    bytes.extend(unscaled);
    write_zigzag(&mut bytes, number.scale);
    Ok(bytes)
}
