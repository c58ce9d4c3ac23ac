//! Standard output has what Kafka's tools print there. All that we add goes to standard error.

use std::{
    fmt::{Debug, UpperExp},
    io::{self, Write},
};

use chronik_admin::lookup::Unchecked;
use chronik_cli::Failure;

use crate::Result;

/// A row of a table: the title of each column, with the cell.
pub(crate) type Row = Vec<(&'static str, String)>;

/// Prints a line of the result.
pub(crate) fn print(line: &str) -> Result {
    Ok(writeln!(io::stdout(), "{line}")?)
}

/// Prints a line to standard error, which can be closed.
pub(crate) fn note(line: &str) {
    let _ = writeln!(io::stderr(), "{line}");
}

/// Prints an error that scripts search in the standard output of Kafka's tools, and fails.
pub(crate) fn fail<T>(line: &str) -> Result<T> {
    print(line)?;
    Err(Failure::other(""))
}

/// Fails if there are errors, and reports them all: the other parts of the change have taken effect.
pub(crate) fn fail_if_any(errors: impl IntoIterator<Item = impl Into<Failure>>) -> Result {
    let mut failures: Vec<Failure> = errors.into_iter().map(Into::into).collect();
    let last = failures.pop();
    for failure in failures {
        chronik_cli::print_error(&failure);
    }
    last.map_or(Ok(()), Err)
}

/// Prints a table after an empty line, unless it has no rows. All rows have the same columns.
pub(crate) fn print_table(rows: &[Row]) -> Result {
    const WIDTH_MIN: usize = 15;

    let Some(first) = rows.first() else { return Ok(()) };
    let titles: Row = first.iter().map(|&(title, _)| (title, title.to_owned())).collect();
    let lines = || [&titles].into_iter().chain(rows);

    let mut widths = vec![WIDTH_MIN; titles.len()];
    for line in lines() {
        for (width, (_, cell)) in widths.iter_mut().zip(line) {
            *width = cell.chars().count().max(*width);
        }
    }

    print("")?;
    for line in lines() {
        let cells = line.iter().zip(&widths).map(|((_, cell), &width)| format!("{cell:width$}"));
        print(join(cells, " ").trim_end())?;
    }
    Ok(())
}

/// The cell for a value that can be missing or unknown.
pub(crate) fn or_dash(value: Option<impl ToString>) -> String {
    value.map_or_else(|| "-".to_owned(), |value| value.to_string())
}

pub(crate) fn join(items: impl IntoIterator<Item = impl ToString>, separator: &str) -> String {
    items.into_iter().map(|item| item.to_string()).collect::<Vec<_>>().join(separator)
}

/// A number as Java prints it: `1024.0` and `1.0E7`.
pub(crate) fn java_number(value: impl Into<f64> + Copy + Debug + UpperExp) -> String {
    let size = value.into().abs();
    if size == 0.0 || !size.is_finite() || (1e-3..1e7).contains(&size) {
        return format!("{value:?}").replace("inf", "Infinity");
    }

    let text = format!("{value:E}");
    if text.contains('.') { text } else { text.replace('E', ".0E") }
}

/// Notes what a result lacks.
pub(crate) fn note_unchecked(unchecked: &Unchecked) {
    for sentence in unchecked.sentences() {
        note(&sentence);
    }
}
