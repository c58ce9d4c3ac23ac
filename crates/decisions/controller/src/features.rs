//! Features of a cluster: the levels that this version supports, and changes of a level.

use chronik_metadata::record::{Change, FeatureLevel};
use chronik_metadata::{ELR_FEATURE, FeatureRange, GroupFeature};

use crate::default_min_isr;
use crate::file_settings::set_applied;
use crate::metadata_update::MetadataUpdate;
use crate::options::Options;

pub use chronik_metadata::{CURRENT_LEVEL, PREVIOUS_LEVEL, RECORD_VERSION};

pub(crate) const METADATA_VERSION: &str = "metadata.version";

/// The lowest version of the protocol between nodes that fits a level of [`RECORD_VERSION`]. Each level comes with one
/// version.
#[must_use]
pub fn protocol_version(level: i16) -> u32 {
    u32::from(level.max(PREVIOUS_LEVEL).unsigned_abs()) + 1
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
        min: PREVIOUS_LEVEL,
        max: CURRENT_LEVEL,
        initial: CURRENT_LEVEL,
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
        if name == RECORD_VERSION && level < CURRENT_LEVEL {
            before.applied_defaults().for_each(|(name, _)| set_applied(update, name, None));
        }
        let record = FeatureLevel { name: name.to_owned(), level: level.into() };
        update.push(Change::FeatureLevel(record));
    }

    default_min_isr::on_new_levels(options, update, &before);
}
