//! Errors of commands: what failed, why, and which command or setting helps.

use std::{fmt, io};

use chronik_admin::{
    explanation::{Cause, Explanation, explain},
    extent::OutOfRange,
    lookup::Lookup,
};
use chronik_client::Error;

use crate::{exit::Exit, units};

/// The number of failed objects that an error names.
const LINES_MAX: usize = 50;

/// The reason why a command ends early.
#[derive(Debug)]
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
    pub(crate) fn summary(mut failures: Vec<Self>, total: usize) -> Result<()> {
        if failures.len() == 1 && total == 1 {
            return failures.pop().map_or(Ok(()), Err);
        }
        let Some(first) = failures.first() else { return Ok(()) };
        let same = failures.iter().all(|failure| failure.exit == first.exit);
        let exit = match failures.len() < total {
            true => Exit::Partial,
            false if same => first.exit,
            false => Exit::Failed,
        };
        let help = first.help.clone();
        let mut lines: Vec<&str> =
            failures.iter().map(|failure| failure.message.as_str()).collect();
        let failed = failures.len();
        if failed > LINES_MAX {
            lines.splice(LINES_MAX.., ["…"]);
        }
        let message = format!("{failed} of {total} failed\n  {}", lines.join("\n  "));
        Err(Self { exit, message, help })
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
}

impl fmt::Display for Failure {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.message)?;
        self.help.iter().try_for_each(|help| write!(f, "\n  {}", help.replace('\n', "\n  ")))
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

impl From<Error> for Failure {
    fn from(error: Error) -> Self {
        let is_partial = matches!(error, Error::EndedEarly { .. });
        let failure = Self::from(explain(error));
        if is_partial { Self { exit: Exit::Partial, ..failure } } else { failure }
    }
}

impl From<Explanation> for Failure {
    fn from(Explanation { cause, message, help }: Explanation) -> Self {
        let exit = match cause {
            Cause::Unreachable => Exit::Unreachable,
            Cause::WrongLogin | Cause::NotAuthorized => Exit::NotAuthorized,
            Cause::NotFound => Exit::NotFound,
            Cause::Other => Exit::Failed,
        };
        Self { exit, message, help }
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
