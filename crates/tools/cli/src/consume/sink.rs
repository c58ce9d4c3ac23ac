//! The path of a record from the reader to the output: decoding, selection, printing.

use std::borrow::Cow;

use chronik_client::{ConsumedRecord, PartitionName};
use chronik_records::{export::CsvColumns, select::FilterTally};

use super::transactions::Transactions;
use crate::{
    failure::Result,
    output::Output,
    records::{
        print::{RecordPrinter, Remarks},
        select::{Selected, Selection},
    },
};

/// Runs before a message about a record, so that earlier records can be written first.
type BeforeNote = fn(&mut RecordPrinter) -> Result<()>;

/// Selects and prints records, up to a limit. A call that is cancelled has printed nothing.
pub(super) struct Sink {
    pub printer: RecordPrinter,
    pub selection: Selection,
    pub transactions: Transactions,
    pub left: usize,
    /// Whether the command can wait for new records, so that a report at its end comes too late.
    pub can_wait: bool,
    pub output: Output,
}

impl Sink {
    /// Prints a record if it is selected. Returns false when the limit is reached.
    pub async fn print(&mut self, record: &ConsumedRecord) -> Result<bool> {
        if self.left > 0
            && let Some((shown, remarks)) = self.prepare(record, RecordPrinter::flush).await?
        {
            self.printer.print(&shown, remarks)?;
            self.left -= 1;
        }
        Ok(self.left > 0)
    }

    /// Prints records that [`Self::selects`] has accepted. The filter has counted them already.
    pub async fn print_selected(&mut self, records: &[ConsumedRecord]) -> Result<()> {
        let tally = std::mem::take(&mut self.selection.selector.tally);
        for record in records {
            self.print(record).await?;
        }
        self.selection.selector.tally = tally;
        self.printer.flush()
    }

    /// The record as it is printed, if it is selected.
    pub async fn prepare<'r>(
        &mut self,
        record: &'r ConsumedRecord,
        before_note: BeforeNote,
    ) -> Result<Option<(Cow<'r, ConsumedRecord>, Remarks)>> {
        let Some(Selected { decoded, fault }) = self.select(record, before_note).await? else {
            return Ok(None);
        };
        self.note(fault, before_note)?;

        let transaction = self.transactions.mark_of(record).await?;
        let shown = self.selection.decoding.shown(record, decoded);
        let formats = self.selection.decoding.formats_of(record);
        Ok(Some((shown, Remarks { transaction, formats, ..Remarks::default() })))
    }

    /// Whether the conditions select a record.
    pub async fn selects(&mut self, record: &ConsumedRecord) -> Result<bool> {
        Ok(self.select(record, RecordPrinter::flush).await?.is_some())
    }

    /// The same, and adds the columns that a selected record needs.
    pub async fn survey(
        &mut self,
        record: &ConsumedRecord,
        columns: &mut CsvColumns,
    ) -> Result<bool> {
        let selected = self.select(record, RecordPrinter::flush).await?;
        Ok(selected.inspect(|selected| columns.survey(&selected.decoded)).is_some())
    }

    /// Begins a second pass over the same records.
    pub fn reset_counts(&mut self) {
        self.selection.selector.tally = FilterTally::default();
        self.transactions.reset_counts();
    }

    /// Reports that a read without an end continues at another offset.
    pub fn note_reset(&self, partition: &PartitionName, from: i64, to: i64) {
        let text =
            format!("{partition}: offset {from} does not exist any more; continuing at {to}");
        self.output.note(&text);
    }

    /// Ends the command, with the reports about all its records.
    pub fn conclude(&self, result: Result<()>) -> Result<()> {
        self.transactions.report();
        match self.selection.check_filter(&self.output) {
            // Ctrl-C is the normal end of a command that waits.
            Err(failure) if self.can_wait || result.is_err() => {
                self.output.note(&format!("Warning: {failure}"));
                result
            }
            checked => result.and(checked),
        }
    }

    async fn select<'r>(
        &mut self,
        record: &'r ConsumedRecord,
        before_note: BeforeNote,
    ) -> Result<Option<Selected<'r>>> {
        let had_failures = self.selection.selector.tally.failed() > 0;
        let selected = self.selection.select(record).await?;

        let note = self.selection.decoding.note.take();
        self.note(note, before_note)?;
        if self.can_wait && !had_failures {
            let warning =
                self.selection.filter_failure().map(|failure| format!("Warning: {failure}"));
            self.note(warning, before_note)?;
        }
        Ok(selected)
    }

    fn note(&mut self, text: Option<String>, before_note: BeforeNote) -> Result<()> {
        if let Some(text) = text {
            before_note(&mut self.printer)?;
            self.output.note(&text);
        }
        Ok(())
    }
}
