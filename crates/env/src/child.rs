//! Child processes of this program, for work that can crash, loop forever or exhaust the memory.
//!
//! **Invariants**
//! - A child runs the same code as its parent, even after the program file was replaced or deleted.
//! - It receives no environment variables of the parent, which can be secrets.
//! - It ends when its [`Child`] is dropped, and when the parent ends in any way.

use std::io;
use std::os::fd::{AsFd as _, OwnedFd};
use std::os::unix::net::UnixStream;
use std::os::unix::process::CommandExt as _;
use std::process::{Command, Stdio};
use std::time::Duration;

use rustix::event::{PollFd, PollFlags, poll};
use rustix::io::Errno;
use rustix::process::{
    DumpableBehavior, Resource, Rlimit, getrlimit, set_dumpable_behavior, setpriority_process,
    setrlimit,
};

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
        let mut command = Command::new("/proc/self/exe");
        command.arg0(self.name).env_clear().envs([ALLOCATOR_SETTING]);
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
        limit(Resource::Data, self.memory_bytes)?;
        limit(Resource::Cpu, self.cpu_time.as_secs())?;
        // Fails only if the priority is lower already.
        let _ = setpriority_process(None, NICE);
        // If the machine runs out of memory, the kernel should choose the child. Containers can forbid this.
        #[expect(clippy::disallowed_methods, reason = "not a file of a disk")]
        let _ = std::fs::write("/proc/self/oom_score_adj", "1000");
        // Users can cause crashes, which must not fill the disk with core dumps.
        set_dumpable_behavior(DumpableBehavior::NotDumpable)?;
        let parent = UnixStream::from(io::stdin().as_fd().try_clone_to_owned()?);
        std::thread::Builder::new().spawn(exit_with_parent)?;
        Ok(parent)
    }
}

fn limit(resource: Resource, value: u64) -> io::Result<()> {
    let value = Some(value.min(getrlimit(resource).current.unwrap_or(u64::MAX)));
    Ok(setrlimit(resource, Rlimit { current: value, maximum: value })?)
}

/// Waits until the connection is closed. The kernel's signal for the end of a parent is no alternative: it is sent
/// when the thread that started the child ends.
fn exit_with_parent() {
    let connection = io::stdin();
    while poll(&mut [PollFd::new(&connection, PollFlags::HUP)], None) == Err(Errno::INTR) {}
    std::process::exit(0);
}

impl Drop for Child {
    fn drop(&mut self) {
        let Some(mut child) = self.0.take() else { return };
        let _ = child.kill();
        // The end of a process with much memory takes milliseconds.
        let _ = std::thread::Builder::new().spawn(move || child.wait());
    }
}
