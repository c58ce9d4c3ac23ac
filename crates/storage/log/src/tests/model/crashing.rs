//! Crashes between operations, during operations and during recovery; clean shutdowns.

use std::collections::VecDeque;
use std::sync::Arc;

use chronik_env::{CrashKind, DiskCallKind, DiskFault};
use chronik_journal::{StepOutcome, WriteClass};
use chronik_log::{LogListener, Volume};
use chronik_types::{LeaderEpoch, Offset};
use parking_lot::Mutex;

use super::expected::ExpectedLog;
use super::harness::{CheckResult, EIO, LOGS, ModelTest, expect_equal};

impl ModelTest {
    pub(super) fn crash_now(&mut self) {
        let kind = if self.chance(3) { CrashKind::Process } else { CrashKind::PowerCut };
        self.crash(kind);
        self.coverage.crashes += 1;
    }

    pub(super) fn crash(&mut self, kind: CrashKind) {
        for partition in &mut self.partitions {
            partition.log = None;
        }
        if let Some((storage, _, core)) = self.storage.take() {
            // Writes of the stopped storage must not reach the disk after the crash.
            self.disk.clear_faults();
            self.disk.crash(kind);
            drop(core);
            storage.shutdown();
        } else {
            self.disk.clear_faults();
            self.disk.crash(kind);
        }
    }

    /// Fails all disk calls after a random one within an operation, then crashes.
    pub(super) fn crash_inside(&mut self, at: usize) -> CheckResult {
        let mut left = self.rng.below(25);
        let sync_fails = self.chance(2);
        let failed = Arc::new(Mutex::new(0_u64));
        let counter = Arc::clone(&failed);
        self.disk.set_hook(move |call| {
            let affected =
                !sync_fails || matches!(call.kind, DiskCallKind::Sync | DiskCallKind::SyncDir);
            if affected && left > 0 {
                left -= 1;
            } else if affected {
                *counter.lock() += 1;
                return DiskFault::Fail(EIO);
            }
            DiskFault::None
        });
        // The results are ignored, because the history contains all possible states.
        match self.rng.below(6) {
            0 => {
                let _ = self.storage().flush_all();
            }
            4 => {
                let _ = self.storage().write_directly();
                let (_, completions, core) = self.storage.as_mut().unwrap();
                core.step();
                completions.drain();
            }
            1 => {
                self.storage().journal_delayed_caches(std::time::Duration::ZERO);
                let _ = self.storage().flush_round();
            }
            2 => {
                let _ = self.storage().retention_round();
                let partition = &mut self.partitions[at];
                let _ = partition;
                self.accept_start_changes();
            }
            3 => {
                let _ = self.storage().flush_all();
                let (_, completions, core) = self.storage.as_mut().unwrap();
                core.step();
                completions.drain();
            }
            _ => {
                let (_, completions, core) = self.storage.as_mut().unwrap();
                while core.step() == StepOutcome::Durable {}
                completions.drain();
            }
        }
        for partition in &mut self.partitions {
            partition.learn_durable();
        }
        if sync_fails {
            self.coverage.failed_syncs += u64::from(*failed.lock() > 0);
        }
        self.crash_now();
        self.coverage.crashes_inside += 1;
        self.reopen(true)
    }

    /// Adopts log start offsets that retention has advanced while the disk failed.
    fn accept_start_changes(&mut self) {
        for partition in &mut self.partitions {
            let start = partition.log().start().0;
            let mut state = partition.now().clone();
            if start > state.start {
                state.set_start(start);
                partition.submitted(false, state);
            }
        }
    }

    pub(super) fn clean_stop(&mut self) -> CheckResult {
        self.coverage.clean_stops += 1;
        for partition in &mut self.partitions {
            partition.log = None;
        }
        let (storage, mut completions, mut core) = self.storage.take().unwrap();
        storage.shutdown();
        while core.step() != StepOutcome::Stopped {}
        completions.drain();
        drop((completions, core));
        for partition in &mut self.partitions {
            partition.all_durable();
        }
        self.reopen(false)
    }

    pub(super) fn reopen(&mut self, may_crash: bool) -> CheckResult {
        if may_crash && self.chance(4) {
            let mut left = self.rng.below(40);
            self.disk.set_hook(move |_| {
                left = left.saturating_sub(1);
                if left == 0 { DiskFault::Fail(EIO) } else { DiskFault::None }
            });
            let opened = Volume::open_stepped(self.env(), Self::options());
            if let Ok((storage, completions, _, core)) = opened {
                self.storage = Some((storage, completions, core));
                for at in 0..LOGS {
                    let _ = self.open_log(at);
                }
            }
            self.coverage.crashes_in_recovery += 1;
            self.crash_now();
        }
        let opened = Volume::open_stepped(self.env(), Self::options());
        let (storage, completions, _, core) = opened.map_err(|e| format!("open: {e}"))?;
        self.storage = Some((storage, completions, core));
        for at in 0..LOGS {
            self.open_log(at)?;
            self.match_recovered_state(at)?;
        }
        for at in 0..LOGS {
            self.check_producers(at)?;
            self.check_duplicates(at)?;
        }
        Ok(())
    }

    pub(super) fn open_log(&mut self, at: usize) -> CheckResult {
        let storage = self.storage().clone();
        let partition = &mut self.partitions[at];
        partition.listener = Arc::default();
        let listener = Arc::clone(&partition.listener) as Arc<dyn LogListener>;
        let config = Arc::clone(&partition.config);
        let log =
            storage.open_log(partition.id, &partition.name, config, WriteClass::Client, listener);
        let log = log.map_err(|error| format!("open {}: {error}", partition.name))?;
        *partition.listener.notified_end.lock() = log.durable_end().0;
        partition.log = Some(log);
        Ok(())
    }

    /// Finds the state in the history that equals the recovered log. Fails if there is none.
    fn match_recovered_state(&mut self, at: usize) -> CheckResult {
        let partition = &self.partitions[at];
        let log = partition.log();
        let (start, end) = (log.start().0, log.end().0);
        let content = self.read_all(at)?;
        let is_recovered = |state: &ExpectedLog| {
            state.start == start
                && state.end == end
                && state.bytes_from(start) == content
                && (-1..=state.latest_epoch() + 1).all(|epoch| {
                    let (known, offset) = log.end_offset_for_epoch(LeaderEpoch(epoch));
                    (known.0, offset.0) == state.end_of_epoch(epoch)
                })
        };
        let found = partition.history.iter().rposition(|(_, state)| is_recovered(state));
        let Some(index) = found else {
            let possible: Vec<_> =
                partition.history.iter().map(|(_, s)| (s.start, s.end, s.epochs.clone())).collect();
            let partly = partition.history.iter().any(|(_, s)| (s.start, s.end) == (start, end));
            return Err(format!(
                "{} is {start}..{end} with {} bytes, epoch {}, expected one of {possible:?} \
                 (one has the same offsets: {partly})",
                partition.name,
                content.len(),
                log.leader_epoch(),
            ));
        };
        self.coverage.lost_unacknowledged += (partition.history.len() - 1 - index) as u64;
        let partition = &mut self.partitions[at];
        let mut state = partition.history[index].1.clone();
        // The high watermark of lost appends covers earlier records, so it stays valid.
        let lost = partition.history.iter().skip(index + 1).take_while(|(is_append, _)| *is_append);
        let known =
            lost.map(|(_, state)| state.high_watermark).fold(state.high_watermark, i64::max);
        state.high_watermark = known.min(state.end);
        let high_watermark = state.high_watermark;
        partition.history = VecDeque::from([(false, state)]);
        let restored = partition.log().high_watermark().0;
        if restored > high_watermark {
            return Err(format!("the high watermark is {restored}, above {high_watermark}"));
        }
        expect_equal(
            "restored high watermark",
            high_watermark,
            partition.log().advance_high_watermark(Offset(high_watermark)).high_watermark.0,
        )
    }
}
