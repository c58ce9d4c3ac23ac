//! Calls that only Linux has, and their fallbacks for other Unix systems.
//!
//! Both implementations are compiled on Linux, so that tests can run the fallbacks there. A debug build uses them if
//! the variable `CHRONIK_PORTABLE` is set.

#[cfg(target_os = "linux")]
mod linux;
mod portable;

use std::fs::File;
use std::io;
use std::ops::Range;
use std::os::fd::{BorrowedFd, OwnedFd};
use std::path::{Path, PathBuf};
use std::sync::LazyLock;
use std::time::Duration;

use rustix::process::{Resource, Rlimit, getrlimit, setrlimit};
use rustix::time::{ClockId, clock_gettime};

#[cfg(target_os = "linux")]
pub(crate) use self::linux::Linux;
pub(crate) use self::portable::Portable;
use crate::Inodes;

/// The variable that selects the fallbacks in a debug build.
pub(crate) const FORCE_PORTABLE: &str = "CHRONIK_PORTABLE";

/// The implementations that run on this system, the best one first.
pub(crate) const ALL: &[&dyn Platform] = &[
    #[cfg(target_os = "linux")]
    &Linux,
    &Portable,
];

/// The operations that differ between operating systems.
pub(crate) trait Platform: Sync {
    /// Makes content and length of a file durable, also against a power failure.
    fn sync_data(&self, file: &File) -> io::Result<()>;

    /// The same for all metadata, or for the entries of a directory.
    fn sync_all(&self, file: &File) -> io::Result<()>;

    /// The flag of `open` for direct I/O. Fails as a filesystem without direct I/O does, with `InvalidInput`.
    fn direct_flag(&self) -> io::Result<i32>;

    /// Removes the clean pages of a file from the page cache, where the system can.
    fn drop_cache(&self, file: &File) -> io::Result<()>;

    /// Starts to write the dirty pages in `range`, where the system can. This makes nothing durable.
    fn start_writeback(&self, file: &File, range: Range<u64>);

    /// See [`Disk::inodes`](crate::Disk::inodes).
    fn inodes(&self, path: &Path) -> Option<Inodes>;

    /// A non-blocking descriptor for which each write of 8 bytes is a new event.
    fn event_descriptor(&self) -> io::Result<OwnedFd>;

    /// A non-blocking descriptor from which 8 bytes can be read after the time of [`Self::set_timer`].
    fn timer_descriptor(&self) -> io::Result<OwnedFd>;

    /// Starts a timer, and cancels its previous time.
    fn set_timer(&self, timer: BorrowedFd<'_>, pause: Duration) -> io::Result<()>;

    /// Lowers the priority of the calling thread, and of no other.
    #[cfg_attr(chronik_sim, allow(dead_code, reason = "a simulation has no priorities"))]
    fn lower_thread_priority(&self);

    /// The path with which this process starts its own program.
    fn own_program(&self) -> io::Result<PathBuf>;

    /// Makes this process end with its parent, which holds the other end of its standard input, and when it needs more
    /// memory. Prevents core dumps, with which users could fill the disk.
    fn confine_child(&self, memory_bytes: u64) -> io::Result<()>;

    /// The memory of the machine.
    fn memory_bytes(&self) -> Option<u64>;

    /// The number of threads of this process.
    fn threads(&self) -> Option<u64>;

    /// The number of open file descriptors of this process.
    fn open_files(&self) -> Option<u64>;
}

/// The implementation for this process.
pub(crate) fn current() -> &'static dyn Platform {
    if is_forced_portable() {
        return &Portable;
    }
    ALL.first().copied().unwrap_or(&Portable)
}

pub(crate) fn is_forced_portable() -> bool {
    static IS_SET: LazyLock<bool> = LazyLock::new(|| crate::env_var(FORCE_PORTABLE).is_some());
    cfg!(debug_assertions) && *IS_SET
}

/// The memory of the machine, if the operating system reports it.
#[must_use]
pub fn memory_bytes() -> Option<u64> {
    current().memory_bytes()
}

/// The resources that a process uses; `None` if the operating system does not report one.
#[derive(Clone, Copy, Debug)]
pub struct ProcessUsage {
    /// Processor time since the start.
    pub cpu_time: Duration,
    /// Resident memory.
    pub resident_bytes: Option<u64>,
    /// Threads.
    pub threads: Option<u64>,
    /// Open file descriptors.
    pub open_files: Option<u64>,
}

/// Measures this process.
#[must_use]
pub fn process_usage() -> ProcessUsage {
    ProcessUsage {
        cpu_time: clock_gettime(ClockId::ProcessCPUTime).try_into().unwrap_or_default(),
        resident_bytes: resident_bytes(),
        threads: current().threads(),
        open_files: current().open_files(),
    }
}

fn resident_bytes() -> Option<u64> {
    memory_stats::memory_stats().map(|stats| stats.physical_mem as u64)
}

/// Lowers a limit of this process for good.
pub(crate) fn lower_limit(resource: Resource, value: u64) -> io::Result<()> {
    let value = Some(value.min(getrlimit(resource).current.unwrap_or(u64::MAX)));
    Ok(setrlimit(resource, Rlimit { current: value, maximum: value })?)
}

#[cfg(test)]
mod tests {
    use std::io::Write as _;

    use super::*;

    #[test]
    fn files_and_directories_are_synced_and_errors_are_reported() {
        let program = File::options().read(true).open(crate::program().unwrap()).unwrap();
        let directory = File::options().read(true).open(std::env::temp_dir()).unwrap();
        let (_reader, mut pipe) = io::pipe().unwrap();
        pipe.write_all(b"x").unwrap();
        let pipe = File::from(OwnedFd::from(pipe));
        for platform in ALL {
            platform.sync_data(&program).unwrap();
            platform.sync_all(&directory).unwrap();
            assert!(platform.sync_data(&pipe).is_err() && platform.sync_all(&pipe).is_err());
        }
    }

    #[test]
    fn the_process_and_the_machine_are_measured() {
        let usage = process_usage();
        assert!(!usage.cpu_time.is_zero() && usage.resident_bytes > Some(1 << 20), "{usage:?}");
        let _pipes: Vec<_> = (0..20).map(|_| io::pipe().unwrap()).collect();
        for platform in ALL {
            assert!(platform.open_files() > Some(40));
            assert!(platform.memory_bytes() > Some(16 << 20));
            assert_eq!(platform.memory_bytes(), memory_bytes());
        }
    }
}
