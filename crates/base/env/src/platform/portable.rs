//! Implementation for macOS and other Unix systems. It keeps the guarantees, and omits the optimizations.

use std::fs::File;
use std::io::{self, ErrorKind};
use std::ops::Range;
use std::os::fd::{BorrowedFd, OwnedFd};
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;

use rustix::process::{Resource, getppid};

use super::{Platform, lower_limit, resident_bytes};
use crate::Inodes;

/// The interval in which a child checks its memory and its parent.
const WATCH_INTERVAL: Duration = Duration::from_millis(10);

pub(crate) struct Portable;

impl Platform for Portable {
    fn sync_data(&self, file: &File) -> io::Result<()> {
        self.sync_all(file)
    }

    fn sync_all(&self, file: &File) -> io::Result<()> {
        // After `fsync`, macOS leaves the data in the cache of the device.
        #[cfg(target_vendor = "apple")]
        use rustix::fs::fcntl_fullfsync as sync;
        #[cfg(not(target_vendor = "apple"))]
        use rustix::fs::fsync as sync;
        Ok(rustix::io::retry_on_intr(|| sync(file))?)
    }

    fn direct_flag(&self) -> io::Result<i32> {
        Err(io::Error::new(ErrorKind::InvalidInput, "direct I/O is used only on Linux"))
    }

    fn drop_cache(&self, _: &File) -> io::Result<()> {
        Ok(())
    }

    fn start_writeback(&self, _: &File, _: Range<u64>) {}

    fn inodes(&self, _path: &Path) -> Option<Inodes> {
        // APFS creates inodes as it needs them.
        None
    }

    fn event_descriptor(&self) -> io::Result<OwnedFd> {
        Err(ErrorKind::Unsupported.into())
    }

    fn timer_descriptor(&self) -> io::Result<OwnedFd> {
        Err(ErrorKind::Unsupported.into())
    }

    fn set_timer(&self, _: BorrowedFd<'_>, _: Duration) -> io::Result<()> {
        Err(ErrorKind::Unsupported.into())
    }

    /// `setpriority` would slow down the whole process.
    fn lower_thread_priority(&self) {}

    fn own_program(&self) -> io::Result<PathBuf> {
        crate::program()
    }

    /// A thread watches the memory, because macOS does not enforce a limit for it.
    fn confine_child(&self, memory_bytes: u64) -> io::Result<()> {
        lower_limit(Resource::Core, 0)?;
        let parent = getppid();
        let watch = move || {
            while getppid() == parent && resident_bytes().is_none_or(|used| used <= memory_bytes) {
                #[expect(clippy::disallowed_methods, reason = "there is no event to wait for")]
                std::thread::sleep(WATCH_INTERVAL);
            }
            std::process::exit(1);
        };
        std::thread::Builder::new().spawn(watch).map(drop)
    }

    fn memory_bytes(&self) -> Option<u64> {
        let number = |program: &str, arguments: &[&str]| {
            let output = Command::new(program).args(arguments).output().ok()?;
            str::from_utf8(&output.stdout).ok()?.trim().parse::<u64>().ok()
        };
        if cfg!(target_vendor = "apple") {
            return number("/usr/sbin/sysctl", &["-n", "hw.memsize"]);
        }
        number("getconf", &["_PHYS_PAGES"])?.checked_mul(number("getconf", &["PAGESIZE"])?)
    }

    fn threads(&self) -> Option<u64> {
        None
    }

    fn open_files(&self) -> Option<u64> {
        Some(std::fs::read_dir("/dev/fd").ok()?.count() as u64)
    }
}
