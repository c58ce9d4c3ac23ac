//! Stage of `ci` or `soak`: a command with a time limit, in a process group of its own.

use std::fs::File;
use std::io;
use std::path::Path;
use std::process::{Command, Stdio};
use std::time::{Duration, Instant};

/// Prefix that runs a command in a new network namespace, which has only the loopback interface.
/// Without a second address, glibc resolves no IPv4 address for librdkafka (`AI_ADDRCONFIG`).
const ISOLATE: [&str; 6] = [
    "unshare",
    "--net",
    "sh",
    "-c",
    "ip link set lo up && ip address add 127.0.0.2/8 dev lo && exec \"$@\"",
    "sh",
];

/// A check, a build or a suite.
#[derive(Clone, Copy)]
pub struct Stage<'a> {
    pub name: &'static str,
    /// The program and its arguments, separated by spaces.
    pub command: &'a str,
    /// Arguments of `tests/install`.
    pub tools: &'static [&'static str],
    limit: Duration,
    is_isolated: bool,
    is_background: bool,
}

/// The way in which a stage ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Verdict {
    Passed,
    Failed,
    TimedOut,
}

impl Verdict {
    pub fn text(self) -> &'static str {
        match self {
            Self::Passed => "passed",
            Self::Failed => "FAILED",
            Self::TimedOut => "FAILED at its time limit",
        }
    }
}

impl<'a> Stage<'a> {
    pub const fn new(name: &'static str, limit_minutes: u64, command: &'a str) -> Self {
        let limit = Duration::from_mins(limit_minutes);
        Self { name, command, tools: &[], limit, is_isolated: false, is_background: false }
    }

    pub const fn needs(self, tools: &'static [&'static str]) -> Self {
        Self { tools, ..self }
    }

    /// Uses a network namespace if that is permitted, so that the ports of stages cannot conflict.
    pub const fn isolated(self) -> Self {
        Self { is_isolated: true, ..self }
    }

    /// Uses only cores that no other stage uses: for work without short deadlines.
    pub const fn background(self) -> Self {
        Self { is_background: true, ..self }
    }

    /// Runs the command in `root`. The output goes to `log`, or to that of this process.
    pub fn run(
        &self,
        root: &Path,
        log: Option<File>,
        variables: &[(&str, &str)],
    ) -> io::Result<Verdict> {
        // `timeout` creates the process group. Ctrl-C does not reach that group, so `setpriv` ends it
        // together with this process. SIGTERM comes first, because suites then stop their servers.
        let mut command = Command::new("setpriv");
        command.args(["--pdeathsig", "TERM", "timeout", "--kill-after", "60"]);
        command.arg(self.limit.as_secs_f64().to_string());
        if self.is_background {
            command.args(["nice", "-n", "19"]);
        }
        if self.is_isolated && can_isolate() {
            command.args(ISOLATE);
        }
        command.args(self.command.split_whitespace()).current_dir(root).stdin(Stdio::null());
        command.env("CARGO_TERM_COLOR", "never").env("CARGO_INCREMENTAL", "0");
        command.envs(variables.iter().map(|(variable, path)| (variable, root.join(path))));
        if let Some(log) = log {
            command.stderr(log.try_clone()?).stdout(log);
        }
        let begin = Instant::now();
        let mut leader = command.spawn()?;
        if leader.wait()?.success() {
            return Ok(Verdict::Passed);
        }
        if begin.elapsed() < self.limit {
            return Ok(Verdict::Failed);
        }
        // `timeout` waits only for its own child.
        Command::new("sh").args(["-c", &format!("kill -KILL -{}", leader.id())]).output()?;
        Ok(Verdict::TimedOut)
    }
}

fn can_isolate() -> bool {
    let [program, arguments @ ..] = ISOLATE;
    Command::new(program).args(arguments).arg("true").output().is_ok_and(|run| run.status.success())
}

#[cfg(test)]
mod tests {
    use std::os::fd::OwnedFd;

    use super::*;

    #[test]
    fn the_time_limit_ends_a_child_process_that_ignores_sigterm() {
        let script = std::env::temp_dir().join(format!("chronik-stage-{}", std::process::id()));
        std::fs::write(&script, "(trap '' TERM; sleep 30; echo survived) & rm \"$0\"; wait")
            .unwrap();
        let command = format!("sh {}", script.display());
        let stage = Stage { limit: Duration::from_secs(2), ..Stage::new("hangs", 0, &command) };
        let (output, log) = io::pipe().unwrap();
        let verdict = stage.run(Path::new("."), Some(OwnedFd::from(log).into()), &[]);
        assert_eq!(verdict.unwrap(), Verdict::TimedOut);
        assert_eq!(io::read_to_string(output).unwrap(), "");
    }
}
