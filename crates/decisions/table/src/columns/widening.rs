//! Changes between numeric types that Iceberg does not allow in place.
//!
//! The column gets a new ID under its old name. One commit publishes that together with rewritten files, so no query
//! sees a part of its numbers.

use std::collections::BTreeMap;

use chronik_schema::typed::Datum;

use super::numbers::{Extent, Number};
use super::{Column, Columns, Counters, Fields, Kind};
use crate::parquet_file::Stored;

/// The widened columns, by their former IDs.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Widening(BTreeMap<i32, Column>);

/// Numbers in a file that the new type of their column does not hold.
#[derive(Clone, Copy, Debug)]
pub struct Misfit {
    pub(crate) old_id: i32,
    pub(crate) extent: Extent,
}

impl Widening {
    /// `new` must have grown from `old`, so each column is at its old place.
    #[must_use]
    pub fn between(old: &Columns, new: &Columns) -> Self {
        let mut widening = Self::default();
        widening.compare_fields(&old.fields, &new.fields);
        widening
    }

    /// Whether all files can stay.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Whether this file must be rewritten. That depends only on its schema, so files that could be merged still can.
    #[must_use]
    pub fn affects(&self, file: &Stored) -> bool {
        self.0.keys().any(|id| file.has_column(*id))
    }

    pub(crate) fn replacement(&self, old_id: i32) -> Option<&Column> {
        self.0.get(&old_id)
    }

    fn compare_fields(&mut self, old: &Fields, new: &Fields) {
        for (old, new) in old.all.iter().zip(&new.all) {
            for (old, new) in old.columns.iter().zip(&new.columns) {
                self.compare(old, new);
            }
        }
    }

    fn compare(&mut self, old: &Column, new: &Column) {
        if old.id != new.id {
            self.0.insert(old.id, new.clone());
        }
        match (&old.kind, &new.kind) {
            (Kind::Struct(old), Kind::Struct(new)) => self.compare_fields(old, new),
            (old, new) => {
                for (old, new) in old.children().into_iter().zip(new.children()) {
                    self.compare(old, new);
                }
            }
        }
    }
}

impl Columns {
    /// Remembers these numbers, so that the next attempt selects another type.
    pub fn learn(&mut self, misfit: Misfit) {
        self.fields.learn_extent(misfit);
    }
}

impl Fields {
    fn learn_extent(&mut self, misfit: Misfit) {
        for column in self.all.iter_mut().flat_map(|field| &mut field.columns) {
            let innermost = column.innermost();
            if innermost.id == misfit.old_id {
                innermost.extent.join(misfit.extent);
            } else if let Kind::Struct(fields) = &mut innermost.kind {
                fields.learn_extent(misfit);
            }
        }
    }
}

impl Column {
    /// Becomes a new column that also holds these numbers. Returns false, and changes nothing, if there is none.
    pub(super) fn widen_for(&mut self, value: &Datum<'_>, counters: &mut Counters) -> bool {
        // The partition spec refers to the ID.
        if self.partition.is_some() || !self.change_type_for(value) {
            return false;
        }
        self.renumber(counters);
        counters.version += 1;
        true
    }

    /// Widens the type for these numbers but keeps the ID, which is enough for a column without values.
    pub(super) fn change_type_for(&mut self, value: &Datum<'_>) -> bool {
        let mut numbers = Vec::new();
        if !self.kind.collect_numbers(value, &mut numbers) {
            return false;
        }

        let leaf = self.innermost();
        let mut extent = leaf.extent;
        numbers.iter().filter_map(|value| Number::of(value)).for_each(|number| extent.add(number));
        let misfit = numbers.into_iter().find(|value| !leaf.kind.holds(value));
        let Some(kind) = misfit.and_then(|misfit| extent.kind(&leaf.kind, misfit)) else {
            return false;
        };

        leaf.kind = kind;
        leaf.extent = extent;
        true
    }

    /// The column itself, or the items or values inside its lists and maps.
    fn innermost(&mut self) -> &mut Self {
        match self.kind {
            Kind::List(ref mut item) => item.innermost(),
            Kind::Map(ref mut parts) => {
                let [_, value] = &mut **parts;
                value.innermost()
            }
            _ => self,
        }
    }

    /// Iceberg cannot replace the item of a list, so the whole list becomes a new column.
    fn renumber(&mut self, counters: &mut Counters) {
        counters.last_id += 1;
        counters.retired_ids += 1;
        self.id = counters.last_id;
        match &mut self.kind {
            Kind::List(item) => item.renumber(counters),
            Kind::Map(parts) => parts.iter_mut().for_each(|part| part.renumber(counters)),
            _ => {}
        }
    }
}

impl Kind {
    /// Returns whether the value differs from this type only in the type of its numbers.
    fn collect_numbers<'v, 'a>(
        &self,
        value: &'v Datum<'a>,
        numbers: &mut Vec<&'v Datum<'a>>,
    ) -> bool {
        match (self, value.typed()) {
            (_, Datum::Null) => true,
            (Self::List(item), Datum::List(items)) => {
                items.iter().all(|value| item.kind.collect_numbers(value, numbers))
            }
            (Self::Map(parts), Datum::Map(entries)) => {
                let [key, value] = &**parts;
                entries.iter().all(|entry| {
                    key.kind.holds(&entry.0) && value.kind.collect_numbers(&entry.1, numbers)
                })
            }
            (Self::Int | Self::Long | Self::Float | Self::Double | Self::Decimal(..), typed) => {
                numbers.push(typed);
                Number::of(typed).is_some()
            }
            _ => false,
        }
    }
}
