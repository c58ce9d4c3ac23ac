//! A file of the store: its footer, and checked access to its column chunks.

use std::ops::Range;
use std::sync::Arc;

use bytes::Bytes;
use parquet::column::reader::ColumnReaderImpl;
use parquet::data_type::{DataType, Int64Type};
use parquet::file::metadata::{ColumnChunkMetaData, ParquetMetaData, ParquetMetaDataReader};
use parquet::file::serialized_reader::SerializedPageReader;
use parquet::schema::types::{SchemaDescriptor, Type};

use super::downloaded::{Downloaded, Placed};
use super::{CHECKSUMS, CRC_DIGITS, KEY_INDEX, POSITION_ID, STEP_ROWS};
use crate::keys::{IndexLocation, KeyIndex};
use crate::{Error, Result, names};

/// The length and the magic after the footer.
const END_BYTES: usize = 8;

/// The size of the footer with the bytes after it, from the last bytes of a file.
#[must_use]
pub fn footer_bytes(tail: &[u8]) -> Option<u64> {
    let length = tail.strip_suffix(b"PAR1")?.last_chunk()?;
    Some(u64::from(u32::from_le_bytes(*length)) + END_BYTES as u64)
}

/// The footer with the bytes after it, which the CRC in the name of a file covers.
pub(super) fn footer_of(tail: &[u8]) -> Option<&[u8]> {
    let start = tail.len().checked_sub(footer_bytes(tail)? as usize)?;
    tail.get(start..)
}

pub(super) fn range_of(chunk: &ColumnChunkMetaData) -> Range<u64> {
    let (start, length) = chunk.byte_range();
    start..start + length
}

/// A file with a checked footer, and the parts of it that are downloaded.
pub struct Stored {
    pub(super) metadata: ParquetMetaData,
    checksums: String,
    /// The place of the index of its keys, if it has one.
    pub index: Option<IndexLocation>,
    /// Its bytes.
    pub parts: Downloaded,
}

impl Stored {
    /// `tail` is the end of the file with this name and size, or all of it.
    ///
    /// # Errors
    /// If it lacks the footer, or that is damaged.
    pub fn open(name: &str, size: u64, tail: Bytes) -> Result<Self> {
        let footer = footer_of(&tail).ok_or(Error::Checksum)?;
        names::check(name, footer)?;
        let metadata =
            ParquetMetaDataReader::decode_metadata(footer.split_at(footer.len() - END_BYTES).0)?;

        let property = |key: &str| {
            let mut pairs = metadata.file_metadata().key_value_metadata()?.iter();
            pairs.find(|pair| pair.key == key)?.value.clone()
        };
        let checksums = property(CHECKSUMS).ok_or(Error::Malformed)?;
        let index = property(KEY_INDEX).and_then(|text| IndexLocation::parse(&text));

        let mut parts = Downloaded::default();
        parts.add(size.checked_sub(tail.len() as u64).ok_or(Error::Malformed)?, tail);
        Ok(Self { metadata, checksums, index, parts })
    }

    pub(super) fn schema(&self) -> &SchemaDescriptor {
        self.metadata.file_metadata().schema_descr()
    }

    pub(crate) fn rows(&self) -> u64 {
        self.metadata.file_metadata().num_rows().cast_unsigned()
    }

    /// The number of each row group, with the positions of its rows.
    pub(super) fn groups(&self) -> impl Iterator<Item = (usize, Range<u64>)> {
        let mut rows = 0..0;
        self.metadata.row_groups().iter().enumerate().map(move |(number, group)| {
            rows = rows.end..rows.end + group.num_rows().cast_unsigned();
            (number, rows.clone())
        })
    }

    /// The place of a primitive column among the chunks of a row group.
    pub(super) fn index_of(&self, id: i32) -> Result<usize> {
        let mut leaves = self.schema().columns().iter();
        leaves.position(|leaf| id_of(leaf.self_type()) == Some(id)).ok_or(Error::Malformed)
    }

    /// Compares the checksums of a file that is downloaded whole.
    ///
    /// # Errors
    /// If it is damaged.
    pub fn verify(&self) -> Result<()> {
        self.parts.get(&(0..4)).filter(|magic| magic == "PAR1").ok_or(Error::Malformed)?;

        if let Some(location) = self.index {
            let directory = self.parts.get(&location.directory()).ok_or(Error::Malformed)?;
            for block in KeyIndex::read(location, &directory)?.blocks() {
                let bytes = self.parts.get(&block.bytes).ok_or(Error::Malformed)?;
                block.entries(&bytes).map(drop)?;
            }
        }

        for group in 0..self.metadata.num_row_groups() {
            for column in 0..self.schema().num_columns() {
                self.checked_chunk(group, column)?;
            }
        }
        Ok(())
    }

    pub(super) fn checked_chunk(
        &self,
        group: usize,
        column: usize,
    ) -> Result<(&ColumnChunkMetaData, Placed)> {
        let of_group = self.metadata.row_groups().get(group).ok_or(Error::Malformed)?;
        let chunk = of_group.columns().get(column).ok_or(Error::Malformed)?;
        let range = range_of(chunk);
        let bytes = self.parts.get(&range).ok_or(Error::Checksum)?;

        let crc = format!("{:0CRC_DIGITS$x}", chronik_types::crc32c(&bytes));
        let crc_start = CRC_DIGITS * (group * of_group.num_columns() + column);
        if self.checksums.get(crc_start..crc_start + CRC_DIGITS) != Some(crc.as_str()) {
            return Err(Error::Checksum);
        }
        Ok((chunk, Placed { start: range.start, bytes }))
    }

    pub(super) fn reader<T: DataType>(
        &self,
        group: usize,
        column: usize,
    ) -> Result<ColumnReaderImpl<T>> {
        let (chunk, bytes) = self.checked_chunk(group, column)?;
        if chunk.column_type() != T::get_physical_type() {
            return Err(Error::Malformed);
        }
        let rows = self.metadata.row_group(group).num_rows() as usize;
        let pages = SerializedPageReader::new(Arc::new(bytes), chunk, rows, None)?;
        Ok(ColumnReaderImpl::new(chunk.column_descr_ptr(), Box::new(pages)))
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
}

/// The ID of a column. The repeated group inside a list or map has none.
pub(super) fn id_of(column: &Type) -> Option<i32> {
    let info = column.get_basic_info();
    info.has_id().then(|| info.id())
}
