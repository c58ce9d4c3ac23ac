//! Error mapping: errors of other crates to Kafka error codes.

use std::borrow::Cow;

use chronik_log::{AdmitError, AppendError, DiskError, LogError, ReadError};
use chronik_types::{ErrorCode, TopicPartition};

use crate::Core;

/// The error of a request or of a part of it, as the response reports it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RequestError {
    pub code: ErrorCode,
    /// `None` if the client's default message for the code is sufficient.
    pub message: Option<Cow<'static, str>>,
    /// The batch index and the error of each invalid record (KIP-467).
    pub records: Vec<(i32, Cow<'static, str>)>,
}

impl RequestError {
    pub fn with_message(code: ErrorCode, message: impl Into<Cow<'static, str>>) -> Self {
        Self { code, message: Some(message.into()), records: Vec::new() }
    }
}

impl From<ErrorCode> for RequestError {
    fn from(code: ErrorCode) -> Self {
        Self { code, message: None, records: Vec::new() }
    }
}

impl From<LogError> for RequestError {
    fn from(error: LogError) -> Self {
        Self::with_message(ErrorCode::KafkaStorageError, error.to_string())
    }
}

impl From<AdmitError> for RequestError {
    fn from(error: AdmitError) -> Self {
        let code = match error {
            AdmitError::TimedOut => ErrorCode::RequestTimedOut,
            AdmitError::TooLarge { .. } => ErrorCode::RecordListTooLarge,
            AdmitError::DiskFull | AdmitError::Offline | AdmitError::Stopped(_) => {
                ErrorCode::KafkaStorageError
            }
        };
        Self::with_message(code, error.to_string())
    }
}

/// The response to an append that the log rejected.
pub fn append_error(error: &AppendError) -> RequestError {
    let code = match error {
        AppendError::OutOfOrderSequence { .. } => ErrorCode::OutOfOrderSequenceNumber,
        // After this code, clients abort the transaction and continue with a new epoch.
        AppendError::SequenceOfEndedTransaction { .. } => ErrorCode::UnknownProducerId,
        AppendError::InvalidProducerEpoch { .. } => ErrorCode::InvalidProducerEpoch,
        AppendError::TooManyProducers { .. } => ErrorCode::PolicyViolation,
        AppendError::InvalidTxnState => ErrorCode::InvalidTxnState,
        // Clients retry this code without a new search for the leader.
        AppendError::UnverifiedTransaction => ErrorCode::NotEnoughReplicas,
        AppendError::TransactionCoordinatorFenced { .. } => ErrorCode::TransactionCoordinatorFenced,
        AppendError::StaleEpoch { .. } => ErrorCode::NotLeaderOrFollower,
        AppendError::ConditionFailed => ErrorCode::OffsetOutOfRange,
        _ => ErrorCode::KafkaStorageError,
    };
    RequestError::with_message(code, error.to_string())
}

/// The error code of a failed read. Disk failures and corruption are logged here, because the
/// error contains the file and the position.
pub fn read_error_code(core: &Core, tp: TopicPartition, error: &ReadError) -> ErrorCode {
    if let ReadError::Disk(error) = error
        && let Some(segment) = error.damaged_segment()
    {
        // The repair logs the damage. Clients retry until it has ended, unless it cannot succeed.
        return match core.features.iter().any(|feature| feature.has_lost(tp, segment)) {
            true => ErrorCode::CorruptMessage,
            false => ErrorCode::KafkaStorageError,
        };
    }
    match error {
        ReadError::OutOfRange { .. } => ErrorCode::OffsetOutOfRange,
        ReadError::Changed | ReadError::Closed => ErrorCode::NotLeaderOrFollower,
        ReadError::Disk(DiskError::File(_)) => {
            tracing::error!(%error, "failed to read records");
            ErrorCode::KafkaStorageError
        }
        // Clients report this code to the application instead of retrying forever.
        ReadError::Disk(DiskError::Corrupt(_)) | ReadError::UnreadableBatch { .. } => {
            tracing::error!(%error, "corrupt records");
            ErrorCode::CorruptMessage
        }
    }
}
