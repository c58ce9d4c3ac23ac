//! JSON payloads as typed values: with a JSON Schema, with a schema of Kafka Connect, or without one.

use std::borrow::Cow;
use std::collections::BTreeMap;
use std::fmt;

use base64::{Engine as _, engine::general_purpose::STANDARD};
use serde::Deserialize;
use serde::de::{Deserializer as _, Error as _, MapAccess, SeqAccess, Visitor};
use serde_json::value::RawValue;

use super::meaning::{Meaning, VARIABLE_DECIMAL, decimal_text};
use super::{Allowance, Datum, LEVELS_MAX, Member, Origin, Typed};
use crate::Error;
use crate::decimal::Decimal;
use crate::json::{self, Comments, Json};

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
    VariableDecimal,
    /// The properties by name, each with its place in the schema.
    Object(BTreeMap<String, (usize, Layout)>),
    Array(Box<Layout>),
    Map(Box<Layout>),
}

impl Layout {
    pub fn object(properties: impl Iterator<Item = (String, Self)>) -> Self {
        Self::Object(
            properties.enumerate().map(|(place, (name, layout))| (name, (place, layout))).collect(),
        )
    }

    /// The layout of a schema in the JSON converter of Kafka Connect.
    fn of_connect(schema: &Json, levels: usize) -> Self {
        let text = |key| schema.get(key).and_then(Json::as_str);
        let inner = |key| {
            Box::new(
                schema.get(key).map_or(Self::Text, |inner| Self::of_connect(inner, levels + 1)),
            )
        };
        if let Some(meaning) =
            text("name").and_then(|name| Meaning::of_connect(name, schema.get("parameters")))
        {
            return Self::Logical(meaning);
        }
        match text("type").unwrap_or_default() {
            "struct" if text("name") == Some(VARIABLE_DECIMAL) => Self::VariableDecimal,
            "boolean" => Self::Boolean,
            "int8" | "int16" | "int32" => Self::Int,
            "int64" => Self::Long,
            "float" | "double" => Self::Double,
            "string" => Self::String,
            "bytes" => Self::Base64,
            _ if levels >= LEVELS_MAX => Self::Text,
            "array" => Self::Array(inner("items")),
            "map" => Self::Map(inner("values")),
            "struct" => {
                let fields =
                    schema.get("fields").and_then(Json::as_array).unwrap_or_default().iter();
                Self::object(fields.filter_map(|one| {
                    Some((
                        one.get("field")?.as_str()?.to_owned(),
                        Self::of_connect(one, levels + 1),
                    ))
                }))
            }
            _ => Self::Text,
        }
    }

    pub fn sample(&self) -> Datum<'_> {
        match self {
            Self::Unknown => Datum::Null,
            Self::Text | Self::VariableDecimal => Datum::Json("".into()),
            Self::Boolean => Datum::Boolean(false),
            Self::Int => Datum::Int(0),
            Self::Long => Datum::Long(0),
            Self::Double => Datum::Double(0.0),
            Self::String => Datum::String("".into()),
            Self::Base64 => Datum::Binary(Cow::default()),
            Self::Logical(meaning) => meaning.sample(),
            Self::Object(properties) => {
                let mut all: Vec<_> = properties.iter().collect();
                all.sort_by_key(|(_, (place, _))| *place);
                Datum::Struct(
                    all.into_iter()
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
        let text = json::without_bom(
            str::from_utf8(bytes).map_err(|_| Error::invalid("the value is not UTF-8"))?,
        );
        let (allowance, none) = (&mut Allowance::of_payload(), BTreeMap::new());
        let value = match self {
            _ if !text.trim_start().starts_with('{') => self.value(
                serde_json::from_str::<&RawValue>(text).map_err(not_json)?.get(),
                allowance,
            )?,
            Self::Object(properties) => members(properties, text, allowance)?,
            _ => members(&none, text, allowance)?,
        };
        Ok(Typed { value, omission: None })
    }

    /// `text` is valid JSON.
    fn value<'a>(&self, text: &'a str, allowance: &mut Allowance) -> Result<Datum<'a>, Error> {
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
                Some(Datum::Integer(number)) if number.unsigned_abs() <= 1 << 53 => {
                    Some(Datum::Double(number as f64))
                }
                other => other.filter(|number| matches!(number, Datum::Double(_))),
            },
            (Self::Base64, _) => base64().map(|bytes| Datum::Binary(bytes.into())),
            (Self::VariableDecimal, _) => {
                serde_json::from_str(text).ok().and_then(|VariableDecimal { scale, value }| {
                    decimal_text(&STANDARD.decode(value).ok()?, scale.into())
                })
            }
            (Self::Logical(meaning @ Meaning::Decimal { precision, scale }), _) => {
                let of_number =
                    || Decimal::parse(text)?.to_bytes(*precision, (*scale).into(), None).ok();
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
            (Self::Map(layout), Some(b'{')) => {
                let all = entries(text, allowance)?.into_iter();
                let all = all.map(|(key, value)| {
                    Ok(layout.typed(value, allowance)?.map(|value| (Datum::String(key), value)))
                });
                all.collect::<Result<Option<_>, Error>>()?.map(Datum::map)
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
    let all = entries(text, allowance)?;
    let mut members = Vec::with_capacity(all.len());
    for (name, text) in all {
        let (origin, value) = match properties.get(&*name) {
            Some((_, layout)) => (Origin::Declared(&[]), layout.value(text, allowance)?),
            None => (Origin::Undeclared, Layout::Unknown.value(text, allowance)?),
        };
        members.push(Member { name, origin, value });
    }
    Ok(Datum::Struct(members))
}

/// `None` also for a number that neither a long nor a double holds.
fn scalar(text: &str) -> Option<Datum<'_>> {
    match text.as_bytes().first()? {
        b'n' => Some(Datum::Null),
        first @ (b't' | b'f') => Some(Datum::Boolean(*first == b't')),
        b'"' => string(text).map(Datum::String),
        b'{' | b'[' => None,
        _ if !text.bytes().any(|byte| matches!(byte, b'.' | b'e' | b'E')) => {
            text.parse().ok().map(Datum::Integer)
        }
        _ => text.parse().ok().filter(|number: &f64| number.is_finite()).map(Datum::Double),
    }
}

fn string(text: &str) -> Option<Cow<'_, str>> {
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
fn entries<'a>(text: &'a str, allowance: &mut Allowance) -> Result<Vec<Entry<'a>>, Error> {
    let mut parser = serde_json::Deserializer::from_str(text);
    let all = parser.deserialize_any(Entries(allowance));
    all.and_then(|all| parser.end().map(|()| all)).map_err(not_json)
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
        let mut all = Vec::with_capacity(16);
        while let Some((Key(key), value)) = map.next_entry::<_, &RawValue>()? {
            self.0.add_value().map_err(A::Error::custom)?;
            all.push((key, value.get()));
        }
        Ok(all)
    }

    fn visit_seq<A: SeqAccess<'a>>(self, mut items: A) -> Result<Self::Value, A::Error> {
        let mut all = Vec::new();
        while let Some(item) = items.next_element::<&RawValue>()? {
            self.0.add_value().map_err(A::Error::custom)?;
            all.push((Cow::default(), item.get()));
        }
        Ok(all)
    }
}

/// The types of JSON payloads that have no schema in the registry.
#[derive(Debug, Default)]
pub struct JsonLayout(Layout);

impl JsonLayout {
    /// For Debezium's change events, with the text of their schema if they have one.
    #[must_use]
    pub fn of_change_events(schema: Option<&str>) -> Self {
        let without_schema =
            || Layout::object([("after".to_owned(), Layout::Object(BTreeMap::new()))].into_iter());
        let schema = schema.and_then(|text| json::parse(text, Comments::Rejected).ok());
        Self(
            schema
                .map(|schema| Layout::of_connect(&schema, 0))
                .filter(|layout| matches!(layout, Layout::Object(_)))
                .unwrap_or_else(without_schema),
        )
    }

    /// A value with all fields that are known.
    #[must_use]
    pub fn sample(&self) -> Datum<'_> {
        self.0.sample()
    }

    /// Decodes a payload.
    ///
    /// # Errors
    /// If it is not JSON, or beyond the limits.
    pub fn read<'a>(&self, bytes: &'a [u8]) -> Result<Typed<'a>, Error> {
        self.0.read(bytes)
    }
}

/// The schema and the payload of a value from the JSON converter of Kafka Connect. Another value is its own payload.
#[must_use]
pub fn split_envelope(bytes: &[u8]) -> (Option<&str>, &[u8]) {
    let all = str::from_utf8(bytes)
        .ok()
        .and_then(|text| entries(text, &mut Allowance::of_sample()).ok())
        .unwrap_or_default();
    let find = |name: &str| all.iter().find(|(key, _)| key == name).map(|(_, text)| *text);
    find("payload").map_or((None, bytes), |payload| (find("schema"), payload.as_bytes()))
}
