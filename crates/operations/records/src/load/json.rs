//! JSON values in a file. Each becomes one line, and keeps the spelling of its numbers and the order of its fields.

use std::{
    cell::Cell,
    fmt,
    io::{self, BufRead as _, BufReader, Read},
};

use chronik_schema::json::compact;
use serde::de::{Deserializer as _, IgnoredAny, SeqAccess, Visitor};
use serde_json::{Deserializer, value::RawValue};

use super::{ENTRY_BYTES_MAX, Entry, LoadError, Recipient, decoded, lines};

/// Whether a line begins an object or an array that continues in the next one.
pub(super) fn is_unfinished(line: &[u8]) -> bool {
    matches!(line.trim_ascii_start().first(), Some(b'{' | b'['))
        && serde_json::from_slice::<IgnoredAny>(line).is_err_and(|error| error.is_eof())
}

/// Reads one value from each line that is not empty.
pub(super) fn read_lines(
    input: Box<dyn Read + '_>,
    recipient: &mut dyn Recipient,
) -> Result<(), LoadError> {
    let mut checked = CheckedLines { recipient, error: None };
    lines::read(input, false, &mut checked)?;
    checked.error.map_or(Ok(()), Err)
}

struct CheckedLines<'r> {
    recipient: &'r mut dyn Recipient,
    error: Option<LoadError>,
}

impl Recipient for CheckedLines<'_> {
    fn take(&mut self, entry: Entry, _: bool) -> bool {
        if entry.bytes.trim_ascii().is_empty() {
            return true;
        }
        if let Err(error) = serde_json::from_slice::<&RawValue>(&entry.bytes) {
            let help = "Each line must be one JSON value. `--input json` reads an array or indented objects.";
            self.error = Some(LoadError::at(entry.line, cause_of(&error)).help(help));
            return false;
        }
        // The available lines can all be empty.
        self.recipient.take(entry, true)
    }

    fn note(&mut self, text: String) {
        self.recipient.note(text);
    }
}

/// Reads the elements of one array, or any number of other values.
pub(super) fn read_values(
    input: Box<dyn Read + '_>,
    recipient: &mut dyn Recipient,
) -> Result<(), LoadError> {
    let position = Position { line: Cell::new(1), entry_bytes: Cell::new(0) };
    let mut input = Tracked { input: BufReader::new(decoded(input, None)), position: &position };
    let is_array = input.peek_after_space()? == Some(b'[');

    let mut values = Values { recipient, position: &position, has_enough: false };
    let mut parser = Deserializer::from_reader(input);
    let result = match is_array {
        true => parser.deserialize_seq(&mut values).and_then(|()| parser.end()),
        false => values.take_all(parser.into_iter()),
    };

    match result {
        Err(error) if !values.has_enough => {
            let help = "The input must be one JSON array, or JSON values in a row, in UTF-8. `--input jsonl` reads an \
                        array in each line.";
            Err(LoadError::at(position.line.get(), cause_of(&error)).help(help))
        }
        _ => Ok(()),
    }
}

/// The error without the parser's position.
fn cause_of(error: &serde_json::Error) -> String {
    let text = error.to_string();
    let cause = text.rsplit_once(" at line ").map_or(&*text, |(cause, _)| cause);
    format!("invalid JSON: {cause}")
}

/// The progress of the parser, which reads one byte at a time.
struct Position {
    line: Cell<u64>,
    entry_bytes: Cell<usize>,
}

struct Tracked<'p, R> {
    input: BufReader<R>,
    position: &'p Position,
}

impl<R: Read> Tracked<'_, R> {
    fn peek_after_space(&mut self) -> io::Result<Option<u8>> {
        loop {
            match self.input.fill_buf()?.first().copied() {
                Some(byte) if byte.is_ascii_whitespace() => self.read_exact(&mut [0])?,
                other => return Ok(other),
            }
        }
    }
}

impl<R: Read> Read for Tracked<'_, R> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let Position { line, entry_bytes } = self.position;
        let length = self.input.read(buffer)?;
        line.set(line.get() + line_ends(buffer.get(..length).unwrap_or_default()));
        entry_bytes.set(entry_bytes.get() + length);
        if entry_bytes.get() > ENTRY_BYTES_MAX {
            let limit = ENTRY_BYTES_MAX >> 20;
            return Err(io::Error::other(format!("a value is larger than {limit} MiB")));
        }
        Ok(length)
    }
}

fn line_ends(bytes: &[u8]) -> u64 {
    bytes.iter().map(|byte| u64::from(*byte == b'\n')).sum()
}

struct Values<'v> {
    recipient: &'v mut dyn Recipient,
    position: &'v Position,
    has_enough: bool,
}

impl Values<'_> {
    fn take_all<E>(
        &mut self,
        values: impl Iterator<Item = Result<Box<RawValue>, E>>,
    ) -> Result<(), E> {
        for value in values {
            let value = value?;
            let text = value.get().as_bytes();
            let line = self.position.line.get().saturating_sub(line_ends(text));
            let bytes = compact(text).map_or_else(|| text.to_vec(), String::into_bytes);

            self.position.entry_bytes.set(0);
            self.has_enough = !self.recipient.take(Entry::new(line, bytes), true);
            if self.has_enough {
                break;
            }
        }
        Ok(())
    }
}

impl<'de> Visitor<'de> for &mut Values<'_> {
    type Value = ();

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("an array")
    }

    fn visit_seq<A: SeqAccess<'de>>(self, mut array: A) -> Result<(), A::Error> {
        self.take_all(std::iter::from_fn(|| array.next_element().transpose()))
    }
}
