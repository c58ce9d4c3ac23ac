//! The cells of each row, with its line.

use std::io::{BufRead as _, BufReader, Chain, Read};

use csv_core::{ReadFieldResult, ReaderBuilder};

use crate::records::load::{ENTRY_BYTES_MAX, LoadError};

/// Limit of the cells in a row, which is that of spreadsheets.
const CELLS_MAX: usize = 16_384;
const QUOTE_HELP: &str = "Close the quote. A quote inside a quoted cell is written twice.";

pub(super) struct Row {
    /// The line in which it begins.
    pub line: u64,
    pub cells: Vec<String>,
}

impl Row {
    pub fn is_empty(&self) -> bool {
        self.filled().next().is_none()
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
    line_ends: u64,
    last_byte: u8,
    /// The first line of the current row, and the last so far.
    row_lines: Option<(u64, u64)>,
    row_bytes: usize,
    row_quotes: usize,
}

impl Scan {
    fn add(&mut self, bytes: &[u8]) {
        self.row_bytes += bytes.len();
        for &byte in bytes {
            match byte {
                b'\n' if self.last_byte == b'\r' => {}
                b'\n' | b'\r' => self.line_ends += 1,
                _ => {
                    let line = self.line_ends + 1;
                    self.row_lines.get_or_insert((line, line)).1 = line;
                    self.row_quotes += usize::from(byte == b'"');
                }
            }
            self.last_byte = byte;
        }
    }

    fn first_line(&self) -> u64 {
        self.row_lines.map_or(self.line_ends + 1, |(first, _)| first)
    }

    /// Whether a stray quote has joined lines. The parser accepts all input.
    fn has_joined_lines(&self) -> bool {
        self.row_lines.is_some_and(|(first, last)| first < last) && self.row_quotes % 2 == 1
    }
}

impl<R: Read> Rows<R> {
    pub fn new(input: R, delimiter: u8) -> Self {
        let parser = ReaderBuilder::new().delimiter(delimiter).build();
        Self { input: BufReader::new(input.chain(&b"\n"[..])), parser, scan: Scan::default() }
    }

    pub fn next(&mut self) -> Result<Option<Row>, LoadError> {
        self.scan = Scan { row_lines: None, row_bytes: 0, row_quotes: 0, ..self.scan };
        let mut cells = Vec::new();
        let mut cell = Vec::new();
        let mut output = [0; 256];
        loop {
            let input = self.input.fill_buf()?;
            if input.is_empty() {
                return match self.scan.row_lines {
                    Some(_) => Err(self.unclosed_quote()),
                    None => Ok(None),
                };
            }

            let (result, consumed, written) = self.parser.read_field(input, &mut output);
            self.scan.add(input.get(..consumed).unwrap_or_default());
            self.input.consume(consumed);
            cell.extend_from_slice(output.get(..written).unwrap_or_default());
            self.check_size(cells.len())?;

            let ReadFieldResult::Field { record_end } = result else { continue };
            cells.push(self.text_of(std::mem::take(&mut cell))?);
            if record_end {
                return match self.scan.has_joined_lines() {
                    true => Err(self.unclosed_quote()),
                    false => Ok(Some(Row { line: self.scan.first_line(), cells })),
                };
            }
        }
    }

    fn check_size(&self, cells: usize) -> Result<(), LoadError> {
        if self.scan.row_bytes <= ENTRY_BYTES_MAX && cells < CELLS_MAX {
            return Ok(());
        }
        let limit = ENTRY_BYTES_MAX >> 20;
        let cause = format!("the row has more than {limit} MiB or {CELLS_MAX} cells");
        Err(LoadError::at(self.scan.first_line(), cause)
            .help("Look for a quote that is not closed."))
    }

    fn text_of(&self, cell: Vec<u8>) -> Result<String, LoadError> {
        String::from_utf8(cell).map_err(|_| {
            LoadError::at(self.scan.first_line(), "the text is not UTF-8").help(
                "Save the file as CSV UTF-8, or name its encoding. Excel in Western countries needs \
                 `--encoding windows-1252`.",
            )
        })
    }

    fn unclosed_quote(&self) -> LoadError {
        LoadError::at(self.scan.first_line(), "a quote is not closed").help(QUOTE_HELP)
    }
}
