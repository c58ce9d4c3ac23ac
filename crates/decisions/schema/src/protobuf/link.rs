//! The linker: it turns syntax trees into [`Types`]. Files are given, never loaded.

use std::sync::Arc;

use super::scalar::Scalar;
use super::syntax::{
    self, Extend, FieldType, File, ImportKind, Label, Message, Value, entry_name, feature, find,
    join,
};
use super::types::{BYTES_PER_STEP, Definition, Field, Id, Importable, Kind, Symbol, Types};
use crate::error::excerpt;
use crate::limits::Budget;
use crate::{Checks, Error};

/// The bytes of a full name.
const NAME_MAX: usize = 4_096;

/// A file to link.
pub(super) struct Source<'a> {
    /// `None` for the schema itself.
    pub path: Option<Arc<str>>,
    pub file: &'a File,
    /// With [`Checks::New`], unknown types and invalid defaults are errors.
    pub checks: Checks,
}

/// Links the files on top of `base`. Of two definitions with one name, the later counts.
pub(super) fn link(
    base: Option<&'static Types>,
    sources: &[Source<'_>],
    budget: &mut Budget,
) -> Result<Types, Error> {
    let mut linker = Linker { types: Types { base, ..Types::default() }, budget };
    let mut bodies = Vec::new();
    for source in sources {
        linker.declare_file(source, &mut bodies).map_err(|error| source.locate(error))?;
    }
    for body in &bodies {
        linker.define(body).map_err(|error| body.source.locate(error))?;
    }
    Ok(linker.types)
}

impl Source<'_> {
    fn locate(&self, error: Error) -> Error {
        match &self.path {
            Some(path) => error.in_reference(path),
            None => error,
        }
    }
}

/// A message, or without an ID the root of a file, whose fields wait until all names are declared.
struct Body<'a> {
    source: &'a Source<'a>,
    id: Option<Id>,
    scope: String,
    message: &'a Message,
}

struct Linker<'b> {
    types: Types,
    budget: &'b mut Budget,
}

impl Linker<'_> {
    fn declare_file<'a>(
        &mut self,
        source: &'a Source<'a>,
        bodies: &mut Vec<Body<'a>>,
    ) -> Result<(), Error> {
        let file = source.file;
        let mut package = String::new();
        for part in file.package.split_terminator('.') {
            package = self.full_name(&package, part)?;
            if self.types.symbol(&package).is_none() {
                self.types.symbols.insert(package.clone(), Symbol::Package);
            }
        }

        let body = Body { source, id: None, scope: package, message: &file.root };
        let messages = self.declare(body, bodies)?;
        match &source.path {
            Some(path) => {
                let public = file.imports.iter().filter(|import| import.kind == ImportKind::Public);
                let public_imports = public.map(|import| import.path.clone()).collect();
                self.types.files.insert(path.to_string(), Importable { public_imports, messages });
            }
            None => self.types.messages = messages,
        }
        Ok(())
    }

    /// Declares the types in a body, and returns its messages.
    fn declare<'a>(
        &mut self,
        body: Body<'a>,
        bodies: &mut Vec<Body<'a>>,
    ) -> Result<Vec<Id>, Error> {
        let source = body.source;
        let parent = body.message;
        let mut ids = Vec::new();
        for message in parent.messages.iter().chain(parent.groups()) {
            let mut definition = self.definition(&body, &message.name, message.line)?;
            definition.is_map_entry = message.is_map_entry();
            let scope = definition.full_name.clone();
            let id = self.add(definition);
            self.types.symbols.insert(scope.clone(), Symbol::Message(id));
            let messages = self.declare(Body { source, id: Some(id), scope, message }, bodies)?;
            self.change(id, |definition| definition.messages = messages);
            ids.push(id);
        }

        for declared in &parent.enums {
            let mut definition = self.definition(&body, &declared.name, declared.line)?;
            let constants = declared.constants.iter();
            definition.constants =
                constants.map(|constant| (constant.number, constant.name.clone())).collect();
            definition.constants.sort_by_key(|(number, _)| *number);
            let full_name = definition.full_name.clone();
            let id = self.add(definition);
            self.types.symbols.insert(full_name, Symbol::Enum(id));
        }

        bodies.push(body);
        // The groups are last, and have no message index.
        ids.truncate(parent.messages.len());
        Ok(ids)
    }

    fn definition(
        &mut self,
        body: &Body<'_>,
        name: &str,
        line: usize,
    ) -> Result<Definition, Error> {
        let package = &body.source.file.package;
        Ok(Definition {
            full_name: self.full_name(&body.scope, name).map_err(|error| error.at_line(line))?,
            package_length: package.len() + usize::from(!package.is_empty()),
            file: body.source.path.clone(),
            ..Definition::default()
        })
    }

    fn full_name(&mut self, scope: &str, name: &str) -> Result<String, Error> {
        let length = scope.len() + name.len();
        if length >= NAME_MAX {
            return Err(Error::limit(format!("a full name has more than {NAME_MAX} bytes")));
        }
        self.budget.spend(1 + length / BYTES_PER_STEP)?;
        Ok(join(scope, name))
    }

    fn add(&mut self, definition: Definition) -> Id {
        self.types.definitions.push(definition);
        Id(self.types.first_id() + self.types.definitions.len() - 1)
    }

    fn change(&mut self, id: Id, change: impl FnOnce(&mut Definition)) {
        let index = id.0 - self.types.first_id();
        if let Some(definition) = self.types.definitions.get_mut(index) {
            change(definition);
        }
    }

    fn define(&mut self, body: &Body<'_>) -> Result<(), Error> {
        for extend in &body.message.extends {
            self.extend(body, extend).map_err(|error| error.at_line(extend.line))?;
        }

        let Some(id) = body.id else {
            for method in body.source.file.services.iter().flat_map(|service| &service.methods) {
                for (name, _) in &method.messages {
                    self.message(body, name).map_err(|error| error.at_line(method.line))?;
                }
            }
            return Ok(());
        };

        let mut fields = Vec::new();
        for (declared, oneof) in body.message.members() {
            let field = self.field(body, declared).map_err(|error| error.at_line(declared.line))?;
            let has_presence = field.has_presence || oneof.is_some();
            fields.push(Field { oneof, has_presence, ..field });
        }
        fields.sort_by_key(|field| field.number);
        fields.dedup_by_key(|field| field.number);

        self.change(id, |definition| {
            let required = fields.iter().filter(|field| field.label == Some(Label::Required));
            definition.required = required.map(|field| field.number).collect();
            definition.oneofs =
                body.message.oneofs.iter().map(|oneof| oneof.name.clone()).collect();
            definition.fields = fields;
        });
        Ok(())
    }

    fn extend(&mut self, body: &Body<'_>, extend: &Extend) -> Result<(), Error> {
        let Some(extended) = self.message(body, &extend.extendee)? else { return Ok(()) };
        for declared in &extend.fields {
            let field = self.field(body, declared).map_err(|error| error.at_line(declared.line))?;
            let full_name = self.full_name(&body.scope, &field.name)?;
            let name = format!("[{full_name}]");
            let number = field.number;
            let field = Field { name, has_presence: true, ..field };
            self.types.extensions.insert((extended, number), field);

            if !matches!(self.types.symbol(&full_name), Some(Symbol::Message(_) | Symbol::Enum(_)))
            {
                self.types.symbols.insert(full_name, Symbol::Extension(extended, number));
            } else if body.source.checks == Checks::New {
                let cause = format!("the name {} is defined twice", excerpt(&declared.name));
                return Err(Error::invalid(cause).at_line(declared.line));
            }
        }
        Ok(())
    }

    /// The kind of a field, the text of its type, and its label, before the features apply.
    fn declared_type(
        &mut self,
        body: &Body<'_>,
        declared: &syntax::Field,
    ) -> Result<(Kind, String, Option<Label>), Error> {
        Ok(match &declared.of {
            FieldType::Named(name) => {
                let kind = self.kind(body, name)?;
                if body.source.checks == Checks::New && self.misuses_entry(body, declared, kind) {
                    let cause = format!("{} is the entry of a map; use map<>", excerpt(name));
                    return Err(Error::invalid(cause));
                }
                (kind, name.clone(), declared.label)
            }
            FieldType::Group(group) => {
                let kind = self.message(body, &group.name)?.map_or(Kind::Unknown, Kind::Group);
                (kind, format!("group {}", group.name), declared.label)
            }
            FieldType::Map(key, value) => {
                let entry = self.map_entry(body, declared, [key, value])?;
                (Kind::Message(entry), format!("map<{key}, {value}>"), Some(Label::Repeated))
            }
        })
    }

    fn field(&mut self, body: &Body<'_>, declared: &syntax::Field) -> Result<Field, Error> {
        let (kind, type_name, label) = self.declared_type(body, declared)?;

        let file = body.source.file;
        let is_proto3 = body.source.file.is_proto3();
        let has_feature = |name, value| {
            let own = feature(&declared.options, name).or(feature(&file.root.options, name));
            !is_proto3 && own.is_some_and(|own| own.is(value))
        };

        let kind = match kind {
            Kind::Message(id)
                if has_feature("message_encoding", "DELIMITED")
                    && !body.message.is_map_entry()
                    && !self.types.get(id).is_map_entry =>
            {
                Kind::Group(id)
            }
            _ => kind,
        };
        let label = if has_feature("field_presence", "LEGACY_REQUIRED") {
            Some(Label::Required)
        } else {
            label
        };
        let is_implicit =
            if is_proto3 { label.is_none() } else { has_feature("field_presence", "IMPLICIT") };
        let is_message = matches!(kind, Kind::Message(_) | Kind::Group(_) | Kind::Unknown);
        let packs_by_default = is_proto3 || has_feature("repeated_field_encoding", "PACKED");
        let packed =
            find(&declared.options, "packed").map_or(packs_by_default, |value| value.is("true"));

        let mut field = Field {
            name: declared.name.clone(),
            json_name: match find(&declared.options, "json_name") {
                Some(Value::Text(name)) => String::from_utf8(name.clone()).ok(),
                _ => None,
            },
            number: declared.number,
            kind,
            type_name,
            label,
            oneof: None,
            has_presence: is_message || !is_implicit,
            is_packed: packed && kind.wire().is_number(),
            requires_utf8: is_proto3 && kind == Kind::Scalar(Scalar::String),
            default: None,
        };

        if !is_proto3 && let Some(value) = find(&declared.options, "default") {
            if !field.is_repeated() {
                field.default = constant(&self.types, kind, value);
            }
            if field.default.is_none() && body.source.checks == Checks::New {
                let name = excerpt(&field.name);
                return Err(Error::invalid(format!("the default does not fit the field {name}")));
            }
        }
        Ok(field)
    }

    /// Normalization replaces an entry by `map<>`, which only a repeated field of its parent can be.
    fn misuses_entry(&self, body: &Body<'_>, field: &syntax::Field, kind: Kind) -> bool {
        let Kind::Message(id) = kind else { return false };
        let entry = self.types.get(id);
        let is_nested = || entry.full_name == join(&body.scope, entry.simple_name());
        entry.is_map_entry && !(field.label == Some(Label::Repeated) && is_nested())
    }

    fn map_entry(
        &mut self,
        body: &Body<'_>,
        map: &syntax::Field,
        types: [&str; 2],
    ) -> Result<Id, Error> {
        let mut entry = self.definition(body, &entry_name(&map.name), map.line)?;
        entry.is_map_entry = true;
        for declared in syntax::entry_fields(types) {
            let field = self.field(body, &declared)?;
            // The encoding of the file does not apply to maps.
            let kind =
                if let Kind::Group(id) = field.kind { Kind::Message(id) } else { field.kind };
            entry.fields.push(Field { kind, ..field });
        }
        Ok(self.add(entry))
    }

    fn message(&mut self, body: &Body<'_>, name: &str) -> Result<Option<Id>, Error> {
        match self.kind(body, name)? {
            Kind::Message(id) => Ok(Some(id)),
            _ if body.source.checks == Checks::None => Ok(None),
            _ => Err(Error::invalid(format!("{} is not a message", excerpt(name)))),
        }
    }

    fn kind(&mut self, body: &Body<'_>, name: &str) -> Result<Kind, Error> {
        let kind = self.types.kind(&body.scope, name, self.budget)?;
        if kind == Kind::Unknown && body.source.checks == Checks::New {
            return Err(unknown_type(&self.types, body.source.file, name));
        }
        Ok(kind)
    }
}

/// The error for a name without a definition. The likely cause is an import without a reference.
pub(super) fn unknown_type(types: &Types, file: &File, name: &str) -> Error {
    let missing = file.imports.iter().find(|import| types.file(&import.path).is_none());
    let remedy = missing.map_or(String::new(), |import| {
        format!("; the import \"{}\" needs a reference with this name", excerpt(&import.path))
    });
    Error::invalid(format!("the type {} is not defined{remedy}", excerpt(name)))
}

/// The bits and bytes of a default or option, if it is a scalar or enum constant of this type.
pub(super) fn constant(types: &Types, kind: Kind, value: &Value) -> Option<(u64, Vec<u8>)> {
    let bits = match (kind, value) {
        (Kind::Scalar(Scalar::String | Scalar::Bytes), Value::Text(text)) => {
            return Some((0, text.clone()));
        }
        // Confluent's registry stores the default of bytes without quotes.
        (Kind::Scalar(Scalar::Bytes), Value::Word(word)) => return Some((0, word.clone().into())),
        (Kind::Scalar(scalar), Value::Word(word)) => scalar.literal_bits(word)?,
        (Kind::Enum(id), Value::Word(word)) => match types.get(id).constant_named(word) {
            Some(number) => i64::from(number).cast_unsigned(),
            None => Scalar::Int32.literal_bits(word)?,
        },
        _ => return None,
    };
    Some((bits, Vec::new()))
}
