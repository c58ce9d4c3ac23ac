//! The JSON of one cell.
//!
//! A cell that does not have the type of its column becomes a string. A schema then refuses it, and names its field.

use base64::{Engine as _, engine::general_purpose::STANDARD};
use chronik_schema::{
    fields::{Field, FieldKind},
    json::{compact, write_string},
};

use super::{
    evidence::{Reading, boolean},
    number::{self, DecimalMark},
    time::{TimeError, TimeRules},
};

const NULL: &str = "null";
/// Null in the text files of PostgreSQL and MySQL.
pub(super) const DATABASE_NULL: &str = "\\N";
/// Null in the files of SQL Server and R. In a column of text, they can be values.
const NULL_WORDS: [&str; 2] = ["NULL", "NA"];

/// The value of a cell without a field.
pub(super) fn guessed(cell: &str, reading: Reading) -> String {
    let typed = match reading {
        _ if cell.is_empty() => Some(NULL.to_owned()),
        Reading::Text | Reading::Doubtful(_) => None,
        _ if cell.trim().is_empty() => Some(NULL.to_owned()),
        Reading::Boolean => boolean(cell).map(str::to_owned),
        Reading::Number(mark) => number::parse(cell, mark),
    };
    typed.unwrap_or_else(|| string(cell))
}

/// The value of a cell for a field; `None` if the default of the field applies. `reading` is what the column shows.
pub(super) fn declared(
    cell: &str,
    field: &Field,
    reading: Reading,
    times: &TimeRules,
) -> Result<Option<String>, TimeError> {
    let is_text = matches!(field.kind, FieldKind::Text | FieldKind::Bytes);
    let trimmed = if is_text { cell } else { cell.trim() };
    if trimmed.is_empty() {
        return Ok(match field {
            Field { is_optional: true, .. } => None,
            Field { is_nullable: true, .. } => Some(NULL.to_owned()),
            _ => Some(string(cell)),
        });
    }

    let can_be_word = is_text || matches!(field.kind, FieldKind::Any | FieldKind::Nested);
    let means_null = trimmed == DATABASE_NULL || !can_be_word && NULL_WORDS.contains(&trimmed);
    if means_null && field.is_nullable {
        return Ok(Some(NULL.to_owned()));
    }
    // Protobuf has no null, and leaves the field out instead.
    if means_null && field.is_optional && !field.has_default {
        return Ok(None);
    }

    let mark = if let Reading::Number(mark) = reading { mark } else { DecimalMark::Point };
    let typed = match field.kind {
        FieldKind::Text => None,
        FieldKind::Boolean => declared_boolean(trimmed).map(str::to_owned),
        FieldKind::Integer => number::parse_declared(trimmed, mark)
            .map(|number| number::without_zero_fraction(&number).unwrap_or(&number).to_owned()),
        FieldKind::Number => number::parse_declared(trimmed, mark).or_else(|| non_finite(trimmed)),
        FieldKind::Bytes => bytes(cell),
        FieldKind::Time(time) => times.convert(trimmed, time)?,
        FieldKind::Nested => compact(cell.as_bytes()),
        FieldKind::Any => Some(guessed(cell, reading)),
    };
    Ok(Some(typed.unwrap_or_else(|| string(cell))))
}

pub(super) fn string(cell: &str) -> String {
    let mut text = String::new();
    write_string(&mut text, cell);
    text
}

/// PostgreSQL writes `t` and `f`, and MySQL and SQLite `1` and `0`.
fn declared_boolean(cell: &str) -> Option<&'static str> {
    match cell.to_ascii_lowercase().as_str() {
        "true" | "t" | "yes" | "y" | "1" | "1.0" => Some("true"),
        "false" | "f" | "no" | "n" | "0" | "0.0" => Some("false"),
        _ => None,
    }
}

/// Python's and R's names of infinity and NaN, in the form of the encoders.
fn non_finite(cell: &str) -> Option<String> {
    match cell.to_ascii_lowercase().as_str() {
        "nan" => Some(string("NaN")),
        "inf" => Some(string("Infinity")),
        "-inf" => Some(string("-Infinity")),
        _ => None,
    }
}

/// `{"base64":"AQI="}` of an export, or PostgreSQL's `\x0102`, whose text format doubles the backslash.
pub(super) fn bytes(cell: &str) -> Option<String> {
    if cell.starts_with(r#"{"base64":"#) {
        return compact(cell.as_bytes());
    }
    let digits = cell.strip_prefix(r"\x").or_else(|| cell.strip_prefix(r"\\x"))?;
    let bytes = hex::decode(digits).ok()?;
    Some(format!(r#"{{"base64":"{}"}}"#, STANDARD.encode(bytes)))
}
