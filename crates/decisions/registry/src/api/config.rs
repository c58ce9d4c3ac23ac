//! Settings of a subject, a context or the whole registry: configuration and mode.

use std::fmt;
use std::str::FromStr;

use serde::{Deserialize, Serialize};

use super::{Metadata, RuleSet};
use crate::response::{Error, code};

/// Defines an enum whose variants have names in upper case, and are parsed in any case.
macro_rules! named {
    ($(#[$doc:meta])* $type:ident, $what:literal, $code:expr;
     $($(#[$variant_doc:meta])* $variant:ident = $name:literal,)+) => {
        $(#[$doc])*
        #[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
        pub enum $type {
            $($(#[$variant_doc])* #[serde(rename = $name)] $variant,)+
        }

        impl $type {
            /// All values.
            pub const ALL: &[Self] = &[$(Self::$variant),+];

            /// The name in the API.
            #[must_use]
            pub fn name(self) -> &'static str {
                match self {
                    $(Self::$variant => $name,)+
                }
            }
        }

        impl fmt::Display for $type {
            fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                f.pad(self.name())
            }
        }

        impl FromStr for $type {
            type Err = Error;

            fn from_str(text: &str) -> Result<Self, Error> {
                let found = Self::ALL.iter().find(|value| value.name().eq_ignore_ascii_case(text));
                found.copied().ok_or_else(|| {
                    let names = [$($name),+].join(", ");
                    Error::new($code, format!("Invalid {} '{text}'. Use one of {names}.", $what))
                })
            }
        }
    };
}

named! {
    /// A compatibility level: the versions that a new one is compared with, and the direction.
    Level, "compatibility level", code::INVALID_LEVEL;
    /// No check.
    None = "NONE",
    /// The new schema reads the records of the last version.
    #[default]
    Backward = "BACKWARD",
    /// The new schema reads the records of all versions.
    BackwardTransitive = "BACKWARD_TRANSITIVE",
    /// The last version reads the records of the new schema.
    Forward = "FORWARD",
    /// All versions read the records of the new schema.
    ForwardTransitive = "FORWARD_TRANSITIVE",
    /// Both directions, with the last version.
    Full = "FULL",
    /// Both directions, with all versions.
    FullTransitive = "FULL_TRANSITIVE",
}

named! {
    /// The strictness of the comparison of JSON schemas.
    Policy, "compatibility policy", code::INVALID_LEVEL;
    /// The new schema accepts all that the old one did.
    #[default]
    Strict = "STRICT",
    /// Properties may be added to and removed from open objects.
    Lenient = "LENIENT",
}

named! {
    /// The changes that a subject or context accepts.
    Mode, "mode", code::INVALID_MODE;
    /// All changes; the registry assigns IDs.
    #[default]
    ReadWrite = "READWRITE",
    /// No changes.
    ReadOnly = "READONLY",
    /// An older name for no changes.
    ReadOnlyOverride = "READONLY_OVERRIDE",
    /// Schemas arrive with their IDs and versions.
    Import = "IMPORT",
    /// Another registry forwarded its writes. It is only read from copied topics, as read-only.
    Forward = "FORWARD",
}

/// The body of `/mode`, in both directions.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ModeBody {
    /// The mode.
    pub mode: Mode,
}

/// The configuration, as `GET /config` returns it. [`Config::to_update`] gives the body of `PUT`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct Config {
    /// The subject that this one stands for.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub alias: Option<String>,
    /// The subject that this one stands for in Confluent's registry of encryption keys.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub alias_for_deks: Option<String>,
    /// Whether all requests are treated as with `normalize=true`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub normalize: Option<bool>,
    /// Whether the fields in the metadata property `confluent:reserved` are rejected.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub validate_fields: Option<bool>,
    /// Whether the checks for new schemas apply. They do by default.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub validate_new_schemas: Option<bool>,
    /// Confluent's switch for checking the expressions of rules. It is only stored.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub validate_rules: Option<bool>,
    /// The compatibility level.
    #[serde(alias = "compatibility", skip_serializing_if = "Option::is_none")]
    pub compatibility_level: Option<Level>,
    /// The strictness for JSON schemas.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub compatibility_policy: Option<Policy>,
    /// A metadata property. Only versions with the same value of it are compared.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub compatibility_group: Option<String>,
    /// Metadata below that of a new version.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub default_metadata: Option<Metadata>,
    /// Metadata above that of a new version.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub override_metadata: Option<Metadata>,
    /// Rules below those of a new version.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub default_rule_set: Option<RuleSet>,
    /// Rules above those of a new version.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub override_rule_set: Option<RuleSet>,
}

/// The body of `PUT /config`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct ConfigUpdate {
    pub set: Config,
    /// The fields that are null.
    pub cleared: Vec<&'static str>,
}

impl ConfigUpdate {
    /// The names of the fields.
    pub const FIELDS: [&str; 14] = [
        "alias",
        "aliasForDeks",
        "normalize",
        "validateFields",
        "validateNewSchemas",
        "validateRules",
        "compatibility",
        "compatibilityLevel",
        "compatibilityPolicy",
        "compatibilityGroup",
        "defaultMetadata",
        "overrideMetadata",
        "defaultRuleSet",
        "overrideRuleSet",
    ];

    /// The configuration after the update.
    pub fn apply(&self, old: &Config) -> Config {
        let mut body = old.to_update();
        if let Some(fields) = body.as_object_mut() {
            for name in &self.cleared {
                // In the form of an update, `compatibilityLevel` has the name `compatibility`.
                fields.remove(name.strip_suffix("Level").unwrap_or(name));
            }
        }

        let remaining = Config::deserialize(body).unwrap_or_else(|_| old.clone());
        remaining.updated(self.set.clone())
    }
}

impl Config {
    /// The body of `PUT /config`, and of its response. It calls the level `compatibility`.
    #[must_use]
    pub fn to_update(&self) -> serde_json::Value {
        let mut body = serde_json::to_value(self).unwrap_or_default();
        if let Some(fields) = body.as_object_mut()
            && let Some(level) = fields.remove("compatibilityLevel")
        {
            fields.insert("compatibility".to_owned(), level);
        }
        body
    }

    /// This configuration with the fields that `update` has. An empty text removes a field.
    fn updated(self, update: Self) -> Self {
        let text = |new: Option<String>, old| new.or(old).filter(|text| !text.is_empty());
        Self {
            alias: text(update.alias, self.alias),
            alias_for_deks: text(update.alias_for_deks, self.alias_for_deks),
            normalize: update.normalize.or(self.normalize),
            validate_fields: update.validate_fields.or(self.validate_fields),
            validate_new_schemas: update.validate_new_schemas.or(self.validate_new_schemas),
            validate_rules: update.validate_rules.or(self.validate_rules),
            compatibility_level: update.compatibility_level.or(self.compatibility_level),
            compatibility_policy: update.compatibility_policy.or(self.compatibility_policy),
            compatibility_group: text(update.compatibility_group, self.compatibility_group),
            default_metadata: update.default_metadata.or(self.default_metadata),
            override_metadata: update.override_metadata.or(self.override_metadata),
            default_rule_set: update.default_rule_set.or(self.default_rule_set),
            override_rule_set: update.override_rule_set.or(self.override_rule_set),
        }
    }

    /// Whether it adds metadata or rules to new versions.
    pub(crate) fn adds_to_versions(&self) -> bool {
        self.default_metadata.is_some()
            || self.override_metadata.is_some()
            || self.default_rule_set.is_some()
            || self.override_rule_set.is_some()
    }
}
