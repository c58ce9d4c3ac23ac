//! CSV with a header, as programs and spreadsheets save it. Each row becomes a JSON object.
//!
//! ```text
//! bytes ─► rows ─► table ─► columns ─┬─► by the field of the schema: cell, time
//!                                    └─► by the cells of the column: evidence
//! ```
//!
//! **Invariants**
//! - What has two readings stays text with a warning, or is an error that names the option which decides.
//! - A pipe gives the records of the same file, or says at which row it differs.

mod cell;
mod column;
mod columns;
mod evidence;
mod header;
mod key_cell;
mod number;
mod rows;
mod table;
#[cfg(test)]
mod tests;
mod time;
mod total;
mod watch;

use chronik_registry_client::Encoder;

use self::{columns::Columns, table::Table};
pub use self::{number::DecimalMark, time::TimeFormat};
use super::{LoadError, Recipient, Source};

/// The rows of a pipe that decide the types of the columns.
const SAMPLE_ROWS: usize = 1_000;

/// What the user says about a file. All else is detected.
#[derive(Clone, Debug, Default)]
pub struct CsvOptions {
    /// The character between cells.
    pub delimiter: Option<u8>,
    /// Whether a quote is an ordinary character.
    pub has_no_quoting: bool,
    /// The name of the character encoding, for a file without a byte order mark.
    pub encoding: Option<String>,
    /// The line of the header, counted from 1.
    pub header_line: Option<u64>,
    /// The character before the fraction of a number.
    pub decimal_mark: Option<DecimalMark>,
    /// The columns that are text, also if they have only digits.
    pub text_columns: Vec<String>,
    /// The columns that the values do not get.
    pub skipped_columns: Vec<String>,
    /// What the numbers in columns of dates and timestamps are.
    pub time_formats: Vec<(String, TimeFormat)>,
    /// The zone of times that have none: a name or an offset.
    pub time_zone: Option<String>,
    /// The schema of the values, whose fields decide the types of their columns.
    pub schema: Option<Encoder>,
    /// The schema of keys that are taken from the rows. Its fields decide how their times and bytes are converted.
    pub key_schema: Option<Encoder>,
}

pub(super) fn read(
    source: Source<'_>,
    options: &CsvOptions,
    recipient: &mut dyn Recipient,
) -> Result<(), LoadError> {
    match source.can_be_read_twice() {
        true => read_file(source, options, recipient),
        false => read_pipe(Table::open(source, options)?, options, recipient),
    }
}

/// The result of the first pass over a file.
struct Survey {
    columns: Columns,
    rows: u64,
}

fn read_file(
    source: Source<'_>,
    options: &CsvOptions,
    recipient: &mut dyn Recipient,
) -> Result<(), LoadError> {
    let table = Table::open(source, options)?;
    let can_lack_quoting = table.can_lack_quoting();

    // The search for the separator sees only the start of a file, and the first stray quote can come later.
    let mut options = options.clone();
    let Survey { mut columns, rows } = match survey(table, &options) {
        Err(error) if error.is_about_quote && can_lack_quoting => {
            options.has_no_quoting = true;
            recipient.note(table::NO_QUOTING_NOTE.to_owned());
            survey(Table::open(source, &options)?, &options)?
        }
        result => result?,
    };
    let warnings = columns.decide()?;

    if options.schema.is_some() {
        let mut table = Table::open(source, &options)?;
        while let Some(row) = table.next()? {
            columns.check(&columns.entry(&row)?)?;
        }
    }

    let mut table = Table::open(source, &options)?;
    recipient.expect(rows);
    introduce(&table, &columns, warnings, recipient);
    while let Some(row) = table.next()? {
        if !recipient.take(columns.entry(&row)?, false) {
            break;
        }
    }
    Ok(())
}

/// All rows of a file decide the types, so that 12345 is text in a column that has 01234 in its last row.
fn survey(mut table: Table<'_>, options: &CsvOptions) -> Result<Survey, LoadError> {
    let mut columns = Columns::new(&table, options)?;
    let mut rows = 0;
    while let Some(row) = table.next()? {
        columns.survey(&row)?;
        rows += 1;
    }
    Ok(Survey { columns, rows })
}

fn read_pipe(
    mut table: Table<'_>,
    options: &CsvOptions,
    recipient: &mut dyn Recipient,
) -> Result<(), LoadError> {
    let mut columns = Columns::new(&table, options)?;
    let mut sample = Vec::new();
    while sample.len() < SAMPLE_ROWS
        && let Some(row) = table.next()?
    {
        columns.survey(&row)?;
        sample.push(row);
    }
    let warnings = columns.decide()?;

    let mut first_entries = Vec::new();
    for row in sample {
        let entry = columns.entry(&row)?;
        columns.check(&entry)?;
        first_entries.push(entry);
    }

    introduce(&table, &columns, warnings, recipient);
    if !first_entries.into_iter().all(|entry| recipient.take(entry, true)) {
        return Ok(());
    }

    while let Some(row) = table.next()? {
        columns.follow(&row)?.into_iter().for_each(|warning| recipient.warn(warning));
        let entry = columns.entry(&row)?;
        columns.check(&entry)?;
        if !recipient.take(entry, true) {
            break;
        }
    }
    Ok(())
}

/// Says how the file is read.
fn introduce(
    table: &Table<'_>,
    columns: &Columns,
    warnings: Vec<String>,
    recipient: &mut dyn Recipient,
) {
    table.notes().into_iter().chain(columns.notes()).for_each(|note| recipient.note(note));
    warnings.into_iter().for_each(|warning| recipient.warn(warning));
}
