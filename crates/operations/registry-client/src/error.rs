//! Errors of registries.

use std::fmt;

use chronik_admin::{
    explanation::{Cause, Explanation},
    failure::{Failure, FailureKind},
    text::plain,
};
use chronik_registry::code;

/// The next step if no registry responds.
pub const HELP_TO_SELECT: &str =
    "Name the registry with `--registry URL`, or with schema.registry.url in the profile.";
/// Limit of the text of a response that is not an error of a registry.
const EXCERPT_CHARS_MAX: usize = 200;

/// The result of a request to a registry.
pub type Result<T, E = Error> = std::result::Result<T, E>;

/// A request has failed, or a schema cannot be used.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Error {
    /// The kind of the error.
    pub cause: Cause,
    /// The HTTP status of the response, if there is one.
    pub status: Option<u16>,
    /// The `error_code`, if a registry has sent one.
    pub code: Option<u32>,
    /// What failed and why.
    pub message: String,
    /// Whether a registry with an `https` URL has not responded, which a certificate can cause.
    pub may_be_tls: bool,
}

impl Error {
    /// An error that no registry has sent.
    #[must_use]
    pub fn new(cause: Cause, message: impl Into<String>) -> Self {
        Self { cause, status: None, code: None, message: message.into(), may_be_tls: false }
    }

    /// The error in a response of the registry `name`.
    pub(super) fn from_response(name: &str, status: u16, body: &[u8]) -> Self {
        let sent = serde_json::from_slice::<chronik_registry::Error>(body).ok();
        let cause = match status {
            401 => Cause::WrongLogin,
            403 => Cause::NotAuthorized,
            429 | 502..=504 => Cause::Unreachable,
            // Registries write their errors as JSON. Other programs also use their port.
            400 | 404 | 405 if sent.is_none() => return Self::not_a_registry(name, status, body),
            404 => Cause::NotFound,
            _ if sent.as_ref().is_some_and(|sent| sent.code == code::UNKNOWN_LEADER) => {
                Cause::Unreachable
            }
            _ => Cause::Other,
        };
        let code = sent.as_ref().map(|sent| sent.code);
        let message = sent.map(|sent| sent.message).filter(|message| !message.is_empty());
        let other = || format!("{name} responds with {}", describe(status, body));
        Self { status: Some(status), code, ..Self::new(cause, message.unwrap_or_else(other)) }
    }

    pub(super) fn not_a_registry(name: &str, status: u16, body: &[u8]) -> Self {
        let response = describe(status, body);
        let message = format!("{name} does not respond like a schema registry: {response}");
        Self { status: Some(status), ..Self::new(Cause::Unreachable, message) }
    }

    /// Names the object of the request in front of the message.
    #[must_use]
    pub fn about(self, object: impl fmt::Display) -> Self {
        Self { message: format!("{object}: {}", self.message), ..self }
    }

    /// Whether all requests to the registry fail, whatever they ask for.
    #[must_use]
    pub fn is_outage(&self) -> bool {
        matches!(self.cause, Cause::Unreachable | Cause::WrongLogin)
    }

    /// Whether the registry lacks the route or the object. Not all have contexts and modes.
    #[must_use]
    pub fn is_unsupported(&self) -> bool {
        matches!(self.status, Some(400 | 404 | 405 | 422 | 501))
    }

    /// Whether the registry has rejected a schema as incompatible. Older registries send only the status as code.
    #[must_use]
    pub fn is_incompatible(&self) -> bool {
        matches!(self.code, Some(409 | code::INCOMPATIBLE))
    }
}

fn describe(status: u16, body: &[u8]) -> String {
    let start = body.get(..4 * EXCERPT_CHARS_MAX).unwrap_or(body);
    let words = String::from_utf8_lossy(start).split_whitespace().collect::<Vec<_>>().join(" ");
    let text: String = words.chars().take(EXCERPT_CHARS_MAX).collect();
    format!("HTTP status {status} {text}").trim_end().to_owned()
}

impl fmt::Display for Error {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.message)
    }
}

impl std::error::Error for Error {}

impl From<Error> for Explanation {
    fn from(error: Error) -> Self {
        Self { cause: error.cause, message: error.message, help: None }
    }
}

impl From<Error> for Failure {
    fn from(error: Error) -> Self {
        let kind = match error.cause {
            Cause::Other if error.is_incompatible() => FailureKind::ConditionNotMet,
            cause => cause.into(),
        };
        let help = match error.cause {
            // A registry has sent the error, so its address is right.
            Cause::Unreachable if error.code.is_some() => None,
            Cause::Unreachable if error.may_be_tls => Some(
                "Check schema.registry.url. schema.registry.ssl.truststore.location names the \
                 certificates to trust.",
            ),
            Cause::Unreachable => Some(HELP_TO_SELECT),
            Cause::WrongLogin => Some(
                "Set schema.registry.url and basic.auth.user.info=USER:PASSWORD, with -X or \
                 in the profile.",
            ),
            Cause::NotAuthorized | Cause::NotFound | Cause::Other => None,
        };
        Self { kind, message: plain(&error.message), help: help.map(str::to_owned) }
    }
}

impl From<chronik_schema::Error> for Error {
    fn from(error: chronik_schema::Error) -> Self {
        Self::new(Cause::Other, error.to_string())
    }
}
