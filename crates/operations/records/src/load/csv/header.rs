//! The search for the separator and the header in the start of a file.

use std::collections::{BTreeMap, BTreeSet};

use chronik_admin::units::plural;

use super::{
    CsvOptions,
    number::{self, DecimalMark},
    rows::{Dialect, Row, Rows},
};
use crate::{export, load::LoadError};

/// If several fit equally, the later one wins: text and numbers often contain commas.
const DELIMITERS: [u8; 4] = *b"|,;\t";
/// The name of a first column without one, in which data frames save their index.
const INDEX_COLUMN: &str = "index";
const HEADER_HELP: &str = "`--header-line N` names the line of the header, and `--delimiter` the character between cells.";

/// The names of the columns.
pub(super) struct Header {
    pub line: u64,
    /// Whether a line above it has text.
    pub has_title: bool,
    /// `None` for a column that must be empty.
    pub names: Vec<Option<String>>,
    /// Whether `consume` has written the file.
    pub is_of_export: bool,
    /// Whether a space follows each separator.
    is_spaced: bool,
}

/// Returns the separator and the header.
pub(super) fn find(
    sample: &[u8],
    is_whole: bool,
    options: &CsvOptions,
    has_quoting: bool,
) -> Result<(Dialect, Header), LoadError> {
    // Excel reads and writes such a first line.
    let declared = match sample {
        [b's', b'e', b'p', b'=', delimiter, b'\r' | b'\n', ..] => Some(*delimiter),
        _ => None,
    };
    let first_line = options.header_line.unwrap_or(if declared.is_some() { 2 } else { 1 });
    let rows_with =
        |delimiter| sample_rows(sample, is_whole, Dialect { delimiter, has_quoting }, first_line);

    let delimiter = options.delimiter.or(declared).unwrap_or_else(|| {
        let scores = DELIMITERS.map(|delimiter| (regularity(&rows_with(delimiter).0), delimiter));
        let fitting = scores.into_iter().filter(|(score, _)| score.is_some());
        fitting.max_by_key(|(score, _)| *score).map_or(b',', |(_, delimiter)| delimiter)
    });

    let (rows, error) = rows_with(delimiter);
    let position = if options.header_line.is_some() { 0 } else { position_of_header(&rows) };
    let Some(row) = rows.get(position) else {
        return Err(
            error.unwrap_or_else(|| LoadError::new("the input has no header").help(HEADER_HELP))
        );
    };
    if options.header_line.is_none() {
        if let ([name], b',', None) =
            (rows.get(..position).unwrap_or_default(), delimiter, options.delimiter)
        {
            refuse_single_column(name, row)?;
        }
        refuse_values(row)?;
    }

    let has_index = rows.iter().skip(position).any(|row| row.filled().next() == Some(0));
    let header = Header { has_title: position > 0, ..Header::new(row, has_index)? };
    Ok((Dialect { delimiter, has_quoting }, header))
}

/// The rows with values from `first_line` on, and the error that has ended them.
fn sample_rows(
    sample: &[u8],
    is_whole: bool,
    dialect: Dialect,
    first_line: u64,
) -> (Vec<Row>, Option<LoadError>) {
    let mut reader = Rows::new(sample, dialect);
    let mut rows = Vec::new();
    let error = loop {
        match reader.next() {
            Ok(Some(row)) if row.line < first_line || row.is_empty() => {}
            Ok(Some(row)) => rows.push(row),
            ended => break ended.err(),
        }
    };

    if !is_whole && rows.len() > 1 {
        rows.pop();
    }
    (rows, error)
}

/// The number of rows that have the most common number of cells, and that number. `None` if that is one.
fn regularity(rows: &[Row]) -> Option<(usize, usize)> {
    let mut by_width = BTreeMap::<usize, usize>::new();
    for row in rows {
        *by_width.entry(row.cells.len()).or_default() += 1;
    }

    // A title, a date and a source can outnumber the rows of a small table.
    let single = by_width.remove(&1).unwrap_or(0);
    let (count, width) = by_width.into_iter().map(|(width, count)| (count, width)).max()?;
    let ends_with_table = rows.last().is_some_and(|last| last.cells.len() == width);
    (count >= single || count > 1 && ends_with_table).then_some((count, width))
}

/// The first row that fills most of the used columns. A title fills one or two.
fn position_of_header(rows: &[Row]) -> usize {
    let width = regularity(rows).map_or(1, |(_, width)| width);
    let of_table = rows.iter().filter(|row| row.cells.len() == width);
    let used = of_table.flat_map(Row::filled).collect::<BTreeSet<_>>().len();

    // Without an empty line after them, such rows can be a header like `Name:,Email`.
    let labelled = rows.iter().take_while(|row| is_labelled_value(row)).count();
    let last_of_title = rows.iter().take(labelled).next_back().zip(rows.get(labelled));
    let is_title = last_of_title.is_some_and(|(last, next)| next.line > last.line + 1);
    let first = if is_title { labelled } else { 0 };
    rows.iter()
        .skip(first)
        .position(|row| row.filled().count() * 2 > used)
        .map_or(0, |found| first + found)
}

/// A line of a title such as `Account:;DE12`.
fn is_labelled_value(row: &Row) -> bool {
    let filled: Vec<&str> =
        row.cells.iter().map(|cell| cell.trim()).filter(|cell| !cell.is_empty()).collect();
    matches!(*filled, [label, value] if label.ends_with(':') && !value.ends_with(':'))
}

/// Refuses a supposed title that can be the name of one column, whose values are like `Smith, John` or `12,50`.
fn refuse_single_column(title: &Row, header: &Row) -> Result<(), LoadError> {
    let ([_], [_, second]) = (&*title.cells, &*header.cells) else { return Ok(()) };
    if header.line > title.line + 1
        || !second.starts_with(|first: char| first == ' ' || first.is_ascii_digit())
    {
        return Ok(());
    }
    let help = format!(
        "For a single column, add `--delimiter ';'`. For a title, add `--header-line {}`.",
        header.line
    );
    Err(LoadError::at(
        title.line,
        "this can be a title, or the name of a single column with commas",
    )
    .help(help))
}

/// Refuses a row with a number. As the header, its values would become the names of all fields.
fn refuse_values(row: &Row) -> Result<(), LoadError> {
    let is_number = |cell: &&String| {
        let is_digits = !cell.is_empty() && cell.bytes().all(|byte| byte.is_ascii_digit());
        is_digits || DecimalMark::ALL.iter().any(|mark| number::parse(cell, *mark).is_some())
    };
    let Some(number) = row.cells.iter().find(is_number) else { return Ok(()) };
    let cause = format!("this is no header, because it has the number {number}");
    let help = format!(
        "Add a line with the names of the columns. If this is that line, add `--header-line {}`.",
        row.line
    );
    Err(LoadError::at(row.line, cause).help(help))
}

fn name_of(cell: &str) -> &str {
    cell.trim_start_matches('\u{feff}').trim()
}

impl Header {
    fn new(row: &Row, has_index: bool) -> Result<Self, LoadError> {
        row.check_quotes()?;
        let name = |cell: &String| Some(name_of(cell).to_owned()).filter(|name| !name.is_empty());
        let mut names: Vec<_> = row.cells.iter().map(name).collect();
        if let Some(first) = names.first_mut().filter(|_| has_index) {
            first.get_or_insert_with(|| INDEX_COLUMN.to_owned());
        }
        while names.pop_if(|last| last.is_none()).is_some() {}

        let mut seen = BTreeSet::new();
        if let Some(name) = names.iter().flatten().find(|name| !seen.insert(*name)) {
            let cause = format!("the header has the name {name} twice");
            return Err(LoadError::at(row.line, cause)
                .help(format!("Rename one of the columns. {HEADER_HELP}")));
        }

        let is_spaced =
            names.len() > 1 && row.cells.iter().skip(1).all(|cell| cell.starts_with(' '));

        let is_of_export = export::is_header(&row.cells);
        if is_of_export {
            names.iter_mut().flatten().for_each(|name| *name = export::original_text(name));
        }
        Ok(Self { line: row.line, has_title: false, names, is_of_export, is_spaced })
    }

    /// The positions and the names of the columns that have one.
    pub fn columns(&self) -> impl Iterator<Item = (usize, &str)> {
        let names = self.names.iter().enumerate();
        names.filter_map(|(position, name)| Some((position, name.as_deref()?)))
    }

    /// Whether a row has the same names. In a single column, that can be a value.
    pub fn is_repeated_by(&self, row: &Row) -> bool {
        let is_same = |(name, cell): (&Option<String>, &String)| {
            let name = name.as_deref().unwrap_or_default();
            name == name_of(cell) || self.is_of_export && name == export::original_text(cell)
        };
        (2..=row.cells.len()).contains(&self.names.len())
            && self.names.iter().zip(&row.cells).all(is_same)
    }

    /// The row with one cell for each column.
    pub fn fit(&self, mut row: Row) -> Result<Row, LoadError> {
        row.check_quotes()?;
        let lacks_name = |position: &usize| self.names.get(*position).is_none_or(Option::is_none);
        if let Some(position) = row.filled().find(lacks_name) {
            let cause =
                format!("cell {} has no name in the header, line {}", position + 1, self.line);
            let help = format!("A cell that contains the separator needs quotes. {HEADER_HELP}");
            return Err(LoadError::at(row.line, cause).help(help));
        }
        if row.cells.len() < self.names.len() {
            let cells = plural(row.cells.len(), "cell");
            let cause = format!(
                "the row has {cells}, and the header in line {} has {}",
                self.line,
                self.names.len()
            );
            return Err(LoadError::at(row.line, cause).help("Complete the row, or remove it."));
        }

        row.cells.truncate(self.names.len());
        for cell in
            row.cells.iter_mut().skip(1).filter(|cell| self.is_spaced && cell.starts_with(' '))
        {
            cell.remove(0);
        }
        Ok(row)
    }
}
