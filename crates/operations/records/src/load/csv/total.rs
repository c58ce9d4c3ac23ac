//! The check for a last row with sums. As a record, it would count each amount twice.

use super::{
    CsvOptions,
    header::Header,
    number::{self, DecimalMark},
    rows::Row,
};
use crate::load::LoadError;

/// The labels that spreadsheets give to such a row, in lower case.
const LABELS: [&str; 9] = [
    "total",
    "totals",
    "grand total",
    "sum",
    "summe",
    "gesamt",
    "gesamtergebnis",
    "totale",
    "totaal",
];

/// Watches the first column, which has the label.
pub(super) struct TotalCheck {
    /// Its position and its name; `None` if no row can be a total.
    column: Option<(usize, String)>,
    /// Whether the cells so far are numbers; `None` before the first.
    has_only_numbers: Option<bool>,
}

impl TotalCheck {
    pub fn new(header: &Header, options: &CsvOptions) -> Self {
        let mut columns = header.columns();
        let first = columns.next().filter(|_| columns.next().is_some());
        let first = first.filter(|(_, name)| !options.text_columns.iter().any(|text| text == name));
        let column = first.filter(|_| !header.is_of_export).map(|(at, name)| (at, name.to_owned()));

        // A schema decides by itself whether a word can follow numbers.
        Self { column, has_only_numbers: options.schema.is_some().then_some(false) }
    }

    /// Takes the next row. Returns the error for the case that no other follows it.
    pub fn examine(&mut self, row: &Row) -> Option<LoadError> {
        let (position, name) = self.column.as_ref()?;
        let cell =
            row.cells.get(*position).map(|cell| cell.trim()).filter(|cell| !cell.is_empty())?;

        let label = cell.trim_end_matches(':');
        let is_known = LABELS.iter().any(|known| label.eq_ignore_ascii_case(known));
        let is_word = cell.contains(char::is_alphabetic) && !cell.contains(char::is_numeric);
        let is_label = is_known || is_word && self.has_only_numbers == Some(true);

        if self.has_only_numbers != Some(false) {
            let is_number =
                DecimalMark::ALL.iter().any(|mark| number::parse(cell, *mark).is_some());
            self.has_only_numbers = Some(is_number);
        }

        is_label.then(|| {
            let cause = format!("the last row begins with {cell}, so it looks like a total");
            let help =
                format!("Remove the row. If it is a record, add `--text` for the column {name}.");
            LoadError::at(row.line, cause).help(help)
        })
    }
}
