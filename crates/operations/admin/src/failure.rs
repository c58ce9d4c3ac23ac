//! Failures of operations that consist of several steps: what failed, why, and which command or setting helps.

use std::fmt;

use chronik_client::Error;

use crate::explanation::{Cause, Explanation, explain};

/// The number of failed objects that a summary names.
const LINES_MAX: usize = 50;

/// The result of an operation.
pub type Result<T, E = Failure> = std::result::Result<T, E>;

/// The reason why an operation has not reached its result. A tool with further kinds has its own `Kind`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Failure<Kind = FailureKind> {
    /// What a caller can tell apart without the text.
    pub kind: Kind,
    /// What failed and why.
    pub message: String,
    /// The next step. Commands are in backticks.
    pub help: Option<String>,
}

/// The kind of a failure.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum FailureKind {
    /// A setting or a file is invalid.
    Invalid,
    /// A broker, a registry or a Connect cluster does not respond.
    Unreachable,
    /// The login has failed, or the user lacks a right.
    NotAuthorized,
    /// An object does not exist.
    NotFound,
    /// The state of the cluster does not permit the operation, or is not the one that was asked for.
    ConditionNotMet,
    /// A part of the operation has taken effect.
    Partial,
    /// Any other failure.
    Other,
}

impl Failure {
    /// A failure without a next step.
    #[must_use]
    pub fn new(kind: FailureKind, message: impl Into<String>) -> Self {
        Self { kind, message: message.into(), help: None }
    }

    /// A failure without a more specific kind.
    #[must_use]
    pub fn other(message: impl Into<String>) -> Self {
        Self::new(FailureKind::Other, message)
    }

    /// An invalid setting or file.
    #[must_use]
    pub fn invalid(message: impl Into<String>) -> Self {
        Self::new(FailureKind::Invalid, message)
    }

    /// Adds the next step.
    #[must_use]
    pub fn help(self, help: impl Into<String>) -> Self {
        Self { help: Some(help.into()), ..self }
    }

    /// The failure of an operation that has changed something before, if `has_changes`.
    #[must_use]
    pub fn after_changes(self, has_changes: bool) -> Self {
        if has_changes { Self { kind: FailureKind::Partial, ..self } } else { self }
    }
}

impl<Kind: Copy + PartialEq + From<FailureKind>> Failure<Kind> {
    /// The result of an operation on `total` objects, of which some have failed.
    ///
    /// # Errors
    /// The only failure, or all of them.
    pub fn summary(mut failures: Vec<Self>, total: usize) -> Result<(), Self> {
        if failures.len() == 1 && total == 1 {
            return failures.pop().map_or(Ok(()), Err);
        }
        let Some(first) = failures.first() else { return Ok(()) };
        let failed = failures.len();

        let kind = if failed < total {
            FailureKind::Partial.into()
        } else if failures.iter().all(|failure| failure.kind == first.kind) {
            first.kind
        } else {
            FailureKind::Other.into()
        };

        let mut lines = Vec::from_iter(failures.iter().map(|failure| failure.message.as_str()));
        if failed > LINES_MAX {
            lines.splice(LINES_MAX.., ["…"]);
        }
        let message = format!("{failed} of {total} failed\n  {}", lines.join("\n  "));
        Err(Self { kind, message, help: first.help.clone() })
    }
}

impl<Kind> fmt::Display for Failure<Kind> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.message)?;
        self.help.iter().try_for_each(|help| write!(f, "\n  {}", help.replace('\n', "\n  ")))
    }
}

impl From<Cause> for FailureKind {
    fn from(cause: Cause) -> Self {
        match cause {
            Cause::Unreachable => Self::Unreachable,
            Cause::WrongLogin | Cause::NotAuthorized => Self::NotAuthorized,
            Cause::NotFound => Self::NotFound,
            Cause::Other => Self::Other,
        }
    }
}

impl From<Error> for Failure {
    fn from(error: Error) -> Self {
        let is_partial = matches!(error, Error::EndedEarly { .. });
        let Explanation { cause, message, help } = explain(error);
        let kind = if is_partial { FailureKind::Partial } else { cause.into() };
        Self { kind, message, help }
    }
}
