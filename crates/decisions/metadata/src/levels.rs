//! The two levels at which a cluster can run, and the gate between them.
//!
//! **Not here:** the migration from lower levels (`chronik-controller`).

use crate::MetadataImage;

/// The version of the records in the metadata log and of the other stored formats. `metadata.version`
/// cannot express it, because its levels are defined by Kafka.
pub const RECORD_VERSION: &str = "chronik.metadata.version";
/// The level of [`RECORD_VERSION`] of the previous release, from which a rolling upgrade starts.
pub const PREVIOUS_LEVEL: i16 = 13;
/// The level of [`RECORD_VERSION`] of this release.
pub const CURRENT_LEVEL: i16 = 14;

impl MetadataImage {
    /// Whether the upgrade to this release is finished. Until then, nodes use no format, message or rule that the
    /// previous release lacks.
    #[must_use]
    pub fn has_current_level(&self) -> bool {
        self.feature(RECORD_VERSION) >= Some(CURRENT_LEVEL)
    }
}
