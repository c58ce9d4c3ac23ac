//! Reads files of the store: their keys, their deleted positions, or everything for a merge.

use std::ops::Range;
use std::sync::Arc;

use bytes::{Buf as _, Bytes};
use parquet::basic::Type as Physical;
use parquet::column::reader::ColumnReaderImpl;
use parquet::data_type::{
    BoolType, ByteArrayType, DataType, DoubleType, FixedLenByteArrayType, FloatType, Int32Type,
    Int64Type,
};
use parquet::errors::ParquetError;
use parquet::file::metadata::{
    ColumnChunkMetaData, ParquetMetaData, ParquetMetaDataReader, RowGroupMetaData,
};
use parquet::file::reader::{ChunkReader, Length};
use parquet::file::serialized_reader::SerializedPageReader;
use parquet::file::writer::SerializedColumnWriter;

use super::write::{Finished, finish, open_with};
use super::{CHECKSUMS, POSITION_ID, STEP_ROWS};
use crate::columns::id;
use crate::{Error, Result, names};

/// The length and the magic after the footer.
const END_BYTES: usize = 8;
/// A merge joins row groups up to this size in memory.
const GROUP_BYTES: i64 = 16 << 20;
/// The memory of an item of a list, without its text.
const ITEM_BYTES: i64 = 32;

/// The size of the footer with the bytes after it, from the last bytes of a file.
#[must_use]
pub fn footer_bytes(tail: &[u8]) -> Option<u64> {
    let length = tail.strip_suffix(b"PAR1")?.last_chunk()?;
    Some(u64::from(u32::from_le_bytes(*length)) + END_BYTES as u64)
}

/// Bytes of a file, with the position of the first.
struct Placed(u64, Bytes);

impl Placed {
    fn slice(&self, range: &Range<u64>) -> Option<Bytes> {
        let start = range
            .start
            .checked_sub(self.0)
            .filter(|_| range.start <= range.end && range.end <= self.len())?;
        Some(self.1.slice(start as usize..(range.end - self.0) as usize))
    }
}

impl Length for Placed {
    fn len(&self) -> u64 {
        self.0 + self.1.len() as u64
    }
}

impl ChunkReader for Placed {
    type T = bytes::buf::Reader<Bytes>;

    fn get_read(&self, start: u64) -> Result<Self::T, ParquetError> {
        self.get_bytes(start, self.len().saturating_sub(start) as usize).map(Bytes::reader)
    }

    fn get_bytes(&self, start: u64, length: usize) -> Result<Bytes, ParquetError> {
        self.slice(&(start..start.saturating_add(length as u64)))
            .ok_or_else(|| ParquetError::EOF("a page leaves its chunk".to_owned()))
    }
}

fn range_of(chunk: &ColumnChunkMetaData) -> Range<u64> {
    let (start, length) = chunk.byte_range();
    start..start + length
}

/// The approximate memory of the values of a row group. Regular lists and repeated texts take almost no space in a file.
fn decoded_bytes(group: &RowGroupMetaData) -> i64 {
    let of_chunk = |chunk: &ColumnChunkMetaData| {
        let items = chunk.num_values() - group.num_rows();
        chunk
            .uncompressed_size()
            .max(chunk.unencoded_byte_array_data_bytes().unwrap_or(0) + ITEM_BYTES * items)
    };
    group.columns().iter().map(of_chunk).sum()
}

/// A file with a checked footer, and the parts of it that are downloaded.
pub struct Stored {
    metadata: ParquetMetaData,
    checksums: String,
    parts: Vec<Placed>,
}

impl Stored {
    /// `tail` is the end of the file with this name and size, or all of it.
    ///
    /// # Errors
    /// If it lacks the footer, or that is damaged.
    pub fn open(name: &str, size: u64, tail: Bytes) -> Result<Self> {
        let footer = footer_bytes(&tail)
            .and_then(|length| tail.get(tail.len().checked_sub(length as usize)?..));
        let footer = footer.ok_or(Error::Checksum)?;
        names::check(name, footer)?;
        let metadata =
            ParquetMetaDataReader::decode_metadata(footer.split_at(footer.len() - END_BYTES).0)?;
        let mut pairs = metadata.file_metadata().key_value_metadata().into_iter().flatten();
        let checksums = pairs
            .find(|pair| pair.key == CHECKSUMS)
            .and_then(|pair| pair.value.clone())
            .ok_or(Error::Malformed)?;
        let start = size.checked_sub(tail.len() as u64).ok_or(Error::Malformed)?;
        Ok(Self { metadata, checksums, parts: vec![Placed(start, tail)] })
    }

    /// The parts with the keys that are not downloaded, one for each row group.
    #[must_use]
    pub fn missing_keys(&self) -> Vec<Range<u64>> {
        let groups = self.metadata.row_groups().iter().filter_map(|group| {
            let range = |id| group.columns().get(self.index_of(id).ok()?).map(range_of);
            Some(range(id::PARTITION)?.start..range(id::KEY_JSON)?.end)
        });
        groups.filter(|range| self.part(range).is_none()).collect()
    }

    /// Adds a downloaded part.
    pub fn add(&mut self, start: u64, bytes: Bytes) {
        self.parts.push(Placed(start, bytes));
    }

    fn part(&self, range: &Range<u64>) -> Option<Bytes> {
        self.parts.iter().find_map(|part| part.slice(range))
    }

    fn index_of(&self, id: i32) -> Result<usize> {
        let columns = self.metadata.file_metadata().schema_descr().columns();
        columns
            .iter()
            .position(|column| column.self_type().get_basic_info().id() == id)
            .ok_or(Error::Malformed)
    }

    /// Compares the checksums of a file that is downloaded whole.
    ///
    /// # Errors
    /// If it is damaged.
    pub fn verify(&self) -> Result<()> {
        self.part(&(0..4)).filter(|magic| magic == "PAR1").ok_or(Error::Malformed)?;
        let columns = self.metadata.file_metadata().schema_descr().num_columns();
        (0..self.metadata.num_row_groups()).try_for_each(|group| {
            (0..columns).try_for_each(|column| self.checked_chunk(group, column).map(drop))
        })
    }

    fn checked_chunk(&self, group: usize, column: usize) -> Result<(&ColumnChunkMetaData, Placed)> {
        let of_group = self.metadata.row_groups().get(group).ok_or(Error::Malformed)?;
        let chunk = of_group.columns().get(column).ok_or(Error::Malformed)?;
        let (range, at) = (range_of(chunk), 8 * (group * of_group.num_columns() + column));
        let bytes = self.part(&range).ok_or(Error::Checksum)?;
        if self.checksums.get(at..at + 8) != Some(&format!("{:08x}", chronik_types::crc32c(&bytes)))
        {
            return Err(Error::Checksum);
        }
        Ok((chunk, Placed(range.start, bytes)))
    }

    fn reader<T: DataType>(&self, group: usize, column: usize) -> Result<ColumnReaderImpl<T>> {
        let (chunk, bytes) = self.checked_chunk(group, column)?;
        if chunk.column_type() != T::get_physical_type() {
            return Err(Error::Malformed);
        }
        let rows = self.metadata.row_group(group).num_rows() as usize;
        let pages = SerializedPageReader::new(Arc::new(bytes), chunk, rows, None)?;
        Ok(ColumnReaderImpl::new(chunk.column_descr_ptr(), Box::new(pages)))
    }

    /// The positions of the rows that match.
    pub(crate) fn find(&self, mut matches: impl FnMut(RowKey<'_>) -> bool) -> Result<Vec<u64>> {
        let (mut found, mut position) = (Vec::new(), 0);
        for group in 0..self.metadata.num_row_groups() {
            let mut partitions = self.reader::<Int32Type>(group, self.index_of(id::PARTITION)?)?;
            let mut offsets = self.reader::<Int64Type>(group, self.index_of(id::OFFSET)?)?;
            let mut keys = self.reader::<ByteArrayType>(group, self.index_of(id::KEY)?)?;
            let mut texts = self.reader::<ByteArrayType>(group, self.index_of(id::KEY_JSON)?)?;
            while let step @ [_, ..] = &next_rows(&mut partitions)?[..] {
                let keys = next_rows(&mut keys)?.into_iter().zip(next_rows(&mut texts)?);
                for ((partition, offset), (key, text)) in
                    step.iter().zip(next_rows(&mut offsets)?).zip(keys)
                {
                    let (partition, offset) = partition.zip(offset).ok_or(Error::Malformed)?;
                    let [key, key_json] =
                        [&key, &text].map(|value| value.as_ref().map(|value| value.data()));
                    found.extend(
                        matches(RowKey { partition, offset, key, key_json }).then_some(position),
                    );
                    position += 1;
                }
            }
        }
        Ok(found)
    }

    /// The rows that a delete file deletes, in order.
    ///
    /// # Errors
    /// If it is damaged.
    pub fn deleted_positions(&self) -> Result<Vec<u64>> {
        let mut positions = Vec::new();
        for group in 0..self.metadata.num_row_groups() {
            let mut reader = self.reader::<Int64Type>(group, self.index_of(POSITION_ID)?)?;
            while reader.read_records(STEP_ROWS, None, None, &mut positions)?.0 > 0 {}
        }
        Ok(positions.into_iter().map(i64::cast_unsigned).collect())
    }

    /// One file with the rows of several of one schema, each without the rows at its sorted positions.
    pub(crate) fn merge(inputs: &[(Self, Vec<u64>)]) -> Result<Finished> {
        let schema_of = |file: &Self| file.metadata.file_metadata().schema_descr_ptr();
        let schema = schema_of(&inputs.first().ok_or(Error::Malformed)?.0);
        if inputs.iter().any(|(file, _)| schema_of(file).root_schema() != schema.root_schema()) {
            return Err(Error::Malformed);
        }
        let (mut outputs, mut bytes): (Vec<Vec<Source<'_>>>, _) = (Vec::new(), GROUP_BYTES);
        for (file, deleted) in inputs {
            let mut first = 0;
            for (group, metadata) in file.metadata.row_groups().iter().enumerate() {
                let end = first + metadata.num_rows().cast_unsigned();
                let deleted = deleted
                    .get(
                        deleted.partition_point(|row| *row < first)
                            ..deleted.partition_point(|row| *row < end),
                    )
                    .unwrap_or_default();
                if (deleted.len() as u64) < end - first {
                    if bytes >= GROUP_BYTES {
                        outputs.push(Vec::new());
                        bytes = 0;
                    }
                    bytes += decoded_bytes(metadata);
                    outputs
                        .last_mut()
                        .into_iter()
                        .for_each(|sources| sources.push(Source { file, group, first, deleted }));
                }
                first = end;
            }
        }
        let mut out = open_with(Vec::new(), schema.root_schema_ptr())?;
        for sources in outputs {
            let mut group = out.next_row_group()?;
            for (index, column) in schema.columns().iter().enumerate() {
                let copy = match column.physical_type() {
                    Physical::BOOLEAN => Source::copy::<BoolType>,
                    Physical::INT32 => Source::copy::<Int32Type>,
                    Physical::INT64 => Source::copy::<Int64Type>,
                    Physical::FLOAT => Source::copy::<FloatType>,
                    Physical::DOUBLE => Source::copy::<DoubleType>,
                    Physical::BYTE_ARRAY => Source::copy::<ByteArrayType>,
                    Physical::FIXED_LEN_BYTE_ARRAY => Source::copy::<FixedLenByteArrayType>,
                    Physical::INT96 => return Err(Error::Malformed),
                };
                let mut writer = group.next_column()?.ok_or(Error::Malformed)?;
                sources.iter().try_for_each(|source| copy(source, index, &mut writer))?;
                writer.close()?;
            }
            group.close()?;
        }
        finish(out)
    }
}

/// The columns that identify a row.
pub(crate) struct RowKey<'a> {
    pub partition: i32,
    pub offset: i64,
    pub key: Option<&'a [u8]>,
    pub key_json: Option<&'a [u8]>,
}

/// The next values of a column at the top level.
fn next_rows<T: DataType>(reader: &mut ColumnReaderImpl<T>) -> Result<Vec<Option<T::T>>> {
    let (mut levels, mut present) = (Vec::new(), Vec::new());
    reader.read_records(STEP_ROWS, Some(&mut levels), None, &mut present)?;
    let mut present = present.into_iter();
    Ok(levels.into_iter().map(|level| (level > 0).then(|| present.next()).flatten()).collect())
}

/// A row group of a merge.
struct Source<'f> {
    file: &'f Stored,
    group: usize,
    /// The position of its first row in the file.
    first: u64,
    deleted: &'f [u64],
}

impl Source<'_> {
    fn copy<T: DataType>(
        &self,
        column: usize,
        writer: &mut SerializedColumnWriter<'_>,
    ) -> Result<()> {
        let (mut reader, writer) =
            (self.file.reader::<T>(self.group, column)?, writer.typed::<T>());
        let full = writer.get_descriptor().max_def_level();
        let (mut deleted, mut next_row, mut is_kept) =
            (self.deleted.iter().peekable(), self.first, true);
        loop {
            let (mut definitions, mut repetitions, mut values) =
                (Vec::new(), Vec::new(), Vec::new());
            if reader
                .read_records(
                    STEP_ROWS,
                    Some(&mut definitions),
                    Some(&mut repetitions),
                    &mut values,
                )?
                .2
                == 0
            {
                return Ok(());
            }
            repetitions.resize(definitions.len(), 0);
            if deleted.peek().is_some() {
                let mut all = std::mem::take(&mut values).into_iter();
                for (definition, repetition) in std::mem::take(&mut definitions)
                    .into_iter()
                    .zip(std::mem::take(&mut repetitions))
                {
                    if repetition == 0 {
                        is_kept = deleted.next_if_eq(&&next_row).is_none();
                        next_row += 1;
                    }
                    let value = (definition == full).then(|| all.next()).flatten();
                    if is_kept {
                        definitions.push(definition);
                        repetitions.push(repetition);
                        values.extend(value);
                    }
                }
            }
            writer.write_batch(&values, Some(&definitions), Some(&repetitions))?;
        }
    }
}
