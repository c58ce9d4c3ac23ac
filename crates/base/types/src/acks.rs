//! Acknowledgements that a producer requires.

/// The `acks` of a produce request.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Acks {
    /// 0: the producer expects no response.
    None,
    /// 1: the leader has appended the batch and synced it to disk (unless the topic is lossy).
    Leader,
    /// -1 (`all`): every in-sync replica has the batch.
    All,
}

/// The `acks` field is not -1, 0 or 1.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("acks must be -1, 0 or 1, not {0}")]
pub struct InvalidAcks(pub i16);

impl TryFrom<i16> for Acks {
    type Error = InvalidAcks;

    fn try_from(wire: i16) -> Result<Self, InvalidAcks> {
        match wire {
            0 => Ok(Self::None),
            1 => Ok(Self::Leader),
            -1 => Ok(Self::All),
            other => Err(InvalidAcks(other)),
        }
    }
}
