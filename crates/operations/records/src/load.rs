//! The values of records from a file: its lines, the rows of CSV, JSON values, or all its bytes.
//!
//! **Invariants**
//! - The memory does not grow with the file.
//! - CSV and JSON that can be read twice are checked first, so that a fault in the last line leaves no half-loaded topic.
//!   For CSV, that includes the schema of the values.

mod csv;
mod json;
pub mod lines;

use std::{
    fmt,
    io::{self, Read},
    path::Path,
};

use chronik_env::stream::{self, RedirectedFile};
use encoding_rs_io::DecodeReaderBytesBuilder;

pub use self::csv::{CsvOptions, DecimalMark, TimeFormat};

/// Limit of one row of CSV or one JSON value. A missing quote or bracket would otherwise take the whole file.
const ENTRY_BYTES_MAX: usize = 128 << 20;
/// Limit of a file that is one record.
const WHOLE_BYTES_MAX: u64 = 1 << 30;

const LINES_HELP: &str =
    "The input begins like indented JSON in UTF-8. `--input lines` makes a record of each line.";

/// The place of the bytes.
#[derive(Clone, Copy, Debug)]
pub enum Source<'s> {
    /// Standard input, which is read once.
    StandardInput,
    /// The file behind standard input.
    Redirected(&'s RedirectedFile),
    /// A file or a named pipe.
    File(&'s Path),
    /// Memory.
    Bytes(&'s [u8]),
}

impl<'s> Source<'s> {
    fn open(self) -> Result<Box<dyn Read + 's>, LoadError> {
        match self {
            Self::StandardInput => Ok(Box::new(io::stdin())),
            Self::Redirected(file) => Ok(Box::new(file.reader())),
            Self::Bytes(bytes) => Ok(Box::new(bytes)),
            Self::File(path) => stream::open(path).map_err(|error| LoadError {
                is_missing: true,
                ..LoadError::new(format!("{}: {error}", path.display()))
            }),
        }
    }

    fn can_be_read_twice(self) -> bool {
        match self {
            Self::StandardInput => false,
            Self::File(path) => !stream::is_stream(path),
            Self::Redirected(_) | Self::Bytes(_) => true,
        }
    }
}

/// The way in which the bytes are divided into records.
#[derive(Clone, Debug)]
pub enum Layout {
    /// Lines, unless the input is one indented JSON object.
    Detected,
    /// Lines of text.
    Lines,
    /// Lines with all their bytes.
    RawLines,
    /// A row of CSV becomes a JSON object.
    Csv(Box<CsvOptions>),
    /// The elements of one array, or several values in a row.
    Json,
    /// One JSON value in each line.
    JsonLines,
    /// All bytes are one record.
    Whole,
}

/// The text of one record.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Entry {
    /// The line in which it begins, counted from 1.
    pub line: u64,
    /// Its bytes.
    pub bytes: Vec<u8>,
    /// The JSON of a row from which keys are taken, if it differs: it has the skipped columns, and times and bytes as
    /// they are written.
    pub whole_row: Option<Vec<u8>>,
}

impl Entry {
    fn new(line: u64, bytes: Vec<u8>) -> Self {
        Self { line, bytes, whole_row: None }
    }
}

/// The receiver of the entries of a file.
pub trait Recipient {
    /// Takes an entry. `is_last_available` says that the next one can take any time. Returns false to end the reading.
    fn take(&mut self, entry: Entry, is_last_available: bool) -> bool;

    /// Takes a sentence about the way in which the file is read.
    fn note(&mut self, text: String);

    /// Takes a sentence about a result that the user may not expect.
    fn warn(&mut self, text: String) {
        self.note(text);
    }

    /// Takes the number of entries, if that is known before the first.
    fn expect(&mut self, _entries: u64) {}
}

/// Counts the entries of a first pass.
#[derive(Default)]
struct Counter(u64);

impl Recipient for Counter {
    fn take(&mut self, _: Entry, _: bool) -> bool {
        self.0 += 1;
        true
    }

    fn note(&mut self, _: String) {}
}

/// The reason why a file cannot be read.
#[derive(Debug)]
pub struct LoadError {
    /// The cause, with its line.
    pub message: String,
    /// The remedy.
    pub help: Option<String>,
    /// Whether the file cannot be opened.
    pub is_missing: bool,
    /// Whether the quotes of CSV do not enclose a cell.
    is_about_quote: bool,
}

impl LoadError {
    fn new(message: impl Into<String>) -> Self {
        Self { message: message.into(), help: None, is_missing: false, is_about_quote: false }
    }

    fn at(line: u64, cause: impl fmt::Display) -> Self {
        Self::new(format!("line {line}: {cause}"))
    }

    fn help(self, help: impl Into<String>) -> Self {
        Self { help: Some(help.into()), ..self }
    }
}

impl From<io::Error> for LoadError {
    fn from(error: io::Error) -> Self {
        Self::new(format!("input: {error}"))
    }
}

/// Reads all entries. It blocks.
///
/// # Errors
/// The source cannot be read, or does not have the layout.
pub fn read(
    source: Source<'_>,
    layout: &Layout,
    recipient: &mut dyn Recipient,
) -> Result<(), LoadError> {
    type ReadEntries = fn(Box<dyn Read + '_>, &mut dyn Recipient) -> Result<(), LoadError>;
    let read_json: ReadEntries = match layout {
        Layout::Detected => return read_detected(source, recipient),
        Layout::Lines => return Ok(lines::read(source.open()?, false, recipient)?),
        Layout::RawLines => return Ok(lines::read(source.open()?, true, recipient)?),
        Layout::Whole => return read_whole(source, recipient),
        Layout::Csv(options) => return csv::read(source, options, recipient),
        Layout::Json => json::read_values,
        Layout::JsonLines => json::read_lines,
    };

    if source.can_be_read_twice() {
        let mut counter = Counter::default();
        read_json(source.open()?, &mut counter)?;
        recipient.expect(counter.0);
    }
    read_json(source.open()?, recipient)
}

/// Reads lines, unless these would be the fragments of an indented JSON value.
fn read_detected(source: Source<'_>, recipient: &mut dyn Recipient) -> Result<(), LoadError> {
    let mut input = source.open()?;
    let start = lines::read_first_line(&mut input)?;
    let first_line = lines::text_of_first(&start);
    let input = Box::new(start.as_slice().chain(input));

    if !json::is_unfinished(&first_line) {
        return Ok(lines::read(input, false, recipient)?);
    }

    // The rest of a pipe cannot be checked, so only the layout of a formatter counts there.
    let is_formatted = matches!(first_line.trim_ascii(), b"{" | b"[");
    let checked = match source.can_be_read_twice() {
        true => Some(json::read_values(source.open()?, &mut Counter::default())),
        false => None,
    };
    match checked {
        Some(Err(error)) if is_formatted => return Err(error.help(LINES_HELP)),
        Some(Err(_)) | None if !is_formatted => {
            let hint = "The first line is incomplete JSON, but each line becomes a record. `--input json` reads values \
                        of several lines.";
            recipient.note(hint.to_owned());
            return Ok(lines::read(input, false, recipient)?);
        }
        _ => {}
    }

    if first_line.trim_ascii().starts_with(b"[") {
        return Err(LoadError::new("the input is a JSON array, whose lines are no records").help(
            "`--input json` makes a record of each element, `--input whole` of the file, and `--input lines` of each line.",
        ));
    }
    recipient.note("The input is indented JSON, so each object is one record.".to_owned());
    json::read_values(input, recipient)
}

fn read_whole(source: Source<'_>, recipient: &mut dyn Recipient) -> Result<(), LoadError> {
    let mut bytes = Vec::new();
    source.open()?.take(WHOLE_BYTES_MAX + 1).read_to_end(&mut bytes)?;
    if bytes.len() as u64 > WHOLE_BYTES_MAX {
        return Err(LoadError::new("the input is larger than 1 GiB, the limit of one record"));
    }
    recipient.take(Entry::new(1, bytes), true);
    Ok(())
}

/// The text in UTF-8, without a byte order mark. Without `encoding` and such a mark, the bytes stay unchecked.
fn decoded<'r>(
    input: impl Read + 'r,
    encoding: Option<&'static encoding_rs::Encoding>,
) -> impl Read + 'r {
    DecodeReaderBytesBuilder::new()
        .encoding(encoding.filter(|encoding| *encoding != encoding_rs::UTF_8))
        .bom_override(true)
        .strip_bom(true)
        .utf8_passthru(true)
        .build(input)
}

#[cfg(test)]
mod tests;
