//! The search for plain text in records.

use chronik_client::ConsumedRecord;
use chronik_registry_client::Part;
use regex::bytes::Regex;

use super::Reading;
use crate::failure::{ApiError, Result};

const TEXT_BYTES_MAX: usize = 1_000;

/// Text that matches in upper and lower case, and also with the escapes of JSON.
pub(crate) struct Text(Regex);

impl Text {
    pub fn new(text: &str) -> Result<Self> {
        if text.len() > TEXT_BYTES_MAX {
            let error = format!("the text has more than {TEXT_BYTES_MAX} bytes");
            return Err(ApiError::invalid(error).hint("Search for a part of it."));
        }

        // The page shows JSON with a space after each colon, whatever the record has.
        let parts = text.replace("\": ", "\":");
        let parts = parts.split("\":").map(|part| String::from_iter(part.chars().map(spellings)));
        let pattern = Vec::from_iter(parts).join(r#"\\?"\s*:\s*"#);
        let regex = Regex::new(&format!("(?i){pattern}"));
        regex.map(Self).map_err(|error| ApiError::invalid(error.to_string()))
    }

    /// Keeps the records that have the text in a header, or in the bytes or the decoded form of key or value.
    pub async fn retain(&self, records: &mut Vec<ConsumedRecord>, reading: Reading<'_>) {
        for consumed in std::mem::take(records) {
            if self.is_in(&consumed, reading).await {
                records.push(consumed);
            }
        }
    }

    async fn is_in(&self, consumed: &ConsumedRecord, reading: Reading<'_>) -> bool {
        for part in [Part::Value, Part::Key] {
            let is_found = match reading.text(consumed, part).await {
                Some(json) => self.0.is_match(json.as_bytes()),
                None => part.of(&consumed.record).is_some_and(|bytes| self.0.is_match(bytes)),
            };
            if is_found {
                return true;
            }
        }

        consumed.record.headers.iter().any(|header| {
            self.0.is_match(&header.key) || header.value.iter().any(|value| self.0.is_match(value))
        })
    }
}

/// The pattern for a character. By default, Python writes `ü` as `\u00fc`, Go `&` as `\u0026`, and PHP `/` as `\/`.
fn spellings(letter: char) -> String {
    if letter.is_ascii_alphanumeric() {
        return letter.to_string();
    }

    let literal = regex::escape(&letter.to_string());
    let escaped =
        |text: String| String::from_iter(text.encode_utf16().map(|unit| format!(r"\\u{unit:04x}")));
    let lower = escaped(letter.to_lowercase().to_string());
    let upper = escaped(letter.to_uppercase().to_string());
    format!(r"(?:\\?{literal}|{lower}|{upper})")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn text_is_no_pattern_and_is_found_in_each_spelling() {
        let finds = |text: &str, bytes: &[u8]| Text::new(text).unwrap().0.is_match(bytes);
        assert!(finds("müller", "MÜLLER".as_bytes()));
        assert!(finds("MÜLLER", br#"{"name": "M\u00fcller"}"#));
        assert!(finds("a/b 😀", br"a\/b \ud83d\ude00"));
        assert!(finds("(1+", b"\xff(1+"));
        assert!(finds(r#""a": "b""#, br#"{"a":"b"}"#));
        assert!(!finds("a.c", b"abc"));
        assert!(!finds(&"-".repeat(TEXT_BYTES_MAX), b"-"));
    }
}
