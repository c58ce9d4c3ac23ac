//! Real disk: files and directories of the operating system.

mod descriptors;
mod direct;
mod file;
mod whole_file;

use std::fs::{self, File, OpenOptions};
use std::io;
use std::os::unix::fs::{MetadataExt as _, OpenOptionsExt as _};
use std::path::Path;
use std::sync::Arc;

use rustix::fs::FlockOperation;

use self::descriptors::{READ_WAIT, WRITE_WAIT};
use self::file::RealFile;
use crate::{DirEntry, Disk, DiskFile, DiskLock, FileAccess, Inodes, OpenMode, platform};

/// The filesystems of the real machine.
#[derive(Clone, Copy, Debug, Default)]
pub struct RealDisk;

struct RealLock {
    file: File,
    path: std::path::PathBuf,
}

impl RealLock {
    fn acquire(path: &Path) -> io::Result<Self> {
        let file =
            OpenOptions::new().read(true).write(true).create(true).truncate(false).open(path)?;
        rustix::fs::flock(&file, FlockOperation::NonBlockingLockExclusive)?;
        Ok(Self { file, path: path.to_owned() })
    }
}

impl Drop for RealLock {
    fn drop(&mut self) {
        // Closing the file is not enough. A process that another thread starts has a copy of the descriptor, and so
        // the lock, until it executes its program. If this call fails, the lock ends with the last copy.
        _ = rustix::fs::flock(&self.file, FlockOperation::Unlock);
    }
}

impl DiskLock for RealLock {
    fn is_displaced(&self) -> bool {
        use std::os::unix::fs::MetadataExt as _;
        match (self.file.metadata(), fs::metadata(&self.path)) {
            (Ok(held), Ok(named)) => (held.dev(), held.ino()) != (named.dev(), named.ino()),
            (_, named) => named.is_err_and(|error| error.kind() == io::ErrorKind::NotFound),
        }
    }
}

impl Disk for RealDisk {
    fn open(&self, path: &Path, mode: OpenMode) -> io::Result<Arc<dyn DiskFile>> {
        let mut options = OpenOptions::new();
        // The journal, the metadata log and its snapshots contain credentials.
        options.read(true).mode(0o600);
        match mode.access {
            FileAccess::Read => &mut options,
            FileAccess::ReadWrite => options.write(true),
            FileAccess::Create => options.write(true).create(true),
            FileAccess::CreateNew => options.write(true).create_new(true),
        };
        if mode.direct {
            options.custom_flags(platform::current().direct_flag()?);
        }
        let wait = if mode.access == FileAccess::Read { READ_WAIT } else { WRITE_WAIT };
        let file = descriptors::wait_for(wait, || options.open(path))?;
        if file.metadata()?.is_dir() {
            return Err(io::ErrorKind::IsADirectory.into());
        }
        Ok(Arc::new(RealFile::new(file, mode.direct)))
    }

    fn create_dir_all(&self, path: &Path) -> io::Result<()> {
        fs::create_dir_all(path)
    }

    fn read_dir(&self, path: &Path) -> io::Result<Vec<DirEntry>> {
        let mut entries = Vec::new();
        for entry in descriptors::wait_for(WRITE_WAIT, || fs::read_dir(path))? {
            let entry = entry?;
            let Ok(name) = entry.file_name().into_string() else { continue };
            // The file was removed after the directory was read.
            let Ok(metadata) = entry.metadata() else { continue };
            let is_dir = metadata.is_dir();
            entries.push(DirEntry { name, is_dir, len: if is_dir { 0 } else { metadata.len() } });
        }
        entries.sort();
        Ok(entries)
    }

    #[expect(clippy::disallowed_methods, reason = "the only access to the filesystem")]
    fn rename(&self, from: &Path, to: &Path) -> io::Result<()> {
        fs::rename(from, to)
    }

    #[expect(clippy::disallowed_methods, reason = "the only access to the filesystem")]
    fn remove_file(&self, path: &Path) -> io::Result<()> {
        fs::remove_file(path)
    }

    fn remove_dir_all(&self, path: &Path) -> io::Result<()> {
        fs::remove_dir_all(path)
    }

    #[expect(clippy::disallowed_methods, reason = "the only access to the filesystem")]
    fn sync_dir(&self, path: &Path) -> io::Result<()> {
        // The parent of a bare file name is the empty path.
        let path = if path.as_os_str().is_empty() { Path::new(".") } else { path };
        let directory = descriptors::wait_for(WRITE_WAIT, || File::open(path))?;
        platform::current().sync_all(&directory)
    }

    fn lacks_descriptors(&self) -> bool {
        descriptors::are_short()
    }

    fn concurrent_syncs(&self) -> usize {
        // They share the commits of the filesystem's journal, and the latency of a network disk.
        16
    }

    fn exists(&self, path: &Path) -> bool {
        path.exists()
    }

    fn free_bytes(&self, path: &Path) -> io::Result<u64> {
        let stat = rustix::fs::statvfs(path)?;
        Ok(stat.f_bavail.saturating_mul(stat.f_frsize))
    }

    fn total_bytes(&self, path: &Path) -> io::Result<u64> {
        let stat = rustix::fs::statvfs(path)?;
        Ok(stat.f_blocks.saturating_mul(stat.f_frsize))
    }

    fn inodes(&self, path: &Path) -> Option<Inodes> {
        platform::current().inodes(path)
    }

    fn device(&self, path: &Path) -> Option<u64> {
        fs::metadata(path).ok().map(|metadata| metadata.dev())
    }

    fn lock_exclusive(&self, path: &Path) -> io::Result<Box<dyn DiskLock>> {
        Ok(Box::new(RealLock::acquire(path)?))
    }

    fn read(&self, path: &Path, bytes_max: u64) -> io::Result<Vec<u8>> {
        whole_file::read(path, bytes_max)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_owner_can_read_new_files() {
        use std::os::unix::fs::MetadataExt as _;
        let path = std::env::temp_dir().join(format!("chronik-env-mode-{}", std::process::id()));
        RealDisk.open(&path, OpenMode::CREATE).unwrap();
        let mode = fs::metadata(&path).unwrap().mode();
        RealDisk.remove_file(&path).unwrap();
        assert_eq!(mode & 0o777, 0o600);
    }

    #[test]
    fn a_lock_ends_although_a_new_process_has_a_copy_of_its_descriptor() {
        let path = std::env::temp_dir().join(format!("chronik-env-lock-{}", std::process::id()));
        let lock = RealLock::acquire(&path).unwrap();
        let _inherited = lock.file.try_clone().unwrap();

        drop(lock);
        let next = RealDisk.lock_exclusive(&path);
        RealDisk.remove_file(&path).unwrap();
        assert_eq!(next.err().map(|error| error.kind()), None);
    }

    #[test]
    fn real_disk_conforms() {
        let name = format!("chronik-env-conformance-{}", std::process::id());
        let root = std::env::temp_dir().join(name);
        let _ = fs::remove_dir_all(&root);
        fs::create_dir_all(&root).unwrap();
        crate::conformance::check(&RealDisk, &root);
        fs::remove_dir_all(&root).unwrap();
    }
}
