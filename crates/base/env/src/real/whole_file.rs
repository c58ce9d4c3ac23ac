//! Reading a file to its end, also one without a length: a pipe, a terminal, or a file in `/proc`.

use std::collections::BTreeMap;
use std::fs::{self, File};
use std::io::{self, Read};
use std::os::fd::AsFd as _;
use std::os::unix::fs::MetadataExt as _;
use std::path::Path;
use std::sync::{Mutex, PoisonError};

use super::descriptors::{self, WRITE_WAIT};

/// The content of each stream that was read, by device and inode. A stream delivers it only once, but a node
/// reads a key store for each listener, and again to detect changes.
static STREAMS: Mutex<BTreeMap<(u64, u64), Vec<u8>>> = Mutex::new(BTreeMap::new());

/// Reads a file or a stream of at most `bytes_max`.
#[expect(clippy::disallowed_methods, reason = "the only access to the filesystem")]
pub(super) fn read(path: &Path, bytes_max: u64) -> io::Result<Vec<u8>> {
    let metadata = fs::metadata(path)?;
    if metadata.is_dir() {
        return Err(io::ErrorKind::IsADirectory.into());
    }
    if metadata.is_file() {
        check_length(metadata.len(), bytes_max)?;
        // Callers take a small file that they cannot read for a damaged one, and write it again.
        let file = descriptors::wait_for(WRITE_WAIT, || File::open(path))?;
        return read_to_end(file, metadata.len(), bytes_max);
    }

    let identity = (metadata.dev(), metadata.ino());
    let streams = || STREAMS.lock().unwrap_or_else(PoisonError::into_inner);
    if let Some(bytes) = streams().get(&identity) {
        return check_length(bytes.len() as u64, bytes_max).map(|()| bytes.clone());
    }

    // Standard input cannot be opened by name if it is a socket, or a pipe of another user.
    let input = io::stdin().as_fd().try_clone_to_owned().map(File::from).ok();
    let is_same = |input: &File| input.metadata().is_ok_and(|m| (m.dev(), m.ino()) == identity);
    let stream = match (File::open(path), input.filter(is_same)) {
        (Err(_), Some(input)) => input,
        (opened, _) => opened?,
    };

    let bytes = read_to_end(stream, 0, bytes_max)?;
    streams().insert(identity, bytes.clone());
    Ok(bytes)
}

fn read_to_end(file: File, expected: u64, bytes_max: u64) -> io::Result<Vec<u8>> {
    let mut bytes = Vec::with_capacity(usize::try_from(expected).unwrap_or(0));
    file.take(bytes_max.saturating_add(1)).read_to_end(&mut bytes)?;
    check_length(bytes.len() as u64, bytes_max).map(|()| bytes)
}

fn check_length(length: u64, bytes_max: u64) -> io::Result<()> {
    if length <= bytes_max {
        return Ok(());
    }
    let reason = format!("the file is larger than the limit of {bytes_max} bytes");
    Err(io::Error::new(io::ErrorKind::FileTooLarge, reason))
}

#[cfg(test)]
mod tests {
    use std::io::Write as _;
    use std::os::fd::AsRawFd as _;

    use super::*;

    #[test]
    fn a_pipe_is_read_to_its_end_and_keeps_its_content() {
        let (reader, mut writer) = io::pipe().unwrap();
        let content: Vec<u8> = (0..300_000_u32).map(|n| n.to_le_bytes()[0]).collect();
        let path = format!("/dev/fd/{}", reader.as_raw_fd());
        std::thread::scope(|scope| {
            let content = &content;
            scope.spawn(move || writer.write_all(content).unwrap());
            assert_eq!(&read(Path::new(&path), 300_000).unwrap(), content);
        });
        assert_eq!(read(Path::new(&path), 300_000).unwrap(), content);
        assert_eq!(read(Path::new(&path), 9).unwrap_err().kind(), io::ErrorKind::FileTooLarge);
    }

    #[test]
    fn an_endless_file_is_rejected_at_the_limit() {
        let error = read(Path::new("/dev/zero"), 1000).unwrap_err();
        assert_eq!(error.to_string(), "the file is larger than the limit of 1000 bytes");
    }
}
