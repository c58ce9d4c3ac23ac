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

fn from_big_endian(bytes: &[u8]) -> i128 {
    let sign = bytes.first().map_or(0, |first| i128::from(first.cast_signed() >> 7));
    bytes.iter().fold(sign, |number, byte| (number << 8) | i128::from(*byte))
}
