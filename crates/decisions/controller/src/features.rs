//! Features of a cluster: the levels that this version supports, and changes of a level.

use chronik_metadata::record::{Change, FeatureLevel, PartitionChange};
use chronik_metadata::{ELR_FEATURE, FeatureRange, GroupFeature, MetadataImage, MinIsrRule};

use crate::default_min_isr;
use crate::file_settings::set_applied;
use crate::metadata_update::MetadataUpdate;
use crate::options::Options;
use crate::partition_change::{TopicRules, ids};

pub use chronik_metadata::{MAINTENANCE_LEVEL, RECORD_VERSION, RELEASE_14_LEVEL, RELEASE_15_LEVEL};
pub use chronik_security::acl::ROLES_LEVEL;

pub(crate) const METADATA_VERSION: &str = "metadata.version";
/// The level of [`RECORD_VERSION`] from which batches have authors.
pub(crate) const AUTHORS_LEVEL: i16 = 1;
/// The level of [`RECORD_VERSION`] from which journal files have format version 2.
pub const JOURNAL_2_LEVEL: i16 = 2;
/// The level of [`RECORD_VERSION`] from which all nodes repair logs, report problems and move replicas between
/// directories, and can read the files and metadata of these features.
pub const OPERATIONS_LEVEL: i16 = 3;
/// The level of [`RECORD_VERSION`] from which all nodes evaluate ranges of addresses in access control entries.
pub const ADDRESS_RANGES_LEVEL: i16 = 4;
/// The level of [`RECORD_VERSION`] from which all brokers protect the topic of the schema registry and validate
/// records.
pub const SCHEMAS_LEVEL: i16 = 5;
/// The level of [`RECORD_VERSION`] from which all brokers assign producer IDs of the cluster range only.
pub const CLUSTER_RANGE_LEVEL: i16 = 6;
/// The level of [`RECORD_VERSION`] from which all nodes know mirrors.
pub const MIRRORS_LEVEL: i16 = 7;
/// The level of [`RECORD_VERSION`] from which all nodes know tiered storage.
pub const TIER_LEVEL: i16 = 8;
/// The level of [`RECORD_VERSION`] from which changes of many partitions share a record.
pub const PACKED_LEVEL: i16 = 9;
/// The level of [`RECORD_VERSION`] from which all nodes report their logs and stalled disks, help other nodes whose
/// links fail, and read objects of format 2.
pub const RECOVERY_LEVEL: i16 = 10;
/// The level of [`RECORD_VERSION`] from which the controller knows cordoned brokers, and nodes record the replicas of
/// each data directory.
pub const CORDON_LEVEL: i16 = 11;
/// The level of [`RECORD_VERSION`] from which tables have format 2.
pub const TABLES_2_LEVEL: i16 = 11;
/// The level of [`RECORD_VERSION`] from which nodes write journal format 4.
pub const JOURNAL_4_LEVEL: i16 = 11;
/// The level of [`RECORD_VERSION`] from which all brokers accept the callers of other nodes.
pub const CALLERS_LEVEL: i16 = 12;

/// Checks that all nodes have the release with [`RECOVERY_LEVEL`].
///
/// # Errors
/// The message, which begins with `what`.
pub fn check_recovery_level(image: &MetadataImage, what: &str) -> Result<(), String> {
    check_level(image, RECOVERY_LEVEL, what)
}

pub(crate) fn check_level(image: &MetadataImage, level: i16, what: &str) -> Result<(), String> {
    if image.feature(RECORD_VERSION) >= Some(level) {
        return Ok(());
    }
    Err(format!(
        "{what} requires {RECORD_VERSION} {level}; upgrade all nodes, and run \
         `chronik cluster finish-upgrade`."
    ))
}

/// The lowest version of the protocol between nodes that fits the highest levels that the features have had.
#[must_use]
pub fn protocol_version(level: impl Fn(&str) -> i16) -> u32 {
    let has_groups = GroupFeature::ALL.iter().any(|feature| level(feature.name()) > 0);
    match level(RECORD_VERSION) {
        // From here on, each level has come with one version.
        level @ SCHEMAS_LEVEL.. => u32::from(level.unsigned_abs()) + 1,
        // An older coordinator would ignore the stored groups.
        _ if has_groups => 5,
        level => level.max(1).unsigned_abs().into(),
    }
}

/// A feature that this version supports.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct SupportedFeature {
    /// Its name.
    pub name: &'static str,
    /// The lowest level.
    pub min: i16,
    /// The highest level.
    pub max: i16,
    /// The level in a new cluster; 0 if disabled.
    pub initial: i16,
}

/// The features that this version supports; those of Kafka have the levels of Kafka 4.4.
pub const FEATURES: &[SupportedFeature] = &[
    SupportedFeature { name: METADATA_VERSION, min: 7, max: 33, initial: 33 },
    SupportedFeature { name: ELR_FEATURE, min: 0, max: 1, initial: 1 },
    // From level 2 on, producers let partition leaders add partitions to transactions (KIP-890).
    SupportedFeature { name: "transaction.version", min: 0, max: 2, initial: 2 },
    SupportedFeature {
        name: RECORD_VERSION,
        min: 0,
        max: RELEASE_15_LEVEL,
        initial: RELEASE_15_LEVEL,
    },
    up_to(GroupFeature::ConsumerGroups),
    up_to(GroupFeature::DeadLetters),
    up_to(GroupFeature::StreamsGroups),
];

const fn up_to(feature: GroupFeature) -> SupportedFeature {
    SupportedFeature {
        name: feature.name(),
        min: 0,
        max: feature.level(),
        initial: feature.level(),
    }
}

/// The supported levels, for the registration of a broker.
#[must_use]
pub fn supported_features() -> Vec<FeatureRange> {
    let feature = |feature: &SupportedFeature| FeatureRange {
        name: feature.name.to_owned(),
        min: feature.min,
        max: feature.max,
    };
    FEATURES.iter().map(feature).collect()
}

/// The feature levels of a new cluster.
#[must_use]
pub fn initial_features() -> Vec<(String, i16)> {
    FEATURES.iter().map(|feature| (feature.name.to_owned(), feature.initial)).collect()
}

/// Sets the levels of features and the configuration that they require.
pub(crate) fn set_levels<'a>(
    options: &Options,
    update: &mut MetadataUpdate,
    levels: impl Iterator<Item = (&'a str, i16)>,
) {
    let before = update.image().clone();
    for (name, level) in levels.filter(|(name, level)| before.feature(name).unwrap_or(0) != *level)
    {
        // A snapshot of a lower level has no record for these values.
        if name == RECORD_VERSION && level < RELEASE_15_LEVEL {
            before.applied_defaults().for_each(|(name, _)| set_applied(update, name, None));
        }
        let record = FeatureLevel { name: name.to_owned(), level: level.into() };
        update.push(Change::FeatureLevel(record));
    }

    default_min_isr::on_new_levels(options, update, &before);
    if MinIsrRule::of(&before) != MinIsrRule::of(update.image()) {
        apply_min_isr_rule(options, update, &before);
    }
}

/// Gives a new partition epoch to each partition whose minimum of in-sync replicas differs from that in `before`.
/// Its leader then applies the new minimum, and cannot change the in-sync set until it has done so.
fn apply_min_isr_rule(options: &Options, update: &mut MetadataUpdate, before: &MetadataImage) {
    let moving = before.partitions().filter(|(_, _, partition)| partition.is_reassigning());
    for (topic, number, partition) in moving {
        let old_minimum = TopicRules::of(options, before, topic).min_isr(partition);
        let minimum = TopicRules::of(options, update.image(), topic).min_isr(partition);
        if minimum == old_minimum {
            continue;
        }

        let acknowledges = partition.isr.len() >= minimum;
        let eligible = if acknowledges { &[] } else { partition.elr() };
        update.push(Change::PartitionChange(PartitionChange {
            topic_id: topic.id.into(),
            partition: number,
            elr: Some(ids(eligible)),
            ..PartitionChange::default()
        }));
    }
}
