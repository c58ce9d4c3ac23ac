//! A parsed schema of any format.

use std::fmt;
use std::sync::Arc;

use crate::avro::AvroSchema;
use crate::fields::Field;
use crate::framing::Payload;
use crate::json::{self, Comments};
use crate::json_schema::JsonSchema;
use crate::limits::{Budget, DIFFERENCES_MAX, REFERENCES_MAX, TEXT_MAX};
use crate::protobuf::ProtobufSchema;
use crate::typed::{Datum, Typed};
use crate::{Difference, Error, Policy};

/// The language of a schema.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub enum Format {
    /// Apache Avro, the format of a schema without `schemaType`.
    #[default]
    Avro,
    /// JSON Schema.
    Json,
    /// Protocol Buffers.
    Protobuf,
}

impl Format {
    /// All formats.
    pub const ALL: [Self; 3] = [Self::Avro, Self::Json, Self::Protobuf];

    /// The `schemaType`.
    #[must_use]
    pub fn name(self) -> &'static str {
        match self {
            Self::Avro => "AVRO",
            Self::Json => "JSON",
            Self::Protobuf => "PROTOBUF",
        }
    }

    /// The format with exactly this `schemaType`.
    #[must_use]
    pub fn from_name(name: &str) -> Option<Self> {
        Self::ALL.into_iter().find(|format| format.name() == name)
    }
}

impl fmt::Display for Format {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.name())
    }
}

/// The way to write the values of Avro and Protobuf in JSON.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Notation {
    /// For people: times are text, decimals are numbers, and a union names its type only if that is ambiguous.
    Readable,
    /// For programs. In Avro's JSON encoding, a union names its type, times are numbers, and bytes are strings of code
    /// points up to 255. In Protobuf's canonical JSON, names are in camel case, and bytes and numbers of 64 bits are strings.
    Standard,
}

/// The text of a referenced schema.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Reference<'a> {
    /// The name under which it is used: a type name, an import path or the target of a `$ref`.
    pub name: &'a str,
    /// Its stored text.
    pub text: &'a str,
}

/// The checks of [`Schema::parse`] beyond those that are needed to use a schema.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Checks {
    /// The checks for a new schema, such as those of names and default values.
    New,
    /// None: a stored or imported schema stays usable.
    None,
}

/// A parsed schema with its references. Clones share it.
#[derive(Clone)]
pub struct Schema(Arc<Parsed>);

#[allow(clippy::large_enum_variant, reason = "it exists only behind a pointer")]
enum Parsed {
    Avro(AvroSchema),
    Json(JsonSchema),
    Protobuf(ProtobufSchema),
}

impl Schema {
    /// Parses a text, which can begin with a byte order mark. Protobuf can also be a descriptor in base64.
    ///
    /// `references` has all transitive references, each once, and each after those that it uses.
    ///
    /// # Errors
    /// The line and cause, if the schema or a reference is invalid or beyond the limits.
    pub fn parse(
        format: Format,
        text: &str,
        references: &[Reference<'_>],
        checks: Checks,
    ) -> Result<Self, Error> {
        if references.len() > REFERENCES_MAX {
            return Err(Error::limit(format!(
                "the schema has more than {REFERENCES_MAX} references"
            )));
        }
        let lengths = references.iter().map(|reference| reference.text.len());
        if lengths.fold(text.len(), usize::saturating_add) > TEXT_MAX {
            return Err(Error::limit(format!(
                "the schema and its references have more than {} MiB",
                TEXT_MAX >> 20
            )));
        }

        let text = json::without_bom(text);
        let references: Vec<_> = references
            .iter()
            .map(|reference| Reference { text: json::without_bom(reference.text), ..*reference })
            .collect();

        let budget = &mut Budget::new();
        Ok(Self(Arc::new(match format {
            Format::Avro => Parsed::Avro(AvroSchema::parse(text, &references, checks, budget)?),
            Format::Json => Parsed::Json(JsonSchema::parse(text, &references, checks, budget)?),
            Format::Protobuf => {
                Parsed::Protobuf(ProtobufSchema::parse(text, &references, checks, budget)?)
            }
        })))
    }

    /// The language of the schema.
    #[must_use]
    pub fn format(&self) -> Format {
        match &*self.0 {
            Parsed::Avro(_) => Format::Avro,
            Parsed::Json(_) => Format::Json,
            Parsed::Protobuf(_) => Format::Protobuf,
        }
    }

    /// The text that the registry stores.
    #[must_use]
    pub fn canonical(&self) -> String {
        match &*self.0 {
            Parsed::Avro(schema) => schema.canonical(),
            Parsed::Json(schema) => schema.canonical(),
            Parsed::Protobuf(schema) => schema.canonical(),
        }
    }

    /// The text that the registry stores with `normalize`.
    #[must_use]
    pub fn normalized(&self) -> String {
        match &*self.0 {
            Parsed::Avro(schema) => schema.normalized(),
            Parsed::Json(schema) => schema.normalized(),
            Parsed::Protobuf(schema) => schema.normalized(),
        }
    }

    /// The text for the parameter `format`: `serialized` is a Protobuf descriptor in base64, `resolved` an Avro schema
    /// with its references inlined. `None` if the language has no such form; the stored text applies then.
    ///
    /// # Errors
    /// If the form cannot be built, or is beyond the limits.
    pub fn formatted(&self, form: &str) -> Result<Option<String>, Error> {
        match (&*self.0, form.to_ascii_lowercase().as_str()) {
            (Parsed::Avro(schema), "resolved") => schema.resolved().map(Some),
            (Parsed::Protobuf(schema), "serialized") => schema.serialized().map(Some),
            _ => Ok(None),
        }
    }

    /// A text that all spellings of the schema share, so that they are the same version of a subject.
    ///
    /// The caller compares the lists of references. That of Avro has the referenced types too, so that a schema without
    /// references can equal one with references.
    #[must_use]
    pub fn identity(&self) -> &str {
        match &*self.0 {
            Parsed::Avro(schema) => schema.identity(),
            Parsed::Json(schema) => schema.identity(),
            Parsed::Protobuf(schema) => schema.identity(),
        }
    }

    /// The identity of the version that Confluent's registry has stored for this schema, if that can lack parts of it:
    /// the custom options of a descriptor, or Avro's defaults that normalization drops.
    #[must_use]
    pub fn identity_at_confluent(
        &self,
        was_descriptor: bool,
        was_normalized: bool,
    ) -> Option<String> {
        match &*self.0 {
            Parsed::Avro(schema) if was_normalized => schema.identity_at_confluent(),
            Parsed::Protobuf(schema) if was_descriptor => Some(schema.identity_at_confluent()),
            _ => None,
        }
    }

    /// The identities of versions that a lookup finds too: texts of a Protobuf descriptor in which none of its
    /// indexes names another message.
    #[must_use]
    pub fn lookup_identities(&self) -> Vec<String> {
        match &*self.0 {
            Parsed::Protobuf(schema) => schema.lookup_identities(),
            Parsed::Avro(_) | Parsed::Json(_) => Vec::new(),
        }
    }

    /// Whether both have the same format and [identity](Self::identity).
    #[must_use]
    pub fn is_equivalent(&self, other: &Self) -> bool {
        self.format() == other.format() && self.identity() == other.identity()
    }

    /// The reasons why this schema, the reader, cannot read the records of `writer`; none if it can.
    ///
    /// BACKWARD is `new.differences(&old, policy)`, FORWARD `old.differences(&new, policy)`.
    ///
    /// # Errors
    /// If the comparison is beyond the limits.
    pub fn differences(&self, writer: &Self, policy: Policy) -> Result<Vec<Difference>, Error> {
        let budget = &mut Budget::new();
        let mut differences = match (&*self.0, &*writer.0) {
            (Parsed::Avro(reader), Parsed::Avro(writer)) => reader.differences(writer, budget)?,
            (Parsed::Json(reader), Parsed::Json(writer)) => {
                reader.differences(writer, policy, budget)?
            }
            (Parsed::Protobuf(reader), Parsed::Protobuf(writer)) => {
                reader.differences(writer, budget)?
            }
            _ => vec![Difference {
                error_type: "SCHEMA_TYPE_CHANGED",
                path: String::new(),
                reason: format!(
                    "the reader has the format {}, the writer {}",
                    self.format(),
                    writer.format()
                ),
            }],
        };
        differences.truncate(DIFFERENCES_MAX);
        Ok(differences)
    }

    /// The name for `RecordNameStrategy`: the full name of the Avro type or Protobuf message, or the `title` of a JSON
    /// Schema. `message` is [`Payload::message`].
    #[must_use]
    pub fn record_name(&self, message: &[usize]) -> Option<String> {
        match &*self.0 {
            Parsed::Avro(schema) => schema.record_name(),
            Parsed::Json(schema) => schema.record_name(),
            Parsed::Protobuf(schema) => schema.record_name(or_first(message)),
        }
    }

    /// The fields of an Avro record or of the outermost Protobuf messages, or the properties of a JSON Schema.
    #[must_use]
    pub fn field_names(&self) -> Vec<String> {
        match &*self.0 {
            Parsed::Avro(schema) => avro_field_names(&schema.canonical()).unwrap_or_default(),
            Parsed::Json(schema) => property_names(&schema.canonical()).unwrap_or_default(),
            Parsed::Protobuf(schema) => schema.field_names(),
        }
    }

    /// The fields of its values with their types; none if those are no objects. `message` is [`Payload::message`].
    #[must_use]
    pub fn fields(&self, message: &[usize]) -> Vec<Field> {
        match &*self.0 {
            Parsed::Avro(schema) => schema.fields(),
            Parsed::Json(schema) => schema.fields(),
            Parsed::Protobuf(schema) => schema.fields(or_first(message)),
        }
    }

    /// The indexes of the Protobuf message with this name, with or without its package.
    ///
    /// # Errors
    /// If the schema has no such message.
    pub fn message_indexes(&self, name: &str) -> Result<Vec<usize>, Error> {
        match &*self.0 {
            Parsed::Protobuf(schema) => schema.message_indexes(name),
            Parsed::Avro(_) | Parsed::Json(_) => {
                Err(Error::invalid("only Protobuf schemas have messages"))
            }
        }
    }

    /// The indexes of the Protobuf message that a value from [`decode`](Self::decode) names, if the schema has it.
    #[must_use]
    pub fn message_of(&self, text: &str) -> Option<Vec<usize>> {
        let Parsed::Protobuf(schema) = &*self.0 else { return None };
        schema.message_of(&json::parse(text, Comments::Rejected).ok()?)
    }

    /// The payload as one line of [readable](Notation::Readable) JSON.
    ///
    /// # Errors
    /// The path and cause, unless the bytes are exactly one value within the limits.
    pub fn decode(&self, payload: &Payload<'_>) -> Result<String, Error> {
        self.decode_as(Notation::Readable, payload)
    }

    /// Like [`decode`](Self::decode), in any notation.
    ///
    /// # Errors
    /// Those of `decode`.
    pub fn decode_as(&self, notation: Notation, payload: &Payload<'_>) -> Result<String, Error> {
        match &*self.0 {
            Parsed::Avro(schema) => schema.decode(notation, payload.bytes),
            Parsed::Json(schema) => schema.decode(payload.bytes),
            Parsed::Protobuf(schema) => {
                schema.decode(notation, or_first(&payload.message), payload.bytes)
            }
        }
    }

    /// The payload as a typed value. A JSON payload need not follow its schema.
    ///
    /// # Errors
    /// The path and cause, unless the bytes are exactly one value within the limits.
    pub fn typed<'a>(&'a self, payload: &Payload<'a>) -> Result<Typed<'a>, Error> {
        match &*self.0 {
            Parsed::Avro(schema) => schema.typed(payload.bytes),
            Parsed::Json(schema) => schema.layout().read(payload.bytes),
            Parsed::Protobuf(schema) => schema.typed(or_first(&payload.message), payload.bytes),
        }
    }

    /// A value in which each field is set, and each list has an item. `message` is [`Payload::message`].
    #[must_use]
    pub fn sample(&self, message: &[usize]) -> Datum<'_> {
        match &*self.0 {
            Parsed::Avro(schema) => schema.sample(),
            Parsed::Json(schema) => schema.layout().sample(),
            Parsed::Protobuf(schema) => schema.sample(or_first(message)),
        }
    }

    /// Checks the payload against the schema, without an output.
    ///
    /// # Errors
    /// The path and cause, unless the bytes are exactly one valid value within the limits.
    pub fn validate(&self, payload: &Payload<'_>) -> Result<(), Error> {
        match &*self.0 {
            Parsed::Avro(schema) => schema.validate(payload.bytes),
            Parsed::Json(schema) => schema.validate(payload.bytes),
            Parsed::Protobuf(schema) => schema.validate(or_first(&payload.message), payload.bytes),
        }
    }

    /// The payload, without framing, for JSON in the form of [`decode`](Self::decode). `message` is
    /// [`Payload::message`].
    ///
    /// # Errors
    /// The path and cause, if the text is not a value of the schema.
    pub fn encode(&self, message: &[usize], text: &str) -> Result<Vec<u8>, Error> {
        self.encode_as(Notation::Readable, message, text)
    }

    /// Like [`encode`](Self::encode). The notation decides whether a string is a decimal or a UUID, or its bytes.
    ///
    /// # Errors
    /// Those of `encode`.
    pub fn encode_as(
        &self,
        notation: Notation,
        message: &[usize],
        text: &str,
    ) -> Result<Vec<u8>, Error> {
        let value = json::parse(text, Comments::Rejected)?;
        match &*self.0 {
            Parsed::Avro(schema) => schema.encode(notation, &value),
            Parsed::Json(schema) => schema.encode(&value),
            Parsed::Protobuf(schema) => schema.encode(or_first(message), &value),
        }
    }
}

fn avro_field_names(canonical: &str) -> Option<Vec<String>> {
    let tree = json::parse(canonical, Comments::Rejected).ok()?;
    let fields = tree.get("fields")?.as_array()?;
    Some(fields.iter().filter_map(|field| field.get("name")?.as_str()).map(str::to_owned).collect())
}

fn property_names(canonical: &str) -> Option<Vec<String>> {
    let tree = json::parse(canonical, Comments::Rejected).ok()?;
    let properties = tree.get("properties")?.as_object()?;
    Some(properties.iter().map(|(name, _)| name.clone()).collect())
}

/// Empty message indexes stand for the first message.
fn or_first(message: &[usize]) -> &[usize] {
    if message.is_empty() { &[0] } else { message }
}

impl fmt::Debug for Schema {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} {}", self.format(), self.canonical())
    }
}
