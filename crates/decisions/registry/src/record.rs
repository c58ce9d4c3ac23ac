//! The records of the topic, in Confluent's form. `docs/formats/schemas.md` describes them.

mod jackson;

use std::sync::Arc;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use chronik_schema::framing::Guid;
use serde::de::IgnoredAny;
use serde::{Deserialize, Serialize};

use self::jackson::to_bytes;
use crate::StoredSchema;
use crate::api::{
    Association, Config, Level, Metadata, Mode, ModeBody, Reference, RuleSet, SchemaBody,
    or_default,
};
use crate::subject::{self, HIGHEST_ID, Name};

/// Registries without tenants write this one.
const TENANT: &str = "default";

/// A record to append.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Record {
    /// The key.
    pub key: Vec<u8>,
    /// The value, or `None` for a tombstone.
    pub value: Option<Vec<u8>>,
}

/// The meaning of a key. Several spellings can have the same.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Key {
    Schema(Name, i32),
    Config(Name),
    /// The configuration of the subject [`HIGHEST_ID`] in this context.
    HighestId(Name),
    Mode(Name),
    Context(Name),
    DeleteSubject(Name),
    ClearSubject(Name),
    /// The subject; the name, namespace and type of the resource, and the type of the association.
    Association(Name, Arc<[String; 4]>),
    Noop,
}

/// The meaning of a value.
#[derive(Debug)]
pub(crate) enum Value {
    Schema {
        id: i32,
        is_deleted: bool,
        schema: Arc<StoredSchema>,
    },
    Config(Arc<Config>),
    HighestId(i32),
    Mode(Mode),
    Context,
    /// The highest version that it deletes.
    DeleteSubject(i32),
    ClearSubject,
    Association(Arc<Association>),
    Noop,
}

#[derive(Default, Serialize, Deserialize)]
#[serde(default, rename_all = "camelCase")]
struct KeyFields {
    keytype: String,
    #[serde(skip_deserializing, skip_serializing_if = "str::is_empty")]
    tenant: &'static str,
    #[serde(skip_serializing_if = "String::is_empty")]
    context: String,
    #[serde(skip_serializing_if = "String::is_empty")]
    resource_name: String,
    #[serde(skip_serializing_if = "String::is_empty")]
    resource_namespace: String,
    #[serde(skip_serializing_if = "String::is_empty")]
    resource_type: String,
    #[serde(skip_serializing_if = "String::is_empty")]
    association_type: String,
    #[serde(deserialize_with = "or_default", skip_serializing_if = "String::is_empty")]
    subject: String,
    #[serde(skip_serializing_if = "Option::is_none")]
    version: Option<i32>,
    #[serde(skip_deserializing)]
    magic: u8,
    #[serde(skip_serializing)]
    seq: Option<IgnoredAny>,
}

#[derive(Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
struct SchemaFields {
    #[serde(skip_deserializing, skip_serializing_if = "String::is_empty")]
    subject: String,
    #[serde(skip_deserializing)]
    version: i32,
    id: i32,
    #[serde(skip_serializing_if = "Option::is_none")]
    md5: Option<String>,
    schema_type: Option<String>,
    #[serde(default, deserialize_with = "or_default", skip_serializing_if = "Vec::is_empty")]
    references: Vec<Reference>,
    #[serde(skip_serializing_if = "Option::is_none")]
    metadata: Option<Metadata>,
    #[serde(skip_serializing_if = "Option::is_none")]
    rule_set: Option<RuleSet>,
    schema: String,
    #[serde(default, deserialize_with = "or_default")]
    deleted: bool,
}

#[derive(Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
struct HighestIdFields {
    #[serde(skip_deserializing)]
    compatibility_level: Level,
    #[serde(default)]
    highest_id: i32,
}

#[derive(Serialize, Deserialize)]
struct DeleteSubjectFields {
    version: i32,
}

#[derive(Serialize)]
struct ContextFields<'a> {
    tenant: &'a str,
    context: &'a str,
}

/// A value that begins with the subject of its key.
#[derive(Serialize)]
struct WithSubject<'a, T> {
    #[serde(skip_serializing_if = "str::is_empty")]
    subject: &'a str,
    #[serde(flatten)]
    fields: T,
}

impl Key {
    /// The key, and whether it has the field `seq`.
    pub(crate) fn parse(bytes: &[u8]) -> Option<(Self, bool)> {
        let fields: KeyFields = from_object(bytes)?;
        let subject = Name::from(subject::normalize(&fields.subject));
        let key = match fields.keytype.as_str() {
            "SCHEMA" => Self::Schema(subject, fields.version.filter(|version| *version > 0)?),
            "CONFIG" => match subject::split(&subject) {
                (context, HIGHEST_ID) => Self::HighestId(context.into()),
                _ => Self::Config(subject),
            },
            "MODE" => Self::Mode(subject),
            "CONTEXT" => Self::Context(subject::parse_context(&fields.context)?.into()),
            "DELETE_SUBJECT" => Self::DeleteSubject(subject),
            "CLEAR_SUBJECT" => Self::ClearSubject(subject),
            "ASSOC" => {
                let resource = [
                    fields.resource_name,
                    fields.resource_namespace,
                    fields.resource_type,
                    fields.association_type,
                ];
                Self::Association(subject, Arc::new(resource))
            }
            "NOOP" => Self::Noop,
            _ => return None,
        };
        Some((key, fields.seq.is_some()))
    }

    /// The spelling that this registry and Confluent's write.
    pub(crate) fn to_bytes(&self) -> Vec<u8> {
        let mut fields = KeyFields { subject: self.subject(), ..KeyFields::default() };
        let keytype = match self {
            Self::Schema(_, version) => {
                fields.version = Some(*version);
                fields.magic = 1;
                "SCHEMA"
            }
            Self::Config(_) | Self::HighestId(_) => "CONFIG",
            Self::Mode(_) => "MODE",
            Self::Context(context) => {
                fields.tenant = TENANT;
                fields.context = subject::context_name(context).into();
                "CONTEXT"
            }
            Self::DeleteSubject(_) => "DELETE_SUBJECT",
            Self::ClearSubject(_) => "CLEAR_SUBJECT",
            Self::Association(_, resource) => {
                fields.tenant = TENANT;
                [
                    fields.resource_name,
                    fields.resource_namespace,
                    fields.resource_type,
                    fields.association_type,
                ] = (**resource).clone();
                "ASSOC"
            }
            Self::Noop => "NOOP",
        };
        to_bytes(&KeyFields { keytype: keytype.to_owned(), ..fields })
    }

    fn subject(&self) -> String {
        match self {
            Self::Schema(subject, _)
            | Self::Config(subject)
            | Self::Mode(subject)
            | Self::DeleteSubject(subject)
            | Self::ClearSubject(subject)
            | Self::Association(subject, _) => subject.to_string(),
            Self::HighestId(context) => format!("{context}{HIGHEST_ID}"),
            Self::Context(_) | Self::Noop => String::new(),
        }
    }
}

impl Value {
    /// The value of a record with this key. The key names the subject and the version.
    pub(crate) fn parse(key: &Key, bytes: &[u8]) -> Option<Self> {
        Some(match key {
            Key::Schema(subject, _) => {
                let fields: SchemaFields = from_object(bytes)?;
                let SchemaFields { id, schema_type, references, metadata, rule_set, .. } = fields;
                if id < 0 {
                    return None;
                }

                let guid = match fields.md5 {
                    Some(md5) => Some(Guid(STANDARD.decode(md5).ok()?.try_into().ok()?)),
                    None => None,
                };
                let body = SchemaBody { schema: fields.schema, ..SchemaBody::default() };
                let body = SchemaBody { schema_type, references, metadata, rule_set, ..body };
                let schema = StoredSchema::new(subject::context_of(subject), body).with_guid(guid);
                Self::Schema { id, is_deleted: fields.deleted, schema: Arc::new(schema) }
            }
            Key::Config(_) => Self::Config(Arc::new(from_object(bytes)?)),
            Key::HighestId(_) => Self::HighestId(from_object::<HighestIdFields>(bytes)?.highest_id),
            Key::Mode(_) => Self::Mode(from_object::<ModeBody>(bytes)?.mode),
            Key::Context(_) => Self::Context,
            Key::DeleteSubject(_) => {
                Self::DeleteSubject(from_object::<DeleteSubjectFields>(bytes)?.version)
            }
            Key::ClearSubject(_) => Self::ClearSubject,
            Key::Association(subject, _) => {
                let fields: Association = from_object(bytes)?;
                Self::Association(Arc::new(Association { subject: subject.to_string(), ..fields }))
            }
            Key::Noop => Self::Noop,
        })
    }

    pub(crate) fn to_bytes(&self, key: &Key) -> Vec<u8> {
        let subject = &key.subject();
        match self {
            Self::Schema { id, is_deleted, schema } => {
                let body = schema.to_body();
                to_bytes(&SchemaFields {
                    subject: subject.clone(),
                    version: if let Key::Schema(_, version) = key { *version } else { 0 },
                    id: *id,
                    md5: schema.explicit_guid().map(|guid| STANDARD.encode(guid.0)),
                    schema_type: body.schema_type,
                    references: body.references,
                    metadata: body.metadata,
                    rule_set: body.rule_set,
                    schema: body.schema,
                    deleted: *is_deleted,
                })
            }
            Self::Config(config) => to_bytes(&WithSubject { subject, fields: &**config }),
            &Self::HighestId(highest_id) => {
                let fields = HighestIdFields { compatibility_level: Level::None, highest_id };
                to_bytes(&WithSubject { subject, fields })
            }
            &Self::Mode(mode) => to_bytes(&WithSubject { subject, fields: ModeBody { mode } }),
            Self::Context => {
                let context = if let Key::Context(context) = key { context } else { "" };
                to_bytes(&ContextFields { tenant: TENANT, context: subject::context_name(context) })
            }
            &Self::DeleteSubject(version) => {
                to_bytes(&WithSubject { subject, fields: DeleteSubjectFields { version } })
            }
            Self::Association(association) => to_bytes(&**association),
            Self::ClearSubject | Self::Noop => to_bytes(&WithSubject { subject, fields: () }),
        }
    }
}

/// Serde would also read a struct from an array.
fn from_object<'a, T: Deserialize<'a>>(bytes: &'a [u8]) -> Option<T> {
    let text = str::from_utf8(bytes).ok().filter(|text| text.trim_start().starts_with('{'))?;
    serde_json::from_str(text).ok()
}
