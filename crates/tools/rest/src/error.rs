//! Errors with the codes of Confluent's REST Proxy.

use axum::{
    body::to_bytes,
    extract::Request,
    http::{
        StatusCode,
        header::{CONTENT_TYPE, RETRY_AFTER},
    },
    middleware::Next,
    response::{IntoResponse, Response},
};
use chronik_client::Error;
use chronik_records::select::shortened;
use chronik_registry_client as registry_client;
use chronik_types::ErrorCode;
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

/// The values of `error_code`. The first three digits are the status.
#[allow(missing_docs, reason = "the names are the causes")]
pub mod code {
    pub const BAD_REQUEST: u32 = 400;
    pub const TOPIC_EXISTS: u32 = 40002;
    pub const UNAUTHENTICATED: u32 = 40101;
    pub const DENIED: u32 = 40301;
    pub const NOT_FOUND: u32 = 404;
    pub const UNKNOWN_TOPIC: u32 = 40401;
    pub const UNKNOWN_PARTITION: u32 = 40402;
    pub const UNKNOWN_TOPIC_IN_V3: u32 = 40403;
    pub const UNKNOWN_INSTANCE: u32 = 40403;
    pub const NOT_ACCEPTABLE: u32 = 406;
    pub const OTHER_FORMAT: u32 = 40601;
    pub const BODY_TIMEOUT: u32 = 408;
    pub const UNDECODABLE: u32 = 40801;
    pub const STALE_RECEIPT: u32 = 409;
    pub const NAME_TAKEN: u32 = 40902;
    /// The request does not fit the subscription or the assignment of the instance.
    pub const ILLEGAL_STATE: u32 = 40903;
    pub const TOO_LARGE: u32 = 413;
    pub const MEDIA_TYPE: u32 = 415;
    pub const UNPROCESSABLE: u32 = 422;
    pub const NO_KEY_SCHEMA: u32 = 42201;
    pub const NO_VALUE_SCHEMA: u32 = 42202;
    pub const INVALID_SETTING: u32 = 42204;
    pub const INVALID_SCHEMA: u32 = 42205;
    /// The registry lacks the schema, or refuses it.
    pub const UNUSABLE_SCHEMA: u32 = 42207;
    pub const BUSY: u32 = 429;
    pub const UNAVAILABLE: u32 = 503;
    /// Of one record in `offsets`.
    pub const RECORD_REFUSED: u32 = 50002;
    /// Of one record in `offsets`. It can be stored nevertheless.
    pub const RECORD_RETRIABLE: u32 = 50003;
}

/// Limit of the text of an error that the router has created.
const PLAIN_BYTES_MAX: usize = 4096;

/// The body of a failed request.
#[derive(Clone, Debug, Serialize, Deserialize, thiserror::Error, ToSchema)]
#[error("{message}")]
#[schema(as = Error)]
pub struct ApiError {
    /// Its first three digits are the status.
    pub(crate) error_code: u32,
    pub(crate) message: String,
    /// The rest of a throttle, for `Retry-After`.
    #[serde(skip)]
    pub(crate) retry_seconds: Option<u32>,
}

pub(crate) type Result<T, E = ApiError> = std::result::Result<T, E>;

impl ApiError {
    /// Takes one of [`code`].
    pub fn new(error_code: u32, message: impl Into<String>) -> Self {
        Self { error_code, message: message.into(), retry_seconds: None }
    }

    pub(crate) fn of_status(status: StatusCode, message: impl Into<String>) -> Self {
        Self::new(status.as_u16().into(), message)
    }

    pub(crate) fn bad_request(message: impl Into<String>) -> Self {
        Self::new(code::BAD_REQUEST, message)
    }

    /// The error of a group member. A rebalance ends by itself, though Kafka does not call its errors retriable.
    pub(crate) fn of_group(error: Error) -> Self {
        match error.code() {
            Some(
                ErrorCode::RebalanceInProgress
                | ErrorCode::IllegalGeneration
                | ErrorCode::UnknownMemberId,
            ) => Self::new(code::UNAVAILABLE, error.to_string()),
            Some(ErrorCode::InconsistentGroupProtocol) => Self::bad_request(format!(
                "{error}. A group is either a queue or a consumer group, and instances need the assignor `range`; \
                 use another group."
            )),
            _ => error.into(),
        }
    }

    pub(crate) fn stopping() -> Self {
        Self::new(code::UNAVAILABLE, "The node is stopping.")
    }

    /// A body that does not have its form. The text of the parser can repeat a whole value.
    pub(crate) fn of_json(error: &serde_json::Error) -> Self {
        let text = error.to_string();
        let is_about_field = text.starts_with("unknown field") || text.starts_with("missing field");
        let error_code = if is_about_field { code::UNPROCESSABLE } else { code::BAD_REQUEST };
        Self::new(error_code, format!("Invalid body: {}", shortened(&text)))
    }

    /// Names the record of a request that has this fault.
    pub(crate) fn at(self, index: usize) -> Self {
        Self {
            message: format!("records[{index}]: {} No record was stored.", sentence(&self.message)),
            ..self
        }
    }

    /// Its status.
    #[must_use]
    pub fn status(&self) -> StatusCode {
        let digits = if self.error_code >= 1000 { self.error_code / 100 } else { self.error_code };
        let status =
            u16::try_from(digits).ok().and_then(|digits| StatusCode::from_u16(digits).ok());
        status.unwrap_or(StatusCode::INTERNAL_SERVER_ERROR)
    }

    /// Whether a write was refused because of its user's quota.
    pub(crate) fn is_throttle(&self) -> bool {
        self.retry_seconds.is_some()
    }

    /// Whether the same request can succeed later.
    pub(crate) fn is_temporary(&self) -> bool {
        matches!(self.error_code, code::UNAVAILABLE | code::BUSY)
    }
}

fn sentence(text: &str) -> String {
    format!("{}.", text.trim_end_matches('.'))
}

impl From<Error> for ApiError {
    fn from(error: Error) -> Self {
        let error_code = match error.code() {
            Some(ErrorCode::UnknownTopicOrPartition) => code::UNKNOWN_TOPIC,
            Some(ErrorCode::TopicAlreadyExists) => code::TOPIC_EXISTS,
            Some(ErrorCode::MessageTooLarge | ErrorCode::RecordListTooLarge) => code::TOO_LARGE,
            Some(
                ErrorCode::TopicAuthorizationFailed
                | ErrorCode::GroupAuthorizationFailed
                | ErrorCode::ClusterAuthorizationFailed,
            ) => code::DENIED,
            Some(refusal)
                if !refusal.is_retriable() && refusal != ErrorCode::UnknownServerError =>
            {
                code::BAD_REQUEST
            }
            _ => code::UNAVAILABLE,
        };
        Self::new(error_code, error.to_string())
    }
}

impl From<registry_client::Error> for ApiError {
    fn from(error: registry_client::Error) -> Self {
        let error_code = match error.status {
            Some(403) => code::DENIED,
            Some(500..) => code::UNAVAILABLE,
            _ if error.is_outage() => code::UNAVAILABLE,
            _ if error.code == Some(chronik_registry::code::INVALID_SCHEMA) => code::INVALID_SCHEMA,
            _ => code::UNUSABLE_SCHEMA,
        };
        Self::new(error_code, error.message)
    }
}

impl IntoResponse for ApiError {
    fn into_response(self) -> Response {
        let retry = self.is_temporary().then(|| [(RETRY_AFTER, self.retry_seconds.unwrap_or(1))]);
        (self.status(), retry, axum::Json(self)).into_response()
    }
}

/// Gives the errors of the router, such as that of an invalid query, the form of all others.
pub(crate) async fn as_json(request: Request, next: Next) -> Response {
    let response = next.run(request).await;
    let is_plain = response
        .headers()
        .get(CONTENT_TYPE)
        .is_some_and(|value| value.as_bytes().starts_with(b"text/plain"));
    if !is_plain || !response.status().is_client_error() {
        return response;
    }

    let status = response.status();
    let text = to_bytes(response.into_body(), PLAIN_BYTES_MAX).await.unwrap_or_default();
    ApiError::of_status(status, String::from_utf8_lossy(&text)).into_response()
}
