//! The columns of a table, and the fields of records that they hold.
//!
//! **Invariants**
//! - A column keeps its ID and its name. Its type only widens.
//! - A value goes to the first column of its field that holds it, if necessary after a widening.
//! - The names in a struct are unique and in lower case.

use std::collections::BTreeMap;

use chronik_schema::typed::{Datum, Member, Origin};
use serde::{Deserialize, Serialize};

/// The limit of all columns for values, nested ones included.
const COLUMNS_MAX: i32 = 1_000;
/// The limit of the fields of a struct to which a field without a schema is added.
const UNDECLARED_MAX: usize = 200;
/// Characters of the name of a column, and bytes of that of a field.
const NAME_MAX: (usize, usize) = (128, 1024);
/// The names that a field is known by.
const ALIASES_MAX: usize = 16;
/// Names of Iceberg, the partition fields, and pyarrow.
const RESERVED: [&str; 16] = [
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

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Column {
    pub id: i32,
    pub name: String,
    pub kind: Kind,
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
}

/// The counters of the columns of a table.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Counters {
    pub last_id: i32,
    /// Increases with each change of a column.
    pub version: u32,
    /// The columns that were added for a further type of a field.
    conflicts: u32,
}

/// The columns of a table.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Columns {
    pub(crate) fields: Fields,
    #[serde(flatten)]
    pub(crate) counters: Counters,
}

impl Default for Columns {
    fn default() -> Self {
        Self {
            fields: Fields::default(),
            counters: Counters { last_id: id::HEADER_VALUE, version: 0, conflicts: 0 },
        }
    }
}

impl Columns {
    /// The columns at the top level: those of the value, then those of the record.
    pub(crate) fn top(&self) -> Vec<Column> {
        let column = |id, name: &str, kind| Column { id, name: name.to_owned(), kind };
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
        self.fields.columns().cloned().chain(of_record).collect()
    }

    /// The name and the type of each column at the top level.
    #[must_use]
    pub fn describe(&self) -> Vec<(String, String)> {
        self.top().into_iter().map(|column| (column.name, column.kind.text())).collect()
    }

    /// The number of columns that were added for a further type of a field.
    #[must_use]
    pub fn conflicts(&self) -> u32 {
        self.counters.conflicts
    }
}

impl From<Vec<Field>> for Fields {
    fn from(all: Vec<Field>) -> Self {
        let names = all
            .iter()
            .enumerate()
            .flat_map(|(index, field)| field.names.iter().map(move |name| (name.clone(), index)));
        Self { by_name: names.collect(), all }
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
        let columns = &self.all.get(index)?.columns;
        let place = match columns.iter().position(|column| column.kind.holds(&member.value)) {
            Some(place) => place,
            None => self.add_column(index, member, counters)?,
        };
        self.all.get_mut(index)?.columns.get_mut(place)
    }

    /// Frees the former name of a field if a struct has it beside a newer one: it is then that of another field.
    pub fn free_reused_names(&mut self, members: &[Member<'_>]) {
        if self.by_name.len() <= self.all.len() {
            return;
        }
        for field in self.all.iter_mut().filter(|field| field.names.len() > 1) {
            let mut is_found = false;
            field.names.retain(|name| {
                let is_reused = members.iter().any(|member| member.name == *name)
                    && std::mem::replace(&mut is_found, true);
                if is_reused {
                    self.by_name.remove(name);
                }
                !is_reused
            });
        }
    }

    fn find(&self, member: &Member<'_>, probable: usize) -> Option<usize> {
        let named = |name: &str| self.by_name.get(name).copied();
        match member.origin {
            Origin::Numbered(message, number) => {
                let has_number = |field: &Field| {
                    field.number.as_ref().is_some_and(|own| own.1 == number && own.0 == message)
                };
                let has_other =
                    |field: &Field| field.number.as_ref().is_some_and(|own| own.0 == message);
                let numbered =
                    Some(probable).filter(|index| self.all.get(*index).is_some_and(has_number));
                let by_name = || {
                    named(&member.name).filter(|index| !self.all.get(*index).is_some_and(has_other))
                };
                numbered.or_else(|| self.all.iter().position(has_number)).or_else(by_name)
            }
            _ if self.all.get(probable).is_some_and(|field| {
                field.number.is_none()
                    && field.names.first().is_some_and(|name| *name == member.name)
            }) =>
            {
                Some(probable)
            }
            Origin::Declared(aliases) => {
                named(&member.name).or_else(|| aliases.iter().find_map(|alias| named(alias)))
            }
            Origin::Undeclared => named(&member.name),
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
                        && name.len() <= NAME_MAX.1
                        && !self.by_name.contains_key(name)
                    {
                        field.names.push(name.to_owned());
                        self.by_name.insert(name.to_owned(), index);
                    }
                }
                // The name is also the newest if the field was renamed back to it.
                let is_newest =
                    is_new || field.names.first().is_some_and(|first| aliases.contains(first));
                let place = field.names.iter().position(|name| is_newest && *name == member.name);
                field
                    .names
                    .get_mut(..=place.unwrap_or(0))
                    .into_iter()
                    .for_each(|names| names.rotate_right(1));
            }
            _ => {}
        }
    }

    fn add(&mut self, member: &Member<'_>, counters: &Counters) -> Option<usize> {
        let is_full = member.origin == Origin::Undeclared && self.all.len() >= UNDECLARED_MAX;
        if is_full || member.name.len() > NAME_MAX.1 || !counters.has_room(&member.value) {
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
        // A list whose items have several types.
        let is_mixed = !column.kind.holds(&member.value);
        let field = self.all.get(index)?;
        if is_mixed {
            counters.last_id = column.id - 1;
            return None;
        }
        let wanted = match field.columns.first() {
            Some(first) => format!("{}__{}", first.name, column.kind.suffix()),
            None => column_name(&member.name),
        };
        let is_taken = |name: &String| {
            let mut names =
                self.all.iter().flat_map(|field| &field.columns).map(|column| &column.name);
            RESERVED.contains(&name.as_str())
                || Columns::default().top().iter().any(|own| own.name == *name)
                || names.any(|own| own == name)
        };
        let numbered = (2..=COLUMNS_MAX + 2).map(|number| format!("{wanted}_{number}"));
        column.name =
            std::iter::once(wanted.clone()).chain(numbered).find(|name| !is_taken(name))?;
        counters.version += 1;
        let columns = &mut self.all.get_mut(index)?.columns;
        counters.conflicts += u32::from(!columns.is_empty());
        columns.push(column);
        Some(columns.len() - 1)
    }
}

/// A name that all readers accept. A dot would collide with the path of a nested column.
fn column_name(field: &str) -> String {
    let plain = |character: char| if character.is_alphanumeric() { character } else { '_' };
    let name: String = field.to_lowercase().chars().take(NAME_MAX.0).map(plain).collect();
    if name.is_empty() { "_".to_owned() } else { name }
}

/// The item that stands for the type of a list.
fn typical<'v, 'a: 'v>(items: impl Iterator<Item = &'v Datum<'a>>) -> Option<&'v Datum<'a>> {
    items.into_iter().find(|item| columns_for(item).is_some())
}

/// The number of columns of a value, without those of structs; `None` if it has no type.
fn columns_for(value: &Datum<'_>) -> Option<i32> {
    match value {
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
            .is_some_and(|count| self.last_id - id::HEADER_VALUE + count <= COLUMNS_MAX)
    }

    fn new_column(&mut self, name: &str, value: &Datum<'_>) -> Column {
        self.last_id += 1;
        let id = self.last_id;
        let kind = match value {
            Datum::Boolean(_) => Kind::Boolean,
            Datum::Int(_) => Kind::Int,
            Datum::Integer(number) if is_exact(*number) => Kind::Double,
            Datum::Long(_) | Datum::Integer(_) => Kind::Long,
            Datum::Float(_) => Kind::Float,
            Datum::Double(_) => Kind::Double,
            Datum::Decimal { precision, scale, .. } => Kind::Decimal(*precision, *scale),
            Datum::Date(_) => Kind::Date,
            Datum::Timestamp { has_zone: true, .. } => Kind::Timestamptz,
            Datum::Timestamp { .. } => Kind::Timestamp,
            Datum::String(_) => Kind::String,
            Datum::Json(_) | Datum::Null => Kind::Json,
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
        Column { id, name: name.to_owned(), kind }
    }
}

/// Whether a double holds the integer.
fn is_exact(number: i64) -> bool {
    number.unsigned_abs() <= 1 << 53
}

/// A decimal with a scale that is at least its own; `None` beyond 38 digits.
pub(crate) fn rescaled(unscaled: i128, from: u32, to: u32) -> Option<i128> {
    unscaled
        .checked_mul(10_i128.pow(to.checked_sub(from)?))
        .filter(|number| number.unsigned_abs() < 10_u128.pow(38))
}

impl Kind {
    /// Whether it holds the value, if necessary after [`Self::widen`].
    fn holds(&self, value: &Datum<'_>) -> bool {
        match (self, value) {
            (Self::Double, Datum::Long(number) | Datum::Integer(number)) => is_exact(*number),
            (Self::Decimal(_, to), Datum::Decimal { unscaled, scale, .. }) => {
                rescaled(*unscaled, *scale, *to).is_some()
            }
            (Self::List(item), Datum::List(items)) => items.iter().all(|one| item.kind.holds(one)),
            (Self::Map(parts), Datum::Map(entries)) => {
                let [key, value] = &**parts;
                entries.iter().all(|entry| key.kind.holds(&entry.0) && value.kind.holds(&entry.1))
            }
            (_, Datum::Null)
            | (Self::Boolean, Datum::Boolean(_))
            | (Self::Int | Self::Long, Datum::Int(_) | Datum::Long(_) | Datum::Integer(_))
            | (Self::Float | Self::Double, Datum::Float(_) | Datum::Double(_))
            | (Self::Double, Datum::Int(_))
            | (Self::Date, Datum::Date(_))
            | (Self::Timestamp, Datum::Timestamp { has_zone: false, .. })
            | (Self::Timestamptz, Datum::Timestamp { has_zone: true, .. })
            | (Self::String, Datum::String(_))
            | (Self::Json, Datum::Json(_))
            | (Self::Binary, Datum::Binary(_))
            | (Self::Struct(_), Datum::Struct(_)) => true,
            _ => false,
        }
    }

    /// Makes a scalar type wide enough for a value that it holds.
    #[inline]
    pub fn widen(&mut self, value: &Datum<'_>, counters: &mut Counters) {
        *self = match (&*self, value) {
            (Self::Int, Datum::Long(_) | Datum::Integer(_)) => Self::Long,
            (Self::Float, Datum::Double(_)) => Self::Double,
            (Self::Decimal(own, to), Datum::Decimal { precision, scale, .. })
                if *own < (precision + to - scale).min(38) =>
            {
                Self::Decimal((precision + to - scale).min(38), *to)
            }
            _ => return,
        };
        counters.version += 1;
    }

    /// Parquet has no empty structs.
    fn has_leaves(&self) -> bool {
        match self {
            Self::Struct(fields) => fields.columns().next().is_some(),
            Self::List(item) => item.kind.has_leaves(),
            Self::Map(parts) => parts.iter().all(|part| part.kind.has_leaves()),
            _ => true,
        }
    }

    /// The end of the name of a further column.
    fn suffix(&self) -> String {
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
                    .map(|one| format!("{}: {}", one.name, one.kind.text()))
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
