//! Disk interface: files and directories, with the durability guarantees that the other crates rely
//! on.
//!
//! # Contract
//!
//! 1. A write is immediately visible to every buffered read on the same machine. It is durable only
//!    after a sync of the file returned `Ok`.
//! 2. An unsynced write may reach the device completely, partly or not at all. The unit is a sector
//!    of 512 bytes; sectors are independent of each other and unordered.
//! 3. `sync_data` makes the file's content and length durable, but not its name.
//! 4. Creations, renames and removals are durable only after a sync of every directory that they
//!    changed. A rename is atomic.
//! 5. After a failed sync the file's unsynced content may be lost, even if a later sync succeeds.
//!    The caller must stop.
//! 6. Before a direct read, all dirty pages of the range are written to the device. The returned
//!    data is not durable: the device may hold it in a volatile cache. A direct read does not
//!    return data that a failed sync lost, while a buffered read may.
//! 7. The position, length and buffer address of a direct read are multiples of
//!    [`DIRECT_ALIGNMENT`], and so are the position and total length of a direct write.
//! 8. Rules 1 to 5 apply to direct writes as well. After a direct write, the page cache contains no
//!    older data for its range. After a failed sync, rule 6 does not apply to directly written
//!    data: the device may return data that it later loses.

use std::io::{self, IoSlice};
use std::ops::Range;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use bytes::Bytes;
use chronik_types::Timestamp;

/// Access mode of a file.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum FileAccess {
    /// Read an existing file.
    Read,
    /// Read and write an existing file.
    ReadWrite,
    /// Read and write; the file is created empty if it is missing.
    Create,
    /// Read and write a file that must not exist yet.
    CreateNew,
}

/// Options for opening a file.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct OpenMode {
    /// Allowed operations, and whether the file is created.
    pub access: FileAccess,
    /// Whether reads and writes bypass the page cache (`O_DIRECT`). Each file copies its writes to
    /// an aligned buffer of at most 1 MiB, so concurrent writes wait for each other.
    pub direct: bool,
}

impl OpenMode {
    /// Read an existing file.
    pub const READ: Self = Self { access: FileAccess::Read, direct: false };
    /// Read an existing file without the page cache.
    pub const READ_DIRECT: Self = Self { access: FileAccess::Read, direct: true };
    /// Read and write an existing file.
    pub const READ_WRITE: Self = Self { access: FileAccess::ReadWrite, direct: false };
    /// Read and write an existing file without the page cache.
    pub const READ_WRITE_DIRECT: Self = Self { access: FileAccess::ReadWrite, direct: true };
    /// Read and write, created if missing.
    pub const CREATE: Self = Self { access: FileAccess::Create, direct: false };
    /// Read and write a new file.
    pub const CREATE_NEW: Self = Self { access: FileAccess::CreateNew, direct: false };
}

/// One entry of a directory.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct DirEntry {
    /// The name within the directory.
    pub name: String,
    /// Whether the entry is a directory.
    pub is_dir: bool,
    /// Length in bytes; 0 for a directory.
    pub len: u64,
}

/// The inodes of a filesystem. Each file and each directory needs one.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Inodes {
    /// Those that are not in use.
    pub free: u64,
    /// All of them.
    pub total: u64,
}

/// An exclusive lock on a file, held until dropped.
pub trait DiskLock: Send + Sync {
    /// Whether the path of the lock names no file or another one by now, as after an unmount. `false` if that is unknown.
    fn is_displaced(&self) -> bool;
}

/// Files and directories. See the module's contract for durability.
pub trait Disk: Send + Sync {
    /// Opens a file.
    ///
    /// # Errors
    ///
    /// `NotFound` and `AlreadyExists` according to the access mode, `InvalidInput` when the
    /// filesystem does not support direct I/O, or another error of the operating system.
    fn open(&self, path: &Path, mode: OpenMode) -> io::Result<Arc<dyn DiskFile>>;

    /// Opens a file so that aligned reads come from the device. Some filesystems refuse direct I/O at the
    /// open, and others at each read; then this drops the clean cached pages of the file instead.
    ///
    /// # Errors
    ///
    /// The error of the operating system.
    fn open_uncached(&self, path: &Path) -> io::Result<Arc<dyn DiskFile>> {
        #[repr(align(4096))]
        struct Block([u8; DIRECT_ALIGNMENT]);

        let direct = self
            .open(path, OpenMode::READ_DIRECT)
            .and_then(|file| file.read_at(&mut Block([0; DIRECT_ALIGNMENT]).0, 0).map(|_| file));
        match direct {
            Err(error) if error.kind() == io::ErrorKind::InvalidInput => {
                let file = self.open(path, OpenMode::READ)?;
                file.drop_cache().map(|()| file)
            }
            other => other,
        }
    }

    /// Creates a directory and its missing parents. Existing directories are not an error.
    ///
    /// # Errors
    ///
    /// The error of the operating system.
    fn create_dir_all(&self, path: &Path) -> io::Result<()>;

    /// The entries of a directory, sorted by name. Names that are not Unicode are omitted.
    ///
    /// # Errors
    ///
    /// `NotFound`, or another error of the operating system.
    fn read_dir(&self, path: &Path) -> io::Result<Vec<DirEntry>>;

    /// Renames a file or directory; a file at `to` is replaced.
    ///
    /// # Errors
    ///
    /// `NotFound`, or another error of the operating system.
    fn rename(&self, from: &Path, to: &Path) -> io::Result<()>;

    /// Removes a file.
    ///
    /// # Errors
    ///
    /// `NotFound`, or another error of the operating system.
    fn remove_file(&self, path: &Path) -> io::Result<()>;

    /// Removes a directory with its content.
    ///
    /// # Errors
    ///
    /// `NotFound`, or another error of the operating system.
    fn remove_dir_all(&self, path: &Path) -> io::Result<()>;

    /// Makes the entries of a directory durable.
    ///
    /// # Errors
    ///
    /// The error of the operating system. The state of the unsynced entries is then undefined.
    fn sync_dir(&self, path: &Path) -> io::Result<()>;

    /// The number of syncs that should wait for this disk at the same time. A simulated disk has one, so that
    /// the order of its calls depends only on the seed.
    fn concurrent_syncs(&self) -> usize {
        1
    }

    /// Whether calls have recently waited, because the limit of open files was reached.
    fn lacks_descriptors(&self) -> bool {
        false
    }

    /// Whether a file or directory with this name exists.
    fn exists(&self, path: &Path) -> bool;

    /// Free bytes of the filesystem of `path` for an unprivileged process.
    ///
    /// # Errors
    ///
    /// The error of the operating system.
    fn free_bytes(&self, path: &Path) -> io::Result<u64>;

    /// Total bytes of the filesystem of `path`.
    ///
    /// # Errors
    ///
    /// The error of the operating system.
    fn total_bytes(&self, path: &Path) -> io::Result<u64>;

    /// The inodes of the filesystem of `path`; `None` if they have no limit, or if their numbers are unknown.
    fn inodes(&self, path: &Path) -> Option<Inodes>;

    /// A number that identifies the filesystem of `path` while it is mounted; `None` if it is unknown.
    fn device(&self, _path: &Path) -> Option<u64> {
        None
    }

    /// Takes the exclusive lock of a file, which is created if it is missing.
    ///
    /// # Errors
    ///
    /// `WouldBlock` when the lock is held already.
    fn lock_exclusive(&self, path: &Path) -> io::Result<Box<dyn DiskLock>>;

    /// Reads a whole file of at most `bytes_max` bytes. On the real disk it can be a pipe; later calls
    /// return the content that the first call received.
    ///
    /// # Errors
    ///
    /// `FileTooLarge` above the limit, `NotFound`, or another error of the operating system.
    fn read(&self, path: &Path, bytes_max: u64) -> io::Result<Vec<u8>> {
        let file = self.open(path, OpenMode::READ)?;
        let len = file.len()?;
        if len > bytes_max {
            return Err(io::ErrorKind::FileTooLarge.into());
        }
        let mut bytes = vec![0; usize::try_from(len).map_err(|_| io::ErrorKind::FileTooLarge)?];
        file.read_exact_at(&mut bytes, 0)?;
        Ok(bytes)
    }

    /// Creates a directory and its missing parents with durable names. The name of each is synced
    /// before the next is created. The deepest existing directory is synced again, because the
    /// process that created it may have crashed before its sync.
    ///
    /// # Errors
    ///
    /// The error of the operating system.
    fn create_dir_all_durably(&self, path: &Path) -> io::Result<()> {
        let mut missing: Vec<&Path> = path.ancestors().collect();
        missing.retain(|path| !path.as_os_str().is_empty());
        let existing = missing.iter().position(|path| self.exists(path));
        // The root and the working directory need no sync of a parent.
        missing.truncate(existing.map_or(missing.len(), |existing| existing + 1));
        for path in missing.into_iter().rev() {
            self.create_dir_all(path)?;
            if let Some(parent) = path.parent() {
                let is_relative = parent.as_os_str().is_empty();
                match self.sync_dir(if is_relative { Path::new(".") } else { parent }) {
                    // A parent without read permission belongs to the operator and is already
                    // durable.
                    Err(error) if error.kind() == io::ErrorKind::PermissionDenied => {}
                    other => other?,
                }
            }
        }
        Ok(())
    }

    /// Replaces the content of a file atomically and durably. Writes `<path>.tmp` first, so
    /// concurrent calls for the same file are not allowed.
    ///
    /// # Errors
    ///
    /// The error of the operating system. The file then has the old content, or the new content not
    /// yet durable.
    fn write_atomically(&self, path: &Path, bytes: &[u8]) -> io::Result<()> {
        let mut temp = path.as_os_str().to_owned();
        temp.push(".tmp");
        let temp = PathBuf::from(temp);
        let file = self.open(&temp, OpenMode::CREATE)?;
        file.set_len(0)?;
        file.write_all_at(&[IoSlice::new(bytes)], 0)?;
        file.sync_all()?;
        self.rename(&temp, path)?;
        self.sync_dir(path.parent().unwrap_or(Path::new(".")))
    }
}

/// An open file. All methods take positions and can be called from several threads.
pub trait DiskFile: Send + Sync {
    /// Reads from `position` until the buffer is full or the file ends. Returns the number of bytes
    /// read.
    ///
    /// # Errors
    ///
    /// The error of the operating system.
    fn read_at(&self, buffer: &mut [u8], position: u64) -> io::Result<usize>;

    /// Reads exactly the buffer's length from `position`.
    ///
    /// # Errors
    ///
    /// `UnexpectedEof` when the file ends earlier, or another error of the operating system.
    fn read_exact_at(&self, buffer: &mut [u8], position: u64) -> io::Result<()> {
        if self.read_at(buffer, position)? == buffer.len() {
            Ok(())
        } else {
            Err(io::ErrorKind::UnexpectedEof.into())
        }
    }

    /// Reads `len` bytes from `position` into a new buffer. A large read can bypass the page cache.
    ///
    /// # Errors
    ///
    /// As [`Self::read_exact_at`].
    fn read_bytes(&self, len: usize, position: u64) -> io::Result<Bytes> {
        let mut bytes = vec![0; len];
        self.read_exact_at(&mut bytes, position).map(|()| bytes.into())
    }

    /// Writes all slices, one after the other, from `position`; the file grows as needed. Accepts
    /// any number of slices and continues short writes.
    ///
    /// # Errors
    ///
    /// The error of the operating system; a part may have been written. After `StorageFull` the
    /// caller can retry the write. `InvalidInput` when a direct write is not aligned, or when the
    /// filesystem refuses it although the file was opened for direct I/O.
    fn write_all_at(&self, slices: &[IoSlice<'_>], position: u64) -> io::Result<()>;

    /// Makes content and length durable (`fdatasync`).
    ///
    /// # Errors
    ///
    /// After any error the unsynced data may be lost, and the caller must not retry the sync.
    fn sync_data(&self) -> io::Result<()>;

    /// Makes content, length and all metadata durable (`fsync`).
    ///
    /// # Errors
    ///
    /// As for [`DiskFile::sync_data`].
    fn sync_all(&self) -> io::Result<()>;

    /// Length in bytes.
    ///
    /// # Errors
    ///
    /// The error of the operating system.
    fn len(&self) -> io::Result<u64>;

    /// The time of the last write, if the disk records it.
    ///
    /// # Errors
    /// The error of the operating system.
    fn modified(&self) -> io::Result<Option<Timestamp>>;

    /// Whether the file is empty.
    ///
    /// # Errors
    ///
    /// The error of the operating system.
    fn is_empty(&self) -> io::Result<bool> {
        self.len().map(|len| len == 0)
    }

    /// Truncates the file, or extends it with zeros.
    ///
    /// # Errors
    ///
    /// The error of the operating system.
    fn set_len(&self, len: u64) -> io::Result<()>;

    /// Drops the clean cached pages of this file.
    ///
    /// # Errors
    ///
    /// The error of the operating system.
    fn drop_cache(&self) -> io::Result<()>;

    /// Starts writing the dirty pages of the range. Best effort, without any guarantee.
    fn start_writeback(&self, range: Range<u64>);
}

/// Alignment of the buffer address, position and length of a direct read, and of the position and
/// length of a direct write.
pub const DIRECT_ALIGNMENT: usize = 4096;

/// The longest name of a file or directory on the usual filesystems.
pub const NAME_BYTES_MAX: usize = 255;
