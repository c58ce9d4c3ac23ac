//! Tables: the rules for their settings.
//!
//! **Invariant:** the mode and the partitions of a table never change, and it reads one topic only.
//!
//! **Not here:** commits (`handlers::alter_table`).

use chronik_config_keys::{ConfigMap, TableMode, TableValueFormat, TopicConfig, is_table_key};
use chronik_metadata::{MetadataImage, Topic};
use chronik_types::ErrorCode;
use chronik_types::internal_topics::SCHEMAS;

use crate::error::ApiError;
use crate::internal_topics::is_internal;
use crate::options::Options;

const PARTITION_BY: &str = "table.partition.by";

fn is_enabled(configs: &ConfigMap) -> bool {
    configs.get("table.enable").is_some_and(|value| value.trim().eq_ignore_ascii_case("true"))
}

/// Whether the brokers add the records of this topic to a table.
#[must_use]
pub fn has_running_table(topic: &Topic) -> bool {
    is_enabled(&topic.configs)
}

/// Checks the configuration of a new or an existing topic.
pub(crate) fn check_configs(
    options: &Options,
    image: &MetadataImage,
    name: &str,
    configs: &ConfigMap,
) -> Result<(), ApiError> {
    let topic = image.topic_named(name);
    let table_keys = |configs: &ConfigMap| -> ConfigMap {
        configs
            .iter()
            .filter(|(key, _)| is_table_key(key))
            .map(|(key, value)| (key.clone(), value.clone()))
            .collect()
    };
    if table_keys(configs) == topic.map(|topic| table_keys(&topic.configs)).unwrap_or_default() {
        return Ok(());
    }

    let invalid = |message: String| ApiError::new(ErrorCode::InvalidConfig, message);
    if is_enabled(configs) && !topic.is_some_and(|topic| has_running_table(topic)) {
        check_start(options, image, name).map_err(invalid)?;
    }
    let new = options.with_layers(image, configs, |layers| TopicConfig::resolve(&layers)).table;

    let existing = topic.and_then(|topic| image.table_of(topic)).map(|table| &table.pointer);
    let mode = existing.and_then(|pointer| TableMode::named(&pointer.mode)).unwrap_or(new.mode);
    let partition_by = configs.get(PARTITION_BY).map(|value| value.trim());
    if mode.is_keyed() && (new.retention_ms >= 0 || partition_by.is_some_and(|by| by != "none")) {
        return Err(invalid(format!(
            "table.retention.ms and {PARTITION_BY} need table.mode=append; the mode of this \
             table is {}.",
            mode.name()
        )));
    }
    if mode == TableMode::Debezium
        && matches!(new.value_format, TableValueFormat::Text | TableValueFormat::Binary)
    {
        return Err(invalid(
            "table.mode=debezium cannot read change events as text or binary. \
             Set table.value.format=auto."
                .to_owned(),
        ));
    }

    let Some(pointer) = existing else { return Ok(()) };
    let wanted_mode = configs.get("table.mode").and_then(|value| TableMode::named(value.trim()));
    let fixed_settings = [
        ("table.mode", &pointer.mode, wanted_mode.map(|mode| mode.name().to_owned())),
        (PARTITION_BY, &pointer.partition_by, partition_by.map(|_| new.partition_by.to_string())),
    ];
    for (key, fixed, wanted) in fixed_settings {
        if wanted.is_some_and(|wanted| wanted != *fixed) {
            return Err(invalid(format!(
                "The table {name} has {key}={fixed}, which cannot change. To build it again from \
                 the topic, set table.enable=false, and run `chronik table drop {name}`."
            )));
        }
    }
    Ok(())
}

fn check_start(options: &Options, image: &MetadataImage, name: &str) -> Result<(), String> {
    if is_internal(name) || name == SCHEMAS {
        return Err(format!("The internal topic {name} cannot have a table."));
    }

    let is_own = image.topic_named(name).is_some_and(|topic| image.table_of(topic).is_some());
    if image.table(name).is_some() && !is_own {
        return Err(format!(
            "The table {name} is that of a deleted topic. `chronik table drop {name}` \
             deletes it with its rows."
        ));
    }

    if image.brokers().count() > 1 && !options.static_config.contains_key("remote.log.storage.url")
    {
        let message = "With several brokers, a table needs an object store. Set \
                       remote.log.storage.url on all nodes, including controllers.";
        return Err(message.to_owned());
    }
    Ok(())
}
