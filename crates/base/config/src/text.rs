//! Text files of users, as editors and shells save them.

use std::io;

use encoding_rs::UTF_8;

/// A file is neither in UTF-8, nor in UTF-16 with a byte order mark.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("line {line} is binary or in another encoding; save the file as text in UTF-8")]
pub struct NotText {
    /// The first such line, from 1 on.
    pub line: usize,
}

impl From<NotText> for io::Error {
    fn from(error: NotText) -> Self {
        Self::new(io::ErrorKind::InvalidData, error)
    }
}

/// The text of a file, without its byte order mark.
///
/// # Errors
/// See [`NotText`].
pub fn decode(bytes: &[u8]) -> Result<String, NotText> {
    let (text, _, is_malformed) = UTF_8.decode(bytes);

    // UTF-16 without a mark can be valid UTF-8, but has zeros.
    let is_invalid = |c: char| c == '\0' || (is_malformed && c == char::REPLACEMENT_CHARACTER);
    match text.lines().position(|line| line.contains(is_invalid)) {
        Some(index) => Err(NotText { line: index + 1 }),
        None => Ok(text.into_owned()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const TEXT: &str = "a=1\r\nk=päß \u{fffd}\r\n";

    fn utf16(text: &str, order: fn(u16) -> [u8; 2]) -> Vec<u8> {
        text.encode_utf16().flat_map(order).collect()
    }

    #[test]
    fn unicode_gives_the_same_text() {
        let marked = format!("\u{feff}{TEXT}");
        let files = [
            TEXT.into(),
            marked.clone().into(),
            utf16(&marked, u16::to_le_bytes),
            utf16(&marked, u16::to_be_bytes),
        ];
        for bytes in files {
            assert_eq!(decode(&bytes).as_deref(), Ok(TEXT), "{bytes:?}");
        }
    }

    #[test]
    fn other_bytes_are_refused_with_their_line() {
        assert_eq!(decode(b"a=1\r\nk=p\xe4\xdf\r\n"), Err(NotText { line: 2 }));
        assert_eq!(decode(&utf16("a=1", u16::to_le_bytes)), Err(NotText { line: 1 }));
        assert_eq!(decode(b"\xff\xfea\0\n\0b"), Err(NotText { line: 2 }));
    }
}
