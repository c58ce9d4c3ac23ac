//! Records as Parquet files: those of one commit, or one file for a command.

use std::collections::BTreeMap;
use std::io::Write;
use std::ops::Range;

use bytes::Bytes;
use chronik_config_keys::{TableMode, TablePartitioning};
use parquet::file::writer::SerializedFileWriter;

use crate::decoder::{Decoder, Effect, Record, Schemas};
use crate::iceberg::{Content, DataFile};
use crate::keys::Keys;
use crate::names::{FileType, Namer};
use crate::parquet_file::{self, Finished};
use crate::rows::Rows;
use crate::{Columns, Error, Result};

/// The days or hours with files of their own in one commit.
const PARTITIONS_MAX: usize = 8;
/// Limits the work for the nulls of a row group.
const GROUP_CELLS_MAX: u64 = 32 << 20;
/// The memory for the rows of an [`Export`].
const EXPORT_GROUP_BYTES: usize = 64 << 20;

/// A file that is not stored yet.
pub struct NewFile {
    /// Its entry for a manifest.
    pub file: DataFile,
    /// Its content.
    pub bytes: Bytes,
}

impl NewFile {
    pub(crate) fn new(
        finished: Finished,
        content: Content,
        partition: Option<i32>,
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

/// The result of a [`Batch`].
pub struct Encoded {
    /// The data files, each with the rows in it that later records have replaced.
    pub files: Vec<(NewFile, Vec<u64>)>,
    /// The columns afterwards.
    pub columns: Columns,
    /// The keys whose earlier rows are replaced.
    pub keys: Keys,
    /// The number of rows with an error.
    pub error_rows: u64,
}

/// The rows of one day or hour.
#[derive(Default)]
struct Target {
    rows: Rows,
    /// With the version of its columns.
    open: Option<(u32, SerializedFileWriter<Vec<u8>>)>,
    finished: Vec<(u32, Finished)>,
}

impl Target {
    fn flush(&mut self, columns: &Columns) -> Result<()> {
        if self.rows.count == 0 {
            return Ok(());
        }
        let (version, top) = (columns.counters.version, columns.top());
        if self.open.as_ref().is_none_or(|(own, _)| *own != version) {
            self.close()?;
            self.open = Some((version, parquet_file::open(Vec::new(), &top)?));
        }
        let (_, file) = self.open.as_mut().ok_or(Error::Malformed)?;
        parquet_file::write_rows(file, &top, std::mem::take(&mut self.rows))
    }

    fn close(&mut self) -> Result<()> {
        if let Some((version, file)) = self.open.take() {
            self.finished.push((version, parquet_file::finish(file)?));
        }
        Ok(())
    }

    fn output_bytes(&self) -> usize {
        let finished = self.finished.iter().map(|(_, file)| file.bytes.len());
        finished.chain(self.open.as_ref().map(|(_, file)| file.bytes_written())).sum()
    }
}

/// The records of one commit.
pub struct Batch {
    decoder: Decoder,
    partitioning: TablePartitioning,
    /// By day or hour; `None` for the other rows.
    targets: BTreeMap<Option<i32>, Target>,
    keys: Option<Keys>,
    memory: usize,
    /// The rows and bytes in the targets that are not encoded.
    pending: (u64, usize),
    output_bytes: usize,
    rows: u64,
    error_rows: u64,
}

impl Batch {
    /// Of `memory`, half is for the files and keys, and a quarter for rows that are not encoded.
    #[must_use]
    pub fn new(decoder: Decoder, partitioning: TablePartitioning, memory: usize) -> Self {
        let keys = decoder.mode.is_keyed().then(|| Keys::new(decoder.mode == TableMode::Debezium));
        let partitioning = if keys.is_some() { TablePartitioning::None } else { partitioning };
        Self {
            decoder,
            partitioning,
            targets: BTreeMap::new(),
            keys,
            memory,
            pending: (0, 0),
            output_bytes: 0,
            rows: 0,
            error_rows: 0,
        }
    }

    /// Whether it must be committed before further records are added.
    #[must_use]
    pub fn is_full(&self) -> bool {
        let of_keys = self.keys.as_ref().map_or(0, |keys| keys.bytes + 8 * keys.replaced.len());
        self.output_bytes + of_keys >= self.memory / 2
    }

    /// Deletes the rows of earlier commits at these offsets, in a keyed table. The ranges of a batch must not overlap.
    pub fn remove(&mut self, partition: i32, offsets: Range<i64>) {
        if let Some(keys) = &mut self.keys {
            keys.remove(partition, offsets);
        }
    }

    /// Adds a record.
    ///
    /// # Errors
    /// No record causes one.
    pub fn add(&mut self, record: &Record<'_>, schemas: &mut dyn Schemas) -> Result<()> {
        let unit = crate::iceberg::partition_ms(self.partitioning);
        let partition =
            unit.zip(record.micros()).map(|(unit, micros)| micros.div_euclid(unit * 1000) as i32);
        let has_room = |own: &i32| {
            self.targets.contains_key(&Some(*own))
                || self.targets.keys().flatten().count() < PARTITIONS_MAX
        };
        let rows = &mut self.targets.entry(partition.filter(has_room)).or_default().rows;
        let before = rows.bytes;
        let key_json = self.decoder.key_json(record, schemas);
        let effect = self.decoder.add(record, key_json.as_deref(), schemas, rows);
        let is_row = !matches!(effect, Effect::Removal);
        if let Some((keys, key)) = self.keys.as_mut().zip(record.key) {
            keys.set(record.partition, key, key_json.as_deref(), is_row.then_some(self.rows));
        }
        self.rows += u64::from(is_row);
        self.error_rows += u64::from(matches!(effect, Effect::ErrorRow));
        self.pending = (self.pending.0 + 1, self.pending.1 + rows.bytes - before);
        // The capacity of a buffer can be twice its length.
        if self.pending.1 >= self.memory / 8 || is_large(self.pending.0, &self.decoder.columns) {
            self.flush()?;
        }
        Ok(())
    }

    fn flush(&mut self) -> Result<()> {
        self.targets.values_mut().try_for_each(|target| target.flush(&self.decoder.columns))?;
        self.pending = (0, 0);
        self.output_bytes = self.targets.values().map(Target::output_bytes).sum();
        Ok(())
    }

    /// Ends the files.
    ///
    /// # Errors
    /// No record causes one.
    pub fn finish(mut self, namer: &mut Namer) -> Result<Encoded> {
        self.flush()?;
        let mut keys = self.keys.unwrap_or_default();
        keys.replaced.sort_unstable();
        // A keyed table has one target, so its files have the rows in their order.
        let (mut replaced, mut first, mut files) =
            (std::mem::take(&mut keys.replaced).into_iter().peekable(), 0, Vec::new());
        for (partition, mut target) in self.targets {
            target.close()?;
            for (version, finished) in target.finished {
                let end = first + finished.rows;
                let own = std::iter::from_fn(|| replaced.next_if(|row| *row < end))
                    .map(|row| row - first)
                    .collect();
                files.push((
                    NewFile::new(finished, Content::Data, partition, version.into(), namer),
                    own,
                ));
                first = end;
            }
        }
        Ok(Encoded { files, columns: self.decoder.columns, keys, error_rows: self.error_rows })
    }
}

fn is_large(rows: u64, columns: &Columns) -> bool {
    rows * u64::from(columns.counters.last_id.unsigned_abs()) >= GROUP_CELLS_MAX
}

/// One Parquet file of any size. Its records are added twice: first to find the columns.
pub struct Export<W: Write + Send> {
    decoder: Decoder,
    rows: Rows,
    /// With the version of its columns.
    file: Option<(u32, SerializedFileWriter<W>)>,
}

impl<W: Write + Send> Export<W> {
    /// Begins the first pass.
    #[must_use]
    pub fn new(decoder: Decoder) -> Self {
        Self { decoder, rows: Rows::default(), file: None }
    }

    /// Begins the second pass.
    ///
    /// # Errors
    /// Those of the output.
    pub fn write_to(&mut self, out: W) -> Result<()> {
        let columns = &self.decoder.columns;
        self.rows = Rows::default();
        self.file = Some((columns.counters.version, parquet_file::open(out, &columns.top())?));
        Ok(())
    }

    /// Adds a record. Returns whether its row has an error.
    ///
    /// # Errors
    /// Those of the output, or the record needs a column that none has needed in the first pass.
    pub fn add(&mut self, record: &Record<'_>, schemas: &mut dyn Schemas) -> Result<bool> {
        let key_json = self.decoder.key_json(record, schemas);
        let effect = self.decoder.add(record, key_json.as_deref(), schemas, &mut self.rows);
        if self.rows.bytes >= EXPORT_GROUP_BYTES
            || is_large(self.rows.count.into(), &self.decoder.columns)
        {
            self.flush()?;
        }
        Ok(matches!(effect, Effect::ErrorRow))
    }

    fn flush(&mut self) -> Result<()> {
        let (rows, columns) = (std::mem::take(&mut self.rows), &self.decoder.columns);
        match &mut self.file {
            Some((version, _)) if *version != columns.counters.version => Err(Error::NewColumn),
            Some((_, file)) if rows.count > 0 => {
                parquet_file::write_rows(file, &columns.top(), rows)
            }
            _ => Ok(()),
        }
    }

    /// Ends the file.
    ///
    /// # Errors
    /// As [`Self::add`].
    pub fn finish(mut self) -> Result<W> {
        self.flush()?;
        Ok(self.file.ok_or(Error::Malformed)?.1.into_inner()?)
    }
}
