//! Group assembly: selects the submissions of the next group and starts a new file when one is
//! needed.

use std::sync::atomic::Ordering;

use chronik_types::Offset;

use crate::entry;
use crate::file_header::HEADER_BYTES;
use crate::files::CurrentFile;
use crate::frame::{FRAME_BYTES, padded};
use crate::group::{Group, GroupBuilder};
use crate::shared::{Submission, SubmissionContent};
use crate::writer_error::WriterError;
use crate::{DurableRecord, JournalRecord, JournalWriter, WriteClass};

/// Limit of the flush records repeated in one group, so that they do not delay submissions.
const REPEAT_BYTES_MAX: usize = 256 << 10;

impl JournalWriter {
    /// Builds a group of the submissions that fit, in a new file when the first one does not fit in
    /// the current file.
    pub(crate) fn next_group(&mut self) -> Result<Option<Group>, WriterError> {
        self.advance_erasure();
        if !self.in_flight.is_empty() {
            // A header names the last group of the previous file as durable. And a repeated flush
            // record must not follow a newer one, which the table has only when it is durable.
            let must_wait = !self.files.has_free_handle()
                || self.new_file_frees_space()
                || self.replacement_needs_file();
            return Ok(if must_wait { None } else { self.build_group(false) });
        }
        if self.replacement_needs_file() {
            match self.start_file(FRAME_BYTES) {
                Ok(()) => return Ok(self.build_group(true)),
                // The current file can still take the deletions that free space. The owner repeats its request.
                Err(WriterError::DiskFull) => {
                    self.shared.replaced_through.store(0, Ordering::Relaxed)
                }
                Err(error) => return Err(error),
            }
        }
        if let Some(group) = self.build_group(false) {
            return Ok(Some(group));
        }
        let mut needed = None;
        let _ = self.queue.pop_if(self.bulk_turn.bytes() > 0, |first| {
            needed = Some(submission_bytes(first));
            false
        });
        let frees_space = needed.is_none() && self.new_file_frees_space();
        if needed.is_none() && !frees_space {
            return Ok(None);
        }
        self.start_file(FRAME_BYTES + needed.unwrap_or(0))?;
        Ok(self.build_group(frees_space))
    }

    pub(crate) fn seal_group(&self) -> Option<Group> {
        let mut builder = self.group_builder()?;
        builder.add_seal();
        Some(builder.finish())
    }

    pub(crate) fn ensure_file_space(&mut self, bytes: usize) -> Result<(), WriterError> {
        if (self.files.free_bytes() as usize) < bytes { self.start_file(bytes) } else { Ok(()) }
    }

    fn start_file(&mut self, group_bytes: usize) -> Result<(), WriterError> {
        let vote_bytes = self.vote.as_ref().map_or(0, |vote| vote.len() + entry::VOTE_BYTES);
        let bytes = u32::try_from(group_bytes + vote_bytes).unwrap_or(u32::MAX);
        let next_log = self.shared.table.lock().next_log();
        self.shared.stats.lock().writing_since = Some(self.shared.clock.monotonic());
        let started = self.files.start_next(padded(bytes), next_log.0);
        self.publish_oldest_write();
        started?;
        self.publish_live_files();
        Ok(())
    }

    fn is_space_needed(&self) -> bool {
        self.files.used_bytes() > self.shared.options.max_bytes / 2
            || self.replaces_oldest_file()
            || self.shared.queue.lock().reservation_refused
    }

    /// Whether a group without submissions, in a new file, retires the oldest file. The journal can be full and refuse every
    /// reservation, so that no submission starts a file: after repeated crashes, or when the flush records to repeat do not
    /// fit in the current file.
    fn new_file_frees_space(&self) -> bool {
        let Some(oldest) = self.files.live.front() else {
            return false;
        };
        !self.files.is_current(oldest.sequence)
            && self.is_space_needed()
            && !self.shared.table.lock().has_unflushed(oldest.sequence)
    }

    /// A builder for the next group; the first group of a file starts with the vote.
    fn group_builder(&self) -> Option<GroupBuilder> {
        let CurrentFile { sequence, salt, position, .. } = self.files.current.as_ref()?;
        let mut builder = GroupBuilder::new(*sequence, *salt, *position, self.files.next_group);
        if !crate::mutations::hide_groups_in_flight() {
            builder.in_flight = u32::try_from(self.in_flight.len()).unwrap_or(u32::MAX);
        }
        if *position == HEADER_BYTES
            && let Some(vote) = &self.vote
            && !crate::mutations::forget_vote()
        {
            builder.add_vote(vote.clone());
        }
        Some(builder)
    }

    /// Builds a group of the submissions that fit in the current file. Returns an empty group only
    /// if it `frees_space`.
    fn build_group(&mut self, frees_space: bool) -> Option<Group> {
        let mut builder = self.group_builder()?;
        let file_max = self.files.free_bytes() as usize;
        let group_max = (self.shared.options.group_bytes_max as usize).min(file_max);
        let has_repeated = self.repeat_flush_records(&mut builder, group_max);
        let bulk_max = self.bulk_turn.bytes();
        let mut added = 0;
        while let Some(submission) = self.queue.pop_if(builder.load.bulk_bytes < bulk_max, |next| {
            let bytes = builder.bytes() + submission_bytes(next);
            bytes <= group_max || (added == 0 && !has_repeated && bytes <= file_max)
        }) {
            added += 1;
            let is_bulk = submission.class == WriteClass::Bulk;
            let bytes_before = builder.bytes();
            builder.load.has_light |= submission.is_light();
            self.add_submission(&mut builder, submission);
            if is_bulk {
                builder.load.bulk_bytes += builder.bytes() - bytes_before;
            }
        }
        (added > 0 || has_repeated || frees_space).then(|| builder.finish())
    }

    /// Repeats the flush records of the oldest file when space is needed and only these records
    /// prevent its recycling. Returns whether the group contains repeated records.
    fn repeat_flush_records(&self, builder: &mut GroupBuilder, group_max: usize) -> bool {
        let Some(oldest) = self.files.live.front() else {
            return false;
        };
        if self.files.is_current(oldest.sequence) || !self.in_flight.is_empty() {
            return false;
        }
        if !self.is_space_needed() {
            return false;
        }
        let mut table = self.shared.table.lock();
        if table.has_unflushed(oldest.sequence) || crate::mutations::forget_flush_records() {
            return false;
        }
        let mut bytes_left = group_max.saturating_sub(builder.bytes()).min(REPEAT_BYTES_MAX);
        let mut repeated = Vec::new();
        for (log, flushed) in table.flush_records(oldest.sequence) {
            let record = JournalRecord::Flushed(flushed.clone());
            let bytes = entry::entry_bytes(&record) + entry::MAPPING_BYTES;
            if bytes > bytes_left {
                break;
            }
            bytes_left -= bytes;
            repeated.push((log, record));
        }
        builder.repeated = repeated.len() as u64;
        for (log, record) in repeated {
            if let Some(partition) = table.mapping_due(log, builder.position()) {
                builder.add_mapping(log, partition);
            }
            builder.add_record(log, record);
        }
        builder.repeated > 0
    }

    fn add_submission(&mut self, builder: &mut GroupBuilder, submission: Submission) {
        let Submission { log, ticket, content, cost, .. } = submission;
        builder.cost += cost;
        let (records, compressed) = match content {
            SubmissionContent::Vote(vote) => {
                let lsn = builder.add_vote(vote.clone());
                self.vote = Some(vote);
                builder.records.push(DurableRecord { log, lsn, end: None, ticket });
                return;
            }
            SubmissionContent::Probe => return,
            SubmissionContent::Records { records, compressed } => (records, compressed),
        };

        let mut table = self.shared.table.lock();
        if let Some(partition) = table.mapping_due(log, builder.position()) {
            builder.add_mapping(log, partition);
        }
        let mut compressed = compressed.into_iter();
        for record in records {
            let end = match &record {
                JournalRecord::Append { last_offset, .. } => Some(Offset::next(*last_offset)),
                _ => None,
            };
            self.files.has_batches |= end.is_some();
            let needs_flush = !matches!(record, JournalRecord::Flushed(_) | JournalRecord::Drop);
            let lsn = builder.add_compressed(log, record, compressed.next().flatten());
            if needs_flush {
                table.add_unflushed(log, lsn);
            }
            builder.records.push(DurableRecord { log, lsn, end, ticket });
        }
    }
}

/// Upper bound for the bytes that a submission adds to a group.
pub(crate) fn submission_bytes(submission: &Submission) -> usize {
    match &submission.content {
        SubmissionContent::Vote(vote) => entry::VOTE_BYTES + vote.len(),
        SubmissionContent::Probe => 0,
        SubmissionContent::Records { records, .. } => {
            let record = |record| entry::entry_bytes(record) + entry::payload_bytes(record);
            entry::MAPPING_BYTES + records.iter().map(record).sum::<usize>()
        }
    }
}
