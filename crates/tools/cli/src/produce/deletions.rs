//! `produce --tombstone`: collects the keys, so that one search of the topic serves many of them.

use std::time::Duration;

use bytes::Bytes;
use chronik_records::{
    tombstones::{Deletion, Tombstones},
    write::Writer,
};

use crate::{
    context::Context,
    failure::{Failure, Result},
    output::{plain, warn},
};

/// Limits of the keys of one search.
const KEYS_MAX: usize = 100_000;
const BYTES_MAX: usize = 64 << 20;
/// The silence of a pipe after which the keys so far are searched.
pub(super) const PAUSE: Duration = Duration::from_secs(1);

pub(super) struct Deletions<'a> {
    context: &'a Context,
    tombstones: Tombstones<'a>,
    waiting: Vec<Deletion>,
    waiting_bytes: usize,
    /// The first key that no record has, and the number of such keys.
    missing: Option<(Bytes, usize)>,
    last_warnings: Vec<String>,
}

impl<'a> Deletions<'a> {
    pub fn new(context: &'a Context, topic: &str, tombstones: Tombstones<'a>) -> Self {
        if tombstones.searches() {
            context.output.note(&format!("Searching {topic} for the stored keys."));
        }
        if let Some(hash) = tombstones.unusual_hash() {
            context.output.note(&super::targets::hash_note(topic, hash));
        }
        Self {
            context,
            tombstones,
            waiting: Vec::new(),
            waiting_bytes: 0,
            missing: None,
            last_warnings: Vec::new(),
        }
    }

    pub fn has_waiting(&self) -> bool {
        !self.waiting.is_empty()
    }

    pub async fn add(&mut self, deletion: Deletion, writer: &mut Writer) -> Result<()> {
        self.waiting_bytes += deletion.text.len();
        self.waiting.push(deletion);

        let is_full = self.waiting.len() >= KEYS_MAX || self.waiting_bytes >= BYTES_MAX;
        if is_full || !self.tombstones.searches() { self.flush(writer).await } else { Ok(()) }
    }

    /// Writes the tombstones of the waiting keys.
    pub async fn flush(&mut self, writer: &mut Writer) -> Result<()> {
        if self.waiting.is_empty() {
            return Ok(());
        }
        self.waiting_bytes = 0;
        let waiting = std::mem::take(&mut self.waiting);
        let keys = waiting.len();
        let placed = writer.send_during(self.tombstones.place(waiting)).await?;

        let mut warnings = placed.warnings.clone();
        warnings.retain(|warning| !self.last_warnings.contains(warning));
        warn(&warnings);
        self.last_warnings = placed.warnings;

        if let Some(first) = placed.missing.first() {
            self.missing.get_or_insert_with(|| (first.clone(), 0)).1 += placed.missing.len();
        }
        if placed.records.is_empty() && placed.missing.len() < keys {
            self.context
                .output
                .note("The stored keys have only tombstones, so they are deleted already.");
        }

        for (partition, record) in &placed.records {
            writer.wait_for_turn().await;
            writer.write(partition, record).await;
        }
        Ok(())
    }

    /// Fails if a key has got no tombstone.
    pub fn check(&self) -> Result<()> {
        let Some((first, count)) = &self.missing else { return Ok(()) };
        let failure = Failure::from(self.tombstones.refusal(first, *count));
        Err(Failure { message: plain(&failure.message), ..failure })
    }
}
