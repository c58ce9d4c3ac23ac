//! Control records: transaction markers, and messages of the metadata log (KIP-98, KIP-595).
//!
//! The key has a version and a type of 16 bits each. The value depends on the type.

use bytes::{BufMut, BytesMut};
use chronik_types::{BrokerId, LeaderEpoch, Offset, ProducerEpoch, ProducerId, Timestamp};

use super::{BatchBuilder, BuildError};

/// The type of a control record.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ControlRecordType {
    /// The marker of an aborted transaction.
    Abort,
    /// The marker of a committed transaction.
    Commit,
    /// The election of a leader of the metadata quorum.
    LeaderChange,
    /// The header of a snapshot.
    SnapshotHeader,
    /// The footer of a snapshot.
    SnapshotFooter,
    /// The version of the Raft protocol.
    KraftVersion,
    /// The voters of the metadata quorum.
    KraftVoters,
    /// A type of a later version, which readers skip.
    Unknown(i16),
}

impl ControlRecordType {
    /// Decodes the key of a control record; `None` if it is malformed. Later versions only append
    /// fields.
    #[must_use]
    pub fn from_key(key: &[u8]) -> Option<Self> {
        let (version, rest) = key.split_first_chunk()?;
        if i16::from_be_bytes(*version) < 0 {
            return None;
        }
        Some(match i16::from_be_bytes(*rest.first_chunk()?) {
            0 => Self::Abort,
            1 => Self::Commit,
            2 => Self::LeaderChange,
            3 => Self::SnapshotHeader,
            4 => Self::SnapshotFooter,
            5 => Self::KraftVersion,
            6 => Self::KraftVoters,
            other => Self::Unknown(other),
        })
    }

    /// The encoded key.
    #[must_use]
    pub fn key(self) -> [u8; 4] {
        let number: i16 = match self {
            Self::Abort => 0,
            Self::Commit => 1,
            Self::LeaderChange => 2,
            Self::SnapshotHeader => 3,
            Self::SnapshotFooter => 4,
            Self::KraftVersion => 5,
            Self::KraftVoters => 6,
            Self::Unknown(number) => number,
        };
        let [high, low] = number.to_be_bytes();
        [0, 0, high, low]
    }
}

/// The result of a transaction.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum TransactionResult {
    /// The transaction is aborted.
    Abort,
    /// The transaction is committed.
    Commit,
}

/// The marker that ends a transaction in one partition.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct EndTransactionMarker {
    /// The result of the transaction.
    pub result: TransactionResult,
    /// The epoch of the transaction coordinator. Markers with a lower epoch than before are stale.
    pub coordinator_epoch: i32,
}

impl EndTransactionMarker {
    /// Decodes a control record; `None` if it is not a transaction marker.
    #[must_use]
    pub fn parse(key: &[u8], value: &[u8]) -> Option<Self> {
        let result = match ControlRecordType::from_key(key)? {
            ControlRecordType::Abort => TransactionResult::Abort,
            ControlRecordType::Commit => TransactionResult::Commit,
            _ => return None,
        };
        let (version, rest) = value.split_first_chunk()?;
        if i16::from_be_bytes(*version) < 0 {
            return None;
        }
        let coordinator_epoch = i32::from_be_bytes(*rest.first_chunk()?);
        Some(Self { result, coordinator_epoch })
    }
}

/// Builds a batch with a transaction marker.
///
/// # Errors
/// Never fails in practice; see [`BuildError`].
pub fn end_transaction_marker(
    marker: EndTransactionMarker,
    producer_id: ProducerId,
    producer_epoch: ProducerEpoch,
    now: Timestamp,
) -> Result<BytesMut, BuildError> {
    let control_type = match marker.result {
        TransactionResult::Abort => ControlRecordType::Abort,
        TransactionResult::Commit => ControlRecordType::Commit,
    };
    let [a, b, c, d] = marker.coordinator_epoch.to_be_bytes();
    let value = [0, 0, a, b, c, d];
    let mut builder =
        BatchBuilder::new().producer(producer_id, producer_epoch, -1).transactional().control();
    builder.append(now, Some(&control_type.key()), Some(&value), &[])?;
    builder.build()
}

/// Builds the LeaderChange batch that a new leader of the metadata quorum appends first (KIP-595).
///
/// # Errors
/// [`BuildError::TooLarge`] for too many voters.
pub fn leader_change(
    base_offset: Offset,
    epoch: LeaderEpoch,
    leader: BrokerId,
    voters: &[BrokerId],
    granting: &[BrokerId],
    now: Timestamp,
) -> Result<BytesMut, BuildError> {
    let mut value = BytesMut::new();
    value.put_i16(0);
    value.put_i32(leader.0);
    put_voters(&mut value, voters);
    put_voters(&mut value, granting);
    value.put_u8(0);
    let mut builder = BatchBuilder::new().base_offset(base_offset).leader_epoch(epoch).control();
    builder.append(now, Some(&ControlRecordType::LeaderChange.key()), Some(&value), &[])?;
    builder.build()
}

/// Writes a compact array of voters. Each voter has an empty list of tagged fields.
fn put_voters(value: &mut BytesMut, voters: &[BrokerId]) {
    let mut count = voters.len() + 1;
    while count >= 0x80 {
        value.put_u8((count & 0x7F) as u8 | 0x80);
        count >>= 7;
    }
    value.put_u8(count as u8);
    for voter in voters {
        value.put_i32(voter.0);
        value.put_u8(0);
    }
}
