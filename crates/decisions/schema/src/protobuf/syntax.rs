//! The syntax tree of a `.proto` file. It keeps the spellings that the canonical text keeps.

use super::scalar::Scalar;

/// The highest field number.
pub(super) const NUMBER_MAX: i32 = (1 << 29) - 1;
/// The option with which a file of an edition chooses presence and encodings.
pub(super) const FEATURES: &str = "features";
/// Ends the name of an empty message that keeps the index of a group in a descriptor.
pub(super) const GROUP_INDEX: &str = "GroupIndex";

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Syntax {
    Proto2,
    Proto3,
}

#[derive(Clone, Debug, Default)]
pub(super) struct File {
    /// `None` means proto2 or an edition. The latter is stored as by Confluent, because the parser of Java's clients
    /// knows no editions: its fields have labels, and only the option [`FEATURES`] remains of it.
    pub syntax: Option<Syntax>,
    pub package: String,
    pub imports: Vec<Import>,
    /// The options, messages, enums and extensions of the file. It has no name and no fields.
    pub root: Message,
    pub services: Vec<Service>,
}

impl File {
    pub(super) fn is_proto3(&self) -> bool {
        self.syntax == Some(Syntax::Proto3)
    }
}

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Import {
    pub kind: ImportKind,
    pub path: String,
}

/// In the order of the canonical text.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum ImportKind {
    Plain,
    Public,
    Weak,
}

#[derive(Clone, Debug, Default)]
pub(super) struct Message {
    pub line: usize,
    pub name: String,
    pub options: Vec<Setting>,
    pub reserved: Vec<Vec<Span>>,
    pub fields: Vec<Field>,
    pub oneofs: Vec<Oneof>,
    pub extension_ranges: Vec<ExtensionRanges>,
    pub extends: Vec<Extend>,
    /// Records name their message by its index in this list.
    pub messages: Vec<Message>,
    pub enums: Vec<Enum>,
}

impl Message {
    /// The fields with the members of all oneofs, each with the index of its oneof.
    pub(super) fn members(&self) -> impl Iterator<Item = (&Field, Option<usize>)> {
        let oneofs = self.oneofs.iter().enumerate();
        let in_oneofs =
            oneofs.flat_map(|(index, oneof)| oneof.fields.iter().map(move |f| (f, Some(index))));
        self.fields.iter().map(|field| (field, None)).chain(in_oneofs)
    }

    /// The members and the extension fields that the message declares.
    pub(super) fn declared_fields(&self) -> impl Iterator<Item = &Field> {
        let extensions = self.extends.iter().flat_map(|extend| &extend.fields);
        self.members().map(|(field, _)| field).chain(extensions)
    }

    /// The bodies of the groups among [`Self::declared_fields`].
    pub(super) fn groups(&self) -> impl Iterator<Item = &Self> {
        self.declared_fields().filter_map(|field| match &field.of {
            FieldType::Group(body) => Some(&**body),
            _ => None,
        })
    }

    /// Whether this is the entry of a map, written as a message. Confluent's registry stores descriptors in this way.
    pub(super) fn is_map_entry(&self) -> bool {
        find(&self.options, "map_entry").is_some_and(|value| value.is("true"))
    }

    /// The types of key and value, if [`Self::is_map_entry`].
    pub(super) fn map_types(&self) -> Option<(&str, &str)> {
        let fields = <&[Field; 2]>::try_from(self.fields.as_slice()).ok()?;
        let type_of = |number| match &fields.iter().find(|field| field.number == number)?.of {
            FieldType::Named(name) => Some(name.as_str()),
            _ => None,
        };
        let is_key = |name: &&str| Scalar::named(name).is_some_and(Scalar::is_map_key);
        let is_plain = self.messages.is_empty() && self.enums.is_empty();
        (is_plain && self.is_map_entry()).then_some((type_of(1).filter(is_key)?, type_of(2)?))
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Label {
    Optional,
    Required,
    Repeated,
}

impl Label {
    pub(super) const ALL: [Self; 3] = [Self::Optional, Self::Required, Self::Repeated];

    pub(super) fn name(self) -> &'static str {
        match self {
            Self::Optional => "optional",
            Self::Required => "required",
            Self::Repeated => "repeated",
        }
    }
}

#[derive(Clone, Debug)]
pub(super) struct Field {
    pub line: usize,
    pub label: Option<Label>,
    pub of: FieldType,
    /// For a group, the name of its body in lower case.
    pub name: String,
    pub number: u32,
    /// `default` and `json_name` are among them.
    pub options: Vec<Setting>,
}

#[derive(Clone, Debug)]
pub(super) enum FieldType {
    /// A scalar, message or enum.
    Named(String),
    Map(String, String),
    Group(Box<Message>),
}

#[derive(Clone, Debug, Default)]
pub(super) struct Oneof {
    pub name: String,
    pub options: Vec<Setting>,
    pub fields: Vec<Field>,
}

/// An item of `reserved` or `extensions`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Span {
    Number(i32),
    /// With its end, which is not below its start. `max` is `i32::MAX`.
    Range(i32, i32),
    Name(String),
}

impl Span {
    pub(super) fn bounds(&self) -> Option<(i32, i32)> {
        match *self {
            Self::Number(number) => Some((number, number)),
            Self::Range(start, end) => Some((start, end)),
            Self::Name(_) => None,
        }
    }

    pub(super) fn between(start: i32, end: i32) -> Self {
        if start == end { Self::Number(start) } else { Self::Range(start, end) }
    }
}

#[derive(Clone, Debug)]
pub(super) struct ExtensionRanges {
    pub spans: Vec<Span>,
    pub options: Vec<Setting>,
}

#[derive(Clone, Debug)]
pub(super) struct Extend {
    pub line: usize,
    pub extendee: String,
    pub fields: Vec<Field>,
}

/// One block for each extendee, in the order of first appearance.
pub(super) fn join_extends(extends: impl IntoIterator<Item = Extend>) -> Vec<Extend> {
    let mut joined = Vec::<Extend>::new();
    let mut indexes = std::collections::BTreeMap::new();
    for extend in extends.into_iter().filter(|extend| !extend.fields.is_empty()) {
        let index = *indexes.entry(extend.extendee.clone()).or_insert(joined.len());
        match joined.get_mut(index) {
            Some(first) => first.fields.extend(extend.fields),
            None => joined.push(extend),
        }
    }
    joined
}

#[derive(Clone, Debug, Default)]
pub(super) struct Enum {
    pub line: usize,
    pub name: String,
    pub options: Vec<Setting>,
    pub reserved: Vec<Vec<Span>>,
    pub constants: Vec<Constant>,
}

#[derive(Clone, Debug)]
pub(super) struct Constant {
    pub line: usize,
    pub name: String,
    pub number: i32,
    pub options: Vec<Setting>,
}

#[derive(Clone, Debug, Default)]
pub(super) struct Service {
    pub name: String,
    pub options: Vec<Setting>,
    pub methods: Vec<Method>,
}

#[derive(Clone, Debug)]
pub(super) struct Method {
    pub line: usize,
    pub name: String,
    /// The request and the response, each with whether it is a stream.
    pub messages: [(String, bool); 2],
    pub options: Vec<Setting>,
}

/// An option with its value: `(name).path = value`.
#[derive(Clone, Debug)]
pub(super) struct Setting {
    pub name: String,
    /// Whether the name is in parentheses.
    pub is_custom: bool,
    /// Fields below the option, spelled like the keys of [`Value::Message`].
    pub path: Vec<String>,
    pub value: Value,
}

impl Setting {
    pub(super) fn standard(name: &str, value: Value) -> Self {
        Self { name: name.to_owned(), is_custom: false, path: Vec::new(), value }
    }

    pub(super) fn is(&self, name: &str) -> bool {
        !self.is_custom && self.path.is_empty() && self.name == name
    }
}

/// The last value of a standard option.
pub(super) fn find<'a>(options: &'a [Setting], name: &str) -> Option<&'a Value> {
    options.iter().rfind(|option| option.is(name)).map(|option| &option.value)
}

/// The last value of a feature.
pub(super) fn feature<'a>(options: &'a [Setting], name: &str) -> Option<&'a Value> {
    let mut features =
        options.iter().rev().filter(|option| !option.is_custom && option.name == FEATURES);
    features.find_map(|option| match (option.path.as_slice(), &option.value) {
        ([key], value) => (key == name).then_some(value),
        ([], Value::Message(members)) => {
            members.iter().find(|(key, _)| key == name).map(|(_, value)| value)
        }
        _ => None,
    })
}

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Value {
    /// A number, boolean or enum constant, as it was written.
    Word(String),
    /// A string, without escapes.
    Text(Vec<u8>),
    /// Its items are not lists.
    List(Vec<Value>),
    /// Keys are unique. That of an extension is in brackets.
    Message(Vec<(String, Value)>),
}

impl Value {
    pub(super) fn is(&self, word: &str) -> bool {
        matches!(self, Self::Word(own) if own == word)
    }

    /// The items of a list, or else the value itself.
    pub(super) fn items(&self) -> &[Self] {
        if let Self::List(items) = self { items } else { std::slice::from_ref(self) }
    }
}

/// The name of an extension in a key of [`Value::Message`].
pub(super) fn extension_name(key: &str) -> Option<&str> {
    key.strip_prefix('[')?.strip_suffix(']')
}

pub(super) fn is_identifier(name: &str) -> bool {
    name.starts_with(|first: char| !first.is_ascii_digit())
        && name.bytes().all(|byte| byte.is_ascii_alphanumeric() || byte == b'_')
}

/// Whether these are identifiers with dots between them, and possibly one in front.
pub(super) fn is_type_name(name: &str) -> bool {
    name.strip_prefix('.').unwrap_or(name).split('.').all(is_identifier)
}

/// The name that a field has in JSON unless it sets `json_name`: `order_id` becomes `orderId`.
pub(super) fn json_name(field: &str) -> String {
    let mut name = String::new();
    for (index, word) in field.split('_').enumerate() {
        let mut letters = word.chars();
        name.extend(letters.next().map(|c| if index > 0 { c.to_ascii_uppercase() } else { c }));
        name.extend(letters);
    }
    name
}

/// The name of the message that holds the entries of a map field.
pub(super) fn entry_name(field: &str) -> String {
    json_name(&format!("_{field}")) + "Entry"
}

/// The full name of `name` in a package or message.
pub(super) fn join(scope: &str, name: &str) -> String {
    if scope.is_empty() { name.to_owned() } else { [scope, ".", name].concat() }
}

/// The fields of a map entry with these types of key and value.
pub(super) fn entry_fields([key, value]: [&str; 2]) -> [Field; 2] {
    [("key", 1, key), ("value", 2, value)].map(|(name, number, of)| Field {
        line: 0,
        label: None,
        of: FieldType::Named(of.to_owned()),
        name: name.to_owned(),
        number,
        options: Vec::new(),
    })
}
