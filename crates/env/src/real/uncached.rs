//! Large reads of data that is not in the page cache.
//!
//! Filling the page cache takes about ten times the CPU time of a direct read, and evicts newer data.
//! It is useful only if the data is read again. The first reader of a range therefore bypasses the page
//! cache, and a second one fills it, so that any number of readers cause at most two reads of the device.

use std::fs::File;
use std::sync::atomic::{AtomicU64, Ordering};

use bytes::Bytes;
use rustix::buffer::spare_capacity;

use crate::DIRECT_ALIGNMENT;
use crate::platform::Platform;

/// Smaller reads are faster with the kernel's read-ahead.
const READ_BYTES_MIN: usize = 256 << 10;
/// The page cache is checked this far after a range. Nearer data can be cached only because the kernel reads
/// ahead, so that one read with the page cache would make all later ones use it.
const CHECK_DISTANCE_BYTES: u64 = 8 << 20;

/// The large reads of one file.
#[derive(Default)]
pub struct UncachedReads {
    /// Reads that start below this position repeat an earlier one.
    unread_from: AtomicU64,
}

impl UncachedReads {
    /// Reads without the page cache. `None` if the caller must read with it, also after an error, because
    /// not every filesystem supports direct reads.
    pub fn read(
        &self,
        platform: &dyn Platform,
        file: &File,
        len: usize,
        position: u64,
    ) -> Option<Bytes> {
        if len < READ_BYTES_MIN {
            return None;
        }
        let unread_from = self.unread_from.fetch_max(position.saturating_add(1), Ordering::Relaxed);
        // Old data leaves the cache first. The end of the file counts as cached.
        let later = position.saturating_add(len as u64).saturating_add(CHECK_DISTANCE_BYTES);
        if position < unread_from || platform.is_cached(file, later) != Some(false) {
            return None;
        }
        read_direct(platform, file, len, position)
    }
}

fn read_direct(platform: &dyn Platform, file: &File, len: usize, position: u64) -> Option<Bytes> {
    let direct = platform.reopen_direct(file).ok()?;
    let skipped = usize::try_from(position % DIRECT_ALIGNMENT as u64).ok()?;
    let mut buffer = with_aligned_capacity((skipped + len).next_multiple_of(DIRECT_ALIGNMENT));
    let start = buffer.len() + skipped;
    rustix::io::pread(&direct, spare_capacity(&mut buffer), position - skipped as u64).ok()?;
    (buffer.len() >= start + len).then(|| Bytes::from(buffer).slice(start..start + len))
}

/// A buffer with exactly `bytes` of spare capacity, which is aligned unless the allocator moves a buffer to shrink it.
fn with_aligned_capacity(bytes: usize) -> Vec<u8> {
    let mut buffer: Vec<u8> = Vec::with_capacity(bytes + DIRECT_ALIGNMENT);
    let padding = buffer.as_ptr().align_offset(DIRECT_ALIGNMENT).min(DIRECT_ALIGNMENT);
    buffer.resize(padding, 0);
    buffer.shrink_to(padding + bytes);
    buffer
}

#[cfg(test)]
#[cfg(target_os = "linux")]
mod tests {
    use std::os::unix::fs::FileExt as _;

    use rustix::fs::{Advice, OFlags};

    use super::*;
    use crate::platform::{Linux, Portable};

    const LEN: usize = READ_BYTES_MIN + 3;

    /// A file without a name, and its content. It is beside the test program or in the directory of temporary
    /// files, whichever supports direct reads and checks of the page cache.
    fn file(name: &str) -> (File, Vec<u8>) {
        let content: Vec<u8> = (0..80 * LEN).map(|at| (at % 251) as u8).collect();
        let program = std::env::current_exe().unwrap();
        let directories = [program.parent().unwrap().to_owned(), std::env::temp_dir()];
        for directory in &directories {
            let path = directory.join(format!("chronik-{name}-{}", std::process::id()));
            let file = File::options().read(true).write(true).create_new(true).open(&path).unwrap();
            rustix::fs::unlink(&path).unwrap();
            file.write_all_at(&content, 0).unwrap();
            file.sync_all().unwrap();
            let direct = rustix::fs::fcntl_setfl(&file, OFlags::DIRECT);
            rustix::fs::fcntl_setfl(&file, OFlags::empty()).unwrap();
            if direct.is_ok() && Linux.is_cached(&file, 0).is_some() {
                return (file, content);
            }
        }
        panic!(
            "this test cannot run: the filesystems of {directories:?} lack O_DIRECT or RWF_NOWAIT, as tmpfs and \
             overlayfs can; set TMPDIR to a directory on ext4 or XFS (in a container: a volume)"
        );
    }

    #[test]
    fn direct_reads_return_any_range_within_the_file() {
        let (file, content) = file("ranges");
        for at in [0, 1, DIRECT_ALIGNMENT - 1, DIRECT_ALIGNMENT, content.len() - LEN] {
            let read = read_direct(&Linux, &file, LEN, at as u64).unwrap();
            assert!(read == content[at..at + LEN], "position {at}");
        }
        assert_eq!(read_direct(&Linux, &file, LEN, (content.len() - LEN + 1) as u64), None);
    }

    #[test]
    fn only_the_first_large_read_of_uncached_data_is_direct() {
        let (file, content) = file("policy");
        // A fast device can complete the read that the check of the page cache starts, so one range proves nothing.
        let is_any_direct = |reads: &UncachedReads, len| {
            let ranges = (0..content.len() - LEN).step_by(LEN);
            ranges.filter_map(|at| reads.read(&Linux, &file, len, at as u64)).count() > 0
        };
        let drop_cache = || rustix::fs::fadvise(&file, 0, None, Advice::DontNeed).unwrap();
        assert!(!is_any_direct(&UncachedReads::default(), LEN), "cached");
        let reads = UncachedReads::default();
        drop_cache();
        assert!(!is_any_direct(&reads, READ_BYTES_MIN - 1), "small");
        assert_eq!(UncachedReads::default().read(&Portable, &file, LEN, 0), None);
        assert!(is_any_direct(&reads, LEN), "first");
        drop_cache();
        assert!(!is_any_direct(&reads, LEN), "second");
    }

    #[test]
    fn read_ahead_of_the_kernel_does_not_end_direct_reads() {
        let (file, content) = file("read-ahead");
        rustix::fs::fadvise(&file, 0, None, Advice::DontNeed).unwrap();
        let reads = UncachedReads::default();
        let is_any_direct = (0..content.len() - LEN).step_by(LEN).any(|at| {
            // The first reads use the page cache, so that the kernel reads ahead.
            if at >= 4 * LEN && reads.read(&Linux, &file, LEN, at as u64).is_some() {
                return true;
            }
            file.read_exact_at(&mut vec![0; LEN], at as u64).unwrap();
            false
        });
        assert!(is_any_direct);
    }
}
