//! A payload as JSON text, with the fields in the order of their numbers.

use std::collections::BTreeMap;

use base64::Engine as _;
use base64::prelude::BASE64_STANDARD;

use super::field_mask;
use super::scalar::Scalar;
use super::types::{Definition, Field, Id, Kind, Types};
use super::validate;
use super::well_known::WellKnown;
use super::wire::{self, Item, Items, Wire};
use crate::json::write_string;
use crate::limits::{Budget, check_output, descend};
use crate::{Error, Notation};

pub(super) fn decode(
    types: &Types,
    id: Id,
    notation: Notation,
    bytes: &[u8],
) -> Result<String, Error> {
    // The decoder skips values that later ones replace, and relies on the wire types.
    validate::message(types, id, bytes, 0, &mut Budget::new())?;
    decode_parts(types, id, notation, &[Item::message(bytes)])
}

/// The same for the occurrences of a valid message.
pub(super) fn decode_parts(
    types: &Types,
    id: Id,
    notation: Notation,
    parts: &[Item<'_>],
) -> Result<String, Error> {
    let mut decoder = Decoder { types, notation, out: String::new(), budget: Budget::new() };
    decoder.message(id, parts, 0)?;
    check_output(decoder.out.len())?;
    Ok(decoder.out)
}

/// The fields of a message, without the members of oneofs that a later member replaces.
pub(super) fn items<'b>(
    definition: &Definition,
    parts: &[Item<'b>],
    budget: &mut Budget,
) -> Result<Items<'b>, Error> {
    budget.spend(definition.fields.len() + definition.oneofs.len())?;
    let mut items = wire::read_all(parts, budget)?;
    if !definition.oneofs.is_empty() {
        let mut chosen = vec![None; definition.oneofs.len()];
        items.reverse();
        items.retain(|item| {
            let oneof = definition.field(item.number).and_then(|field| field.oneof);
            let Some(member) = oneof.and_then(|index| chosen.get_mut(index)) else {
                return true;
            };
            let is_last = *member.get_or_insert(item.number) == item.number;
            if !is_last {
                // No field has the number 0, so all earlier values are dropped.
                *member = Some(0);
            }
            is_last
        });
        items.reverse();
    }
    Ok(Items::new(items))
}

struct Decoder<'a> {
    types: &'a Types,
    notation: Notation,
    out: String,
    budget: Budget,
}

impl Decoder<'_> {
    fn message(&mut self, id: Id, parts: &[Item<'_>], depth: usize) -> Result<(), Error> {
        let definition = self.types.get(id);
        let depth = descend(depth)?;
        let items = items(definition, parts, &mut self.budget)?;
        match (definition.well_known, definition.fields.first()) {
            (Some(WellKnown::Wrapper), Some(only)) => {
                return self.field(only, items.all(only.number), depth);
            }
            (Some(WellKnown::Value), Some(null)) => {
                let set = items.fields().find_map(|(number, occurrences)| {
                    Some((definition.field(number)?, occurrences))
                });
                let (field, occurrences) = set.unwrap_or((null, &[]));
                let is_double = field.kind == Kind::Scalar(Scalar::Double);
                if is_double
                    && occurrences.last().is_some_and(|item| !f64::from_bits(item.bits).is_finite())
                {
                    // It would return as a string.
                    return Err(Error::limit("JSON has no such number for a Value"));
                }
                return self.single(field, occurrences, depth);
            }
            (Some(WellKnown::Text(readable)), _) => {
                if let Some(text) = readable.decode(&items) {
                    self.out.push_str(&text);
                    return Ok(());
                }
            }
            (None, _)
                if self.notation == Notation::Standard
                    && definition.full_name == field_mask::NAME =>
            {
                if let Some(text) = field_mask::decode(&items) {
                    write_string(&mut self.out, &text);
                    return Ok(());
                }
            }
            _ => {}
        }

        self.out.push('{');
        if definition.well_known != Some(WellKnown::Any) || !self.any(&items, depth)? {
            self.members(id, &items, depth)?;
        }
        self.out.push('}');
        Ok(())
    }

    fn members(&mut self, id: Id, items: &Items<'_>, depth: usize) -> Result<(), Error> {
        let types = self.types;
        let definition = self.types.get(id);
        for field in &definition.fields {
            let occurrences = items.all(field.number);
            if !occurrences.is_empty() || field.has_value_when_absent() {
                match self.notation {
                    Notation::Readable => self.key(&field.name)?,
                    Notation::Standard => self.key(&field.name_in_json())?,
                }
                self.field(field, occurrences, depth)
                    .map_err(|error| error.in_field(&field.name))?;
            }
        }

        for (number, occurrences) in
            items.fields().filter(|(number, _)| definition.field(*number).is_none())
        {
            match types.extension(id, number) {
                Some(field) => {
                    self.key(&field.name)?;
                    self.field(field, occurrences, depth)
                        .map_err(|error| error.in_field(&field.name))?;
                }
                None => self.unknown(number, occurrences)?,
            }
        }
        Ok(())
    }

    /// Writes the type and the members of an `Any`, if the schema has that type and the bytes fit it.
    fn any(&mut self, items: &Items<'_>, depth: usize) -> Result<bool, Error> {
        let url = str::from_utf8(items.bytes(1)).unwrap_or_default();
        let content = Item::message(items.bytes(2));
        let id = url.rsplit('/').next().and_then(|name| self.types.message_named(name));
        let Some(id) = id else { return Ok(false) };
        if validate::message(self.types, id, content.bytes, depth, &mut self.budget).is_err() {
            return Ok(false);
        }

        self.key("@type")?;
        write_string(&mut self.out, url);
        if self.types.get(id).well_known.is_some() {
            self.key("value")?;
            self.message(id, &[content], depth)?;
        } else {
            let items = self::items(self.types.get(id), &[content], &mut self.budget)?;
            self.members(id, &items, descend(depth)?)?;
        }
        Ok(true)
    }

    /// A field that the schema does not have is shown by its number, so that no data is hidden.
    fn unknown(&mut self, number: u32, items: &[Item<'_>]) -> Result<(), Error> {
        self.key(&number.to_string())?;
        self.out.push('[');
        for item in items {
            self.separate()?;
            match item.wire {
                Wire::Length | Wire::Group => self.bytes(item.bytes)?,
                _ => Scalar::Uint64.write(item.bits, &mut self.out),
            }
        }
        self.out.push(']');
        Ok(())
    }

    fn field(&mut self, field: &Field, items: &[Item<'_>], depth: usize) -> Result<(), Error> {
        if !field.is_repeated() {
            return self.single(field, items, depth);
        }
        if let Some((_, key, value)) = self.types.map_entry(field) {
            return self.map(key, value, items, depth);
        }

        self.out.push('[');
        let items = wire::unpack(items, field.kind.wire(), &mut self.budget)?;
        for (index, item) in items.into_iter().enumerate() {
            self.separate()?;
            self.single(field, &[item], descend(depth)?).map_err(|error| error.in_item(index))?;
        }
        self.out.push(']');
        Ok(())
    }

    fn map(
        &mut self,
        key: Scalar,
        value: &Field,
        entries: &[Item<'_>],
        depth: usize,
    ) -> Result<(), Error> {
        let mut members = Vec::new();
        let mut indexes = BTreeMap::new();
        for entry in entries {
            let items = Items::read(&[*entry], &mut self.budget)?;
            let name = match key {
                Scalar::String => String::from_utf8_lossy(items.bytes(1)).into_owned(),
                _ => key.literal(items.bits(1)),
            };
            let index = *indexes.entry(name.clone()).or_insert(members.len());
            match members.get_mut(index) {
                Some((_, replaced)) => *replaced = items,
                None => members.push((name, items)),
            }
        }

        self.out.push('{');
        for (name, items) in members {
            self.key(&name)?;
            self.field(value, items.all(2), descend(depth)?).map_err(|e| e.in_field(&name))?;
        }
        self.out.push('}');
        Ok(())
    }

    /// One value: the last of the items, all of them for a message, or the default.
    fn single(&mut self, field: &Field, items: &[Item<'_>], depth: usize) -> Result<(), Error> {
        let default = || field.default.as_ref().map(|(bits, bytes)| (*bits, bytes.as_slice()));
        let last = items.last().map(|item| (item.bits, item.bytes));
        let (bits, bytes) = last.or_else(default).unwrap_or_default();

        match field.kind {
            Kind::Message(id) | Kind::Group(id) => return self.message(id, items, depth),
            // The absent value of a map entry; validation has rejected others.
            Kind::Unknown => self.out.push_str("null"),
            Kind::Enum(id) => match (self.types.get(id), bits as i32) {
                (definition, _) if definition.well_known == Some(WellKnown::Null) => {
                    self.out.push_str("null")
                }
                (definition, number) => match definition.constant(number) {
                    Some(name) => write_string(&mut self.out, name),
                    None => Scalar::Int32.write(bits, &mut self.out),
                },
            },
            Kind::Scalar(Scalar::Bytes) if self.notation == Notation::Standard => {
                check_output(self.out.len() + bytes.len())?;
                write_string(&mut self.out, &BASE64_STANDARD.encode(bytes));
            }
            Kind::Scalar(Scalar::Bytes) => self.bytes(bytes)?,
            // JavaScript would round these numbers.
            Kind::Scalar(
                long @ (Scalar::Int64
                | Scalar::Uint64
                | Scalar::Sint64
                | Scalar::Fixed64
                | Scalar::Sfixed64),
            ) if self.notation == Notation::Standard => {
                write_string(&mut self.out, &long.literal(bits))
            }
            Kind::Scalar(Scalar::String) => match str::from_utf8(bytes) {
                Ok(text) => {
                    check_output(self.out.len() + text.len())?;
                    write_string(&mut self.out, text);
                }
                Err(_) => self.bytes(bytes)?,
            },
            Kind::Scalar(scalar) => match scalar.special(bits) {
                None => scalar.write(bits, &mut self.out),
                Some(f64::INFINITY) => self.out.push_str("\"Infinity\""),
                Some(f64::NEG_INFINITY) => self.out.push_str("\"-Infinity\""),
                Some(_) => self.out.push_str("\"NaN\""),
            },
        }
        Ok(())
    }

    fn bytes(&mut self, bytes: &[u8]) -> Result<(), Error> {
        check_output(self.out.len() + bytes.len())?;
        self.out.push_str("{\"base64\":\"");
        BASE64_STANDARD.encode_string(bytes, &mut self.out);
        self.out.push_str("\"}");
        Ok(())
    }

    fn key(&mut self, name: &str) -> Result<(), Error> {
        self.separate()?;
        write_string(&mut self.out, name);
        self.out.push(':');
        Ok(())
    }

    /// Begins a member or item.
    fn separate(&mut self) -> Result<(), Error> {
        if !self.out.ends_with(['{', '[']) {
            self.out.push(',');
        }
        check_output(self.out.len())
    }
}
