//! The drafts, the types and the keywords of JSON Schema.

use std::ops::RangeInclusive;

/// A version of the specification.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Draft {
    V4,
    V6,
    V7,
    V2019,
    V2020,
}

impl Draft {
    /// The draft with this `$schema`.
    pub(super) fn from_uri(uri: &str) -> Option<Self> {
        match standard_path(uri)? {
            "schema" | "draft-04/schema" => Some(Self::V4),
            "draft-06/schema" => Some(Self::V6),
            "draft-07/schema" => Some(Self::V7),
            "draft/2019-09/schema" => Some(Self::V2019),
            "draft/2020-12/schema" => Some(Self::V2020),
            _ => None,
        }
    }

    /// Whether the keywords beside a `$ref` apply.
    pub(super) fn is_modern(self) -> bool {
        self >= Self::V2019
    }
}

/// The path of a URI of the specification.
pub(super) fn standard_path(uri: &str) -> Option<&str> {
    let address = uri.strip_prefix("http://").or_else(|| uri.strip_prefix("https://"))?;
    Some(address.strip_prefix("json-schema.org/")?.trim_end_matches('#'))
}

/// A value of the keyword `type`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(super) enum Type {
    Array,
    Boolean,
    Integer,
    Null,
    Number,
    Object,
    String,
}

impl Type {
    pub(super) fn from_name(name: &str) -> Option<Self> {
        match name {
            "array" => Some(Self::Array),
            "boolean" => Some(Self::Boolean),
            "integer" => Some(Self::Integer),
            "null" => Some(Self::Null),
            "number" => Some(Self::Number),
            "object" => Some(Self::Object),
            "string" => Some(Self::String),
            _ => None,
        }
    }

    /// The type whose keywords apply.
    pub(super) fn family(self) -> Self {
        if self == Self::Integer { Self::Number } else { self }
    }

    pub(super) fn describe(self) -> &'static str {
        match self {
            Self::Array => "an array",
            Self::Boolean => "a boolean",
            Self::Integer => "an integer",
            Self::Null => "null",
            Self::Number => "a number",
            Self::Object => "an object",
            Self::String => "a string",
        }
    }
}

/// The form of the value of a keyword.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Form {
    Any,
    Array,
    Count,
    Factor,
    Flag,
    Names,
    Number,
    Text,
    Types,
    Pattern,
    Reference,
    Schema,
    Schemas,
    SchemaOrSchemas,
    SchemasByName,
    SchemasByPattern,
    /// For each property the names of others, or a schema.
    Dependencies,
}

impl Form {
    pub(super) fn describe(self) -> &'static str {
        match self {
            Self::Any => "a value",
            Self::Array => "an array",
            Self::Count => "a whole number that is not negative",
            Self::Factor => "a number above 0",
            Self::Flag => "true or false",
            Self::Names => "an array of property names",
            Self::Number => "a number",
            Self::Text | Self::Pattern | Self::Reference => "a string",
            Self::Types => {
                "array, boolean, integer, null, number, object or string, or a list of them"
            }
            Self::Schema => "a schema: an object, true or false",
            Self::Schemas => "an array of schemas",
            Self::SchemaOrSchemas => "a schema or an array of schemas",
            Self::SchemasByName | Self::SchemasByPattern => "an object whose values are schemas",
            Self::Dependencies => "an object whose values are schemas or arrays of property names",
        }
    }
}

/// A keyword in some drafts.
pub(super) struct Keyword {
    pub name: &'static str,
    pub form: Form,
    /// The type of the values that it restricts; `None` for all.
    pub family: Option<Type>,
    drafts: RangeInclusive<Draft>,
}

impl Keyword {
    pub(super) fn find(name: &str, draft: Draft) -> Option<&'static Self> {
        KEYWORDS.iter().find(|keyword| keyword.name == name && keyword.drafts.contains(&draft))
    }

    const fn new(name: &'static str, form: Form, family: Option<Type>) -> Self {
        Self { name, form, family, drafts: Draft::V4..=Draft::V2020 }
    }

    const fn since(self, first: Draft) -> Self {
        Self { drafts: first..=Draft::V2020, ..self }
    }

    const fn until(self, last: Draft) -> Self {
        Self { drafts: Draft::V4..=last, ..self }
    }
}

const ARRAY: Option<Type> = Some(Type::Array);
const NUMBER: Option<Type> = Some(Type::Number);
const OBJECT: Option<Type> = Some(Type::Object);
const STRING: Option<Type> = Some(Type::String);

static KEYWORDS: &[Keyword] = &[
    Keyword::new("type", Form::Types, None),
    Keyword::new("enum", Form::Array, None),
    Keyword::new("const", Form::Any, None).since(Draft::V6),
    Keyword::new("default", Form::Any, None),
    Keyword::new("title", Form::Text, None),
    Keyword::new("description", Form::Text, None),
    Keyword::new("connect.type", Form::Any, None),
    Keyword::new("$ref", Form::Reference, None),
    Keyword::new("$recursiveRef", Form::Reference, None).since(Draft::V2019),
    Keyword::new("$dynamicRef", Form::Reference, None).since(Draft::V2019),
    Keyword::new("allOf", Form::Schemas, None),
    Keyword::new("anyOf", Form::Schemas, None),
    Keyword::new("oneOf", Form::Schemas, None),
    Keyword::new("not", Form::Schema, None),
    Keyword::new("if", Form::Schema, None).since(Draft::V7),
    Keyword::new("then", Form::Schema, None).since(Draft::V7),
    Keyword::new("else", Form::Schema, None).since(Draft::V7),
    Keyword::new("minLength", Form::Count, STRING),
    Keyword::new("maxLength", Form::Count, STRING),
    Keyword::new("pattern", Form::Pattern, STRING),
    Keyword::new("format", Form::Text, STRING).until(Draft::V7),
    Keyword::new("minimum", Form::Number, NUMBER),
    Keyword::new("maximum", Form::Number, NUMBER),
    Keyword::new("exclusiveMinimum", Form::Flag, NUMBER).until(Draft::V4),
    Keyword::new("exclusiveMaximum", Form::Flag, NUMBER).until(Draft::V4),
    Keyword::new("exclusiveMinimum", Form::Number, NUMBER).since(Draft::V6),
    Keyword::new("exclusiveMaximum", Form::Number, NUMBER).since(Draft::V6),
    Keyword::new("multipleOf", Form::Factor, NUMBER),
    Keyword::new("items", Form::SchemaOrSchemas, ARRAY).until(Draft::V2019),
    Keyword::new("items", Form::Schema, ARRAY).since(Draft::V2020),
    Keyword::new("prefixItems", Form::Schemas, ARRAY).since(Draft::V2019),
    Keyword::new("additionalItems", Form::Schema, ARRAY).until(Draft::V2019),
    Keyword::new("unevaluatedItems", Form::Schema, ARRAY).since(Draft::V2019),
    Keyword::new("contains", Form::Schema, ARRAY).since(Draft::V6),
    Keyword::new("minContains", Form::Count, None).since(Draft::V2019),
    Keyword::new("maxContains", Form::Count, None).since(Draft::V2019),
    Keyword::new("minItems", Form::Count, ARRAY),
    Keyword::new("maxItems", Form::Count, ARRAY),
    Keyword::new("uniqueItems", Form::Flag, ARRAY),
    Keyword::new("properties", Form::SchemasByName, OBJECT),
    Keyword::new("patternProperties", Form::SchemasByPattern, OBJECT),
    Keyword::new("additionalProperties", Form::Schema, OBJECT),
    Keyword::new("unevaluatedProperties", Form::Schema, OBJECT).since(Draft::V2019),
    Keyword::new("propertyNames", Form::Schema, OBJECT).since(Draft::V6),
    Keyword::new("required", Form::Names, OBJECT),
    Keyword::new("minProperties", Form::Count, OBJECT),
    Keyword::new("maxProperties", Form::Count, OBJECT),
    Keyword::new("dependencies", Form::Dependencies, OBJECT).until(Draft::V7),
    Keyword::new("dependentRequired", Form::Dependencies, OBJECT).since(Draft::V2019),
    Keyword::new("dependentSchemas", Form::Dependencies, OBJECT).since(Draft::V2019),
];
