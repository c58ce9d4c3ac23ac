//! Metadata and rules of a schema. The registry stores and merges them; clients execute them.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};

use super::or_default;

/// Properties of a schema and tags of its fields.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(default)]
pub struct Metadata {
    /// Tags by the path of a field.
    #[serde(deserialize_with = "or_default", skip_serializing_if = "BTreeMap::is_empty")]
    pub tags: BTreeMap<String, BTreeSet<String>>,
    /// Any names and values.
    #[serde(deserialize_with = "or_default", skip_serializing_if = "BTreeMap::is_empty")]
    pub properties: BTreeMap<String, String>,
    /// The names of the properties that are confidential.
    #[serde(deserialize_with = "or_default", skip_serializing_if = "BTreeSet::is_empty")]
    pub sensitive: BTreeSet<String>,
}

/// The rules of a schema.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct RuleSet {
    /// Rules that convert between versions.
    #[serde(deserialize_with = "or_default", skip_serializing_if = "Vec::is_empty")]
    pub migration_rules: Vec<Rule>,
    /// Rules that check or change values.
    #[serde(deserialize_with = "or_default", skip_serializing_if = "Vec::is_empty")]
    pub domain_rules: Vec<Rule>,
    /// Rules that change the encoded bytes.
    #[serde(deserialize_with = "or_default", skip_serializing_if = "Vec::is_empty")]
    pub encoding_rules: Vec<Rule>,
    /// The kind of program that executes the rules.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub enable_at: Option<String>,
}

/// A rule that clients execute.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct Rule {
    /// The name, unique in its set.
    #[serde(deserialize_with = "or_default", skip_serializing_if = "String::is_empty")]
    pub name: String,
    /// A description.
    #[serde(deserialize_with = "or_default", skip_serializing_if = "String::is_empty")]
    pub doc: String,
    /// `TRANSFORM` or `CONDITION`.
    #[serde(deserialize_with = "or_default", skip_serializing_if = "String::is_empty")]
    pub kind: String,
    /// The operations that it applies to, such as `WRITE` or `UPGRADE`.
    #[serde(deserialize_with = "or_default", skip_serializing_if = "String::is_empty")]
    pub mode: String,
    /// The executor, such as `CEL`.
    #[serde(rename = "type")]
    #[serde(deserialize_with = "or_default", skip_serializing_if = "String::is_empty")]
    pub executor: String,
    /// The tags of the fields that it applies to.
    #[serde(deserialize_with = "or_default", skip_serializing_if = "BTreeSet::is_empty")]
    pub tags: BTreeSet<String>,
    /// Parameters of the executor.
    #[serde(deserialize_with = "or_default", skip_serializing_if = "BTreeMap::is_empty")]
    pub params: BTreeMap<String, String>,
    /// The expression.
    #[serde(deserialize_with = "or_default", skip_serializing_if = "String::is_empty")]
    pub expr: String,
    /// The action after a success.
    #[serde(deserialize_with = "or_default", skip_serializing_if = "String::is_empty")]
    pub on_success: String,
    /// The action after a failure.
    #[serde(deserialize_with = "or_default", skip_serializing_if = "String::is_empty")]
    pub on_failure: String,
    /// Whether clients skip it.
    #[serde(deserialize_with = "or_default")]
    pub disabled: bool,
}
