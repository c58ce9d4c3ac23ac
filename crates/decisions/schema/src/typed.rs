//! Payloads as typed values, for the columns of tables.
//!
//! **Invariants**
//! - Each value has its type, so values of different schemas, and of none, can share columns.
//! - A value that does not fit its logical type has its underlying one, or is JSON text.
//! - The memory of a result is bounded, also for values that take no bytes in the payload.

mod connect;
pub mod exact;
pub(crate) mod json;
pub(crate) mod meaning;
mod mongodb;
mod to_json;

use std::borrow::Cow;
use std::collections::BTreeMap;
use std::ops::Range;

pub use self::connect::{JsonLayout, KeyField, split_envelope};
use self::exact::Exact;
pub use self::mongodb::read_document;
pub use self::to_json::object_text;
use crate::{Error, time};

/// Levels of structs, lists and maps. Deeper values are JSON text.
pub(crate) const LEVELS_MAX: usize = 16;
/// The memory of the values of one payload.
const MEMORY_MAX: usize = 32 << 20;
/// The values of a sample. A small schema can describe a huge tree.
const SAMPLE_VALUES_MAX: usize = 10_000;
/// The years 1 to 9999, which readers of tables can show, in days since 1970.
const SHOWN_DAYS: Range<i64> = -719_162..2_932_897;
/// The same years in microseconds since 1970.
const SHOWN_MICROS: Range<i128> = -62_135_596_800_000_000..253_402_300_800_000_000;

/// A value. It borrows from its payload and its schema.
#[derive(Clone, Debug, PartialEq)]
#[allow(missing_docs, reason = "the names are those of the types")]
pub enum Datum<'a> {
    Null,
    Boolean(bool),
    Int(i32),
    Long(i64),
    /// A JSON number without a schema and without a fraction. The next one can have a fraction.
    Integer(i64),
    Float(f32),
    Double(f64),
    /// It has at most `precision` digits, which are at most 38.
    Decimal {
        unscaled: i128,
        precision: u32,
        scale: u32,
    },
    /// Days since 1970, in the years 1 to 9999.
    Date(i32),
    /// Microseconds since 1970, in the years 1 to 9999.
    Timestamp {
        micros: i64,
        has_zone: bool,
    },
    String(Cow<'a, str>),
    /// JSON text.
    Json(Cow<'a, str>),
    Binary(Cow<'a, [u8]>),
    Struct(Vec<Member<'a>>),
    List(Vec<Datum<'a>>),
    /// Keys are unique: strings, booleans, longs or decimals.
    Map(Vec<(Datum<'a>, Datum<'a>)>),
    Refined(Box<Refined<'a>>),
}

/// A value whose type release 0.11.0 did not know. Columns of that release continue to get its plain form.
#[derive(Clone, Debug, PartialEq)]
pub struct Refined<'a> {
    /// A number, a date, a timestamp or a map.
    pub typed: Datum<'a>,
    /// A string, JSON text or a struct.
    pub plain: Datum<'a>,
}

/// A field of a struct with its value.
#[derive(Clone, Debug, PartialEq)]
pub struct Member<'a> {
    /// The name of the field.
    pub name: Cow<'a, str>,
    /// The aliases or the number that identify the field after a renaming.
    pub origin: Origin<'a>,
    /// The value of the field.
    pub value: Datum<'a>,
}

/// What a schema says about the identity of a field.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Origin<'a> {
    /// No schema has it.
    Undeclared,
    /// It has these aliases.
    Declared(&'a [String]),
    /// It has this number in this Protobuf message.
    Numbered(&'a str, u32),
}

/// A decoded payload.
#[derive(Debug, PartialEq)]
pub struct Typed<'a> {
    /// Its value.
    pub value: Datum<'a>,
    /// Names a part of the payload that the value lacks.
    pub omission: Option<String>,
}

impl<'a> Member<'a> {
    /// A field without aliases.
    #[must_use]
    pub fn declared(name: &'a str, value: Datum<'a>) -> Self {
        Self { name: name.into(), origin: Origin::Declared(&[]), value }
    }
}

impl<'a> Datum<'a> {
    /// A timestamp; `None` outside the years 1 to 9999, which readers cannot show.
    #[must_use]
    pub fn timestamp(micros: i128, has_zone: bool) -> Option<Self> {
        let is_shown = SHOWN_MICROS.contains(&micros);
        is_shown.then_some(Self::Timestamp { micros: micros as i64, has_zone })
    }

    /// The timestamp in the text of RFC 3339, also without its zone or its time.
    #[must_use]
    pub fn parse_time(text: &str) -> Option<Self> {
        // Jackson writes the zone as +0000, and PostgreSQL as +00.
        let with_short_zone = || {
            let (local, zone) = text.split_at_checked(text.rfind(['+', '-'])?)?;
            let (hours, minutes) = zone.split_at_checked(3)?;
            time::parse_timestamp(&format!("{local}{hours}:{minutes:0<2}"))
        };
        let instant = time::parse_timestamp(text).or_else(with_short_zone);

        let midnight = || time::parse_date(text).map(|days| (days * 86_400, 0));
        let (seconds, nanos) =
            instant.or_else(|| time::parse_local_timestamp(text)).or_else(midnight)?;
        Self::timestamp(
            i128::from(seconds) * 1_000_000 + i128::from(nanos / 1000),
            instant.is_some(),
        )
    }

    /// Adds the typed form to a plain value, if it has one.
    pub(crate) fn refine(self, typed: Option<Self>) -> Self {
        match typed {
            Some(typed) => Self::Refined(Box::new(Refined { typed, plain: self })),
            None => self,
        }
    }

    /// The typed form of a [`Refined`] value, and any other value itself.
    #[must_use]
    pub fn typed(&self) -> &Self {
        if let Self::Refined(refined) = self { &refined.typed } else { self }
    }

    /// A number whose declared type is too wide for a column. Beyond 38 digits, it is JSON text.
    pub(crate) fn wide_number(text: Cow<'a, str>, declared_scale: Option<u32>) -> Self {
        let typed = Exact::parse(&text).and_then(|number| number.to_datum(declared_scale));
        Self::Json(text).refine(typed)
    }

    pub(crate) fn date(days: i64) -> Option<Self> {
        SHOWN_DAYS.contains(&days).then_some(Self::Date(days as i32))
    }

    /// A decimal from its two's complement; `None` if it has more than `precision` or 38 digits.
    pub(crate) fn decimal(bytes: &[u8], precision: u32, scale: u32) -> Option<Self> {
        let sign = -i128::from(bytes.first().is_some_and(|byte| *byte >= 0x80));
        let unscaled = bytes
            .iter()
            .try_fold(sign, |sum, byte| sum.checked_mul(256)?.checked_add((*byte).into()))?;
        Self::scaled(unscaled, precision, scale)
    }

    pub(crate) fn scaled(unscaled: i128, precision: u32, scale: u32) -> Option<Self> {
        let fits = (1..=exact::DIGITS_MAX).contains(&precision)
            && scale <= precision
            && unscaled.unsigned_abs() < 10_u128.pow(precision);
        fits.then_some(Self::Decimal { unscaled, precision, scale })
    }

    /// Of equal keys, the last one counts.
    pub(crate) fn map(mut entries: Vec<(Self, Self)>) -> Self {
        if entries.len() > 1 {
            let mut last_index_by_key = BTreeMap::new();
            for (index, (key, _)) in entries.iter().enumerate() {
                last_index_by_key.insert(key.as_key(), index);
            }

            let mut is_kept = vec![false; entries.len()];
            for index in last_index_by_key.into_values() {
                if let Some(kept) = is_kept.get_mut(index) {
                    *kept = true;
                }
            }
            let mut is_kept = is_kept.into_iter();
            entries.retain(|_| is_kept.next() == Some(true));
        }
        Self::Map(entries)
    }

    fn as_key(&self) -> (i128, &str) {
        match self {
            Self::String(text) => (0, text),
            Self::Boolean(flag) => ((*flag).into(), ""),
            Self::Long(number) => ((*number).into(), ""),
            Self::Decimal { unscaled, .. } => (*unscaled, ""),
            _ => (0, ""),
        }
    }

    /// The value of a field of a struct.
    #[must_use]
    pub fn field(&self, name: &str) -> Option<&Self> {
        let Self::Struct(members) = self else { return None };
        members.iter().find(|member| member.name == name).map(|member| &member.value)
    }

    /// Takes the value of a field out of a struct.
    #[must_use]
    pub fn take(&mut self, name: &str) -> Option<Self> {
        let Self::Struct(members) = self else { return None };
        members
            .iter_mut()
            .find(|member| member.name == name)
            .map(|member| std::mem::replace(&mut member.value, Self::Null))
    }
}

/// The memory that the values of a payload can still take.
pub(crate) struct Allowance(usize);

impl Allowance {
    pub fn of_payload() -> Self {
        Self(MEMORY_MAX)
    }

    pub fn of_sample() -> Self {
        Self(SAMPLE_VALUES_MAX * size_of::<Member<'_>>())
    }

    /// Counts a value, without its content.
    #[inline]
    pub fn add_value(&mut self) -> Result<(), Error> {
        self.spend(size_of::<Member<'_>>())
    }

    /// Counts the content of a value, which a column copies.
    #[inline]
    pub fn add_content<'a>(&mut self, value: Datum<'a>) -> Result<Datum<'a>, Error> {
        match &value {
            Datum::String(text) | Datum::Json(text) => self.spend(text.len())?,
            Datum::Binary(bytes) => self.spend(bytes.len())?,
            Datum::Refined(_) => self.spend(size_of::<Refined<'_>>())?,
            _ => {}
        }
        Ok(value)
    }

    #[inline]
    fn spend(&mut self, bytes: usize) -> Result<(), Error> {
        let too_large =
            || Error::limit(format!("the value expands to more than {} MiB", MEMORY_MAX >> 20));
        self.0 = self.0.checked_sub(bytes).ok_or_else(too_large)?;
        Ok(())
    }
}
