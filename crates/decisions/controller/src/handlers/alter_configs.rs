//! AlterConfigs and IncrementalAlterConfigs: dynamic configuration of topics, brokers and groups.
//!
//! **Invariant:** the changes to one resource are applied together or not at all.

use std::collections::BTreeSet;

use chronik_config_keys::{
    ConfigKey, ConfigMap, ConfigType, append_to_list, broker_key, group_key, subtract_from_list,
    topic_key,
};
use chronik_metadata::ConfigResource;
use chronik_metadata::record::{BrokerIds, Change, Config, PartitionChange};
use chronik_types::{BrokerId, ErrorCode, MinIsr};

use crate::config_rules::{check_configs, check_min_isr};
use crate::default_min_isr;
use crate::error::ApiError;
use crate::handlers::NamedValues;
use crate::metadata_update::MetadataUpdate;
use crate::options::Options;
use crate::{mirrors, tiers};

/// A resource with configuration, as named in the Kafka protocol.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct ResourceName {
    /// Kafka's number: 2 topic, 4 broker, 16 client metrics, 32 group.
    pub resource_type: i8,
    /// The topic, the broker ID (empty for all brokers) or the group.
    pub name: String,
}

/// Replaces the whole dynamic configuration of resources.
#[derive(Clone, Debug, Default)]
pub struct AlterConfigs {
    /// The new configuration of each resource. Each is handled independently.
    pub resources: Vec<(ResourceName, NamedValues)>,
    /// Only validate the request.
    pub validate_only: bool,
}

/// Changes single values in the dynamic configuration of resources.
#[derive(Clone, Debug, Default)]
pub struct IncrementalAlterConfigs {
    /// The changes for each resource. Each is handled independently.
    pub resources: Vec<(ResourceName, Vec<ConfigChange>)>,
    /// Only validate the request.
    pub validate_only: bool,
}

/// The change of one configuration value.
#[derive(Clone, Debug, Default)]
pub struct ConfigChange {
    /// The key.
    pub name: String,
    /// Kafka's number: 0 set, 1 delete, 2 append, 3 subtract.
    pub operation: i8,
    /// The value to set, append or subtract.
    pub value: Option<String>,
}

/// The result for one resource.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct AlterConfigsResult {
    /// The resource.
    pub resource: ResourceName,
    /// Whether its configuration was changed.
    pub result: Result<(), ApiError>,
}

/// Handles AlterConfigs.
pub(super) fn handle(
    options: &Options,
    update: &mut MetadataUpdate,
    request: &AlterConfigs,
) -> Vec<AlterConfigsResult> {
    handle_each(
        request.resources.iter().map(|(resource, configs)| (resource, configs)),
        |resource, configs| {
            check_names(configs.iter().map(|(name, value)| (name.as_str(), value.is_some())))?;
            let set =
                configs.iter().filter_map(|(name, value)| Some((name.clone(), value.clone()?)));
            replace_configs(options, update, resource, &set.collect())?;

            let names = configs.iter().map(|(name, _)| name.as_str());
            default_min_isr::on_request(update, &config_resource(resource)?, names);
            Ok(())
        },
    )
}

/// Handles IncrementalAlterConfigs.
pub(super) fn handle_incremental(
    options: &Options,
    update: &mut MetadataUpdate,
    request: &IncrementalAlterConfigs,
) -> Vec<AlterConfigsResult> {
    handle_each(
        request.resources.iter().map(|(resource, changes)| (resource, changes)),
        |resource, changes| {
            let needs_value = |change: &ConfigChange| change.operation != 1;
            check_names(changes.iter().map(|change| {
                (change.name.as_str(), change.value.is_some() || !needs_value(change))
            }))?;
            let target = config_resource(resource)?;
            let mut configs = ConfigMap::clone(&update.image().configs(&target));
            for change in changes {
                apply(&target, &mut configs, change)?;
            }
            replace_configs(options, update, resource, &configs)?;

            let names = changes.iter().map(|change| change.name.as_str());
            default_min_isr::on_request(update, &target, names);
            Ok(())
        },
    )
}

/// Handles each resource independently. A resource that occurs twice is rejected.
fn handle_each<'r, C: 'r>(
    resources: impl Iterator<Item = (&'r ResourceName, &'r C)> + Clone,
    mut handle: impl FnMut(&ResourceName, &C) -> Result<(), ApiError>,
) -> Vec<AlterConfigsResult> {
    let mut seen = BTreeSet::new();
    let duplicates: BTreeSet<_> = resources
        .clone()
        .map(|(resource, _)| resource)
        .filter(|resource| !seen.insert(*resource))
        .collect();
    let results = resources.map(|(resource, changes)| {
        let result = if duplicates.contains(resource) {
            let message = "Each resource must appear at most once.";
            Err(ApiError::new(ErrorCode::InvalidRequest, message))
        } else {
            handle(resource, changes)
        };
        AlterConfigsResult { resource: resource.clone(), result }
    });
    results.collect()
}

fn check_names<'n>(names: impl Iterator<Item = (&'n str, bool)> + Clone) -> Result<(), ApiError> {
    let reject = |message: String| Err(ApiError::new(ErrorCode::InvalidRequest, message));
    let mut seen = BTreeSet::new();
    if !names.clone().all(|(name, _)| seen.insert(name)) {
        return reject("Error due to duplicate config keys".to_owned());
    }
    let without_value: Vec<_> =
        names.filter(|(_, has_value)| !has_value).map(|(name, _)| name).collect();
    if !without_value.is_empty() {
        return reject(format!("Null value not supported for : {}", without_value.join(", ")));
    }
    Ok(())
}

fn config_resource(resource: &ResourceName) -> Result<ConfigResource, ApiError> {
    let reject = |message: String| Err(ApiError::new(ErrorCode::InvalidRequest, message));
    let name = resource.name.as_str();
    match resource.resource_type {
        2 if name.is_empty() => reject("Default topic resources are not allowed.".to_owned()),
        32 if name.is_empty() => reject("Default group resources are not allowed.".to_owned()),
        4 => match name.parse::<i32>() {
            _ if name.is_empty() => Ok(ConfigResource::DefaultBroker),
            Ok(id) if id < 0 => reject("Invalid negative broker ID.".to_owned()),
            Ok(id) => Ok(ConfigResource::Broker(BrokerId(id))),
            Err(_) => reject("Unable to parse broker name as a base 10 number.".to_owned()),
        },
        16 => reject("Client metrics subscriptions are not supported.".to_owned()),
        other => ConfigResource::from_wire(other.into(), name).ok_or_else(|| {
            let message = format!("Unknown resource type {other}");
            ApiError::new(ErrorCode::InvalidRequest, message)
        }),
    }
}

fn key_of(resource: &ConfigResource, name: &str) -> Option<&'static ConfigKey> {
    match resource {
        ConfigResource::Topic(_) => topic_key(name),
        ConfigResource::Broker(_) | ConfigResource::DefaultBroker => broker_key(name),
        ConfigResource::Group(_) => group_key(name),
        ConfigResource::ClientMetrics(_) => None,
    }
}

fn apply(
    resource: &ConfigResource,
    configs: &mut ConfigMap,
    change: &ConfigChange,
) -> Result<(), ApiError> {
    let value = change.value.clone().unwrap_or_default();
    let operation = match change.operation {
        0 => {
            configs.insert(change.name.clone(), value);
            return Ok(());
        }
        1 => {
            configs.remove(&change.name);
            return Ok(());
        }
        2 => "APPEND",
        3 => "SUBTRACT",
        other => {
            let message = format!("Unknown operations type {other}");
            return Err(ApiError::new(ErrorCode::InvalidRequest, message));
        }
    };
    let key = key_of(resource, &change.name).filter(|key| key.config_type == ConfigType::List);
    let Some(key) = key else {
        let message =
            format!("Can't {operation} to key {} because its type is not LIST.", change.name);
        return Err(ApiError::new(ErrorCode::InvalidConfig, message));
    };
    let current = configs.get(&change.name).map(String::as_str).or(key.default);
    let list = if change.operation == 2 {
        append_to_list(current, &value)
    } else {
        subtract_from_list(current, &value)
    };
    configs.insert(change.name.clone(), list);
    Ok(())
}

/// Replaces the configuration of the resource with `configs`.
fn replace_configs(
    options: &Options,
    update: &mut MetadataUpdate,
    resource: &ResourceName,
    configs: &ConfigMap,
) -> Result<(), ApiError> {
    let target = config_resource(resource)?;
    check_configs(options, update.image(), &target, configs)?;
    mirrors::check_configs(update.image(), &target, configs)?;
    let current = update.image().configs(&target);
    check_min_isr(update.image(), &target, &current, configs)?;
    if let ConfigResource::Topic(name) = &target {
        crate::tables::check_configs(options, update.image(), name, configs)?;
    }
    tiers::change_configs(options, update, &target, configs)?;
    let mut changed = BTreeSet::new();
    for (name, value) in configs {
        if current.get(name) != Some(value) {
            changed.insert(name.as_str());
            update.push(record(&target, name, Some(value)));
        }
    }
    for name in current.keys().filter(|name| !configs.contains_key(*name)) {
        changed.insert(name.as_str());
        update.push(record(&target, name, None));
    }
    if changed.contains(MinIsr::KEY) {
        clear_eligible_replicas(update, &target);
    }
    Ok(())
}

pub(crate) fn record(resource: &ConfigResource, name: &str, value: Option<&String>) -> Change {
    Change::Config(Config {
        resource_type: resource.wire_type().into(),
        resource_name: resource.wire_name(),
        name: name.to_owned(),
        value: value.cloned(),
    })
}

/// Clears the eligible leader replicas, which were determined with the old `min.insync.replicas`.
fn clear_eligible_replicas(update: &mut MetadataUpdate, resource: &ConfigResource) {
    let image = update.image().clone();
    for (topic, number, partition) in image.partitions() {
        let is_affected = match resource {
            ConfigResource::Topic(name) => *name == topic.name,
            _ => true,
        };
        if is_affected && !partition.elr().is_empty() {
            update.push(Change::PartitionChange(PartitionChange {
                topic_id: topic.id.into(),
                partition: number,
                elr: Some(BrokerIds::default()),
                ..PartitionChange::default()
            }));
        }
    }
}

#[cfg(test)]
mod tests;
