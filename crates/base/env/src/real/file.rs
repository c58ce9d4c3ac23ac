//! File of the real disk.

use std::fs::File;
use std::io::{self, IoSlice};
use std::ops::Range;
use std::os::unix::fs::FileExt as _;
use std::time::UNIX_EPOCH;

use bytes::Bytes;
use chronik_types::Timestamp;
use parking_lot::Mutex;
use rustix::buffer::spare_capacity;

use super::direct::AlignedWriter;
use crate::{DiskFile, platform};

/// Maximum number of slices in one vectored write on Linux and macOS.
const IOV_MAX: usize = 1024;

pub struct RealFile {
    file: File,
    /// Copies slices to an aligned buffer, if the file was opened for direct I/O.
    direct: Option<Mutex<AlignedWriter>>,
}

impl RealFile {
    pub fn new(file: File, direct: bool) -> Self {
        Self { file, direct: direct.then(Mutex::default) }
    }

    /// One vectored write, repeated when a signal interrupts it.
    fn write_some(&self, slices: &[IoSlice<'_>], position: u64) -> io::Result<u64> {
        let slices = slices.get(..slices.len().min(IOV_MAX)).unwrap_or(slices);
        loop {
            match rustix::io::pwritev(&self.file, slices, position) {
                Ok(0) => return Err(io::ErrorKind::WriteZero.into()),
                Ok(written) => return Ok(written as u64),
                Err(rustix::io::Errno::INTR) => {}
                Err(error) => return Err(error.into()),
            }
        }
    }
}

impl DiskFile for RealFile {
    fn read_at(&self, buffer: &mut [u8], position: u64) -> io::Result<usize> {
        let mut filled = 0;
        while let Some(rest) = buffer.get_mut(filled..).filter(|rest| !rest.is_empty()) {
            match self.file.read_at(rest, position.saturating_add(filled as u64)) {
                Ok(0) => break,
                Ok(read) => filled += read,
                Err(error) if error.kind() == io::ErrorKind::Interrupted => {}
                Err(error) => return Err(error),
            }
        }
        Ok(filled)
    }

    /// Does not fill the buffer with zeros first, which takes as long as a read from the page cache.
    fn read_bytes(&self, len: usize, position: u64) -> io::Result<Bytes> {
        let mut bytes = Vec::with_capacity(len);
        while bytes.len() < len {
            let at = position.saturating_add(bytes.len() as u64);
            let read = || rustix::io::pread(&self.file, spare_capacity(&mut bytes), at);
            if rustix::io::retry_on_intr(read)? == 0 {
                return Err(io::ErrorKind::UnexpectedEof.into());
            }
        }
        // The capacity can be larger than requested.
        bytes.truncate(len);
        Ok(bytes.into())
    }

    fn write_all_at(&self, slices: &[IoSlice<'_>], mut position: u64) -> io::Result<()> {
        if let Some(writer) = &self.direct {
            return writer.lock().write(&self.file, slices, position);
        }
        let mut rest = slices;
        while let Some((first, later)) = rest.split_first() {
            if first.is_empty() {
                rest = later;
                continue;
            }
            let mut written = self.write_some(rest, position)?;
            position = position.saturating_add(written);
            while let Some((first, later)) = rest.split_first() {
                let len = first.len() as u64;
                if written < len {
                    break;
                }
                written -= len;
                rest = later;
            }
            // The write ended inside a slice, so the rest of that slice needs a separate write.
            if let Some((first, later)) = rest.split_first()
                && written > 0
                && let Some(tail) = usize::try_from(written).ok().and_then(|at| first.get(at..))
            {
                self.file.write_all_at(tail, position)?;
                position = position.saturating_add(tail.len() as u64);
                rest = later;
            }
        }
        Ok(())
    }

    fn sync_data(&self) -> io::Result<()> {
        platform::current().sync_data(&self.file)
    }

    fn sync_all(&self) -> io::Result<()> {
        platform::current().sync_all(&self.file)
    }

    fn len(&self) -> io::Result<u64> {
        self.file.metadata().map(|metadata| metadata.len())
    }

    fn modified(&self) -> io::Result<Option<Timestamp>> {
        let since_epoch =
            self.file.metadata()?.modified()?.duration_since(UNIX_EPOCH).unwrap_or_default();
        // Some tools that copy files set the time to 0.
        let millis = i64::try_from(since_epoch.as_millis()).ok().filter(|millis| *millis > 0);
        Ok(millis.map(Timestamp))
    }

    fn set_len(&self, len: u64) -> io::Result<()> {
        self.file.set_len(len)
    }

    fn drop_cache(&self) -> io::Result<()> {
        platform::current().drop_cache(&self.file)
    }

    fn start_writeback(&self, range: Range<u64>) {
        platform::current().start_writeback(&self.file, range);
    }
}
