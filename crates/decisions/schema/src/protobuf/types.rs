//! The messages, enums and extensions of a schema and its references, with resolved names.

use std::collections::BTreeMap;
use std::sync::{Arc, LazyLock, OnceLock};

use super::scalar::Scalar;
use super::syntax::{Label, extension_name, join, json_name};
use super::well_known::WellKnown;
use super::wire::Wire;
use crate::Error;
use crate::limits::Budget;

/// The bytes of a name that cost one step, to look it up or to copy it.
pub(super) const BYTES_PER_STEP: usize = 16;

/// A message or enum. The built-in ones have the same IDs in all schemas.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Id(pub usize);

/// An extended message, and the field that extends it.
pub(super) type Extension<'t> = (Id, &'t Field);

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Symbol {
    Package,
    Message(Id),
    Enum(Id),
    /// The extended message and the field number.
    Extension(Id, u32),
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Kind {
    Scalar(Scalar),
    Enum(Id),
    Message(Id),
    Group(Id),
    /// A name without a definition. Only a stored schema can have one.
    Unknown,
}

impl Kind {
    pub(super) fn wire(self) -> Wire {
        match self {
            Self::Scalar(scalar) => scalar.wire(),
            Self::Enum(_) => Wire::Varint,
            Self::Message(_) | Self::Unknown => Wire::Length,
            Self::Group(_) => Wire::Group,
        }
    }
}

#[derive(Debug)]
pub(super) struct Field {
    /// For an extension, the full name in brackets.
    pub name: String,
    /// The option `json_name`.
    pub json_name: Option<String>,
    pub number: u32,
    pub kind: Kind,
    /// The type as it was written.
    pub type_name: String,
    /// As it was written; a map is repeated.
    pub label: Option<Label>,
    pub oneof: Option<usize>,
    /// Whether an absent value is not the same as a zero.
    pub has_presence: bool,
    pub is_packed: bool,
    pub requires_utf8: bool,
    /// The declared default, as the bits and bytes of an [`Item`](super::wire::Item).
    pub default: Option<(u64, Vec<u8>)>,
}

impl Field {
    /// Its name in the canonical JSON.
    pub(super) fn name_in_json(&self) -> String {
        self.json_name.clone().unwrap_or_else(|| json_name(&self.name))
    }

    pub(super) fn is_repeated(&self) -> bool {
        self.label == Some(Label::Repeated)
    }

    /// Whether a message without this field still has a value for it: an empty list, a zero, or
    /// the declared default.
    pub(super) fn has_value_when_absent(&self) -> bool {
        let has_default = self.default.is_some() && self.oneof.is_none();
        self.is_repeated() || !self.has_presence || has_default
    }
}

/// A message or enum.
#[derive(Debug, Default)]
pub(super) struct Definition {
    pub full_name: String,
    /// The bytes of the package and its dot in the full name.
    pub package_length: usize,
    /// The path of the file; `None` for the schema itself.
    pub file: Option<Arc<str>>,
    pub is_map_entry: bool,
    pub well_known: Option<WellKnown>,
    /// Sorted by number, which is unique.
    pub fields: Vec<Field>,
    pub oneofs: Vec<String>,
    /// The numbers of the required fields, sorted.
    pub required: Vec<u32>,
    /// The nested messages by message index.
    pub messages: Vec<Id>,
    /// Sorted by number; of aliases, the first declared is first.
    pub constants: Vec<(i32, String)>,
    /// The index of a field or constant, built when it is first needed.
    pub by_name: OnceLock<BTreeMap<String, usize>>,
}

impl Definition {
    /// The name without the package.
    pub(super) fn local_name(&self) -> &str {
        self.full_name.get(self.package_length..).unwrap_or_default()
    }

    pub(super) fn simple_name(&self) -> &str {
        self.full_name.rsplit('.').next().unwrap_or_default()
    }

    #[inline]
    pub(super) fn field(&self, number: u32) -> Option<&Field> {
        // Most messages count their fields from 1.
        let at_its_index = self.fields.get((number as usize).wrapping_sub(1));
        at_its_index.filter(|field| field.number == number).or_else(|| {
            self.fields.get(self.fields.binary_search_by_key(&number, |field| field.number).ok()?)
        })
    }

    pub(super) fn constant(&self, number: i32) -> Option<&str> {
        let first = self.constants.get(self.constants.partition_point(|(own, _)| *own < number));
        first.filter(|(own, _)| *own == number).map(|(_, name)| name.as_str())
    }

    pub(super) fn constant_named(&self, name: &str) -> Option<i32> {
        self.constants.get(self.index_of(name)?).map(|(number, _)| *number)
    }

    fn index_of(&self, name: &str) -> Option<usize> {
        let by_name = self.by_name.get_or_init(|| {
            let json_names = self.fields.iter().map(Field::name_in_json).zip(0..);
            let names = self.fields.iter().map(|field| field.name.clone()).zip(0..);
            let constants = self.constants.iter().map(|(_, name)| name.clone()).zip(0..);
            let mut by_name = BTreeMap::new();
            by_name.extend(json_names.chain(names).chain(constants));
            by_name
        });
        by_name.get(name).copied()
    }
}

/// A file that can be imported.
#[derive(Debug)]
pub(super) struct Importable {
    pub public_imports: Vec<String>,
    pub messages: Vec<Id>,
}

/// All files share one namespace, imported or not, as in Confluent's registry.
#[derive(Debug, Default)]
pub(super) struct Types {
    /// The built-in files, unless these are the built-in files.
    pub base: Option<&'static Types>,
    /// Their IDs follow those of the base.
    pub definitions: Vec<Definition>,
    pub symbols: BTreeMap<String, Symbol>,
    pub extensions: BTreeMap<(Id, u32), Field>,
    pub files: BTreeMap<String, Importable>,
    /// The messages of the schema itself, by message index.
    pub messages: Vec<Id>,
}

impl Types {
    pub(super) fn first_id(&self) -> usize {
        self.base.map_or(0, |base| base.definitions.len())
    }

    #[inline]
    pub(super) fn get(&self, id: Id) -> &Definition {
        static NONE: LazyLock<Definition> = LazyLock::new(Definition::default);
        let definition = match id.0.checked_sub(self.first_id()) {
            Some(index) => self.definitions.get(index),
            None => self.base.and_then(|base| base.definitions.get(id.0)),
        };
        definition.unwrap_or_else(|| &NONE)
    }

    pub(super) fn symbol(&self, full_name: &str) -> Option<Symbol> {
        self.symbols.get(full_name).or_else(|| self.base?.symbols.get(full_name)).copied()
    }

    pub(super) fn message_named(&self, full_name: &str) -> Option<Id> {
        if let Symbol::Message(id) = self.symbol(full_name)? { Some(id) } else { None }
    }

    pub(super) fn file(&self, path: &str) -> Option<&Importable> {
        self.files.get(path).or_else(|| self.base?.files.get(path))
    }

    pub(super) fn extension(&self, message: Id, number: u32) -> Option<&Field> {
        let key = (message, number);
        self.extensions.get(&key).or_else(|| self.base?.extensions.get(&key))
    }

    /// A field or extension.
    #[inline]
    pub(super) fn field(&self, message: Id, number: u32) -> Option<&Field> {
        self.get(message).field(number).or_else(|| self.extension(message, number))
    }

    /// A field by its declared name or its JSON name, or an extension by its full name in brackets.
    pub(super) fn field_named(&self, message: Id, name: &str) -> Option<&Field> {
        let Some(extension) = extension_name(name) else {
            return self.get(message).fields.get(self.get(message).index_of(name)?);
        };
        match self.symbol(extension)? {
            Symbol::Extension(extended, number) if extended == message => {
                self.extension(message, number)
            }
            _ => None,
        }
    }

    /// The key, its type and the value, if the field is a map.
    pub(super) fn map_entry(&self, field: &Field) -> Option<(&Field, Scalar, &Field)> {
        let Kind::Message(id) = field.kind else { return None };
        let entry = self.get(id);
        if !entry.is_map_entry || !field.is_repeated() || entry.fields.len() != 2 {
            return None;
        }

        let key = entry.field(1)?;
        let value = entry.field(2)?;
        let Kind::Scalar(scalar) = key.kind else { return None };
        scalar.is_map_key().then_some((key, scalar, value))
    }

    /// The type that `name` means in a package or message.
    pub(super) fn kind(&self, scope: &str, name: &str, budget: &mut Budget) -> Result<Kind, Error> {
        if let Some(scalar) = Scalar::named(name) {
            return Ok(Kind::Scalar(scalar));
        }
        let resolved = self.resolve(scope, name, budget, |symbol| match symbol {
            Symbol::Message(id) => Some(Kind::Message(id)),
            Symbol::Enum(id) => Some(Kind::Enum(id)),
            _ => None,
        })?;
        Ok(resolved.map_or(Kind::Unknown, |(_, kind)| kind))
    }

    /// The full name of the extension that `name` means, with the extended message and the field.
    pub(super) fn resolve_extension(
        &self,
        scope: &str,
        name: &str,
        budget: &mut Budget,
    ) -> Result<Option<(String, Extension<'_>)>, Error> {
        self.resolve(scope, name, budget, |symbol| match symbol {
            Symbol::Extension(message, number) => Some((message, self.extension(message, number)?)),
            _ => None,
        })
    }

    /// The innermost symbol with this name that `select` accepts, with its full name.
    pub(super) fn resolve<T>(
        &self,
        scope: &str,
        name: &str,
        budget: &mut Budget,
        select: impl Fn(Symbol) -> Option<T>,
    ) -> Result<Option<(String, T)>, Error> {
        let (mut scope, name) = name.strip_prefix('.').map_or((scope, name), |name| ("", name));
        loop {
            budget.spend(1 + (scope.len() + name.len()) / BYTES_PER_STEP)?;
            let full_name = join(scope, name);
            if let Some(selected) = self.symbol(&full_name).and_then(&select) {
                return Ok(Some((full_name, selected)));
            }
            if scope.is_empty() {
                return Ok(None);
            }
            scope = scope.rsplit_once('.').map_or("", |(outer, _)| outer);
        }
    }
}
