//! The records of one commit as Parquet files.

mod target;

use std::collections::BTreeMap;
use std::ops::Range;

use bytes::Bytes;
use chronik_config_keys::TableMode;

use self::target::Target;
use crate::decoder::{Backing, Decoded, Decoder, Effect};
use crate::iceberg::{Content, DataFile};
use crate::keys::{Event, KeyContext, KeyHash, Keys, Removals, Source, index};
use crate::names::{FileType, Namer};
use crate::parquet_file::{Finished, Stored};
use crate::partitions::{KnownPartitions, Partition};
use crate::{Columns, Part, Record, Result, Schemas, State};

/// Limits the work for the nulls of a row group.
const GROUP_CELLS_MAX: u64 = 32 << 20;
/// The memory of one column in one partition, without its values: buffers, statistics and its part of a footer.
const COLUMN_BYTES: usize = 512;
/// The files that stay open for a further row group.
const OPEN_FILES_MAX: usize = 64;

/// A file that is not stored yet.
pub struct NewFile {
    /// Its entry for a manifest.
    pub file: DataFile,
    /// Its content.
    pub bytes: Bytes,
}

impl NewFile {
    /// The file, as if it were downloaded.
    ///
    /// # Errors
    /// None for a file of this crate.
    pub fn stored(&self) -> Result<Stored> {
        Stored::open(&self.file.name, self.file.bytes, self.bytes.clone())
    }

    pub(crate) fn new(
        finished: Finished,
        content: Content,
        partition: Option<Partition>,
        tag: u64,
        namer: &mut Namer,
    ) -> Self {
        let Finished { bytes, crc, rows, stats } = finished;
        let name = namer.next(FileType::Parquet, crc, tag);
        Self {
            file: DataFile {
                content,
                name,
                partition,
                rows,
                bytes: bytes.len() as u64,
                stats,
                snapshot_id: 0,
                sequence: 0,
            },
            bytes,
        }
    }
}

/// The circumstances of a batch.
#[derive(Clone, Copy, Debug)]
pub struct BatchOptions {
    /// Half is for the files and keys, and a quarter for rows that are not encoded.
    pub memory_bytes: usize,
    /// The time, in milliseconds since the Unix epoch.
    pub now_ms: i64,
    /// The partitions of the topic.
    pub topic_partitions: usize,
}

/// The result of a [`Batch`].
pub struct Encoded {
    /// The data files. Those of a keyed table have the rows of the batch in their order.
    pub files: Vec<NewFile>,
    /// The numbers of rows that other records of the batch have replaced or removed.
    pub outdated: Vec<u64>,
    /// The columns afterwards.
    pub columns: Columns,
    /// The keys whose earlier rows are replaced.
    pub keys: Keys,
    /// The remembered removals, with the truncations of the batch.
    pub removals: Removals,
    /// The deletions of the batch that the table must remember too.
    pub removal_file: Option<NewFile>,
    /// The number of rows with an error.
    pub error_rows: u64,
}

/// The records of one commit.
pub struct Batch {
    decoder: Decoder,
    options: BatchOptions,
    /// The number of retired column IDs at the start. It grows when a column is widened.
    retired_ids: i32,
    partitions: KnownPartitions,
    /// `None` has the rows without a partition.
    targets: BTreeMap<Option<Partition>, Target>,
    keys: Keys,
    removals: Removals,
    /// The deletions for [`Encoded::removal_file`].
    deletions: Target,
    /// The key and the partition of the last record, if that was a deletion.
    last_deletion: Option<(KeyHash, i32)>,
    /// The rows that are not encoded yet, and their memory.
    pending_rows: u64,
    pending_bytes: usize,
    output_bytes: usize,
    rows: u64,
    error_rows: u64,
}

impl Batch {
    /// Begins the commit after `state`, whose columns the decoder has.
    #[must_use]
    pub fn new(state: &State, mut decoder: Decoder, options: BatchOptions) -> Self {
        let mode = decoder.settings.mode;
        if mode == TableMode::Debezium {
            decoder.columns.add_source();
        }
        Self {
            options,
            retired_ids: state.columns.counters.retired_ids,
            partitions: KnownPartitions::of(
                state,
                decoder.settings.partitioning.transform(),
                options.now_ms,
            ),
            targets: BTreeMap::new(),
            keys: Keys::new(mode, &decoder.columns),
            removals: state.removals.clone(),
            deletions: Target::default(),
            last_deletion: None,
            pending_rows: 0,
            pending_bytes: 0,
            output_bytes: 0,
            rows: 0,
            error_rows: 0,
            decoder,
        }
    }

    /// Whether it must be committed before further records are added.
    #[must_use]
    pub fn is_full(&self) -> bool {
        let columns = self.decoder.columns.counters.in_use().unsigned_abs() as usize;
        let further_targets = self.targets.len().saturating_sub(1);
        let bytes =
            self.output_bytes + self.keys.bytes() + further_targets * columns * COLUMN_BYTES;
        bytes >= self.options.memory_bytes / 2
            || self.keys.is_full()
            || self.rows >= index::ROWS_MAX as u64
    }

    /// Deletes the rows of earlier commits at these offsets, in a keyed table. The ranges of a batch must not overlap.
    pub fn remove(&mut self, partition: i32, offsets: Range<i64>) {
        if self.decoder.settings.mode.is_keyed() {
            self.keys.remove(partition, offsets);
        }
    }

    /// Adds a record.
    ///
    /// # Errors
    /// A file cannot be encoded. The content of a record never causes that.
    pub fn add(&mut self, record: &Record<'_>, schemas: &mut dyn Schemas) -> Result<()> {
        let mut backing = Backing::default();
        let decoded = self.decoder.decode(record, schemas, &mut backing);
        if self.decoder.settings.mode.is_keyed() {
            self.add_change(record, decoded);
        } else {
            self.write(record, decoded, None);
        }

        // The capacity of a buffer can be twice its length.
        if self.pending_bytes >= self.options.memory_bytes / 8
            || is_large(self.pending_rows, &self.decoder.columns)
        {
            self.flush()?;
        }
        Ok(())
    }

    /// Adds a record of a keyed table.
    fn add_change(&mut self, record: &Record<'_>, decoded: Decoded<'_>) {
        let source = decoded.source.as_ref().and_then(|text| Source::parse(text.as_bytes()));
        let event = Event {
            partition: record.partition,
            offset: record.offset,
            timestamp_ms: record.timestamp,
            source,
        };
        let last_deletion = self.last_deletion.take();

        match decoded.effect {
            Effect::Truncation => {
                self.keys.truncate(event);
                self.removals.add_truncation(event);
            }
            Effect::Row if self.removals.is_truncated(&event) => {}
            Effect::Row => {
                let hash = self.set_key(record, &decoded, event, Some(self.rows as u32));
                self.write(record, decoded, hash);
            }
            Effect::Removal => {
                let hash = self.set_key(record, &decoded, event, None);
                self.last_deletion = hash.map(|hash| (hash, record.partition));

                // The deletion is remembered if another partition can have an older event of its key.
                // Events in partitions that are added later are newer than this one.
                let has_rivals =
                    self.decoder.columns.source_id.is_some() && self.options.topic_partitions > 1;
                let is_tombstone_of_deletion =
                    source.is_none() && last_deletion == self.last_deletion;
                if has_rivals && !is_tombstone_of_deletion {
                    self.write(&Record { value: None, headers: &[], ..*record }, decoded, hash);
                }
            }
        }
    }

    /// Notes that the key of a record now has this row of the batch, or none. Returns the hash of the key.
    fn set_key(
        &mut self,
        record: &Record<'_>,
        decoded: &Decoded<'_>,
        event: Event,
        row: Option<u32>,
    ) -> Option<KeyHash> {
        let key = record.key?;
        let key_json = decoded.key_json.as_ref().map(String::as_bytes);
        // Neither a tombstone nor a stray record tells its source table.
        let is_event = record.value.is_some()
            && (decoded.effect == Effect::Removal || !decoded.members.is_empty());
        let context = KeyContext {
            source_table: event.source_table(),
            row: &decoded.members,
            columns: &self.decoder.columns,
        };
        let hash =
            self.keys.hasher.hash(record.partition, key, key_json, is_event.then_some(context));
        self.keys.set(hash, event, row);

        // An earlier row has only the bytes of the key if its schema was unknown then.
        if key_json.is_some() && record.framed(Part::Key).is_some() {
            let of_bytes = self.keys.hasher.hash(record.partition, key, None, None);
            if of_bytes != hash {
                self.keys.set(of_bytes, event, None);
            }
        }
        Some(hash)
    }

    fn write(&mut self, record: &Record<'_>, mut decoded: Decoded<'_>, hash: Option<KeyHash>) {
        let is_row = decoded.effect == Effect::Row;
        let target = if is_row {
            let partition =
                decoded.partition.take().filter(|partition| self.partitions.admit(partition));
            self.targets.entry(partition).or_default()
        } else {
            &mut self.deletions
        };
        if let Some(hash) = hash {
            target.index_next(hash, record.partition);
        }

        let bytes_before = target.rows.bytes;
        let is_error = self.decoder.write(record, decoded, &mut target.rows);
        self.pending_rows += 1;
        self.pending_bytes += target.rows.bytes - bytes_before;
        self.rows += u64::from(is_row);
        self.error_rows += u64::from(is_row && is_error);
    }

    fn flush(&mut self) -> Result<()> {
        let columns = &self.decoder.columns;
        let has_many_targets = self.targets.len() > OPEN_FILES_MAX;
        for target in self.targets.values_mut() {
            let is_minor = target.rows.bytes * OPEN_FILES_MAX < self.pending_bytes;
            target.flush(columns)?;
            if has_many_targets && is_minor {
                target.close()?;
            }
        }
        self.deletions.flush(&columns.without_fields())?;

        self.pending_rows = 0;
        self.pending_bytes = 0;
        self.output_bytes =
            self.targets.values().chain([&self.deletions]).map(Target::output_bytes).sum();
        Ok(())
    }

    /// The columns, if one of them has got a new ID. They must be committed first, with a [`crate::Widening`] of the
    /// files. The batch itself lacks the earlier values of that column, so its records are then read again.
    #[must_use]
    pub fn widened_columns(&self) -> Option<&Columns> {
        let columns = &self.decoder.columns;
        (columns.counters.retired_ids != self.retired_ids).then_some(columns)
    }

    /// Ends the files.
    ///
    /// # Errors
    /// A file cannot be encoded. The content of a record never causes that.
    ///
    /// # Panics
    /// If it has [`Self::widened_columns`].
    pub fn finish(mut self, namer: &mut Namer) -> Result<Encoded> {
        assert!(self.widened_columns().is_none(), "the batch lacks values of a widened column");
        self.flush()?;
        let mut files = Vec::new();
        for (partition, target) in self.targets {
            files.extend(target.into_files(partition.as_ref(), namer)?);
        }

        let mut keys = self.keys;
        // A keyed table has no partitions, so the files have the rows in the order in which they were added.
        let mut outdated = keys.resolve();
        if keys.needs_scan() {
            // A truncation also removes the earlier rows of this batch.
            let mut first_row: u64 = 0;
            for new in &files {
                let truncated = keys.truncated_rows(&new.stored()?)?;
                outdated.extend(truncated.into_iter().map(|position| first_row + position));
                first_row += new.file.rows;
            }
        }

        let mut columns = self.decoder.columns;
        columns.key_shapes.clone_from(&keys.hasher.shapes);
        // Deletions have no fields, so their columns never change, and they need only one file.
        let removal_file = self.deletions.into_files(None, namer)?.pop();
        Ok(Encoded {
            files,
            outdated,
            columns,
            keys,
            removals: self.removals,
            removal_file,
            error_rows: self.error_rows,
        })
    }
}

/// Turns numbers of rows in a batch into positions in each of its files.
#[must_use]
pub fn positions_by_file(files: &[DataFile], rows: &[u64]) -> Vec<Vec<u64>> {
    let mut by_file = Vec::with_capacity(files.len());
    let mut first_row: u64 = 0;
    for file in files {
        let file_rows = first_row..first_row + file.rows;
        let in_file = rows.iter().filter(|row| file_rows.contains(*row));
        by_file.push(in_file.map(|row| row - first_row).collect());
        first_row = file_rows.end;
    }
    by_file
}

/// Whether this many rows fill a row group, even if most of their values are null.
pub(crate) fn is_large(rows: u64, columns: &Columns) -> bool {
    rows * u64::from(columns.counters.in_use().unsigned_abs()) >= GROUP_CELLS_MAX
}
