//! JSON in records, checked without a conversion of its numbers.

/// Limit of nested arrays and objects. Parsers use the stack for each level.
pub(crate) const DEPTH_MAX: usize = 100;

/// The JSON text without white space between its tokens; `None` if it is invalid.
#[must_use]
pub fn compact(bytes: &[u8]) -> Option<String> {
    serde_json::from_slice::<serde::de::IgnoredAny>(bytes).ok()?;
    let kept =
        mark_strings(bytes).filter(|(byte, is_string)| *is_string || !byte.is_ascii_whitespace());
    String::from_utf8(kept.map(|(byte, _)| byte).collect()).ok()
}

/// Whether a recursive parser can read the bytes within [`DEPTH_MAX`] levels.
pub(crate) fn is_shallow(bytes: &[u8]) -> bool {
    let mut depth = 0_usize;
    mark_strings(bytes).filter(|(_, is_string)| !is_string).all(|(byte, _)| {
        match byte {
            b'[' | b'{' => depth += 1,
            b']' | b'}' => depth = depth.saturating_sub(1),
            // jaq accepts comments, whose brackets and quotation marks would hide levels.
            b'#' => return false,
            _ => {}
        }
        depth <= DEPTH_MAX
    })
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
