//! Identity of a transactional producer: its producer ID and epoch.

use std::fmt;

use chronik_types::{ProducerEpoch, ProducerId};

/// The last epoch that a client gets. With the epoch after it, the coordinator can still fence the producer.
const LAST_EPOCH: i16 = i16::MAX - 1;

/// A producer ID with an epoch. The coordinator assigns each identity to one client.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ProducerIdentity {
    /// The producer ID.
    pub id: ProducerId,
    /// The producer epoch.
    pub epoch: ProducerEpoch,
}

impl ProducerIdentity {
    /// The first identity of a producer ID.
    #[must_use]
    pub fn first(id: ProducerId) -> Self {
        Self { id, epoch: ProducerEpoch::ZERO }
    }

    /// Whether the next client needs another producer ID.
    #[must_use]
    pub fn is_exhausted(self) -> bool {
        self.epoch.0 >= LAST_EPOCH
    }

    /// The identity with the next epoch, which fences this one.
    pub(super) fn fenced(self) -> Self {
        Self { epoch: self.epoch.checked_next().unwrap_or(self.epoch), ..self }
    }

    /// The identity for the next client, which uses `new_id` if the epochs of this ID are exhausted.
    pub(super) fn successor(self, new_id: ProducerId) -> Self {
        if self.is_exhausted() { Self::first(new_id) } else { self.fenced() }
    }
}

impl fmt::Display for ProducerIdentity {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}:{}", self.id, self.epoch)
    }
}
