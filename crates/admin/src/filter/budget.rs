//! Budget of a restricted filter for one record, which limits its time and memory.
//!
//! The functions here subtract a cost and return their input. After the budget is exceeded they return nothing, which
//! ends the filter. An error would not end it, because filters can ignore errors.

use std::cell::Cell;

use jaq_core::{RunPtr, ValXs, native};
use jaq_json::{Num, Val};

use super::Data;

/// Definitions that use the functions of this module.
pub(super) const DEFINITIONS: &str = include_str!("budget.jq");

/// Limit of the sum of all costs.
const TOTAL_MAX: usize = 32 << 20;
/// Limit of the size of one value. A function creates its result before the result is counted.
const SIZE_MAX: usize = 4 << 20;
/// The size of a value without its bytes and elements.
const VALUE_SIZE: usize = 16;
/// Limit of a regular expression.
const PATTERN_BYTES_MAX: usize = 1_000;
/// The compilation of a regular expression costs as much as a search in this number of bytes.
const COMPILATION_SIZE: usize = 256;

thread_local! {
    /// The rest of the budget of the filter that runs on this thread; `None` if it is exceeded.
    static LEFT: Cell<Option<usize>> = const { Cell::new(None) };
}

/// Runs a filter with a new budget; `None` if it exceeds the budget.
pub(super) fn within<T>(run: impl FnOnce() -> T) -> Option<T> {
    LEFT.set(Some(TOTAL_MAX));
    let result = run();
    LEFT.get().and(Some(result))
}

pub(super) fn functions() -> [native::Fun<Data>; 4] {
    let step: RunPtr<Data> = |input| charge(input.1, |_| Some(VALUE_SIZE));
    let value: RunPtr<Data> = |input| charge(input.1, size);
    let pairs: RunPtr<Data> = |mut input| {
        let other = input.0.pop_var();
        charge(input.1, |value| size(value)?.checked_mul(size(&other)? / VALUE_SIZE))
    };
    let regex: RunPtr<Data> = |mut input| {
        let pattern = input.0.pop_var();
        charge(input.1, |text| regex_cost(&pattern, size(text)?))
    };
    [
        native::run::<Data>(("_charge_step", native::v(0), step)),
        native::run::<Data>(("_charge", native::v(0), value)),
        native::run::<Data>(("_charge_pairs", native::v(1), pairs)),
        native::run::<Data>(("_charge_regex", native::v(1), regex)),
    ]
}

/// A cost of `None` exceeds every budget.
fn charge<'a>(value: Val, cost: impl FnOnce(&Val) -> Option<usize>) -> ValXs<'a, Val> {
    let left = LEFT.get().and_then(|left| left.checked_sub(cost(&value)?));
    LEFT.set(left);
    if left.is_none() {
        return Box::new(std::iter::empty());
    }
    native::bome(Ok(value))
}

fn size(value: &Val) -> Option<usize> {
    let contents = match value {
        Val::TStr(bytes) | Val::BStr(bytes) => bytes.len(),
        Val::Num(Num::Dec(digits)) => digits.len(),
        Val::Num(Num::BigInt(number)) => usize::try_from(number.bits()).ok()?,
        Val::Null | Val::Bool(_) | Val::Num(_) => 0,
        Val::Arr(items) => items.iter().map(size).sum::<Option<usize>>()?,
        // Keys are sorted, which can panic without a total order, as among jaq's numbers.
        Val::Obj(map) if !map.keys().all(|key| matches!(key, Val::TStr(_))) => return None,
        Val::Obj(map) => map.keys().chain(map.values()).map(size).sum::<Option<usize>>()?,
    };
    (contents <= SIZE_MAX).then_some(contents + VALUE_SIZE)
}

/// A search can visit each state of the expression for each byte, and copies the positions of the groups.
fn regex_cost(pattern: &Val, text_size: usize) -> Option<usize> {
    let Val::TStr(pattern) = pattern else { return Some(VALUE_SIZE) };
    if pattern.len() > PATTERN_BYTES_MAX {
        return None;
    }
    let pattern = String::from_utf8_lossy(pattern);
    let mut states = pattern.len() + 8;
    let mut factor = 1 + pattern.matches('(').count() / 4;
    for (before, after) in pattern.split('{').zip(pattern.split('{').skip(1)) {
        let rest = after.trim_start_matches(|c: char| c.is_ascii_digit() || c == ',');
        // With the flag x, a count can continue after white space and comments.
        if rest.starts_with(|c: char| c.is_whitespace() || c == '#') {
            return None;
        }
        let counts = after.strip_suffix(rest)?.split(',');
        let count = counts.filter_map(|count| count.parse::<usize>().ok()).fold(1, usize::max);
        // The repetition of one character adds states; that of a group multiplies them.
        if before.ends_with(|c: char| c.is_alphanumeric() || c == ']' || c == '.') {
            states = states.checked_add(count)?;
        } else {
            factor = factor.checked_mul(count)?;
        }
    }
    (states.checked_mul(factor)? / 8).checked_mul(text_size + COMPILATION_SIZE)
}
