//! Effective values: the configuration layers, their precedence, and the list of synonyms for
//! DescribeConfigs.
//!
//! ```text
//! topic or group  >  dynamic broker  >  dynamic default (cluster)  >  static broker  >  default
//! ```
//! Within a layer, the first synonym has precedence (`log.retention.ms`, then `.minutes`, then `.hours`).

use std::collections::BTreeMap;
use std::sync::LazyLock;

use crate::types::ConfigKey;
use crate::{broker_key, broker_synonyms};

/// The values of one layer, by key.
pub type ConfigMap = BTreeMap<String, String>;

/// The topic key whose default [`BACKUP`] changes. It is not a synonym, because Kafka describes none for this key.
pub(crate) const REMOTE_STORAGE: &str = "remote.storage.enable";
const BACKUP: &str = "remote.log.backup.enable";

/// The layer of a value.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum ConfigSource {
    /// Dynamic configuration of the topic.
    Topic,
    /// Dynamic configuration of the group.
    Group,
    /// Dynamic configuration of this broker.
    DynamicBroker,
    /// Dynamic configuration of all brokers.
    DynamicDefault,
    /// Configuration file, environment or command line of this broker.
    StaticBroker,
    /// Default of the key.
    Default,
}

impl ConfigSource {
    /// The source's number in DescribeConfigs.
    #[must_use]
    pub fn wire(self) -> i8 {
        match self {
            Self::Topic => 1,
            Self::DynamicBroker => 2,
            Self::DynamicDefault => 3,
            Self::StaticBroker => 4,
            Self::Default => 5,
            Self::Group => 8,
        }
    }
}

/// The layers above the defaults, in order of precedence.
#[derive(Clone, Copy, Debug)]
pub struct Layers<'a> {
    /// The configuration of the topic or group; empty for broker values.
    pub topic: &'a ConfigMap,
    /// The dynamic configuration of this broker.
    pub dynamic_broker: &'a ConfigMap,
    /// The dynamic configuration of all brokers.
    pub dynamic_default: &'a ConfigMap,
    /// The static configuration of this broker.
    pub static_broker: &'a ConfigMap,
}

impl Layers<'static> {
    /// Empty layers.
    #[must_use]
    pub fn defaults() -> Self {
        static EMPTY: LazyLock<ConfigMap> = LazyLock::new(ConfigMap::new);
        Self {
            topic: &EMPTY,
            dynamic_broker: &EMPTY,
            dynamic_default: &EMPTY,
            static_broker: &EMPTY,
        }
    }
}

/// One value in the list of synonyms of a key.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SynonymValue<'a> {
    /// The key with the value.
    pub name: &'static str,
    /// The value, in the unit of `name`.
    pub value: &'a str,
    /// Its layer.
    pub source: ConfigSource,
    /// Factor that converts the unit of `name` to that of the described key.
    factor: i64,
}

/// The effective value of a key.
#[derive(Clone, Debug, PartialEq)]
pub struct Effective<'a> {
    /// The key.
    pub key: &'static ConfigKey,
    /// The value in the unit of the key; `None` if there is none. It can be a secret, which the caller must
    /// hide ([`ConfigKey::is_sensitive`]).
    pub value: Option<String>,
    /// The layer of the value.
    pub source: ConfigSource,
    /// All values, in order of precedence. Empty for a topic key without broker synonyms that is not set
    /// for the topic.
    pub synonyms: Vec<SynonymValue<'a>>,
}

impl<'a> Effective<'a> {
    /// Synonyms and source as in Kafka's DescribeConfigs, which omits values of other synonyms that
    /// precede the first value of the key itself. For a topic key, the first broker synonym counts as
    /// the key itself.
    #[must_use]
    pub fn described(&self) -> (Vec<&SynonymValue<'a>>, ConfigSource) {
        let (own, chain): (Vec<_>, Vec<_>) =
            self.synonyms.iter().partition(|synonym| synonym.source <= ConfigSource::Group);
        let first = self.key.synonyms.first().map_or(self.key.name, |synonym| synonym.name);
        let described =
            chain.into_iter().skip_while(|synonym| ![first, BACKUP].contains(&synonym.name));
        let described: Vec<_> = own.into_iter().chain(described).collect();
        let source = described.first().map_or(ConfigSource::Default, |synonym| synonym.source);
        (described, source)
    }
}

impl<'a> Layers<'a> {
    /// The effective value of a topic key.
    #[must_use]
    pub fn topic_value(&self, key: &'static ConfigKey) -> Effective<'a> {
        let own = set_in(self.topic, key.name).map(|value| SynonymValue {
            name: key.name,
            value,
            source: ConfigSource::Topic,
            factor: 1,
        });
        let backup = || {
            self.broker_chain([(BACKUP, 1)].into_iter())
                .next()
                .filter(|set| set.value.trim().eq_ignore_ascii_case("true"))
                .map(|set| SynonymValue { value: "true", ..set })
        };
        let own = own.or_else(|| (key.name == REMOTE_STORAGE).then(backup).flatten());
        let names = key.synonyms.iter().map(|synonym| (synonym.name, synonym.factor));
        effective(key, own.into_iter().chain(self.broker_chain(names)).collect())
    }

    /// The value of a group key as it is set, without the bounds of the broker.
    #[must_use]
    pub fn group_value(&self, key: &'static ConfigKey) -> Effective<'a> {
        let named = |value, source| SynonymValue { name: key.name, value, source, factor: 1 };
        let own = set_in(self.topic, key.name).map(|value| named(value, ConfigSource::Group));
        let default = key.default.filter(|_| key.synonyms.is_empty());
        let default = default.map(|value| named(value, ConfigSource::Default));
        let names = key.synonyms.iter().map(|synonym| (synonym.name, synonym.factor));
        effective(key, own.into_iter().chain(self.broker_chain(names)).chain(default).collect())
    }

    /// The effective value of a broker key. The synonyms include other keys for the same setting, but the
    /// value is that of the key itself, because the other keys have other units.
    #[must_use]
    pub fn broker_value(&self, key: &'static ConfigKey) -> Effective<'a> {
        let family = broker_synonyms(key.name);
        let own = [key.name];
        let names = if family.is_empty() { own.as_slice() } else { family };
        let chain = self.broker_chain(names.iter().map(|name| (*name, 1)));
        let mut effective = effective(key, chain.collect());
        let own = effective.synonyms.iter().find(|synonym| synonym.name == key.name);
        effective.value = own.map(|synonym| synonym.value.to_owned());
        effective
    }

    /// The value that is set for a broker key, which can have the prefix of a listener.
    #[must_use]
    pub fn set_broker_value(&self, name: &str) -> Option<&'a str> {
        let layers = [self.dynamic_broker, self.dynamic_default, self.static_broker];
        layers.into_iter().find_map(|layer| set_in(layer, name))
    }

    /// Whether the static layer sets a key to true.
    pub(crate) fn is_enabled_at_start(&self, name: &str) -> bool {
        set_in(self.static_broker, name)
            .is_some_and(|value| value.trim().eq_ignore_ascii_case("true"))
    }

    /// All values of these broker keys, in order of precedence.
    fn broker_chain(
        &self,
        names: impl Iterator<Item = (&'static str, i64)> + Clone,
    ) -> impl Iterator<Item = SynonymValue<'a>> {
        let layers = [
            (self.dynamic_broker, ConfigSource::DynamicBroker),
            (self.dynamic_default, ConfigSource::DynamicDefault),
            (self.static_broker, ConfigSource::StaticBroker),
        ];
        let defaults = names.clone();
        let set = layers.into_iter().flat_map(move |(layer, source)| {
            names.clone().filter_map(move |(name, factor)| {
                let value = set_in(layer, name)?;
                Some(SynonymValue { name, value, source, factor })
            })
        });
        set.chain(defaults.filter_map(|(name, factor)| {
            let value = broker_key(name)?.default?;
            Some(SynonymValue { name, value, source: ConfigSource::Default, factor })
        }))
    }
}

fn set_in<'a>(layer: &'a ConfigMap, name: &str) -> Option<&'a str> {
    layer.get(name).map(String::as_str)
}

fn effective<'a>(key: &'static ConfigKey, synonyms: Vec<SynonymValue<'a>>) -> Effective<'a> {
    let (value, source) = match synonyms.first() {
        Some(first) => (Some(scaled(first)), first.source),
        None => (key.default.map(str::to_owned), ConfigSource::Default),
    };
    Effective { key, value, source, synonyms }
}

/// The value in the unit of the described key. Any negative number of hours or minutes becomes -1:
/// unlimited.
fn scaled(value: &SynonymValue<'_>) -> String {
    if value.factor == 1 {
        return value.value.to_owned();
    }
    match value.value.trim().parse::<i64>() {
        Ok(n) if n < 0 => "-1".to_owned(),
        Ok(n) => n.saturating_mul(value.factor).to_string(),
        Err(_) => value.value.to_owned(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::topic_key;

    fn map(values: &[(&str, &str)]) -> ConfigMap {
        values.iter().map(|(k, v)| ((*k).to_owned(), (*v).to_owned())).collect()
    }

    #[test]
    fn the_first_layer_has_precedence_and_all_synonyms_are_listed() {
        let topic = map(&[("retention.ms", "1")]);
        let dynamic_default = map(&[("log.retention.ms", "3")]);
        let static_broker = map(&[("log.retention.minutes", "4"), ("log.retention.hours", "5")]);
        let layers = Layers {
            topic: &topic,
            dynamic_default: &dynamic_default,
            static_broker: &static_broker,
            ..Layers::defaults()
        };
        let described = layers.topic_value(topic_key("retention.ms").unwrap());
        assert_eq!(described.value.as_deref(), Some("1"));
        assert_eq!(described.source, ConfigSource::Topic);
        let chain: Vec<_> =
            described.synonyms.iter().map(|s| (s.name, s.value, s.source.wire())).collect();
        assert_eq!(
            chain,
            [
                ("retention.ms", "1", 1),
                ("log.retention.ms", "3", 3),
                ("log.retention.minutes", "4", 4),
                ("log.retention.hours", "5", 4),
                ("log.retention.hours", "168", 5),
            ]
        );
    }

    #[test]
    fn minutes_and_hours_are_converted_to_milliseconds() {
        let key = topic_key("retention.ms").unwrap();
        let value = |name: &str, value: &str| {
            let static_broker = map(&[(name, value)]);
            let layers = Layers { static_broker: &static_broker, ..Layers::defaults() };
            layers.topic_value(key).value.unwrap()
        };
        assert_eq!(value("log.retention.minutes", "2"), "120000");
        assert_eq!(value("log.retention.hours", "-7"), "-1");
        assert_eq!(value("log.segment.bytes", "2"), "604800000");
    }

    #[test]
    fn a_topic_key_without_broker_key_has_no_synonyms_until_it_is_set() {
        let key = topic_key("remote.storage.enable").unwrap();
        let described = Layers::defaults().topic_value(key);
        assert_eq!((described.value.as_deref(), described.synonyms.len()), (Some("false"), 0));
        assert_eq!(described.source, ConfigSource::Default);
    }

    #[test]
    fn the_backup_changes_the_default_of_remote_storage() {
        let key = topic_key(REMOTE_STORAGE).unwrap();
        let described = |topic: &[(&str, &str)], backup: &str| {
            let (topic, static_broker) = (map(topic), map(&[(BACKUP, backup)]));
            let layers =
                Layers { topic: &topic, static_broker: &static_broker, ..Layers::defaults() };
            let effective = layers.topic_value(key);
            let (synonyms, source) = effective.described();
            assert_eq!(source, effective.source);
            (effective.value.clone().unwrap(), source, synonyms.len())
        };
        assert_eq!(described(&[], "TRUE"), ("true".into(), ConfigSource::StaticBroker, 1));
        assert_eq!(described(&[], "false"), ("false".into(), ConfigSource::Default, 0));
        let excluded = [(REMOTE_STORAGE, "false")];
        assert_eq!(described(&excluded, "true"), ("false".into(), ConfigSource::Topic, 1));
    }

    #[test]
    fn a_broker_key_is_described_with_its_synonyms() {
        let static_broker = map(&[("log.roll.hours", "1")]);
        let layers = Layers { static_broker: &static_broker, ..Layers::defaults() };
        let described = layers.broker_value(broker_key("log.roll.ms").unwrap());
        assert_eq!(described.synonyms.first().unwrap().name, "log.roll.hours");
        // A value in hours is not a value of the key in milliseconds.
        assert_eq!(described.value, None);
        assert_eq!(described.described(), (vec![], ConfigSource::Default));
        let hours = layers.broker_value(broker_key("log.roll.hours").unwrap());
        assert_eq!(hours.value.as_deref(), Some("1"));
        assert_eq!(hours.described().1, ConfigSource::StaticBroker);
    }

    #[test]
    fn described_synonyms_start_with_the_key_itself() {
        let key = topic_key("retention.ms").unwrap();
        let dynamic_default = map(&[("log.retention.ms", "3")]);
        let static_broker = map(&[("log.retention.hours", "5")]);
        let hours = Layers { static_broker: &static_broker, ..Layers::defaults() };
        assert_eq!(hours.topic_value(key).described(), (vec![], ConfigSource::Default));
        let both = Layers { dynamic_default: &dynamic_default, ..hours };
        let effective = both.topic_value(key);
        let (synonyms, source) = effective.described();
        let names: Vec<_> = synonyms.iter().map(|synonym| synonym.name).collect();
        assert_eq!(names, ["log.retention.ms", "log.retention.hours", "log.retention.hours"]);
        assert_eq!(source, ConfigSource::DynamicDefault);
    }
}
