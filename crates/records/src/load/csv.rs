//! CSV with a header, as programs and spreadsheets save it. Each row becomes a JSON object.
//!
//! ```text
//! bytes ─► rows ─► header ─► types of the columns ─► objects
//! ```
//!
//! **Invariant:** what has two readings is an error that names the option which decides.

mod columns;
mod header;
mod number;
mod rows;
mod schema_fields;

use std::io::Read;

use self::{
    columns::Survey,
    header::Header,
    rows::{Row, Rows},
};
pub use self::{number::DecimalMark, schema_fields::SchemaFields};
use super::{Entry, LoadError, Recipient, Source, decoded};

/// The start of a file in which its separator and its header are searched.
const SAMPLE_BYTES: u64 = 256 << 10;
/// The rows of a pipe that decide the types of the columns.
const SAMPLE_ROWS: usize = 1_000;

/// What the user says about a file. All else is detected.
#[derive(Clone, Debug, Default)]
pub struct CsvOptions {
    /// The character between cells.
    pub delimiter: Option<u8>,
    /// The name of the character encoding, for a file without a byte order mark.
    pub encoding: Option<String>,
    /// The line of the header, counted from 1.
    pub header_line: Option<u64>,
    /// The character before the fraction of a number.
    pub decimal_mark: Option<DecimalMark>,
    /// The columns that are text, also if they have only digits.
    pub text_columns: Vec<String>,
    /// The fields of the schema of the values, which decide the types of their columns.
    pub fields: SchemaFields,
}

pub(super) fn read(
    source: Source<'_>,
    options: &CsvOptions,
    recipient: &mut dyn Recipient,
) -> Result<(), LoadError> {
    let mut table = Table::open(source, options)?;
    let mut survey = Survey::new(&table.header, options)?;

    // All rows of a file decide the types, so that 12345 is text in a column that has 01234 in its last row.
    let mut sample = Vec::new();
    if source.can_be_read_twice() {
        let mut count = 0;
        while let Some(row) = table.next()? {
            survey.add(&row);
            count += 1;
        }
        recipient.expect(count);
        table = Table::open(source, options)?;
    } else {
        while sample.len() < SAMPLE_ROWS
            && let Some(row) = table.next()?
        {
            survey.add(&row);
            sample.push(row);
        }
    }

    if sample.len() < SAMPLE_ROWS {
        survey.refuse_total(options)?;
    }
    let columns = survey.decide(options, table.delimiter)?;
    if table.header.has_title {
        recipient.note(format!(
            "The header is in line {}; the lines above it are left out.",
            table.header.line
        ));
    }
    recipient.note(columns.to_string());

    let rest = std::iter::from_fn(|| table.next().transpose());
    for row in sample.into_iter().map(Ok).chain(rest) {
        let row = row?;
        let entry = Entry { line: row.line, bytes: columns.object(&row)?.into_bytes() };
        if !recipient.take(entry, !source.can_be_read_twice()) {
            break;
        }
    }
    Ok(())
}

/// The rows below the header.
struct Table<'s> {
    rows: Rows<Box<dyn Read + 's>>,
    delimiter: u8,
    header: Header,
}

impl<'s> Table<'s> {
    fn open(source: Source<'s>, options: &CsvOptions) -> Result<Self, LoadError> {
        let encoding = options.encoding.as_deref().map(encoding_named).transpose()?;
        let mut input = decoded(source.open()?, encoding);
        let mut sample = Vec::new();
        input.by_ref().take(SAMPLE_BYTES).read_to_end(&mut sample)?;
        refuse_other_formats(&sample)?;

        let is_whole = (sample.len() as u64) < SAMPLE_BYTES;
        let (delimiter, header) = header::find(&sample, is_whole, options)?;
        let input: Box<dyn Read> = Box::new(std::io::Cursor::new(sample).chain(input));
        Ok(Self { rows: Rows::new(input, delimiter), delimiter, header })
    }

    /// The next row with a value. It has one cell for each column.
    fn next(&mut self) -> Result<Option<Row>, LoadError> {
        while let Some(row) = self.rows.next()? {
            // Files that were joined repeat their header.
            if row.line > self.header.line && !row.is_empty() && !self.header.is_repeated_by(&row) {
                return self.header.fit(row).map(Some);
            }
        }
        Ok(None)
    }
}

fn encoding_named(name: &str) -> Result<&'static encoding_rs::Encoding, LoadError> {
    encoding_rs::Encoding::for_label_no_replacement(name.as_bytes()).ok_or_else(|| {
        LoadError::new(format!("the encoding {name} is unknown")).help(
            "Examples are windows-1252, windows-1251, macintosh, shift_jis, gbk and utf-16le.",
        )
    })
}

fn refuse_other_formats(sample: &[u8]) -> Result<(), LoadError> {
    let (cause, help) = match sample {
        [b'P', b'K', 3, 4, ..] | [0xd0, 0xcf, 0x11, 0xe0, ..] => {
            ("a workbook or a ZIP archive", "Save the sheet as CSV UTF-8.")
        }
        [0x1f, 0x8b, ..] => ("compressed", "Unpack it with gunzip."),
        _ if sample.contains(&0) => (
            "binary, or UTF-16 without a byte order mark",
            "For UTF-16, add `--encoding utf-16le`.",
        ),
        [b'{', ..] | [b'[', b'{' | b'\n' | b'\r', ..] => ("JSON", "`--input json` reads it."),
        _ => return Ok(()),
    };
    Err(LoadError::new(format!("the input is not CSV, but {cause}")).help(help))
}
