//! The fields of a Protobuf message.

use super::scalar::Scalar;
use super::types::{Id, Kind, Types};
use super::well_known::{Readable, WellKnown};
use crate::fields::{Field, FieldKind, TimeField, TimeForm, TimeUnit};

pub(super) fn of(types: &Types, id: Id) -> Vec<Field> {
    let definition = types.get(id);

    // The name in the schema comes later, so that it wins over an equal name in camel case, as in the encoder.
    let in_json = definition.fields.iter().map(|field| (field.name_in_json(), field));
    let in_schema = definition.fields.iter().map(|field| (field.name.clone(), field));
    let fields = in_json.chain(in_schema).map(|(name, field)| Field {
        name,
        kind: if field.is_repeated() { FieldKind::Nested } else { kind_of(types, field.kind) },
        is_nullable: false,
        is_optional: !definition.required.contains(&field.number),
        has_default: field.default.is_some(),
    });
    fields.collect()
}

fn kind_of(types: &Types, kind: Kind) -> FieldKind {
    let id = match kind {
        Kind::Scalar(scalar) => return kind_of_scalar(scalar),
        Kind::Enum(_) => return FieldKind::Text,
        Kind::Unknown => return FieldKind::Any,
        Kind::Message(id) | Kind::Group(id) => id,
    };

    let definition = types.get(id);
    let time = |unit| FieldKind::Time(TimeField { unit, form: TimeForm::Text });
    match (definition.well_known, definition.fields.first().map(|first| first.kind)) {
        (Some(WellKnown::Wrapper), Some(Kind::Scalar(scalar))) => kind_of_scalar(scalar),
        (Some(WellKnown::Value), _) => FieldKind::Any,
        (Some(WellKnown::Text(readable)), _) => match readable {
            Readable::Timestamp => time(TimeUnit::Timestamp { digits: 9, has_zone: true }),
            Readable::Date => time(TimeUnit::Days),
            Readable::Decimal => FieldKind::Number,
            Readable::Duration | Readable::TimeOfDay => FieldKind::Text,
        },
        _ => FieldKind::Nested,
    }
}

fn kind_of_scalar(scalar: Scalar) -> FieldKind {
    match scalar {
        Scalar::Bool => FieldKind::Boolean,
        Scalar::Double | Scalar::Float => FieldKind::Number,
        Scalar::String => FieldKind::Text,
        Scalar::Bytes => FieldKind::Bytes,
        _ => FieldKind::Integer,
    }
}
