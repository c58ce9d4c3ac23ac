//! Copies selected rows of files with one schema to a new file, column by column. Widened columns are converted.

use std::sync::Arc;

use chronik_schema::typed::exact::Exact;
use parquet::basic::Type as Physical;
use parquet::data_type::{
    BoolType, ByteArrayType, DataType, DoubleType, FixedLenByteArrayType, FloatType, Int32Type,
    Int64Type,
};
use parquet::file::metadata::{ColumnChunkMetaData, RowGroupMetaData};
use parquet::file::writer::SerializedColumnWriter;
use parquet::schema::types::{Type, TypePtr};

use super::Stored;
use super::read::id_of;
use super::scan::Step;
use super::write::{Finished, finish, open_with, parquet_type, write_leaf};
use crate::columns::Kind;
use crate::columns::numbers::{Extent, Number};
use crate::keys::index::IndexEntry;
use crate::rows::{Level, Values};
use crate::{Error, Misfit, Result, Widening};

/// A merge joins row groups up to this size in memory.
const GROUP_BYTES: i64 = 16 << 20;
/// The memory of an item of a list, without its text.
const ITEM_BYTES: i64 = 32;

/// A downloaded file, with a flag for each of its rows.
pub(crate) struct KeptRows<'f> {
    pub file: &'f Stored,
    pub is_kept: Vec<bool>,
}

/// `keys` is the index of the new file.
pub(crate) fn copy(
    inputs: &[KeptRows<'_>],
    widening: &Widening,
    keys: Vec<IndexEntry>,
) -> Result<Finished> {
    let schema = inputs.first().ok_or(Error::Malformed)?.file.schema();
    if inputs.iter().any(|input| input.file.schema().root_schema() != schema.root_schema()) {
        return Err(Error::Malformed);
    }

    let mut out = open_with(Vec::new(), widened(&schema.root_schema_ptr(), widening)?)?;
    for sources in row_groups(inputs) {
        let mut group = out.next_row_group()?;
        for (leaf, old) in schema.columns().iter().enumerate() {
            let new = id_of(old.self_type()).and_then(|id| widening.replacement(id));
            let mut writer = group.next_column()?.ok_or(Error::Malformed)?;
            for source in &sources {
                // The key of a widened map has a new ID too, and need not be a number.
                match new.map(|column| &column.kind) {
                    Some(kind @ (Kind::Long | Kind::Double | Kind::Decimal(..))) => {
                        source.convert(leaf, kind, &mut writer)?
                    }
                    _ => source.copy(leaf, &mut writer)?,
                }
            }
            writer.close()?;
        }
        group.close()?;
    }
    finish(out, keys)
}

fn widened(old: &TypePtr, widening: &Widening) -> Result<TypePtr> {
    if let Some(new) = id_of(old).and_then(|id| widening.replacement(id)) {
        return parquet_type(new, old.get_basic_info().repetition());
    }
    let Type::GroupType { basic_info, fields } = &**old else { return Ok(Arc::clone(old)) };
    let fields = fields.iter().map(|field| widened(field, widening)).collect::<Result<_>>()?;
    Ok(Arc::new(Type::GroupType { basic_info: basic_info.clone(), fields }))
}

/// The sources of each row group of the new file.
fn row_groups<'f>(inputs: &'f [KeptRows<'_>]) -> Vec<Vec<SourceGroup<'f>>> {
    let mut full = Vec::new();
    let mut current = Vec::new();
    let mut bytes = 0;
    for KeptRows { file, is_kept } in inputs {
        for (group, rows) in file.groups() {
            let is_kept = is_kept.get(rows.start as usize..rows.end as usize).unwrap_or_default();
            if !is_kept.contains(&true) {
                continue;
            }

            current.push(SourceGroup { file, group, is_kept });
            bytes += decoded_bytes(file.metadata.row_group(group));
            if bytes >= GROUP_BYTES {
                full.push(std::mem::take(&mut current));
                bytes = 0;
            }
        }
    }

    if !current.is_empty() {
        full.push(current);
    }
    full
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

/// A row group of an input.
struct SourceGroup<'f> {
    file: &'f Stored,
    group: usize,
    is_kept: &'f [bool],
}

impl SourceGroup<'_> {
    fn copy(&self, leaf: usize, writer: &mut SerializedColumnWriter<'_>) -> Result<()> {
        match self.file.schema().column(leaf).physical_type() {
            Physical::BOOLEAN => self.copy_as::<BoolType>(leaf, writer),
            Physical::INT32 => self.copy_as::<Int32Type>(leaf, writer),
            Physical::INT64 => self.copy_as::<Int64Type>(leaf, writer),
            Physical::FLOAT => self.copy_as::<FloatType>(leaf, writer),
            Physical::DOUBLE => self.copy_as::<DoubleType>(leaf, writer),
            Physical::BYTE_ARRAY => self.copy_as::<ByteArrayType>(leaf, writer),
            Physical::FIXED_LEN_BYTE_ARRAY => self.copy_as::<FixedLenByteArrayType>(leaf, writer),
            Physical::INT96 => Err(Error::Malformed),
        }
    }

    fn copy_as<T: DataType>(
        &self,
        leaf: usize,
        writer: &mut SerializedColumnWriter<'_>,
    ) -> Result<()> {
        self.read_kept::<T>(leaf, |step| {
            writer.typed::<T>().write_batch(
                &step.values,
                Some(&step.definitions),
                Some(&step.repetitions),
            )?;
            Ok(())
        })
    }

    fn convert(
        &self,
        leaf: usize,
        kind: &Kind,
        writer: &mut SerializedColumnWriter<'_>,
    ) -> Result<()> {
        let column = self.file.schema().column(leaf);
        // An integer has the scale -1.
        let scale = column.type_scale().max(0).unsigned_abs();
        let decimal = |unscaled: i128| Number::Decimal(Exact::new(unscaled, scale));

        match column.physical_type() {
            Physical::INT32 => {
                self.convert_from::<Int32Type>(leaf, kind, writer, |value| decimal(value.into()))
            }
            Physical::INT64 => {
                self.convert_from::<Int64Type>(leaf, kind, writer, |value| decimal(value.into()))
            }
            Physical::FLOAT => self.convert_from::<FloatType>(leaf, kind, writer, |value| {
                Number::Double(value.into())
            }),
            Physical::DOUBLE => self.convert_from::<DoubleType>(leaf, kind, writer, Number::Double),
            Physical::FIXED_LEN_BYTE_ARRAY => {
                self.convert_from::<FixedLenByteArrayType>(leaf, kind, writer, |value| {
                    decimal(signed(value.data()))
                })
            }
            Physical::BOOLEAN | Physical::BYTE_ARRAY | Physical::INT96 => Err(Error::Malformed),
        }
    }

    fn convert_from<T: DataType>(
        &self,
        leaf: usize,
        kind: &Kind,
        writer: &mut SerializedColumnWriter<'_>,
        number_of: impl Fn(T::T) -> Number,
    ) -> Result<()> {
        let old_id = id_of(self.file.schema().column(leaf).self_type()).ok_or(Error::Malformed)?;
        self.read_kept::<T>(leaf, |step| {
            let numbers: Vec<_> = step.values.into_iter().map(&number_of).collect();
            let misfit = || {
                let mut extent = Extent::default();
                numbers.iter().for_each(|number| extent.add(*number));
                Error::Misfit(Misfit { old_id, extent })
            };
            let mut values = Values::default();
            for number in &numbers {
                values.push(number.cell(kind).ok_or_else(misfit)?);
            }

            let levels = step.definitions.into_iter().zip(step.repetitions);
            let levels: Vec<_> =
                levels.map(|(definition, repetition)| Level { definition, repetition }).collect();
            write_leaf(writer, kind, &levels, values)
        })
    }

    fn read_kept<T: DataType>(
        &self,
        leaf: usize,
        mut write: impl FnMut(Step<T>) -> Result<()>,
    ) -> Result<()> {
        let mut reader = self.file.reader::<T>(self.group, leaf)?;
        let level_of_value = self.file.schema().column(leaf).max_def_level();
        let keeps_all = !self.is_kept.contains(&false);
        let mut flags = self.is_kept.iter();

        while let Some(step) = Step::read(&mut reader)? {
            if keeps_all {
                write(step)?;
                continue;
            }

            let mut kept = Step::<T>::empty();
            let mut values = step.values.into_iter();
            let mut is_kept = false;
            for (definition, repetition) in step.definitions.into_iter().zip(step.repetitions) {
                // A row begins at repetition level 0.
                if repetition == 0 {
                    is_kept = *flags.next().ok_or(Error::Malformed)?;
                }
                let value = if definition == level_of_value { values.next() } else { None };
                if is_kept {
                    kept.definitions.push(definition);
                    kept.repetitions.push(repetition);
                    kept.values.extend(value);
                }
            }
            write(kept)?;
        }
        Ok(())
    }
}

/// An integer in two's complement, with the most significant byte first.
fn signed(bytes: &[u8]) -> i128 {
    let sign = -i128::from(bytes.first().is_some_and(|byte| *byte >= 0x80));
    bytes.iter().fold(sign, |number, byte| number << 8 | i128::from(*byte))
}
