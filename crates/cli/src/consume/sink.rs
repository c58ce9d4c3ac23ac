//! The path of a record from the reader to the output: decoding, selection, printing.

use std::borrow::Cow;

use chronik_client::{ConsumedRecord, PartitionName};

use super::{
    decode::{Converted, Decoding},
    select::Selector,
};
use crate::{failure::Result, output::Output, records::print::RecordPrinter};

/// Runs before a message about a record, so that earlier records can be written first.
type BeforeNote = fn(&mut RecordPrinter) -> Result<()>;

/// Selects and prints records, up to a limit. A call that is cancelled has printed nothing.
pub(super) struct Sink {
    pub printer: RecordPrinter,
    pub decoding: Decoding,
    pub selector: Selector,
    pub left: usize,
    pub output: Output,
}

impl Sink {
    /// Prints a record if it is selected. Returns false when the limit is reached.
    pub async fn print(&mut self, record: &ConsumedRecord) -> Result<bool> {
        if self.left > 0
            && let Some(shown) = self.prepare(record, RecordPrinter::flush).await?
        {
            self.printer.print(&shown)?;
            self.left -= 1;
        }
        Ok(self.left > 0)
    }

    /// The record as it is printed, if it is selected.
    pub async fn prepare<'r>(
        &mut self,
        record: &'r ConsumedRecord,
        before_note: BeforeNote,
    ) -> Result<Option<Cow<'r, ConsumedRecord>>> {
        let Some((decoded, fault)) = self.select(record, before_note).await? else {
            return Ok(None);
        };
        self.note(fault, before_note)?;
        Ok(Some(if self.decoding.is_shown { decoded } else { Cow::Borrowed(record) }))
    }

    /// Whether the conditions select a record.
    pub async fn selects(&mut self, record: &ConsumedRecord) -> Result<bool> {
        Ok(self.select(record, RecordPrinter::flush).await?.is_some())
    }

    /// Reports that a read without an end continues at another offset.
    pub fn note_reset(&self, partition: &PartitionName, from: i64, to: i64) {
        let text =
            format!("{partition}: offset {from} does not exist any more; continuing at {to}");
        self.output.note(&text);
    }

    /// The decoded record with the message about it, if it is selected.
    async fn select<'r>(
        &mut self,
        record: &'r ConsumedRecord,
        before_note: BeforeNote,
    ) -> Result<Option<(Cow<'r, ConsumedRecord>, Option<String>)>> {
        let key = self.decoding.key(record).await;
        if !self.selector.selects_key(record.record.key.as_deref(), key.as_deref()) {
            return Ok(None);
        }
        let converted = Converted { key, ..self.decoding.value(record).await? };
        let note = self.decoding.note.take();
        self.note(note, before_note)?;
        let decoded = converted.apply(record);
        Ok(self.selector.selects(&decoded).then_some((decoded, converted.fault)))
    }

    fn note(&mut self, text: Option<String>, before_note: BeforeNote) -> Result<()> {
        if let Some(text) = text {
            before_note(&mut self.printer)?;
            self.output.note(&text);
        }
        Ok(())
    }
}
