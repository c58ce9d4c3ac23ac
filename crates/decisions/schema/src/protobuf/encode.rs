//! A payload from JSON, in the form of the decoder or in Protobuf's own JSON mapping.

use base64::Engine as _;
use base64::prelude::BASE64_STANDARD_NO_PAD;

use super::field_mask;
use super::scalar::Scalar;
use super::types::{Field, Id, Kind, Types};
use super::validate::undefined;
use super::well_known::WellKnown;
use super::wire::{Output, Wire};
use crate::Error;
use crate::error::excerpt;
use crate::json::{Json, Value};
use crate::limits::{Budget, check_output, descend};

pub(super) fn encode(types: &Types, id: Id, value: &Json) -> Result<Vec<u8>, Error> {
    let out = Encoder { types, budget: Budget::new() }.message(id, value, 0)?;
    check_output(out.0.len())?;
    Ok(out.0)
}

/// The bytes of base64 in either alphabet, with or without padding.
pub(super) fn base64(text: &str) -> Option<Vec<u8>> {
    let text = text.trim_end_matches('=').replace('-', "+").replace('_', "/");
    BASE64_STANDARD_NO_PAD.decode(text).ok()
}

struct Encoder<'a> {
    types: &'a Types,
    budget: Budget,
}

impl<'a> Encoder<'a> {
    fn message(&mut self, id: Id, value: &Json, depth: usize) -> Result<Output, Error> {
        let definition = self.types.get(id);
        let depth = descend(depth)?;
        let members = value.as_object();

        // The JSON of some built-in messages is the value of one field. No field has the number 0.
        let only_number = match (definition.well_known, &value.value) {
            (Some(WellKnown::Wrapper), _) | (Some(WellKnown::Value), Value::Null) => 1,
            (Some(WellKnown::Value), Value::Number(_)) => 2,
            (Some(WellKnown::Value), Value::String(_)) => 3,
            (Some(WellKnown::Value), Value::Bool(_)) => 4,
            (Some(WellKnown::Value), Value::Object(_)) => 5,
            (Some(WellKnown::Value), Value::Array(_)) => 6,
            (Some(WellKnown::Text(readable)), _) if members.is_none() => {
                return readable.encode(value).ok_or_else(|| mismatch(readable.example(), value));
            }
            (Some(WellKnown::Any), _) if value.get("@type").is_some() => {
                return self.any(value, depth);
            }
            (None, Value::String(text)) if definition.full_name == field_mask::NAME => {
                return Ok(field_mask::encode(text));
            }
            _ => 0,
        };

        if let Some(field) = definition.field(only_number) {
            let mut out = Output::default();
            self.field(&mut out, field, value, depth)?;
            return Ok(out);
        }
        let members = members.ok_or_else(|| mismatch("an object", value))?;
        self.members(id, members.iter(), depth)
    }

    fn any(&mut self, value: &Json, depth: usize) -> Result<Output, Error> {
        let url = value.get("@type").and_then(Json::as_str).unwrap_or_default();
        let id = url.rsplit('/').next().and_then(|name| self.types.message_named(name));
        let id = id.ok_or_else(|| {
            let cause = format!("the schema and its references have no message {}", excerpt(url));
            Error::invalid(cause).in_field("@type")
        })?;

        let members = value.as_object().unwrap_or_default();
        let content = match value.get("value") {
            _ if self.types.get(id).well_known.is_none() => {
                self.members(id, members.iter().filter(|(key, _)| key != "@type"), descend(depth)?)?
            }
            Some(content) if members.len() == 2 => {
                self.message(id, content, depth).map_err(|error| error.in_field("value"))?
            }
            _ => return Err(Error::invalid("this type needs exactly the keys @type and value")),
        };

        let mut out = Output::default();
        out.bytes(1, url);
        if !content.0.is_empty() {
            out.bytes(2, content);
        }
        Ok(out)
    }

    fn members<'j>(
        &mut self,
        id: Id,
        members: impl Iterator<Item = &'j (String, Json)>,
        depth: usize,
    ) -> Result<Output, Error> {
        let definition = self.types.get(id);
        let mut set: Vec<(&'a Field, &Json)> = Vec::new();
        for (key, value) in members {
            let field = self.types.field_named(id, key).ok_or_else(|| {
                let name = excerpt(&definition.full_name);
                Error::invalid(format!("the message {name} has no such field")).in_field(key)
            })?;
            if !value.is_null() || self.holds_null(field) && !field.is_repeated() {
                set.push((field, value));
            }
        }

        self.budget.spend(set.len() + definition.required.len() + definition.oneofs.len())?;
        set.sort_by_key(|(field, _)| field.number);
        let is_missing =
            |number: &&u32| set.binary_search_by_key(*number, |(field, _)| field.number).is_err();
        let missing = definition.required.iter().find(is_missing);
        if let Some(field) = missing.and_then(|number| definition.field(*number)) {
            return Err(Error::invalid("the required field is missing").in_field(&field.name));
        }

        let mut chosen = vec![None::<&str>; definition.oneofs.len()];
        let mut out = Output::default();
        let mut previous = None;
        for (field, value) in set {
            let member = field.oneof.and_then(|index| chosen.get_mut(index));
            let written = if previous.replace(field.number) == Some(field.number) {
                Err(Error::invalid("the field is set twice, under both of its names"))
            } else if let Some(other) = member.and_then(|member| member.replace(&field.name)) {
                let other = excerpt(other);
                Err(Error::invalid(format!("{other} is set too, and both are in one oneof")))
            } else {
                self.field(&mut out, field, value, depth)
            };
            written.map_err(|error| error.in_field(&field.name))?;
        }
        Ok(out)
    }

    fn holds_null(&self, field: &Field) -> bool {
        let (Kind::Message(id) | Kind::Enum(id)) = field.kind else { return false };
        matches!(self.types.get(id).well_known, Some(WellKnown::Value | WellKnown::Null))
    }

    fn field(
        &mut self,
        out: &mut Output,
        field: &Field,
        value: &Json,
        depth: usize,
    ) -> Result<(), Error> {
        if !field.is_repeated() {
            return self.single(out, field, value, !field.has_presence, depth);
        }
        if let Some((key_field, key_type, value_field)) = self.types.map_entry(field) {
            for (key, member) in value.as_object().ok_or_else(|| mismatch("an object", value))? {
                let typed_key = Json::from(match key.parse() {
                    Ok(flag) if key_type == Scalar::Bool => Value::Bool(flag),
                    _ => Value::String(key.clone()),
                });
                let mut entry = Output::default();
                let depth = descend(depth)?;
                self.single(&mut entry, key_field, &typed_key, false, depth)
                    .and_then(|()| self.single(&mut entry, value_field, member, false, depth))
                    .map_err(|error| error.in_field(key))?;
                out.bytes(field.number, entry);
            }
            return Ok(());
        }

        let items = value.as_array().ok_or_else(|| mismatch("an array", value))?;
        let mut packed = Output::default();
        for (index, item) in items.iter().enumerate() {
            let written = if field.is_packed {
                self.bits(field, item).map(|bits| packed.bits(field.kind.wire(), bits))
            } else {
                self.single(out, field, item, false, depth)
            };
            written.map_err(|error| error.in_item(index))?;
        }
        if !packed.0.is_empty() {
            out.bytes(field.number, packed);
        }
        Ok(())
    }

    fn single(
        &mut self,
        out: &mut Output,
        field: &Field,
        value: &Json,
        omits_zero: bool,
        depth: usize,
    ) -> Result<(), Error> {
        self.budget.spend(1)?;
        match (field.kind, field.kind.wire()) {
            (Kind::Message(id) | Kind::Group(id), wire) => {
                out.nested(field.number, wire, &self.message(id, value, depth)?);
            }
            (Kind::Unknown, _) => return Err(undefined(field)),
            (_, Wire::Length) => {
                let bytes = bytes(field, value)?;
                if !omits_zero || !bytes.is_empty() {
                    out.bytes(field.number, bytes);
                }
            }
            (_, wire) => {
                let bits = self.bits(field, value)?;
                if !omits_zero || bits != 0 {
                    out.number(field.number, wire, bits);
                }
            }
        }
        check_output(out.0.len())
    }

    fn bits(&self, field: &Field, value: &Json) -> Result<u64, Error> {
        let bits = match (field.kind, &value.value) {
            (Kind::Enum(_), Value::Null) if self.holds_null(field) => Some(0),
            (Kind::Enum(id), Value::String(name)) => {
                self.types.get(id).constant_named(name).map(|n| i64::from(n).cast_unsigned())
            }
            (Kind::Enum(_), Value::Number(text)) => Scalar::Int32.decimal_bits(text),
            (Kind::Scalar(Scalar::Bool), Value::Bool(flag)) => Some(u64::from(*flag)),
            (Kind::Scalar(scalar), Value::Number(text) | Value::String(text)) => {
                if scalar.is_float() { scalar.float_bits(text) } else { scalar.decimal_bits(text) }
            }
            _ => None,
        };
        bits.ok_or_else(|| match field.kind {
            Kind::Enum(id) => {
                let names = self.types.get(id).constants.iter().take(40);
                let names: Vec<_> = names.map(|(_, name)| name.as_str()).collect();
                mismatch(&format!("one of {}", excerpt(&names.join(", "))), value)
            }
            _ => mismatch(&format!("a value of the type {}", field.type_name), value),
        })
    }
}

fn bytes(field: &Field, value: &Json) -> Result<Vec<u8>, Error> {
    let is_string = field.kind == Kind::Scalar(Scalar::String);
    let encoded = match (&value.value, value.as_object()) {
        (Value::String(text), _) if is_string => return Ok(text.clone().into()),
        (Value::String(text), _) => Some(text.as_str()),
        (_, Some([(key, text)])) if key == "base64" && !field.requires_utf8 => text.as_str(),
        _ => None,
    };
    let expected = if is_string { "a string" } else { "bytes in base64" };
    encoded.and_then(base64).ok_or_else(|| mismatch(expected, value))
}

fn mismatch(expected: &str, found: &Json) -> Error {
    Error::invalid(format!("expected {expected}, found {}", found.describe()))
}
