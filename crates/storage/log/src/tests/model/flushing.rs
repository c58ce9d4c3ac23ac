//! Journal steps, advances of the high watermark and flushes.

use std::sync::Arc;

use chronik_env::{DiskCallKind, DiskFault};
use chronik_journal::StepOutcome;
use chronik_log::FlushError;
use chronik_types::Offset;

use super::harness::{CheckResult, EIO, ModelTest, expect_equal};
use super::partition::Partition;

impl ModelTest {
    pub(super) fn journal_step(&mut self) -> CheckResult {
        let (_, completions, core) = self.storage.as_mut().unwrap();
        let step = core.step();
        completions.drain();
        if step == StepOutcome::Stopped {
            return Err("the journal stopped".into());
        }
        self.learn_durable()
    }

    pub(super) fn settle(&mut self) -> CheckResult {
        for log in self.partitions.iter().map(Partition::log) {
            if log.acknowledged_end() > log.durable_end() {
                self.coverage.cached_appends += 1;
                // The end of the setting journals the cached appends.
                let config = log.config();
                log.set_config(Arc::default());
                log.set_config(config);
            }
        }
        // Withheld appends become durable in a second round.
        for _ in 0..3 {
            let (_, completions, core) = self.storage.as_mut().unwrap();
            let last = loop {
                let step = core.step();
                if step != StepOutcome::Durable {
                    break step;
                }
            };
            completions.drain();
            if last != StepOutcome::Idle {
                return Err(format!("unexpected result of the last journal step: {last:?}"));
            }
            self.write_directly()?;
        }
        for partition in &mut self.partitions {
            partition.all_durable();
            let position = partition.log().position();
            let (durable, end) =
                (position.durable.min(partition.log().durable_end()), position.end);
            if durable != end {
                return Err(format!(
                    "all records are durable, but the durable end offset is {durable}, not {end}"
                ));
            }
        }
        Ok(())
    }

    pub(super) fn learn_durable(&mut self) -> CheckResult {
        for partition in &mut self.partitions {
            let notified_end = *partition.listener.notified_end.lock();
            let durable = partition.log().position().durable.0;
            // After a truncation, the notified offset can be higher than the durable one, but never
            // lower.
            if notified_end < durable {
                return Err(format!("the listener was notified of {notified_end}, not {durable}"));
            }
            partition.learn_durable();
        }
        Ok(())
    }

    pub(super) fn advance(&mut self, at: usize) -> CheckResult {
        let partition = &self.partitions[at];
        let durable = partition.log().durable_end().0;
        let ends = partition.now().batches.iter().map(|batch| batch.last + 1);
        let low = partition.now().high_watermark;
        let possible: Vec<i64> = ends.filter(|end| *end > low && *end <= durable).collect();
        if possible.is_empty() {
            return Ok(());
        }
        let to = possible[self.rng.below(possible.len() as u64) as usize];
        let partition = &mut self.partitions[at];
        partition.history.back_mut().unwrap().1.high_watermark = to;
        let last_stable = partition.now().last_stable();
        let offsets = partition.log().advance_high_watermark(Offset(to));
        if offsets.last_stable.is_some_and(|known| known.0 != last_stable) {
            return Err(format!("last stable offset: {offsets:?}, not {last_stable}"));
        }
        expect_equal("high watermark", to, offsets.high_watermark.0)
    }

    pub(super) fn write_directly(&mut self) -> CheckResult {
        let report = self.storage().write_directly();
        let is_journal_full = |e: &FlushError| matches!(e, FlushError::NoJournalSpace(_));
        if let Some(error) = report.errors.iter().find(|error| !is_journal_full(error)) {
            return Err(format!("direct write: {error}"));
        }
        self.coverage.direct_writes += report.direct_writes as u64;
        Ok(())
    }

    /// Fills the journal with the records of one log, so that the few records of the others are in its oldest file.
    pub(super) fn age_other_logs(&mut self, at: usize) -> CheckResult {
        for _ in 0..50 {
            self.append(at)?;
            self.settle()?;
            self.flush(false)?;
        }
        Ok(())
    }

    pub(super) fn flush(&mut self, all: bool) -> CheckResult {
        let before = self.storage().stats();
        if all {
            match self.storage().flush_all() {
                Ok(()) | Err(FlushError::NoJournalSpace(_)) => {}
                Err(error) => return Err(format!("flush: {error}")),
            }
        } else {
            let report = self.storage().flush_round();
            let is_journal_full = |e: &FlushError| matches!(e, FlushError::NoJournalSpace(_));
            if let Some(error) = report.errors.iter().find(|error| !is_journal_full(error)) {
                return Err(format!("flush: {error}"));
            }
        }
        let after = self.storage().stats();
        self.coverage.flushes += after.flushed_logs - before.flushed_logs;
        self.coverage.flushed_bytes += after.flushed_bytes - before.flushed_bytes;
        self.coverage.copies += after.copied_logs - before.copied_logs;
        Ok(())
    }

    /// Flushes while some writes of segments fail, which must affect only the flush.
    pub(super) fn flush_with_faults(&mut self) -> CheckResult {
        let rng = self.rng.fork("faults").fork(&self.coverage.operations.to_string());
        self.disk.set_hook(move |call| {
            let of_journal = call.path.starts_with("/data/journal");
            let may_fail = matches!(
                call.kind,
                DiskCallKind::Open
                    | DiskCallKind::Write
                    | DiskCallKind::SetLen
                    | DiskCallKind::Remove
            );
            if of_journal || !may_fail || rng.below(6) > 0 {
                return DiskFault::None;
            }
            let half = DiskFault::Short { bytes: call.bytes / 2, errno: EIO };
            if call.kind == DiskCallKind::Write { half } else { DiskFault::Fail(EIO) }
        });
        if self.storage().flush_all().is_err() {
            self.coverage.failed_writes += 1;
        }
        self.disk.clear_faults();
        Ok(())
    }
}
