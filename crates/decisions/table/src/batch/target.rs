//! The rows of one partition in a batch, and their files. A change of the columns begins another file.

use parquet::file::writer::SerializedFileWriter;

use crate::keys::KeyHash;
use crate::keys::index::IndexEntry;
use crate::names::Namer;
use crate::parquet_file::{self, Finished};
use crate::partitions::Partition;
use crate::rows::Rows;
use crate::{Columns, Content, Error, NewFile, Result};

#[derive(Default)]
pub(super) struct Target {
    /// The rows that are not encoded yet.
    pub rows: Rows,
    /// Their keys, with positions in `rows`.
    keys: Vec<IndexEntry>,
    open: Option<OpenFile>,
    /// Each with the version of its columns.
    finished: Vec<(u32, Finished)>,
}

struct OpenFile {
    version: u32,
    writer: SerializedFileWriter<Vec<u8>>,
    rows: u64,
    keys: Vec<IndexEntry>,
}

impl Target {
    /// Adds the key of the next row to the index.
    pub fn index_next(&mut self, hash: KeyHash, partition: i32) {
        self.keys.push(IndexEntry::new(hash, partition, self.rows.count.into()));
    }

    /// Encodes the rows as a row group.
    pub fn flush(&mut self, columns: &Columns) -> Result<()> {
        if self.rows.count == 0 {
            return Ok(());
        }
        let version = columns.counters.version;
        let top = columns.top();
        if self.open.as_ref().is_none_or(|file| file.version != version) {
            self.close()?;
            let writer = parquet_file::open(Vec::new(), &top)?;
            self.open = Some(OpenFile { version, writer, rows: 0, keys: Vec::new() });
        }

        let file = self.open.as_mut().ok_or(Error::Malformed)?;
        let in_file = |entry: IndexEntry| {
            IndexEntry::new(entry.hash(), entry.partition(), file.rows + entry.row())
        };
        file.keys.extend(self.keys.drain(..).map(in_file));
        file.rows += u64::from(self.rows.count);
        parquet_file::write_rows(&mut file.writer, &top, std::mem::take(&mut self.rows))
    }

    pub fn close(&mut self) -> Result<()> {
        if let Some(file) = self.open.take() {
            self.finished.push((file.version, parquet_file::finish(file.writer, file.keys)?));
        }
        Ok(())
    }

    pub fn output_bytes(&self) -> usize {
        let finished = self.finished.iter().map(|(_, file)| file.bytes.len());
        finished.chain(self.open.as_ref().map(|file| file.writer.bytes_written())).sum()
    }

    /// The files, in the order of their rows.
    pub fn into_files(
        mut self,
        partition: Option<&Partition>,
        namer: &mut Namer,
    ) -> Result<Vec<NewFile>> {
        self.close()?;
        let named = |(version, finished): (u32, Finished)| {
            NewFile::new(finished, Content::Data, partition.cloned(), version.into(), namer)
        };
        Ok(self.finished.into_iter().map(named).collect())
    }
}
