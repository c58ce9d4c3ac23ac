//! The rules for a new schema that need no other file. They reject files from which no client can generate code.

use std::collections::{BTreeMap, BTreeSet};

use super::scalar::Scalar;
use super::syntax::{Enum, Field, FieldType, File, Label, Message, NUMBER_MAX, Span, entry_name};
use crate::Error;
use crate::error::excerpt;

pub(super) fn check(file: &File) -> Result<(), Error> {
    let root = &file.root;
    let has_types = !root.messages.is_empty() || !root.enums.is_empty() || !root.extends.is_empty();
    let has_header = !file.package.is_empty() || !file.imports.is_empty() || file.is_proto3();
    if !has_types && !has_header && file.services.is_empty() {
        return Err(Error::invalid("the schema is empty"));
    }
    message(file, root)
}

fn message(file: &File, checked: &Message) -> Result<(), Error> {
    unique_names(checked)?;

    let mut numbers = BTreeMap::new();
    for (field, _) in checked.members() {
        let number = i32::try_from(field.number).unwrap_or(i32::MAX);
        if let Some((_, first)) = numbers.insert(number, (field.line, field.name.as_str())) {
            let first = excerpt(first);
            let second = excerpt(&field.name);
            let cause = format!("the fields {first} and {second} both have the number {number}");
            return Err(Error::invalid(cause).at_line(field.line));
        }
    }
    unreserved(&checked.reserved, &numbers)?;

    let extensions = checked.extends.iter().flat_map(|extend| &extend.fields).map(|f| (f, None));
    for (declared, oneof) in checked.members().chain(extensions) {
        if let Some(fault) = fault(file, declared, oneof.is_some()) {
            let cause = format!("the field {} {fault}", excerpt(&declared.name));
            return Err(Error::invalid(cause).at_line(declared.line));
        }
    }

    checked.enums.iter().try_for_each(|declared| enumeration(file, declared))?;
    checked.messages.iter().chain(checked.groups()).try_for_each(|nested| message(file, nested))
}

fn fault(file: &File, field: &Field, is_in_oneof: bool) -> Option<String> {
    if !(1..=NUMBER_MAX.cast_unsigned()).contains(&field.number) {
        return Some(format!("needs a number from 1 to {NUMBER_MAX}"));
    }
    let fault = match (&field.of, field.label, file.is_proto3()) {
        (FieldType::Map(key, _), ..) if Scalar::named(key).is_some_and(Scalar::is_map_key) => None,
        (FieldType::Map(..), ..) => Some("is a map, whose keys must be integers, bool or string"),
        (FieldType::Group(_), _, true) => Some("is a group, which proto3 does not have"),
        (_, Some(Label::Required), true) => Some("is required, which proto3 does not allow"),
        (_, None, false) if !is_in_oneof => Some(
            "must be optional, required or repeated, unless the file begins with syntax = \
             \"proto3\";",
        ),
        _ => None,
    };
    fault.map(str::to_owned)
}

fn unique_names(parent: &Message) -> Result<(), Error> {
    let messages = parent.messages.iter().chain(parent.groups());
    let maps = parent.fields.iter().filter(|field| matches!(field.of, FieldType::Map(..)));
    let types = (messages.map(|message| (message.line, message.name.clone())))
        .chain(parent.enums.iter().map(|declared| (declared.line, declared.name.clone())))
        .chain(maps.map(|field| (field.line, entry_name(&field.name))));
    unique(types)?;
    unique(parent.declared_fields().map(|field| (field.line, field.name.clone())))
}

fn unique(names: impl Iterator<Item = (usize, String)>) -> Result<(), Error> {
    let mut lines = BTreeMap::new();
    for (line, name) in names {
        if let Some(other) = lines.insert(name.clone(), line) {
            let cause = format!("the name {} is defined twice", excerpt(&name));
            return Err(Error::invalid(cause).at_line(line.max(other)));
        }
    }
    Ok(())
}

fn enumeration(file: &File, checked: &Enum) -> Result<(), Error> {
    let constants = checked.constants.iter();
    unique(constants.clone().map(|constant| (constant.line, constant.name.clone())))?;
    let numbers: BTreeMap<_, _> = constants
        .map(|constant| (constant.number, (constant.line, constant.name.as_str())))
        .collect();
    let fault = if numbers.is_empty() {
        "has no constants"
    } else if file.is_proto3() && !numbers.contains_key(&0) {
        // It need not be the first: normalization sorts negative numbers before it.
        "needs a constant for 0 in proto3"
    } else {
        return unreserved(&checked.reserved, &numbers);
    };
    let cause = format!("the enum {} {fault}", excerpt(&checked.name));
    Err(Error::invalid(cause).at_line(checked.line))
}

/// `used` has the line and name of each number.
fn unreserved(reserved: &[Vec<Span>], used: &BTreeMap<i32, (usize, &str)>) -> Result<(), Error> {
    let mut names = BTreeSet::new();
    for span in reserved.iter().flatten() {
        if let Span::Name(name) = span {
            names.insert(name.as_str());
        } else if let Some((start, end)) = span.bounds()
            && let Some((number, (line, name))) = used.range(start..=end).next()
        {
            let cause = format!("the number {number} of {} is reserved", excerpt(name));
            return Err(Error::invalid(cause).at_line(*line));
        }
    }

    match used.values().find(|(_, name)| names.contains(name)) {
        Some((line, name)) => {
            Err(Error::invalid(format!("the name {} is reserved", excerpt(name))).at_line(*line))
        }
        None => Ok(()),
    }
}
