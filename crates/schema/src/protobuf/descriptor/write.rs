//! The descriptor of a syntax tree, as clients can load it.

use std::collections::BTreeSet;
use std::fmt::Write as _;

use super::{TYPE_ENUM, TYPE_GROUP, TYPE_MESSAGE, options};
use crate::Error;
use crate::limits::Budget;
use crate::protobuf::link::{constant, unknown_type};
use crate::protobuf::scalar::Scalar;
use crate::protobuf::syntax::{
    Enum, FEATURES, Field, FieldType, File, ImportKind, Label, Message, NUMBER_MAX, Service,
    Setting, Span, Value, entry_fields, entry_name, find, join, json_name,
};
use crate::protobuf::types::{BYTES_PER_STEP, Kind, Types};
use crate::protobuf::wire::Output;

const EDITION_2023: i32 = 1_000;

pub(super) fn file(file: &File, types: &Types) -> Result<Output, Error> {
    let mut writer =
        Writer { file, types, budget: Budget::new(), used: BTreeSet::new(), has_features: false };
    let scope = file.package.as_str();
    let mut body = Output::default();
    writer.declarations(&mut body, scope, &file.root, [4, 5, 7])?;
    for service in &file.services {
        body.bytes(6, writer.service(scope, service)?);
    }
    writer.options(&mut body, 8, scope, &file.root.options, "File")?;
    let mut out = Output::default();
    // The name of the file is not part of a schema. Clients replace this one.
    out.bytes(1, "default");
    if !scope.is_empty() {
        out.bytes(2, scope);
    }
    writer.imports(&mut out);
    out.0.append(&mut body.0);
    if file.is_proto3() {
        out.bytes(12, "proto3");
    } else if writer.has_features {
        out.bytes(12, "editions");
        out.int(14, EDITION_2023);
    }
    Ok(out)
}

struct Writer<'a> {
    file: &'a File,
    types: &'a Types,
    budget: Budget,
    /// The files whose types are used.
    used: BTreeSet<&'a str>,
    /// Clients accept features only in an edition.
    has_features: bool,
}

impl Writer<'_> {
    /// Clients require each import to exist, and each used file to be imported. The registry requires neither.
    fn imports(&self, out: &mut Output) {
        let mut visible = BTreeSet::new();
        let mut pending = Vec::new();
        for import in &self.file.imports {
            if self.types.file(&import.path).is_some() && visible.insert(import.path.as_str()) {
                out.bytes(3, &import.path);
                match import.kind {
                    ImportKind::Plain => {}
                    ImportKind::Public => out.int(10, pending.len() as i64),
                    ImportKind::Weak => out.int(11, pending.len() as i64),
                }
                pending.push(import.path.as_str());
            }
        }
        while let Some(path) = pending.pop() {
            let public = self.types.file(path).into_iter().flat_map(|file| &file.public_imports);
            pending.extend(public.map(String::as_str).filter(|path| visible.insert(*path)));
        }
        self.used.difference(&visible).for_each(|path| out.bytes(3, path));
    }

    fn options(
        &mut self,
        out: &mut Output,
        number: u32,
        scope: &str,
        options: &[Setting],
        owner: &str,
    ) -> Result<(), Error> {
        self.has_features |= options.iter().any(|one| !one.is_custom && one.name == FEATURES);
        let encoded = options::write(self.types, scope, options, owner, &mut self.budget)?;
        if !encoded.0.is_empty() {
            out.bytes(number, encoded);
        }
        Ok(())
    }

    /// Appends the messages, enums and extensions of a file or message, as the fields with these numbers.
    fn declarations(
        &mut self,
        out: &mut Output,
        scope: &str,
        parent: &Message,
        [messages, enums, extensions]: [u32; 3],
    ) -> Result<(), Error> {
        // Groups and the entries of maps come last, so that the message indexes are those of the text.
        for message in parent.messages.iter().chain(parent.groups()) {
            out.bytes(messages, self.message(scope, message)?);
        }
        for field in &parent.fields {
            if let FieldType::Map(key, value) = &field.of {
                let entry = Message {
                    name: entry_name(&field.name),
                    fields: entry_fields([key, value]).into(),
                    options: vec![Setting::standard("map_entry", Value::Word("true".to_owned()))],
                    ..Message::default()
                };
                out.bytes(messages, self.message(scope, &entry)?);
            }
        }
        for declared in &parent.enums {
            out.bytes(enums, self.enumeration(scope, declared)?);
        }
        for extend in &parent.extends {
            for field in &extend.fields {
                let mut encoded = self.field(scope, field)?;
                self.type_name(&mut encoded, 2, scope, &extend.extendee)?;
                out.bytes(extensions, encoded);
            }
        }
        Ok(())
    }

    fn message(&mut self, outer: &str, message: &Message) -> Result<Output, Error> {
        let mut out = named(&message.name);
        let scope = &join(outer, &message.name);
        let mut oneofs = Vec::new();
        let mut members: Vec<_> = message.fields.iter().map(|field| (field, None)).collect();
        for oneof in message.oneofs.iter().filter(|oneof| !oneof.fields.is_empty()) {
            members.extend(oneof.fields.iter().map(|field| (field, Some(oneofs.len()))));
            let mut encoded = named(&oneof.name);
            self.options(&mut encoded, 2, scope, &oneof.options, "Oneof")?;
            oneofs.push(encoded);
        }
        let names = members.iter().map(|(field, _)| &field.name);
        let mut names: BTreeSet<_> =
            names.chain(message.oneofs.iter().map(|oneof| &oneof.name)).cloned().collect();
        for (field, mut oneof) in members {
            if self.is_proto3_optional(field) {
                let mut name = format!("_{}", field.name.strip_prefix('_').unwrap_or(&field.name));
                while !names.insert(name.clone()) {
                    self.budget.spend(1 + name.len() / BYTES_PER_STEP)?;
                    name.insert(0, 'X');
                }
                oneof = Some(oneofs.len());
                oneofs.push(named(&name));
            }
            let mut encoded = self.field(scope, field)?;
            if let Some(index) = oneof {
                encoded.int(9, index as i64);
            }
            out.bytes(2, encoded);
        }
        self.declarations(&mut out, scope, message, [3, 4, 6])?;
        for ranges in &message.extension_ranges {
            for mut range in ranges.spans.iter().filter_map(|span| range(span, true)) {
                self.options(&mut range, 3, scope, &ranges.options, "ExtensionRange")?;
                out.bytes(5, range);
            }
        }
        self.options(&mut out, 7, scope, &message.options, "Message")?;
        oneofs.iter().for_each(|oneof| out.bytes(8, oneof));
        reserved(&mut out, &message.reserved, [9, 10], true);
        Ok(out)
    }

    fn is_proto3_optional(&self, field: &Field) -> bool {
        self.file.is_proto3() && field.label == Some(Label::Optional)
    }

    fn field(&mut self, scope: &str, field: &Field) -> Result<Output, Error> {
        let mut out = named(&field.name);
        out.int(3, field.number);
        let label = match (field.label, &field.of) {
            (Some(Label::Repeated), _) | (_, FieldType::Map(..)) => 3,
            (Some(Label::Required), _) => 2,
            _ => 1,
        };
        out.int(4, label);
        let mut own_type = |name: &str, code: i32| {
            out.bytes(6, format!(".{}", join(scope, name)));
            (Kind::Unknown, code)
        };
        let (kind, code) = match &field.of {
            FieldType::Map(..) => own_type(&entry_name(&field.name), TYPE_MESSAGE),
            FieldType::Group(body) => own_type(&body.name, TYPE_GROUP),
            FieldType::Named(name) => match self.type_name(&mut out, 6, scope, name) {
                Ok(kind @ Kind::Scalar(scalar)) => (kind, scalar as i32),
                Ok(kind @ Kind::Enum(_)) => (kind, TYPE_ENUM),
                other => (other.map_err(|error| error.at_line(field.line))?, TYPE_MESSAGE),
            },
        };
        out.int(5, code);
        let default = find(&field.options, "default").filter(|_| !self.file.is_proto3());
        if let Some(text) = default.and_then(|value| self.default(kind, value)) {
            out.bytes(7, text);
        }
        self.options(&mut out, 8, scope, &field.options, "Field")?;
        match find(&field.options, "json_name") {
            Some(Value::Text(name)) => out.bytes(10, name),
            _ => out.bytes(10, json_name(&field.name)),
        }
        if self.is_proto3_optional(field) {
            out.int(17, 1);
        }
        Ok(out)
    }

    fn default(&self, kind: Kind, value: &Value) -> Option<Vec<u8>> {
        let (bits, bytes) = constant(self.types, kind, value)?;
        let text = match (kind, value) {
            (Kind::Scalar(Scalar::String), _) => return Some(bytes),
            (Kind::Scalar(Scalar::Bytes), _) => {
                bytes.iter().fold(String::new(), |mut text, byte| {
                    _ = write!(text, "\\{byte:03o}");
                    text
                })
            }
            (Kind::Scalar(scalar), _) => scalar.literal(bits),
            (Kind::Enum(id), Value::Word(word)) => {
                self.types.get(id).constant_named(word).map(|_| word.clone())?
            }
            _ => return None,
        };
        Some(text.into())
    }

    /// Appends the full name of a message or enum; nothing for a scalar.
    fn type_name(
        &mut self,
        out: &mut Output,
        number: u32,
        scope: &str,
        name: &str,
    ) -> Result<Kind, Error> {
        let types = self.types;
        let kind = types.kind(scope, name, &mut self.budget)?;
        if let Kind::Message(id) | Kind::Enum(id) = kind {
            out.bytes(number, format!(".{}", types.get(id).full_name));
            self.used.extend(types.get(id).file.as_deref());
        } else if kind == Kind::Unknown {
            return Err(unknown_type(types, self.file, name));
        }
        Ok(kind)
    }

    fn enumeration(&mut self, scope: &str, declared: &Enum) -> Result<Output, Error> {
        let mut out = named(&declared.name);
        let mut constants: Vec<_> = declared.constants.iter().collect();
        // Clients require 0 to be the first in proto3, but normalization sorts negative numbers before it.
        let zero = constants.iter().position(|one| one.number == 0 && self.file.is_proto3());
        if let Some(up_to_zero) = zero.and_then(|index| constants.get_mut(..=index)) {
            up_to_zero.rotate_right(1);
        }
        for constant in constants {
            let mut encoded = named(&constant.name);
            encoded.int(2, constant.number);
            self.options(&mut encoded, 3, scope, &constant.options, "EnumValue")?;
            out.bytes(2, encoded);
        }
        self.options(&mut out, 3, scope, &declared.options, "Enum")?;
        reserved(&mut out, &declared.reserved, [4, 5], false);
        Ok(out)
    }

    fn service(&mut self, scope: &str, service: &Service) -> Result<Output, Error> {
        let mut out = named(&service.name);
        for method in &service.methods {
            let mut encoded = named(&method.name);
            for ((name, is_stream), [number, stream]) in
                method.messages.iter().zip([[2, 5], [3, 6]])
            {
                self.type_name(&mut encoded, number, scope, name)?;
                if *is_stream {
                    encoded.int(stream, 1);
                }
            }
            self.options(&mut encoded, 4, scope, &method.options, "Method")?;
            out.bytes(2, encoded);
        }
        self.options(&mut out, 3, scope, &service.options, "Service")?;
        Ok(out)
    }
}

fn named(name: &str) -> Output {
    let mut out = Output::default();
    out.bytes(1, name);
    out
}

/// A range of field numbers does not include its end; one of constants does.
fn range(span: &Span, is_of_fields: bool) -> Option<Output> {
    let (start, end) = span.bounds()?;
    let mut out = Output::default();
    out.int(1, start);
    out.int(2, if is_of_fields { end.min(NUMBER_MAX).max(start).saturating_add(1) } else { end });
    Some(out)
}

fn reserved(out: &mut Output, statements: &[Vec<Span>], numbers: [u32; 2], is_of_fields: bool) {
    let [ranges, names] = numbers;
    for span in statements.iter().flatten() {
        if let Span::Name(name) = span {
            out.bytes(names, name);
        } else if let Some(range) = range(span, is_of_fields) {
            out.bytes(ranges, range);
        }
    }
}
