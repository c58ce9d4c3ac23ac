//! Cells that are valid for their field, but whose meaning the other rows of the file put in doubt.

use chronik_admin::command_line::quote;
use chronik_schema::fields::{Field, FieldKind};

use super::{
    cell::{self, DATABASE_NULL},
    time::{self, TimeFormat, TimeRules},
};
use crate::load::LoadError;

/// What the rows so far show about a column with a field.
#[derive(Default)]
pub(super) struct FieldWatch {
    /// The format of its first number, if it has dates.
    date_format: Option<TimeFormat>,
    has_zero: bool,
    has_written_time: bool,
    has_taken_default: bool,
    has_lost_empty_text: bool,
}

impl FieldWatch {
    /// Refuses a column with both `20260131` and days since 1970. Beside the first form, `0` stands for no date.
    pub fn check_date(
        &mut self,
        cell: &str,
        field: &Field,
        times: &TimeRules,
        line: u64,
    ) -> Result<(), LoadError> {
        let FieldKind::Time(time) = field.kind else { return Ok(()) };
        if times.format.is_none() {
            self.check_zero(cell.trim(), &field.name, TimeFormat::of_unit(time.unit), line)?;
        }

        let Some(format) = times.guessed_format(cell.trim(), time) else { return Ok(()) };
        if *self.date_format.get_or_insert(format) == format {
            return Ok(());
        }

        let cause =
            format!("the column {} has dates such as 20260131, and other numbers", field.name);
        Err(LoadError::at(line, cause).help("Leave a cell empty if it has no date."))
    }

    /// Refuses `0` beside `2026-01-31`. It is more likely a missing time than the start of 1970.
    fn check_zero(
        &mut self,
        cell: &str,
        column: &str,
        raw: TimeFormat,
        line: u64,
    ) -> Result<(), LoadError> {
        self.has_zero |= cell == "0";
        self.has_written_time = self.has_written_time || time::is_written(cell);
        if !(self.has_zero && self.has_written_time) {
            return Ok(());
        }

        let cause =
            format!("the column {column} has written dates, and 0, which can stand for no date");
        let option = quote(&format!("{column}={}", raw.name()));
        let help = format!(
            "Leave a cell empty if it has no date. With `--time-format {option}`, 0 is the start of 1970."
        );
        Err(LoadError::at(line, cause).help(help))
    }

    /// The warning for the first empty cell that can mean null, but gets a default.
    pub fn default_warning(&mut self, cell: &str, field: &Field, line: u64) -> Option<String> {
        let is_first =
            cell.is_empty() && field.is_nullable && field.has_default && !self.has_taken_default;
        self.has_taken_default |= is_first;
        is_first.then(|| {
            format!(
                "line {line}: empty cells in the column {} get the default of its field, and not null. \
                 Write {DATABASE_NULL} for null.",
                field.name
            )
        })
    }

    /// The warning for the first `""`. That is empty text for PostgreSQL, but null in files that quote each cell.
    pub fn empty_text_warning(&mut self, field: &Field, line: u64) -> Option<String> {
        let is_replaced = field.kind == FieldKind::Text && (field.is_nullable || field.has_default);
        let is_first = is_replaced && !self.has_lost_empty_text;
        self.has_lost_empty_text |= is_first;
        is_first.then(|| {
            format!(
                "line {line}: \"\" in the column {} becomes null or the default of its field, as each empty cell does. \
                 To keep empty text, load the rows as JSON.",
                field.name
            )
        })
    }
}

/// Finds the text format of PostgreSQL and MySQL, in which `a\nb` has a line break. In other files, it is a path of Windows.
#[derive(Default)]
pub(super) struct EscapeWatch {
    has_database_null: bool,
    first_escape_line: Option<u64>,
    has_warned: bool,
}

impl EscapeWatch {
    /// Refuses backslashes in a file with `\N`. Without that proof, returns a warning for the first likely escape.
    pub fn check(
        &mut self,
        cell: &str,
        field: &Field,
        line: u64,
    ) -> Result<Option<String>, LoadError> {
        const CSV_HELP: &str =
            "Export the table as CSV, as with PostgreSQL's `(FORMAT csv, HEADER)`.";

        let is_binary = || field.kind == FieldKind::Bytes && cell::bytes(cell).is_some();
        let has_backslash = cell != DATABASE_NULL && cell.contains('\\') && !is_binary();
        self.has_database_null |= cell == DATABASE_NULL;
        if has_backslash {
            self.first_escape_line.get_or_insert(line);
        }

        if let Some(line) = self.first_escape_line.filter(|_| self.has_database_null) {
            let cause = format!(
                "a backslash can be an escape of a database, because the file has {DATABASE_NULL} for null"
            );
            let help = format!(
                "{CSV_HELP} If backslashes are ordinary characters, leave the cells with {DATABASE_NULL} empty."
            );
            return Err(LoadError::at(line, cause).help(help));
        }

        let is_likely = || [r"\n", r"\r", r"\t", r"\\"].iter().any(|escape| cell.contains(escape));
        let is_first = has_backslash && !self.has_warned && is_likely();
        self.has_warned |= is_first;
        Ok(is_first.then(|| format!("line {line}: backslashes stay as they are, also if they are the escapes of a database. {CSV_HELP}")))
    }
}
