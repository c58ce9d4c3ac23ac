//! Protocol Buffers.
//!
//! A text or a descriptor becomes a [syntax tree](syntax), from which all texts are printed. The [linker](link) joins
//! it with its references and the [built-in files](built_in) into [`Types`], which payloads and comparisons use.
//!
//! The libraries for Protobuf are not used: they lose spellings that the canonical text keeps, reject texts that
//! Confluent's registry stores, and panic on some descriptors.

mod built_in;
mod checks;
mod compatibility;
mod decode;
mod descriptor;
mod encode;
mod field_mask;
mod fields;
mod lexer;
mod link;
mod loose_indexes;
mod normalize;
mod parser;
mod printer;
mod scalar;
mod syntax;
#[cfg(test)]
pub(crate) mod tests;
mod typed;
mod types;
mod validate;
mod well_known;
mod wire;

use std::sync::OnceLock;

use self::compatibility::Side;
use self::descriptor::Names;
use self::link::{Source, link};
use self::normalize::{Form, normalize};
use self::printer::print;
use self::syntax::{File, ImportKind};
use self::types::{Id, Types};
use crate::error::excerpt;
use crate::json::{self, Comments, Json};
use crate::limits::Budget;
use crate::typed::{Datum, Typed};
use crate::{Checks, Difference, Error, Notation, Reference};

/// The member that names the message of a value which the first message of its file would accept too.
const TYPE_KEY: &str = "@type";

/// The parts of a name that are tried as its package.
const PACKAGE_PARTS_MAX: usize = 16;

/// A parsed schema with its references. [`Schema`](crate::Schema) documents the functions.
pub(crate) struct ProtobufSchema {
    file: File,
    types: Types,
    /// The text in [`Form::Compared`].
    compared: OnceLock<String>,
}

impl ProtobufSchema {
    pub(crate) fn parse(
        text: &str,
        references: &[Reference<'_>],
        checks: Checks,
        budget: &mut Budget,
    ) -> Result<Self, Error> {
        let base = built_in::types();
        let mut imported = Vec::new();
        for Reference { name, text } in references {
            // Some clients register these files. The built-in ones have the same types, which stay readable.
            if !name.starts_with("google/protobuf/") || base.file(name).is_none() {
                let (file, _) = read(text, budget).map_err(|error| error.in_reference(name))?;
                imported.push((*name, file));
            }
        }

        let link_with = |file: &File, checks: Checks, budget: &mut Budget| {
            let imported = imported.iter().map(|(name, file)| Source {
                path: Some((*name).into()),
                file,
                checks: Checks::None,
            });
            let sources: Vec<_> = imported.chain([Source { path: None, file, checks }]).collect();
            link(Some(base), &sources, budget)
        };

        let (mut file, descriptor) = read(text, budget)?;
        if let Some(bytes) = &descriptor {
            // Custom options and short names need the types of the file itself. The pass through the text makes
            // sure that it can be parsed once it is stored.
            let types = link_with(&file, Checks::None, budget)?;
            let text = print(&descriptor::read(bytes, &types, Names::Short, budget)?);
            *budget = Budget::new();
            file = parser::parse(&text, 0, budget)?;
        }

        if checks == Checks::New {
            checks::check(&file)?;
        }
        let types = link_with(&file, checks, budget)?;
        if checks == Checks::New {
            normalize(&file, &types, Form::Normalized)?;
        }
        Ok(Self { file, types, compared: OnceLock::new() })
    }

    pub(crate) fn canonical(&self) -> String {
        print(&self.file)
    }

    pub(crate) fn normalized(&self) -> String {
        self.text_in(Form::Normalized)
    }

    /// A stored schema that is too complex to normalize keeps its canonical text.
    fn text_in(&self, form: Form) -> String {
        print(normalize(&self.file, &self.types, form).as_ref().unwrap_or(&self.file))
    }

    pub(crate) fn serialized(&self) -> Result<String, Error> {
        descriptor::write(&self.file, &self.types)
    }

    pub(crate) fn identity_at_confluent(&self) -> String {
        self.text_in(Form::ComparedWithoutCustomOptions)
    }

    pub(crate) fn lookup_identities(&self) -> Vec<String> {
        let Some(file) = loose_indexes::of(&self.file) else { return Vec::new() };
        let forms = [Form::Compared, Form::ComparedWithoutCustomOptions].into_iter();
        forms.filter_map(|form| Some(print(&normalize(&file, &self.types, form).ok()?))).collect()
    }

    pub(crate) fn identity(&self) -> &str {
        self.compared.get_or_init(|| self.text_in(Form::Compared))
    }

    pub(crate) fn differences(
        &self,
        writer: &Self,
        budget: &mut Budget,
    ) -> Result<Vec<Difference>, Error> {
        let reader = Side { package: &self.file.package, types: &self.types };
        let writer = Side { package: &writer.file.package, types: &writer.types };
        compatibility::differences(reader, writer, budget)
    }

    pub(crate) fn message_indexes(&self, name: &str) -> Result<Vec<usize>, Error> {
        let name = name.strip_prefix('.').unwrap_or(name);

        let by_full_name = self.types.message_named(name).map(|id| self.types.get(id));
        let indexes = by_full_name
            .and_then(|message| self.indexes_of_local_name(message.local_name()))
            .filter(|indexes| self.record_name(indexes).is_some_and(|own| own == name));
        indexes.or_else(|| self.indexes_of_local_name(name)).ok_or_else(|| {
            let names = self.messages().iter().take(40).map(|id| self.types.get(*id).local_name());
            let names = excerpt(&names.collect::<Vec<_>>().join(", "));
            Error::invalid(format!("the schema has no message {}, only [{names}]", excerpt(name)))
        })
    }

    /// The indexes of the message whose name without the package is `local`.
    fn indexes_of_local_name(&self, local: &str) -> Option<Vec<usize>> {
        let mut messages = self.messages();
        let mut indexes = Vec::new();
        for part in local.split('.') {
            let index = messages.iter().position(|id| self.types.get(*id).simple_name() == part)?;
            messages = &self.types.get(*messages.get(index)?).messages;
            indexes.push(index);
        }
        Some(indexes)
    }

    pub(crate) fn field_names(&self) -> Vec<String> {
        let members = self.file.root.messages.iter().flat_map(syntax::Message::members);
        members.map(|(field, _)| field.name.clone()).collect()
    }

    pub(crate) fn record_name(&self, message: &[usize]) -> Option<String> {
        self.message(message).ok().map(|id| self.types.get(id).full_name.clone())
    }

    pub(crate) fn decode(
        &self,
        notation: Notation,
        message: &[usize],
        bytes: &[u8],
    ) -> Result<String, Error> {
        let id = self.message(message)?;
        let text = decode::decode(&self.types, id, notation, bytes)?;

        if message != [0]
            && let Some(rest) = text.strip_prefix('{')
            && self.fits_first_message(&text)
        {
            let name = &self.types.get(id).full_name;
            let comma = if rest == "}" { "" } else { "," };
            return Ok(format!(r#"{{"{TYPE_KEY}":"{name}"{comma}{rest}"#));
        }
        Ok(text)
    }

    fn fits_first_message(&self, text: &str) -> bool {
        json::parse(text, Comments::Rejected).is_ok_and(|value| self.encode(&[0], &value).is_ok())
    }

    pub(crate) fn typed<'a>(
        &'a self,
        message: &[usize],
        bytes: &'a [u8],
    ) -> Result<Typed<'a>, Error> {
        typed::read(&self.types, self.message(message)?, bytes)
    }

    pub(crate) fn sample(&self, message: &[usize]) -> Datum<'_> {
        self.message(message).map_or(Datum::Null, |id| typed::sample(&self.types, id))
    }

    pub(crate) fn fields(&self, message: &[usize]) -> Vec<crate::fields::Field> {
        self.message(message).map(|id| fields::of(&self.types, id)).unwrap_or_default()
    }

    pub(crate) fn validate(&self, message: &[usize], bytes: &[u8]) -> Result<(), Error> {
        validate::message(&self.types, self.message(message)?, bytes, 0, &mut Budget::new())
    }

    pub(crate) fn encode(&self, message: &[usize], value: &Json) -> Result<Vec<u8>, Error> {
        let id = self.message(message)?;
        // A field can itself be named `@type`, so that member is dropped only after a failure.
        encode::encode(&self.types, id, value).or_else(|error| {
            let is_named = self.message_of(value).is_some_and(|named| named == message);
            let members = match value.as_object() {
                Some(members) if is_named => members,
                _ => return Err(error),
            };
            let members = members.iter().filter(|(key, _)| key != TYPE_KEY).cloned();
            encode::encode(&self.types, id, &json::Value::Object(members.collect()).into())
        })
    }

    /// The message that a value names. It can come from a file with another package.
    pub(crate) fn message_of(&self, value: &Json) -> Option<Vec<usize>> {
        let name = value.get(TYPE_KEY)?.as_str()?;
        let suffixes = name.match_indices('.').filter_map(|(at, _)| name.get(at + 1..));
        let mut names = std::iter::once(name).chain(suffixes.take(PACKAGE_PARTS_MAX));
        names.find_map(|name| self.message_indexes(name).ok())
    }

    fn message(&self, indexes: &[usize]) -> Result<Id, Error> {
        let message = indexes.split_first().and_then(|(first, nested)| {
            let outermost = *self.messages().get(*first)?;
            let inner = |id, index: &usize| self.types.get(id).messages.get(*index).copied();
            nested.iter().try_fold(outermost, inner)
        });
        message.ok_or_else(|| {
            Error::invalid(format!("the schema has no message with the indexes {indexes:?}"))
        })
    }

    /// The outermost messages. A file that only imports another in public stands for that file.
    fn messages(&self) -> &[Id] {
        match self.file.imports.as_slice() {
            [only] if only.kind == ImportKind::Public && self.types.messages.is_empty() => {
                self.types.file(&only.path).map_or(&[], |file| &file.messages)
            }
            _ => &self.types.messages,
        }
    }
}

/// The tree of a text, or that of a descriptor with its bytes. The latter has full names and no custom options.
fn read(text: &str, budget: &mut Budget) -> Result<(File, Option<Vec<u8>>), Error> {
    let bytes = descriptor::bytes_of(text);
    let file = match &bytes {
        Some(bytes) => descriptor::read(bytes, built_in::types(), Names::Full, budget)?,
        None => parser::parse(text, 1, budget)?,
    };
    Ok((file, bytes))
}
