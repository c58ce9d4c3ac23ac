//! The types of a union in JSON. A value has no wrapper with the name of its type, unless it would get another type, or
//! none, without one.

use super::defaults::non_finite;
use super::encoder::{base64_text, branch_of};
use super::logical::Logical;
use super::types::{Id, Kind, Type, Types};
use crate::json::{self, Comments, Json, Value};
use crate::limits::Budget;

/// How well a value has the form of a type, the best first. It is ambiguous if two types of the best rank accept it.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Rank {
    /// The value names the type.
    Named,
    /// The decoder writes the type in this form.
    Exact,
    /// The same for a type of numbers, after a narrower one.
    Wide,
    Possible,
    PossibleWide,
    Last,
}

/// `None` if the type has no such values.
pub(super) fn rank(candidate: &Type, value: &Json, is_default: bool) -> Option<Rank> {
    let exact_if = |is_exact| if is_exact { Rank::Exact } else { Rank::Possible };
    let has_fraction = |text: &str| text.contains(['.', 'e', 'E']);
    let is_decimal =
        matches!(candidate.logical, Some(Logical::Decimal { .. } | Logical::BigDecimal));
    Some(match (&candidate.kind, &value.value) {
        (Kind::Null, Value::Null)
        | (Kind::Boolean, Value::Bool(_))
        | (Kind::String | Kind::Enum(_), Value::String(_))
        | (Kind::Array(_), Value::Array(_))
        | (Kind::Map(_), Value::Object(_)) => Rank::Exact,
        (Kind::Record(record), Value::Object(members)) => {
            exact_if(is_default || members.len() == record.fields.len())
        }
        (Kind::Long, Value::Number(_)) if candidate.logical.is_none() => Rank::Wide,
        (Kind::Int | Kind::Long, Value::Number(_)) => exact_if(candidate.logical.is_none()),
        (Kind::Int | Kind::Long, Value::String(_)) if candidate.logical.is_some() => Rank::Exact,
        (Kind::Float, Value::Number(text)) => {
            let narrowed = text.parse::<f32>().ok().and_then(|n| n.to_string().parse::<f64>().ok());
            if narrowed == text.parse().ok() { exact_if(has_fraction(text)) } else { Rank::Last }
        }
        (Kind::Double, Value::Number(text)) if has_fraction(text) => Rank::Wide,
        (Kind::Double, Value::Number(_)) => Rank::PossibleWide,
        (Kind::Float, Value::String(text)) if non_finite(text).is_some() => Rank::Possible,
        (Kind::Double, Value::String(text)) if non_finite(text).is_some() => Rank::PossibleWide,
        (Kind::Bytes | Kind::Fixed(_), Value::Number(_)) if is_decimal => Rank::Wide,
        (Kind::Bytes | Kind::Fixed(_), Value::String(_)) => {
            exact_if(matches!(candidate.logical, Some(Logical::Uuid)))
        }
        (Kind::Bytes | Kind::Fixed(_), Value::Object(_))
            if base64_text(value).is_some()
                || matches!(candidate.logical, Some(Logical::Duration)) =>
        {
            Rank::Exact
        }
        _ => return None,
    })
}

/// Whether `text`, a decoded value of the type `branch`, needs the name of that type. It does if `budget` ends.
pub(super) fn needs_name(
    types: &Types,
    union: Id,
    branches: &[Id],
    branch: Id,
    text: &str,
    budget: &mut Budget,
) -> bool {
    let key = text.strip_prefix("{\"");
    let is_rival = |other: &Id| {
        let candidate = types.get(*other);
        let after_name = key.and_then(|key| key.strip_prefix(candidate.full_name()));
        after_name.is_some_and(|rest| rest.starts_with('"'))
            || *other != branch && may_accept(candidate, types.get(branch), text)
    };
    if budget.spend(branches.len() / 16).is_ok() && !branches.iter().any(is_rival) {
        return false;
    }

    // The value may be ambiguous, so the encoder decides which type it would get.
    if budget.spend(text.len() / 16).is_err() {
        return true;
    }
    let Ok(value) = json::parse(text, Comments::Rejected) else { return true };

    // An object with the name of its own type as the key would be taken for a wrapper.
    let own_name = types.get(branch).full_name();
    let looks_wrapped = matches!(value.as_object(), Some([(key, _)]) if key == own_name);
    looks_wrapped || branch_of(types, union, &value, budget) != Some(branch)
}

/// Whether a type can accept a decoded value of another one with the same or a better rank. This is cheap.
fn may_accept(candidate: &Type, other: &Type, text: &str) -> bool {
    match (&candidate.kind, &other.kind, text.as_bytes().first()) {
        (Kind::Record(record), Kind::Record(other), _) => {
            record.fields.len() == other.fields.len()
                && other.fields.iter().all(|field| record.indexes.contains_key(&field.name))
        }
        (Kind::Null | Kind::Boolean | Kind::Array(_), ..)
        | (.., Some(b'n' | b't' | b'f' | b'[')) => false,
        (Kind::Record(_) | Kind::Map(_), _, first) => first == Some(&b'{'),
        (Kind::String | Kind::Enum(_), _, first) => first == Some(&b'"'),
        (Kind::Int | Kind::Long, _, Some(b'"')) => candidate.logical.is_some(),
        (Kind::Float | Kind::Double, Kind::String | Kind::Enum(_), _) => false,
        (Kind::Int | Kind::Long | Kind::Float | Kind::Double, _, first) => first != Some(&b'{'),
        _ => true,
    }
}
