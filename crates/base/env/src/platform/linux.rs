//! Implementation for Linux.

use std::fs::File;
use std::io;
use std::num::NonZeroU64;
use std::ops::Range;
use std::os::fd::{BorrowedFd, OwnedFd};
use std::path::{Path, PathBuf};
use std::time::Duration;

use rustix::event::{EventfdFlags, PollFd, PollFlags, eventfd, poll};
use rustix::fs::{Advice, FsWord, OFlags, fadvise, statfs};
use rustix::io::Errno;
use rustix::process::{DumpableBehavior, Resource, set_dumpable_behavior, setpriority_process};
use rustix::time::{
    Itimerspec, TimerfdClockId, TimerfdFlags, TimerfdTimerFlags, Timespec, timerfd_create,
    timerfd_settime,
};

use super::{Platform, Portable, lower_limit};
use crate::Inodes;

/// Priority of background threads. Other threads get ten times the share of a busy core.
const BACKGROUND_NICE: i32 = 10;

/// The magic numbers of ext2 to ext4, XFS, tmpfs and overlayfs, which can run out of inodes. Others have no limit, or
/// can report placeholders: a FUSE or network filesystem can show no free inode while it creates files.
const COUNT_INODES: [FsWord; 4] = [0xEF53, 0x5846_5342, 0x0102_1994, 0x794C_7630];

pub(crate) struct Linux;

impl Platform for Linux {
    fn sync_data(&self, file: &File) -> io::Result<()> {
        file.sync_data()
    }

    fn sync_all(&self, file: &File) -> io::Result<()> {
        file.sync_all()
    }

    fn direct_flag(&self) -> io::Result<i32> {
        Ok(OFlags::DIRECT.bits().cast_signed())
    }

    fn drop_cache(&self, file: &File) -> io::Result<()> {
        Ok(fadvise(file, 0, None, Advice::DontNeed)?)
    }

    fn start_writeback(&self, file: &File, range: Range<u64>) {
        // This call starts the writeback of dirty pages before it drops clean ones, and it
        // never drops a page under writeback. There is no safe binding of `sync_file_range`.
        let len = NonZeroU64::new(range.end.saturating_sub(range.start));
        if len.is_some() {
            let _ = fadvise(file, range.start, len, Advice::DontNeed);
        }
    }

    fn inodes(&self, path: &Path) -> Option<Inodes> {
        let stat = statfs(path).ok()?;
        limited_inodes(stat.f_type, Inodes { free: stat.f_ffree, total: stat.f_files })
    }

    fn event_descriptor(&self) -> io::Result<OwnedFd> {
        Ok(eventfd(0, EventfdFlags::CLOEXEC | EventfdFlags::NONBLOCK)?)
    }

    fn timer_descriptor(&self) -> io::Result<OwnedFd> {
        let flags = TimerfdFlags::NONBLOCK | TimerfdFlags::CLOEXEC;
        Ok(timerfd_create(TimerfdClockId::Monotonic, flags)?)
    }

    fn set_timer(&self, timer: BorrowedFd<'_>, pause: Duration) -> io::Result<()> {
        let never = Timespec { tv_sec: 0, tv_nsec: 0 };
        let once = Itimerspec { it_interval: never, it_value: pause.try_into().unwrap_or(never) };
        timerfd_settime(timer, TimerfdTimerFlags::empty(), &once)?;
        Ok(())
    }

    fn lower_thread_priority(&self) {
        // Only on Linux is this the calling thread. A lower priority is always permitted.
        let _ = setpriority_process(None, BACKGROUND_NICE);
    }

    fn own_program(&self) -> io::Result<PathBuf> {
        Ok("/proc/self/exe".into())
    }

    fn confine_child(&self, memory_bytes: u64) -> io::Result<()> {
        lower_limit(Resource::Data, memory_bytes)?;
        // If the machine runs out of memory, the kernel should choose the child. Containers can forbid this.
        #[expect(clippy::disallowed_methods, reason = "not a file of a disk")]
        let _ = std::fs::write("/proc/self/oom_score_adj", "1000");
        set_dumpable_behavior(DumpableBehavior::NotDumpable)?;
        std::thread::Builder::new().spawn(exit_with_parent).map(drop)
    }

    fn memory_bytes(&self) -> Option<u64> {
        let info = rustix::system::sysinfo();
        Some((info.totalram as u64).saturating_mul(u64::from(info.mem_unit)))
    }

    fn threads(&self) -> Option<u64> {
        let status = std::fs::read_to_string("/proc/self/status").ok()?;
        status.lines().find_map(|line| line.strip_prefix("Threads:"))?.trim().parse().ok()
    }

    fn open_files(&self) -> Option<u64> {
        // From Linux 6.2 on, the size is the number of entries.
        match std::fs::metadata("/proc/self/fd").ok()?.len() {
            0 => Portable.open_files(),
            size => Some(size),
        }
    }
}

/// The inodes that a filesystem of this type has reported, if they are a limit. A tmpfs without one reports zeros.
fn limited_inodes(filesystem: FsWord, reported: Inodes) -> Option<Inodes> {
    (COUNT_INODES.contains(&filesystem) && reported.total > 0).then_some(reported)
}

/// Waits until the connection is closed. The kernel's signal for the end of a parent is no alternative: it is sent
/// when the thread that started the child ends.
fn exit_with_parent() {
    let connection = io::stdin();
    while poll(&mut [PollFd::new(&connection, PollFlags::HUP)], None) == Err(Errno::INTR) {}
    std::process::exit(0);
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_real_numbers_of_inodes_are_a_limit() {
        const EXT4: FsWord = 0xEF53;
        const TMPFS: FsWord = 0x0102_1994;
        const FUSE: FsWord = 0x6573_5546;
        let exhausted = Inodes { free: 0, total: 1_000 };
        assert_eq!(limited_inodes(EXT4, exhausted), Some(exhausted));
        assert_eq!(limited_inodes(FUSE, exhausted), None);
        assert_eq!(limited_inodes(TMPFS, Inodes { free: 0, total: 0 }), None);
    }
}
