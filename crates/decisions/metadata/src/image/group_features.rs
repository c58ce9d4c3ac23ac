//! Features that enable the group protocols of Kafka 4, with the names and levels of Kafka.

use super::MetadataImage;

/// A part of the group protocols that a cluster serves only after all its nodes support it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum GroupFeature {
    /// Consumer groups (KIP-848).
    ConsumerGroups,
    /// Share groups (KIP-932).
    ShareGroups,
    /// Dead-letter queues of share groups (KIP-1191).
    DeadLetters,
    /// Streams groups (KIP-1071).
    StreamsGroups,
}

impl GroupFeature {
    /// All values.
    pub const ALL: [Self; 4] =
        [Self::ConsumerGroups, Self::ShareGroups, Self::DeadLetters, Self::StreamsGroups];

    /// The name of the feature.
    #[must_use]
    pub const fn name(self) -> &'static str {
        match self {
            Self::ConsumerGroups => "group.version",
            Self::ShareGroups | Self::DeadLetters => "share.version",
            Self::StreamsGroups => "streams.version",
        }
    }

    /// The lowest level that enables it.
    #[must_use]
    pub const fn level(self) -> i16 {
        match self {
            Self::DeadLetters => 2,
            _ => 1,
        }
    }

    /// Whether the cluster has this level.
    #[must_use]
    pub fn is_finalized(self, image: &MetadataImage) -> bool {
        image.feature(self.name()).is_some_and(|level| level >= self.level())
    }
}
