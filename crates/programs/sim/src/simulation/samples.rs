//! Subjects and schemas of the workload. Each text has a field whose name contains a unique token.

use chronik_registry::api::SchemaBody;

use crate::checkers::schemas::Version;

/// The format of a subject.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Format {
    Avro,
    Protobuf,
    Json,
}

/// A subject of the workload.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Subject {
    pub name: &'static str,
    pub format: Format,
}

/// Subjects in which all versions are compatible. Clients delete them.
pub const CHANGING: [Subject; 3] = [
    Subject { name: "avro-value", format: Format::Avro },
    Subject { name: "protobuf-value", format: Format::Protobuf },
    Subject { name: "json-value", format: Format::Json },
];
/// A subject with a transitive level, in which some texts exclude each other.
pub const STRICT: Subject = Subject { name: "strict-value", format: Format::Avro };
/// The topic whose records the brokers validate.
pub const VALIDATED_TOPIC: &str = "validated";
/// The subject of its values. Its format follows from the seed.
pub const VALIDATED: &str = "validated-value";

/// The names of all subjects.
pub fn subjects() -> impl Iterator<Item = &'static str> {
    CHANGING.iter().map(|subject| subject.name).chain([STRICT.name, VALIDATED])
}

/// The number and the type of the second field of a text in [`STRICT`]. Two texts are incompatible
/// if they have different types for a number.
pub fn disputed_field(token: u64) -> (u64, &'static str) {
    let boolean = r#""type":"boolean","default":false"#;
    (
        token / 2 % 16,
        if token.is_multiple_of(2) { boolean } else { r#""type":"string","default":"""# },
    )
}

impl Subject {
    /// The schema with this token.
    pub fn schema(self, token: u64) -> SchemaBody {
        let (name, schema) = match self.format {
            Format::Avro => {
                let mut fields = format!(r#"{{"name":"token_{token}","type":"long","default":0}}"#);
                if self == STRICT {
                    let (number, rest) = disputed_field(token);
                    fields = format!(r#"{fields},{{"name":"disputed_{number}",{rest}}}"#);
                }
                ("AVRO", format!(r#"{{"type":"record","name":"Sample","fields":[{fields}]}}"#))
            }
            Format::Protobuf => (
                "PROTOBUF",
                format!(
                    "syntax = \"proto3\";\n\nmessage Sample {{\n  int64 token_{token} = 1;\n}}\n\
                     message Another {{\n  string text = 1;\n}}\n"
                ),
            ),
            Format::Json => ("JSON", format!(r#"{{"title":"token_{token}","type":"object"}}"#)),
        };
        SchemaBody { schema_type: Some(name.to_owned()), schema, ..SchemaBody::default() }
    }

    /// A value that has this schema ID, and is valid for each schema of the subject or for none.
    pub fn value(self, id: i32, is_valid: bool) -> Vec<u8> {
        let payload: &[u8] = match self.format {
            Format::Avro => &[0x80, 1],
            Format::Protobuf => &[0, 8, 0x80, 1],
            Format::Json => b"{}",
        };
        let length = payload.len() - usize::from(!is_valid);
        [&[0][..], &id.to_be_bytes(), &payload[..length]].concat()
    }
}

/// The token of a text in a response.
pub fn token(text: &str) -> Result<u64, String> {
    // Records name their message by its index.
    if text.find("Another").is_some_and(|another| text.find("Sample") > Some(another)) {
        return Err(format!("the order of the messages has changed: {text:?}"));
    }
    let rest = text.split_once("token_").map_or("", |(_, rest)| rest);
    let digits = rest.split(|it: char| !it.is_ascii_digit()).next().unwrap_or_default();
    digits.parse().map_err(|_| format!("no client has registered {text:?}"))
}

/// The version in a response.
pub fn version(body: &SchemaBody) -> Result<Version, String> {
    let subject = subjects().find(|name| Some(*name) == body.subject.as_deref());
    let (Some(subject), Some(number), Some(id)) = (subject, body.version, body.id) else {
        return Err(format!("no client has registered {body:?}"));
    };
    Ok(Version { subject, number, id, token: token(&body.schema)? })
}

/// The parts of two different responses around their first difference.
pub fn difference(one: &str, other: &str) -> String {
    let equal = one.chars().zip(other.chars()).take_while(|(a, b)| a == b).count();
    let part =
        |text: &str| text.chars().skip(equal.saturating_sub(40)).take(120).collect::<String>();
    format!("{} and {}", part(one), part(other))
}
