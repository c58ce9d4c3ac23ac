//! The descriptor of a syntax tree, as clients can load it.

use std::collections::BTreeSet;
use std::fmt::Write as _;

use super::numbers::{self, Declarations, Reserved};
use super::{
    LABEL_OPTIONAL, LABEL_REPEATED, LABEL_REQUIRED, TYPE_ENUM, TYPE_GROUP, TYPE_MESSAGE, options,
};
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
    writer.declarations(&mut body, scope, &file.root, numbers::FILE_DECLARATIONS)?;
    for service in &file.services {
        body.bytes(numbers::FILE_SERVICE, writer.service(scope, service)?);
    }
    writer.options(&mut body, numbers::FILE_OPTIONS, scope, &file.root.options, "File")?;

    let mut out = Output::default();
    // The name of the file is not part of a schema. Clients replace this one.
    out.bytes(numbers::NAME, "default");
    if !scope.is_empty() {
        out.bytes(numbers::FILE_PACKAGE, scope);
    }
    writer.imports(&mut out);
    out.0.append(&mut body.0);

    if file.is_proto3() {
        out.bytes(numbers::FILE_SYNTAX, "proto3");
    } else if writer.has_features {
        out.bytes(numbers::FILE_SYNTAX, "editions");
        out.int(numbers::FILE_EDITION, EDITION_2023);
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
                out.bytes(numbers::FILE_DEPENDENCY, &import.path);
                match import.kind {
                    ImportKind::Plain => {}
                    ImportKind::Public => {
                        out.int(numbers::FILE_PUBLIC_DEPENDENCY, pending.len() as i64)
                    }
                    ImportKind::Weak => {
                        out.int(numbers::FILE_WEAK_DEPENDENCY, pending.len() as i64)
                    }
                }
                pending.push(import.path.as_str());
            }
        }

        while let Some(path) = pending.pop() {
            let public = self.types.file(path).into_iter().flat_map(|file| &file.public_imports);
            pending.extend(public.map(String::as_str).filter(|path| visible.insert(*path)));
        }
        self.used.difference(&visible).for_each(|path| out.bytes(numbers::FILE_DEPENDENCY, path));
    }

    fn options(
        &mut self,
        out: &mut Output,
        number: u32,
        scope: &str,
        options: &[Setting],
        owner: &str,
    ) -> Result<(), Error> {
        self.has_features |=
            options.iter().any(|option| !option.is_custom && option.name == FEATURES);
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
        Declarations { messages, enums, extensions }: Declarations,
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
                self.type_name(&mut encoded, numbers::FIELD_EXTENDEE, scope, &extend.extendee)?;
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
            self.options(&mut encoded, numbers::ONEOF_OPTIONS, scope, &oneof.options, "Oneof")?;
            oneofs.push(encoded);
        }

        let names = members.iter().map(|(field, _)| &field.name);
        let mut names: BTreeSet<_> =
            names.chain(message.oneofs.iter().map(|oneof| &oneof.name)).cloned().collect();
        for (field, mut oneof) in members {
            if self.is_proto3_optional(field) {
                // Such a field gets a oneof of its own, with a name that nothing else has.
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
                encoded.int(numbers::FIELD_ONEOF_INDEX, index as i64);
            }
            out.bytes(numbers::MESSAGE_FIELD, encoded);
        }

        self.declarations(&mut out, scope, message, numbers::MESSAGE_DECLARATIONS)?;
        for ranges in &message.extension_ranges {
            for mut range in ranges.spans.iter().filter_map(|span| range(span, true)) {
                self.options(
                    &mut range,
                    numbers::RANGE_OPTIONS,
                    scope,
                    &ranges.options,
                    "ExtensionRange",
                )?;
                out.bytes(numbers::MESSAGE_EXTENSION_RANGE, range);
            }
        }
        self.options(&mut out, numbers::MESSAGE_OPTIONS, scope, &message.options, "Message")?;
        oneofs.iter().for_each(|oneof| out.bytes(numbers::MESSAGE_ONEOF, oneof));
        reserved(&mut out, &message.reserved, numbers::MESSAGE_RESERVED, true);
        Ok(out)
    }

    fn is_proto3_optional(&self, field: &Field) -> bool {
        self.file.is_proto3() && field.label == Some(Label::Optional)
    }

    fn field(&mut self, scope: &str, field: &Field) -> Result<Output, Error> {
        let mut out = named(&field.name);
        out.int(numbers::FIELD_NUMBER, field.number);

        let label = match (field.label, &field.of) {
            (Some(Label::Repeated), _) | (_, FieldType::Map(..)) => LABEL_REPEATED,
            (Some(Label::Required), _) => LABEL_REQUIRED,
            _ => LABEL_OPTIONAL,
        };
        out.int(numbers::FIELD_LABEL, label);

        let mut own_type = |name: &str, code: i32| {
            out.bytes(numbers::FIELD_TYPE_NAME, format!(".{}", join(scope, name)));
            (Kind::Unknown, code)
        };
        let (kind, code) = match &field.of {
            FieldType::Map(..) => own_type(&entry_name(&field.name), TYPE_MESSAGE),
            FieldType::Group(body) => own_type(&body.name, TYPE_GROUP),
            FieldType::Named(name) => {
                match self.type_name(&mut out, numbers::FIELD_TYPE_NAME, scope, name) {
                    Ok(kind @ Kind::Scalar(scalar)) => (kind, scalar as i32),
                    Ok(kind @ Kind::Enum(_)) => (kind, TYPE_ENUM),
                    other => (other.map_err(|error| error.at_line(field.line))?, TYPE_MESSAGE),
                }
            }
        };
        out.int(numbers::FIELD_TYPE, code);

        if !self.file.is_proto3()
            && let Some(value) = find(&field.options, "default")
            && let Some(text) = self.default(kind, value)
        {
            out.bytes(numbers::FIELD_DEFAULT, text);
        }
        self.options(&mut out, numbers::FIELD_OPTIONS, scope, &field.options, "Field")?;
        match find(&field.options, "json_name") {
            Some(Value::Text(name)) => out.bytes(numbers::FIELD_JSON_NAME, name),
            _ => out.bytes(numbers::FIELD_JSON_NAME, json_name(&field.name)),
        }
        if self.is_proto3_optional(field) {
            out.int(numbers::FIELD_PROTO3_OPTIONAL, 1);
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
        if self.file.is_proto3()
            && let Some(zero) = constants.iter().position(|constant| constant.number == 0)
            && let Some(up_to_zero) = constants.get_mut(..=zero)
        {
            up_to_zero.rotate_right(1);
        }

        for constant in constants {
            let mut encoded = named(&constant.name);
            encoded.int(numbers::CONSTANT_NUMBER, constant.number);
            self.options(
                &mut encoded,
                numbers::CONSTANT_OPTIONS,
                scope,
                &constant.options,
                "EnumValue",
            )?;
            out.bytes(numbers::ENUM_CONSTANT, encoded);
        }

        self.options(&mut out, numbers::ENUM_OPTIONS, scope, &declared.options, "Enum")?;
        reserved(&mut out, &declared.reserved, numbers::ENUM_RESERVED, false);
        Ok(out)
    }

    fn service(&mut self, scope: &str, service: &Service) -> Result<Output, Error> {
        let mut out = named(&service.name);
        for method in &service.methods {
            let mut encoded = named(&method.name);
            let request = [numbers::METHOD_INPUT_TYPE, numbers::METHOD_CLIENT_STREAMING];
            let response = [numbers::METHOD_OUTPUT_TYPE, numbers::METHOD_SERVER_STREAMING];
            for ((name, is_stream), [number, stream]) in
                method.messages.iter().zip([request, response])
            {
                self.type_name(&mut encoded, number, scope, name)?;
                if *is_stream {
                    encoded.int(stream, 1);
                }
            }
            self.options(&mut encoded, numbers::METHOD_OPTIONS, scope, &method.options, "Method")?;
            out.bytes(numbers::SERVICE_METHOD, encoded);
        }
        self.options(&mut out, numbers::SERVICE_OPTIONS, scope, &service.options, "Service")?;
        Ok(out)
    }
}

fn named(name: &str) -> Output {
    let mut out = Output::default();
    out.bytes(numbers::NAME, name);
    out
}

/// A range of field numbers does not include its end; one of constants does.
fn range(span: &Span, is_of_fields: bool) -> Option<Output> {
    let (start, end) = span.bounds()?;
    let mut out = Output::default();
    out.int(numbers::RANGE_START, start);
    let end = if is_of_fields { end.min(NUMBER_MAX).max(start).saturating_add(1) } else { end };
    out.int(numbers::RANGE_END, end);
    Some(out)
}

fn reserved(
    out: &mut Output,
    statements: &[Vec<Span>],
    Reserved { ranges, names }: Reserved,
    is_of_fields: bool,
) {
    for span in statements.iter().flatten() {
        if let Span::Name(name) = span {
            out.bytes(names, name);
        } else if let Some(range) = range(span, is_of_fields) {
            out.bytes(ranges, range);
        }
    }
}
