//! The types of an Avro schema. They name each other by index, because they can be recursive.

use std::collections::BTreeMap;

use super::logical::Logical;
use crate::error::excerpt;
use crate::json::Json;

/// An index of [`Types`].
pub(super) type Id = usize;

/// The attributes that Avro does not define, in their order.
pub(super) type Attributes = Vec<(String, Json)>;

#[derive(Default)]
pub(super) struct Types(pub Vec<Type>);

pub(super) struct Type {
    pub kind: Kind,
    /// Records, enums and fixed types have a name.
    pub named: Option<Box<Named>>,
    pub attributes: Attributes,
    pub logical: Option<Logical>,
    /// Set if the values of the type take no bytes, so that the size of a payload does not limit their number.
    pub empty: Option<Extent>,
}

pub(super) enum Kind {
    Null,
    Boolean,
    Int,
    Long,
    Float,
    Double,
    Bytes,
    String,
    Fixed(usize),
    Enum(Box<Enum>),
    Record(Box<Record>),
    Array(Id),
    Map(Id),
    Union(Vec<Id>),
}

pub(super) struct Named {
    pub name: Name,
    pub doc: Option<String>,
    pub aliases: Vec<Name>,
}

pub(super) struct Enum {
    pub symbols: Vec<String>,
    pub indexes: BTreeMap<String, usize>,
    pub default: Option<String>,
}

pub(super) struct Record {
    pub fields: Vec<Field>,
    pub indexes: BTreeMap<String, usize>,
    /// The type is written as `error`.
    pub is_error: bool,
    /// The indexes and types of the fields whose values take bytes.
    pub encoded: Vec<(usize, Id)>,
    /// The part of the JSON text that no value changes: the keys, and the other fields.
    pub constant: Extent,
}

pub(super) struct Field {
    pub name: String,
    /// The name as it precedes the value in JSON text: `"name":`, after a comma unless it is the first.
    pub key: String,
    /// The type of the field.
    pub of: Id,
    pub doc: Option<String>,
    pub default: Option<Json>,
    /// `None` for ascending.
    pub order: Option<&'static str>,
    pub aliases: Vec<String>,
    pub attributes: Attributes,
}

/// The size of a JSON text.
#[derive(Clone, Copy, Default)]
pub(super) struct Extent {
    pub bytes: usize,
    pub levels: usize,
}

/// A full name.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Name(String);

impl Name {
    /// `space` applies unless `name` contains a dot. It is empty for no namespace.
    pub fn new(name: &str, space: &str) -> Self {
        let (space, simple) = name.rsplit_once('.').unwrap_or((space, name));
        Self(if space.is_empty() { simple.to_owned() } else { format!("{space}.{simple}") })
    }

    pub fn full(&self) -> &str {
        &self.0
    }

    pub fn space(&self) -> &str {
        self.0.rsplit_once('.').map_or("", |(space, _)| space)
    }

    pub fn simple(&self) -> &str {
        self.0.rsplit_once('.').map_or(self.full(), |(_, simple)| simple)
    }
}

impl Kind {
    pub fn primitive(name: &str) -> Option<Self> {
        use Kind::{Boolean, Bytes, Double, Float, Int, Long, Null};
        [Null, Boolean, Int, Long, Float, Double, Bytes, Self::String]
            .into_iter()
            .find(|kind| kind.name() == name)
    }

    pub fn is_complex(name: &str) -> bool {
        matches!(name, "fixed" | "enum" | "record" | "array" | "map" | "union")
    }

    pub fn name(&self) -> &'static str {
        match self {
            Self::Null => "null",
            Self::Boolean => "boolean",
            Self::Int => "int",
            Self::Long => "long",
            Self::Float => "float",
            Self::Double => "double",
            Self::Bytes => "bytes",
            Self::String => "string",
            Self::Fixed(_) => "fixed",
            Self::Enum(_) => "enum",
            Self::Record(_) => "record",
            Self::Array(_) => "array",
            Self::Map(_) => "map",
            Self::Union(_) => "union",
        }
    }
}

impl Record {
    pub fn field(&self, name: &str) -> Option<&Field> {
        self.fields.get(*self.indexes.get(name)?)
    }
}

impl Type {
    pub const fn new(kind: Kind) -> Self {
        Self { kind, named: None, attributes: Vec::new(), logical: None, empty: None }
    }

    /// The name that is unique in a union.
    pub fn full_name(&self) -> &str {
        self.named.as_ref().map_or(self.kind.name(), |named| named.name.full())
    }
}

impl Types {
    /// The parser gives out only indexes that exist.
    #[inline]
    pub fn get(&self, id: Id) -> &Type {
        static ABSENT: Type = Type::new(Kind::Null);
        self.0.get(id).unwrap_or(&ABSENT)
    }

    /// The type for a message, such as `long`, `record shop.Order` or `null or string`.
    pub fn describe(&self, id: Id) -> String {
        let avro_type = self.get(id);
        match (&avro_type.kind, &avro_type.named) {
            (Kind::Union(branches), _) if branches.is_empty() => "empty union".to_owned(),
            (Kind::Union(branches), _) => {
                let first: Vec<_> = branches.iter().take(8).map(|id| self.describe(*id)).collect();
                first.join(" or ") + if branches.len() > first.len() { " or ..." } else { "" }
            }
            (kind, Some(named)) => format!("{} {}", kind.name(), excerpt(named.name.full())),
            (kind, None) => kind.name().to_owned(),
        }
    }

    /// Sets [`Type::empty`], [`Record::encoded`] and [`Record::constant`], from the innermost types outwards.
    pub fn measure(&mut self) {
        self.mark_empty_types();
        self.measure_records();
    }

    /// A record is empty when all its fields are, so it is marked after the last of them.
    fn mark_empty_types(&mut self) {
        let mut users: Vec<Vec<Id>> = vec![Vec::new(); self.0.len()];
        let mut unmeasured = vec![0; self.0.len()];
        let mut ready = Vec::new();
        for (id, (avro_type, unmeasured)) in self.0.iter().zip(&mut unmeasured).enumerate() {
            match &avro_type.kind {
                Kind::Record(record) if !record.fields.is_empty() => {
                    *unmeasured = record.fields.len();
                    for field in &record.fields {
                        if let Some(users) = users.get_mut(field.of) {
                            users.push(id);
                        }
                    }
                }
                Kind::Null | Kind::Fixed(0) | Kind::Record(_) => ready.push(id),
                _ => {}
            }
        }

        while let Some(id) = ready.pop() {
            let extent = self.constant(id);
            if let Some(avro_type) = self.0.get_mut(id) {
                avro_type.empty = Some(extent);
            }
            for &user in users.get(id).into_iter().flatten() {
                let Some(left) = unmeasured.get_mut(user) else { continue };
                *left -= 1;
                if *left == 0 {
                    ready.push(user);
                }
            }
        }
    }

    fn measure_records(&mut self) {
        for id in 0..self.0.len() {
            let Kind::Record(record) = &self.get(id).kind else { continue };
            let fields = record.fields.iter().map(|field| field.of).enumerate();
            let encoded = fields.filter(|(_, of)| self.get(*of).empty.is_none()).collect();
            let constant = self.constant(id);
            if let Some(Type { kind: Kind::Record(record), .. }) = self.0.get_mut(id) {
                record.encoded = encoded;
                record.constant = constant;
            }
        }
    }

    fn constant(&self, id: Id) -> Extent {
        let Kind::Record(record) = &self.get(id).kind else {
            return Extent { bytes: "null".len(), levels: 0 };
        };
        record.fields.iter().fold(Extent { bytes: "{}".len(), levels: 1 }, |sum, field| {
            let value = self.get(field.of).empty.unwrap_or_default();
            Extent {
                bytes: sum.bytes.saturating_add(field.key.len()).saturating_add(value.bytes),
                levels: sum.levels.max(value.levels + 1),
            }
        })
    }
}
