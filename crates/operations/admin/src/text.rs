//! Text of users and other programs, made safe for a terminal or a log.

use std::fmt::Write as _;

/// Text of others without control characters, except line breaks and tabs. The escapes are valid in JSON and Protobuf.
#[must_use]
pub fn plain(text: &str) -> String {
    let mut out = String::with_capacity(text.len());
    for c in text.chars() {
        match c.is_control() && c != '\n' && c != '\t' {
            true => _ = write!(out, "\\u{:04x}", u32::from(c)),
            false => out.push(c),
        }
    }
    out
}
