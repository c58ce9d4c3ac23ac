//! The check of a payload, in one pass and without an output.

use super::types::{Field, Id, Kind, Types};
use super::wire::{self, Item, Wire};
use crate::Error;
use crate::error::excerpt;
use crate::limits::{Budget, descend};

/// Checks a message. Unknown fields pass, as in all Protobuf libraries; a known field must have its wire type.
pub(super) fn message(
    types: &Types,
    id: Id,
    bytes: &[u8],
    depth: usize,
    budget: &mut Budget,
) -> Result<(), Error> {
    let definition = types.get(id);
    let depth = descend(depth)?;
    budget.spend(definition.required.len())?;
    let mut is_set = vec![false; definition.required.len()];

    let mut rest = bytes;
    while !rest.is_empty() {
        let start = bytes.len() - rest.len();
        let item = wire::read(&mut rest, budget)?;
        let Some(field) =
            definition.field(item.number).or_else(|| types.extension(id, item.number))
        else {
            continue;
        };
        value(types, field, item, depth, budget)
            .map_err(|error| locate(error, field, bytes.get(..start).unwrap_or_default()))?;
        if let Ok(index) = definition.required.binary_search(&item.number)
            && let Some(is_set) = is_set.get_mut(index)
        {
            *is_set = true;
        }
    }

    let missing = definition.required.iter().zip(is_set).find(|(_, is_set)| !is_set);
    match missing.and_then(|(number, _)| definition.field(*number)) {
        Some(field) => Err(Error::invalid("the required field is missing").in_field(&field.name)),
        None => Ok(()),
    }
}

#[inline]
fn value(
    types: &Types,
    field: &Field,
    item: Item<'_>,
    depth: usize,
    budget: &mut Budget,
) -> Result<(), Error> {
    let wire = field.kind.wire();
    match field.kind {
        Kind::Unknown => Err(undefined(field)),
        _ if item.wire == Wire::Length && wire.is_number() && field.is_repeated() => {
            let mut rest = item.bytes;
            while !rest.is_empty() {
                budget.spend(1)?;
                wire::read_value(item.number, wire, &mut rest)?;
            }
            Ok(())
        }
        _ if item.wire != wire => Err(Error::invalid(format!(
            "the type is {}, but the record has {}",
            excerpt(&field.type_name),
            item.wire.describe()
        ))),
        Kind::Message(id) | Kind::Group(id) => message(types, id, item.bytes, depth, budget),
        _ if field.requires_utf8 && str::from_utf8(item.bytes).is_err() => {
            Err(Error::invalid("the string is not UTF-8"))
        }
        _ => Ok(()),
    }
}

pub(super) fn undefined(field: &Field) -> Error {
    Error::invalid(format!("the schema does not define the type {}", excerpt(&field.type_name)))
}

/// Adds the field to the path. The index of an item is counted only now, in the bytes `before` it.
#[cold]
fn locate(mut error: Error, field: &Field, before: &[u8]) -> Error {
    if field.is_repeated() && !field.kind.wire().is_number() {
        let mut rest = before;
        let mut budget = Budget::new();
        let earlier = std::iter::from_fn(|| wire::read(&mut rest, &mut budget).ok());
        error = error.in_item(earlier.filter(|item| item.number == field.number).count());
    }
    error.in_field(&field.name)
}
