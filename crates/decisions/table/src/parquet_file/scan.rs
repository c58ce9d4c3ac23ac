//! Reads single columns of a file: its keys, its timestamps, its errors, or only where a column has values.

use std::ops::Range;

use parquet::basic::Type as Physical;
use parquet::column::reader::ColumnReaderImpl;
use parquet::data_type::{
    BoolType, ByteArray, ByteArrayType, DataType, DoubleType, FixedLenByteArrayType, FloatType,
    Int32Type, Int64Type,
};
use parquet::schema::types::Type;

use super::read::{id_of, range_of};
use super::{STEP_ROWS, Stored};
use crate::columns::id;
use crate::keys::{Event, KeyHash, KeyHasher, Source, index};
use crate::{Error, Result};

/// The rows that a scan visits.
#[derive(Clone, Debug)]
pub enum Selection {
    /// All rows.
    All,
    /// Those at these sorted positions.
    Rows(Vec<u64>),
}

impl Selection {
    fn overlaps(&self, range: &Range<u64>) -> bool {
        let Self::Rows(rows) = self else { return true };
        rows.get(rows.partition_point(|row| *row < range.start)).is_some_and(|row| *row < range.end)
    }
}

/// The columns that identify a row.
pub(crate) struct RowKey<'a> {
    pub position: u64,
    pub event: Event,
    key: Option<&'a [u8]>,
    key_json: Option<&'a [u8]>,
}

impl RowKey<'_> {
    pub fn hash(&self, hasher: &mut KeyHasher) -> Option<KeyHash> {
        Some(hasher.hash(self.event.partition, self.key?, self.key_json, None))
    }
}

/// A primitive column that shows where a column of any type has values.
#[derive(Clone, Copy)]
struct Probe {
    leaf: usize,
    /// The lowest definition level of such a value.
    level: i16,
}

impl Stored {
    /// The bytes that are not downloaded for [`Self::visit_keys`].
    pub(crate) fn missing_keys(
        &self,
        source_id: Option<i32>,
        selection: &Selection,
    ) -> Vec<Range<u64>> {
        self.missing((id::PARTITION..=id::KEY_JSON).chain(source_id), selection)
    }

    /// The bytes that are not downloaded for these columns.
    pub(crate) fn missing(
        &self,
        ids: impl Iterator<Item = i32>,
        selection: &Selection,
    ) -> Vec<Range<u64>> {
        let mut leaves: Vec<_> =
            ids.filter_map(|id| self.probe(id)).map(|probe| probe.leaf).collect();
        leaves.sort_unstable();

        // A range for each row group keeps a request within its time limit.
        let groups = self.groups().filter(|(_, rows)| selection.overlaps(rows));
        let ranges = groups.flat_map(|(number, _)| {
            let group = self.metadata.row_group(number);
            let chunks = leaves.iter().map(|leaf| range_of(group.column(*leaf)));
            index::coalesce(chunks.filter(|range| self.parts.get(range).is_none()))
        });
        ranges.collect()
    }

    pub(crate) fn visit_keys(
        &self,
        source_id: Option<i32>,
        selection: &Selection,
        mut visit: impl FnMut(RowKey<'_>),
    ) -> Result<()> {
        let source_id = source_id.filter(|id| self.has_column(*id));
        for (group, rows) in self.groups().filter(|(_, rows)| selection.overlaps(rows)) {
            let mut partitions = self.cursor::<Int32Type>(group, id::PARTITION)?;
            let mut offsets = self.cursor::<Int64Type>(group, id::OFFSET)?;
            let mut timestamps = self.cursor::<Int64Type>(group, id::TIMESTAMP)?;
            let mut keys = self.cursor::<ByteArrayType>(group, id::KEY)?;
            let mut texts = self.cursor::<ByteArrayType>(group, id::KEY_JSON)?;
            let mut sources =
                source_id.map(|id| self.cursor::<ByteArrayType>(group, id)).transpose()?;

            for position in rows {
                let partition = partitions.next()?.ok_or(Error::Malformed)?;
                let offset = offsets.next()?.ok_or(Error::Malformed)?;
                let timestamp_ms = timestamps.next()?.map_or(-1, |micros| micros / 1000);
                let key = keys.next()?;
                let key_json = texts.next()?;
                let source = sources.as_mut().map(Cursor::next).transpose()?.flatten();

                if selection.overlaps(&(position..position + 1)) {
                    let source = source.and_then(|text| Source::parse(text.data()));
                    visit(RowKey {
                        position,
                        event: Event { partition, offset, timestamp_ms, source },
                        key: key.as_ref().map(ByteArray::data),
                        key_json: key_json.as_ref().map(ByteArray::data),
                    });
                }
            }
        }
        Ok(())
    }

    /// Calls `visit` with the position and the value of each row in which a column at the top level is not null.
    pub(crate) fn visit_values<T: DataType>(
        &self,
        id: i32,
        mut visit: impl FnMut(u64, T::T),
    ) -> Result<()> {
        for (group, rows) in self.groups() {
            let mut values = self.cursor::<T>(group, id)?;
            for position in rows {
                if let Some(value) = values.next()? {
                    visit(position, value);
                }
            }
        }
        Ok(())
    }

    pub(crate) fn has_column(&self, id: i32) -> bool {
        self.probe(id).is_some()
    }

    /// The number of rows with a value in this column, without those at the sorted positions of `deleted`.
    pub(crate) fn count_rows_with(&self, id: i32, deleted: &[u64]) -> Result<u64> {
        let Some(probe) = self.probe(id) else { return Ok(0) };
        match self.schema().column(probe.leaf).physical_type() {
            Physical::BOOLEAN => self.count::<BoolType>(probe, deleted),
            Physical::INT32 => self.count::<Int32Type>(probe, deleted),
            Physical::INT64 => self.count::<Int64Type>(probe, deleted),
            Physical::FLOAT => self.count::<FloatType>(probe, deleted),
            Physical::DOUBLE => self.count::<DoubleType>(probe, deleted),
            Physical::BYTE_ARRAY => self.count::<ByteArrayType>(probe, deleted),
            Physical::FIXED_LEN_BYTE_ARRAY => self.count::<FixedLenByteArrayType>(probe, deleted),
            Physical::INT96 => Err(Error::Malformed),
        }
    }

    fn count<T: DataType>(&self, probe: Probe, deleted: &[u64]) -> Result<u64> {
        let mut count = 0;
        for (group, mut positions) in self.groups() {
            let mut reader = self.reader::<T>(group, probe.leaf)?;
            while let Some(step) = Step::read(&mut reader)? {
                for (levels, position) in step.rows().zip(&mut positions) {
                    let definitions = step.definitions.get(levels).unwrap_or_default();
                    let has_value = definitions.iter().any(|level| *level >= probe.level);
                    count += u64::from(has_value && deleted.binary_search(&position).is_err());
                }
            }
        }
        Ok(count)
    }

    fn probe(&self, id: i32) -> Option<Probe> {
        let (mut column, level) = find(self.schema().root_schema(), id)?;
        while column.is_group() {
            column = column.get_fields().first()?;
        }
        Some(Probe { leaf: self.index_of(id_of(column)?).ok()?, level })
    }

    fn cursor<T: DataType>(&self, group: usize, id: i32) -> Result<Cursor<T>> {
        let reader = self.reader(group, self.index_of(id)?)?;
        Ok(Cursor { reader, definitions: Vec::new().into_iter(), values: Vec::new().into_iter() })
    }
}

/// The column with this ID inside a group, and its depth. Each step adds a definition level, but for the key of a map.
fn find(group: &Type, id: i32) -> Option<(&Type, i16)> {
    group.get_fields().iter().find_map(|column| match id_of(column) {
        Some(column_id) if column_id == id => Some((&**column, 1)),
        _ if column.is_group() => find(column, id).map(|(inner, depth)| (inner, depth + 1)),
        _ => None,
    })
}

/// Some whole rows of a column chunk.
pub(super) struct Step<T: DataType> {
    pub definitions: Vec<i16>,
    pub repetitions: Vec<i16>,
    /// The values that are not null.
    pub values: Vec<T::T>,
}

impl<T: DataType> Step<T> {
    pub fn empty() -> Self {
        Self { definitions: Vec::new(), repetitions: Vec::new(), values: Vec::new() }
    }

    /// `None` at the end of the chunk.
    pub fn read(reader: &mut ColumnReaderImpl<T>) -> Result<Option<Self>> {
        let mut step = Self::empty();
        reader.read_records(
            STEP_ROWS,
            Some(&mut step.definitions),
            Some(&mut step.repetitions),
            &mut step.values,
        )?;
        step.repetitions.resize(step.definitions.len(), 0);
        Ok((!step.definitions.is_empty()).then_some(step))
    }

    /// The levels of each row.
    pub fn rows(&self) -> impl Iterator<Item = Range<usize>> {
        let mut levels = 0..0;
        self.repetitions.chunk_by(|_, next| *next > 0).map(move |row| {
            levels = levels.end..levels.end + row.len();
            levels.clone()
        })
    }
}

/// Reads a primitive column at the top level row by row.
struct Cursor<T: DataType> {
    reader: ColumnReaderImpl<T>,
    definitions: std::vec::IntoIter<i16>,
    values: std::vec::IntoIter<T::T>,
}

impl<T: DataType> Cursor<T> {
    /// `None` for null.
    fn next(&mut self) -> Result<Option<T::T>> {
        if self.definitions.len() == 0 {
            let step = Step::read(&mut self.reader)?.ok_or(Error::Malformed)?;
            self.definitions = step.definitions.into_iter();
            self.values = step.values.into_iter();
        }

        let has_value = self.definitions.next().is_some_and(|level| level > 0);
        Ok(if has_value { self.values.next() } else { None })
    }
}
