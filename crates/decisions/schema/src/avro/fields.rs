//! The fields of an Avro record.

use super::logical::Logical;
use super::typed::meaning;
use super::types::{Id, Kind, Types};
use crate::fields::{Field, FieldKind, TimeForm};

pub(super) fn of(types: &Types, root: Id) -> Vec<Field> {
    let Kind::Record(record) = &types.get(root).kind else { return Vec::new() };

    let fields = record.fields.iter().map(|field| {
        let branches = match &types.get(field.of).kind {
            Kind::Union(branches) => branches.as_slice(),
            _ => std::slice::from_ref(&field.of),
        };
        let mut others = branches.to_vec();
        others.retain(|id| !matches!(types.get(*id).kind, Kind::Null));

        Field {
            name: field.name.clone(),
            kind: if let [only] = *others { kind_of(types, only) } else { FieldKind::Nested },
            is_nullable: others.len() < branches.len(),
            is_optional: field.default.is_some(),
            has_default: field.default.as_ref().is_some_and(|default| !default.is_null()),
        }
    });
    fields.collect()
}

fn kind_of(types: &Types, id: Id) -> FieldKind {
    let avro_type = types.get(id);
    match (&avro_type.kind, avro_type.logical) {
        (_, Some(Logical::Decimal { .. } | Logical::BigDecimal)) => FieldKind::Number,
        (_, Some(Logical::Uuid | Logical::Time { .. })) => FieldKind::Text,
        (_, Some(Logical::Duration)) => FieldKind::Nested,
        (Kind::Int | Kind::Long, logical) => {
            // Debezium names its times in an attribute, which the encoder does not read.
            let form = if logical.is_some() { TimeForm::TextOrNumber } else { TimeForm::Number };
            FieldKind::of_time(meaning(avro_type), form).unwrap_or(FieldKind::Integer)
        }
        (Kind::Boolean, _) => FieldKind::Boolean,
        (Kind::Float | Kind::Double, _) => FieldKind::Number,
        (Kind::String | Kind::Enum(_), _) => FieldKind::Text,
        (Kind::Bytes | Kind::Fixed(_), _) => FieldKind::Bytes,
        (Kind::Null | Kind::Record(_) | Kind::Array(_) | Kind::Map(_) | Kind::Union(_), _) => {
            FieldKind::Nested
        }
    }
}
