//! The settings of a restored topic, and what they do to its records.

use chronik_config_keys::{ConfigMap, TableMode, TopicConfig, is_table_key};
use chronik_controller::{ApiError, is_protected};
use chronik_metadata::record::{TierPointer, TopicDefinition};
use chronik_metadata::{MetadataImage, Topic};
use chronik_protocol::messages::RestoreTopicRequest;
use chronik_tier::{Cause, Retention};
use chronik_types::{ErrorCode, TopicId, TopicPartition};

use super::{Tier, retention};

const PROTECTION: &str = "deletion.protection";

/// The settings of the source, with those of the request. A protection of the replaced topic continues.
pub(super) fn of_new_topic(
    tier: &Tier,
    image: &MetadataImage,
    request: &RestoreTopicRequest<'_>,
    source: &TopicDefinition,
    newer: Option<&Topic>,
) -> Result<ConfigMap, ApiError> {
    let mut configs = source.configs.clone();
    if newer.is_some_and(|newer| is_protected(&tier.core.options.controller(), image, newer)) {
        configs.insert(PROTECTION.to_owned(), "true".to_owned());
    }

    for setting in &request.configs {
        let key = &*setting.key;
        if key == "cleanup.policy" || key.starts_with("remote.") || is_table_key(key) {
            let message = format!(
                "A restore cannot change {key}, because the saved objects depend on it. Change it afterwards with \
                 `chronik topic alter`."
            );
            return Err(ApiError::new(ErrorCode::InvalidConfig, message));
        }
        configs.insert(key.to_owned(), setting.value.to_string());
    }
    Ok(configs)
}

fn resolve(tier: &Tier, image: &MetadataImage, configs: &ConfigMap) -> TopicConfig {
    let options = tier.core.options.controller();
    options.with_layers(image, configs, |layers| TopicConfig::resolve(&layers))
}

/// Refuses to join two topics whose keys are in different partitions, if a later record of a key must replace an
/// earlier one. Both would stay, and a tombstone would remove only one.
pub(super) fn check_keys(
    tier: &Tier,
    image: &MetadataImage,
    (source_id, source): (TopicId, &TopicDefinition),
    newer: &Topic,
) -> Result<(), ApiError> {
    let name = &newer.name;
    let table = image.table(name).map(|table| &table.pointer);
    let has_keyed_table =
        table.and_then(|table| TableMode::named(&table.mode)).is_some_and(TableMode::is_keyed);
    let is_compacted = resolve(tier, image, &source.configs).cleanup_policy.compact;
    let partitions = newer.partitions.len();
    if usize::try_from(source.partitions) == Ok(partitions) || !(is_compacted || has_keyed_table) {
        return Ok(());
    }

    let newer_id = newer.id;
    let message = format!(
        "The deleted topic {name} had {} partitions, and the newer one has {partitions}. A key could be in two \
         partitions, and keep an old value. Stop the producers, and copy the newer records by their keys instead: \
         `chronik topic delete {name}`, `chronik topic restore {name} --id={source_id}`, \
         `chronik topic restore {name} --id={newer_id} --as {name}-newer`, and `chronik topic copy {name}-newer {name}`.",
        source.partitions
    );
    Err(ApiError::new(ErrorCode::PolicyViolation, message))
}

/// The offsets that the first round of retention would remove after a restore.
#[derive(Clone, Copy, Default)]
pub(super) struct Expiry {
    pub restored: i64,
    /// Offsets of the replaced topic that its own settings would keep.
    pub newer: i64,
}

/// Applies the retention of `configs` to the restored pointers, each followed by the uploaded records of the `newer` topic.
pub(super) async fn expiry(
    tier: &Tier,
    image: &MetadataImage,
    configs: &ConfigMap,
    pointers: Vec<&TierPointer>,
    newer: Option<&Topic>,
) -> Result<Expiry, Cause> {
    let config = resolve(tier, image, configs);
    let newer_pointer =
        |partition| image.pointer(TopicPartition { topic_id: newer?.id, partition });

    let mut expiry = Expiry::default();
    for pointer in pointers {
        let later_bytes = newer_pointer(pointer.partition).map_or(0, |newer| newer.bytes);
        let start = start_after_retention(tier, &config, pointer, later_bytes).await?;
        expiry.restored += start - pointer.log_start;
    }

    let Some(newer) = newer else { return Ok(expiry) };
    let own_config = resolve(tier, image, &TopicDefinition::of(newer).configs);
    // A restored record with a later timestamp delays their deletion only until it expires itself, so it does not count.
    for pointer in image.pointers_of(newer.id).collect::<Vec<_>>() {
        let start = start_after_retention(tier, &config, pointer, 0).await?;
        let own_start = start_after_retention(tier, &own_config, pointer, 0).await?;
        expiry.newer += (start - own_start).max(0);
    }
    Ok(expiry)
}

async fn start_after_retention(
    tier: &Tier,
    config: &TopicConfig,
    pointer: &TierPointer,
    later_bytes: u64,
) -> Result<i64, Cause> {
    if !config.cleanup_policy.delete {
        return Ok(pointer.log_start);
    }

    let first_round =
        i64::try_from(tier.core.options.retention_check.as_millis()).unwrap_or(i64::MAX);
    let limits = Retention {
        ms: config.retention_ms,
        bytes: config.retention_bytes,
        now_ms: tier.core.storage.cleanup_time().0.saturating_add(first_round),
        later_bytes,
        held_from: i64::MAX,
    };
    Ok(retention::trim(tier, &limits, pointer).await?.log_start)
}

/// Refuses to delete newer records by an old retention that the request has not chosen. They are readable now.
pub(super) fn check_expiry(
    request: &RestoreTopicRequest<'_>,
    expiry: Expiry,
) -> Result<(), ApiError> {
    if expiry.newer == 0 || names_retention(request) {
        return Ok(());
    }

    let message = format!(
        "The retention of the deleted topic would delete newer records of {} (offsets: {}). Choose the \
         retention with -c, such as -c retention.ms=-1 -c retention.bytes=-1, which keeps all records. Or restore \
         under another name with --as NAME.",
        request.new_name, expiry.newer
    );
    Err(ApiError::new(ErrorCode::PolicyViolation, message))
}

/// Whether the request chooses a retention, and so accepts its effect on the newer records.
pub(super) fn names_retention(request: &RestoreTopicRequest<'_>) -> bool {
    request.configs.iter().any(|setting| setting.key.starts_with("retention."))
}
