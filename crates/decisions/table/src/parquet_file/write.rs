//! Writes rows as row groups, and ends a file with its checksums and statistics.

use std::cmp::Ordering;
use std::io::Write;
use std::sync::Arc;

use bytes::Bytes;
use parquet::basic::{Compression, LogicalType, Repetition, TimeUnit, Type as Physical, ZstdLevel};
use parquet::data_type::{
    BoolType, ByteArray, ByteArrayType, DataType, DoubleType, FixedLenByteArrayType, FloatType,
    Int32Type, Int64Type,
};
use parquet::file::metadata::{ColumnChunkMetaData, KeyValue, RowGroupMetaData};
use parquet::file::properties::{EnabledStatistics, WriterProperties};
use parquet::file::writer::{SerializedColumnWriter, SerializedFileWriter};
use parquet::schema::types::{Type, TypePtr};

use super::read::footer_of;
use super::{CHECKSUMS, CRC_DIGITS, FILE_PATH_ID, KEY_INDEX, POSITION_ID, STEP_ROWS};
use crate::columns::{Column, Kind, id};
use crate::iceberg::ColumnStats;
use crate::keys::index::{IndexEntry, IndexLocation};
use crate::rows::{Level, Rows, Values};
use crate::{Error, Result};

/// Manifests have statistics for the columns of the record, and for this many others.
const STATISTICS_MAX: usize = 32;
/// A column with a longer lowest or highest value has no bounds in a manifest.
const BOUND_BYTES_MAX: usize = 64;
/// A column with more distinct values gains little from a dictionary.
const DICTIONARY_BYTES_MAX: usize = 64 << 10;

/// A complete file.
pub(crate) struct Finished {
    pub bytes: Bytes,
    /// The CRC of its footer.
    pub crc: u32,
    pub rows: u64,
    pub stats: Vec<ColumnStats>,
}

/// The fewest bytes for a decimal with these digits.
fn decimal_bytes(precision: u32) -> usize {
    (1..16).find(|bytes| 10_u128.pow(precision) <= 1 << (8 * bytes - 1)).unwrap_or(16)
}

pub(super) fn parquet_type(column: &Column, repetition: Repetition) -> Result<TypePtr> {
    let optional = |inner: &Column| parquet_type(inner, Repetition::OPTIONAL);
    let group = |logical, fields| {
        let builder = Type::group_type_builder(&column.name)
            .with_repetition(repetition)
            .with_id(Some(column.id));
        builder.with_logical_type(logical).with_fields(fields).build()
    };
    let repeated = |name, fields| {
        Type::group_type_builder(name)
            .with_repetition(Repetition::REPEATED)
            .with_fields(fields)
            .build()
            .map(Arc::new)
    };
    let leaf = |physical, logical| {
        Type::primitive_type_builder(&column.name, physical)
            .with_repetition(repetition)
            .with_id(Some(column.id))
            .with_logical_type(logical)
    };

    let built = match &column.kind {
        Kind::Boolean => leaf(Physical::BOOLEAN, None).build(),
        Kind::Int => leaf(Physical::INT32, None).build(),
        Kind::Long => leaf(Physical::INT64, None).build(),
        Kind::Float => leaf(Physical::FLOAT, None).build(),
        Kind::Double => leaf(Physical::DOUBLE, None).build(),
        Kind::Date => leaf(Physical::INT32, Some(LogicalType::Date)).build(),
        Kind::Timestamp | Kind::Timestamptz => leaf(
            Physical::INT64,
            Some(LogicalType::timestamp(column.kind == Kind::Timestamptz, TimeUnit::MICROS)),
        )
        .build(),
        Kind::String | Kind::Json => leaf(Physical::BYTE_ARRAY, Some(LogicalType::String)).build(),
        Kind::Binary => leaf(Physical::BYTE_ARRAY, None).build(),
        Kind::Decimal(digits, scale) => {
            let precision = digits.cast_signed();
            let scale = scale.cast_signed();
            let logical = Some(LogicalType::decimal(scale, precision));
            let builder = match precision {
                ..=9 => leaf(Physical::INT32, logical),
                10..=18 => leaf(Physical::INT64, logical),
                _ => leaf(Physical::FIXED_LEN_BYTE_ARRAY, logical)
                    .with_length(decimal_bytes(*digits) as i32),
            };
            builder.with_precision(precision).with_scale(scale).build()
        }
        Kind::Struct(fields) => group(None, fields.columns().map(optional).collect::<Result<_>>()?),
        Kind::List(item) => {
            group(Some(LogicalType::List), vec![repeated("list", vec![optional(item)?])?])
        }
        Kind::Map(parts) => {
            let [key, value] = &**parts;
            let parts = vec![parquet_type(key, Repetition::REQUIRED)?, optional(value)?];
            group(Some(LogicalType::Map), vec![repeated("key_value", parts)?])
        }
    };
    Ok(Arc::new(built?))
}

fn root(columns: &[Column], repetition: Repetition) -> Result<TypePtr> {
    let fields =
        columns.iter().map(|column| parquet_type(column, repetition)).collect::<Result<_>>()?;
    Ok(Arc::new(Type::group_type_builder("table").with_fields(fields).build()?))
}

/// Begins a file with these columns.
pub(crate) fn open<W: Write + Send>(out: W, top: &[Column]) -> Result<SerializedFileWriter<W>> {
    open_with(out, root(top, Repetition::OPTIONAL)?)
}

pub(super) fn open_with<W: Write + Send>(
    out: W,
    schema: TypePtr,
) -> Result<SerializedFileWriter<W>> {
    // No checksum would cover the indexes of pages.
    let properties = WriterProperties::builder()
        .set_compression(Compression::ZSTD(ZstdLevel::try_new(1)?))
        .set_dictionary_page_size_limit(DICTIONARY_BYTES_MAX)
        .set_statistics_enabled(EnabledStatistics::Chunk)
        .set_offset_index_disabled(true);
    Ok(SerializedFileWriter::new(out, schema, Arc::new(properties.build()))?)
}

/// Writes one row group. `top` has the columns of the file.
pub(crate) fn write_rows<W: Write + Send>(
    file: &mut SerializedFileWriter<W>,
    top: &[Column],
    rows: Rows,
) -> Result<()> {
    let mut group = file.next_row_group()?;
    rows.into_leaves(top, &mut |kind, levels, values| -> Result<()> {
        let mut column = group.next_column()?.ok_or(Error::Malformed)?;
        write_leaf(&mut column, kind, levels, values)?;
        Ok(column.close()?)
    })?;
    group.close()?;
    Ok(())
}

pub(super) fn write_leaf(
    column: &mut SerializedColumnWriter<'_>,
    kind: &Kind,
    levels: &[Level],
    values: Values,
) -> Result<()> {
    let numbers = values.numbers.iter().copied();
    let doubles = numbers.clone().map(|bits| f64::from_bits(bits.cast_unsigned()));
    let decimals = values
        .numbers
        .as_chunks()
        .0
        .iter()
        .map(|[high, low]| i128::from(*high) << 64 | i128::from(low.cast_unsigned()));

    match kind {
        Kind::Boolean => write_values::<BoolType>(column, levels, numbers.map(|flag| flag != 0)),
        Kind::Int | Kind::Date => {
            write_values::<Int32Type>(column, levels, numbers.map(|number| number as i32))
        }
        Kind::Long | Kind::Timestamp | Kind::Timestamptz => {
            write_values::<Int64Type>(column, levels, numbers)
        }
        Kind::Float => {
            write_values::<FloatType>(column, levels, doubles.map(|number| number as f32))
        }
        Kind::Double => write_values::<DoubleType>(column, levels, doubles),
        Kind::Decimal(..=9, _) => {
            write_values::<Int32Type>(column, levels, decimals.map(|number| number as i32))
        }
        Kind::Decimal(10..=18, _) => {
            write_values::<Int64Type>(column, levels, decimals.map(|number| number as i64))
        }
        Kind::Decimal(precision, _) => {
            let start = 16 - decimal_bytes(*precision);
            let bytes = decimals.map(|number| {
                number.to_be_bytes().get(start..).unwrap_or_default().to_vec().into()
            });
            write_values::<FixedLenByteArrayType>(column, levels, bytes)
        }
        _ => {
            let all = Bytes::from(values.bytes);
            let starts = std::iter::once(&0).chain(&values.ends);
            let parts = starts
                .zip(&values.ends)
                .map(|(start, end)| ByteArray::from(all.slice(*start as usize..*end as usize)));
            write_values::<ByteArrayType>(column, levels, parts)
        }
    }
}

fn write_values<T: DataType>(
    column: &mut SerializedColumnWriter<'_>,
    mut levels: &[Level],
    mut values: impl Iterator<Item = T::T>,
) -> Result<()> {
    let column = column.typed::<T>();
    let level_of_value = column.get_descriptor().max_def_level();
    let mut definitions = Vec::new();
    let mut repetitions = Vec::new();
    let mut present = Vec::new();

    while !levels.is_empty() {
        // A step has whole rows, and a row begins at repetition level 0.
        let end = levels
            .iter()
            .skip(STEP_ROWS)
            .position(|level| level.repetition == 0)
            .map_or(levels.len(), |later| STEP_ROWS + later);
        let step = levels.split_off(..end).unwrap_or_default();

        definitions.extend(step.iter().map(|level| level.definition));
        repetitions.extend(step.iter().map(|level| level.repetition));
        present.extend(
            values
                .by_ref()
                .take(step.iter().filter(|level| level.definition == level_of_value).count()),
        );
        column.write_batch(&present, Some(&definitions), Some(&repetitions))?;

        definitions.clear();
        repetitions.clear();
        present.clear();
    }
    Ok(())
}

/// A file with the deleted rows of the data file at `path`, in order.
pub(crate) fn delete_file(path: &str, positions: &[u64]) -> Result<Finished> {
    debug_assert!(positions.is_sorted(), "Iceberg requires sorted positions in a delete file");

    let column = Column::new;
    let columns =
        [column(FILE_PATH_ID, "file_path", Kind::String), column(POSITION_ID, "pos", Kind::Long)];
    let mut file = open_with(Vec::new(), root(&columns, Repetition::REQUIRED)?)?;
    let levels = vec![Level::default(); positions.len()];
    let mut group = file.next_row_group()?;

    let mut paths = group.next_column()?.ok_or(Error::Malformed)?;
    write_values::<ByteArrayType>(&mut paths, &levels, std::iter::repeat(ByteArray::from(path)))?;
    paths.close()?;

    let mut numbers = group.next_column()?.ok_or(Error::Malformed)?;
    write_values::<Int64Type>(
        &mut numbers,
        &levels,
        positions.iter().map(|position| position.cast_signed()),
    )?;
    numbers.close()?;
    group.close()?;

    // The manifest names the data file only by these bounds, so they have the whole path.
    let bounds = Some((path.as_bytes().to_vec(), path.as_bytes().to_vec()));
    let stats = vec![ColumnStats { id: FILE_PATH_ID, nulls: 0, bounds }];
    Ok(Finished { stats, ..finish(file, Vec::new())? })
}

/// Ends a file. Without `keys`, it has no index.
pub(crate) fn finish(
    mut file: SerializedFileWriter<Vec<u8>>,
    keys: Vec<IndexEntry>,
) -> Result<Finished> {
    if !keys.is_empty() {
        let start = file.bytes_written() as u64;
        let written = IndexLocation::write(keys, start, |bytes| file.write_all(bytes));
        let location = written.map_err(parquet::errors::ParquetError::from)?;
        file.append_key_value_metadata(KeyValue::new(KEY_INDEX.to_owned(), location.text()));
    }

    file.flush().map_err(parquet::errors::ParquetError::from)?;
    let groups = file.flushed_row_groups();
    let mut checksums = String::new();
    for chunk in groups.iter().flat_map(RowGroupMetaData::columns) {
        let (start, length) = chunk.byte_range();
        let bytes =
            file.inner().get(start as usize..(start + length) as usize).ok_or(Error::Malformed)?;
        checksums += &format!("{:0CRC_DIGITS$x}", chronik_types::crc32c(bytes));
    }

    let rows = groups.iter().map(|group| group.num_rows().cast_unsigned()).sum();
    let of_column = |index: usize| {
        statistics(groups.iter().filter_map(|group| group.columns().get(index)).collect())
    };
    let all = (0..file.schema_descr().num_columns()).filter_map(of_column).enumerate();
    let kept = all.filter(|(place, stats)| *place < STATISTICS_MAX || stats.id <= id::ERROR);
    let stats = kept.map(|(_, stats)| stats).collect();

    file.append_key_value_metadata(KeyValue::new(CHECKSUMS.to_owned(), checksums));
    let mut bytes = file.into_inner()?;
    bytes.shrink_to_fit();
    let crc = chronik_types::crc32c(footer_of(&bytes).ok_or(Error::Malformed)?);
    Ok(Finished { bytes: bytes.into(), crc, rows, stats })
}

/// The statistics of a column at the top level, from its chunks.
fn statistics(chunks: Vec<&ColumnChunkMetaData>) -> Option<ColumnStats> {
    let column = chunks.first()?.column_descr();
    let id = column.self_type().get_basic_info().id();
    if column.path().parts().len() > 1 {
        return None;
    }

    let physical = column.physical_type();
    let is_float = matches!(physical, Physical::FLOAT | Physical::DOUBLE);
    let is_decimal = column.type_precision() > 0;
    let mut has_bounds = !is_decimal && id != id::VALUE;
    let mut nulls = 0;
    let mut minima: Vec<&[u8]> = Vec::new();
    let mut maxima: Vec<&[u8]> = Vec::new();
    for chunk in &chunks {
        let stats = chunk.statistics()?;
        let chunk_nulls = stats.null_count_opt()?;
        nulls += chunk_nulls;

        // Readers skip files by their bounds, so these must cover each chunk with a value.
        if chunk_nulls < chunk.num_values().cast_unsigned() {
            has_bounds &= stats.min_bytes_opt().is_some()
                && stats.max_bytes_opt().is_some()
                && (!is_float || stats.nan_count_opt() == Some(0));
            minima.extend(stats.min_bytes_opt());
            maxima.extend(stats.max_bytes_opt());
        }
    }

    let order = |left: &&[u8], right: &&[u8]| compare_values(physical, left, right);
    let mut bounds = None;
    if has_bounds
        && let Some(lowest) = minima.into_iter().min_by(order)
        && let Some(highest) = maxima.into_iter().max_by(order)
        && lowest.len().max(highest.len()) <= BOUND_BYTES_MAX
    {
        bounds = Some((lowest.to_vec(), highest.to_vec()));
    }
    Some(ColumnStats { id, nulls, bounds })
}

/// Compares two values in the encoding of Parquet's statistics.
fn compare_values(physical: Physical, left: &[u8], right: &[u8]) -> Ordering {
    match physical {
        Physical::INT32 | Physical::INT64 => integer_of(left).cmp(&integer_of(right)),
        Physical::FLOAT | Physical::DOUBLE => float_of(left).total_cmp(&float_of(right)),
        _ => left.cmp(right),
    }
}

/// Decodes an integer of 8 or 4 bytes.
fn integer_of(bytes: &[u8]) -> Option<i64> {
    if let Ok(long) = bytes.try_into() {
        return Some(i64::from_le_bytes(long));
    }
    Some(i32::from_le_bytes(bytes.try_into().ok()?).into())
}

/// Decodes a floating-point number of 8 or 4 bytes.
fn float_of(bytes: &[u8]) -> f64 {
    if let Ok(double) = bytes.try_into() {
        return f64::from_le_bytes(double);
    }
    bytes.try_into().map_or(0.0, |float| f64::from(f32::from_le_bytes(float)))
}
