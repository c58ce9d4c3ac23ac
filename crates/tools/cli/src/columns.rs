//! Text tables with aligned columns, fitted to the terminal.

use anstyle::Style;
pub(crate) use chronik_admin::units::ids;
use unicode_width::{UnicodeWidthChar as _, UnicodeWidthStr as _};

use crate::style;

/// The column of a table, for rows of type `R`.
pub struct Column<R> {
    /// The title, in upper case.
    pub title: &'static str,
    /// Numbers are aligned to the right, so that their magnitudes can be compared.
    pub align: Align,
    /// The value of a row.
    pub cell: fn(&R) -> Cell,
}

/// The alignment of a column.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Align {
    /// For names and texts.
    Left,
    /// For numbers.
    Right,
}

/// A cell of a table.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Cell {
    text: String,
    style: Style,
}

impl Cell {
    /// A text in this style.
    #[must_use]
    pub fn new(text: impl Into<String>, style: Style) -> Self {
        Self { text: text.into(), style }
    }

    /// A value, or `-` if it is unknown.
    #[must_use]
    pub fn known(value: Option<impl ToString>) -> Self {
        match value {
            Some(value) => Self::new(value.to_string(), Style::new()),
            None => Self::new("-", style::QUIET),
        }
    }
}

impl From<String> for Cell {
    fn from(text: String) -> Self {
        Self::new(text, Style::new())
    }
}

impl From<&str> for Cell {
    fn from(text: &str) -> Self {
        Self::new(text, Style::new())
    }
}

/// The width to which long texts are reduced at most.
const WIDTH_MIN: usize = 16;
/// The space between two columns.
const GAP: &str = "  ";

/// A table with a line for each row. If it is wider than `width`, the longest texts are shortened in the
/// middle; without `width`, as in a pipe, never.
#[must_use]
pub fn table<R>(columns: &[Column<R>], rows: &[R], width: Option<usize>) -> String {
    let head = columns.iter().map(|column| Cell::new(column.title, style::HEAD)).collect();
    let lines = rows.iter().map(|row| columns.iter().map(|column| (column.cell)(row)).collect());
    let lines: Vec<Vec<Cell>> = std::iter::once(head).chain(lines).collect();
    let widths = widths(&lines, width);
    let mut text = String::new();
    for line in &lines {
        let mut cells = line.iter().zip(&widths).zip(columns).peekable();
        while let Some(((cell, width), column)) = cells.next() {
            let is_last = cells.peek().is_none();
            push(&mut text, cell, *width, column.align, is_last);
        }
        text.push('\n');
    }
    text
}

/// The width of each column.
fn widths(lines: &[Vec<Cell>], limit: Option<usize>) -> Vec<usize> {
    let columns = lines.first().map_or(0, Vec::len);
    let mut widths = vec![0; columns];
    for line in lines {
        for (width, cell) in widths.iter_mut().zip(line) {
            *width = (*width).max(cell.text.width());
        }
    }
    let Some(limit) = limit else { return widths };
    let gaps = GAP.len() * columns.saturating_sub(1);
    while widths.iter().sum::<usize>() + gaps > limit {
        let longest = widths.iter_mut().max().filter(|width| **width > WIDTH_MIN);
        let Some(longest) = longest else { break };
        *longest -= 1;
    }
    widths
}

fn push(out: &mut String, cell: &Cell, width: usize, align: Align, is_last: bool) {
    let text = shorten(&cell.text, width);
    let padding = " ".repeat(width.saturating_sub(text.width()));
    let (style, reset) = (cell.style.render(), cell.style.render_reset());
    let styled = format!("{style}{text}{reset}");
    match align {
        Align::Right => out.extend([&*padding, &styled]),
        Align::Left if is_last => out.push_str(&styled),
        Align::Left => out.extend([&*styled, &padding]),
    }
    if !is_last {
        out.push_str(GAP);
    }
}

/// Replaces the middle of a text that takes more than `width` columns of a terminal.
pub(crate) fn shorten(text: &str, width: usize) -> String {
    if text.width() <= width {
        return text.to_owned();
    }

    let kept = width.saturating_sub(1);
    let start = fitting(text.chars(), kept.div_ceil(2));
    let end = fitting(text.chars().rev(), kept / 2);
    start.into_iter().chain(['…']).chain(end.into_iter().rev()).collect()
}

/// The first characters that fit into `width` columns.
fn fitting(characters: impl Iterator<Item = char>, width: usize) -> Vec<char> {
    let mut used = 0;
    let fits = |character: &char| {
        used += character.width().unwrap_or(1);
        used <= width
    };
    characters.take_while(fits).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    const COLUMNS: [Column<(&str, u32)>; 2] = [
        Column { title: "NAME", align: Align::Left, cell: |row| row.0.into() },
        Column { title: "SIZE", align: Align::Right, cell: |row| row.1.to_string().into() },
    ];

    fn plain(width: Option<usize>) -> String {
        let rows = [("a", 5), ("a-long-name-of-a-topic", 12_345)];
        anstream::adapter::strip_str(&table(&COLUMNS, &rows, width)).to_string()
    }

    #[test]
    fn numbers_are_aligned_to_the_right() {
        let expected = "\
NAME                     SIZE
a                           5
a-long-name-of-a-topic  12345
";
        assert_eq!(plain(None), expected);
    }

    #[test]
    fn a_chinese_character_takes_two_columns() {
        let text = table(&COLUMNS, &[("订单组", 5), ("orders", 7)], None);
        let expected = "NAME    SIZE\n订单组     5\norders     7\n";
        assert_eq!(anstream::adapter::strip_str(&text).to_string(), expected);
        assert_eq!(shorten("订单处理服务组", 8), "订单…组");
    }

    #[test]
    fn long_texts_are_shortened_in_the_middle() {
        let expected = "\
NAME               SIZE
a                     5
a-long-n…a-topic  12345
";
        assert_eq!(plain(Some(23)), expected);
        assert_eq!(plain(Some(5)), expected);
        assert_eq!(shorten("abcdef", 4), "ab…f");
    }
}
