//! Colours for JSON texts, which stay unchanged otherwise.

use anstyle::Style;

use crate::style;

/// Adds colours to a text if it looks like JSON.
pub(crate) fn highlight(text: &str) -> String {
    if !text.starts_with(['{', '[']) {
        return text.to_owned();
    }
    let mut out = String::with_capacity(text.len() * 2);
    let mut rest = text;
    while let Some(first) = rest.chars().next() {
        let length = match first {
            '"' => string_length(rest),
            '-' | '0'..='9' | 'a'..='z' => rest
                .find(|c: char| !c.is_ascii_alphanumeric() && !"+-.".contains(c))
                .unwrap_or(rest.len()),
            _ => first.len_utf8(),
        };
        let (token, after) = rest.split_at_checked(length).unwrap_or((rest, ""));
        let style = match first {
            '"' if after.trim_start().starts_with(':') => style::NAME,
            '"' => style::TEXT,
            '-' | '0'..='9' | 'a'..='z' => style::WARN,
            _ => Style::new(),
        };
        out.push_str(&format!("{style}{token}{style:#}"));
        rest = after;
    }
    out
}

/// The length of the string at the start, including its quotation marks.
fn string_length(text: &str) -> usize {
    let mut is_escaped = false;
    for (at, c) in text.char_indices().skip(1) {
        match c {
            '"' if !is_escaped => return at + 1,
            _ => is_escaped = c == '\\' && !is_escaped,
        }
    }
    text.len()
}

/// Replaces characters that would change the state of the terminal.
pub(crate) fn printable(bytes: &[u8]) -> String {
    let text = String::from_utf8_lossy(bytes);
    let mut out = String::with_capacity(text.len());
    for c in text.chars() {
        match c {
            '\t' => out.push(c),
            c if c.is_control() => out.extend(c.escape_default()),
            c => out.push(c),
        }
    }
    out
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn highlighting_changes_only_colours() {
        for text in [r#"{"a\"b": [1, -2.5e3, true, "é{}"], "c": null}"#, "{\"open", "[", "text {"]
        {
            assert_eq!(anstream::adapter::strip_str(&highlight(text)).to_string(), text);
        }
        assert!(highlight("{\"a\": 1}").contains('\x1b'));
    }

    #[test]
    fn control_characters_are_visible() {
        assert_eq!(printable(b"a\x1b[31m\nb\t\xff"), "a\\u{1b}[31m\\nb\t\u{fffd}");
    }
}
