//! Options in descriptors: they are the fields and extensions of `FileOptions`, `FieldOptions` and so on.

use super::read::Reader;
use crate::Error;
use crate::limits::{Budget, descend};
use crate::protobuf::built_in;
use crate::protobuf::link::constant;
use crate::protobuf::scalar::Scalar;
use crate::protobuf::syntax::{Setting, Value, extension_name};
use crate::protobuf::types::{BYTES_PER_STEP, Field, Id, Kind, Types};
use crate::protobuf::wire::{Item, Items, Output, Wire, unpack};

/// The message with the options of a `File`, `Field` and so on.
fn message_of(owner: &str) -> Option<Id> {
    built_in::types().message_named(&format!("google.protobuf.{owner}Options"))
}

/// The options that have a definition, by number.
pub(super) fn read(
    reader: &mut Reader<'_>,
    scope: &str,
    parts: &[Item<'_>],
    owner: &str,
) -> Result<Vec<Setting>, Error> {
    let mut options = Vec::new();
    if parts.is_empty() {
        return Ok(options);
    }
    let Some(message) = message_of(owner) else { return Ok(options) };

    for (field, values) in read_fields(reader.types, message, parts, 0, reader.budget)? {
        let extension = extension_name(&field.name);
        let name = match extension {
            Some(full_name) => reader.shorten(scope, full_name)?,
            None => field.name.clone(),
        };
        let is_custom = extension.is_some();
        let setting = |value| Setting { name: name.clone(), is_custom, path: Vec::new(), value };
        options.extend(values.into_iter().map(setting));
    }
    Ok(options)
}

fn read_fields<'a>(
    types: &'a Types,
    message: Id,
    parts: &[Item<'_>],
    depth: usize,
    budget: &mut Budget,
) -> Result<Vec<(&'a Field, Vec<Value>)>, Error> {
    let mut fields = Vec::new();
    for (number, items) in Items::read(parts, budget)?.fields() {
        let Some(field) = types.field(message, number) else { continue };
        let mut items = unpack(items, field.kind.wire(), budget)?;
        items.retain(|item| item.wire == field.kind.wire());

        let mut values = Vec::new();
        for parts in items.chunks(if field.is_repeated() { 1 } else { usize::MAX }) {
            budget.spend(1 + depth + field.name.len() / BYTES_PER_STEP)?;
            values.extend(read_value(types, field.kind, parts, depth, budget)?);
        }
        fields.push((field, values));
    }
    Ok(fields)
}

fn read_value(
    types: &Types,
    kind: Kind,
    parts: &[Item<'_>],
    depth: usize,
    budget: &mut Budget,
) -> Result<Option<Value>, Error> {
    let Some(last) = parts.last() else { return Ok(None) };
    Ok(Some(match kind {
        Kind::Scalar(Scalar::String | Scalar::Bytes) => Value::Text(last.bytes.to_vec()),
        Kind::Scalar(scalar) => Value::Word(scalar.literal(last.bits)),
        Kind::Enum(id) => {
            let name = types.get(id).constant(last.bits as i32);
            budget.spend(name.map_or(0, str::len) / BYTES_PER_STEP)?;
            Value::Word(name.map_or_else(|| Scalar::Int32.literal(last.bits), str::to_owned))
        }
        Kind::Message(id) | Kind::Group(id) => {
            let fields = read_fields(types, id, parts, descend(depth)?, budget)?;
            let members = fields.into_iter().filter_map(|(field, mut values)| {
                let value = if field.is_repeated() { Value::List(values) } else { values.pop()? };
                Some((field.name.clone(), value))
            });
            Value::Message(members.collect())
        }
        Kind::Unknown => return Ok(None),
    }))
}

/// Encodes the options. Those without a definition, and values that do not fit theirs, are omitted.
pub(super) fn write(
    types: &Types,
    scope: &str,
    options: &[Setting],
    owner: &str,
    budget: &mut Budget,
) -> Result<Output, Error> {
    let mut out = Output::default();
    if options.is_empty() {
        return Ok(out);
    }
    let Some(message) = message_of(owner) else { return Ok(out) };

    let mut writer = Writer { types, scope, budget };
    for option in options {
        let key = if option.is_custom { format!("[{}]", option.name) } else { option.name.clone() };
        writer.assign(&mut out, message, &key, &option.path, &option.value)?;
    }
    Ok(out)
}

struct Writer<'a> {
    types: &'a Types,
    scope: &'a str,
    budget: &'a mut Budget,
}

impl Writer<'_> {
    /// Appends the field `key` of a message, with `value` at `path` below it. Parsers merge the parts of a message.
    fn assign(
        &mut self,
        out: &mut Output,
        message: Id,
        key: &str,
        path: &[String],
        value: &Value,
    ) -> Result<(), Error> {
        let types = self.types;
        let field = match extension_name(key) {
            Some(name) => {
                let extension = types.resolve_extension(self.scope, name, self.budget)?;
                extension.and_then(|(_, (extended, field))| (extended == message).then_some(field))
            }
            None => types
                .field_named(message, key)
                .or_else(|| types.field_named(message, &key.to_lowercase())),
        };
        let Some(field) = field else { return Ok(()) };

        let number = field.number;
        let wire = field.kind.wire();
        let items = if path.is_empty() { value.items() } else { std::slice::from_ref(value) };
        for item in items {
            let mut content = Output::default();
            match (field.kind, path.split_first(), item) {
                (Kind::Message(id) | Kind::Group(id), Some((key, rest)), _) => {
                    self.assign(&mut content, id, key, rest, item)?;
                    out.nested(number, wire, &content);
                }
                (Kind::Message(id) | Kind::Group(id), None, Value::Message(members)) => {
                    for (key, member) in members {
                        self.assign(&mut content, id, key, &[], member)?;
                    }
                    out.nested(number, wire, &content);
                }
                (kind, None, _) => match constant(types, kind, item) {
                    Some((_, bytes)) if wire == Wire::Length => out.bytes(number, bytes),
                    Some((bits, _)) => out.number(number, wire, bits),
                    None => {}
                },
                _ => {}
            }
        }
        Ok(())
    }
}
