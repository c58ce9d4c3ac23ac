//! The check of Avro payloads in the produce path.
//!
//! It allocates nothing, and its time depends only on the size of the payload: values that take no bytes are counted,
//! not visited.

use super::input::{Blocks, Input};
use super::types::{Extent, Id, Kind, Record, Types};
use crate::Error;
use crate::limits::{check_output, descend};

pub(super) fn validate(types: &Types, root: Id, bytes: &[u8]) -> Result<(), Error> {
    if matches!(types.get(root).kind, Kind::Bytes) {
        return check_output(bytes.len());
    }
    let mut validator = Validator { types, input: Input(bytes), output: 0 };
    validator.value(root, 0)?;
    check_output(validator.output)?;
    validator.input.finish()
}

struct Validator<'v> {
    types: &'v Types,
    input: Input<'v>,
    /// A lower bound of the bytes that the decoder would write.
    output: usize,
}

impl Validator<'_> {
    /// Inlined into the loops of the containers, which saves a call for each scalar.
    #[inline(always)]
    fn value(&mut self, id: Id, depth: usize) -> Result<(), Error> {
        let mut kind = &self.types.get(id).kind;
        if let Kind::Union(branches) = kind {
            kind = &self.types.get(self.input.branch(branches)?).kind;
        }

        let output = match kind {
            Kind::Null | Kind::Union(_) => 0,
            Kind::Boolean => self.input.boolean().map(|_| 1)?,
            Kind::Int => self.input.int().map(|_| 1)?,
            Kind::Long => self.input.long().map(|_| 1)?,
            Kind::Float => self.input.fixed(4).map(|_| 1)?,
            Kind::Double => self.input.fixed(8).map(|_| 1)?,
            Kind::Bytes => self.input.bytes()?.len(),
            Kind::Fixed(size) => self.input.fixed(*size)?.len(),
            Kind::String => self.input.text_length()?,
            Kind::Enum(values) => self.input.symbol(values)?.len(),
            Kind::Record(record) => return self.record(record, depth),
            Kind::Array(items) => return self.items(*items, descend(depth)?),
            Kind::Map(values) => return self.entries(*values, descend(depth)?),
        };
        self.output = self.output.saturating_add(output);
        Ok(())
    }

    fn record(&mut self, record: &Record, depth: usize) -> Result<(), Error> {
        self.count(record.constant, 1, depth)?;
        for &(index, field_type) in &record.encoded {
            self.value(field_type, depth + 1).map_err(|error| {
                error.in_field(record.fields.get(index).map_or("", |field| field.name.as_str()))
            })?;
        }
        Ok(())
    }

    fn items(&mut self, item_type: Id, depth: usize) -> Result<(), Error> {
        let mut blocks = Blocks::default();
        let mut index = 0;
        while let Some(count) = self.input.block(&mut blocks)? {
            if let Some(extent) = self.types.get(item_type).empty {
                self.count(extent, count, depth)?;
                continue;
            }
            for _ in 0..count {
                self.value(item_type, depth).map_err(|error| error.in_item(index))?;
                index += 1;
            }
        }
        Ok(())
    }

    fn entries(&mut self, value_type: Id, depth: usize) -> Result<(), Error> {
        let mut blocks = Blocks::default();
        while let Some(count) = self.input.block(&mut blocks)? {
            for _ in 0..count {
                let key = self.input.string()?;
                self.output = self.output.saturating_add(key.len());
                self.value(value_type, depth).map_err(|error| error.in_field(key))?;
            }
        }
        Ok(())
    }

    /// Counts text that the schema alone determines.
    fn count(&mut self, extent: Extent, times: usize, depth: usize) -> Result<(), Error> {
        if let Some(deepest) = (depth + extent.levels).checked_sub(1) {
            descend(deepest)?;
        }
        self.output = self.output.saturating_add(extent.bytes.saturating_mul(times));
        check_output(self.output)
    }
}
