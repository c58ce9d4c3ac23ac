//! The rules for one pair of subschemas, with Confluent's verdicts and error types. They name only the differences
//! that are incompatible.

mod combined;
mod containers;

use std::collections::BTreeSet;

use super::compare::{Comparison, Step};
use super::keywords::Type;
use super::number::is_multiple;
use super::shape::{Kind, Part};
use crate::Error;
use crate::error::excerpt;
use crate::json::Json;

/// A keyword that limits a value, with the error types for a new and for a stricter limit.
struct Limit {
    keyword: &'static str,
    added: &'static str,
    stricter: &'static str,
}

const STRING_LIMITS: [Limit; 2] = [
    Limit { keyword: "maxLength", added: "MAX_LENGTH_ADDED", stricter: "MAX_LENGTH_DECREASED" },
    Limit { keyword: "minLength", added: "MIN_LENGTH_ADDED", stricter: "MIN_LENGTH_INCREASED" },
];
const NUMBER_LIMITS: [Limit; 4] = [
    Limit { keyword: "maximum", added: "MAXIMUM_ADDED", stricter: "MAXIMUM_DECREASED" },
    Limit { keyword: "minimum", added: "MINIMUM_ADDED", stricter: "MINIMUM_INCREASED" },
    Limit {
        keyword: "exclusiveMaximum",
        added: "EXCLUSIVE_MAXIMUM_ADDED",
        stricter: "EXCLUSIVE_MAXIMUM_DECREASED",
    },
    Limit {
        keyword: "exclusiveMinimum",
        added: "EXCLUSIVE_MINIMUM_ADDED",
        stricter: "EXCLUSIVE_MINIMUM_INCREASED",
    },
];

pub(super) fn compare<'g>(
    comparison: &mut Comparison<'g, '_>,
    writer: Part<'g>,
    reader: Part<'g>,
) -> Result<(), Error> {
    match (writer.criterion(), reader.criterion()) {
        (Some(_), Some(_)) => return combined::compare(comparison, writer, reader),
        (None, None) => {}
        _ if combined::has_matching_member(comparison, writer, reader)? => return Ok(()),
        _ => {}
    }

    match (writer.kind, reader.kind) {
        (Kind::Never, _) | (_, Kind::Any) => {}
        (Kind::Type(written), Kind::Type(read)) if written.family() == read.family() => {
            match written {
                Type::String => strings(comparison, writer, reader)?,
                Type::Integer | Type::Number => numbers(comparison, writer, reader),
                Type::Object => containers::objects(comparison, writer, reader)?,
                Type::Array => containers::arrays(comparison, writer, reader)?,
                Type::Boolean | Type::Null => {}
            }
        }
        (Kind::Enum, Kind::Enum) | (Kind::Const, Kind::Const) => {
            values(comparison, writer, reader)?
        }
        (Kind::Not, Kind::Not) => {
            if let Some((narrow, wide)) = reader.one("not").zip(writer.one("not"))
                && !comparison.accepts(narrow, wide)?
            {
                let reason = "`not` excludes more values in the reader than in the writer";
                comparison.add(Step::Here, "NOT_TYPE_EXTENDED", reason);
            }
        }
        (Kind::Conditional, Kind::Conditional) | (Kind::Reference, Kind::Reference) => {}
        _ if writer.is_connect_bytes() && reader.is_connect_bytes() => {}
        _ => {
            let written = writer.describe();
            let read = reader.describe();
            let reason = format!("the writer allows {written}, but the reader expects {read}");
            let meant = combined::similar_member(writer, reader);
            comparison.add_explained("TYPE_CHANGED", reason, meant)?;
        }
    }
    Ok(())
}

/// The value of a limit in a subschema, if it has an effect there.
fn limit_of(part: Part<'_>, keyword: &str) -> Option<f64> {
    let counts_contained = part.node.is_modern && part.node.one("contains").is_some();
    match keyword {
        "minContains" | "maxContains" if !counts_contained => None,
        "minContains" => part.node.number(keyword).or(Some(1.0)),
        _ => part.node.number(keyword),
    }
}

fn limits(
    comparison: &mut Comparison<'_, '_>,
    writer: Part<'_>,
    reader: Part<'_>,
    checked: &[Limit],
) {
    for &Limit { keyword, added, stricter } in checked {
        let Some(read) = limit_of(reader, keyword) else { continue };
        let is_upper = keyword.starts_with("max") || keyword.ends_with("Maximum");
        let is_stricter_than =
            |written: f64| if is_upper { read < written } else { read > written };
        let (error_type, written) = match limit_of(writer, keyword) {
            None => (added, "none".to_owned()),
            Some(written) if is_stricter_than(written) => (stricter, excerpt(&written.to_string())),
            Some(_) => continue,
        };

        let read = excerpt(&read.to_string());
        let reason = format!("the reader has `{keyword}` {read}, but the writer has {written}");
        comparison.add(Step::Here, error_type, reason);
    }
}

fn strings(
    comparison: &mut Comparison<'_, '_>,
    writer: Part<'_>,
    reader: Part<'_>,
) -> Result<(), Error> {
    limits(comparison, writer, reader, &STRING_LIMITS);
    let [written, read] = [writer, reader].map(|part| part.node.value("pattern")?.as_str());
    let Some(read) = read else { return Ok(()) };
    comparison.budget.spend(read.len() / 256)?;

    let (error_type, written) = match written {
        None => ("PATTERN_ADDED", "none".to_owned()),
        Some(written) if written != read => ("PATTERN_CHANGED", format!("`{}`", excerpt(written))),
        Some(_) => return Ok(()),
    };
    let reason =
        format!("the reader has the pattern `{}`, but the writer has {written}", excerpt(read));
    comparison.add(Step::Here, error_type, reason);
    Ok(())
}

fn numbers(comparison: &mut Comparison<'_, '_>, writer: Part<'_>, reader: Part<'_>) {
    limits(comparison, writer, reader, &NUMBER_LIMITS);
    let [written, read] = [writer, reader].map(|part| part.node.value("multipleOf")?.as_number());
    if let Some(read) = read
        && !written.is_some_and(|written| is_multiple(written, read))
    {
        let error_type = match written {
            None => "MULTIPLE_OF_ADDED",
            Some(written) if is_multiple(read, written) => "MULTIPLE_OF_EXPANDED",
            Some(_) => "MULTIPLE_OF_CHANGED",
        };
        let read = excerpt(read);
        let written = excerpt(written.unwrap_or("none"));
        let reason = format!("the reader has `multipleOf` {read}, but the writer has {written}");
        comparison.add(Step::Here, error_type, reason);
    }

    if (writer.kind, reader.kind) == (Kind::Type(Type::Number), Kind::Type(Type::Integer)) {
        let reason = "the writer allows any number, but the reader expects an integer";
        comparison.add(Step::Here, "TYPE_NARROWED", reason);
    }
}

/// Compares two `enum`s or two `const`s.
fn values(
    comparison: &mut Comparison<'_, '_>,
    writer: Part<'_>,
    reader: Part<'_>,
) -> Result<(), Error> {
    let [written, read] = [writer, reader].map(|part| {
        let values = match part.kind {
            Kind::Enum => part.node.value("enum").and_then(Json::as_array),
            _ => part.node.value("const").map(std::slice::from_ref),
        };
        values.unwrap_or_default().iter().map(Json::to_string).collect::<BTreeSet<_>>()
    });
    comparison.budget.spend(written.iter().chain(&read).map(|text| 1 + text.len() / 64).sum())?;

    let missing: Vec<_> = written.difference(&read).take(20).map(String::as_str).collect();
    if !missing.is_empty() {
        let is_narrowed = writer.kind == Kind::Enum && read.is_subset(&written);
        let error_type = if is_narrowed { "ENUM_ARRAY_NARROWED" } else { "ENUM_ARRAY_CHANGED" };
        let missing = excerpt(&missing.join(", "));
        let reason = format!("the writer allows {missing}, but the reader does not");
        comparison.add(Step::Here, error_type, reason);
    }
    Ok(())
}
