//! Files that a user names for input or output. They can be pipes, which have no length and no positions.

#![expect(clippy::disallowed_methods, reason = "a disk has only regular files")]

use std::io::{self, Read};
use std::path::Path;

/// Opens a file or a pipe, to read it from its start. Waits until a pipe has a writer.
///
/// # Errors
///
/// The error of the operating system.
pub fn open(path: &Path) -> io::Result<Box<dyn Read>> {
    Ok(Box::new(std::fs::File::open(path)?))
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
