//! The JSON bodies of the REST API, for the registry and its clients.
//!
//! Fields have Confluent's names and order. Unknown and null fields are ignored.

mod config;
mod contract;
mod incompatibility;

use serde::{Deserialize, Deserializer, Serialize};

pub(crate) use self::config::ConfigUpdate;
pub use self::config::{Config, Level, Mode, ModeBody, Policy};
pub use self::contract::{Metadata, Rule, RuleSet};
pub use self::incompatibility::Incompatibility;

/// The `Content-Type` of responses.
pub const CONTENT_TYPE: &str = "application/vnd.schemaregistry.v1+json";

/// A schema that another one imports.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Reference {
    /// The name under which it is imported: a type name, a file name or a URL.
    #[serde(default, deserialize_with = "or_default", skip_serializing_if = "String::is_empty")]
    pub name: String,
    /// Its subject. Without a context, it is in the context of the importing schema.
    pub subject: String,
    /// Its version. In a request, -1 is the latest.
    pub version: i32,
}

/// A schema in a request that registers, looks up or checks it, and in every response that
/// contains one. Each route uses some of the fields.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct SchemaBody {
    /// The subject, with its context.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub subject: Option<String>,
    /// The version in the subject.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub version: Option<i32>,
    /// The ID in the context.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub id: Option<i32>,
    /// The GUID, as a UUID with dashes.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub guid: Option<String>,
    /// `AVRO`, `PROTOBUF` or `JSON`. Absent means Avro.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub schema_type: Option<String>,
    /// The schemas that it imports.
    #[serde(deserialize_with = "or_default", skip_serializing_if = "Vec::is_empty")]
    pub references: Vec<Reference>,
    /// Properties and tags.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub metadata: Option<Metadata>,
    /// Rules that clients execute.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub rule_set: Option<RuleSet>,
    /// The text.
    #[serde(deserialize_with = "or_default", skip_serializing_if = "String::is_empty")]
    pub schema: String,
    /// The highest ID of the context, with `fetchMaxId=true`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub max_id: Option<i32>,
    /// The timestamp of its record, in milliseconds.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub ts: Option<i64>,
    /// Whether the version is soft-deleted.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub deleted: Option<bool>,
    /// The aliases of the subject, with `aliases=true`.
    #[serde(deserialize_with = "or_default", skip_serializing_if = "Vec::is_empty")]
    pub aliases: Vec<String>,
    /// The associations of the subject, if a list is filtered by them.
    #[serde(skip_deserializing, skip_serializing_if = "Vec::is_empty")]
    pub associations: Vec<Association>,
}

/// A version of a subject.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct SubjectVersion {
    /// The subject, with its context.
    pub subject: String,
    /// The version.
    pub version: i32,
}

/// The response to a compatibility check.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct CompatibilityBody {
    /// Whether the schema could be registered.
    pub is_compatible: bool,
    /// The reasons, with `verbose=true`. [`Incompatibility::find_all`] reads them.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub messages: Option<Vec<String>>,
}

/// A link between a resource, such as a topic, and a subject. Only other registries create them.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct Association {
    pub(crate) subject: String,
    pub(crate) guid: String,
    pub(crate) resource_name: String,
    pub(crate) resource_namespace: String,
    pub(crate) resource_id: String,
    pub(crate) resource_type: String,
    pub(crate) association_type: String,
    pub(crate) lifecycle: String,
    pub(crate) frozen: bool,
}

/// Reads `null` as the default.
pub(crate) fn or_default<'de, D, T>(deserializer: D) -> Result<T, D::Error>
where
    D: Deserializer<'de>,
    T: Deserialize<'de> + Default,
{
    Option::deserialize(deserializer).map(Option::unwrap_or_default)
}
