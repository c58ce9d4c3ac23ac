//! Errors of commands: what failed, why, and which command or setting helps.

use std::{fmt, io};

use chronik_admin::{
    explanation::Explanation,
    extent::OutOfRange,
    failure::{self as operation, FailureKind},
    lookup::Lookup,
};
use chronik_client::Error;

use crate::{exit::Exit, units};

/// The reason why a command ends early.
#[derive(Clone, Debug)]
pub struct Failure {
    /// The exit code.
    pub exit: Exit,
    /// What failed and why; empty if there is nothing to report.
    pub message: String,
    /// The next step.
    pub help: Option<String>,
}

pub(crate) type Result<T, E = Failure> = std::result::Result<T, E>;

impl Failure {
    pub(crate) fn new(exit: Exit, message: impl Into<String>) -> Self {
        Self { exit, message: message.into(), help: None }
    }

    /// A failure without a more specific exit code.
    #[must_use]
    pub fn other(message: impl Into<String>) -> Self {
        Self::new(Exit::Failed, message)
    }

    /// An invalid argument.
    pub(crate) fn usage(message: impl Into<String>) -> Self {
        Self::new(Exit::Usage, message)
    }

    /// The result of a command for `total` objects, of which some have failed.
    ///
    /// # Errors
    /// The only failure, or all of them.
    pub(crate) fn summary(failures: Vec<Self>, total: usize) -> Result<()> {
        let failures = failures.into_iter().map(Self::into_general).collect();
        Ok(operation::Failure::summary(failures, total)?)
    }

    /// The end of a command whose output lacks the figures or records of a number of partitions, or groups.
    ///
    /// # Errors
    /// If it lacks any.
    pub(crate) fn if_incomplete(partitions: usize, lacks_groups: bool) -> Result<()> {
        let partitions = (partitions > 0).then(|| units::plural(partitions, "partition"));
        let groups = lacks_groups.then(|| "a coordinator of groups".to_owned());
        let parts: Vec<_> = groups.into_iter().chain(partitions).collect();
        if parts.is_empty() {
            return Ok(());
        }
        let message =
            format!("the result is incomplete, because {} did not respond", parts.join(" and "));
        Err(Self::new(Exit::Partial, message).help("`chronik cluster health` shows the cause."))
    }

    /// The failure of a command that has changed something before, if `has_changes`.
    pub(crate) fn after_changes(self, has_changes: bool) -> Self {
        if has_changes && self.exit != Exit::Done {
            Self { exit: Exit::Partial, ..self }
        } else {
            self
        }
    }

    /// The result of a lookup that has failed in this way.
    pub fn into_lookup<T>(self) -> Lookup<T> {
        let cause = self.message.trim_end_matches('.').to_owned();
        match self.exit {
            Exit::NotAuthorized => Lookup::NotPermitted(cause),
            _ => Lookup::Unavailable(cause),
        }
    }

    /// Adds the next step.
    pub(crate) fn help(mut self, help: impl Into<String>) -> Self {
        self.help = Some(help.into());
        self
    }

    fn into_general(self) -> operation::Failure<Exit> {
        operation::Failure { kind: self.exit, message: self.message, help: self.help }
    }
}

impl fmt::Display for Failure {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.clone().into_general().fmt(f)
    }
}

/// Errors of standard output. A closed pipe, as with `head`, ends the command successfully.
impl From<io::Error> for Failure {
    fn from(error: io::Error) -> Self {
        match error.kind() {
            io::ErrorKind::BrokenPipe => Self::new(Exit::Done, ""),
            _ => Self::other(format!("standard output: {error}")),
        }
    }
}

impl From<OutOfRange> for Failure {
    fn from(refusal: OutOfRange) -> Self {
        Self::usage(refusal.message).help(refusal.help)
    }
}

impl From<FailureKind> for Exit {
    fn from(kind: FailureKind) -> Self {
        match kind {
            FailureKind::Invalid => Self::Configuration,
            FailureKind::Unreachable => Self::Unreachable,
            FailureKind::NotAuthorized => Self::NotAuthorized,
            FailureKind::NotFound => Self::NotFound,
            FailureKind::ConditionNotMet => Self::ConditionNotMet,
            FailureKind::Partial => Self::Partial,
            FailureKind::Other => Self::Failed,
        }
    }
}

impl<Kind: Into<Exit>> From<operation::Failure<Kind>> for Failure {
    fn from(failure: operation::Failure<Kind>) -> Self {
        Self { exit: failure.kind.into(), message: failure.message, help: failure.help }
    }
}

impl From<Error> for Failure {
    fn from(error: Error) -> Self {
        operation::Failure::<FailureKind>::from(error).into()
    }
}

impl From<Explanation> for Failure {
    fn from(Explanation { cause, message, help }: Explanation) -> Self {
        Self { exit: FailureKind::from(cause).into(), message, help }
    }
}

impl From<chronik_registry_client::Error> for Failure {
    fn from(error: chronik_registry_client::Error) -> Self {
        operation::Failure::<FailureKind>::from(error).into()
    }
}

impl From<chronik_connect::Error> for Failure {
    fn from(error: chronik_connect::Error) -> Self {
        operation::Failure::<FailureKind>::from(error).into()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_closed_pipe_is_a_success() {
        let failure = Failure::from(io::Error::from(io::ErrorKind::BrokenPipe));
        assert_eq!((failure.exit, failure.message.as_str()), (Exit::Done, ""));
    }
}
