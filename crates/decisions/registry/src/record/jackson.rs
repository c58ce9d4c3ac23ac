//! JSON with the escapes of Jackson, the library of Confluent's registry. Compaction compares the
//! bytes of keys, so both registries must spell them alike.

use std::io::{self, Write};

use serde::Serialize;
use serde_json::ser::{CharEscape, CompactFormatter, Formatter, Serializer};

/// Records have only strings as keys of their maps, so serializing them cannot fail.
pub(super) fn to_bytes(value: &impl Serialize) -> Vec<u8> {
    let mut bytes = Vec::with_capacity(128);
    let written = value.serialize(&mut Serializer::with_formatter(&mut bytes, Jackson));
    debug_assert!(written.is_ok(), "the maps of a record have only strings as keys");
    bytes
}

struct Jackson;

impl Formatter for Jackson {
    /// Characters beyond 16 bits become two escapes.
    fn write_string_fragment<W: ?Sized + Write>(
        &mut self,
        writer: &mut W,
        fragment: &str,
    ) -> io::Result<()> {
        if fragment.is_ascii() {
            return writer.write_all(fragment.as_bytes());
        }
        fragment.chars().try_for_each(|character| match *character.encode_utf16(&mut [0; 2]) {
            [high, low] => write!(writer, "\\u{high:04X}\\u{low:04X}"),
            _ => write!(writer, "{character}"),
        })
    }

    /// Hexadecimal digits are in upper case.
    fn write_char_escape<W: ?Sized + Write>(
        &mut self,
        writer: &mut W,
        escape: CharEscape,
    ) -> io::Result<()> {
        match escape {
            CharEscape::AsciiControl(byte) => write!(writer, "\\u{byte:04X}"),
            _ => CompactFormatter.write_char_escape(writer, escape),
        }
    }
}
