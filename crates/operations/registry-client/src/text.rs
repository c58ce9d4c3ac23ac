//! Schemas for people: indented text, and the lines in which two versions differ.

use std::time::Duration;

use chronik_schema::json::{self, Comments, Json, Value};
use serde::Serialize;
use similar::TextDiff;

/// Deeper objects and arrays stay on one line if it is not longer than this.
const LINE_BYTES_MAX: usize = 100;
/// After this time, a comparison marks more lines than necessary.
const COMPARISON_TIME_MAX: Duration = Duration::from_secs(1);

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
    let old_keys: Vec<&str> = old.iter().map(|line| line.trim_end_matches(',')).collect();
    let new_keys: Vec<&str> = new.iter().map(|line| line.trim_end_matches(',')).collect();
    let diff = TextDiff::configure().timeout(COMPARISON_TIME_MAX).diff_slices(&old_keys, &new_keys);

    let line = |old_index: Option<usize>, new_index: Option<usize>| {
        let text = new_index.and_then(|index| new.get(index)).or_else(|| old.get(old_index?));
        Line {
            old: old_index.map(|index| index + 1),
            new: new_index.map(|index| index + 1),
            text: text.copied().unwrap_or_default().to_owned(),
        }
    };
    diff.iter_all_changes().map(|change| line(change.old_index(), change.new_index())).collect()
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
