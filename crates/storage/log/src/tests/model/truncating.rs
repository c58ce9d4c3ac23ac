//! Truncation, reset, change of the log start offset, retention and deletion.

use std::collections::VecDeque;
use std::sync::Arc;

use chronik_log::{LogError, LogRead, ReadLimit, RetentionError, TruncateError};
use chronik_types::{LeaderEpoch, Offset, Purged};

use super::expected::{Batch, ExpectedLog};
use super::harness::{CheckResult, ModelTest, expect_equal, to_text};
use super::partition::partition_id;

impl ModelTest {
    pub(super) fn truncate(&mut self, at: usize) -> CheckResult {
        let low = self.partitions[at].now().high_watermark;
        let end = self.partitions[at].now().end;
        let to = self.between(low, end);
        self.truncate_at(at, to)
    }

    fn truncate_at(&mut self, at: usize, to: i64) -> CheckResult {
        let partition = &mut self.partitions[at];
        let mut state = partition.now().clone();
        let limit = ReadLimit { max_bytes: 0, end: Offset(state.end), at_least_one: false };
        let truncates_segments =
            matches!(partition.log().read(Offset(to), limit), Ok(LogRead::Segment(_)));
        match partition.log().truncate(Offset(to)) {
            Ok(()) => {}
            Err(TruncateError::NoJournalSpace(_)) => return Ok(()),
            Err(error) => return Err(format!("truncate to {to}: {error}")),
        }
        let ends_epochs = state.epochs.last().is_some_and(|(_, start)| *start >= to);
        if to < state.end || ends_epochs {
            self.coverage.truncations += u64::from(to < state.end);
            self.coverage.truncations_in_files += u64::from(truncates_segments && to < state.end);
            state.truncate(to);
            partition.submitted(false, state);
        }
        expect_equal(
            "end after a truncation",
            self.partitions[at].now().end,
            self.partitions[at].log().end().0,
        )
    }

    pub(super) fn reset(&mut self, at: usize) -> CheckResult {
        let partition = &self.partitions[at];
        let start = self.between(0, partition.now().end + 20);
        let epoch = partition.now().latest_epoch().max(0) + 1;
        let partition = &mut self.partitions[at];
        match partition.log().reset(Offset(start), LeaderEpoch(epoch), Purged::default()) {
            Ok(()) => {}
            Err(TruncateError::NoJournalSpace(_)) => return Ok(()),
            Err(error) => return Err(to_text(error)),
        }
        let mut state = partition.now().clone();
        state.reset(start, epoch);
        // A crash restores the state before the reset until the reset is durable, so there is no
        // durable end offset.
        expect_equal("durable after a reset", -1, partition.log().position().durable.0)?;
        *partition.listener.notified_end.lock() = -1;
        partition.submitted(false, state);
        self.coverage.resets += 1;
        Ok(())
    }

    pub(super) fn set_start(&mut self, at: usize) -> CheckResult {
        let state = self.partitions[at].now();
        let (low, high) = (state.start, state.high_watermark);
        if high <= low {
            return Ok(());
        }
        let start = self.between(low + 1, high);
        let partition = &mut self.partitions[at];
        match partition.log().set_start(Offset(start)) {
            Ok(()) => {}
            Err(TruncateError::NoJournalSpace(_)) => return Ok(()),
            Err(error) => return Err(to_text(error)),
        }
        let mut state = partition.now().clone();
        state.set_start(start);
        partition.submitted(false, state);
        self.coverage.starts_moved += 1;
        Ok(())
    }

    pub(super) fn retention(&mut self) -> CheckResult {
        let report = self.storage().retention_round();
        let is_journal_full = |e: &RetentionError| {
            matches!(e, RetentionError::Truncate(TruncateError::NoJournalSpace(_)))
        };
        if let Some(error) = report.errors.iter().find(|error| !is_journal_full(error)) {
            return Err(format!("retention: {error}"));
        }
        self.coverage.segments_removed += report.removed_segments as u64;
        let now = chronik_env::Clock::wall(&*self.clock).0;
        for partition in &mut self.partitions {
            let start = partition.log().start().0;
            let mut state = partition.now().clone();
            if start == state.start {
                continue;
            }
            if start < state.start || start > state.high_watermark {
                return Err(format!("retention moved {} to {start}", state.start));
            }
            let config = &partition.config;
            let removed: Vec<_> = state.batches.iter().filter(|batch| batch.last < start).collect();
            let left = state.batches.iter().filter(|batch| batch.last >= start);
            let left_bytes: usize = left.map(|batch| batch.bytes.len()).sum();
            let old = |batch: &&Arc<Batch>| now - batch.header.max_timestamp > config.retention_ms;
            let by_time = config.retention_ms >= 0 && removed.iter().all(old);
            let by_size =
                config.retention_bytes >= 0 && left_bytes as i64 >= config.retention_bytes;
            if !by_time && !by_size {
                return Err(format!(
                    "retention removed too much: start {start}, {left_bytes} bytes left"
                ));
            }
            state.set_start(start);
            partition.submitted(false, state);
            self.coverage.retention_moves += 1;
        }
        Ok(())
    }

    pub(super) fn delete(&mut self, at: usize) -> CheckResult {
        // Otherwise, submitted records that are not durable could be recovered after the deletion.
        self.settle()?;
        let partition = &mut self.partitions[at];
        match self.storage.as_ref().unwrap().0.delete_log(partition.id) {
            Ok(()) => {}
            Err(LogError::NoJournalSpace(_)) => return Ok(()),
            Err(error) => return Err(to_text(error)),
        }
        partition.incarnation += 1;
        partition.id = partition_id(at, partition.incarnation);
        partition.history = VecDeque::from([(false, ExpectedLog::default())]);
        partition.listener = Arc::default();
        partition.log = None;
        self.coverage.deletions += 1;
        self.open_log(at)?;
        if self.chance(2) { self.settle() } else { Ok(()) }
    }
}
