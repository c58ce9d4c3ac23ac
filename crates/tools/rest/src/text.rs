//! Strings of JSON that have one half of a surrogate pair. JavaScript writes one when `slice` has cut an emoji.

use std::borrow::Cow;

use serde::{Deserialize, Deserializer};
use serde_json::value::RawValue;

/// The length of an escape such as `\ud83d`.
const ESCAPE_BYTES: usize = 6;

/// A string in a request, in which half a pair has become U+FFFD. Another value is refused without the memory for its parts.
#[derive(Deserialize)]
#[serde(try_from = "Box<RawValue>")]
pub(crate) struct Text(pub String);

impl Text {
    /// For a field of the type `String`.
    pub fn content<'de, D: Deserializer<'de>>(deserializer: D) -> Result<String, D::Error> {
        Ok(Self::deserialize(deserializer)?.0)
    }
}

impl TryFrom<Box<RawValue>> for Text {
    type Error = &'static str;

    fn try_from(value: Box<RawValue>) -> Result<Self, Self::Error> {
        text_of(&value).map(Self)
    }
}

/// The content of a [`Text`].
pub(crate) fn text_of(value: &RawValue) -> Result<String, &'static str> {
    serde_json::from_str(&well_formed(value.get())).map_err(|_| "expected a string")
}

/// Valid JSON with U+FFFD in place of each half pair, which UTF-8 cannot represent.
pub(crate) fn well_formed(json: &str) -> Cow<'_, str> {
    let mut result = Cow::Borrowed(json);
    let mut position = 0;
    while let Some(distance) = json.get(position..).and_then(|rest| rest.find('\\')) {
        let escape = position + distance;
        let next = escape + ESCAPE_BYTES;
        position = match (code_unit(json, escape), code_unit(json, next)) {
            (Some(0xd800..=0xdbff), Some(0xdc00..=0xdfff)) => next + ESCAPE_BYTES,
            (Some(0xd800..=0xdfff), _) => {
                // The replacement has the same length, so the positions stay valid.
                result.to_mut().replace_range(escape..next, "\\ufffd");
                next
            }
            // The escaped character can be a backslash.
            _ => escape + 2,
        };
    }
    result
}

/// The number in an escape such as `\ud83d`, if one begins at this position.
fn code_unit(json: &str, position: usize) -> Option<u16> {
    let digits = json.get(position..position + ESCAPE_BYTES)?.strip_prefix("\\u")?;
    u16::from_str_radix(digits, 16).ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_half_pairs_are_replaced() {
        for (json, expected) in [
            (r#""a\ud83d""#, "a\u{fffd}"),
            (r#""\uDE00\ud83d\ud83d\ude00é""#, "\u{fffd}\u{fffd}😀é"),
            (r#""\\ud83d\n\u0041""#, "\\ud83d\nA"),
        ] {
            let Text(text) = serde_json::from_str(json).unwrap();
            assert_eq!(text, expected);
        }
        assert!(serde_json::from_str::<Text>("[1]").is_err());
    }
}
