//! Schemas for people: indented text, and the lines in which two versions differ.

use chronik_schema::json::{self, Comments, Json, Value};
use serde::Serialize;

/// Deeper objects and arrays stay on one line if it is not longer than this.
const LINE_BYTES_MAX: usize = 100;
/// Limit of the table of a comparison. Beyond it, all lines between the first and last difference count as changed.
const CELLS_MAX: usize = 4_000_000;

/// The text with one field per line and a final line break. Protobuf is stored in such a form.
#[must_use]
pub fn readable(text: &str) -> String {
    let mut out = String::new();
    match json::parse(text, Comments::Rejected) {
        Ok(tree) => write_indented(&tree, 0, &mut out),
        Err(_) => out.push_str(text.replace("\r\n", "\n").trim_end()),
    }
    out + "\n"
}

/// The brackets of an object or array, and its members with their keys.
type Container<'j> = ([char; 2], Vec<(Option<&'j str>, &'j Json)>);

fn container(tree: &Json) -> Option<Container<'_>> {
    match &tree.value {
        Value::Array(items) => Some((['[', ']'], items.iter().map(|item| (None, item)).collect())),
        Value::Object(members) => Some((
            ['{', '}'],
            members.iter().map(|(key, member)| (Some(key.as_str()), member)).collect(),
        )),
        _ => None,
    }
}

fn write_key(key: Option<&str>, out: &mut String) {
    if let Some(key) = key {
        json::write_string(out, key);
        out.push_str(": ");
    }
}

fn write_indented(tree: &Json, depth: usize, out: &mut String) {
    let Some(([open, close], members)) = container(tree) else { return tree.write(out) };
    let start = out.len();
    let line = out.rfind('\n').map_or(0, |at| at + 1);
    let is_flat = depth > 0 && members.iter().all(|(_, member)| container(member).is_none());
    if (depth > 1 || is_flat) && write_inline(tree, line + LINE_BYTES_MAX, out) {
        return;
    }

    out.truncate(start);
    out.push(open);
    for (index, (key, member)) in members.into_iter().enumerate() {
        out.push_str(if index > 0 { ",\n" } else { "\n" });
        out.push_str(&"  ".repeat(depth + 1));
        write_key(key, out);
        write_indented(member, depth + 1, out);
    }
    out.push('\n');
    out.push_str(&"  ".repeat(depth));
    out.push(close);
}

/// Returns false as soon as the output is longer than `end`.
fn write_inline(tree: &Json, end: usize, out: &mut String) -> bool {
    let Some(([open, close], members)) = container(tree) else {
        tree.write(out);
        return out.len() <= end;
    };
    out.push(open);
    let fits = members.into_iter().enumerate().all(|(index, (key, member))| {
        out.push_str(if index > 0 { ", " } else { "" });
        write_key(key, out);
        write_inline(member, end, out)
    });
    out.push(close);
    fits
}

/// A line of one or both texts.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Line {
    /// Its number in the old text, from 1 on; `None` if it was added.
    pub old: Option<usize>,
    /// Its number in the new text; `None` if it was removed.
    pub new: Option<usize>,
    /// The text, without the line break.
    pub text: String,
}

/// All lines of both texts, removed ones before added ones. A comma at the end of a line is no difference, because it
/// depends on the next line.
#[must_use]
pub fn diff(old: &str, new: &str) -> Vec<Line> {
    let old: Vec<&str> = old.lines().collect();
    let new: Vec<&str> = new.lines().collect();
    let is_same = |one: &str, other: &str| one.trim_end_matches(',') == other.trim_end_matches(',');

    // The equal lines at the start and at the end need no table.
    let start = old.iter().zip(&new).take_while(|(one, other)| is_same(one, other)).count();
    let ends = old.iter().skip(start).rev().zip(new.iter().skip(start).rev());
    let end = ends.take_while(|(one, other)| is_same(one, other)).count();
    let rows = old.len() - start - end;
    let columns = new.len() - start - end;
    let is_pair = |row: usize, column: usize| {
        old.get(row).zip(new.get(column)).is_some_and(|(one, other)| is_same(one, other))
    };

    // The length of the longest common subsequence from each pair of the lines between `start` and `end` on.
    let cells = (rows + 1).saturating_mul(columns + 1);
    let mut lengths = vec![0_u32; if cells <= CELLS_MAX { cells } else { 0 }];
    let at = |lengths: &[u32], row: usize, column: usize| {
        lengths.get(row * (columns + 1) + column).copied().unwrap_or(0)
    };
    for index in (0..lengths.len()).rev() {
        let row = index / (columns + 1);
        let column = index % (columns + 1);
        let length = match is_pair(start + row, start + column) {
            _ if row == rows || column == columns => 0,
            true => at(&lengths, row + 1, column + 1) + 1,
            false => at(&lengths, row + 1, column).max(at(&lengths, row, column + 1)),
        };
        if let Some(cell) = lengths.get_mut(index) {
            *cell = length;
        }
    }

    // At each difference, take the line whose omission leaves the longer common subsequence.
    let mut lines = Vec::new();
    let mut row = 0;
    let mut column = 0;
    while row < old.len() || column < new.len() {
        let has_old = row < start + rows;
        let has_new = column < start + columns;
        let (in_old, in_new) = match (has_old, has_new) {
            (false, false) => (true, true),
            (true, true) if is_pair(row, column) => (true, true),
            (true, true) => {
                let row = row - start;
                let column = column - start;
                let is_removed = at(&lengths, row + 1, column) >= at(&lengths, row, column + 1);
                (is_removed, !is_removed)
            }
            one_sided => one_sided,
        };

        let text = if in_new { new.get(column) } else { old.get(row) };
        let text = text.copied().unwrap_or_default().to_owned();
        row += usize::from(in_old);
        column += usize::from(in_new);
        lines.push(Line { old: in_old.then_some(row), new: in_new.then_some(column), text });
    }
    lines
}

#[cfg(test)]
mod tests {
    use chronik_env::Rng;

    use super::*;

    #[test]
    fn each_field_has_a_line_and_numbers_keep_their_text() {
        let text = r#"{"type":"record","aliases":["a"],"fields":[{"name":"a","type":["null","long"]},{"name":"b","default":1.0E10}]}"#;
        let expected = r#"{
  "type": "record",
  "aliases": ["a"],
  "fields": [
    {"name": "a", "type": ["null", "long"]},
    {"name": "b", "default": 1.0E10}
  ]
}
"#;
        assert_eq!(readable(text), expected);
        assert_eq!(readable("message A {\r\n}\r\n\r\n"), "message A {\n}\n");
    }

    #[test]
    fn only_changed_lines_are_marked() {
        let marked = |line: &Line| match (line.old, line.new) {
            (Some(_), Some(_)) => line.text.clone(),
            (Some(_), None) => format!("-{}", line.text),
            (None, _) => format!("+{}", line.text),
        };
        let lines: Vec<_> =
            diff("a,\nb,\nc,\nd\nz", "a,\nx,\nc,\nd,\ne\nz").iter().map(marked).collect();
        assert_eq!(lines, ["a,", "-b,", "+x,", "c,", "d,", "+e", "z"]);
    }

    #[test]
    fn the_lines_contain_both_texts() {
        let rng = Rng::from_seed(7);
        // The last texts are beyond the limit of the table.
        for length in (0..200).map(|round| round % 12).chain([5_000]) {
            let text = || -> String {
                (0..length + rng.below(3)).map(|_| format!("{}\n", rng.below(4))).collect()
            };
            let old = text();
            let new = text();
            let lines = diff(&old, &new);
            let joined = |has: fn(&Line) -> bool| -> String {
                lines.iter().filter(|line| has(line)).map(|line| line.text.clone() + "\n").collect()
            };
            assert_eq!(joined(|line| line.old.is_some()), old);
            assert_eq!(joined(|line| line.new.is_some()), new);
        }
    }
}
