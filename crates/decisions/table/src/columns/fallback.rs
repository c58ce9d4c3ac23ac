//! Columns whose values a query can miss or misread.

use std::mem::discriminant;

use chronik_schema::typed::Member;

use super::{Column, Columns, Fields, Kind, id};

/// A column whose values a query can miss or misread.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct FallbackColumn {
    pub(crate) id: i32,
    /// Its name, after those of the structs around it.
    pub path: String,
    /// What is wrong with its values.
    pub reason: FallbackReason,
}

/// Why values are not where a query expects them.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum FallbackReason {
    /// They belong to a field whose first column cannot hold them.
    Split {
        /// The path of that column.
        first: String,
        /// Whether release 0.11.0 has split the field, so that a new table can do better.
        is_of_earlier_release: bool,
    },
    /// They are numbers or times in a column without their type.
    Plain,
    /// Their column seems to be renamed in the database, which sends no events for that.
    Renamed {
        /// The column with the other name. Either can be the newer one, because partitions are read in any order.
        other: String,
    },
    /// The primary key has other columns now, so further events do not find the earlier rows.
    KeyChanged,
    /// They are JSON with the fields that have no column.
    OtherFields,
    /// They are payloads of Kafka Connect whose typed columns are null.
    Envelope {
        /// The version of the columns from which files have typed values.
        typed_from: u32,
    },
}

impl Columns {
    /// Looks for a renamed column, after the columns of a schema of Debezium were added.
    /// `last_id` is the highest column ID from before that.
    pub(crate) fn note_renames(&mut self, row: &[Member<'_>], last_id: i32) {
        let firsts = self.fields.all.iter().filter_map(|field| field.columns.first());
        let mut added: Vec<_> = firsts.filter(|column| column.id > last_id).cloned().collect();

        for field in &mut self.fields.all {
            let is_present =
                row.iter().any(|member| field.names.iter().any(|name| *name == member.name));
            let Some(column) = field.columns.first_mut() else { continue };
            let is_newly_dropped = !is_present && !column.was_dropped;
            column.was_dropped = !is_present;

            let is_alike = |new: &Column| discriminant(&new.kind) == discriminant(&column.kind);
            if is_newly_dropped && let Some(place) = added.iter().position(is_alike) {
                column.successor = Some(added.remove(place).name);
            }
        }
    }

    /// Whether two fields can be one column of the database, because they have not existed side by side.
    pub(crate) fn can_be_renamed(&self, old: &str, new: &str) -> bool {
        let column =
            |name: &str| self.fields.all.get(*self.fields.by_name.get(name)?)?.columns.first();
        let precedes =
            |earlier: &Column, later: &Column| earlier.successor.as_ref() == Some(&later.name);
        column(old)
            .zip(column(new))
            .is_none_or(|(old, new)| precedes(old, new) || precedes(new, old))
    }

    /// Notes the columns of JSON text for which `has_only_numbers` holds.
    pub(crate) fn note_plain_numbers(&mut self, has_only_numbers: impl Fn(i32) -> bool) {
        for column in self.fields.all.iter_mut().filter_map(|field| field.columns.first_mut()) {
            column.has_plain_forms |= column.kind == Kind::Json && has_only_numbers(column.id);
        }
    }

    pub(crate) fn fallbacks(&self) -> Vec<FallbackColumn> {
        let mut fallbacks = Vec::new();
        self.fields.find_fallbacks("", &mut fallbacks);

        for old in self.fields.columns() {
            let Some(successor) = &old.successor else { continue };
            let Some(new) = self.fields.columns().find(|new| new.name == *successor) else {
                continue;
            };
            for (column, other) in [(old, new), (new, old)] {
                let reason = FallbackReason::Renamed { other: other.name.clone() };
                fallbacks.push(FallbackColumn { id: column.id, path: column.name.clone(), reason });
            }
        }
        if let Some(other) = self.other() {
            let reason = FallbackReason::OtherFields;
            fallbacks.push(FallbackColumn { id: other.id, path: other.name.clone(), reason });
        }
        if self.key_shapes.has_changed {
            fallbacks.push(FallbackColumn {
                id: id::PARTITION,
                path: "_kafka_key".to_owned(),
                reason: FallbackReason::KeyChanged,
            });
        }

        let schema = self.fields.columns().find(|column| column.name == "schema");
        if let Some((schema, typed_from)) = schema.zip(self.envelope_version) {
            // A row with a schema has an envelope, whatever the type of its payload.
            fallbacks.push(FallbackColumn {
                id: schema.id,
                path: "payload".to_owned(),
                reason: FallbackReason::Envelope { typed_from },
            });
        }
        fallbacks
    }
}

impl Fields {
    fn find_fallbacks(&self, prefix: &str, fallbacks: &mut Vec<FallbackColumn>) {
        let path = |column: &Column| format!("{prefix}{}", column.name);
        for (first, further) in self.all.iter().filter_map(|field| field.columns.split_first()) {
            first.find_fallbacks(&path(first), fallbacks);
            fallbacks.extend(further.iter().map(|column| FallbackColumn {
                id: column.id,
                path: path(column),
                reason: FallbackReason::Split {
                    first: path(first),
                    is_of_earlier_release: !column.is_last_resort,
                },
            }));
        }
    }
}

impl Column {
    fn find_fallbacks(&self, path: &str, fallbacks: &mut Vec<FallbackColumn>) {
        if self.has_plain_forms {
            fallbacks.push(FallbackColumn {
                id: self.id,
                path: path.to_owned(),
                reason: FallbackReason::Plain,
            });
        }
        match &self.kind {
            Kind::Struct(fields) => fields.find_fallbacks(&format!("{path}."), fallbacks),
            other => {
                other.children().into_iter().for_each(|inner| inner.find_fallbacks(path, fallbacks))
            }
        }
    }
}
