//! Errors in responses of the controller.

use chronik_types::ErrorCode;

/// A Kafka error code with an optional message.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{code}{}", message.as_ref().map(|m| format!(": {m}")).unwrap_or_default())]
pub struct ApiError {
    /// Never [`ErrorCode::None`].
    pub code: ErrorCode,
    /// Kafka's message, where Kafka sends one.
    pub message: Option<String>,
}

impl ApiError {
    /// An error with a message.
    #[must_use]
    pub fn new(code: ErrorCode, message: impl Into<String>) -> Self {
        Self { code, message: Some(message.into()) }
    }

    /// An error without a message.
    #[must_use]
    pub fn bare(code: ErrorCode) -> Self {
        Self { code, message: None }
    }

    /// The error for a request whose outcome is unknown, because leadership was lost before the commit.
    /// Never NOT_CONTROLLER: clients would assume that the request was not carried out, and retry it.
    #[must_use]
    pub fn unknown_outcome() -> Self {
        Self::bare(ErrorCode::RequestTimedOut)
    }
}
