//! Records as one Parquet file, for a command.

use std::io::Write;

use parquet::file::writer::SerializedFileWriter;

use crate::batch::is_large;
use crate::decoder::Backing;
use crate::rows::Rows;
use crate::{Decoder, Error, Record, Result, Schemas, parquet_file};

/// The memory for the rows of an [`Export`].
const EXPORT_GROUP_BYTES: usize = 64 << 20;

/// One Parquet file of any size. Its records are added twice: first to find the columns.
pub struct Export<W: Write + Send> {
    decoder: Decoder,
    rows: Rows,
    /// `None` in the first pass.
    file: Option<OpenFile<W>>,
}

struct OpenFile<W: Write + Send> {
    /// The version of the columns in its schema.
    version: u32,
    writer: SerializedFileWriter<W>,
}

impl<W: Write + Send> Export<W> {
    /// Begins the first pass.
    #[must_use]
    pub fn new(mut decoder: Decoder) -> Self {
        // The fields that are new in a record differ between the passes, and a file has no later records to protect.
        decoder.limits_each_record = false;
        Self { decoder, rows: Rows::default(), file: None }
    }

    /// Begins the second pass.
    ///
    /// # Errors
    /// Those of the output.
    pub fn write_to(&mut self, out: W) -> Result<()> {
        let columns = &self.decoder.columns;
        self.rows = Rows::default();
        let writer = parquet_file::open(out, &columns.top())?;
        self.file = Some(OpenFile { version: columns.counters.version, writer });
        Ok(())
    }

    /// Adds a record. Returns whether its row has an error.
    ///
    /// # Errors
    /// Those of the output, or the record needs a column that none has needed in the first pass.
    pub fn add(&mut self, record: &Record<'_>, schemas: &mut dyn Schemas) -> Result<bool> {
        let mut backing = Backing::default();
        let decoded = self.decoder.decode(record, schemas, &mut backing);
        let is_error = self.decoder.write(record, decoded, &mut self.rows);

        if self.rows.bytes >= EXPORT_GROUP_BYTES
            || is_large(self.rows.count.into(), &self.decoder.columns)
        {
            self.flush()?;
        }
        Ok(is_error)
    }

    fn flush(&mut self) -> Result<()> {
        let rows = std::mem::take(&mut self.rows);
        let columns = &self.decoder.columns;
        match &mut self.file {
            Some(file) if file.version != columns.counters.version => Err(Error::NewColumn),
            Some(file) if rows.count > 0 => {
                parquet_file::write_rows(&mut file.writer, &columns.top(), rows)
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
        Ok(self.file.ok_or(Error::Malformed)?.writer.into_inner()?)
    }
}
