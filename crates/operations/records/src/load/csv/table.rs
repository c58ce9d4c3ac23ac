//! The rows below the header of a file, whose encoding, separator and quoting are detected from its start.

use std::io::Read;

use super::{
    CsvOptions,
    header::{self, Header},
    rows::{Dialect, Row, Rows},
    total::TotalCheck,
};
use crate::{
    export,
    load::{LoadError, Source, decoded},
};

/// The start of a file in which its separator and its header are searched.
const SAMPLE_BYTES: u64 = 256 << 10;
pub(super) const NO_QUOTING_NOTE: &str =
    "A quote does not enclose its cell, so all quotes are read as ordinary characters.";

pub(super) struct Table<'s> {
    pub dialect: Dialect,
    pub header: Header,
    rows: Rows<Box<dyn Read + 's>>,
    /// Whether the start of the file, and not the user, has turned quoting off.
    has_shown_no_quoting: bool,
    /// Whether no name in the header has quotes.
    has_bare_header: bool,
    total: TotalCheck,
    /// The row after one that could have been a total.
    ahead: Option<Row>,
}

impl<'s> Table<'s> {
    pub fn open(source: Source<'s>, options: &CsvOptions) -> Result<Self, LoadError> {
        let encoding = options.encoding.as_deref().map(encoding_named).transpose()?;
        let mut input = decoded(source.open()?, encoding);
        let mut sample = Vec::new();
        input.by_ref().take(SAMPLE_BYTES).read_to_end(&mut sample)?;
        refuse_other_formats(&sample)?;

        let is_whole = (sample.len() as u64) < SAMPLE_BYTES;
        let bare = bare_header(&sample, is_whole, options);
        let has_bare_header = bare.is_some();
        let unquoted = bare.filter(|(dialect, _)| has_stray_quote(&sample, is_whole, *dialect));
        let has_shown_no_quoting = unquoted.is_some() && !options.has_no_quoting;
        let (dialect, header) = match unquoted {
            Some(found) => found,
            None => header::find(&sample, is_whole, options, !options.has_no_quoting)?,
        };

        let input: Box<dyn Read> = Box::new(std::io::Cursor::new(sample).chain(input));
        Ok(Self {
            rows: Rows::new(input, dialect),
            total: TotalCheck::new(&header, options),
            dialect,
            header,
            has_shown_no_quoting,
            has_bare_header,
            ahead: None,
        })
    }

    /// Whether a stray quote in a later row would show that the file has no quoting.
    pub fn can_lack_quoting(&self) -> bool {
        self.has_bare_header && self.dialect.has_quoting
    }

    /// What was detected, if the user may not expect it.
    pub fn notes(&self) -> Vec<String> {
        let mut notes = Vec::new();
        if self.header.has_title {
            let line = self.header.line;
            notes.push(format!("The header is in line {line}; the lines above it are left out."));
        }
        if self.has_shown_no_quoting {
            notes.push(NO_QUOTING_NOTE.to_owned());
        }
        notes
    }

    /// The next row with a value. It has one cell for each column.
    pub fn next(&mut self) -> Result<Option<Row>, LoadError> {
        let next = match self.ahead.take() {
            Some(row) => Some(row),
            None => self.read_row()?,
        };
        let Some(row) = next else { return Ok(None) };

        // Only the last row can be a total. So a pipe waits for the following row here, and nowhere else.
        if let Some(refusal) = self.total.examine(&row) {
            self.ahead = Some(self.read_row()?.ok_or(refusal)?);
        }
        Ok(Some(row))
    }

    fn read_row(&mut self) -> Result<Option<Row>, LoadError> {
        while let Some(row) = self.rows.next()? {
            // Files that were joined repeat their header.
            if row.line <= self.header.line || row.is_empty() || self.header.is_repeated_by(&row) {
                continue;
            }

            let mut row = self.header.fit(row)?;
            if self.header.is_of_export {
                row.cells.iter_mut().for_each(|cell| *cell = export::original_text(cell));
            }
            return Ok(Some(row));
        }
        Ok(None)
    }
}

/// The header of a file with tabs and without quoting, if the sample can be read in that way.
///
/// Databases and scripts write TSV without quoting, and spreadsheets with it. Files with other separators always have it.
fn bare_header(sample: &[u8], is_whole: bool, options: &CsvOptions) -> Option<(Dialect, Header)> {
    if !sample.contains(&b'\t') {
        return None;
    }
    let (dialect, header) = header::find(sample, is_whole, options, false).ok()?;
    let has_quotes = header.names.iter().flatten().any(|name| name.starts_with('"'));
    (dialect.delimiter == b'\t' && !has_quotes).then_some((dialect, header))
}

fn has_stray_quote(sample: &[u8], is_whole: bool, dialect: Dialect) -> bool {
    let mut rows = Rows::new(sample, Dialect { has_quoting: true, ..dialect });
    loop {
        match rows.next() {
            Ok(Some(row)) if row.check_quotes().is_err() => return true,
            Ok(Some(_)) => {}
            Ok(None) => return false,
            // The end of a sample can be inside a quoted cell.
            Err(error) => return error.is_about_quote && is_whole,
        }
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
