//! Rows in memory, by column, and their form as Parquet's definition and repetition levels.
//!
//! **Invariant:** a null takes no memory, so a new column needs no entries for the earlier rows.

use chronik_schema::typed::{Datum, Member, object_text};

use crate::columns::numbers::{Cell, Number};
use crate::columns::{Allowance, Column, Columns, Counters, Fields, Kind, id};

/// The approximate memory of a value without its bytes: a slot and a number.
const VALUE_BYTES: usize = 12;
/// An error names a field with at most this many characters.
const NAME_CHARACTERS_MAX: usize = 100;

/// The values of one column.
#[derive(Default)]
pub(crate) struct Values {
    /// For each value its *slot*: the index of the row, of the value of its struct, or of the item of its list.
    slots: Vec<u32>,
    /// Integers, the bits of doubles, and the two halves of each decimal.
    pub numbers: Vec<i64>,
    pub bytes: Vec<u8>,
    /// The end of each value in `bytes`, or that of the items of each list or map.
    pub ends: Vec<u32>,
}

impl Values {
    #[inline]
    pub fn push(&mut self, cell: Cell) {
        match cell {
            Cell::Bits(bits) => self.numbers.push(bits),
            Cell::Unscaled(number) => self.numbers.extend([(number >> 64) as i64, number as i64]),
        }
    }
}

/// One entry of a column in Parquet.
#[derive(Clone, Copy, Default)]
pub(crate) struct Level {
    pub definition: i16,
    pub repetition: i16,
}

/// The rows of one row group.
#[derive(Default)]
pub(crate) struct Rows {
    /// By the ID of the column.
    columns: Vec<Values>,
    pub count: u32,
    /// The approximate memory.
    pub bytes: usize,
    /// The first field that the current row has twice.
    repeated: Option<String>,
    /// What the current row may still add.
    allowance: Allowance,
    /// Whether a field inside the current one has no column.
    lacks_inner_column: bool,
}

impl Rows {
    #[inline]
    fn values(&mut self, id: i32) -> Option<&mut Values> {
        let index = usize::try_from(id).ok()?;
        if index >= self.columns.len() {
            self.columns.resize_with(index + 1, Values::default);
        }
        self.columns.get_mut(index)
    }

    /// Adds a value without content. Returns its index; `None` if the slot has a value already.
    #[inline]
    fn begin(&mut self, id: i32, slot: u32) -> Option<(u32, &mut Values)> {
        self.bytes += VALUE_BYTES;
        let values = self.values(id).filter(|values| values.slots.last() != Some(&slot))?;
        values.slots.push(slot);
        Some((values.slots.len() as u32 - 1, values))
    }

    #[inline]
    pub fn set_number(&mut self, id: i32, slot: u32, number: i64) -> Option<()> {
        self.begin(id, slot).map(|(_, values)| values.numbers.push(number))
    }

    #[inline]
    pub fn set_bytes(&mut self, id: i32, slot: u32, bytes: &[u8]) -> Option<()> {
        self.bytes += bytes.len();
        let (_, values) = self.begin(id, slot)?;
        values.bytes.extend_from_slice(bytes);
        values.ends.push(values.bytes.len() as u32);
        Some(())
    }

    /// Adds a list or map with this number of items. Returns the slot of the first.
    fn set_items(&mut self, id: i32, slot: u32, count: usize) -> Option<u32> {
        // A null item takes memory when its levels are computed.
        self.bytes += size_of::<Level>() * count;
        let (_, values) = self.begin(id, slot)?;
        let first = values.ends.last().copied().unwrap_or(0);
        values.ends.push(first + count as u32);
        Some(first)
    }

    pub fn set_headers(&mut self, headers: &[(&[u8], Option<&[u8]>)]) {
        let Some(first) = self.set_items(id::HEADERS, self.count, headers.len()) else { return };
        for ((key, value), slot) in headers.iter().zip(first..) {
            self.begin(id::HEADER, slot);
            self.set_bytes(id::HEADER_KEY, slot, String::from_utf8_lossy(key).as_bytes());
            if let Some(value) = value {
                self.set_bytes(id::HEADER_VALUE, slot, value);
            }
        }
    }

    /// Sets the fields of a value in the current row. Returns the name of the first one that occurs twice.
    pub fn set_fields(
        &mut self,
        columns: &mut Columns,
        members: &[Member<'_>],
        allowance: Allowance,
    ) -> Option<String> {
        self.allowance = allowance;
        let others =
            self.set_members(&mut columns.fields, self.count, members, &mut columns.counters);

        if !others.is_empty()
            && let Some(id) = columns.add_other()
        {
            self.set_bytes(id, self.count, object_text(&others).as_bytes());
        }
        self.repeated.take()
    }

    /// Adds the columns for the sample of a schema.
    pub fn declare(columns: &mut Columns, members: &[Member<'_>]) {
        Self::default().set_members(&mut columns.fields, 0, members, &mut columns.counters);
    }

    /// Returns the members that have no column, or contain a field without one.
    fn set_members<'m, 'a>(
        &mut self,
        fields: &mut Fields,
        slot: u32,
        members: &'m [Member<'a>],
        counters: &mut Counters,
    ) -> Vec<&'m Member<'a>> {
        fields.free_reused_names(members);
        let mut others = Vec::new();
        let mut admits_new = None;
        let mut next = 0;
        for member in members {
            if matches!(member.value, Datum::Null) {
                next += 1;
                continue;
            }

            let is_refused = fields.lacks_undeclared(member, next)
                && !*admits_new.get_or_insert_with(|| self.allowance.admits(fields, members));
            let column =
                if is_refused { None } else { fields.column_for(member, &mut next, counters) };
            let Some(column) = column else {
                // A list or map has no column until an item shows its type. It loses nothing.
                others.extend((!is_empty(&member.value)).then_some(member));
                continue;
            };

            let outer_lacks = std::mem::take(&mut self.lacks_inner_column);
            if self.set(column, slot, &member.value, counters).is_none() && self.repeated.is_none()
            {
                self.repeated = Some(member.name.chars().take(NAME_CHARACTERS_MAX).collect());
            }
            if std::mem::replace(&mut self.lacks_inner_column, outer_lacks) {
                others.push(member);
            }
        }
        others
    }

    /// Sets a value that the column holds; `None` if the slot has a value already.
    fn set(
        &mut self,
        column: &mut Column,
        slot: u32,
        value: &Datum<'_>,
        counters: &mut Counters,
    ) -> Option<()> {
        column.has_plain_forms |= matches!(value, Datum::Refined(_)) && column.kind.is_plain();
        let value = column.kind.form_of(value);
        let id = column.id;
        if let Some(number) = Number::of(value) {
            column.promote(number, value, counters);
            let cell = number.cell(&column.kind)?;
            return self.begin(id, slot).map(|(_, values)| values.push(cell));
        }

        let number = match (&mut column.kind, value) {
            (_, Datum::Boolean(flag)) => (*flag).into(),
            (_, Datum::Date(days)) => (*days).into(),
            (_, Datum::Timestamp { micros, .. }) => *micros,
            (_, Datum::String(text) | Datum::Json(text)) => {
                return self.set_bytes(id, slot, text.as_bytes());
            }
            (_, Datum::Binary(bytes)) => return self.set_bytes(id, slot, bytes),
            (Kind::Struct(fields), Datum::Struct(members)) => {
                let (index, _) = self.begin(id, slot)?;
                let others = self.set_members(fields, index, members, counters);
                self.lacks_inner_column |= !others.is_empty();
                return Some(());
            }
            (Kind::List(item), Datum::List(items)) => {
                let first = self.set_items(id, slot, items.len())?;
                return items
                    .iter()
                    .zip(first..)
                    .try_for_each(|(value, slot)| self.set(item, slot, value, counters));
            }
            (Kind::Map(parts), Datum::Map(entries)) => {
                let [key, value] = &mut **parts;
                let first = self.set_items(id, slot, entries.len())?;
                return entries.iter().zip(first..).try_for_each(|(entry, slot)| {
                    self.set(key, slot, &entry.0, counters)?;
                    self.set(value, slot, &entry.1, counters)
                });
            }
            _ => return Some(()),
        };
        self.set_number(id, slot, number)
    }

    /// Calls `write` for each leaf of these columns, in order, with its levels and values.
    pub fn into_leaves<E>(
        mut self,
        top: &[Column],
        write: &mut impl FnMut(&Kind, &[Level], Values) -> Result<(), E>,
    ) -> Result<(), E> {
        let rows = vec![Level::default(); self.count as usize];
        top.iter().try_for_each(|column| self.descend(column, &rows, Level::default(), true, write))
    }

    /// Computes the levels of a column, and writes the leaves in it.
    ///
    /// `outer` has the entries of the parent. `full` has the highest levels that these can have: an
    /// entry with that definition level is not null, and so is a slot of this column.
    fn descend<E>(
        &mut self,
        column: &Column,
        outer: &[Level],
        mut full: Level,
        is_optional: bool,
        write: &mut impl FnMut(&Kind, &[Level], Values) -> Result<(), E>,
    ) -> Result<(), E> {
        let values = self.values(column.id).map(std::mem::take).unwrap_or_default();
        let mut levels = outer.to_vec();
        if is_optional {
            // Each slot with a value gains a definition level.
            let mut present = values.slots.iter().peekable();
            let slots = levels.iter_mut().filter(|level| level.definition == full.definition);
            for (level, slot) in slots.zip(0..) {
                level.definition += i16::from(present.next_if(|filled| **filled == slot).is_some());
            }
            full.definition += 1;
        }

        let parts: &[Column] = match &column.kind {
            Kind::Struct(fields) => {
                return fields
                    .columns()
                    .try_for_each(|inner| self.descend(inner, &levels, full, true, write));
            }
            Kind::List(item) => std::slice::from_ref(item),
            Kind::Map(parts) => &**parts,
            leaf => return write(leaf, &levels, values),
        };

        let inner = Level { definition: full.definition + 1, repetition: full.repetition + 1 };
        let items = item_levels(levels, &values.ends, full, inner);
        for (index, part) in parts.iter().enumerate() {
            // The key of a map is required.
            let is_key = matches!(column.kind, Kind::Map(_)) && index == 0;
            self.descend(part, &items, inner, !is_key, write)?;
        }
        Ok(())
    }
}

/// Expands the entries of lists or maps to one for each item. A null or empty list keeps its entry.
///
/// `full` has the levels of a list that is not null, and `ends` the end of the items of each such
/// list. `inner` has the levels of an item.
fn item_levels(lists: Vec<Level>, ends: &[u32], full: Level, inner: Level) -> Vec<Level> {
    let mut items = Vec::with_capacity(lists.len());
    let mut ends = ends.iter();
    let mut start = 0;
    for list in lists {
        let is_null = list.definition != full.definition;
        let end = if is_null { start } else { ends.next().copied().unwrap_or(start) };

        if end > start {
            // The first item begins the list, so it has the repetition level of the list.
            items.push(Level { definition: inner.definition, ..list });
            items.extend((start + 1..end).map(|_| inner));
        } else {
            items.push(list);
        }
        start = end;
    }
    items
}

fn is_empty(value: &Datum<'_>) -> bool {
    match value.typed() {
        Datum::List(items) => items.is_empty(),
        Datum::Map(entries) => entries.is_empty(),
        _ => false,
    }
}
