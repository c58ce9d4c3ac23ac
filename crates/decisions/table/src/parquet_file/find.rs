//! Finds the rows of a file in which a primitive column has a value.

use parquet::basic::Type as Physical;
use parquet::data_type::{
    BoolType, ByteArrayType, DataType, DoubleType, FixedLenByteArrayType, FloatType, Int32Type,
    Int64Type,
};

use super::Stored;
use super::scan::Step;
use crate::Result;

/// A value as a column stores it.
#[derive(Clone, Debug)]
pub(crate) enum SearchedValue {
    Boolean(bool),
    /// An integer, a time, or the unscaled value of a decimal.
    Integer(i128),
    Double(f64),
    Bytes(Vec<u8>),
    /// Any bytes that contain these.
    Part(Vec<u8>),
    /// Any JSON text with this value, whatever its spaces, escapes and order of fields.
    Json(serde_json::Value),
    /// Any JSON text with a string that contains this text, once its escapes are read.
    EscapedPart(String),
}

impl Stored {
    /// The sorted positions of the rows with this value. A file from before the column has none.
    pub(crate) fn rows_with(&self, id: i32, wanted: &SearchedValue) -> Result<Vec<u64>> {
        let Ok(leaf) = self.index_of(id) else { return Ok(Vec::new()) };

        // The file can be from before a promotion of the column, so its own type decides.
        match (self.schema().column(leaf).physical_type(), wanted) {
            (Physical::BOOLEAN, SearchedValue::Boolean(flag)) => {
                self.find::<BoolType>(leaf, |value| value == flag)
            }
            (Physical::INT32, SearchedValue::Integer(number)) => {
                self.find::<Int32Type>(leaf, |value| i128::from(*value) == *number)
            }
            (Physical::INT64, SearchedValue::Integer(number)) => {
                self.find::<Int64Type>(leaf, |value| i128::from(*value) == *number)
            }
            (Physical::FIXED_LEN_BYTE_ARRAY, SearchedValue::Integer(number)) => {
                self.find::<FixedLenByteArrayType>(leaf, |value| {
                    from_big_endian(value.data()) == *number
                })
            }
            (Physical::FLOAT, SearchedValue::Double(number)) => {
                self.find::<FloatType>(leaf, |value| *value == *number as f32)
            }
            (Physical::DOUBLE, SearchedValue::Double(number)) => {
                self.find::<DoubleType>(leaf, |value| value == number)
            }
            (Physical::BYTE_ARRAY, SearchedValue::Bytes(bytes)) => {
                self.find::<ByteArrayType>(leaf, |value| value.data() == bytes)
            }
            (Physical::BYTE_ARRAY, SearchedValue::Part(part)) if !part.is_empty() => {
                self.find::<ByteArrayType>(leaf, |value| {
                    value.data().windows(part.len()).any(|window| window == part)
                })
            }
            (Physical::BYTE_ARRAY, SearchedValue::Json(json)) => {
                self.find::<ByteArrayType>(leaf, |value| {
                    serde_json::from_slice::<serde_json::Value>(value.data())
                        .is_ok_and(|stored| stored == *json)
                })
            }
            (Physical::BYTE_ARRAY, SearchedValue::EscapedPart(part)) if !part.is_empty() => {
                self.find::<ByteArrayType>(leaf, |value| has_escaped(value.data(), part))
            }
            _ => Ok(Vec::new()),
        }
    }

    fn find<T: DataType>(
        &self,
        leaf: usize,
        is_wanted: impl Fn(&T::T) -> bool,
    ) -> Result<Vec<u64>> {
        let level_of_values = self.schema().column(leaf).max_def_level();
        let mut found = Vec::new();
        for (group, mut positions) in self.groups() {
            let mut reader = self.reader::<T>(group, leaf)?;
            while let Some(step) = Step::read(&mut reader)? {
                let mut values = step.values.iter();
                for (levels, position) in step.rows().zip(&mut positions) {
                    let definitions = step.definitions.get(levels).unwrap_or_default();
                    let count =
                        definitions.iter().filter(|level| **level == level_of_values).count();
                    // All values of the row are taken, also after a match.
                    let matches =
                        values.by_ref().take(count).filter(|value| is_wanted(value)).count();
                    found.extend((matches > 0).then_some(position));
                }
            }
        }
        Ok(found)
    }
}

/// Whether a string of JSON in `bytes` contains `part`. The JSON can be malformed, as in an error row, or be a string
/// in other JSON.
fn has_escaped(bytes: &[u8], part: &str) -> bool {
    /// Each level of JSON in JSON doubles the backslashes.
    const LEVELS_MAX: usize = 4;

    let mut text = String::from_utf8_lossy(bytes).into_owned();
    for _ in 0..LEVELS_MAX {
        if !text.contains('\\') {
            return false;
        }
        text = unescaped(&text);
        if text.contains(part) {
            return true;
        }
    }
    false
}

/// The text with each escape of JSON replaced by its character.
fn unescaped(text: &str) -> String {
    let mut plain = String::with_capacity(text.len());
    let mut rest = text;
    while let Some(at) = rest.find('\\') {
        let (before, escaped) = rest.split_at(at);
        plain.push_str(before);

        // An escape has two characters, or six, or twelve as a surrogate pair.
        let read = |length: usize| {
            let decoded: String =
                serde_json::from_str(&format!("\"{}\"", escaped.get(..length)?)).ok()?;
            Some((decoded, length))
        };
        let (decoded, length) = [2, 6, 12].into_iter().find_map(read).unwrap_or((String::new(), 1));
        plain.push_str(&decoded);
        rest = escaped.get(length..).unwrap_or_default();
    }
    plain + rest
}

fn from_big_endian(bytes: &[u8]) -> i128 {
    let sign = bytes.first().map_or(0, |first| i128::from(first.cast_signed() >> 7));
    bytes.iter().fold(sign, |number, byte| (number << 8) | i128::from(*byte))
}
