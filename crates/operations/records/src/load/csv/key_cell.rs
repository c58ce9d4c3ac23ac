//! The JSON of a time or of bytes as the source of a key.
//!
//! **Invariant:** a key without a schema has its cell as it is written. A repeated load must replace the earlier
//! records, whatever the schema of the values does with that cell.

use chronik_schema::fields::{Field, FieldKind, TimeField, TimeForm};

use super::{
    cell,
    evidence::Reading,
    number::DecimalMark,
    time::{TimeError, TimeRules},
};

/// What the keys make of a column.
pub(super) enum KeySource {
    /// They have no schema.
    Text,
    /// Their schema has a field with its name.
    Field(Field),
    /// Their schema has no such field, but a key can still be this cell, or have it under another name.
    OtherSchema,
}

impl KeySource {
    /// `key_fields` is `None` for keys without a schema.
    pub fn new(column: &str, key_fields: Option<&[Field]>) -> Self {
        let Some(fields) = key_fields else { return Self::Text };
        let field = fields.iter().find(|field| field.name == column);
        field.cloned().map_or(Self::OtherSchema, Self::Field)
    }

    pub fn field(&self) -> Option<&Field> {
        if let Self::Field(field) = self { Some(field) } else { None }
    }

    /// The JSON of a cell for a key; `None` if that is the JSON for `value_field`.
    pub fn convert(
        &self,
        text: &str,
        value_field: Option<&Field>,
        times: &TimeRules,
    ) -> Result<Option<String>, TimeError> {
        if text.trim().is_empty() || text == cell::DATABASE_NULL {
            return Ok(None);
        }
        if let Some(field) = self.field().filter(|field| is_converted(field)) {
            return cell::declared(text, field, Reading::Text, times);
        }
        let Some(value_field) = value_field.filter(|field| is_converted(field)) else {
            return Ok(None);
        };

        let written = cell::guessed(text, Reading::Number(DecimalMark::Point));
        match (self, value_field.kind) {
            (Self::OtherSchema, FieldKind::Bytes) => Ok(None),
            // The schema of the key would take 20260131 as a number of days.
            (Self::OtherSchema, FieldKind::Time(time)) if !written.starts_with('"') => {
                let raw = times.convert(text.trim(), TimeField { form: TimeForm::Number, ..time });
                Ok(raw.ok().flatten().filter(|raw| *raw == written))
            }
            _ => Ok(Some(written)),
        }
    }
}

fn is_converted(field: &Field) -> bool {
    matches!(field.kind, FieldKind::Time(_) | FieldKind::Bytes)
}
