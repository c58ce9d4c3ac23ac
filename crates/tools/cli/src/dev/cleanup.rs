//! Cleanup process: ends the processes of a temporary cluster and deletes its data when `chronik dev` ends, also by
//! `kill -9`.
//!
//! It leads a process group, to which all other children of `chronik dev` belong, and it reads two pipes to their end:
//!
//! | its descriptor | the other end is open in | content |
//! |---|---|---|
//! | standard input | `chronik dev` | the directory to delete, if any |
//! | standard output | the members of the group, as their standard input | none |

use std::{
    ffi::OsStr,
    io::{self, PipeReader, PipeWriter, Read as _, Write as _},
    os::{fd::AsFd as _, unix::ffi::OsStrExt as _},
    path::Path,
    process::Stdio,
};

use chronik_env::{Env, arguments, program};
use rustix::process::{Signal, getpid, kill_process_group};
use tokio::{
    process::{Child, Command},
    signal::unix::{SignalKind, signal},
};

/// The name in the list of processes.
const NAME: &str = "chronik-dev-cleanup";
/// Ends a node at once, because it has no handler for it. SIGKILL would end the cleanup process, too.
const END: Signal = Signal::USR1;

/// The running cleanup process.
pub(super) struct Cleanup {
    process: Child,
    group: i32,
    of_parent: PipeWriter,
    of_members: PipeWriter,
}

impl Cleanup {
    /// Starts the process. It deletes `directory` at the end.
    pub fn start(directory: Option<&Path>) -> io::Result<Self> {
        let (parent, mut of_parent) = io::pipe()?;
        let (members, of_members) = io::pipe()?;
        // Before the start, so that the process never reads a part of the path.
        of_parent.write_all(directory.unwrap_or(Path::new("")).as_os_str().as_bytes())?;

        let mut command = Command::new(program()?);
        command.arg0(NAME).arg("dev").process_group(0);
        let process = command.stdin(parent).stdout(members).stderr(Stdio::null()).spawn()?;
        let group = process.id().ok_or(io::ErrorKind::NotFound)?.cast_signed();
        Ok(Self { process, group, of_parent, of_members })
    }

    /// A command for this program, whose process ends with its [`Child`], and with this process.
    pub fn command(&self) -> io::Result<Command> {
        let mut command = Command::new(program()?);
        command.process_group(self.group).stdin(self.of_members.try_clone()?).kill_on_drop(true);
        Ok(command)
    }

    /// Starts the cleanup and waits for it.
    pub async fn finish(mut self) {
        drop((self.of_parent, self.of_members));
        let _ = self.process.wait().await;
    }
}

/// Whether this is the cleanup process.
pub(super) fn is_this_process() -> bool {
    arguments().first().is_some_and(|name| name == NAME)
}

/// The work of the cleanup process.
pub(super) fn run(env: &Env) -> io::Result<()> {
    // The handlers stay installed. `pkill chronik` must not prevent the cleanup.
    for ignored in [END, Signal::TERM, Signal::INT, Signal::HUP] {
        drop(signal(SignalKind::from_raw(ignored.as_raw()))?);
    }

    // The input ends when `chronik dev` closes its pipe or is killed.
    let mut directory = Vec::new();
    io::stdin().read_to_end(&mut directory)?;
    kill_process_group(getpid(), END)?;
    // A paused node receives the signal only when it continues.
    kill_process_group(getpid(), Signal::CONT)?;

    // This pipe ends when the last member has exited, so no node uses the directory afterwards.
    let mut members = PipeReader::from(io::stdout().as_fd().try_clone_to_owned()?);
    io::copy(&mut members, &mut io::sink())?;

    // `chronik dev` names only its own temporary directory, never the one of `--keep`.
    match directory.is_empty() {
        true => Ok(()),
        false => env.disk.remove_dir_all(Path::new(OsStr::from_bytes(&directory))),
    }
}
