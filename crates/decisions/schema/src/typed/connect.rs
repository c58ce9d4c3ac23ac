//! JSON without a schema in the registry: plain, or in the envelope of Kafka Connect, which has its own schema.

use std::borrow::Cow;
use std::collections::BTreeMap;

use super::exact::Exact;
use super::json::{Layout, entries, string};
use super::meaning::{Meaning, VARIABLE_DECIMAL};
use super::{Allowance, Datum, LEVELS_MAX, Typed};
use crate::Error;
use crate::json::{self, Comments, Json};

const MICROS_PER_DAY: i64 = 86_400_000_000;

/// The types of such JSON. The default is that of JSON without any schema.
#[derive(Debug, Default)]
pub struct JsonLayout(Layout);

/// A field of a key.
#[derive(Debug, PartialEq, Eq)]
pub struct KeyField<'a> {
    /// Its name; empty if the key is no object.
    pub name: Cow<'a, str>,
    /// A text that is the same for equal values of different types; `None` for null.
    pub value: Option<Cow<'a, str>>,
    /// Whether the value is an object without a known meaning.
    pub is_object: bool,
}

impl JsonLayout {
    /// The layout for the text of the `schema` of an envelope; `None` if that is no schema of Kafka Connect.
    #[must_use]
    pub fn of_connect(schema: &str) -> Option<Self> {
        let schema = json::parse(schema, Comments::Rejected).ok()?;
        match Layout::of_connect(&schema, 0) {
            Layout::Text => None,
            layout => Some(Self(layout)),
        }
    }

    /// The layout of Debezium's change events without a schema.
    #[must_use]
    pub fn of_change_events() -> Self {
        let objects =
            ["after", "source"].map(|name| (name.to_owned(), Layout::Object(BTreeMap::new())));
        Self(Layout::object(objects.into_iter()))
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

    /// The fields of a key, in their order; `None` if it is not JSON.
    #[must_use]
    pub fn key_fields<'a>(&self, key: &'a [u8]) -> Option<Vec<KeyField<'a>>> {
        let text = str::from_utf8(key).ok()?.trim();
        if !text.starts_with('{') || matches!(self.0, Layout::VariableDecimal) {
            serde_json::from_str::<serde::de::IgnoredAny>(text).ok()?;
            return Some(vec![KeyField {
                name: Cow::default(),
                value: self.0.comparable(text),
                is_object: false,
            }]);
        }

        let field = |(name, text): (Cow<'a, str>, &'a str)| {
            let declared = match &self.0 {
                Layout::Object(properties) => properties.get(&*name),
                _ => None,
            };
            let layout = declared.map_or(&Layout::Unknown, |(_, layout)| layout);
            let is_object = text.starts_with('{') && !matches!(layout, Layout::VariableDecimal);
            KeyField { name, value: layout.comparable(text), is_object }
        };
        Some(entries(text, &mut Allowance::of_sample()).ok()?.into_iter().map(field).collect())
    }
}

impl Layout {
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
            "map" if matches!(*inner("keys"), Self::Int | Self::Long) => {
                Self::Pairs(inner("values"))
            }
            "map" => Self::Map(inner("values")),
            "struct" => {
                let fields =
                    schema.get("fields").and_then(Json::as_array).unwrap_or_default().iter();
                Self::object(fields.filter_map(|field| {
                    let name = field.get("field")?.as_str()?.to_owned();
                    Some((name, Self::of_connect(field, levels + 1)))
                }))
            }
            _ => Self::Text,
        }
    }

    /// A text that is the same for equal values of different types; `None` for null. The number 7
    /// equals the string "7", because Protobuf's JSON has quotes around a long.
    fn comparable<'a>(&self, text: &'a str) -> Option<Cow<'a, str>> {
        let is_logical = matches!(self, Self::Logical(_) | Self::VariableDecimal);
        let logical =
            if is_logical { self.value(text, &mut Allowance::of_payload()).ok() } else { None };
        let number = match logical.as_ref().map(Datum::typed) {
            Some(Datum::Decimal { unscaled, scale, .. }) => Some(Exact::new(*unscaled, *scale)),
            Some(Datum::Date(days)) => {
                Some(Exact::new((i64::from(*days) * MICROS_PER_DAY).into(), 0))
            }
            // Keys can differ in nanoseconds, which a typed timestamp lacks.
            Some(Datum::Timestamp { .. }) => self.micros(text),
            _ if text == "null" => return None,
            _ if text.bytes().all(|byte| byte.is_ascii_digit()) => return Some(text.into()),
            _ => Exact::parse(text),
        };

        Some(match number {
            Some(number) => number.to_string().into(),
            None => string(text).unwrap_or(text.into()),
        })
    }

    /// The microseconds of a timestamp that is a number, with their fraction.
    fn micros(&self, text: &str) -> Option<Exact> {
        let Self::Logical(Meaning::Timestamp { digits, .. }) = self else { return None };
        Some(Exact::new(i128::from(text.parse::<i64>().ok()?) * 1_000_000, *digits))
    }
}

/// The schema and the payload of a value from the JSON converter of Kafka Connect. Another value is its own payload.
#[must_use]
pub fn split_envelope(bytes: &[u8]) -> (Option<&str>, &[u8]) {
    let members = str::from_utf8(bytes)
        .ok()
        .and_then(|text| entries(text, &mut Allowance::of_sample()).ok())
        .unwrap_or_default();
    let find = |name: &str| members.iter().find(|(key, _)| key == name).map(|(_, text)| *text);
    match find("payload") {
        Some(payload) => (find("schema"), payload.as_bytes()),
        None => (None, bytes),
    }
}
