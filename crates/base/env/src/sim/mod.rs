//! Simulated disk: loses unsynced data at a crash, in every way that the contract allows.
//!
//! Every file has two views. Processes read the *cached* view. A power cut leaves the *device*
//! view: each sector written since the last sync has its old content or any of the contents written
//! since, independently of the other sectors. The same applies to lengths and directory entries. A
//! failed sync writes a random subset of the dirty sectors to the device and marks all of them as
//! clean, so that the cached view may contain data that the device has lost.
//!
//! # Invariants
//!
//! - The same seed and the same calls give the same disk content.
//! - A crash invalidates all open files and releases all locks.
//! - [`CrashKind::Process`] changes neither view.
//!
//! A call takes effect immediately; [`wait_for_disk_time`] waits for its simulated duration.
#![allow(clippy::indexing_slicing, reason = "for tests only, and all ranges are checked")]

mod directory_tree;
mod faults;
mod file;
mod file_content;
pub(crate) mod latency;

use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use parking_lot::Mutex;
use tokio::sync::Notify;

use self::directory_tree::{DirectoryTree, Node};
use self::faults::FaultInjector;
pub use self::faults::{DiskCall, DiskCallKind, DiskFault};
use self::file::SimFile;
use self::file_content::FileContent;
pub use self::latency::{DiskLatency, wait_for_disk_time};
use crate::{DirEntry, Disk, DiskFile, DiskLock, FileAccess, Inodes, OpenMode, Rng};

/// Kind of a crash.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum CrashKind {
    /// The process dies; the machine and its page cache survive.
    Process,
    /// The machine loses power.
    PowerCut,
}

/// A disk in memory, reproducible from a seed. Clones share the disk.
#[derive(Clone)]
pub struct SimDisk {
    state: Arc<Mutex<DiskState>>,
}

pub(crate) struct DiskState {
    rng: Rng,
    latency_rng: Rng,
    tree: DirectoryTree,
    faults: FaultInjector,
    /// Number of crashes; a file opened in an earlier generation is invalid.
    generation: u64,
    capacity: u64,
    /// See [`SimDisk::set_full_directory`].
    full_directory: Option<PathBuf>,
    inodes: Option<Inodes>,
    refuses_direct_io: bool,
    locks: Vec<u64>,
    latency: DiskLatency,
    /// Ends the waits for calls that were made when the disk was slower.
    faster: Arc<Notify>,
    /// Without power all calls fail, until the next crash.
    power: Power,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Power {
    On,
    /// Off after this number of changing calls.
    OffAfter(u64),
    Off,
}

impl DiskState {
    /// Counts a call, adds its latency and returns its result.
    ///
    /// # Errors
    ///
    /// When the power is off.
    fn begin_call(&mut self, call: DiskCall) -> io::Result<DiskFault> {
        if call.kind.is_change() {
            self.power = match self.power {
                Power::On => Power::On,
                Power::OffAfter(0) | Power::Off => Power::Off,
                Power::OffAfter(calls) => Power::OffAfter(calls - 1),
            };
        }
        if self.power == Power::Off {
            return Err(io::Error::other("the machine has no power"));
        }
        self.latency.add_latency(&self.latency_rng, &call, &self.faster);
        Ok(self.faults.next_fault(call))
    }

    fn file(&mut self, inode: u64, generation: u64) -> io::Result<&mut FileContent> {
        if generation != self.generation {
            return Err(io::Error::other("the file was opened before the crash"));
        }
        match self.tree.node_mut(inode) {
            Some(Node::File(content)) => Ok(content),
            _ => Err(io::ErrorKind::NotFound.into()),
        }
    }

    /// Whether the disk has space for `bytes` more. Removed files that are still open do not count.
    fn has_space(&self, bytes: u64) -> bool {
        self.capacity == u64::MAX || self.tree.used_bytes().saturating_add(bytes) <= self.capacity
    }
}

impl SimDisk {
    /// An empty disk without faults and without a size limit.
    #[must_use]
    pub fn new(seed: u64) -> Self {
        let rng = Rng::from_seed(seed);
        let state = DiskState {
            faults: FaultInjector::new(rng.fork("faults")),
            rng: rng.fork("crash"),
            latency_rng: rng.fork("latency"),
            tree: DirectoryTree::new(),
            generation: 0,
            capacity: u64::MAX,
            full_directory: None,
            inodes: None,
            refuses_direct_io: false,
            locks: Vec::new(),
            latency: DiskLatency::default(),
            faster: Arc::default(),
            power: Power::On,
        };
        Self { state: Arc::new(Mutex::new(state)) }
    }

    /// Lets files be opened for direct I/O and refuses each read and write, as a device with larger blocks does.
    pub fn refuse_direct_io(&self) {
        self.state.lock().refuses_direct_io = true;
    }

    /// Invalidates all open files and locks; a power cut also loses a random part of the unsynced
    /// data.
    pub fn crash(&self, kind: CrashKind) {
        let mut state = self.state.lock();
        state.generation += 1;
        state.locks.clear();
        state.power = Power::On;
        if kind == CrashKind::PowerCut {
            let rng = state.rng.clone();
            state.tree.power_cut(&rng);
        }
        state.tree.remove_unreachable();
    }

    /// Cuts the power after `calls` more changing calls. From then on all calls fail without
    /// effect, until [`SimDisk::crash`].
    pub fn cut_power_after(&self, calls: u64) {
        let mut state = self.state.lock();
        if state.power != Power::Off {
            state.power = Power::OffAfter(calls);
        }
    }

    /// Cancels [`SimDisk::cut_power_after`], unless the power is off already.
    pub fn cancel_power_cut(&self) {
        let mut state = self.state.lock();
        if state.power != Power::Off {
            state.power = Power::On;
        }
    }

    /// Whether the power is on; see [`SimDisk::cut_power_after`].
    #[must_use]
    pub fn has_power(&self) -> bool {
        self.state.lock().power != Power::Off
    }

    /// Sets the latency of later calls. A lower latency also ends the waits for earlier calls.
    pub fn set_latency(&self, latency: DiskLatency) {
        let mut state = self.state.lock();
        if latency.is_faster_than(&state.latency) {
            state.faster.notify_waiters();
        }
        state.latency = latency;
    }

    /// Lets a directory report no free space, like a filesystem of its own. Its writes still succeed.
    pub fn set_full_directory(&self, directory: Option<&Path>) {
        self.state.lock().full_directory = directory.map(Path::to_owned);
    }

    /// Sets the inodes that the disk reports. Files can still be created.
    pub fn set_inodes(&self, inodes: Option<Inodes>) {
        self.state.lock().inodes = inodes;
    }

    /// Limits the total bytes of all files.
    pub fn set_capacity(&self, bytes: u64) {
        self.state.lock().capacity = bytes;
    }

    /// Sets a function that determines the result of every call, in place of the previous one. It
    /// must not use this disk.
    pub fn set_hook(&self, hook: impl FnMut(&DiskCall) -> DiskFault + Send + 'static) {
        self.state.lock().faults.set_hook(Box::new(hook));
    }

    /// Injects a fault into the `nth` next call of this kind; 1 is the next call.
    pub fn fault_nth(&self, kind: DiskCallKind, nth: u64, fault: DiskFault) {
        self.state.lock().faults.nth(kind, nth, fault);
    }

    /// Injects a fault into every call of this kind with this probability.
    pub fn fault_chance(&self, kind: DiskCallKind, probability: f64, fault: DiskFault) {
        self.state.lock().faults.chance(kind, probability, fault);
    }

    /// Removes all faults and the hook.
    pub fn clear_faults(&self) {
        self.state.lock().faults.clear();
    }

    /// The number of calls of this kind so far.
    #[must_use]
    pub fn calls(&self, kind: DiskCallKind) -> u64 {
        self.state.lock().faults.calls(kind)
    }

    /// Simulates silent corruption: flips the bits of `mask` in the byte at `position`, in both
    /// views.
    ///
    /// # Errors
    ///
    /// `NotFound` when the file does not exist or is shorter.
    pub fn flip_bits(&self, path: &Path, position: u64, mask: u8) -> io::Result<()> {
        let mut state = self.state.lock();
        let inode = state.tree.lookup(path)?;
        let flipped = match state.tree.node_mut(inode) {
            Some(Node::File(content)) => content.flip_bits(position, mask),
            _ => false,
        };
        if flipped { Ok(()) } else { Err(io::ErrorKind::NotFound.into()) }
    }

    /// Hash of all visible and durable content, to compare two runs of one seed.
    #[must_use]
    pub fn digest(&self) -> u64 {
        self.state.lock().tree.digest()
    }

    fn begin_path_call(&self, kind: DiskCallKind, path: &Path) -> io::Result<()> {
        let call = DiskCall { kind, path: path.to_path_buf(), position: 0, bytes: 0, index: 0 };
        match self.state.lock().begin_call(call)? {
            DiskFault::None => Ok(()),
            DiskFault::Fail(errno) | DiskFault::Short { errno, .. } => {
                Err(io::Error::from_raw_os_error(errno))
            }
        }
    }
}

struct SimLock {
    path: PathBuf,
    state: Arc<Mutex<DiskState>>,
    inode: u64,
    generation: u64,
}

impl DiskLock for SimLock {
    fn is_displaced(&self) -> bool {
        let state = self.state.lock();
        state.generation == self.generation
            && state.tree.lookup(&self.path).ok() != Some(self.inode)
    }
}

impl Drop for SimLock {
    fn drop(&mut self) {
        let mut state = self.state.lock();
        if state.generation == self.generation {
            state.locks.retain(|inode| *inode != self.inode);
        }
    }
}

impl Disk for SimDisk {
    fn open(&self, path: &Path, mode: OpenMode) -> io::Result<Arc<dyn DiskFile>> {
        self.begin_path_call(DiskCallKind::Open, path)?;
        let mut state = self.state.lock();
        let found = match state.tree.lookup(path) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => None,
            other => Some(other?),
        };
        let inode = match (found, mode.access) {
            (Some(_), FileAccess::CreateNew) => return Err(io::ErrorKind::AlreadyExists.into()),
            (Some(inode), _) => inode,
            (None, FileAccess::Create | FileAccess::CreateNew) => {
                state.tree.create(path, Node::File(FileContent::default()))?
            }
            (None, _) => return Err(io::ErrorKind::NotFound.into()),
        };
        let Some(Node::File(content)) = state.tree.node_mut(inode) else {
            return Err(io::ErrorKind::IsADirectory.into());
        };
        Ok(Arc::new(SimFile {
            failed_syncs: content.failed_syncs.into(),
            state: Arc::clone(&self.state),
            path: path.to_path_buf(),
            inode,
            generation: state.generation,
            writable: mode.access != FileAccess::Read,
            direct: mode.direct,
        }))
    }

    fn create_dir_all(&self, path: &Path) -> io::Result<()> {
        self.begin_path_call(DiskCallKind::CreateDir, path)?;
        let mut state = self.state.lock();
        let mut prefix = PathBuf::new();
        for part in path.components() {
            prefix.push(part);
            match state.tree.lookup(&prefix) {
                Ok(_) => {}
                Err(error) if error.kind() == io::ErrorKind::NotFound => {
                    state.tree.create(&prefix, Node::directory())?;
                }
                Err(error) => return Err(error),
            }
        }
        Ok(())
    }

    fn read_dir(&self, path: &Path) -> io::Result<Vec<DirEntry>> {
        self.begin_path_call(DiskCallKind::ReadDir, path)?;
        self.state.lock().tree.list(path)
    }

    fn rename(&self, from: &Path, to: &Path) -> io::Result<()> {
        self.begin_path_call(DiskCallKind::Rename, from)?;
        self.state.lock().tree.rename(from, to)
    }

    fn remove_file(&self, path: &Path) -> io::Result<()> {
        self.begin_path_call(DiskCallKind::Remove, path)?;
        self.state.lock().tree.remove(path, false)
    }

    fn remove_dir_all(&self, path: &Path) -> io::Result<()> {
        self.begin_path_call(DiskCallKind::Remove, path)?;
        self.state.lock().tree.remove(path, true)
    }

    fn sync_dir(&self, path: &Path) -> io::Result<()> {
        self.begin_path_call(DiskCallKind::SyncDir, path)?;
        let mut state = self.state.lock();
        let inode = state.tree.lookup(path)?;
        state.tree.sync_dir(inode)
    }

    fn exists(&self, path: &Path) -> bool {
        self.state.lock().tree.lookup(path).is_ok()
    }

    fn free_bytes(&self, path: &Path) -> io::Result<u64> {
        self.begin_path_call(DiskCallKind::FreeBytes, path)?;
        let state = self.state.lock();
        if state.full_directory.as_ref().is_some_and(|full| path.starts_with(full)) {
            return Ok(0);
        }
        Ok(state.capacity.saturating_sub(state.tree.used_bytes()))
    }

    fn total_bytes(&self, path: &Path) -> io::Result<u64> {
        self.begin_path_call(DiskCallKind::FreeBytes, path)?;
        Ok(self.state.lock().capacity)
    }

    fn inodes(&self, _path: &Path) -> Option<Inodes> {
        self.state.lock().inodes
    }

    fn lock_exclusive(&self, path: &Path) -> io::Result<Box<dyn DiskLock>> {
        self.open(path, OpenMode::CREATE)?;
        let mut state = self.state.lock();
        let inode = state.tree.lookup(path)?;
        if state.locks.contains(&inode) {
            return Err(io::ErrorKind::WouldBlock.into());
        }
        state.locks.push(inode);
        Ok(Box::new(SimLock {
            path: path.to_owned(),
            state: Arc::clone(&self.state),
            inode,
            generation: state.generation,
        }))
    }
}

#[cfg(test)]
mod tests;
