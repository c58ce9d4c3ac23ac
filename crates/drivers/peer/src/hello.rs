//! Hello: the first message on a connection between two nodes.

use std::time::Duration;

use chronik_types::{BrokerId, DirectoryId};

use crate::{Channel, Identity};

/// The protocol versions of the previous release and of this one; `docs/formats/internal.md` lists their differences.
pub const VERSIONS: VersionRange = VersionRange { min: 14, max: 15 };

/// A range of protocol versions.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct VersionRange {
    /// The lowest version.
    pub min: u32,
    /// The highest version.
    pub max: u32,
}

impl VersionRange {
    /// The highest version in both ranges.
    #[must_use]
    pub fn common(self, other: Self) -> Option<u32> {
        let highest = self.max.min(other.max);
        (highest >= self.min.max(other.min)).then_some(highest)
    }
}

/// Purpose of a connection.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ConnectionPurpose {
    /// Requests, each with one response.
    Calls,
    /// One stream of messages in each direction.
    Stream,
}

/// Sent by the node that opens the connection.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Hello {
    /// The sender.
    pub identity: Identity,
    /// The protocol versions that the sender supports.
    pub versions: VersionRange,
    /// The channel that the connection belongs to.
    pub channel: Channel,
    /// The purpose of the connection.
    pub purpose: ConnectionPurpose,
    /// The node that the sender expects at the address; `None` accepts any.
    pub expected_node: Option<BrokerId>,
    /// The directory that the sender expects; `None` accepts any.
    pub expected_directory: Option<DirectoryId>,
    /// Time without data after which the sender closes the connection.
    pub keepalive_timeout: Duration,
}

impl ConnectionPurpose {
    pub(crate) fn from_code(number: u32) -> Option<Self> {
        [Self::Calls, Self::Stream].into_iter().find(|purpose| purpose.code() == number)
    }

    pub(crate) fn code(self) -> u32 {
        match self {
            Self::Calls => 1,
            Self::Stream => 2,
        }
    }
}
