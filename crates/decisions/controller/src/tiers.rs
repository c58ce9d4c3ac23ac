//! Effects of tiered storage on the requests of clients: the settings of topics, and their creation during a restore.
//!
//! **Invariant:** a topic loses its tier only by an explicit request to delete the objects, or if its leaders have all
//! records on their disks.
//!
//! **Not here:** pointers and the restore itself (`handlers::alter_tier`).

use chronik_config_keys::{ConfigMap, TopicConfig, split_list};
use chronik_metadata::record::{Change, ClearTier, RestoreState, TierKind};
use chronik_metadata::{ConfigResource, MetadataImage, Topic};
use chronik_types::internal_topics::is_internal_log;
use chronik_types::{ErrorCode, TopicPartition};

use crate::error::ApiError;
use crate::internal_topics::is_internal;
use crate::metadata_update::MetadataUpdate;
use crate::options::Options;

const ENABLE: &str = "remote.storage.enable";

fn is_enabled(configs: &ConfigMap) -> Option<bool> {
    configs.get(ENABLE).map(|value| value.trim().eq_ignore_ascii_case("true"))
}

/// Whether the own settings of a topic make it compacted.
#[must_use]
pub fn is_compacted(configs: &ConfigMap) -> bool {
    configs
        .get("cleanup.policy")
        .is_some_and(|list| split_list(list).iter().any(|policy| policy == "compact"))
}

/// Whether the own settings of a topic allow it to get a tier. The defaults are those of its leaders.
pub(crate) fn allows_tier(topic: &Topic) -> bool {
    is_enabled(&topic.configs) != Some(false) && !is_compacted(&topic.configs)
}

fn invalid(message: impl Into<String>) -> ApiError {
    ApiError::new(ErrorCode::InvalidConfig, message.into())
}

fn check_enabled(name: &str, configs: &ConfigMap) -> Result<(), ApiError> {
    if is_enabled(configs) == Some(true) && is_internal(name) {
        return Err(invalid(format!(
            "The internal topic {name} cannot be tiered. Use remote.log.backup.enable."
        )));
    }
    Ok(())
}

/// Checks a topic that a client creates.
pub(crate) fn check_new_topic(
    image: &MetadataImage,
    name: &str,
    configs: &ConfigMap,
) -> Result<(), ApiError> {
    let is_creating =
        image.running_restore().is_some_and(|restore| restore.state() == RestoreState::Creating);
    if is_creating && !is_internal_log(name) {
        let message = "A restore creates the topics of this cluster; `chronik tier status` \
                       shows its progress.";
        return Err(ApiError::new(ErrorCode::LeaderNotAvailable, message));
    }
    check_enabled(name, configs)
}

/// Checks a new value of `remote.log.backup.enable`.
fn check_backup(
    options: &Options,
    image: &MetadataImage,
    resource: &ConfigResource,
    configs: &ConfigMap,
) -> Result<(), ApiError> {
    const KEY: &str = "remote.log.backup.enable";
    if configs.get(KEY).is_none_or(|new| image.configs(resource).get(KEY) == Some(new)) {
        return Ok(());
    }

    if !options.static_config.contains_key("remote.log.storage.url") {
        return Err(invalid(format!(
            "{KEY} needs an object store. Set remote.log.storage.url on all nodes, including \
             controllers."
        )));
    }
    Ok(())
}

/// Checks the new configuration of a resource, and gives up the objects of a topic if it requests that.
pub(crate) fn change_configs(
    options: &Options,
    update: &mut MetadataUpdate,
    resource: &ConfigResource,
    configs: &ConfigMap,
) -> Result<(), ApiError> {
    let image = update.image();
    let ConfigResource::Topic(name) = resource else {
        return check_backup(options, image, resource, configs);
    };
    let Some(topic) = image.topic_named(name) else { return Ok(()) };
    check_enabled(name, configs)?;

    let has_tier = image.has_tier(topic.id);
    let was_enabled = is_enabled(&topic.configs) == Some(true);
    if !has_tier && !was_enabled {
        return Ok(());
    }

    let new = options.with_layers(image, configs, |layers| TopicConfig::resolve(&layers));
    // A changed default of the brokers only ends the uploads.
    let disables = !new.remote_storage_enable && (was_enabled || is_enabled(configs).is_some());
    if has_tier
        && disables
        && let Some(mirror) = topic.written_by()
    {
        return Err(invalid(format!(
            "The mirror {mirror} copies the topic {name}, and the copy would lose the records that are only in the \
             object store. Set remote.log.copy.disable=true to end the uploads, or promote the topic first."
        )));
    }
    if disables && !new.remote_log_delete_on_disable {
        return Err(invalid(
            "It is invalid to disable remote storage without deleting remote data. If you want to keep the remote data \
             and turn to read only, please set `remote.storage.enable=true,remote.log.copy.disable=true`. If you want to \
             disable remote storage and delete all remote data, please set \
             `remote.storage.enable=false,remote.log.delete.on.disable=true`.",
        ));
    }

    if has_tier && disables {
        // The check above has ensured `remote.log.delete.on.disable`, by which the operator gives up these records.
        update.push(Change::ClearTier(ClearTier { topic_id: topic.id.into() }));
    } else if has_tier && is_compacted(configs) && !is_compacted(&topic.configs) {
        check_compactable(image, topic, &new)?;
    }
    Ok(())
}

/// Checks that the disks keep all records of a tiered topic. Its leaders then turn the tier into a backup. They report
/// the records that an earlier local retention has removed, which the controller does not know.
fn check_compactable(
    image: &MetadataImage,
    topic: &Topic,
    config: &TopicConfig,
) -> Result<(), ApiError> {
    let name = &topic.name;
    if config.local_retention_ms >= 0 || config.local_retention_bytes >= 0 {
        return Err(invalid(format!(
            "The topic {name} has a local retention, and records that are only in the object store cannot be compacted. \
             Set local.retention.ms=-2 and local.retention.bytes=-2 first; the backup continues."
        )));
    }

    for (partition, _) in topic.partitions.iter() {
        let pointer = image.pointer(TopicPartition { topic_id: topic.id, partition });
        let Some(pointer) = pointer.filter(|pointer| pointer.kind() == TierKind::Tiered) else {
            continue;
        };
        let restored_end = pointer.restored.iter().map(|list| list.end).max();
        if let Some(end) = restored_end.filter(|end| *end > pointer.log_start) {
            return Err(invalid(format!(
                "Since the restore, the records of {name}-{partition} before offset {end} are only in the object store, \
                 and cannot be compacted. Copy the topic into a compacted one, or delete these records with \
                 `chronik topic trim {name} -p {partition} --before {end}`."
            )));
        }
    }
    Ok(())
}
