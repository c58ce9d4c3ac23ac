//! The cells of each row, with its line.

use std::io::{BufRead as _, BufReader, Chain, Read};

use csv_core::{ReadFieldResult, ReaderBuilder};

use crate::load::{ENTRY_BYTES_MAX, LoadError};

/// Limit of the cells in a row, which is that of spreadsheets.
const CELLS_MAX: usize = 16_384;
const QUOTE_HELP: &str = "Close the quote. A quote inside a quoted cell is written twice, and not after a backslash. \
    If quotes are ordinary characters in this file, add `--no-quoting`.";

/// The way in which a row is divided into cells.
#[derive(Clone, Copy, Default)]
pub(super) struct Dialect {
    pub delimiter: u8,
    /// Whether a quote at the start of a cell encloses it.
    pub has_quoting: bool,
}

pub(super) struct Row {
    /// The line in which it begins.
    pub line: u64,
    pub cells: Vec<String>,
    /// The positions of the cells that are written as `""`.
    pub quoted_empty: Vec<usize>,
    has_stray_quote: bool,
}

impl Row {
    pub fn is_empty(&self) -> bool {
        self.filled().next().is_none()
    }

    /// The parser accepts text after a closing quote. It then drops the quotes, or has joined several rows.
    pub fn check_quotes(&self) -> Result<(), LoadError> {
        match self.has_stray_quote {
            true => Err(quote_error(self.line, "a quote is not closed at the end of its cell")),
            false => Ok(()),
        }
    }

    /// The positions of the cells with a value.
    pub fn filled(&self) -> impl Iterator<Item = usize> {
        let cells = self.cells.iter().enumerate();
        cells.filter(|(_, cell)| !cell.trim().is_empty()).map(|(position, _)| position)
    }
}

pub(super) struct Rows<R> {
    /// It ends with a line end, so only a quote that is not closed leaves a row unfinished.
    input: BufReader<Chain<R, &'static [u8]>>,
    parser: csv_core::Reader,
    scan: Scan,
}

/// What the bytes that the parser has consumed show.
#[derive(Default)]
struct Scan {
    dialect: Dialect,
    line_ends: u64,
    last_byte: u8,
    place: Place,
    /// The first line of the current row.
    row_line: Option<u64>,
    row_bytes: usize,
    has_stray_quote: bool,
}

/// The place in a cell.
#[derive(Clone, Copy, Default)]
enum Place {
    #[default]
    Start,
    Unquoted,
    Quoted,
    AfterQuote,
}

impl Scan {
    fn add(&mut self, bytes: &[u8]) {
        self.row_bytes += bytes.len();
        for &byte in bytes {
            match byte {
                b'\n' if self.last_byte == b'\r' => {}
                b'\n' | b'\r' => self.line_ends += 1,
                _ => self.row_line = self.row_line.or(Some(self.line_ends + 1)),
            }
            self.last_byte = byte;
            if self.dialect.has_quoting {
                self.follow_quotes(byte);
            }
        }
    }

    fn follow_quotes(&mut self, byte: u8) {
        let ends_cell = matches!(byte, b'\n' | b'\r') || byte == self.dialect.delimiter;
        self.place = match (self.place, byte) {
            (Place::Start | Place::AfterQuote, b'"') => Place::Quoted,
            (Place::Quoted, b'"') => Place::AfterQuote,
            (Place::Quoted, _) => Place::Quoted,
            _ if ends_cell => Place::Start,
            (place, _) => {
                self.has_stray_quote |= matches!(place, Place::AfterQuote);
                Place::Unquoted
            }
        };
    }

    fn first_line(&self) -> u64 {
        self.row_line.unwrap_or(self.line_ends + 1)
    }
}

impl<R: Read> Rows<R> {
    pub fn new(input: R, dialect: Dialect) -> Self {
        let parser =
            ReaderBuilder::new().delimiter(dialect.delimiter).quoting(dialect.has_quoting).build();
        Self {
            input: BufReader::new(input.chain(&b"\n"[..])),
            parser,
            scan: Scan { dialect, ..Scan::default() },
        }
    }

    pub fn next(&mut self) -> Result<Option<Row>, LoadError> {
        self.scan = Scan { row_line: None, row_bytes: 0, has_stray_quote: false, ..self.scan };
        let mut cells = Vec::new();
        let mut cell = Vec::new();
        let mut quoted_empty = Vec::new();
        let mut has_quote = false;
        let mut output = [0; 256];
        loop {
            let input = self.input.fill_buf()?;
            if input.is_empty() {
                return match self.scan.row_line {
                    Some(_) => Err(quote_error(self.scan.first_line(), "a quote is not closed")),
                    None => Ok(None),
                };
            }

            let (result, consumed, written) = self.parser.read_field(input, &mut output);
            let scanned = input.get(..consumed).unwrap_or_default();
            has_quote |= scanned.contains(&b'"');
            self.scan.add(scanned);
            self.input.consume(consumed);
            cell.extend_from_slice(output.get(..written).unwrap_or_default());
            self.check_size(cells.len())?;

            let ReadFieldResult::Field { record_end } = result else { continue };
            if std::mem::take(&mut has_quote) && cell.is_empty() {
                quoted_empty.push(cells.len());
            }
            cells.push(self.text_of(std::mem::take(&mut cell))?);
            if record_end {
                let has_stray_quote = self.scan.has_stray_quote;
                return Ok(Some(Row {
                    line: self.scan.first_line(),
                    cells,
                    quoted_empty,
                    has_stray_quote,
                }));
            }
        }
    }

    fn check_size(&self, cells: usize) -> Result<(), LoadError> {
        if self.scan.row_bytes <= ENTRY_BYTES_MAX && cells < CELLS_MAX {
            return Ok(());
        }
        let limit = ENTRY_BYTES_MAX >> 20;
        let cause = format!("the row has more than {limit} MiB or {CELLS_MAX} cells");
        match self.scan.place {
            Place::Quoted => Err(quote_error(self.scan.first_line(), &cause)),
            _ => Err(LoadError::at(self.scan.first_line(), cause)
                .help("Check the separator and the line ends.")),
        }
    }

    fn text_of(&self, cell: Vec<u8>) -> Result<String, LoadError> {
        String::from_utf8(cell).map_err(|_| {
            LoadError::at(self.scan.first_line(), "the text is not UTF-8").help(
                "Save the file as CSV UTF-8, or name its encoding. Excel in Western countries needs \
                 `--encoding windows-1252`.",
            )
        })
    }
}

fn quote_error(line: u64, cause: &str) -> LoadError {
    LoadError { is_about_quote: true, ..LoadError::at(line, cause).help(QUOTE_HELP) }
}
