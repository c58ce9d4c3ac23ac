//! The columns of a table, and the fields of records that they hold.
//!
//! **Invariants**
//! - A column keeps its name. Its type changes only to one that holds all its values exactly.
//! - A change that Iceberg does not allow in place gives the column a new ID, and needs a [`Widening`] of the files.
//! - A value goes to the first column of its field that holds it, or can be changed so that it does.
//! - The names in a struct are unique and in lower case.

mod fallback;
mod kind;
pub(crate) mod numbers;
mod other;
mod partition_source;
mod paths;
mod widening;

use std::collections::BTreeMap;

use chronik_schema::typed::{Datum, Member, Origin};
use serde::{Deserialize, Serialize};

pub use self::fallback::{FallbackColumn, FallbackReason};
pub(crate) use self::kind::Kind;
use self::numbers::{Extent, Number};
pub(crate) use self::other::Allowance;
pub use self::widening::{Misfit, Widening};
use crate::keys::KeyShapes;

/// The limit of all columns for values, nested ones included.
const COLUMNS_MAX: i32 = 1_000;
/// The limit of the fields of a struct to which a field without a schema is added.
const UNDECLARED_MAX: usize = 200;
/// The name of a column is cut to this length.
const COLUMN_NAME_CHARACTERS_MAX: usize = 128;
/// A field with a longer name gets no column.
const FIELD_NAME_BYTES_MAX: usize = 1024;
/// The names that a field is known by.
const ALIASES_MAX: usize = 16;
/// The column with the position of a change event in its database.
const SOURCE: &str = "_kafka_source";
/// Names of Iceberg, the partition fields, and pyarrow.
const RESERVED: [&str; 17] = [
    "_file",
    "_pos",
    "_deleted",
    "_spec_id",
    "_partition",
    "_row_id",
    "_last_updated_sequence_number",
    "_change_type",
    "_change_ordinal",
    "_commit_snapshot_id",
    "_kafka_day",
    "_kafka_hour",
    SOURCE,
    "__filename",
    "__fragment_index",
    "__batch_index",
    "__last_in_fragment",
];

/// The IDs of the columns that each table has.
pub(crate) mod id {
    pub const PARTITION: i32 = 1;
    pub const OFFSET: i32 = 2;
    pub const TIMESTAMP: i32 = 3;
    pub const KEY: i32 = 4;
    pub const KEY_JSON: i32 = 5;
    pub const HEADERS: i32 = 6;
    pub const VALUE: i32 = 7;
    pub const ERROR: i32 = 8;
    pub const HEADER: i32 = 9;
    pub const HEADER_KEY: i32 = 10;
    pub const HEADER_VALUE: i32 = 11;
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Column {
    pub id: i32,
    pub name: String,
    pub kind: Kind,
    #[serde(default, skip_serializing_if = "is_default")]
    pub extent: Extent,
    /// Whether it has received the plain form of a value that also has a typed one.
    #[serde(default, skip_serializing_if = "is_default")]
    pub has_plain_forms: bool,
    /// Whether it was added because no earlier column of its field could be widened. Release 0.11.0 did not try that.
    #[serde(default, skip_serializing_if = "is_default")]
    is_last_resort: bool,
    /// Whether the last schema of Debezium has lacked its field.
    #[serde(default, skip_serializing_if = "is_default")]
    was_dropped: bool,
    /// The column of the same type that such a schema has added instead.
    #[serde(default, skip_serializing_if = "is_default")]
    successor: Option<String>,
    /// The name of the transform, if the table is partitioned by this column.
    #[serde(default, skip_serializing_if = "is_default")]
    pub partition: Option<String>,
}

impl Column {
    pub fn new(id: i32, name: &str, kind: Kind) -> Self {
        Self {
            id,
            name: name.to_owned(),
            kind,
            extent: Extent::default(),
            has_plain_forms: false,
            is_last_resort: false,
            was_dropped: false,
            successor: None,
            partition: None,
        }
    }
}

fn is_default<T: Default + PartialEq>(value: &T) -> bool {
    *value == T::default()
}

/// A field of records, with a column for each of its types.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
struct Field {
    /// The newest first.
    names: Vec<String>,
    /// Its Protobuf message and number.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    number: Option<(String, u32)>,
    columns: Vec<Column>,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(from = "Vec<Field>", into = "Vec<Field>")]
pub(crate) struct Fields {
    all: Vec<Field>,
    /// The last field with each name.
    by_name: BTreeMap<String, usize>,
    /// The field without a name, whose column has the fields that have no own one.
    other: Option<usize>,
}

/// The counters of the columns of a table.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Counters {
    pub last_id: i32,
    /// Increases with each change of a column.
    pub version: u32,
    /// The columns that were added for a further type of a field.
    conflicts: u32,
    /// The IDs that widened columns have given up.
    #[serde(default, skip_serializing_if = "is_default")]
    pub retired_ids: i32,
}

/// The columns of a table.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Columns {
    pub(crate) fields: Fields,
    #[serde(flatten)]
    pub(crate) counters: Counters,
    /// The ID of the column [`SOURCE`].
    #[serde(default, skip_serializing_if = "is_default")]
    pub(crate) source_id: Option<i32>,

    #[serde(default, skip_serializing_if = "is_default")]
    pub(crate) key_shapes: KeyShapes,
    /// The first version with typed columns for the envelope of Kafka Connect.
    #[serde(default, skip_serializing_if = "is_default")]
    envelope_version: Option<u32>,
}

impl Default for Columns {
    fn default() -> Self {
        Self {
            fields: Fields::default(),
            counters: Counters {
                last_id: id::HEADER_VALUE,
                version: 0,
                conflicts: 0,
                retired_ids: 0,
            },
            source_id: None,
            key_shapes: KeyShapes::default(),
            envelope_version: None,
        }
    }
}

impl Columns {
    /// The columns at the top level: those of the value, then those of the record.
    pub(crate) fn top(&self) -> Vec<Column> {
        let column = Column::new;
        let parts = [
            column(id::HEADER_KEY, "key", Kind::String),
            column(id::HEADER_VALUE, "value", Kind::Binary),
        ];
        let parts =
            parts.map(|part| Field { names: Vec::new(), number: None, columns: vec![part] });
        let header = column(id::HEADER, "element", Kind::Struct(parts.to_vec().into()));

        let of_record = [
            column(id::PARTITION, "_kafka_partition", Kind::Int),
            column(id::OFFSET, "_kafka_offset", Kind::Long),
            column(id::TIMESTAMP, "_kafka_timestamp", Kind::Timestamptz),
            column(id::KEY, "_kafka_key", Kind::Binary),
            column(id::KEY_JSON, "_kafka_key_json", Kind::Json),
            column(id::HEADERS, "_kafka_headers", Kind::List(Box::new(header))),
            column(id::VALUE, "_kafka_value", Kind::Binary),
            column(id::ERROR, "_kafka_error", Kind::String),
        ];
        let source = self.source_id.map(|id| column(id, SOURCE, Kind::String));
        self.fields.columns().cloned().chain(of_record).chain(source).collect()
    }

    /// Adds the column [`SOURCE`], unless release 0.11.0 has given its name to a field.
    pub(crate) fn add_source(&mut self) {
        if self.top().iter().all(|column| column.name != SOURCE) {
            self.counters.last_id += 1;
            self.counters.version += 1;
            self.source_id = Some(self.counters.last_id);
        }
    }

    /// The columns of a file that has only keys.
    pub(crate) fn without_fields(&self) -> Self {
        Self { source_id: self.source_id, ..Self::default() }
    }

    /// Notes that further rows have typed columns for the envelope of Kafka Connect.
    pub(crate) fn begin_envelopes(&mut self) {
        if self.envelope_version.is_none() {
            self.counters.version += 1;
            self.envelope_version = Some(self.counters.version);
        }
    }

    /// The name and the type of each column at the top level.
    #[must_use]
    pub fn describe(&self) -> Vec<(String, String)> {
        self.top().into_iter().map(|column| (column.name, column.kind.text())).collect()
    }
}

impl From<Vec<Field>> for Fields {
    fn from(all: Vec<Field>) -> Self {
        let names = all
            .iter()
            .enumerate()
            .flat_map(|(index, field)| field.names.iter().map(move |name| (name.clone(), index)));
        let other = all.iter().position(|field| field.names.is_empty());
        Self { by_name: names.collect(), other, all }
    }
}

impl From<Fields> for Vec<Field> {
    fn from(fields: Fields) -> Self {
        fields.all
    }
}

impl Fields {
    /// The columns that a file can have.
    pub fn columns(&self) -> impl Iterator<Item = &Column> {
        self.all.iter().flat_map(|field| &field.columns).filter(|column| column.kind.has_leaves())
    }

    /// The column for a value, which is added or widened if necessary; `None` at a limit. `next` is the probable field.
    pub fn column_for(
        &mut self,
        member: &Member<'_>,
        next: &mut usize,
        counters: &mut Counters,
    ) -> Option<&mut Column> {
        let index = self.find(member, *next).or_else(|| self.add(member, counters))?;
        *next = index + 1;
        self.learn(index, member);

        let columns = &mut self.all.get_mut(index)?.columns;
        // A split of release 0.11.0 stays as it is, because queries can rely on it.
        let held = columns
            .iter()
            .position(|column| !column.is_last_resort && column.kind.holds(&member.value));
        let takes = |column: &mut Column| {
            column.kind.holds(&member.value) || column.widen_for(&member.value, counters)
        };
        let place = match held.or_else(|| columns.iter_mut().position(takes)) {
            Some(place) => place,
            None => self.add_column(index, member, counters)?,
        };
        self.all.get_mut(index)?.columns.get_mut(place)
    }

    /// Frees the former name of a field if a struct has it beside a newer one: it is then that of another field.
    pub fn free_reused_names(&mut self, members: &[Member<'_>]) {
        // Usually, no field has several names.
        if self.by_name.len() + usize::from(self.other.is_some()) <= self.all.len() {
            return;
        }

        for field in self.all.iter_mut().filter(|field| field.names.len() > 1) {
            let mut has_newer_name = false;
            field.names.retain(|name| {
                let is_present = members.iter().any(|member| member.name == *name);
                let is_reused = is_present && has_newer_name;
                has_newer_name |= is_present;
                if is_reused {
                    self.by_name.remove(name);
                }
                !is_reused
            });
        }
    }

    /// The index of the field of a member. `probable` is tried first, because most records have their fields in one order.
    fn find(&self, member: &Member<'_>, probable: usize) -> Option<usize> {
        let named = |name: &str| self.by_name.get(name).copied();
        let has_newest_name = |field: &Field| {
            field.number.is_none() && field.names.first().is_some_and(|name| *name == member.name)
        };

        match member.origin {
            Origin::Numbered(message, number) => {
                self.find_numbered(message, number, &member.name, probable)
            }
            _ if self.all.get(probable).is_some_and(has_newest_name) => Some(probable),
            Origin::Declared(aliases) => {
                named(&member.name).or_else(|| aliases.iter().find_map(|alias| named(alias)))
            }
            Origin::Undeclared => named(&member.name),
        }
    }

    /// Finds a field of Protobuf by its message and number, or else by its name.
    fn find_numbered(
        &self,
        message: &str,
        number: u32,
        name: &str,
        probable: usize,
    ) -> Option<usize> {
        let has_number = |field: &Field| {
            field.number.as_ref().is_some_and(|(known_message, known_number)| {
                *known_number == number && known_message == message
            })
        };
        if self.all.get(probable).is_some_and(has_number) {
            return Some(probable);
        }
        if let Some(index) = self.all.iter().position(has_number) {
            return Some(index);
        }

        // Within one message, another number means another field, even if it has the same name.
        let index = *self.by_name.get(name)?;
        match &self.all.get(index)?.number {
            Some((known_message, _)) if known_message == message => None,
            _ => Some(index),
        }
    }

    /// Remembers the number of a field, and all its names. Earlier and later schemas have only one of them.
    fn learn(&mut self, index: usize, member: &Member<'_>) {
        let Some(field) = self.all.get_mut(index) else { return };
        match member.origin {
            Origin::Numbered(message, number) if field.number.is_none() => {
                field.number = Some((message.to_owned(), number))
            }
            Origin::Declared(aliases @ [_, ..]) => {
                let is_new = !self.by_name.contains_key(&*member.name);
                for name in aliases.iter().map(String::as_str).chain([&*member.name]) {
                    if field.names.len() < ALIASES_MAX
                        && name.len() <= FIELD_NAME_BYTES_MAX
                        && !self.by_name.contains_key(name)
                    {
                        field.names.push(name.to_owned());
                        self.by_name.insert(name.to_owned(), index);
                    }
                }

                // The name is also the newest if the field was renamed back to it.
                let is_newest =
                    is_new || field.names.first().is_some_and(|first| aliases.contains(first));
                if is_newest
                    && let Some(place) = field.names.iter().position(|name| *name == member.name)
                {
                    let newest = field.names.remove(place);
                    field.names.insert(0, newest);
                }
            }
            _ => {}
        }
    }

    /// Adds a field without columns. Returns its index; `None` at a limit, or for a value without a type.
    fn add(&mut self, member: &Member<'_>, counters: &Counters) -> Option<usize> {
        let is_full = member.origin == Origin::Undeclared
            && self.all.len() - usize::from(self.other.is_some()) >= UNDECLARED_MAX;
        if is_full || member.name.len() > FIELD_NAME_BYTES_MAX || !counters.has_room(&member.value)
        {
            return None;
        }

        self.by_name.insert(member.name.to_string(), self.all.len());
        self.all.push(Field {
            names: vec![member.name.to_string()],
            number: None,
            columns: Vec::new(),
        });
        Some(self.all.len() - 1)
    }

    /// Adds a column for a value to the field with this index. Returns its place among the columns of the field.
    fn add_column(
        &mut self,
        index: usize,
        member: &Member<'_>,
        counters: &mut Counters,
    ) -> Option<usize> {
        if !counters.has_room(&member.value) {
            return None;
        }

        let mut column = counters.new_column("", &member.value);
        // No column holds a list whose items have several types.
        let is_mixed = !column.kind.holds(&member.value) && !column.change_type_for(&member.value);
        let field = self.all.get(index)?;
        if is_mixed {
            // The IDs of the discarded column are free again.
            counters.last_id = column.id - 1;
            return None;
        }

        let wanted = match field.columns.first() {
            Some(first) => format!("{}__{}", first.name, column.kind.suffix()),
            None => column_name(&member.name),
        };
        column.name = self.free_name(&wanted)?;

        counters.version += 1;
        let columns = &mut self.all.get_mut(index)?.columns;
        column.is_last_resort = !columns.is_empty();
        counters.conflicts += u32::from(!columns.is_empty());
        columns.push(column);
        Some(columns.len() - 1)
    }

    /// The first of `wanted`, `wanted_2`, `wanted_3` and so on that is neither reserved nor in use.
    fn free_name(&self, wanted: &str) -> Option<String> {
        let record_columns = Columns::default().top();
        let is_taken = |name: &str| {
            let mut columns =
                self.all.iter().flat_map(|field| &field.columns).chain(&record_columns);
            RESERVED.contains(&name) || columns.any(|column| column.name == name)
        };

        let numbered = (2..=COLUMNS_MAX + 2).map(|number| format!("{wanted}_{number}"));
        std::iter::once(wanted.to_owned()).chain(numbered).find(|name| !is_taken(name))
    }
}

/// A name that all readers accept. A dot would collide with the path of a nested column.
fn column_name(field: &str) -> String {
    let plain = |character: char| if character.is_alphanumeric() { character } else { '_' };
    let name: String =
        field.to_lowercase().chars().take(COLUMN_NAME_CHARACTERS_MAX).map(plain).collect();
    if name.is_empty() { "_".to_owned() } else { name }
}

/// The item that stands for the type of a list.
fn typical<'v, 'a: 'v>(items: impl Iterator<Item = &'v Datum<'a>>) -> Option<&'v Datum<'a>> {
    items.into_iter().find(|item| columns_for(item).is_some())
}

/// The number of columns of a value, without those of structs; `None` if it has no type.
fn columns_for(value: &Datum<'_>) -> Option<i32> {
    match value.typed() {
        Datum::Null => None,
        Datum::List(items) => items.iter().find_map(columns_for).map(|count| count + 1),
        Datum::Map(entries) => {
            entries.iter().find_map(|(_, value)| columns_for(value)).map(|count| count + 2)
        }
        _ => Some(1),
    }
}

impl Counters {
    fn has_room(&self, value: &Datum<'_>) -> bool {
        columns_for(value)
            .is_some_and(|count| self.in_use() - id::HEADER_VALUE + count <= COLUMNS_MAX)
    }

    /// The number of columns, nested ones included.
    pub fn in_use(&self) -> i32 {
        self.last_id - self.retired_ids
    }

    fn new_column(&mut self, name: &str, value: &Datum<'_>) -> Column {
        self.last_id += 1;
        let id = self.last_id;
        let kind = match value.typed() {
            Datum::Boolean(_) => Kind::Boolean,
            Datum::Int(_) => Kind::Int,
            Datum::Integer(number) if Number::Integer(*number).to_double().is_some() => {
                Kind::Double
            }
            Datum::Long(_) | Datum::Integer(_) => Kind::Long,
            Datum::Float(_) => Kind::Float,
            Datum::Double(_) => Kind::Double,
            Datum::Decimal { precision, scale, .. } => Kind::Decimal(*precision, *scale),
            Datum::Date(_) => Kind::Date,
            Datum::Timestamp { has_zone: true, .. } => Kind::Timestamptz,
            Datum::Timestamp { .. } => Kind::Timestamp,
            Datum::String(_) => Kind::String,
            Datum::Json(_) | Datum::Null | Datum::Refined(_) => Kind::Json,
            Datum::Binary(_) => Kind::Binary,
            Datum::Struct(_) => Kind::Struct(Fields::default()),
            Datum::List(items) => Kind::List(Box::new(
                self.new_column("element", typical(items.iter()).unwrap_or(&Datum::Null)),
            )),
            Datum::Map(entries) => {
                let key =
                    self.new_column("key", entries.first().map_or(&Datum::Null, |(key, _)| key));
                let value = typical(entries.iter().map(|(_, value)| value)).unwrap_or(&Datum::Null);
                Kind::Map(Box::new([key, self.new_column("value", value)]))
            }
        };
        Column::new(id, name, kind)
    }
}
