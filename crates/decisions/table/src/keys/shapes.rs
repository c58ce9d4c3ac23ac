//! The columns of the primary key over time.
//!
//! The names of its columns are a part of a key, because a topic can have the events of several source tables. A renamed
//! column is therefore hashed under its first name.

use std::collections::BTreeSet;

use chronik_schema::typed::{KeyField, Member};
use serde::{Deserialize, Serialize};

use crate::Columns;

/// The limits of what the properties of a table keep.
const SHAPES_MAX: usize = 32;
const SOURCE_TABLES_MAX: usize = 256;
const SHAPE_BYTES_MAX: usize = 2048;

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct KeyShapes {
    all: Vec<Shape>,
    /// Whether one source table has keys that cannot be compared.
    pub has_changed: bool,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
struct Shape {
    source_tables: BTreeSet<Option<u32>>,
    parts: Vec<KeyPart>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
struct KeyPart {
    name: String,
    first_name: String,
    /// Whether its value is an object, like a plain `numeric` in the JSON of an Avro key.
    is_object: bool,
}

/// What a change event says besides its key.
#[derive(Clone, Copy)]
pub(crate) struct KeyContext<'c> {
    pub source_table: Option<u32>,
    /// Empty for a deletion.
    pub row: &'c [Member<'c>],
    /// The columns before that row is added.
    pub columns: &'c Columns,
}

impl KeyShapes {
    /// The name under which each field is hashed.
    pub fn first_names<'s>(&'s self, fields: &'s [KeyField<'_>]) -> Vec<&'s str> {
        match self.all.iter().find(|shape| shape.has_names(fields)) {
            Some(shape) => shape.parts.iter().map(|part| &*part.first_name).collect(),
            None => fields.iter().map(|field| &*field.name).collect(),
        }
    }

    pub fn learn(&mut self, fields: &[KeyField<'_>], context: KeyContext<'_>) {
        if let Some(known) = self.all.iter_mut().find(|shape| shape.has_names(fields)) {
            if known.source_tables.len() < SOURCE_TABLES_MAX {
                known.source_tables.insert(context.source_table);
            }
            let has_other_type =
                known.parts.iter().zip(fields).any(|(part, field)| {
                    field.value.is_some() && part.is_object != field.is_object
                });
            self.has_changed |= has_other_type;
            return;
        }
        let bytes: usize = fields.iter().map(|field| size_of::<KeyPart>() + field.name.len()).sum();
        if self.all.len() >= SHAPES_MAX || bytes > SHAPE_BYTES_MAX {
            return;
        }

        let earlier =
            self.all.iter().rfind(|shape| shape.source_tables.contains(&context.source_table));
        let renamed = earlier.and_then(|shape| shape.first_names_after_rename(fields, context));
        self.has_changed |= earlier.is_some() && renamed.is_none();

        let first_names =
            renamed.unwrap_or_else(|| fields.iter().map(|field| field.name.to_string()).collect());
        let parts = fields.iter().zip(first_names).map(|(field, first_name)| KeyPart {
            name: field.name.to_string(),
            first_name,
            is_object: field.is_object,
        });
        self.all
            .push(Shape { source_tables: [context.source_table].into(), parts: parts.collect() });
    }
}

impl Shape {
    fn has_names(&self, fields: &[KeyField<'_>]) -> bool {
        self.parts.iter().map(|part| &*part.name).eq(fields.iter().map(|field| &*field.name))
    }

    /// `None` unless the fields are the same columns, with other names or in another order.
    fn first_names_after_rename(
        &self,
        fields: &[KeyField<'_>],
        context: KeyContext<'_>,
    ) -> Option<Vec<String>> {
        let mut gone =
            self.parts.iter().filter(|part| fields.iter().all(|field| field.name != part.name));
        let has_only_left_the_key =
            |part: &KeyPart| context.row.iter().any(|member| member.name == part.name);
        if fields.len() != self.parts.len() || gone.clone().any(has_only_left_the_key) {
            return None;
        }

        let first_name = |field: &KeyField<'_>| {
            let unchanged = self.parts.iter().find(|part| part.name == field.name);
            let renamed = || {
                gone.next().filter(|part| context.columns.can_be_renamed(&part.name, &field.name))
            };
            Some(unchanged.or_else(renamed)?.first_name.clone())
        };
        fields.iter().map(first_name).collect()
    }
}
