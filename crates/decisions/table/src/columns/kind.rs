//! The type of a column, and the values that it holds.

use chronik_schema::typed::Datum;
use serde::{Deserialize, Serialize};

use super::numbers::Number;
use super::{Column, Fields};

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub(crate) enum Kind {
    Boolean,
    Int,
    Long,
    Float,
    Double,
    Decimal(u32, u32),
    Date,
    Timestamp,
    Timestamptz,
    String,
    Json,
    Binary,
    Struct(Fields),
    List(Box<Column>),
    Map(Box<[Column; 2]>),
}

impl Kind {
    /// The form of a value for a column of this type. Only a column of release 0.11.0 has the type of a plain form.
    #[inline]
    pub fn form_of<'v, 'a>(&self, value: &'v Datum<'a>) -> &'v Datum<'a> {
        match value {
            Datum::Refined(refined) if self.is_plain() => &refined.plain,
            _ => value.typed(),
        }
    }

    pub fn is_plain(&self) -> bool {
        matches!(self, Self::String | Self::Json | Self::Struct(_))
    }

    /// Whether it holds the value exactly, if necessary after a promotion that Iceberg allows in place.
    pub(super) fn holds(&self, value: &Datum<'_>) -> bool {
        match (self, self.form_of(value)) {
            (Self::List(item), Datum::List(items)) => {
                items.iter().all(|value| item.kind.holds(value))
            }
            (Self::Map(parts), Datum::Map(entries)) => {
                let [key, value] = &**parts;
                entries.iter().all(|entry| key.kind.holds(&entry.0) && value.kind.holds(&entry.1))
            }
            (_, Datum::Null)
            | (Self::Boolean, Datum::Boolean(_))
            | (Self::Date, Datum::Date(_))
            | (Self::Timestamp, Datum::Timestamp { has_zone: false, .. })
            | (Self::Timestamptz, Datum::Timestamp { has_zone: true, .. })
            | (Self::String, Datum::String(_))
            | (Self::Json, Datum::Json(_))
            | (Self::Binary, Datum::Binary(_))
            | (Self::Struct(_), Datum::Struct(_)) => true,
            (_, other) => Number::of(other).is_some_and(|number| number.cell(self).is_some()),
        }
    }

    /// The columns directly inside a struct, a list or a map.
    pub(super) fn children(&self) -> Vec<&Column> {
        match self {
            Self::Struct(fields) => fields.all.iter().flat_map(|field| &field.columns).collect(),
            Self::List(item) => vec![item],
            Self::Map(parts) => parts.iter().collect(),
            _ => Vec::new(),
        }
    }

    /// Parquet has no empty structs.
    pub(super) fn has_leaves(&self) -> bool {
        match self {
            Self::Struct(fields) => fields.columns().next().is_some(),
            Self::List(item) => item.kind.has_leaves(),
            Self::Map(parts) => parts.iter().all(|part| part.kind.has_leaves()),
            _ => true,
        }
    }

    /// The end of the name of a further column.
    pub(super) fn suffix(&self) -> String {
        match self {
            Self::Json => "json".to_owned(),
            Self::Decimal(_, scale) => format!("decimal_{scale}"),
            Self::Struct(_) => "struct".to_owned(),
            Self::List(item) => format!("list_{}", item.kind.suffix()),
            Self::Map(parts) => {
                format!("map_{}", parts.last().map(|value| value.kind.suffix()).unwrap_or_default())
            }
            _ => self.text(),
        }
    }

    /// Iceberg's name of a primitive type, or a description of another one.
    pub fn text(&self) -> String {
        let name = match self {
            Self::Boolean => "boolean",
            Self::Int => "int",
            Self::Long => "long",
            Self::Float => "float",
            Self::Double => "double",
            Self::Date => "date",
            Self::Timestamp => "timestamp",
            Self::Timestamptz => "timestamptz",
            Self::String | Self::Json => "string",
            Self::Binary => "binary",
            Self::Decimal(precision, scale) => return format!("decimal({precision}, {scale})"),
            Self::Struct(fields) => {
                let fields: Vec<_> = fields
                    .columns()
                    .map(|column| format!("{}: {}", column.name, column.kind.text()))
                    .collect();
                return format!("struct<{}>", fields.join(", "));
            }
            Self::List(item) => return format!("list<{}>", item.kind.text()),
            Self::Map(parts) => {
                return format!(
                    "map<{}>",
                    parts.each_ref().map(|part| part.kind.text()).join(", ")
                );
            }
        };
        name.to_owned()
    }
}
