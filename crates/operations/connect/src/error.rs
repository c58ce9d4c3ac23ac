//! Errors of Connect clusters.

use std::{collections::BTreeMap, fmt};

use chronik_admin::{
    explanation::{Cause, Explanation},
    failure::{Failure, FailureKind},
    text::plain,
};
use serde::Deserialize;

use super::secrets::Secrets;

/// Limit of a worker's text in a sentence. For an unknown class, Connect lists all of its plugins.
const EXCERPT_CHARS_MAX: usize = 500;

/// The result of a request to a Connect cluster.
pub type Result<T, E = Error> = std::result::Result<T, E>;

/// A request has failed, or a configuration is invalid.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Error {
    /// The kind of the error.
    pub cause: Cause,
    /// The HTTP status of the response, if there is one.
    pub status: Option<u16>,
    /// What failed and why.
    pub message: String,
    /// The next step. Commands are in backticks.
    pub help: Option<String>,
    /// What Connect's validation says about each invalid key. The message contains it too.
    pub invalid_keys: BTreeMap<String, String>,
}

#[derive(Deserialize)]
struct Refusal {
    message: String,
}

impl Error {
    pub(super) fn new(cause: Cause, message: impl Into<String>) -> Self {
        Self {
            cause,
            status: None,
            message: message.into(),
            help: None,
            invalid_keys: BTreeMap::new(),
        }
    }

    pub(super) fn invalid(message: impl Into<String>) -> Self {
        Self::new(Cause::Other, message)
    }

    pub(super) fn help(self, help: impl Into<String>) -> Self {
        Self { help: Some(help.into()), ..self }
    }

    /// The error in a response of the cluster `name`.
    pub(super) fn of_response(name: &str, status: u16, body: &[u8], secrets: &Secrets) -> Self {
        let refusal = serde_json::from_slice::<Refusal>(body).ok();
        let (cause, help) = match status {
            401 => (
                Cause::WrongLogin,
                Some(format!("Set connect.cluster.{name}.basic.auth.user.info=USER:PASSWORD.")),
            ),
            403 => (Cause::NotAuthorized, None),
            404 if refusal.is_some() => (Cause::NotFound, None),
            404 => return Self::not_connect(name, status),
            409 => (
                Cause::Unreachable,
                Some("Try again when the workers have finished their rebalance.".to_owned()),
            ),
            429 | 502..=504 => (Cause::Unreachable, None),
            _ => (Cause::Other, None),
        };

        // The page of a proxy or of another program can contain anything, so only Connect's own message is shown.
        let reason = refusal.map_or_else(
            || format!("HTTP status {status}"),
            |refusal| excerpt(&secrets.mask_text(&refusal.message)),
        );
        Self {
            status: Some(status),
            help,
            ..Self::new(cause, format!("Connect cluster {name}: {reason}"))
        }
    }

    pub(super) fn not_connect(name: &str, status: u16) -> Self {
        let text = format!(
            "Connect cluster {name} does not respond like Kafka Connect (HTTP status {status})"
        );
        Self::new(Cause::Unreachable, text)
            .help("Check its URL. Workers usually have the port 8083.")
    }

    /// Whether a change can have had its effect nevertheless.
    #[must_use]
    pub fn is_uncertain(&self) -> bool {
        match self.status {
            Some(status) => status >= 500,
            None => self.cause == Cause::Unreachable,
        }
    }
}

/// The start of a masked text, as one line.
pub(super) fn excerpt(text: &str) -> String {
    let words = text
        .split(|letter: char| letter.is_whitespace() || letter.is_control())
        .filter(|word| !word.is_empty());
    let line = Vec::from_iter(words).join(" ");
    match line.char_indices().nth(EXCERPT_CHARS_MAX).and_then(|(end, _)| line.get(..end)) {
        Some(start) => format!("{start} …"),
        None => line,
    }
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
            Cause::Other if !error.invalid_keys.is_empty() => FailureKind::Invalid,
            cause => cause.into(),
        };
        Self { kind, message: plain(&error.message), help: error.help }
    }
}

impl From<chronik_client::Error> for Error {
    fn from(error: chronik_client::Error) -> Self {
        let explanation = chronik_admin::explanation::explain(error);
        Self { help: explanation.help, ..Self::new(explanation.cause, explanation.message) }
    }
}
