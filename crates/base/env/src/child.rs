//! Child processes of this program, for work that can crash, loop forever or exhaust the memory.
//!
//! **Invariants**
//! - On Linux, a child runs the same code as its parent, even after the program file was replaced or deleted.
//! - It receives no environment variables of the parent, which can be secrets.
//! - It ends when its [`Child`] is dropped, and when the parent ends in any way.

use std::io;
use std::os::fd::{AsFd as _, OwnedFd};
use std::os::unix::net::UnixStream;
use std::os::unix::process::CommandExt as _;
use std::process::{Command, Stdio};
use std::time::Duration;

use rustix::process::{Resource, setpriority_process};

use crate::platform::{self, lower_limit};

/// Other threads get ten times the share of a busy core.
const NICE: i32 = 10;
/// mimalloc would reserve 1 GiB at the start, and the child could use all of it despite its limit.
const ALLOCATOR_SETTING: (&str, &str) = ("MIMALLOC_ARENA_RESERVE", "0");

/// A kind of child process.
#[derive(Clone, Copy, Debug)]
pub struct ChildKind {
    /// The name in the list of processes.
    pub name: &'static str,
    /// A child aborts if it needs more memory.
    pub memory_bytes: u64,
    /// A child is killed after this processor time.
    pub cpu_time: Duration,
}

/// A running child.
#[derive(Debug)]
pub struct Child(Option<std::process::Child>);

impl ChildKind {
    /// Starts a child. Returns it with the connection to it. The `main` function of the program must check
    /// [`Self::is_this_process`].
    ///
    /// # Errors
    /// The error of the operating system.
    pub async fn spawn(self) -> io::Result<(Child, tokio::net::UnixStream)> {
        let (own, other) = UnixStream::pair()?;
        own.set_nonblocking(true)?;

        let mut command = Command::new(platform::current().own_program()?);
        command.arg0(self.name).env_clear().envs([ALLOCATOR_SETTING]);
        if platform::is_forced_portable() {
            command.env(platform::FORCE_PORTABLE, "1");
        }
        command.stdin(OwnedFd::from(other)).stdout(Stdio::null()).stderr(Stdio::null());

        let child =
            crate::blocking(move || command.spawn().map(|child| Child(Some(child)))).await?;
        Ok((child, tokio::net::UnixStream::from_std(own)?))
    }

    /// Whether this process is a child of this kind.
    #[must_use]
    pub fn is_this_process(self) -> bool {
        std::env::args_os().next().is_some_and(|name| name == self.name)
    }

    /// Applies the limits to this process. Returns the connection to its parent.
    ///
    /// # Errors
    /// The error of the operating system.
    pub fn enter(self) -> io::Result<UnixStream> {
        lower_limit(Resource::Cpu, self.cpu_time.as_secs())?;
        // Fails only if the priority is lower already.
        let _ = setpriority_process(None, NICE);
        platform::current().confine_child(self.memory_bytes)?;
        Ok(UnixStream::from(io::stdin().as_fd().try_clone_to_owned()?))
    }
}

impl Drop for Child {
    fn drop(&mut self) {
        let Some(mut child) = self.0.take() else { return };
        let _ = child.kill();
        // The end of a process with much memory takes milliseconds.
        let _ = std::thread::Builder::new().spawn(move || child.wait());
    }
}
