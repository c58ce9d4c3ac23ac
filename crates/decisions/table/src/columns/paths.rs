//! The columns that a user means with a path such as `customer.email`.

use super::{Column, Columns, Field, Fields, Kind};

impl Columns {
    /// The primitive columns with the values at a path. Those are the columns for each type of the field, and the items
    /// of a list or map.
    pub(crate) fn leaves_at(&self, path: &str) -> Vec<Column> {
        let names: Vec<&str> = path.split('.').collect();
        let mut leaves = Vec::new();
        self.fields.find_leaves(&names, &mut leaves);

        if let Some((first, rest)) = names.split_first() {
            let of_record = self.without_fields().top();
            for column in of_record.iter().filter(|column| column.name == *first) {
                column.find_leaves(rest, &mut leaves);
            }
        }
        leaves
    }

    /// The IDs of all columns of fields that have text or JSON, nested ones included.
    pub(crate) fn text_ids(&self) -> Vec<i32> {
        let mut ids = Vec::new();
        let mut pending: Vec<&Column> = self.fields.columns().collect();
        while let Some(column) = pending.pop() {
            ids.extend(matches!(column.kind, Kind::String | Kind::Json).then_some(column.id));
            pending.extend(column.kind.children());
        }
        ids
    }
}

impl Fields {
    fn find_leaves(&self, names: &[&str], leaves: &mut Vec<Column>) {
        let Some((first, rest)) = names.split_first() else { return };
        let is_named = |field: &&Field| field.columns.iter().any(|column| column.name == *first);
        for column in self.all.iter().filter(is_named).flat_map(|field| &field.columns) {
            column.find_leaves(rest, leaves);
        }
    }
}

impl Column {
    fn find_leaves(&self, names: &[&str], leaves: &mut Vec<Self>) {
        match &self.kind {
            Kind::Struct(fields) => fields.find_leaves(names, leaves),
            Kind::List(_) | Kind::Map(_) => {
                for inner in self.kind.children() {
                    inner.find_leaves(names, leaves);
                }
            }
            _ if names.is_empty() => leaves.push(self.clone()),
            _ => {}
        }
    }
}
