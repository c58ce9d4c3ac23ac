//! Responses and errors of the REST API.

use std::fmt::Display;

use serde::{Deserialize, Serialize};

use crate::api::Reference;

/// The values of `error_code`. The first three digits are the HTTP status.
pub mod code {
    /// The request cannot be parsed.
    pub const BAD_REQUEST: u32 = 400;
    /// A login is missing or wrong.
    pub const UNAUTHENTICATED: u32 = 40101;
    /// A right is missing.
    pub const DENIED: u32 = 40301;
    /// There is no such route.
    pub const UNKNOWN_ROUTE: u32 = 404;
    /// There is no such subject.
    pub const SUBJECT_NOT_FOUND: u32 = 40401;
    /// The subject has no such version.
    pub const VERSION_NOT_FOUND: u32 = 40402;
    /// There is no such schema.
    pub const SCHEMA_NOT_FOUND: u32 = 40403;
    /// The subject is already soft-deleted.
    pub const SUBJECT_SOFT_DELETED: u32 = 40404;
    /// The subject is not yet soft-deleted.
    pub const SUBJECT_NOT_SOFT_DELETED: u32 = 40405;
    /// The version is already soft-deleted.
    pub const VERSION_SOFT_DELETED: u32 = 40406;
    /// The version is not yet soft-deleted.
    pub const VERSION_NOT_SOFT_DELETED: u32 = 40407;
    /// The subject has no configuration of its own.
    pub const CONFIG_NOT_FOUND: u32 = 40408;
    /// The subject has no mode of its own.
    pub const MODE_NOT_FOUND: u32 = 40409;
    /// The route does not have this method.
    pub const METHOD_NOT_ALLOWED: u32 = 405;
    /// The schema is incompatible with an earlier version.
    pub const INCOMPATIBLE: u32 = 40901;
    /// The schema is invalid.
    pub const INVALID_SCHEMA: u32 = 42201;
    /// The version is neither a positive number nor `latest`.
    pub const INVALID_VERSION: u32 = 42202;
    /// There is no such compatibility level.
    pub const INVALID_LEVEL: u32 = 42203;
    /// There is no such mode.
    pub const INVALID_MODE: u32 = 42204;
    /// The mode or the state of the registry does not permit the change.
    pub const NOT_PERMITTED: u32 = 42205;
    /// Another schema references the version.
    pub const REFERENCED: u32 = 42206;
    /// The name of the subject is invalid.
    pub const INVALID_SUBJECT: u32 = 42208;
    /// The request or its records are too large.
    pub const TOO_LARGE: u32 = 42209;
    /// The rules are invalid.
    pub const INVALID_RULES: u32 = 42210;
    /// The context still has subjects.
    pub const CONTEXT_NOT_EMPTY: u32 = 42211;
    /// The records cannot be written.
    pub const STORE_FAILED: u32 = 50001;
    /// The write has not finished in time. It can still take effect.
    pub const TIMEOUT: u32 = 50002;
    /// The leader of the topic does not respond, so the image can be outdated.
    pub const UNKNOWN_LEADER: u32 = 50004;
    /// The node cannot verify a token now.
    pub const UNAVAILABLE: u32 = 503;
}

/// A failed request, and the body of its response.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, thiserror::Error)]
#[error("{message}")]
pub struct Error {
    /// One of [`code`].
    #[serde(rename = "error_code")]
    pub code: u32,
    /// The cause and the remedy.
    #[serde(default)]
    pub message: String,
}

impl Error {
    /// An error with one of the codes in [`code`].
    #[must_use]
    pub fn new(code: u32, message: impl Into<String>) -> Self {
        Self { code, message: message.into() }
    }

    /// The HTTP status.
    #[must_use]
    pub fn status(&self) -> u16 {
        u16::try_from(if self.code < 1000 { self.code } else { self.code / 100 }).unwrap_or(500)
    }

    pub(crate) fn subject_not_found(subject: &str) -> Self {
        Self::new(code::SUBJECT_NOT_FOUND, format!("Subject '{subject}' not found."))
    }

    pub(crate) fn schema_not_found(id: impl Display) -> Self {
        Self::new(code::SCHEMA_NOT_FOUND, format!("Schema {id} not found"))
    }

    pub(crate) fn invalid_schema(cause: impl Display) -> Self {
        Self::new(code::INVALID_SCHEMA, format!("Invalid schema: {cause}"))
    }

    pub(crate) fn missing_reference(subject: &str, reference: &Reference) -> Self {
        let Reference { name, version, .. } = reference;
        Self::invalid_schema(format!(
            "the reference '{name}' needs version {version} of the subject '{subject}', which does \
             not exist or is deleted"
        ))
    }
}

/// An HTTP response. Its content type is [`crate::api::CONTENT_TYPE`].
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Response {
    /// The HTTP status.
    pub status: u16,
    /// JSON, or the text of a schema. It is empty with the status 204.
    pub body: String,
}

impl Response {
    /// A success with this body.
    pub(crate) fn json(body: &impl Serialize) -> Self {
        Self { status: 200, body: to_json(body) }
    }
}

impl From<Error> for Response {
    fn from(error: Error) -> Self {
        Self { status: error.status(), ..Self::json(&error) }
    }
}

/// The types of this crate have only strings as keys, so serializing them cannot fail.
pub(crate) fn to_json(value: &impl Serialize) -> String {
    serde_json::to_string(value).unwrap_or_default()
}
