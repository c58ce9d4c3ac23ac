//! Lines of text, as any operating system ends and encodes them.

use std::io::{self, BufRead, BufReader, Read};

use super::{Entry, Recipient, decoded};

/// Limit of the start of an input that is examined for its layout.
const FIRST_LINE_BYTES_MAX: usize = 4 << 10;
const BUFFER_BYTES: usize = 256 << 10;
/// Limit of the memory for input without line ends.
const LINE_BYTES_MAX: u64 = 1 << 30;
const UTF_8_MARK: &[u8] = b"\xef\xbb\xbf";

#[derive(Clone, Copy)]
enum Encoding {
    /// Every byte except LF belongs to a line.
    Raw,
    /// Lines also end with CR LF, and can begin with the byte order mark of UTF-8.
    Text,
    /// Text that was converted to UTF-8.
    Utf16,
}

/// Hands over each line without its end, until the input ends or the recipient has enough.
pub(super) fn read(
    mut source: impl Read,
    is_raw: bool,
    recipient: &mut dyn Recipient,
) -> io::Result<()> {
    // The second byte is awaited only after the first one of a byte order mark.
    let mut start = Vec::new();
    source.by_ref().take(1).read_to_end(&mut start)?;
    match start.as_slice() {
        [] => return Ok(()),
        [0xfe | 0xff] => drop(source.by_ref().take(1).read_to_end(&mut start)?),
        _ => {}
    }
    let encoding = match start.as_slice() {
        _ if is_raw => Encoding::Raw,
        [0xff, 0xfe] | [0xfe, 0xff] => Encoding::Utf16,
        _ => Encoding::Text,
    };

    // The decoder awaits three bytes, so it would delay a short line that a person types.
    let source = start.as_slice().chain(source);
    let source: Box<dyn Read> = match encoding {
        Encoding::Utf16 => Box::new(decoded(source, None)),
        Encoding::Raw | Encoding::Text => Box::new(source),
    };
    let mut source = BufReader::with_capacity(BUFFER_BYTES, source);
    for line in 1.. {
        let Some(bytes) = read_line(&mut source, encoding)? else { break };
        if matches!(encoding, Encoding::Utf16) && has_replacement(&bytes) {
            return Err(io::Error::other(format!(
                "it begins like UTF-16, but line {line} is not; `--raw` sends bytes unchanged"
            )));
        }
        if !recipient.take(Entry::new(line, bytes), !source.buffer().contains(&b'\n')) {
            break;
        }
    }
    Ok(())
}

/// The bytes up to the end of the first line that is not empty. No later byte is awaited, because a person can be typing.
pub(super) fn read_first_line(source: &mut impl Read) -> io::Result<Vec<u8>> {
    let mut bytes = Vec::new();
    let is_blank = |byte: &u8| {
        byte.is_ascii_whitespace() || b"\0\xfe\xff".contains(byte) || UTF_8_MARK.contains(byte)
    };
    let is_complete = |bytes: &[u8]| bytes.ends_with(b"\n") && !bytes.iter().all(is_blank);
    while bytes.len() < FIRST_LINE_BYTES_MAX && !is_complete(&bytes) {
        if source.take(1).read_to_end(&mut bytes)? == 0 {
            break;
        }
    }
    Ok(bytes)
}

/// The ASCII characters of that line, in each encoding; nothing if it is incomplete. They show its layout.
pub(super) fn text_of_first(bytes: &[u8]) -> Vec<u8> {
    let line = bytes.strip_suffix(b"\n").unwrap_or_default();
    line.iter().copied().filter(|byte| byte.is_ascii() && *byte != 0).collect()
}

/// The next line; `None` at the end.
fn read_line(source: &mut impl BufRead, encoding: Encoding) -> io::Result<Option<Vec<u8>>> {
    let mut source = source.take(LINE_BYTES_MAX);
    let mut line = Vec::new();
    source.read_until(b'\n', &mut line)?;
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

/// Whether the decoder has replaced invalid bytes.
fn has_replacement(line: &[u8]) -> bool {
    String::from_utf8_lossy(line).contains(char::REPLACEMENT_CHARACTER)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn read(bytes: &[u8], is_raw: bool) -> io::Result<Vec<Vec<u8>>> {
        let mut collected = super::super::tests::Collected::default();
        super::read(bytes, is_raw, &mut collected)?;
        Ok(collected.entries.into_iter().map(|entry| entry.bytes).collect())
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
