//! The search for the rows that an operator erases.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

use chronik_schema::typed::Datum;
use chronik_schema::typed::exact::Exact;
use serde_json::Value;

use crate::columns::{Column, Kind, id};
use crate::parquet_file::{SearchedValue, Selection, Stored};
use crate::{Columns, Result};

/// A condition that an erased row meets.
#[derive(Clone, Copy, Debug)]
pub enum Condition<'c> {
    /// The key of its record has this text, this number in binary, or this JSON if the key has a schema.
    Key(&'c str),
    /// A column has this value, or a list in that column contains it.
    Column {
        /// The name of the column, after those of the structs around it.
        path: &'c str,
        /// The value as text.
        value: &'c str,
    },
}

/// Why the conditions could match no row. That would look like a finished erasure.
#[derive(Debug, PartialEq, Eq, thiserror::Error)]
pub enum FilterError {
    /// There is no condition.
    #[error("name a key or the value of a column")]
    Empty,
    /// The table lacks this column.
    #[error(
        "the table has no column {0} with single values. For a field inside JSON, find the rows with a query, and \
         name their _kafka_partition and _kafka_offset"
    )]
    NoColumn(String),
    /// The value is of another type.
    #[error("the column {path} has the type {kind}, which cannot hold this value")]
    OtherType {
        /// The column.
        path: String,
        /// Its type.
        kind: String,
    },
}

/// A value to look for in a primitive column.
#[derive(Clone, Debug)]
struct Comparison {
    column_id: i32,
    wanted: SearchedValue,
}

/// The rows that meet all of some conditions.
#[derive(Clone, Debug)]
pub struct Filter {
    /// For each condition, the comparisons of which one must hold.
    conditions: Vec<Vec<Comparison>>,
    /// The search for the values of the conditions in all columns with text. A field can have another spelling, or be
    /// in a key, a header, JSON or an error row.
    in_any_text: Vec<Vec<Comparison>>,
}

/// The result of a search in one file.
#[derive(Debug, Default, PartialEq, Eq)]
pub struct Found {
    /// The sorted positions of the matching rows, also of those that a delete file hides.
    pub positions: Vec<u64>,
    /// The highest offset of these rows, by partition.
    pub last_offsets: BTreeMap<i32, i64>,
    /// The other rows that contain the values in any text.
    pub possible_rows: u64,
}

impl Filter {
    /// # Errors
    /// If a condition does not suit the columns.
    pub fn new(columns: &Columns, conditions: &[Condition<'_>]) -> Result<Self, FilterError> {
        if conditions.is_empty() {
            return Err(FilterError::Empty);
        }

        let of_record =
            [id::KEY, id::KEY_JSON, id::HEADER_KEY, id::HEADER_VALUE, id::VALUE, id::ERROR];
        let text_ids: Vec<i32> = columns.text_ids().into_iter().chain(of_record).collect();
        let mut filter = Self { conditions: Vec::new(), in_any_text: Vec::new() };
        for condition in conditions {
            match *condition {
                Condition::Key(key) => {
                    let as_bytes = key_forms(key)
                        .into_iter()
                        .map(|wanted| Comparison { column_id: id::KEY, wanted });
                    let as_json = json_forms(key)
                        .into_iter()
                        .map(|wanted| Comparison { column_id: id::KEY_JSON, wanted });
                    filter.conditions.push(as_bytes.chain(as_json).collect());
                    filter.in_any_text.push(occurrences(&text_ids, key));
                }
                Condition::Column { path, value } => {
                    filter.conditions.push(comparisons(columns, path, value)?);
                    // The place of a row is no data of a person, and its digits occur everywhere.
                    let is_place = ["_kafka_partition", "_kafka_offset"].contains(&path);
                    filter.in_any_text.push(if is_place {
                        Vec::new()
                    } else {
                        occurrences(&text_ids, value)
                    });
                }
            }
        }
        Ok(filter)
    }

    /// The bytes of a file that [`Self::search`] needs, and that are not downloaded.
    #[must_use]
    pub fn ranges(&self, file: &Stored) -> Vec<Range<u64>> {
        let compared = self.conditions.iter().chain(&self.in_any_text).flatten();
        let ids =
            compared.map(|comparison| comparison.column_id).chain(id::PARTITION..=id::KEY_JSON);
        file.missing(BTreeSet::from_iter(ids).into_iter(), &Selection::All)
    }

    /// # Errors
    /// If the file is damaged.
    pub fn search(&self, file: &Stored) -> Result<Found> {
        let matching = rows_with_all(file, &self.conditions)?;
        let possible_rows =
            rows_with_all(file, &self.in_any_text)?.difference(&matching).count() as u64;

        let positions = Vec::from_iter(matching);
        let mut last_offsets = BTreeMap::new();
        file.visit_keys(None, &Selection::Rows(positions.clone()), |row| {
            let last = last_offsets.entry(row.event.partition).or_insert(row.event.offset);
            *last = row.event.offset.max(*last);
        })?;
        Ok(Found { positions, last_offsets, possible_rows })
    }
}

/// The comparisons that find a text anywhere in these columns.
fn occurrences(column_ids: &[i32], text: &str) -> Vec<Comparison> {
    let forms = [SearchedValue::Part(text.into()), SearchedValue::EscapedPart(text.to_owned())];
    let in_column = |&column_id: &i32| forms.clone().map(|wanted| Comparison { column_id, wanted });
    column_ids.iter().flat_map(in_column).collect()
}

fn rows_with_all(file: &Stored, conditions: &[Vec<Comparison>]) -> Result<BTreeSet<u64>> {
    let mut common: Option<BTreeSet<u64>> = None;
    for alternatives in conditions {
        let mut rows = BTreeSet::new();
        for Comparison { column_id, wanted } in alternatives {
            rows.extend(file.rows_with(*column_id, wanted)?);
        }
        if let Some(earlier) = &common {
            rows.retain(|row| earlier.contains(row));
        }
        common = Some(rows);
    }
    Ok(common.unwrap_or_default())
}

fn comparisons(columns: &Columns, path: &str, value: &str) -> Result<Vec<Comparison>, FilterError> {
    let leaves = columns.leaves_at(path);
    let first = leaves.first().ok_or_else(|| FilterError::NoColumn(path.to_owned()))?;

    let mut comparisons = Vec::new();
    for Column { id, kind, .. } in &leaves {
        comparisons.extend(
            forms(kind, value).into_iter().map(|wanted| Comparison { column_id: *id, wanted }),
        );
    }
    if comparisons.is_empty() {
        return Err(FilterError::OtherType { path: path.to_owned(), kind: first.kind.text() });
    }
    Ok(comparisons)
}

/// The forms in which a column of this type stores a value.
fn forms(kind: &Kind, text: &str) -> Vec<SearchedValue> {
    let number = Exact::parse(text);
    let form = match (kind, Datum::parse_time(text)) {
        (Kind::Json, _) => return json_forms(text),
        (Kind::String | Kind::Binary, _) => Some(SearchedValue::Bytes(text.into())),
        (Kind::Boolean, _) => text.parse().ok().map(SearchedValue::Boolean),
        (Kind::Int | Kind::Long, _) => {
            number.and_then(|number| number.at_scale(0)).map(SearchedValue::Integer)
        }
        (Kind::Decimal(_, scale), _) => {
            number.and_then(|number| number.at_scale(*scale)).map(SearchedValue::Integer)
        }
        (Kind::Float | Kind::Double, _) => {
            number.and_then(Exact::to_double).map(SearchedValue::Double)
        }
        (Kind::Date, Some(Datum::Date(days))) => Some(SearchedValue::Integer(days.into())),
        (Kind::Timestamp | Kind::Timestamptz, Some(Datum::Timestamp { micros, .. })) => {
            Some(SearchedValue::Integer(micros.into()))
        }
        _ => None,
    };
    Vec::from_iter(form)
}

/// The bytes of a key: its text, and for a number what Kafka's serializers of Long and Integer write.
fn key_forms(text: &str) -> Vec<SearchedValue> {
    let long = text.parse::<i64>().ok().map(|number| number.to_be_bytes().to_vec());
    let integer = text.parse::<i32>().ok().map(|number| number.to_be_bytes().to_vec());

    // Such bytes could be the text of another key.
    let is_text =
        |bytes: &[u8]| str::from_utf8(bytes).is_ok_and(|text| !text.contains(char::is_control));
    let numbers = long.into_iter().chain(integer).filter(|bytes| !is_text(bytes));
    let mut forms: Vec<_> =
        [text.into()].into_iter().chain(numbers).map(SearchedValue::Bytes).collect();

    // A key without a schema can be JSON too. For a number or a string, its text is the only form.
    let json =
        serde_json::from_str::<Value>(text).ok().filter(|json| json.is_object() || json.is_array());
    forms.extend(json.filter(has_exact_numbers).map(SearchedValue::Json));
    forms
}

/// The text as JSON itself, and as a string in JSON.
fn json_forms(text: &str) -> Vec<SearchedValue> {
    let mut forms = vec![SearchedValue::Bytes(text.into()), SearchedValue::Json(Value::from(text))];
    forms
        .extend(serde_json::from_str(text).ok().filter(has_exact_numbers).map(SearchedValue::Json));
    forms
}

/// Whether no number was rounded. Two long IDs could otherwise be equal, and the row of another person would be erased.
fn has_exact_numbers(json: &Value) -> bool {
    /// From here on, a double cannot hold each integer.
    const EXACT_MAX: f64 = 9_007_199_254_740_992.0;

    match json {
        Value::Number(number) => {
            !number.is_f64() || number.as_f64().is_some_and(|it| it.abs() < EXACT_MAX)
        }
        Value::Array(items) => items.iter().all(has_exact_numbers),
        Value::Object(fields) => fields.values().all(has_exact_numbers),
        Value::Null | Value::Bool(_) | Value::String(_) => true,
    }
}
