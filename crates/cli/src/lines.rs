//! Lines of standard input, a file or a pipe.

use std::{
    io::{self, BufRead, BufReader, Read},
    path::Path,
    thread,
};

use chronik_env::stream;
use tokio::sync::mpsc;

use crate::{
    exit::Exit,
    failure::{Failure, Result},
};

/// Lines that are handed over together, if they are available without waiting.
const CHUNK_LINES: usize = 512;
/// Chunks that are read ahead.
const CHUNKS_AHEAD: usize = 4;
const BUFFER_BYTES: usize = 256 << 10;
/// Limit of the memory for input without line ends.
const LINE_BYTES_MAX: u64 = 1 << 30;
const UTF_8_MARK: &[u8] = b"\xef\xbb\xbf";

/// Some lines, without their ends.
pub(crate) type Chunk = Result<Vec<Vec<u8>>>;

#[derive(Clone, Copy)]
enum Encoding {
    /// Every byte except LF belongs to a line.
    Raw,
    /// Lines also end with CR LF, and can begin with the byte order mark of UTF-8.
    Text,
    /// Text that is converted to UTF-8; with the byte order of its code units.
    Utf16(fn([u8; 2]) -> u16),
}

/// Reads lines of a file or of standard input. A thread reads, because both can block.
#[must_use]
pub fn lines(path: Option<&Path>, is_raw: bool) -> mpsc::Receiver<Chunk> {
    let (sender, receiver) = mpsc::channel(CHUNKS_AHEAD);
    let path = path.map(Path::to_owned);
    thread::spawn(move || {
        let send_all = || {
            let source = match &path {
                None => Box::new(io::stdin()),
                Some(path) => stream::open(path).map_err(|error| {
                    Failure::new(Exit::NotFound, format!("{}: {error}", path.display()))
                })?,
            };
            let sent = read_chunks(source, is_raw, |chunk| sender.blocking_send(Ok(chunk)).is_ok());
            sent.map_err(|error| Failure::other(format!("input: {error}")))
        };
        if let Err(failure) = send_all() {
            let _ = sender.blocking_send(Err(failure));
        }
    });
    receiver
}

/// Hands over lines until the input ends or `send` returns false.
fn read_chunks(
    mut source: impl Read,
    is_raw: bool,
    mut send: impl FnMut(Vec<Vec<u8>>) -> bool,
) -> io::Result<()> {
    // The second byte is awaited only after the first one of a byte order mark.
    let mut start = Vec::new();
    source.by_ref().take(1).read_to_end(&mut start)?;
    match start.as_slice() {
        [] => return Ok(()),
        [0xfe | 0xff] => drop(source.by_ref().take(1).read_to_end(&mut start)?),
        _ => {}
    }
    let (encoding, start) = match start.as_slice() {
        start if is_raw => (Encoding::Raw, start),
        [0xff, 0xfe] => (Encoding::Utf16(u16::from_le_bytes), &[][..]),
        [0xfe, 0xff] => (Encoding::Utf16(u16::from_be_bytes), &[][..]),
        start => (Encoding::Text, start),
    };
    let mut source = BufReader::with_capacity(BUFFER_BYTES, start.chain(source));
    let mut lines = Vec::new();
    let ended = loop {
        match read_line(&mut source, encoding) {
            Ok(Some(line)) => lines.push(line),
            ended => break ended,
        }
        let is_complete = lines.len() >= CHUNK_LINES || !source.buffer().contains(&b'\n');
        if is_complete && !send(std::mem::take(&mut lines)) {
            return Ok(());
        }
    };
    send(lines);
    ended.map(drop)
}

/// The next line; `None` at the end.
fn read_line(source: &mut impl BufRead, encoding: Encoding) -> io::Result<Option<Vec<u8>>> {
    let mut source = source.take(LINE_BYTES_MAX);
    let mut line = Vec::new();
    match encoding {
        Encoding::Raw | Encoding::Text => drop(source.read_until(b'\n', &mut line)?),
        Encoding::Utf16(unit) => line = read_utf16_line(&mut source, unit)?,
    }
    if source.limit() == 0 {
        return Err(io::Error::other("a line is longer than 1 GiB"));
    }
    let is_text = !matches!(encoding, Encoding::Raw);
    // Concatenated files have a mark at the start of each part.
    if is_text && line.starts_with(UTF_8_MARK) {
        line.drain(..UTF_8_MARK.len());
    }
    if line.is_empty() {
        return Ok(None);
    }
    if line.pop_if(|last| *last == b'\n').is_some() && is_text {
        line.pop_if(|last| *last == b'\r');
    }
    Ok(Some(line))
}

/// The next line with its end, in UTF-8.
fn read_utf16_line(source: &mut impl BufRead, unit: fn([u8; 2]) -> u16) -> io::Result<Vec<u8>> {
    let invalid =
        || io::Error::other("it begins like UTF-16, but is not; `--raw` sends bytes unchanged");
    let mut units = Vec::new();
    while units.last() != Some(&u16::from(b'\n')) && !source.fill_buf()?.is_empty() {
        let mut pair = [0; 2];
        source.read_exact(&mut pair).map_err(|_| invalid())?;
        units.push(unit(pair));
    }
    String::from_utf16(&units).map(String::into_bytes).map_err(|_| invalid())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn read(bytes: &[u8], is_raw: bool) -> io::Result<Vec<Vec<u8>>> {
        let mut lines = Vec::new();
        read_chunks(bytes, is_raw, |chunk| {
            lines.extend(chunk);
            true
        })?;
        Ok(lines)
    }

    #[test]
    fn text_of_windows_has_the_same_lines() {
        // U+010A contains the byte of LF in UTF-16.
        let expected = ["a\u{10a}😀", "", "b\rc"].map(str::as_bytes);
        let text = "\u{feff}a\u{10a}😀\r\n\r\n\u{feff}b\rc";
        let utf16 = |order: fn(u16) -> [u8; 2]| text.encode_utf16().flat_map(order).collect();
        let unix = "a\u{10a}😀\n\nb\rc\n".into();
        for bytes in [unix, Vec::from(text), utf16(u16::to_le_bytes), utf16(u16::to_be_bytes)] {
            assert_eq!(read(&bytes, false).unwrap(), expected, "{bytes:?}");
        }
        assert!(read(UTF_8_MARK, false).unwrap().is_empty());
        assert!(read(b"\xff\xfea", false).unwrap_err().to_string().contains("--raw"));
    }

    #[test]
    fn raw_lines_keep_their_bytes() {
        let lines = read(b"\xff\xfea\r\n\xef\xbb\xbf", true).unwrap();
        assert_eq!(lines, [&b"\xff\xfea\r"[..], UTF_8_MARK]);
        assert_eq!(read(b"\xff\n\xfe", false).unwrap(), [[0xff], [0xfe]]);
    }
}
