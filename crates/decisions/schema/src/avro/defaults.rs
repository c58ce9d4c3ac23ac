//! The default values of fields.

use super::printer::java_double;
use super::types::{Id, Kind, Types};
use crate::Error;
use crate::error::excerpt;
use crate::json::{Json, Value};
use crate::limits::{Budget, descend};

/// The floating-point number for which JSON has only this string.
pub(super) fn non_finite(text: &str) -> Option<f64> {
    match text {
        "NaN" => Some(f64::NAN),
        "Infinity" => Some(f64::INFINITY),
        "-Infinity" => Some(f64::NEG_INFINITY),
        _ => None,
    }
}

/// The default as Java keeps it: for a floating-point field, a number in quotes is a number.
pub(super) fn read(kind: &Kind, written: &Json) -> Json {
    if matches!(kind, Kind::Float | Kind::Double)
        && let Some(text) = written.as_str()
        && let Ok(number) = text.trim().parse::<f64>()
        && number.is_finite()
    {
        return Json { line: written.line, value: Value::Number(java_double(number)) };
    }
    written.clone()
}

/// Checks the defaults of the types from `first` on.
pub(super) fn check(types: &Types, first: Id, budget: &mut Budget) -> Result<(), Error> {
    for avro_type in types.0.iter().skip(first) {
        let Kind::Record(record) = &avro_type.kind else { continue };
        for field in &record.fields {
            let Some(default) = &field.default else { continue };
            let is_valid = is_valid(types, field.of, default, 0, budget);
            if !is_valid.map_err(|error| error.in_field(&field.name).at_line(default.line))? {
                let remedy =
                    if default.is_null() { r#"; a union with "null" allows it"# } else { "" };
                let cause = format!(
                    "the default of the field `{}`, {}, is not of the type {}{remedy}",
                    excerpt(&field.name),
                    default.describe(),
                    types.describe(field.of),
                );
                return Err(Error::invalid(cause).at_line(default.line));
            }
        }
    }
    Ok(())
}

/// As lax as Java, which takes any string for an enum or fixed type, and ignores unknown fields.
fn is_valid(
    types: &Types,
    id: Id,
    value: &Json,
    depth: usize,
    budget: &mut Budget,
) -> Result<bool, Error> {
    budget.spend(1)?;
    let parts: Vec<(Id, Option<&Json>)> = match (&types.get(id).kind, &value.value) {
        (Kind::Union(branches), _) => {
            for &branch in branches {
                if is_valid(types, branch, value, depth, budget)? {
                    return Ok(true);
                }
            }
            return Ok(false);
        }
        (Kind::Array(of), Value::Array(items)) => {
            items.iter().map(|item| (*of, Some(item))).collect()
        }
        (Kind::Map(of), Value::Object(members)) => {
            members.iter().map(|(_, member)| (*of, Some(member))).collect()
        }
        (Kind::Record(record), Value::Object(members)) => {
            let mut parts: Vec<_> =
                record.fields.iter().map(|field| (field.of, field.default.as_ref())).collect();
            for (name, member) in members {
                budget.spend(1 + name.len() / 64)?;
                let part = record.indexes.get(name).and_then(|index| parts.get_mut(*index));
                if let Some((_, value)) = part {
                    *value = Some(member);
                }
            }
            parts
        }
        (Kind::Int, _) => return Ok(value.as_i64().is_some_and(|n| i32::try_from(n).is_ok())),
        (Kind::Long, _) => return Ok(value.as_i64().is_some()),
        (Kind::Float | Kind::Double, Value::String(text)) => return Ok(non_finite(text).is_some()),
        (Kind::Null, Value::Null)
        | (Kind::Boolean, Value::Bool(_))
        | (Kind::Float | Kind::Double, Value::Number(_))
        | (Kind::String | Kind::Bytes | Kind::Fixed(_) | Kind::Enum(_), Value::String(_)) => {
            return Ok(true);
        }
        _ => return Ok(false),
    };

    budget.spend(parts.len())?;
    let depth = descend(depth)?;
    for (part_type, part) in parts {
        let Some(part) = part else { return Ok(false) };
        if !is_valid(types, part_type, part, depth, budget)? {
            return Ok(false);
        }
    }
    Ok(true)
}

/// Whether Java converts a default to a value. For a number or string, it tries only the first type of a union.
pub(super) fn is_read_by_java(types: &Types, id: Id, value: &Json) -> bool {
    match (&types.get(id).kind, &value.value) {
        (Kind::Union(all), _) => all.first().is_some_and(|of| is_read_by_java(types, *of, value)),
        (Kind::Int | Kind::Long, Value::Number(_)) => value.as_i64().is_some(),
        (Kind::Float | Kind::Double, Value::String(text)) => non_finite(text).is_some(),
        (Kind::Float | Kind::Double, Value::Number(_))
        | (Kind::String | Kind::Bytes | Kind::Fixed(_) | Kind::Enum(_), Value::String(_)) => true,
        (_, value) => !matches!(value, Value::Number(_) | Value::String(_)),
    }
}

/// Gives the numbers of floating-point types their precision and a fraction. For a union, the first type counts.
pub(super) fn normalize(types: &Types, id: Id, value: &mut Json) {
    match (&types.get(id).kind, &mut value.value) {
        (kind @ (Kind::Float | Kind::Double), Value::Number(text)) => {
            let mut number = text.parse::<f64>().ok();
            if matches!(kind, Kind::Float) {
                number = number.and_then(|number| format!("{:e}", number as f32).parse().ok());
            }
            if let Some(number) = number.filter(|number| number.is_finite()) {
                *text = java_double(number);
            }
        }
        (Kind::Array(of), Value::Array(items)) => {
            items.iter_mut().for_each(|item| normalize(types, *of, item));
        }
        (Kind::Map(of), Value::Object(members)) => {
            members.iter_mut().for_each(|(_, member)| normalize(types, *of, member));
        }
        (Kind::Record(record), Value::Object(members)) => {
            for (name, member) in members {
                if let Some(field) = record.field(name) {
                    normalize(types, field.of, member);
                }
            }
        }
        (Kind::Union(branches), _) => {
            if let Some(first) = branches.first() {
                normalize(types, *first, value);
            }
        }
        _ => {}
    }
}
