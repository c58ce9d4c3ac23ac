//! File of the simulated disk.

use std::io::{self, IoSlice};
use std::ops::Range;
use std::path::PathBuf;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use chronik_types::Timestamp;
use parking_lot::{Mutex, MutexGuard};

use super::{DiskCall, DiskCallKind, DiskFault, DiskState};
use crate::{DIRECT_ALIGNMENT, DiskFile};

pub struct SimFile {
    pub state: Arc<Mutex<DiskState>>,
    pub path: PathBuf,
    pub inode: u64,
    pub generation: u64,
    pub writable: bool,
    pub direct: bool,
    /// The failed syncs of the file that this handle has reported, or that preceded it. As in Linux, each handle reports
    /// a failure once.
    pub failed_syncs: AtomicU64,
}

impl SimFile {
    fn begin_call(
        &self,
        kind: DiskCallKind,
        position: u64,
        bytes: u64,
    ) -> io::Result<(MutexGuard<'_, DiskState>, DiskFault)> {
        let mut state = self.state.lock();
        let call = DiskCall { kind, path: self.path.clone(), position, bytes, index: 0 };
        let fault = state.begin_call(call)?;
        Ok((state, fault))
    }

    fn check_writable(&self) -> io::Result<()> {
        if self.writable { Ok(()) } else { Err(io::ErrorKind::PermissionDenied.into()) }
    }

    /// Checks the alignment of a direct call.
    fn check_aligned(&self, values: &[u64]) -> io::Result<()> {
        let aligned = |value: &u64| value.is_multiple_of(DIRECT_ALIGNMENT as u64);
        if !self.direct || values.iter().all(aligned) && !self.state.lock().refuses_direct_io {
            Ok(())
        } else {
            Err(io::ErrorKind::InvalidInput.into())
        }
    }

    fn sync(&self) -> io::Result<()> {
        let (mut state, fault) = self.begin_call(DiskCallKind::Sync, 0, 0)?;
        let rng = state.rng.clone();
        let content = state.file(self.inode, self.generation)?;
        let result = match fault {
            DiskFault::None => {
                content.sync();
                Ok(())
            }
            DiskFault::Fail(errno) | DiskFault::Short { errno, .. } => {
                content.fail_sync(&rng);
                Err(io::Error::from_raw_os_error(errno))
            }
        };
        let reported = self.failed_syncs.swap(content.failed_syncs, Ordering::Relaxed);
        result?;
        if reported == content.failed_syncs {
            Ok(())
        } else {
            Err(io::Error::other("a sync through another handle failed"))
        }
    }
}

/// Converts a size or position; refuses values above 1 TiB, since files are held in memory.
fn size(bytes: u64) -> io::Result<usize> {
    usize::try_from(bytes)
        .ok()
        .filter(|bytes| *bytes <= 1 << 40)
        .ok_or_else(|| io::ErrorKind::FileTooLarge.into())
}

impl DiskFile for SimFile {
    fn read_at(&self, buffer: &mut [u8], position: u64) -> io::Result<usize> {
        self.check_aligned(&[position, buffer.len() as u64, buffer.as_ptr().addr() as u64])?;
        let (mut state, fault) =
            self.begin_call(DiskCallKind::Read, position, buffer.len() as u64)?;
        if let DiskFault::Fail(errno) | DiskFault::Short { errno, .. } = fault {
            return Err(io::Error::from_raw_os_error(errno));
        }
        Ok(state.file(self.inode, self.generation)?.read(buffer, size(position)?, self.direct))
    }

    fn write_all_at(&self, slices: &[IoSlice<'_>], position: u64) -> io::Result<()> {
        self.check_writable()?;
        let total: u64 = slices.iter().map(|slice| slice.len() as u64).sum();
        self.check_aligned(&[position, total])?;
        let (mut state, fault) = self.begin_call(DiskCallKind::Write, position, total)?;
        let (mut allowed, mut result) = match fault {
            DiskFault::None => (total, Ok(())),
            DiskFault::Fail(errno) => (0, Err(io::Error::from_raw_os_error(errno))),
            DiskFault::Short { bytes, errno } => {
                (bytes.min(total), Err(io::Error::from_raw_os_error(errno)))
            }
        };
        let len = state.file(self.inode, self.generation)?.len() as u64;
        let grows = position.saturating_add(allowed).saturating_sub(len);
        if grows > 0 && !state.has_space(grows) {
            allowed = allowed.min(len.saturating_sub(position));
            result = Err(io::ErrorKind::StorageFull.into());
        }
        let content = state.file(self.inode, self.generation)?;
        let mut at = size(position)?;
        let mut rest = size(allowed)?;
        for slice in slices {
            let part = &slice[..slice.len().min(rest)];
            content.write(part, at, self.direct);
            at += part.len();
            rest -= part.len();
        }
        result
    }

    fn sync_data(&self) -> io::Result<()> {
        self.sync()
    }

    fn sync_all(&self) -> io::Result<()> {
        self.sync()
    }

    fn len(&self) -> io::Result<u64> {
        Ok(self.state.lock().file(self.inode, self.generation)?.len() as u64)
    }

    /// This disk has no clock.
    fn modified(&self) -> io::Result<Option<Timestamp>> {
        Ok(None)
    }

    fn set_len(&self, len: u64) -> io::Result<()> {
        self.check_writable()?;
        let (mut state, fault) = self.begin_call(DiskCallKind::SetLen, len, 0)?;
        if let DiskFault::Fail(errno) | DiskFault::Short { errno, .. } = fault {
            return Err(io::Error::from_raw_os_error(errno));
        }
        state.file(self.inode, self.generation)?.set_len(size(len)?);
        Ok(())
    }

    fn drop_cache(&self) -> io::Result<()> {
        self.state.lock().file(self.inode, self.generation)?.drop_cache();
        Ok(())
    }

    fn start_writeback(&self, _range: Range<u64>) {}
}
