//! Replaces data files by others with the same rows, without the deleted ones.

use chronik_config_keys::{PartitionTransform, TableMode};
use parquet::data_type::Int64Type;

use crate::columns::id;
use crate::keys::index::{self, IndexEntry};
use crate::keys::{KeyHasher, KeyShapes};
use crate::names::Namer;
use crate::parquet_file::{self, KeptRows, Selection, Stored};
use crate::partitions::Partition;
use crate::{Columns, Content, DataFile, Error, NewFile, Result, Widening, mutations};

/// What a row of a keyed file counts against the limit of a merge. Its index entry is in memory three times.
pub(crate) const KEYED_ROW_BYTES: u64 = 64;
/// Each new file needs its own pass over the input.
const OUTPUTS_MAX: usize = 64;
/// The output of a deleted row.
const NO_OUTPUT: u8 = u8::MAX;

/// The reason for a rewrite.
#[derive(Clone, Debug)]
pub enum Purpose {
    /// Gives as few files as possible.
    Merge,
    /// Merges, and converts the numbers of widened columns.
    Widen(Widening),
    /// Sorts the rows of a file without a partition into the days or hours of their timestamps.
    Sort(PartitionTransform),
    /// Puts the rows from before this time into a file of their own, which retention then removes.
    SplitAt(i64),
}

/// What a rewrite needs to know about its table.
#[derive(Clone, Debug)]
pub struct RewriteOptions {
    mode: TableMode,
    key_shapes: KeyShapes,
    merge_bytes: u64,
}

impl RewriteOptions {
    /// `merge_bytes` is the limit of the input of a merge.
    #[must_use]
    pub fn new(mode: TableMode, columns: &Columns, merge_bytes: u64) -> Self {
        Self { mode, key_shapes: columns.key_shapes.clone(), merge_bytes }
    }
}

/// A downloaded file.
pub struct RewriteInput {
    file: Stored,
    /// For each row, the number of its new file.
    outputs: Vec<u8>,
}

impl RewriteInput {
    /// `deleted` has the positions of its delete file.
    #[must_use]
    pub fn new(file: Stored, deleted: &[u64]) -> Self {
        let mut outputs = vec![0; file.rows() as usize];
        for position in deleted {
            if !mutations::merge_ignores_deletes()
                && let Some(output) = outputs.get_mut(*position as usize)
            {
                *output = NO_OUTPUT;
            }
        }
        Self { file, outputs }
    }
}

/// Produces the new files one at a time, so that only one of them is in memory.
pub struct Rewrite {
    inputs: Vec<RewriteInput>,
    /// The partition of each new file that is still to come. The last one is produced first.
    partitions: Vec<Option<Partition>>,
    /// Files with one tag have one schema. That stays true, because a widening changes all of them alike.
    tag: u64,
    widening: Widening,
    options: RewriteOptions,
}

impl Rewrite {
    /// All inputs have the schema and the partition of `first`.
    ///
    /// # Errors
    /// If one of them is damaged.
    pub fn new(
        first: &DataFile,
        inputs: Vec<RewriteInput>,
        purpose: Purpose,
        options: RewriteOptions,
    ) -> Result<Self> {
        let mut rewrite = Self {
            inputs,
            partitions: Vec::new(),
            tag: first.tag(),
            widening: Widening::default(),
            options,
        };

        let partition = first.partition.clone();
        rewrite.partitions = match purpose {
            Purpose::Merge => vec![partition; rewrite.assign_by_count()],
            Purpose::Widen(widening) => {
                rewrite.widening = widening;
                vec![partition; rewrite.assign_by_count()]
            }
            Purpose::Sort(transform) => rewrite.assign_to_partitions(transform)?,
            Purpose::SplitAt(limit_ms) => {
                rewrite.assign_by_time(|time_ms| u8::from(time_ms < limit_ms))?;
                vec![partition; 2]
            }
        };
        debug_assert!(
            rewrite.partitions.len() <= OUTPUTS_MAX,
            "the number of a new file must differ from the mark of a deleted row"
        );
        Ok(rewrite)
    }

    /// The next new file; `None` after the last.
    ///
    /// # Errors
    /// If an input is damaged, and [`Error::Misfit`].
    pub fn next_file(&mut self, namer: &mut Namer) -> Result<Option<NewFile>> {
        while let Some(partition) = self.partitions.pop() {
            let number = u8::try_from(self.partitions.len()).map_err(|_| Error::Malformed)?;
            let kept = self.inputs.iter().map(|input| KeptRows {
                file: &input.file,
                is_kept: input.outputs.iter().map(|output| *output == number).collect(),
            });
            let kept: Vec<_> = kept.filter(|rows| rows.is_kept.contains(&true)).collect();
            if kept.is_empty() {
                continue;
            }

            let has_index = self.options.mode.is_keyed();
            let keys = if has_index { self.index_of(&kept)? } else { Vec::new() };
            let finished = parquet_file::copy(&kept, &self.widening, keys)?;
            return Ok(Some(NewFile::new(finished, Content::Data, partition, self.tag, namer)));
        }
        Ok(None)
    }

    /// Returns the number of new files. Only a large keyed file, as format 1 has them, gives several.
    fn assign_by_count(&mut self) -> usize {
        if !self.options.mode.is_keyed() {
            return 1;
        }
        let rows: usize = self.inputs.iter().map(|input| input.outputs.len()).sum();
        let rows_in_memory = (self.options.merge_bytes / KEYED_ROW_BYTES) as usize;
        let rows_per_file =
            rows_in_memory.clamp(1, index::ROWS_MAX).max(rows.div_ceil(OUTPUTS_MAX));

        let outputs = self.inputs.iter_mut().flat_map(|input| &mut input.outputs);
        for (place, output) in outputs.filter(|output| **output != NO_OUTPUT).enumerate() {
            *output = (place / rows_per_file) as u8;
        }
        rows.div_ceil(rows_per_file)
    }

    /// The first file has no partition. It keeps the rows without a time, and those for the next rewrite.
    fn assign_to_partitions(
        &mut self,
        transform: PartitionTransform,
    ) -> Result<Vec<Option<Partition>>> {
        let mut partitions = vec![None];
        self.assign_by_time(|time_ms| {
            let partition = Partition::of_time(time_ms, transform);
            if partitions.len() < OUTPUTS_MAX && !partitions.contains(&partition) {
                partitions.push(partition.clone());
            }
            partitions.iter().position(|known| *known == partition).unwrap_or(0) as u8
        })?;
        Ok(partitions)
    }

    fn assign_by_time(&mut self, mut output_of: impl FnMut(i64) -> u8) -> Result<()> {
        for RewriteInput { file, outputs } in &mut self.inputs {
            file.visit_values::<Int64Type>(id::TIMESTAMP, |position, micros| {
                if let Some(output) =
                    outputs.get_mut(position as usize).filter(|output| **output != NO_OUTPUT)
                {
                    *output = output_of(micros / 1000);
                }
            })?;
        }
        Ok(())
    }

    fn index_of(&self, inputs: &[KeptRows<'_>]) -> Result<Vec<IndexEntry>> {
        let mut hasher = KeyHasher::new(self.options.mode, &self.options.key_shapes);
        let mut entries = Vec::new();
        let mut new_position = 0;
        for KeptRows { file, is_kept } in inputs {
            file.visit_keys(None, &Selection::All, |row| {
                if is_kept.get(row.position as usize) == Some(&true) {
                    if let Some(hash) = row.hash(&mut hasher) {
                        entries.push(IndexEntry::new(hash, row.event.partition, new_position));
                    }
                    new_position += 1;
                }
            })?;
        }
        Ok(entries)
    }
}
