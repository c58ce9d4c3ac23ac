//! Configuration keys and their values.

use std::fmt::Write as _;

use chronik_config_keys::{
    Check, ConfigKey, ConfigType, DynamicScope, broker_keys, group_keys, topic_keys,
};

use super::{Entries, UPDATE, check_file};

/// The keys with the places where they can be set, and the limits of their values. A listed value counts as long
/// as it is valid, so that a range can grow.
pub fn entries(listed: &Entries) -> Entries {
    let keys = broker_keys().map(|key| ("node", key));
    let keys = keys.chain(topic_keys().map(|key| ("topic", key)));
    let mut entries = Entries::new();
    for (kind, key) in keys.chain(group_keys().map(|key| ("group", key))) {
        let places: &[&str] = match (kind, key.scope) {
            ("node", DynamicScope::Static | DynamicScope::PerBroker) => &[kind, "broker"],
            ("node", DynamicScope::ClusterWide) => &[kind, "broker", "cluster"],
            _ => &[kind],
        };
        entries.extend(places.iter().map(|place| format!("key {place} {}", key.name)));
        let prefix = format!("value {kind} {}=", key.name);
        let earlier = listed.iter().filter_map(|entry| entry.strip_prefix(&prefix));
        let values = limits(key).into_iter().chain(earlier.map(str::to_owned));
        let valid = values.filter(|value| key.parse(value).is_ok());
        entries.extend(valid.map(|value| format!("{prefix}{value}")));
    }
    entries
}

/// The smallest and the largest number, or all words.
fn limits(key: &ConfigKey) -> Vec<String> {
    let (min, max) = match (key.check, key.config_type) {
        (Check::OneOf(words) | Check::OneOfIgnoringCase(words) | Check::EachOf(words), _) => {
            return words.iter().map(ToString::to_string).collect();
        }
        (Check::Between(min, max), _) => return vec![min.to_string(), max.to_string()],
        (Check::GzipLevel, _) => (-1, 9),
        (_, ConfigType::Short) => (i16::MIN.into(), i16::MAX.into()),
        (_, ConfigType::Int) => (i32::MIN.into(), i32::MAX.into()),
        (_, ConfigType::Long | ConfigType::Double) => (i64::MIN, i64::MAX),
        _ => return Vec::new(),
    };
    let min = if let Check::AtLeast(min) = key.check { min } else { min };
    vec![min.to_string(), max.to_string()]
}

fn type_of(key: &ConfigKey) -> String {
    let name = key.config_type.name().to_lowercase();
    let code = |words: &[&str]| format!("`{}`", words.join("`, `"));
    match key.check {
        Check::AtLeast(min) => format!("{name}, at least {min}"),
        Check::Between(min, max) => format!("{name}, {min} to {max}"),
        Check::GzipLevel => format!("{name}, 1 to 9, or -1"),
        Check::OneOf(words) | Check::OneOfIgnoringCase(words) => format!("one of {}", code(words)),
        Check::EachOf(words) => format!("list of {}", code(words)),
        Check::Any
        | Check::NonEmpty
        | Check::LogFilter
        | Check::ThrottledReplicas
        | Check::AddressCounts
        | Check::OffsetReset
        | Check::TablePartitioning
        | Check::TableValueFormat => name,
    }
}

/// A table of keys in alphabetical order. `column` creates the cell below `title`.
fn table<'k>(
    keys: impl Iterator<Item = &'k ConfigKey>,
    title: &str,
    column: fn(&ConfigKey) -> String,
) -> String {
    let mut keys: Vec<_> = keys.collect();
    keys.sort_by_key(|key| key.name);
    let last =
        if keys.iter().any(|key| key.has_effect()) { "meaning" } else { "without effect, because" };
    let mut text = format!("| key | type | default | {title} | {last} |\n|---|---|---|---|---|\n");
    for key in keys {
        let default = match key.default {
            None => "none".to_owned(),
            Some("") => "empty".to_owned(),
            Some(value) => format!("`{value}`"),
        };
        let doc = key.doc.trim_start_matches("Accepted for compatibility: ");
        let doc = doc.replace('*', "\\*").replace("__", "\\_\\_").replace('<', "\\<");
        let name = key.name;
        let kind = type_of(key);
        let cell = column(key);
        writeln!(text, "| `{name}` | {kind} | {default} | {cell} | {doc} |").unwrap();
    }
    text
}

#[test]
fn the_reference_of_keys_is_current() {
    let node = |has_effect| {
        let keys = broker_keys().filter(|key| key.has_effect() == has_effect);
        table(keys, "at runtime", |key| {
            let scope = match key.scope {
                DynamicScope::PerBroker if !key.is_sensitive() => "broker",
                DynamicScope::ClusterWide if !key.is_sensitive() => "broker, cluster",
                _ => "no",
            };
            scope.to_owned()
        })
    };
    let with_synonyms = |keys: Vec<&ConfigKey>, has_effect| {
        let keys = keys.into_iter().filter(|key| key.has_effect() == has_effect);
        table(keys, "node keys", |key| {
            let names: Vec<_> = key.synonyms.iter().map(|one| format!("`{}`", one.name)).collect();
            names.join(", ")
        })
    };
    let topic = |has_effect| with_synonyms(topic_keys().collect(), has_effect);
    let group = |has_effect| with_synonyms(group_keys().collect(), has_effect);
    let reference = format!(
        "\
# Configuration keys

<!-- Generated from crates/base/config-keys by `{UPDATE}`; do not edit. -->

A node reads `--config FILE`, then `KAFKA_*` variables (`KAFKA_LOG_DIRS` is `log.dirs`), then `--override KEY=VALUE`; the
later source has precedence. `chronik config` prints each effective value with its source. See also [tuning](tuning.md),
[clusters](cluster.md), [security](security.md) and [metrics](metrics.md). [Files and variables](sources.md) describes
encodings, pipes, and the settings of other versions and images.

## Node keys

\"At runtime\" says whether a key can be changed without a restart: for one broker with
`chronik config set broker/1 KEY=VALUE`, or for all with `chronik config set cluster KEY=VALUE`.

{}
## Topic keys

All topic keys can be changed at runtime: `chronik config set topic/NAME KEY=VALUE`. If a topic does not set a key, the first
of its node keys that is set applies.

{}
## Group keys

These keys apply to consumer, share and streams groups, and can be changed at runtime: `chronik config set group/NAME KEY=VALUE`.
If a group does not set a key, its node key applies. Node keys with `min` and `max` in their names limit both.

{}
## Node keys without effect

These keys are validated, so that files written for Kafka or for an earlier release stay valid. A node logs a warning when one
of them is set.

{}
## Topic keys without effect

These keys are validated and stored. `chronik config set` and `chronik events` report that they have no effect.

{}
## Group keys without effect

These keys are validated and stored. `chronik events` reports that they have no effect.

{}",
        node(true),
        topic(true),
        group(true),
        node(false),
        topic(false),
        group(false)
    );
    check_file("docs/configuration.md", &reference);
}
