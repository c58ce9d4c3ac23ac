//! JSON payloads as typed values: with a JSON Schema, with a schema of Kafka Connect, or without one.

use std::borrow::Cow;
use std::collections::BTreeMap;
use std::fmt;

use base64::{Engine as _, engine::general_purpose::STANDARD};
use serde::Deserialize;
use serde::de::{Deserializer as _, Error as _, MapAccess, SeqAccess, Visitor};
use serde_json::value::RawValue;

use super::exact::DOUBLE_INTEGER_MAX;
use super::meaning::{
    Meaning, refine_decimal_struct, sample_of_variable_decimal, variable_decimal,
};
use super::{Allowance, Datum, Member, Origin, Typed};
use crate::Error;
use crate::decimal::Decimal;
use crate::json;

/// The types that the values of a JSON text should have. A value of another type keeps its own.
#[derive(Debug, Default)]
pub(crate) enum Layout {
    /// Scalars have their type, and others are JSON text.
    #[default]
    Unknown,
    Text,
    Boolean,
    Int,
    Long,
    Double,
    String,
    Base64,
    Logical(Meaning),
    /// Debezium's number without a fixed scale, in a schema of Kafka Connect.
    VariableDecimal,
    /// The same in JSON Schema, with the layout of its object.
    DecimalObject(Box<Layout>),
    /// The properties by name, each with its place in the schema.
    Object(BTreeMap<String, (usize, Layout)>),
    Array(Box<Layout>),
    Map(Box<Layout>),
    /// A map with integers as keys, which Kafka Connect writes as an array of pairs.
    Pairs(Box<Layout>),
}

impl Layout {
    pub fn object(properties: impl Iterator<Item = (String, Self)>) -> Self {
        Self::Object(
            properties.enumerate().map(|(place, (name, layout))| (name, (place, layout))).collect(),
        )
    }

    pub fn sample(&self) -> Datum<'_> {
        match self {
            Self::Unknown => Datum::Null,
            Self::Text => Datum::Json("".into()),
            Self::VariableDecimal => sample_of_variable_decimal(),
            Self::DecimalObject(object) => refine_decimal_struct(object.sample()),
            Self::Pairs(value) => Datum::Json("".into())
                .refine(Some(Datum::Map(vec![(Datum::Long(0), value.sample())]))),
            Self::Boolean => Datum::Boolean(false),
            Self::Int => Datum::Int(0),
            Self::Long => Datum::Long(0),
            Self::Double => Datum::Double(0.0),
            Self::String => Datum::String("".into()),
            Self::Base64 => Datum::Binary(Cow::default()),
            Self::Logical(meaning) => meaning.sample(),
            Self::Object(properties) => {
                let mut ordered: Vec<_> = properties.iter().collect();
                ordered.sort_by_key(|(_, (place, _))| *place);
                Datum::Struct(
                    ordered
                        .into_iter()
                        .map(|(name, (_, layout))| Member::declared(name, layout.sample()))
                        .collect(),
                )
            }
            Self::Array(item) => Datum::List(vec![item.sample()]),
            Self::Map(value) => Datum::Map(vec![(Datum::String("".into()), value.sample())]),
        }
    }

    /// A payload that is an object has fields also if the layout knows none.
    pub fn read<'a>(&self, bytes: &'a [u8]) -> Result<Typed<'a>, Error> {
        let text = str::from_utf8(bytes).map_err(|_| Error::invalid("the value is not UTF-8"))?;
        let text = json::without_bom(text);

        let allowance = &mut Allowance::of_payload();
        let value = match self {
            _ if !text.trim_start().starts_with('{') => {
                let valid = serde_json::from_str::<&RawValue>(text).map_err(not_json)?;
                self.value(valid.get(), allowance)?
            }
            Self::Object(properties) => members(properties, text, allowance)?,
            Self::VariableDecimal => self.value(text.trim(), allowance)?,
            _ => members(&BTreeMap::new(), text, allowance)?,
        };
        Ok(Typed { value, omission: None })
    }

    /// `text` is valid JSON.
    pub(super) fn value<'a>(
        &self,
        text: &'a str,
        allowance: &mut Allowance,
    ) -> Result<Datum<'a>, Error> {
        let typed = self.typed(text, allowance)?;
        allowance.add_content(typed.or_else(|| scalar(text)).unwrap_or(Datum::Json(text.into())))
    }

    /// `None` if the value has another type.
    fn typed<'a>(
        &self,
        text: &'a str,
        allowance: &mut Allowance,
    ) -> Result<Option<Datum<'a>>, Error> {
        let integer = || text.strip_suffix(".0").unwrap_or(text).parse::<i64>().ok();
        let base64 = || STANDARD.decode(&*string(text)?).ok();

        Ok(match (self, text.as_bytes().first()) {
            (_, Some(b'n')) => Some(Datum::Null),
            (Self::Text, _) => Some(Datum::Json(text.into())),
            (Self::Boolean, Some(b't' | b'f')) | (Self::String, Some(b'"')) => scalar(text),
            (Self::Int, _) => integer()
                .map(|number| i32::try_from(number).map_or(Datum::Long(number), Datum::Int)),
            (Self::Long, _) => integer().map(Datum::Long),
            (Self::Double, _) => match scalar(text) {
                Some(Datum::Integer(number)) if number.unsigned_abs() <= DOUBLE_INTEGER_MAX => {
                    Some(Datum::Double(number as f64))
                }
                Some(Datum::String(name)) => non_finite(&name),
                other => other.filter(|number| !matches!(number, Datum::Boolean(_))),
            },
            (Self::Base64, _) => base64().map(|bytes| Datum::Binary(bytes.into())),
            (Self::VariableDecimal, _) => {
                serde_json::from_str(text).ok().and_then(|VariableDecimal { scale, value }| {
                    variable_decimal(&STANDARD.decode(value).ok()?, scale)
                })
            }
            (Self::Logical(meaning @ Meaning::Decimal { precision, scale }), _) => {
                let of_number = || Decimal::parse(text)?.to_bytes(*precision, *scale, None).ok();
                base64().or_else(of_number).and_then(|bytes| meaning.of_bytes(&bytes))
            }
            (Self::Logical(meaning), Some(b'"')) => {
                string(text).and_then(|text| meaning.of_text(&text))
            }
            (Self::Logical(meaning), _) => integer().and_then(|number| meaning.of_integer(number)),
            (Self::Object(properties), Some(b'{')) => Some(members(properties, text, allowance)?),
            (Self::Array(layout), Some(b'[')) => {
                let items = entries(text, allowance)?
                    .into_iter()
                    .map(|(_, item)| layout.typed(item, allowance));
                items.collect::<Result<Option<_>, _>>()?.map(Datum::List)
            }
            (Self::DecimalObject(object), _) => {
                object.typed(text, allowance)?.map(refine_decimal_struct)
            }
            (Self::Pairs(layout), Some(b'[')) => {
                Some(Datum::Json(text.into()).refine(pairs(layout, text, allowance)?))
            }
            (Self::Map(layout), Some(b'{')) => {
                let map_entries = entries(text, allowance)?.into_iter();
                let map_entries = map_entries.map(|(key, value)| {
                    Ok(layout.typed(value, allowance)?.map(|value| (Datum::String(key), value)))
                });
                map_entries.collect::<Result<Option<_>, Error>>()?.map(Datum::map)
            }
            _ => None,
        })
    }
}

#[derive(Deserialize)]
struct VariableDecimal {
    scale: i32,
    value: String,
}

fn members<'a>(
    properties: &BTreeMap<String, (usize, Layout)>,
    text: &'a str,
    allowance: &mut Allowance,
) -> Result<Datum<'a>, Error> {
    let fields = entries(text, allowance)?;
    let mut members = Vec::with_capacity(fields.len());
    for (name, text) in fields {
        let (origin, value) = match properties.get(&*name) {
            Some((_, layout)) => (Origin::Declared(&[]), layout.value(text, allowance)?),
            None => (Origin::Undeclared, Layout::Unknown.value(text, allowance)?),
        };
        members.push(Member { name, origin, value });
    }
    Ok(Datum::Struct(members))
}

/// `None` if a key is no integer, or a value does not have the layout.
fn pairs<'a>(
    layout: &Layout,
    text: &'a str,
    allowance: &mut Allowance,
) -> Result<Option<Datum<'a>>, Error> {
    let mut map = Vec::new();
    for (_, pair) in entries(text, allowance)? {
        let Ok((key, value)) = serde_json::from_str::<(i64, &RawValue)>(pair) else {
            return Ok(None);
        };
        let Some(value) = layout.typed(value.get(), allowance)? else { return Ok(None) };
        map.push((Datum::Long(key), value));
    }
    Ok(Some(Datum::map(map)))
}

/// The doubles that JSON has only as strings.
pub(super) fn non_finite(name: &str) -> Option<Datum<'static>> {
    match name {
        "NaN" => Some(Datum::Double(f64::NAN)),
        "Infinity" => Some(Datum::Double(f64::INFINITY)),
        "-Infinity" => Some(Datum::Double(f64::NEG_INFINITY)),
        _ => None,
    }
}

/// `None` also for a number beyond the range of a double.
fn scalar(text: &str) -> Option<Datum<'_>> {
    match text.as_bytes().first()? {
        b'n' => Some(Datum::Null),
        first @ (b't' | b'f') => Some(Datum::Boolean(*first == b't')),
        b'"' => string(text).map(Datum::String),
        b'{' | b'[' => None,
        _ if !text.bytes().any(|byte| matches!(byte, b'.' | b'e' | b'E')) => Some(
            text.parse().map_or_else(|_| Datum::wide_number(text.into(), Some(0)), Datum::Integer),
        ),
        _ => text.parse().ok().filter(|number: &f64| number.is_finite()).map(Datum::Double),
    }
}

pub(super) fn string(text: &str) -> Option<Cow<'_, str>> {
    let content = text.strip_prefix('"')?.strip_suffix('"')?;
    if content.contains('\\') {
        serde_json::from_str(text).ok().map(Cow::Owned)
    } else {
        Some(content.into())
    }
}

fn not_json(error: serde_json::Error) -> Error {
    Error::invalid(format!("the value is not JSON: {error}"))
}

type Entry<'a> = (Cow<'a, str>, &'a str);

/// The keys and the texts of the values of an object, or the texts of the items of an array.
pub(super) fn entries<'a>(
    text: &'a str,
    allowance: &mut Allowance,
) -> Result<Vec<Entry<'a>>, Error> {
    let mut parser = serde_json::Deserializer::from_str(text);
    let entries = parser.deserialize_any(Entries(allowance)).map_err(not_json)?;
    parser.end().map_err(not_json)?;
    Ok(entries)
}

struct Entries<'m>(&'m mut Allowance);

#[derive(Deserialize)]
struct Key<'a>(#[serde(borrow)] Cow<'a, str>);

impl<'a> Visitor<'a> for Entries<'_> {
    type Value = Vec<Entry<'a>>;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("an object or an array")
    }

    fn visit_map<A: MapAccess<'a>>(self, mut map: A) -> Result<Self::Value, A::Error> {
        let mut entries = Vec::with_capacity(16);
        while let Some((Key(key), value)) = map.next_entry::<_, &RawValue>()? {
            self.0.add_value().map_err(A::Error::custom)?;
            entries.push((key, value.get()));
        }
        Ok(entries)
    }

    fn visit_seq<A: SeqAccess<'a>>(self, mut items: A) -> Result<Self::Value, A::Error> {
        let mut entries = Vec::new();
        while let Some(item) = items.next_element::<&RawValue>()? {
            self.0.add_value().map_err(A::Error::custom)?;
            entries.push((Cow::default(), item.get()));
        }
        Ok(entries)
    }
}
