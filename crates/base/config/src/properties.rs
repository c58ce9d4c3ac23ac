//! Parser for the properties files of brokers and clients: the syntax of Java's `Properties`.
//!
//! An odd number of backslashes at the end of a line continues it on the next line; `#` and `!` start
//! comments; a key ends at the first `=`, `:` or blank without a backslash before it.

use std::{iter::Peekable, str::Chars};

/// One `key=value`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Entry {
    /// The key, without escapes.
    pub key: String,
    /// The value, without escapes; blanks at its end are kept.
    pub value: String,
    /// Its first line, starting with 1.
    pub line: usize,
}

/// A line with a syntax error.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SyntaxError {
    /// Its number, starting with 1.
    pub line: usize,
    /// The reason.
    pub reason: String,
}

/// All entries, in order; a key can occur more than once.
#[must_use]
pub fn parse(text: &str) -> Vec<Result<Entry, SyntaxError>> {
    logical_lines(text).into_iter().map(|(line, text)| entry(line, &text)).collect()
}

const BYTE_ORDER_MARK: char = '\u{feff}';
const BLANKS: [char; 3] = [' ', '\t', '\u{c}'];

/// The lines with entries, with continuation lines joined, and the number of their first line.
fn logical_lines(text: &str) -> Vec<(usize, String)> {
    let text = text.replace("\r\n", "\n").replace('\r', "\n");
    let mut found: Vec<(usize, String)> = Vec::new();
    let mut continues = false;
    for (number, line) in (1..).zip(text.split('\n')) {
        // Concatenated files have a mark at the start of each part.
        let line = line.trim_start_matches(BYTE_ORDER_MARK).trim_start_matches(BLANKS);
        let continued = line.strip_suffix('\\').filter(|_| ends_in_continuation(line));
        let part = continued.unwrap_or(line);
        match found.last_mut() {
            Some((_, logical)) if continues => logical.push_str(part),
            _ if part.is_empty() || part.starts_with(['#', '!']) => continue,
            _ => found.push((number, part.to_owned())),
        }
        continues = continued.is_some();
    }
    found
}

fn ends_in_continuation(line: &str) -> bool {
    line.chars().rev().take_while(|c| *c == '\\').count() % 2 == 1
}

fn entry(line: usize, text: &str) -> Result<Entry, SyntaxError> {
    let mut chars = text.chars().peekable();
    let error = |reason| SyntaxError { line, reason };
    let key =
        unescape(&mut chars, |c| c == '=' || c == ':' || BLANKS.contains(&c)).map_err(error)?;
    skip_blanks(&mut chars);
    if chars.next_if(|c| *c == '=' || *c == ':').is_some() {
        skip_blanks(&mut chars);
    }
    let value = unescape(&mut chars, |_| false).map_err(error)?;
    Ok(Entry { key, value, line })
}

fn skip_blanks(chars: &mut Peekable<Chars<'_>>) {
    while chars.next_if(|c| BLANKS.contains(c)).is_some() {}
}

/// Reads up to the first unescaped character for which `end` is true, and leaves that character.
fn unescape(chars: &mut Peekable<Chars<'_>>, end: impl Fn(char) -> bool) -> Result<String, String> {
    let mut text = String::new();
    while let Some(c) = chars.next_if(|c| !end(*c)) {
        if c != '\\' {
            text.push(c);
            continue;
        }
        match chars.next() {
            Some('t') => text.push('\t'),
            Some('n') => text.push('\n'),
            Some('r') => text.push('\r'),
            Some('f') => text.push('\u{c}'),
            Some('u') => text.push(unicode(chars)?),
            Some(other) => text.push(other),
            None => {}
        }
    }
    Ok(text)
}

/// The character of `\uXXXX`, or of a surrogate pair of them.
fn unicode(chars: &mut Peekable<Chars<'_>>) -> Result<char, String> {
    let first = code_unit(chars)?;
    if !(0xd800..0xdc00).contains(&first) {
        return char::from_u32(first)
            .ok_or_else(|| format!("\\u{first:04x} is an unpaired surrogate"));
    }
    let mut ahead = chars.clone();
    let second = match (ahead.next(), ahead.next()) {
        (Some('\\'), Some('u')) => code_unit(&mut ahead)?,
        _ => return Err(format!("\\u{first:04x} is an unpaired surrogate")),
    };
    *chars = ahead;
    let low = second.checked_sub(0xdc00).filter(|low| *low < 0x400);
    low.and_then(|low| char::from_u32(0x1_0000 + ((first - 0xd800) << 10) + low))
        .ok_or_else(|| format!("\\u{first:04x}\\u{second:04x} is not a character"))
}

fn code_unit(chars: &mut Peekable<Chars<'_>>) -> Result<u32, String> {
    let mut unit = 0;
    for _ in 0..4 {
        let digit = chars.next().and_then(|c| c.to_digit(16));
        unit = unit * 16 + digit.ok_or("\\u is followed by fewer than four hexadecimal digits")?;
    }
    Ok(unit)
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    fn pairs(text: &str) -> Vec<(String, String, usize)> {
        let entries = parse(text).into_iter().map(Result::unwrap);
        entries.map(|entry| (entry.key, entry.value, entry.line)).collect()
    }

    fn one(text: &str) -> (String, String) {
        let mut pairs = pairs(text);
        assert_eq!(pairs.len(), 1, "{text:?}");
        let (key, value, _) = pairs.remove(0);
        (key, value)
    }

    #[test]
    fn separators_are_those_of_java_properties() {
        for text in ["k=v", "k:v", "k v", "  k \t= \tv", "k\u{c}v", "k  :  v"] {
            assert_eq!(one(text), ("k".into(), "v".into()), "{text:?}");
        }
        assert_eq!(one("k==v"), ("k".into(), "=v".into()));
        assert_eq!(one("k"), ("k".into(), String::new()));
        assert_eq!(one("k=v  "), ("k".into(), "v  ".into()));
        assert_eq!(one(r"a\=b\ c\:d = v=w"), ("a=b c:d".into(), "v=w".into()));
    }

    #[test]
    fn an_odd_number_of_backslashes_continues_a_line() {
        let text = "a=1,\\\n   2,\\\r\n\t3\n# c\\\nb=x\\\\\n\n!no\nc=\\\n#y";
        assert_eq!(
            pairs(text),
            [
                ("a".into(), "1,2,3".into(), 1),
                ("b".into(), "x\\".into(), 5),
                ("c".into(), "#y".into(), 8),
            ]
        );
    }

    #[test]
    fn escapes_are_those_of_java_properties() {
        assert_eq!(one(r"k=\t\n\r\f\q\u0041\u00e9\ud83d\ude00").1, "\t\n\r\u{c}qAé😀");
        for bad in [r"k=\u12", r"k=\uzzzz", r"k=\ud83d", r"k=\ud83d\u0041", r"k=\ude00"] {
            assert!(parse(bad).remove(0).is_err(), "{bad}");
        }
    }

    #[test]
    fn a_line_with_only_a_backslash_is_no_entry() {
        assert_eq!(pairs("\\\n\n\\\n# c\na=1\\\n\nb=2\\"), pairs("\n\n\n\na=1\n\nb=2"));
    }

    #[test]
    fn each_part_of_concatenated_files_can_have_a_byte_order_mark() {
        let expected = Entry { key: "k".into(), value: "päß".into(), line: 2 };
        assert_eq!(parse("# first file\r\n\u{feff}k=pä\\\r\n  ß\r\n"), [Ok(expected)]);
    }

    fn escape(text: &str) -> String {
        text.chars().map(|c| format!("\\{}", if c == '\n' { 'n' } else { c })).collect()
    }

    proptest! {
        #[test]
        fn escaped_text_is_parsed_back(key in "[a-z.=:# !é]{1,9}", value in "[a-e =:#!\\\\\n]{0,20}") {
            // Letters with a meaning after a backslash are left out, except for the line break.
            let key = key.replace(['t', 'n', 'r', 'f', 'u'], "x");
            let text = format!("{}={}", escape(&key), escape(&value));
            prop_assert_eq!(one(&text), (key, value));
        }

        #[test]
        fn arbitrary_text_is_parsed_or_rejected(text in "(?s).*") {
            let lines = text.split(['\n', '\r']).count();
            prop_assert!(parse(&text).len() <= lines);
        }
    }
}
