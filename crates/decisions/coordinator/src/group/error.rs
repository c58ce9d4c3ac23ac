//! Errors of group requests.

use std::borrow::Cow;

use chronik_types::ErrorCode;

/// The longest message. Messages contain strings of the client, and must fit into a response.
const MESSAGE_BYTES_MAX: usize = 1000;

/// An error code with the message for the client.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct GroupError {
    /// The code.
    pub code: ErrorCode,
    /// The message; without one, clients show their own text for the code.
    pub message: Option<Cow<'static, str>>,
}

impl GroupError {
    pub(super) fn new(code: ErrorCode, message: impl Into<String>) -> Self {
        let mut message = message.into();
        message.truncate(message.floor_char_boundary(MESSAGE_BYTES_MAX));
        Self { code, message: Some(message.into()) }
    }

    /// INVALID_REQUEST.
    pub(super) fn invalid(message: impl Into<String>) -> Self {
        Self::new(ErrorCode::InvalidRequest, message)
    }

    /// GROUP_ID_NOT_FOUND for a group that does not exist.
    pub(super) fn not_found(group: &str) -> Self {
        Self::new(ErrorCode::GroupIdNotFound, format!("Group {group} not found."))
    }
}

impl From<ErrorCode> for GroupError {
    fn from(code: ErrorCode) -> Self {
        Self { code, message: None }
    }
}
