//! Metadata and rules of a schema. The registry stores and merges them; clients execute them.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Deserializer, Serialize};
use serde_json::Value;

use super::or_default;
use crate::{Error, code};

/// The longest name of a rule.
const NAME_CHARS_MAX: usize = 256;

/// Properties of a schema and tags of its fields.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(default)]
pub struct Metadata {
    /// Tags by the path of a field.
    #[serde(deserialize_with = "or_default", skip_serializing_if = "BTreeMap::is_empty")]
    pub tags: BTreeMap<String, BTreeSet<String>>,
    /// Any names and values.
    #[serde(deserialize_with = "texts", skip_serializing_if = "BTreeMap::is_empty")]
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
    #[serde(deserialize_with = "texts", skip_serializing_if = "BTreeMap::is_empty")]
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

impl Metadata {
    /// This metadata with the entries of `upper` in place of its own.
    pub(crate) fn overlaid(mut self, upper: Self) -> Self {
        self.tags.extend(upper.tags);
        self.properties.extend(upper.properties);
        self.sensitive.extend(upper.sensitive);
        self
    }
}

impl RuleSet {
    pub(crate) fn rules(&self) -> impl Iterator<Item = &Rule> {
        self.migration_rules.iter().chain(&self.domain_rules).chain(&self.encoding_rules)
    }

    /// These rules, except those with a name in `upper`, followed by those of `upper`.
    pub(crate) fn overlaid(self, upper: Self) -> Self {
        let overlay = |mut lower: Vec<Rule>, upper: Vec<Rule>| {
            let names: BTreeSet<_> = upper.iter().map(|rule| rule.name.clone()).collect();
            lower.retain(|rule| !names.contains(&rule.name));
            [lower, upper].concat()
        };
        Self {
            migration_rules: overlay(self.migration_rules, upper.migration_rules),
            domain_rules: overlay(self.domain_rules, upper.domain_rules),
            encoding_rules: overlay(self.encoding_rules, upper.encoding_rules),
            enable_at: upper.enable_at.or(self.enable_at),
        }
    }

    /// Fills in the defaults of a request, and rejects what clients could not read.
    pub(crate) fn complete(&mut self) -> Result<(), Error> {
        const MIGRATION: &[&str] = &["UPGRADE", "DOWNGRADE", "UPDOWN"];
        const OTHER: &[&str] = &["WRITE", "READ", "WRITEREAD"];
        let invalid = |cause| Error::new(code::INVALID_RULES, format!("Invalid rules: {cause}."));

        self.enable_at.take_if(|place| place.is_empty());
        if !matches!(
            self.enable_at.as_deref(),
            None | Some("ALL" | "CLIENT" | "GATEWAY" | "SERVER" | "NONE")
        ) {
            return Err(invalid(
                "enableAt must be ALL, CLIENT, GATEWAY, SERVER or NONE".to_owned(),
            ));
        }

        let mut names = BTreeSet::new();
        for (rules, modes) in [
            (&mut self.migration_rules, MIGRATION),
            (&mut self.domain_rules, OTHER),
            (&mut self.encoding_rules, OTHER),
        ] {
            for rule in rules {
                let is_unique = names.insert(rule.name.clone());
                let fault =
                    if is_unique { rule.complete(modes) } else { Some("a unique name".into()) };
                if let Some(needed) = fault {
                    let name = &rule.name;
                    return Err(invalid(format!(
                        "the rule '{name:.NAME_CHARS_MAX$}' needs {needed}"
                    )));
                }
            }
        }
        Ok(())
    }
}

impl Rule {
    /// Fills in the defaults, and returns what an invalid rule needs.
    fn complete(&mut self, modes: &[&str]) -> Option<String> {
        if self.kind.is_empty() {
            self.kind.push_str("TRANSFORM");
        }
        if self.mode.is_empty() {
            self.mode.push_str("WRITEREAD");
        }

        let is_name = self.name.starts_with(|c: char| c.is_alphabetic() || c == '_')
            && self.name.chars().all(|c| c.is_alphanumeric() || c == '_' || c == '-')
            && self.name.chars().count() <= NAME_CHARS_MAX;
        let has_two_actions = self.on_success.contains(',') || self.on_failure.contains(',');
        Some(if !is_name {
            format!(
                "a name of at most {NAME_CHARS_MAX} letters, digits, _ and - that begins with a \
                 letter or _"
            )
        } else if self.executor.is_empty() {
            "a type".into()
        } else if !matches!(self.kind.as_str(), "TRANSFORM" | "CONDITION") {
            "the kind TRANSFORM or CONDITION".into()
        } else if !modes.contains(&self.mode.as_str()) {
            format!("one of the modes {}", modes.join(", "))
        } else if has_two_actions && !matches!(self.mode.as_str(), "WRITEREAD" | "UPDOWN") {
            "the mode WRITEREAD or UPDOWN for two actions".into()
        } else {
            return None;
        })
    }
}

/// A map of texts. Numbers and booleans count as their text, and null values are omitted.
fn texts<'de, D: Deserializer<'de>>(deserializer: D) -> Result<BTreeMap<String, String>, D::Error> {
    let values: BTreeMap<String, Value> = or_default(deserializer)?;
    let texts = values.into_iter().filter_map(|(name, value)| match value {
        Value::Null => None,
        Value::String(text) => Some(Ok((name, text))),
        Value::Bool(_) | Value::Number(_) => Some(Ok((name, value.to_string()))),
        Value::Array(_) | Value::Object(_) => {
            Some(Err(serde::de::Error::custom(format!("the value of '{name}' must be a string"))))
        }
    });
    texts.collect()
}
