//! Stage of `ci` or `soak`: a command with a time limit and its requirements.

use std::process::Command;
use std::time::Duration;

/// Prefix that runs a command in a new network namespace, which has only the loopback interface.
/// Without a second address, glibc resolves no IPv4 address for librdkafka (`AI_ADDRCONFIG`).
///
/// The mounts are private, too. Otherwise the containers of one suite would inherit the loop
/// filesystems of another, and keep them mounted across a simulated power failure.
const ISOLATE: [&str; 7] = [
    "unshare",
    "--net",
    "--mount",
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
    pub limit: Duration,
    pub build: Option<Build>,
    pub needs_root: bool,
    is_isolated: bool,
    is_background: bool,
}

/// The build that must precede a stage.
#[derive(Clone, Copy)]
pub enum Build {
    Debug,
    Release,
    /// The debug build in `ci`, and the release build in `soak`.
    OfMode,
}

impl<'a> Stage<'a> {
    pub const fn new(name: &'static str, limit_minutes: u64, command: &'a str) -> Self {
        Self {
            name,
            command,
            tools: &[],
            limit: Duration::from_mins(limit_minutes),
            build: None,
            needs_root: false,
            is_isolated: false,
            is_background: false,
        }
    }

    pub const fn needs(self, tools: &'static [&'static str]) -> Self {
        Self { tools, ..self }
    }

    pub const fn after(self, build: Build) -> Self {
        Self { build: Some(build), ..self }
    }

    /// Marks a command that creates namespaces or mounts filesystems itself.
    pub const fn privileged(self) -> Self {
        Self { needs_root: true, ..self }
    }

    /// Uses a network namespace if that is permitted, so that the ports of stages cannot conflict.
    pub const fn isolated(self) -> Self {
        Self { is_isolated: true, ..self }
    }

    /// Uses only cores that no other stage uses: for work without short deadlines.
    pub const fn background(self) -> Self {
        Self { is_background: true, ..self }
    }

    /// The command, behind the programs that set its priority and its namespaces.
    pub fn command_line(&self) -> Vec<&str> {
        let mut words = Vec::new();
        // With the kernel's autogroups, `nice` counts only within a session, so all stages share one.
        if self.is_background {
            words.extend(["nice", "-n", "19"]);
        }
        if self.is_isolated && can_isolate() {
            words.extend(ISOLATE);
        }
        words.extend(self.command.split_whitespace());
        words
    }
}

/// Whether this process may create namespaces. Root may not in an unprivileged container.
pub fn is_privileged() -> bool {
    succeeds(Command::new("unshare").args(["--net", "--mount", "true"]))
}

/// Whether isolation works. It also needs `ip`, which a new machine has only after the stage `install`.
pub fn can_isolate() -> bool {
    let [program, arguments @ ..] = ISOLATE;
    succeeds(Command::new(program).args(arguments).arg("true"))
}

fn succeeds(command: &mut Command) -> bool {
    command.output().is_ok_and(|run| run.status.success())
}
