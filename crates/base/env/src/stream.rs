//! Files that a user names for input or output. They can be pipes, which have no length and no positions.

#![expect(clippy::disallowed_methods, reason = "a disk has only regular files")]

use std::fs::File;
use std::io::{self, Read, Seek as _, SeekFrom};
use std::os::fd::AsFd as _;
use std::os::unix::fs::FileExt as _;
use std::path::Path;

/// Standard input that a shell has redirected from a regular file. Unlike a pipe, it can be read several times.
#[derive(Debug)]
pub struct RedirectedFile {
    file: File,
    /// An earlier program can have consumed the bytes before this position.
    start: u64,
}

impl RedirectedFile {
    /// Takes the rest of standard input; `None` unless that is a regular file.
    #[must_use]
    pub fn take() -> Option<Self> {
        let mut file = regular_standard_input()?;
        let start = file.stream_position().ok()?;
        // A later program finds the input consumed, as after ordinary reads.
        file.seek(SeekFrom::End(0)).ok()?;
        Some(Self { file, start })
    }

    /// Whether standard input is a regular file.
    #[must_use]
    pub fn exists() -> bool {
        regular_standard_input().is_some()
    }

    /// A reader with a position of its own.
    #[must_use]
    pub fn reader(&self) -> impl Read + '_ {
        ReaderAt { file: &self.file, position: self.start }
    }
}

fn regular_standard_input() -> Option<File> {
    let file = File::from(io::stdin().as_fd().try_clone_to_owned().ok()?);
    file.metadata().ok()?.is_file().then_some(file)
}

struct ReaderAt<'f> {
    file: &'f File,
    position: u64,
}

impl Read for ReaderAt<'_> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let count = self.file.read_at(buffer, self.position)?;
        self.position += count as u64;
        Ok(count)
    }
}

/// Opens a file or a pipe, to read it from its start. Waits until a pipe has a writer.
///
/// # Errors
///
/// The error of the operating system.
pub fn open(path: &Path) -> io::Result<Box<dyn Read>> {
    Ok(Box::new(File::open(path)?))
}

/// Writes to a pipe, or replaces the content of a file.
///
/// # Errors
///
/// The error of the operating system.
pub fn write(path: &Path, bytes: &[u8]) -> io::Result<()> {
    std::fs::write(path, bytes)
}

/// Whether the path names a pipe or a device.
#[must_use]
pub fn is_stream(path: &Path) -> bool {
    path.metadata().is_ok_and(|found| !found.is_file() && !found.is_dir())
}
