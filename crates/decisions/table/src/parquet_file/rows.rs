//! Reads whole rows, as text for people.

use std::ops::Range;
use std::sync::Arc;

use chronik_schema::typed::{Datum, Member};
use parquet::file::properties::ReaderProperties;
use parquet::file::serialized_reader::SerializedRowGroupReader;
use parquet::record::reader::TreeBuilder;
use parquet::record::{Field, Row};

use super::Stored;
use super::downloaded::Placed;
use super::read::range_of;
use crate::{Error, Result};

/// A longer value is shortened.
const CELL_CHARS_MAX: usize = 200;
/// The values of each column that are decoded at a time.
const BATCH_VALUES: usize = 32;

/// The name and the text of each column of a row that is not null.
pub type Cells = Vec<(String, String)>;

/// The rows of a row group that no delete file hides.
#[derive(Clone, Debug)]
pub struct LiveRows {
    group: usize,
    /// Their sorted positions in the group.
    indexes: Vec<u64>,
    /// The bytes of the group, which [`Stored::cells`] needs in one part.
    pub bytes: Range<u64>,
}

impl Stored {
    /// Up to `wanted` rows, of the first row group that has any. `deleted` are sorted positions.
    #[must_use]
    pub fn first_live_rows(&self, deleted: &[u64], wanted: usize) -> Option<LiveRows> {
        self.groups().find_map(|(group, positions)| {
            let first = positions.start;
            let live = positions.filter(|position| deleted.binary_search(position).is_err());
            let indexes: Vec<u64> = live.take(wanted).map(|position| position - first).collect();

            let chunks = self.metadata.row_group(group).columns().iter().map(range_of);
            let bytes = chunks.reduce(|all, one| all.start.min(one.start)..all.end.max(one.end))?;
            (!indexes.is_empty()).then_some(LiveRows { group, indexes, bytes })
        })
    }

    /// # Errors
    /// If the file is damaged.
    pub fn cells(&self, rows: &LiveRows) -> Result<Vec<Cells>> {
        for column in 0..self.schema().num_columns() {
            self.checked_chunk(rows.group, column)?;
        }

        let bytes = self.parts.get(&rows.bytes).ok_or(Error::Malformed)?;
        let reader = SerializedRowGroupReader::new(
            Arc::new(Placed { start: rows.bytes.start, bytes }),
            self.metadata.row_group(rows.group),
            self.metadata.page_index_for_row_group(rows.group),
            Arc::new(ReaderProperties::builder().build()),
        )?;
        let schema = self.metadata.file_metadata().schema_descr_ptr();
        let all = TreeBuilder::new().with_batch_size(BATCH_VALUES).as_iter(schema, &reader)?;

        let end = rows.indexes.last().map_or(0, |last| last + 1);
        let mut found = Vec::new();
        for (index, row) in (0..end).zip(all) {
            let row = row?;
            if rows.indexes.binary_search(&index).is_ok() {
                found.push(cells_of(&row));
            }
        }
        Ok(found)
    }
}

fn cells_of(row: &Row) -> Cells {
    let filled = row.get_column_iter().filter(|(_, field)| !matches!(field, Field::Null));
    filled.map(|(name, field)| (name.clone(), text_of(&datum_of(field)))).collect()
}

/// JSON, but a single string has no quotes.
fn text_of(value: &Datum<'_>) -> String {
    let json = serde_json::to_string(value).unwrap_or_default();
    let text = serde_json::from_str::<String>(&json).unwrap_or(json);
    match text.chars().nth(CELL_CHARS_MAX) {
        Some(_) => text.chars().take(CELL_CHARS_MAX).chain(['…']).collect(),
        None => text,
    }
}

fn datum_of(field: &Field) -> Datum<'_> {
    match field {
        Field::Null => Datum::Null,
        Field::Bool(flag) => Datum::Boolean(*flag),
        Field::Int(number) => Datum::Int(*number),
        Field::Long(number) => Datum::Long(*number),
        Field::Float(number) => Datum::Float(*number),
        Field::Double(number) => Datum::Double(*number),
        Field::Decimal(decimal) => decimal_of(decimal),
        Field::Date(days) => Datum::Date(*days),
        Field::TimestampMicros(micros) => {
            Datum::timestamp((*micros).into(), false).unwrap_or(Datum::Long(*micros))
        }

        Field::Str(text) => Datum::String(text.into()),
        Field::Bytes(bytes) => match str::from_utf8(bytes.data()) {
            Ok(text) => Datum::String(text.into()),
            Err(_) => Datum::Binary(bytes.data().into()),
        },
        Field::Group(row) => {
            let members =
                row.get_column_iter().map(|(name, inner)| Member::declared(name, datum_of(inner)));
            Datum::Struct(members.collect())
        }
        Field::ListInternal(list) => Datum::List(list.elements().iter().map(datum_of).collect()),
        Field::MapInternal(map) => Datum::Map(
            map.entries().iter().map(|(key, value)| (datum_of(key), datum_of(value))).collect(),
        ),
        // No table has the other types.
        other => Datum::String(other.to_string().into()),
    }
}

/// Its bytes are a two's complement, with the highest first.
fn decimal_of(decimal: &parquet::data_type::Decimal) -> Datum<'static> {
    let is_negative = decimal.data().first().is_some_and(|highest| highest.cast_signed() < 0);
    let unscaled = decimal
        .data()
        .iter()
        .fold(-i128::from(is_negative), |high, byte| high << 8 | i128::from(*byte));
    Datum::Decimal {
        unscaled,
        precision: decimal.precision().cast_unsigned(),
        scale: decimal.scale().cast_unsigned(),
    }
}
