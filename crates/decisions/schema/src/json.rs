//! A JSON tree that keeps the order of keys, the text of numbers and the line of each value.

mod compact;
mod parser;

use std::cmp::Ordering;
use std::fmt::{self, Write as _};

pub use compact::{compact, is_within_limits};
pub use parser::{Comments, parse};

/// A value with its place. Equality ignores the place, but not the order of keys or the spelling of numbers.
#[derive(Clone, Debug, Eq)]
pub struct Json {
    /// The line on which the value begins, counted from 1; 0 if it was not parsed.
    pub line: usize,
    /// The value.
    pub value: Value,
}

/// The kinds of JSON values.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Value {
    /// `null`.
    Null,
    /// `true` or `false`.
    Bool(bool),
    /// A number as it was written.
    Number(String),
    /// A string, without escapes.
    String(String),
    /// An array.
    Array(Vec<Json>),
    /// An object. Keys are unique: of equal keys, the parser keeps the place of the first and the value of the last.
    Object(Vec<(String, Json)>),
}

impl PartialEq for Json {
    fn eq(&self, other: &Self) -> bool {
        self.value == other.value
    }
}

impl From<Value> for Json {
    fn from(value: Value) -> Self {
        Self { line: 0, value }
    }
}

impl Json {
    /// The member of an object. The search is linear: index the members before a search for many keys.
    #[must_use]
    pub fn get(&self, key: &str) -> Option<&Self> {
        self.as_object()?.iter().find(|(name, _)| name == key).map(|(_, value)| value)
    }

    /// Whether the value is `null`.
    #[must_use]
    pub fn is_null(&self) -> bool {
        matches!(self.value, Value::Null)
    }

    /// The value of a boolean.
    #[must_use]
    pub fn as_bool(&self) -> Option<bool> {
        if let Value::Bool(value) = self.value { Some(value) } else { None }
    }

    /// The text of a number.
    #[must_use]
    pub fn as_number(&self) -> Option<&str> {
        if let Value::Number(text) = &self.value { Some(text) } else { None }
    }

    /// A number without fraction and exponent, if it fits.
    #[must_use]
    pub fn as_i64(&self) -> Option<i64> {
        self.as_number()?.parse().ok()
    }

    /// The content of a string.
    #[must_use]
    pub fn as_str(&self) -> Option<&str> {
        if let Value::String(text) = &self.value { Some(text) } else { None }
    }

    /// The items of an array.
    #[must_use]
    pub fn as_array(&self) -> Option<&[Self]> {
        if let Value::Array(items) = &self.value { Some(items) } else { None }
    }

    /// The members of an object.
    #[must_use]
    pub fn as_object(&self) -> Option<&[(String, Self)]> {
        if let Value::Object(members) = &self.value { Some(members) } else { None }
    }

    /// The value for a message: the start of a scalar, or "an array" or "an object".
    #[must_use]
    pub fn describe(&self) -> String {
        match &self.value {
            Value::Array(_) => "an array".to_owned(),
            Value::Object(_) => "an object".to_owned(),
            _ => crate::error::excerpt(&self.to_string()),
        }
    }

    /// Sorts the keys of all objects with [`compare_keys`].
    pub fn sort_keys(&mut self) {
        match &mut self.value {
            Value::Array(items) => items.iter_mut().for_each(Self::sort_keys),
            Value::Object(members) => {
                members.sort_by(|(one, _), (other, _)| compare_keys(one, other));
                members.iter_mut().for_each(|(_, member)| member.sort_keys());
            }
            _ => {}
        }
    }

    /// Replaces the text of all numbers.
    pub fn map_numbers(&mut self, map: fn(&str) -> String) {
        match &mut self.value {
            Value::Number(text) => *text = map(text),
            Value::Array(items) => items.iter_mut().for_each(|item| item.map_numbers(map)),
            Value::Object(members) => {
                members.iter_mut().for_each(|(_, member)| member.map_numbers(map))
            }
            _ => {}
        }
    }

    /// Appends the value without white space.
    pub fn write(&self, out: &mut String) {
        match &self.value {
            Value::Null => out.push_str("null"),
            Value::Bool(value) => out.push_str(if *value { "true" } else { "false" }),
            Value::Number(text) => out.push_str(text),
            Value::String(text) => write_string(out, text),
            Value::Array(items) => {
                out.push('[');
                for (index, item) in items.iter().enumerate() {
                    out.push_str(if index > 0 { "," } else { "" });
                    item.write(out);
                }
                out.push(']');
            }
            Value::Object(members) => {
                out.push('{');
                for (index, (key, member)) in members.iter().enumerate() {
                    out.push_str(if index > 0 { "," } else { "" });
                    write_string(out, key);
                    out.push(':');
                    member.write(out);
                }
                out.push('}');
            }
        }
    }
}

impl fmt::Display for Json {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mut text = String::new();
        self.write(&mut text);
        f.write_str(&text)
    }
}

/// The order of Java's strings, which normalized schemas have.
#[must_use]
pub fn compare_keys(one: &str, other: &str) -> Ordering {
    one.encode_utf16().cmp(other.encode_utf16())
}

/// Appends a string in quotes, with the escapes of Jackson: the GUID of a schema depends on them.
pub fn write_string(out: &mut String, text: &str) {
    out.push('"');
    // A fold without early exit is compiled to vector instructions.
    let needs_escapes = text
        .bytes()
        .fold(false, |needs, byte| needs | (byte < b' ') | (byte == b'"') | (byte == b'\\'));
    if needs_escapes {
        for character in text.chars() {
            match character {
                '"' => out.push_str("\\\""),
                '\\' => out.push_str("\\\\"),
                '\n' => out.push_str("\\n"),
                '\r' => out.push_str("\\r"),
                '\t' => out.push_str("\\t"),
                '\u{8}' => out.push_str("\\b"),
                '\u{c}' => out.push_str("\\f"),
                '\0'..='\u{1f}' => _ = write!(out, "\\u{:04X}", u32::from(character)),
                _ => out.push(character),
            }
        }
    } else {
        out.push_str(text);
    }
    out.push('"');
}

/// The text without the byte order mark that some editors write.
pub(crate) fn without_bom(text: &str) -> &str {
    text.strip_prefix('\u{feff}').unwrap_or(text)
}
