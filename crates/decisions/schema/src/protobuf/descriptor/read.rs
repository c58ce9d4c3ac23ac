//! The syntax tree of a descriptor, spelled as people write it: with short names, maps and groups, and without the
//! JSON names that compilers add.

use std::collections::{BTreeMap, BTreeSet};

use super::numbers::{self, Declarations, Reserved};
use super::{LABEL_REPEATED, LABEL_REQUIRED, TYPE_GROUP, options};
use crate::Error;
use crate::error::excerpt;
use crate::limits::{Budget, descend};
use crate::protobuf::lexer::Lexer;
use crate::protobuf::normalize::collapse_maps;
use crate::protobuf::parser::{DECLARATION_STEPS, syntax_named};
use crate::protobuf::scalar::Scalar;
use crate::protobuf::syntax::{
    Constant, Enum, Extend, ExtensionRanges, Field, FieldType, File, GROUP_INDEX, Import,
    ImportKind, Label, Message, Method, Oneof, Service, Setting, Span, Syntax, Value,
    is_identifier, is_type_name, join, join_extends, json_name,
};
use crate::protobuf::types::{BYTES_PER_STEP, Symbol, Types};
use crate::protobuf::wire::{Item, Items, Wire, unpack};

/// The keywords that the parser does not read as the name of a type.
const KEYWORDS: &str = "enum extend extensions group map message oneof option optional repeated \
    required reserved stream";

/// The spelling of type names.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(in crate::protobuf) enum Names {
    /// As in the descriptor.
    Full,
    /// Without the own package and outer messages where possible. The types must include those of the file.
    Short,
}

/// Reads a descriptor. Options that `types` does not define are omitted, because their names are unknown.
pub(in crate::protobuf) fn read(
    bytes: &[u8],
    types: &Types,
    names: Names,
    budget: &mut Budget,
) -> Result<File, Error> {
    let items = Items::read(&[Item::message(bytes)], budget).map_err(|error| {
        let cause = error.cause();
        Error::invalid(format!("the text is base64, but not a FileDescriptorProto: {cause}"))
    })?;

    let syntax = match items.bytes(numbers::FILE_SYNTAX) {
        // Compilers omit "proto2", and people write it.
        [] => Some(Syntax::Proto2),
        b"editions" => None,
        name => Some(syntax_named(name)?),
    };
    let package = checked(items.bytes(numbers::FILE_PACKAGE), |name| {
        name.is_empty() || is_type_name(name) && !name.starts_with('.')
    })?;

    let mut reader =
        Reader { types, names, budget, package, is_proto3: syntax == Some(Syntax::Proto3) };
    let mut root = reader.declarations(package, &items, numbers::FILE_DECLARATIONS, 0)?;
    root.options = reader.options(package, &items, numbers::FILE_OPTIONS, "File")?;
    take_groups(&mut root)?;
    Ok(File {
        syntax,
        package: package.to_owned(),
        imports: reader.imports(&items)?,
        root,
        services: reader.each(&items, numbers::FILE_SERVICE, Reader::service)?,
    })
}

pub(super) struct Reader<'a> {
    pub types: &'a Types,
    pub budget: &'a mut Budget,
    names: Names,
    package: &'a str,
    is_proto3: bool,
}

impl Reader<'_> {
    /// Reads each message in a repeated field.
    fn each<T>(
        &mut self,
        parent: &Items<'_>,
        number: u32,
        mut read: impl FnMut(&mut Self, &Items<'_>) -> Result<T, Error>,
    ) -> Result<Vec<T>, Error> {
        let mut messages = Vec::new();
        for item in parent.all(number) {
            self.budget.spend(DECLARATION_STEPS)?;
            let items = Items::read(&[*item], self.budget)?;
            messages.push(read(self, &items)?);
        }
        Ok(messages)
    }

    fn options(
        &mut self,
        scope: &str,
        parent: &Items<'_>,
        number: u32,
        owner: &str,
    ) -> Result<Vec<Setting>, Error> {
        options::read(self, scope, parent.all(number), owner)
    }

    fn imports(&mut self, file: &Items<'_>) -> Result<Vec<Import>, Error> {
        let mut imports = Vec::new();
        for item in file.all(numbers::FILE_DEPENDENCY) {
            let path = checked(item.bytes, |_| true)?.to_owned();
            imports.push(Import { kind: ImportKind::Plain, path });
        }

        for (number, kind) in [
            (numbers::FILE_PUBLIC_DEPENDENCY, ImportKind::Public),
            (numbers::FILE_WEAK_DEPENDENCY, ImportKind::Weak),
        ] {
            for index in unpack(file.all(number), Wire::Varint, self.budget)? {
                let import = usize::try_from(index.bits).ok().and_then(|at| imports.get_mut(at));
                import.ok_or_else(|| invalid("an index of an import is out of range"))?.kind = kind;
            }
        }
        Ok(imports)
    }

    /// The messages, enums and extensions of a file or message, from the fields with these numbers.
    fn declarations(
        &mut self,
        scope: &str,
        parent: &Items<'_>,
        Declarations { messages, enums, extensions }: Declarations,
        depth: usize,
    ) -> Result<Message, Error> {
        let extends = self.each(parent, extensions, |reader, items| {
            let extendee = reader.type_name(scope, items.bytes(numbers::FIELD_EXTENDEE))?;
            Ok(Extend { line: 0, extendee, fields: vec![reader.field(scope, items)?] })
        })?;
        Ok(Message {
            messages: self
                .each(parent, messages, |reader, items| reader.message(scope, items, depth))?,
            enums: self.each(parent, enums, |reader, items| reader.enumeration(scope, items))?,
            extends: join_extends(extends),
            ..Message::default()
        })
    }

    fn message(&mut self, outer: &str, items: &Items<'_>, depth: usize) -> Result<Message, Error> {
        let name = name_of(items)?;
        self.budget.spend((outer.len() + name.len()) / BYTES_PER_STEP)?;
        let scope = &join(outer, &name);
        let mut message =
            self.declarations(scope, items, numbers::MESSAGE_DECLARATIONS, descend(depth)?)?;
        message.name = name;
        message.options = self.options(outer, items, numbers::MESSAGE_OPTIONS, "Message")?;
        message.reserved = self.reserved(items, numbers::MESSAGE_RESERVED, 1)?;

        message.extension_ranges =
            self.each(items, numbers::MESSAGE_EXTENSION_RANGE, |reader, range| {
                let options =
                    reader.options(scope, range, numbers::RANGE_OPTIONS, "ExtensionRange")?;
                Ok(ExtensionRanges { spans: vec![span(range, 1)?], options })
            })?;
        message.oneofs = self.each(items, numbers::MESSAGE_ONEOF, |reader, oneof| {
            let options = reader.options(scope, oneof, numbers::ONEOF_OPTIONS, "Oneof")?;
            Ok(Oneof { name: name_of(oneof)?, options, fields: Vec::new() })
        })?;

        self.each(items, numbers::MESSAGE_FIELD, |reader, items| {
            let field = reader.field(scope, items)?;
            // An optional field of proto3 is in a oneof that its file does not declare.
            match items.last(numbers::FIELD_ONEOF_INDEX) {
                Some(index) if items.bits(numbers::FIELD_PROTO3_OPTIONAL) == 0 => {
                    let oneof = message.oneofs.get_mut(index.bits as usize);
                    let oneof =
                        oneof.ok_or_else(|| invalid("an index of a oneof is out of range"))?;
                    oneof.fields.push(Field { label: None, ..field });
                }
                _ => message.fields.push(field),
            }
            Ok(())
        })?;

        message.oneofs.retain(|oneof| !oneof.fields.is_empty());
        take_groups(&mut message)?;
        collapse_maps(scope, &mut message);
        Ok(message)
    }

    /// A group has only the name of its body until [`take_groups`].
    fn field(&mut self, scope: &str, items: &Items<'_>) -> Result<Field, Error> {
        let name = name_of(items)?;
        let scalar = if items.bytes(numbers::FIELD_TYPE_NAME).is_empty() {
            Scalar::with_code(items.int32(numbers::FIELD_TYPE))
        } else {
            None
        };
        let of = match scalar {
            Some(scalar) => FieldType::Named(scalar.name().to_owned()),
            None if items.int32(numbers::FIELD_TYPE) == TYPE_GROUP => {
                let name = checked(items.bytes(numbers::FIELD_TYPE_NAME), is_type_name)?
                    .rsplit('.')
                    .next();
                let name = name.unwrap_or_default().to_owned();
                FieldType::Group(Box::new(Message { name, ..Message::default() }))
            }
            None => FieldType::Named(self.type_name(scope, items.bytes(numbers::FIELD_TYPE_NAME))?),
        };

        let label = match u8::try_from(items.bits(numbers::FIELD_LABEL)) {
            Ok(LABEL_REPEATED) => Some(Label::Repeated),
            Ok(LABEL_REQUIRED) => Some(Label::Required),
            _ => (!self.is_proto3 || items.bits(numbers::FIELD_PROTO3_OPTIONAL) != 0)
                .then_some(Label::Optional),
        };

        let mut options = self.options(scope, items, numbers::FIELD_OPTIONS, "Field")?;
        if !self.is_proto3
            && let Some(default) = items.last(numbers::FIELD_DEFAULT)
        {
            options.push(Setting::standard("default", self.default(scalar, default.bytes)?));
        }
        if let Some(own) = items
            .last(numbers::FIELD_JSON_NAME)
            .filter(|own| own.bytes != json_name(&name).as_bytes())
        {
            options.push(Setting::standard("json_name", Value::Text(own.bytes.to_vec())));
        }

        let number = u32::try_from(items.bits(numbers::FIELD_NUMBER))
            .map_err(|_| invalid("a field number is invalid"))?;
        Ok(Field { line: 0, label, of, name, number, options })
    }

    fn default(&mut self, scalar: Option<Scalar>, text: &[u8]) -> Result<Value, Error> {
        match scalar {
            Some(Scalar::String) => Ok(Value::Text(text.to_vec())),
            Some(Scalar::Bytes) => {
                let quoted = format!("\"{}\"", checked(text, |_| true)?);
                Lexer::new(&quoted, 0, self.budget)?.text().map(Value::Text)
            }
            Some(scalar) => {
                let word = checked(text, |word| scalar.literal_bits(word).is_some())?;
                Ok(Value::Word(word.to_owned()))
            }
            None => checked(text, is_identifier).map(|word| Value::Word(word.to_owned())),
        }
    }

    /// A statement with the ranges and one with the names. `beyond` is 1 if a range does not include its end.
    fn reserved(
        &mut self,
        parent: &Items<'_>,
        Reserved { ranges, names }: Reserved,
        beyond: i32,
    ) -> Result<Vec<Vec<Span>>, Error> {
        let name = |item: &Item<'_>| Ok(Span::Name(checked(item.bytes, |_| true)?.to_owned()));
        let mut statements = vec![
            self.each(parent, ranges, |_, range| span(range, beyond))?,
            parent.all(names).iter().map(name).collect::<Result<_, Error>>()?,
        ];
        statements.retain(|spans| !spans.is_empty());
        Ok(statements)
    }

    fn enumeration(&mut self, scope: &str, items: &Items<'_>) -> Result<Enum, Error> {
        Ok(Enum {
            line: 0,
            name: name_of(items)?,
            options: self.options(scope, items, numbers::ENUM_OPTIONS, "Enum")?,
            reserved: self.reserved(items, numbers::ENUM_RESERVED, 0)?,
            constants: self.each(items, numbers::ENUM_CONSTANT, |reader, items| {
                let options =
                    reader.options(scope, items, numbers::CONSTANT_OPTIONS, "EnumValue")?;
                Ok(Constant {
                    line: 0,
                    name: name_of(items)?,
                    number: items.int32(numbers::CONSTANT_NUMBER),
                    options,
                })
            })?,
        })
    }

    fn service(&mut self, items: &Items<'_>) -> Result<Service, Error> {
        let scope = self.package;
        let methods = self.each(items, numbers::SERVICE_METHOD, |reader, items| {
            let request_type = reader.type_name(scope, items.bytes(numbers::METHOD_INPUT_TYPE))?;
            let response_type =
                reader.type_name(scope, items.bytes(numbers::METHOD_OUTPUT_TYPE))?;
            let request = (request_type, items.bits(numbers::METHOD_CLIENT_STREAMING) != 0);
            let response = (response_type, items.bits(numbers::METHOD_SERVER_STREAMING) != 0);
            let options = reader.options(scope, items, numbers::METHOD_OPTIONS, "Method")?;
            Ok(Method { line: 0, name: name_of(items)?, messages: [request, response], options })
        })?;
        let options = self.options(scope, items, numbers::SERVICE_OPTIONS, "Service")?;
        Ok(Service { name: name_of(items)?, options, methods })
    }

    fn type_name(&mut self, scope: &str, name: &[u8]) -> Result<String, Error> {
        let name = checked(name, is_type_name)?;
        match name.strip_prefix('.') {
            Some(full_name) => self.shorten(scope, full_name),
            None => Ok(name.to_owned()),
        }
    }

    /// The shortest spelling within the own package; elsewhere the full name. It has a dot in front only if needed.
    pub(super) fn shorten(&mut self, scope: &str, full_name: &str) -> Result<String, Error> {
        if self.names == Names::Short && self.types.symbol(full_name).is_some() {
            let is_nested = |rest: &&str| self.is_declared_in_package(rest);
            let local = match self.package {
                "" => Some(full_name),
                package => full_name.strip_prefix(package).and_then(|rest| rest.strip_prefix('.')),
            };
            let local = local.filter(is_nested);
            let inner = local.into_iter().flat_map(|local| {
                local.rmatch_indices('.').filter_map(|(at, _)| local.get(at + 1..))
            });
            for candidate in inner.chain(local).chain([full_name]) {
                // `protoc` looks up the first part alone, and does not try outer scopes for the rest.
                let (first, rest) =
                    candidate.split_at(candidate.find('.').unwrap_or(candidate.len()));
                let resolved = self.types.resolve(scope, first, self.budget, Some)?;
                let is_keyword = Scalar::named(candidate).is_some()
                    || KEYWORDS.split(' ').any(|keyword| keyword == candidate);
                if !is_keyword && resolved.is_some_and(|(start, _)| start + rest == full_name) {
                    return Ok(candidate.to_owned());
                }
            }
        }
        Ok(format!(".{full_name}"))
    }

    /// Whether a name below the own package is not in a package below it.
    fn is_declared_in_package(&self, local: &str) -> bool {
        let outermost = join(self.package, local.split('.').next().unwrap_or_default());
        self.types.symbol(&outermost) != Some(Symbol::Package)
    }
}

/// Moves the body of each group from the nested messages into its field. Before another message, an empty one takes its
/// place, so that the indexes stay.
fn take_groups(parent: &mut Message) -> Result<(), Error> {
    let names: BTreeSet<_> = parent.groups().map(|group| group.name.clone()).collect();
    let is_group = |nested: &Message| names.contains(&nested.name);
    let last =
        parent.messages.iter().rposition(|nested| !is_group(nested) && !nested.is_map_entry());
    let mut bodies = Vec::new();
    for group in
        parent.messages.iter_mut().take(last.unwrap_or(0)).filter(|nested| is_group(nested))
    {
        let empty = Message { name: format!("{}{GROUP_INDEX}", group.name), ..Message::default() };
        bodies.push(std::mem::replace(group, empty));
    }
    bodies.extend(parent.messages.extract_if(.., |nested| is_group(nested)));
    let mut bodies: BTreeMap<_, _> =
        bodies.into_iter().map(|body| (body.name.clone(), body)).collect();

    let in_oneofs = parent.oneofs.iter_mut().flat_map(|oneof| &mut oneof.fields);
    let extensions = parent.extends.iter_mut().flat_map(|extend| &mut extend.fields);
    for field in parent.fields.iter_mut().chain(in_oneofs).chain(extensions) {
        if let FieldType::Group(group) = &mut field.of {
            **group =
                bodies.remove(&group.name).ok_or_else(|| invalid("a group has no message"))?;
        }
    }
    Ok(())
}

fn span(range: &Items<'_>, beyond: i32) -> Result<Span, Error> {
    let start = range.int32(numbers::RANGE_START);
    let end = range.int32(numbers::RANGE_END).saturating_sub(beyond);
    if start <= end { Ok(Span::between(start, end)) } else { Err(invalid("a range is empty")) }
}

fn name_of(items: &Items<'_>) -> Result<String, Error> {
    checked(items.bytes(numbers::NAME), is_identifier).map(str::to_owned)
}

/// A string that is printed without quotes must be one token, or it would change the meaning of the text.
fn checked(bytes: &[u8], is_valid: impl Fn(&str) -> bool) -> Result<&str, Error> {
    str::from_utf8(bytes).ok().filter(|text| is_valid(text)).ok_or_else(|| {
        let text = excerpt(&String::from_utf8_lossy(bytes));
        invalid(&format!("\"{text}\" is not a valid name or default"))
    })
}

fn invalid(cause: &str) -> Error {
    Error::invalid(format!("the descriptor is invalid: {cause}"))
}
