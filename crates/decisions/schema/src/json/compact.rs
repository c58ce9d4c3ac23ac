//! JSON in records, checked without a conversion of its numbers.

use crate::limits::DEPTH_MAX;

/// Limit of the digits of a number. The time of its conversion grows with their square.
const DIGITS_MAX: usize = 400;

/// The JSON text without white space between its tokens; `None` if it is invalid.
#[must_use]
pub fn compact(bytes: &[u8]) -> Option<String> {
    if !is_valid(bytes) {
        return None;
    }
    let kept =
        mark_strings(bytes).filter(|(byte, is_string)| *is_string || !byte.is_ascii_whitespace());

    // A growing buffer would need up to three times the size of a large record.
    let mut text = Vec::with_capacity(bytes.len());
    text.extend(kept.map(|(byte, _)| byte));
    String::from_utf8(text).ok()
}

/// Whether the bytes are standard JSON within the limits of depth and digits. jaq also accepts comments, which would
/// hide levels, and numbers such as `+1.5`, on which it can panic.
#[must_use]
pub fn is_within_limits(bytes: &[u8]) -> bool {
    let (mut depth, mut digits) = (0_usize, 0_usize);
    is_valid(bytes)
        && mark_strings(bytes).filter(|(_, is_string)| !is_string).all(|(byte, _)| {
            match byte {
                b'[' | b'{' => depth += 1,
                b']' | b'}' => depth = depth.saturating_sub(1),
                _ => {}
            }
            digits = if byte.is_ascii_digit() { digits + 1 } else { 0 };
            depth <= DEPTH_MAX && digits <= DIGITS_MAX
        })
}

fn is_valid(bytes: &[u8]) -> bool {
    serde_json::from_slice::<serde::de::IgnoredAny>(bytes).is_ok()
}

/// Each byte, and whether it is inside a string.
fn mark_strings(bytes: &[u8]) -> impl Iterator<Item = (u8, bool)> {
    let (mut is_string, mut is_escaped) = (false, false);
    bytes.iter().map(move |&byte| {
        is_string ^= byte == b'"' && !is_escaped;
        is_escaped = is_string && byte == b'\\' && !is_escaped;
        (byte, is_string)
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_white_space_between_tokens_is_removed() {
        let text = br#" { "a \" b\\" : [ 0.10,
            18446744073709551617 ] } "#;
        assert_eq!(compact(text).unwrap(), r#"{"a \" b\\":[0.10,18446744073709551617]}"#);
        assert_eq!(compact(b"1 2"), None);
    }
}
