//! The reasons why a table cannot be written now. The writer repeats its step after each of them.

use chronik_controller::ApiError;
use chronik_protocol::batch::BatchError;
use chronik_tier::{Cause, CauseKind};
use chronik_types::{BrokerId, ErrorCode, PartitionId};

/// Its text follows "The table is not current: ".
#[derive(Debug, thiserror::Error)]
pub(super) enum WriteError {
    #[error("the topic is deleted")]
    TopicDeleted,
    #[error("the table is dropped")]
    Dropped,
    #[error(
        "the table cannot be created; if that of a deleted topic exists, \
         `chronik table drop {0}` deletes it"
    )]
    NotCreated(String),
    #[error("a later version has created the table")]
    LaterVersion,
    #[error("another commit came first")]
    Overtaken,
    #[error("{0}")]
    Controller(ApiError),

    #[error("node {0} has no remote.log.storage.url")]
    NoStore(BrokerId),
    #[error("the object store has not responded yet")]
    StoreUnconfirmed,
    #[error("{}", .0.text)]
    Store(Cause),
    #[error("the disk has less than twice journal.free.bytes.floor")]
    DiskNearlyFull,
    #[error("the file {0} cannot be used, because {1}")]
    Unusable(String, chronik_table::Error),
    #[error("{0} and others cannot be merged, because in one of them {1}")]
    Rewrite(String, chronik_table::Error),
    #[error(transparent)]
    Encoding(#[from] chronik_table::Error),

    #[error("the schema registry is not available")]
    NoRegistry,
    #[error("a record has a schema that the mirror has not copied yet")]
    SchemaNotMirrored,
    #[error(
        "table.value.format needs a Protobuf message, but {1}; correct the setting, or run \
         `chronik schema register {0}-value FILE.proto`"
    )]
    NoMessage(String, chronik_table::Error),

    #[error("partition {0} cannot be read from its leader: {1}")]
    Unreadable(PartitionId, ErrorCode),
    #[error("partition {0} was compacted while it was read")]
    Compacted(PartitionId),
    #[error("a batch of partition {0} is larger than memory.decompressed.batch.max.bytes")]
    BatchTooLarge(PartitionId),
    #[error("a batch of partition {0} cannot be read: {1}")]
    BadBatch(PartitionId, BatchError),
}

impl WriteError {
    /// Whether a file is missing or has wrong bytes, so that a repetition would fail too.
    pub fn is_damage(&self) -> bool {
        matches!(
            self,
            Self::Unusable(..)
                | Self::Rewrite(..)
                | Self::Store(Cause { kind: CauseKind::DamagedObject, .. })
        )
    }
}

impl From<Cause> for WriteError {
    fn from(cause: Cause) -> Self {
        Self::Store(cause)
    }
}
