//! The types that a schema gives to the columns with the names of its fields.

use std::collections::BTreeMap;

use chronik_registry_client::Encoder;
use chronik_schema::{Format, Schema, typed::Datum};
use serde_json::Value;

/// The type of the cells of a column.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Kind {
    Text,
    Number,
    Boolean,
    /// An object or an array.
    Json,
}

#[derive(Clone, Copy, Debug)]
pub(super) struct Field {
    /// `None` for a field of several types.
    pub kind: Option<Kind>,
    /// Whether a value must have it, so that an empty cell is an empty text.
    pub is_required: bool,
}

/// The fields at the top level of a schema.
#[derive(Clone, Debug, Default)]
pub struct SchemaFields(pub(super) BTreeMap<String, Field>);

impl SchemaFields {
    /// The fields of the values of an encoder.
    #[must_use]
    pub fn of(encoder: &Encoder) -> Self {
        let schema = encoder.schema();
        let Datum::Struct(members) = schema.sample(encoder.message()) else {
            return Self::default();
        };
        let required = required_names(schema);
        let fields = members.iter().map(|member| {
            let is_required = required.iter().any(|name| *name == member.name);
            (member.name.to_string(), Field { kind: kind_of(&member.value), is_required })
        });
        Self(fields.collect())
    }
}

fn kind_of(sample: &Datum<'_>) -> Option<Kind> {
    match sample {
        Datum::Null | Datum::Json(_) => None,
        Datum::Boolean(_) => Some(Kind::Boolean),
        Datum::Int(_)
        | Datum::Long(_)
        | Datum::Integer(_)
        | Datum::Float(_)
        | Datum::Double(_)
        | Datum::Decimal { .. } => Some(Kind::Number),
        // A time is text in ISO 8601, or a number.
        Datum::Date(_) | Datum::Timestamp { .. } => None,
        Datum::String(_) | Datum::Binary(_) => Some(Kind::Text),
        Datum::Struct(_) | Datum::List(_) | Datum::Map(_) => Some(Kind::Json),
        Datum::Refined(refined) => kind_of(&refined.plain),
    }
}

fn required_names(schema: &Schema) -> Vec<String> {
    let tree: Value = serde_json::from_str(&schema.canonical()).unwrap_or_default();
    let list = |key: &str| tree.get(key).and_then(Value::as_array).cloned().unwrap_or_default();
    let names = match schema.format() {
        Format::Json => list("required"),
        Format::Protobuf => Vec::new(),
        Format::Avro => {
            let mut fields = list("fields");
            fields.retain(|field| {
                field.get("default").is_none() && !field.get("type").is_some_and(Value::is_array)
            });
            fields.iter().filter_map(|field| field.get("name").cloned()).collect()
        }
    };
    names.iter().filter_map(Value::as_str).map(str::to_owned).collect()
}
