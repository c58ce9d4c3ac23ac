//! Validation of dynamic configuration.
//!
//! **Invariants**
//! - The stored configuration of a topic is valid as a whole, together with the broker defaults.
//! - A new value of a broker has a known key that can be changed at run time, and is valid by itself.
//! - A stored value of a broker or group never prevents the change of another one, also if only the release that
//!   stored it accepts it.

use chronik_config_keys::{
    ConfigKey, ConfigMap, DynamicScope, Layers, WriteCaching, broker_key, listener_key,
    validate_group_configs, validate_topic_configs,
};
use chronik_metadata::{ConfigResource, ELR_FEATURE, MetadataImage};
use chronik_types::{ErrorCode, MinIsr};

use crate::error::ApiError;
use crate::internal_topics::is_internal;
use crate::options::Options;
use crate::topic_name::validate_topic_name;
use crate::{cross_rack, default_min_isr, schema_topic};

/// Kafka's limit: some messages encode the length of a value in 16 bits.
const VALUE_CHARS_MAX: usize = i16::MAX as usize;

/// Checks the new dynamic configuration of a resource as a whole.
pub(crate) fn check_configs(
    options: &Options,
    image: &MetadataImage,
    resource: &ConfigResource,
    configs: &ConfigMap,
) -> Result<(), ApiError> {
    cross_rack::check_configs(options, image, resource, configs)?;

    let changed = || {
        let (stored, mut changed) = (image.configs(resource), configs.clone());
        changed.retain(|name, value| stored.get(name) != Some(value));
        changed
    };
    match resource {
        ConfigResource::Topic(name) => {
            validate_topic_name(name).map_err(|error| {
                ApiError::new(ErrorCode::InvalidTopicException, error.to_string())
            })?;
            check_topic_configs(options, image, name, configs)?;
            let Some(topic) = image.topic_named(name) else {
                let message = format!("The topic '{name}' does not exist.");
                return Err(ApiError::new(ErrorCode::UnknownTopicOrPartition, message));
            };
            schema_topic::check_configs(image, name, topic.partitions.len(), configs)
        }
        // The node that forwards the change checks the ID, because the image has no controllers.
        ConfigResource::Broker(_) => check_broker_configs(&changed(), true),
        ConfigResource::DefaultBroker => check_broker_configs(&changed(), false),
        ConfigResource::Group(_) | ConfigResource::ClientMetrics(_) => {
            let check = |layers: Layers<'_>| validate_group_configs(&layers, &changed());
            options.with_layers(image, configs, check).map_err(invalid_config)
        }
    }
}

/// Checks the new configuration of a topic together with the broker configuration.
fn check_topic_configs(
    options: &Options,
    image: &MetadataImage,
    topic: &str,
    configs: &ConfigMap,
) -> Result<(), ApiError> {
    options.with_layers(image, configs, |layers| check_topic_values(&layers))?;
    check_topic_caching(topic, configs)
}

/// Checks that do not depend on the topic name. The topic layer of `layers` is the new configuration.
pub(crate) fn check_topic_values(layers: &Layers<'_>) -> Result<(), ApiError> {
    if layers.topic.values().any(|value| value.chars().count() > VALUE_CHARS_MAX) {
        return Err(invalid_config(format!(
            "The configuration value cannot be added because it exceeds the maximum value size \
             of {VALUE_CHARS_MAX} bytes."
        )));
    }
    validate_topic_configs(layers).map_err(|error| invalid_config(error.to_string()))
}

/// Rejects `write.caching` for internal topics: coordinators must not lose acknowledged records.
pub(crate) fn check_topic_caching(topic: &str, configs: &ConfigMap) -> Result<(), ApiError> {
    if write_caching(configs) != WriteCaching::Off && is_internal(topic) {
        let message = format!("The internal topic {topic} cannot use write.caching.");
        return Err(invalid_config(message));
    }
    Ok(())
}

fn write_caching(configs: &ConfigMap) -> WriteCaching {
    configs.get("write.caching").map_or(WriteCaching::Off, |value| WriteCaching::of(value))
}

fn invalid_config(message: String) -> ApiError {
    ApiError::new(ErrorCode::InvalidConfig, message)
}

fn check_broker_configs(configs: &ConfigMap, for_one_broker: bool) -> Result<(), ApiError> {
    let reject = |message: String| Err(ApiError::new(ErrorCode::InvalidRequest, message));
    let mut read_only = Vec::new();
    let mut per_broker = Vec::new();
    for name in configs.keys() {
        let Some(key) = broker_key(name) else {
            return reject(format!("Unknown broker config name: {name}"));
        };
        let is_listener_key = listener_key(name).is_some();
        match key.scope {
            DynamicScope::ReadOnly => read_only.push(name.as_str()),
            DynamicScope::Static | DynamicScope::PerBroker => per_broker.push(name.as_str()),
            DynamicScope::ClusterWide if is_listener_key => per_broker.push(name.as_str()),
            DynamicScope::ClusterWide => {}
        }
    }
    if !read_only.is_empty() {
        let names = read_only.join(", ");
        return reject(format!("Cannot update these configs dynamically: [{names}]"));
    }
    for (name, value) in configs {
        if let Some(Err(error)) = broker_key(name).map(|key| key.parse(value)) {
            return reject(error.to_string());
        }
    }
    if !for_one_broker && !per_broker.is_empty() {
        return reject(format!(
            "Cannot update these configs at default cluster level, broker id must be specified: \
             Set({})",
            per_broker.join(", ")
        ));
    }

    // A password would be readable in the metadata log.
    let password =
        configs.keys().find(|name| broker_key(name).is_some_and(ConfigKey::is_sensitive));
    password.map_or(Ok(()), |name| Err(needs_restart(name)))
}

/// Checks a key of authentication or TLS, which has an effect only in the file of a node: a path could be that of any
/// file. The value of that file is accepted, because tools repeat it after a key store was replaced. Only the node
/// itself knows its file, so it calls this before it forwards a change.
///
/// # Errors
/// If the value would need a restart.
pub fn check_static_value(file: &ConfigMap, name: &str, value: &str) -> Result<(), ApiError> {
    let Some(key) = broker_key(name).filter(|key| key.scope == DynamicScope::Static) else {
        return Ok(());
    };
    // Kafka takes these keys only with the prefix of a listener, also if the file has none.
    let configured = file.get(name).or_else(|| file.get(key.name));
    if configured.is_some_and(|configured| configured == value) {
        Ok(())
    } else {
        Err(needs_restart(name))
    }
}

fn needs_restart(name: &str) -> ApiError {
    let message = format!(
        "{name} cannot be changed dynamically. Set it in the configuration file of the broker and \
         restart it; the content of key stores and trust stores is reloaded automatically."
    );
    ApiError::new(ErrorCode::InvalidRequest, message)
}

/// With eligible leader replicas, all brokers must use the same `min.insync.replicas`, because it
/// determines which replicas are eligible.
pub(crate) fn check_min_isr(
    image: &MetadataImage,
    resource: &ConfigResource,
    current: &ConfigMap,
    configs: &ConfigMap,
) -> Result<(), ApiError> {
    let (old, new) = (current.get(MinIsr::KEY), configs.get(MinIsr::KEY));
    if old == new || image.feature(ELR_FEATURE).is_none_or(|level| level <= 0) {
        return Ok(());
    }
    let message = match resource {
        ConfigResource::Broker(_) => {
            "Broker-level min.insync.replicas cannot be altered while ELR is enabled."
        }
        ConfigResource::DefaultBroker if new.is_none() && !default_min_isr::can_remove(image) => {
            "Cluster-level min.insync.replicas cannot be removed while ELR is enabled. If the files of the nodes \
             state it, remove it there."
        }
        _ => return Ok(()),
    };
    Err(ApiError::new(ErrorCode::InvalidConfig, message))
}
