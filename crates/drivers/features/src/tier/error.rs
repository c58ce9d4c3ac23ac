//! Errors of the work of a partition leader on its objects.

use chronik_core::feature::FeatureError;
use chronik_log::{DiskError, ReadError};
use chronik_protocol::batch::{BatchError, BuildError};
use chronik_tier::Cause;
use chronik_types::{ErrorCode, Offset};

/// The reason why an upload, a retention, a repair or the load of a backup has failed. The next
/// round starts again from the committed pointer.
#[derive(Debug, thiserror::Error)]
pub enum RoundError {
    /// The store has failed, or an object is damaged.
    #[error("{}", .0.text)]
    Store(Cause),
    /// A new object was not written, or could not be read back.
    #[error("{0}")]
    NotStored(String),
    /// The role term has ended, or the log has refused an operation.
    #[error("{0}")]
    Partition(ErrorCode),
    #[error(transparent)]
    Read(#[from] ReadError),
    #[error(transparent)]
    Disk(#[from] DiskError),
    #[error(transparent)]
    MarkerNotBuilt(#[from] BuildError),
    #[error(transparent)]
    InvalidMarker(#[from] BatchError),
    /// Another feature has not done its part.
    #[error("{0}")]
    Feature(FeatureError),
    /// The schema registry has not skipped the IDs of lost schemas.
    #[error("{0}")]
    Registry(String),
    #[error("the controller has rejected the pointer")]
    PointerRejected,

    #[error("the log was compacted during the upload")]
    CompactedDuringUpload,
    #[error("no memory, or no whole batch below the last stable offset")]
    NothingUploaded,

    #[error("the tier has changed during its repair")]
    ChangedDuringRepair,
    #[error("no memory")]
    NoMemory,
    #[error("the log has no decided batch for a damaged object")]
    NoDecidedBatch,
    #[error("this broker does not maintain the partition")]
    NotMaintained,
    #[error(
        "The store lacks the catalogs of this cluster, or has those of another one; see \
         `chronik tier status`."
    )]
    NotOwner,

    /// A restore needs a damaged object, and may not skip it.
    #[error("{} Put it back, or repeat `chronik tier restore` with --skip-missing.", .0.text)]
    ObjectNeeded(Cause),
    /// The batches of a backup do not form a log.
    #[error("{0}")]
    InvalidBackup(String),
    #[error("The backup has no batch at offset {0}.")]
    MissingBatch(Offset),
    #[error("The log does not continue its tier yet.")]
    LogBehindTier,
    #[error("The log does not accept the backup: {0}.")]
    NotAppended(String),
}

impl From<Cause> for RoundError {
    fn from(cause: Cause) -> Self {
        Self::Store(cause)
    }
}

impl From<ErrorCode> for RoundError {
    fn from(code: ErrorCode) -> Self {
        Self::Partition(code)
    }
}
