//! Table of all keys with their effective values, for printing.

use chronik_config_keys::{ConfigSource, Layers, broker_keys};

use crate::NodeConfig;

/// One row: a key with its effective value.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Row {
    /// The key.
    pub key: &'static str,
    /// Its type, by Kafka's name.
    pub kind: &'static str,
    /// Its default, if any.
    pub default: Option<&'static str>,
    /// The effective value; `[hidden]` for a secret.
    pub value: Option<String>,
    /// The source of the value.
    pub source: String,
    /// Description for users.
    pub doc: &'static str,
    /// The reason why the key has no effect; `None` if it is used.
    pub without_effect: Option<&'static str>,
}

/// All keys with their effective values, in alphabetical order. If the value of a key comes from a
/// synonym, the source names the synonym.
#[must_use]
pub fn rows(config: &NodeConfig) -> Vec<Row> {
    let layers = Layers { static_broker: &config.static_configs, ..Layers::defaults() };
    let mut rows: Vec<_> = broker_keys()
        .map(|key| {
            let effective = layers.broker_value(key);
            let derived = config.derived.get(key.name);
            let value = derived.cloned().or(effective.value);
            // The values of secrets are hidden already.
            let value = value.map(|value| key.shown(&value).unwrap_or(value));
            let setter = effective
                .synonyms
                .first()
                .filter(|synonym| synonym.source != ConfigSource::Default)
                .map_or(key.name, |synonym| synonym.name);
            let origin = config.settings.get(setter).map(|setting| setting.origin.to_string());
            let source = match origin {
                Some(origin) if setter == key.name => origin,
                Some(origin) => format!("{origin} ({setter})"),
                None if derived.is_some() => "derived".to_owned(),
                None => "default".to_owned(),
            };
            Row {
                key: key.name,
                kind: key.config_type.name(),
                default: key.default,
                value,
                source,
                doc: key.doc,
                without_effect: key.without_effect(),
            }
        })
        .collect();
    rows.sort_by_key(|row| row.key);
    rows
}
