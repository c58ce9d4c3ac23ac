//! Debezium's change events: their operation, their row, and their place in the log of the database.

use chronik_schema::typed::{Datum, Member, Origin, read_document};

use crate::columns::numbers::Number;

/// The default of `unavailable.value.placeholder`, for a large value that an update has not changed.
const PLACEHOLDER: &str = "__debezium_unavailable_value";
/// Its forms in an `hstore` and in an array of UUIDs.
const PLACEHOLDER_JSON: &str = r#"{"__debezium_unavailable_value":"__debezium_unavailable_value"}"#;
const PLACEHOLDER_UUID: &str = "b68a35a7-17ad-35b3-af2a-ae46edb4545a";

pub(crate) enum Operation<'a> {
    /// An insert, an update, or a row of a snapshot.
    Upsert(Datum<'a>),
    Delete,
    Truncate,
}

/// An error is the text for `_kafka_error`. A row of MongoDB borrows from `document`.
pub(crate) fn operation<'a>(
    mut event: Datum<'a>,
    document: &'a mut String,
) -> Result<Operation<'a>, String> {
    // The tombstone after a deletion, in an envelope.
    if event == Datum::Null {
        return Ok(Operation::Delete);
    }
    let Some(Datum::String(operation)) = event.take("op") else {
        return Err("the value is no change event of Debezium: it has no field `op`".to_owned());
    };

    match (&*operation, event.take("after")) {
        ("d", _) => Ok(Operation::Delete),
        ("t", _) => Ok(Operation::Truncate),
        ("c" | "r" | "u", Some(mut row @ Datum::Struct(_))) => {
            forget_numbers(&mut row);
            Ok(Operation::Upsert(row))
        }
        ("c" | "r" | "u", Some(Datum::String(text))) if text.starts_with('{') => {
            *document = text.into_owned();
            read_document(document).map(Operation::Upsert).map_err(|error| error.to_string())
        }
        _ => Err("the change event is no deletion, and has no row in `after`".to_owned()),
    }
}

/// The row in the sample of a schema. MongoDB's documents have no schema.
pub(crate) fn row_of_sample(mut event: Datum<'_>) -> Datum<'_> {
    let Some(mut row @ Datum::Struct(_)) = event.take("after") else { return Datum::Null };
    forget_numbers(&mut row);
    row
}

/// The name identifies a column of a database. Connect's converter numbers Protobuf's fields by their position.
fn forget_numbers(value: &mut Datum<'_>) {
    if let Datum::Struct(members) = value {
        for member in members {
            if matches!(member.origin, Origin::Numbered(..)) {
                member.origin = Origin::Declared(&[]);
            }
            forget_numbers(&mut member.value);
        }
    }
}

/// The text for `_kafka_error`, if a field has a placeholder instead of its value.
pub(crate) fn placeholder_error(row: &[Member<'_>]) -> Option<String> {
    let member = row.iter().find(|member| is_placeholder(&member.value))?;
    Some(format!("the change event has only a placeholder for the field {:.100}", member.name))
}

fn is_placeholder(value: &Datum<'_>) -> bool {
    match value {
        Datum::String(text) => matches!(&**text, PLACEHOLDER | PLACEHOLDER_JSON | PLACEHOLDER_UUID),
        Datum::Binary(bytes) => **bytes == *PLACEHOLDER.as_bytes(),
        Datum::Map(entries) => entries.first().is_some_and(|(key, _)| is_placeholder(key)),
        Datum::List(items) => {
            // An array of integers has the bytes of the text.
            let numbers = items.iter().map(|item| Number::of(item)?.to_long());
            items.first().is_some_and(is_placeholder)
                || numbers.eq(PLACEHOLDER.bytes().map(|byte| Some(byte.into())))
        }
        _ => false,
    }
}

/// The value of `_kafka_source`: `DATABASE.SCHEMA.TABLE TIME POSITION`, with `-` for an unknown number.
pub(crate) fn source_text(event: &Datum<'_>) -> Option<String> {
    let source = event.field("source")?;
    let names =
        ["db", "schema", "table", "collection"].into_iter().filter_map(|name| text(source, name));
    let table = names.collect::<Vec<_>>().join(".");

    let or_dash =
        |number: Option<u128>| number.map_or_else(|| "-".to_owned(), |number| number.to_string());
    Some(format!("{table} {} {}", or_dash(number(source, "ts_ms")), or_dash(position(source))))
}

/// A number that increases with the changes of one row. An incremental snapshot has none.
fn position(source: &Datum<'_>) -> Option<u128> {
    let postgresql = || number(source, "lsn");
    let mysql = || {
        let file: u32 = text(source, "file")?.rsplit('.').next()?.parse().ok()?;
        let row = number(source, "row").unwrap_or(0) as u32;
        Some(u128::from(file) << 96 | number(source, "pos")? << 32 | u128::from(row))
    };
    // A row of a snapshot has only the second field. Db2 has the same ones.
    let sql_server = || {
        let lsn = text(source, "change_lsn").or(text(source, "commit_lsn"))?;
        u128::from_str_radix(&lsn.replace(':', ""), 16).ok()
    };
    let oracle = || text(source, "scn")?.parse().ok();
    let mongodb = || Some(number(source, "ts_ms")? << 64 | number(source, "ord")?);

    let position = postgresql().or_else(mysql).or_else(sql_server).or_else(oracle).or_else(mongodb);
    // Protobuf has 0 for null.
    position.filter(|position| *position > 0)
}

fn text<'s>(source: &'s Datum<'_>, name: &str) -> Option<&'s str> {
    match source.field(name)? {
        Datum::String(text) if !text.is_empty() => Some(text),
        _ => None,
    }
}

fn number(source: &Datum<'_>, name: &str) -> Option<u128> {
    Number::of(source.field(name)?)?.to_long()?.try_into().ok()
}
