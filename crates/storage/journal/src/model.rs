//! Model test: compares the journal with a simple model, on the simulated disk, with process
//! crashes and power cuts between and during all operations, including recovery.
//!
//! After every crash:
//!
//! - Every record that was reported durable exists, in order and at its position.
//! - A prefix of the unreported submissions of each log exists. No submission exists in part.
//! - No other record exists, and no record that a flush record covers is replayed.
//! - No flush record and no vote is lost.
#![allow(clippy::panic, reason = "a test")]

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::sync::Arc;

use bytes::Bytes;
use chronik_env::{Clock, CrashKind, DiskCallKind, DiskFault, Env, ManualClock, Rng, SimDisk};
use chronik_journal::{
    DurableGroup, DurableRecord, DurableSink, FlushRecord, JournalError, JournalOpenError,
    JournalOptions, JournalRecord, JournalWriter, LogId, Lsn, RecoveredJournal, RecoveredLog,
    ReserveError, StepOutcome, WriteClass, open,
};
use chronik_types::{
    BrokerId, DirectoryId, LeaderEpoch, LogVersion, Offset, Purged, Timestamp, TopicId,
    TopicPartition, Uuid,
};
use parking_lot::Mutex;

const EIO: i32 = 5;
const ENOSPC: i32 = 28;

#[derive(Default)]
struct Reports {
    groups: Vec<DurableGroup>,
    failed: bool,
    freed: u64,
}

struct Sink(Arc<Mutex<Reports>>);

impl DurableSink for Sink {
    fn group_durable(&mut self, group: DurableGroup) {
        self.0.lock().groups.push(group);
    }

    fn space_freed(&mut self) {
        self.0.lock().freed += 1;
    }

    fn failed(&mut self, _error: &JournalError) {
        self.0.lock().failed = true;
    }
}

#[derive(Clone)]
struct PendingSubmission {
    ticket: u64,
    records: Vec<JournalRecord>,
}

/// Expected state of one log.
#[derive(Clone, Default)]
struct ModelLog {
    partition: Option<TopicPartition>,
    flushed: Option<FlushRecord>,
    /// Durable records that `flushed` does not cover.
    records: Vec<(Lsn, JournalRecord)>,
    pending: Vec<PendingSubmission>,
    dropped: bool,
    drop_submitted: bool,
    /// The position of the last record reported durable: the highest position that a flush may
    /// cover.
    last: Lsn,
    next: i64,
    class: u64,
}

impl ModelLog {
    fn apply(&mut self, lsn: Lsn, record: JournalRecord) {
        match record {
            JournalRecord::Flushed(flushed) => {
                self.records.retain(|(record, _)| *record > flushed.lsn);
                self.flushed = Some(flushed);
            }
            JournalRecord::Drop => {
                self.dropped = true;
                self.records.clear();
                self.flushed = None;
            }
            record => {
                self.last = lsn;
                self.records.push((lsn, record));
            }
        }
    }

    /// Whether `found` is this log with a prefix of its pending submissions. If so, they become
    /// part of the log.
    fn accept(&mut self, found: Option<&RecoveredLog>) -> bool {
        for count in 0..=self.pending.len() {
            let mut candidate = self.clone();
            for pending in self.pending.iter().take(count) {
                for record in &pending.records {
                    candidate.apply(Lsn { file: u64::MAX, position: 0 }, record.clone());
                }
            }
            if candidate.matches(found) {
                if let Some(found) = found {
                    let known = candidate.records.iter_mut().zip(&found.records);
                    known.for_each(|(known, found)| known.0 = found.0);
                }
                candidate.pending.clear();
                candidate.drop_submitted = candidate.dropped;
                candidate.last = candidate
                    .records
                    .last()
                    .map(|record| record.0)
                    .or(candidate.flushed.as_ref().map(|flushed| flushed.lsn))
                    .unwrap_or_default();
                *self = candidate;
                return true;
            }
        }
        false
    }

    fn matches(&self, found: Option<&RecoveredLog>) -> bool {
        let Some(found) = found else {
            return self.dropped || (self.records.is_empty() && self.flushed.is_none());
        };
        let same = |((known, a), (lsn, b)): (&(Lsn, JournalRecord), &(Lsn, JournalRecord))| {
            (known == lsn || known.file == u64::MAX) && without_crc(a) == *b
        };
        found.dropped == self.dropped
            && Some(found.partition) == self.partition
            && found.flushed == self.flushed
            && found.records.len() == self.records.len()
            && self.records.iter().zip(&found.records).all(same)
    }
}

fn without_crc(record: &JournalRecord) -> JournalRecord {
    let mut record = record.clone();
    if let JournalRecord::Append { crc, .. } = &mut record {
        *crc = None;
    }
    record
}

/// Event counts of a run, to check that it covers all cases.
#[derive(Clone, Copy, Debug, Default)]
pub struct RunCounts {
    pub operations: u64,
    pub durable: u64,
    pub recovered: u64,
    pub crashes: u64,
    pub crashes_inside: u64,
    pub crashes_in_recovery: u64,
    pub failed_syncs: u64,
    pub full_disks: u64,
    pub refused: u64,
    pub overlapping_groups: u64,
    pub saved_bytes: u64,
    pub clean_stops: u64,
    pub files_recycled: u64,
    pub flush_records_repeated: u64,
}

struct ModelTest {
    disk: SimDisk,
    env: Env,
    clock: Arc<ManualClock>,
    rng: Rng,
    options: JournalOptions,
    writer: Option<JournalWriter>,
    reports: Arc<Mutex<Reports>>,
    logs: BTreeMap<LogId, ModelLog>,
    vote: u64,
    votes_pending: Vec<(u64, u64)>,
    last_lsn: Lsn,
    tag: u64,
    counts: RunCounts,
}

/// Runs `operations` operations of this seed. The error describes the violated property.
pub fn run(seed: u64, operations: u64) -> Result<RunCounts, String> {
    let mut test = ModelTest::new(seed);
    test.reopen(true)?;
    for _ in 0..operations {
        test.operation()?;
        test.counts.operations += 1;
    }
    test.crash_with(CrashKind::PowerCut);
    test.reopen(false)?;
    Ok(test.counts)
}

/// Runs seeds from `first` on until `operations` are done, and panics with the first seed that
/// fails. With `CHRONIK_SEED` it runs only that seed.
pub fn run_many(first: u64, operations: u64, per_seed: u64) -> RunCounts {
    let seed = chronik_env::env_var("CHRONIK_SEED").and_then(|seed| seed.parse::<u64>().ok());
    let seeds = match seed {
        Some(seed) => seed..=seed,
        None => first..=first + operations.div_ceil(per_seed).saturating_sub(1),
    };
    let mut total = RunCounts::default();
    for seed in seeds {
        match run(seed, per_seed) {
            Ok(counts) => total.add(&counts),
            Err(why) => panic!("CHRONIK_SEED={seed} ({per_seed} operations): {why}"),
        }
    }
    total
}

impl RunCounts {
    fn add(&mut self, other: &Self) {
        self.operations += other.operations;
        self.durable += other.durable;
        self.recovered += other.recovered;
        self.crashes += other.crashes;
        self.crashes_inside += other.crashes_inside;
        self.crashes_in_recovery += other.crashes_in_recovery;
        self.failed_syncs += other.failed_syncs;
        self.full_disks += other.full_disks;
        self.refused += other.refused;
        self.overlapping_groups += other.overlapping_groups;
        self.saved_bytes += other.saved_bytes;
        self.clean_stops += other.clean_stops;
        self.files_recycled += other.files_recycled;
        self.flush_records_repeated += other.flush_records_repeated;
    }
}

impl ModelTest {
    fn new(seed: u64) -> Self {
        let rng = Rng::from_seed(seed);
        let disk = SimDisk::new(rng.fork("disk").u64());
        let clock = Arc::new(ManualClock::new(Timestamp(1)));
        let dynamic: Arc<dyn Clock> = Arc::<ManualClock>::clone(&clock);
        let env =
            Env { disk: Arc::new(disk.clone()), clock: dynamic, rng: rng.fork("environment") };
        let dir = PathBuf::from("/data/journal");
        let directory_id = DirectoryId(Uuid([2; 16]));
        let mut options = JournalOptions::new(dir, Uuid([1; 16]), BrokerId(1), directory_id);
        options.file_bytes = 64 << 10;
        options.first_file_bytes = 64 << 10;
        options.max_bytes = (64 << 10) * (4 + rng.below(4));
        options.reserve_bytes = 32 << 10;
        options.group_bytes_max = 8 << 10;
        options.free_bytes_floor = 0;
        options.recycle = rng.chance(0.9);
        options.direct = rng.fork("direct").chance(0.7);
        if rng.fork("compression").chance(0.5) {
            options.compression = chronik_journal::JournalCompression::Always;
        }
        Self {
            disk,
            env,
            clock,
            rng: rng.fork("operations"),
            options,
            writer: None,
            reports: Arc::default(),
            logs: BTreeMap::new(),
            vote: 0,
            votes_pending: Vec::new(),
            last_lsn: Lsn::ZERO,
            tag: 0,
            counts: RunCounts::default(),
        }
    }

    fn operation(&mut self) -> Result<(), String> {
        match self.rng.below(1000) {
            0..450 => self.submit()?,
            450..780 => self.step()?,
            780..800 => self.overlap()?,
            800..900 => self.flush(),
            900..930 => self.flush_oldest(),
            930..945 => self.vote(),
            945..955 => self.drop_a_log(),
            955..960 => self.full_disk()?,
            960..968 => self.crash()?,
            968..978 => self.crash_inside()?,
            978..980 => self.fail_sync()?,
            980..982 => self.stop_cleanly()?,
            982..988 => self.erase()?,
            _ => self.clock.advance(std::time::Duration::from_millis(300)),
        }
        Ok(())
    }

    fn writer(&mut self) -> Result<&mut JournalWriter, String> {
        self.writer.as_mut().ok_or_else(|| "the journal is not open".into())
    }

    fn pick(&self) -> Option<LogId> {
        let open: Vec<LogId> = self
            .logs
            .iter()
            .filter(|(_, log)| !log.drop_submitted && !log.dropped)
            .map(|(id, _)| *id)
            .collect();
        open.get(usize::try_from(self.rng.below(open.len() as u64)).unwrap_or(0)).copied()
    }

    fn class(number: u64) -> WriteClass {
        match number % 4 {
            0 => WriteClass::Metadata,
            1 => WriteClass::Internal,
            2 => WriteClass::Replica,
            _ => WriteClass::Client,
        }
    }

    fn new_log(&mut self) -> Result<LogId, String> {
        let partition = TopicPartition {
            topic_id: TopicId(Uuid(self.rng.bytes())),
            partition: i32::try_from(self.rng.below(100)).unwrap_or(0),
        };
        let id = self.writer()?.journal().new_log(partition);
        if let Some(known) = self.logs.get(&id)
            && (known.flushed.is_some() || !known.records.is_empty() || known.dropped)
        {
            return Err(format!("log id {id} was assigned twice"));
        }
        let class = self.rng.below(12);
        self.logs.insert(id, ModelLog { partition: Some(partition), class, ..ModelLog::default() });
        Ok(id)
    }

    fn submit(&mut self) -> Result<(), String> {
        let known = self.pick().filter(|_| self.logs.len() > 20 || self.rng.chance(0.95));
        let id = match known {
            Some(id) => id,
            None => self.new_log()?,
        };
        let count = 1 + self.rng.below(3);
        let records: Vec<JournalRecord> = (0..count).map(|_| self.record(id)).collect();
        self.submit_records(id, records);
        Ok(())
    }

    fn purged(&self) -> Purged {
        Purged { end: Offset(self.tag.cast_signed()), source: LogVersion(self.tag) }
    }

    fn record(&mut self, id: LogId) -> JournalRecord {
        self.tag += 1;
        let tag = i64::try_from(self.tag).unwrap_or(0);
        let next = self.logs.get(&id).map_or(0, |log| log.next);
        let epoch = LeaderEpoch(3);
        match self.rng.below(12) {
            0 => JournalRecord::TruncateTo { end: Offset(tag) },
            1 => JournalRecord::ResetTo { start: Offset(tag), epoch, purged: self.purged() },
            2 => JournalRecord::StartOffset { start: Offset(tag) },
            3 => JournalRecord::EpochStart { epoch, start: Offset(tag) },
            _ => {
                let large = if self.rng.chance(0.02) { 9_000 } else { 600 };
                let len = usize::try_from(self.rng.below(large)).unwrap_or(0);
                let mut batch = vec![self.rng.u64() as u8; len];
                batch.extend_from_slice(&tag.to_le_bytes());
                if let Some(log) = self.logs.get_mut(&id) {
                    log.next = next + 3;
                }
                JournalRecord::Append {
                    base_offset: Offset(next),
                    last_offset: Offset(next + 2),
                    epoch,
                    batch: Bytes::from(batch),
                    crc: None,
                }
            }
        }
    }

    /// Submits the records, unless the journal is full.
    fn submit_records(&mut self, id: LogId, records: Vec<JournalRecord>) {
        let (Some(writer), Some(log)) = (&self.writer, self.logs.get_mut(&id)) else {
            return;
        };
        let class = Self::class(log.class);
        let journal = writer.journal();
        let bytes: usize = records
            .iter()
            .map(|record| match record {
                JournalRecord::Append { batch, .. } => batch.len(),
                _ => 0,
            })
            .sum();
        match journal.try_reserve(class, bytes) {
            Ok(reservation) => {
                let ticket = journal.submit(reservation, class, id, records.clone());
                log.drop_submitted |= records.contains(&JournalRecord::Drop);
                log.pending.push(PendingSubmission { ticket, records });
            }
            Err(ReserveError::JournalFull | ReserveError::DiskFull) => {
                self.counts.refused += 1;
                self.flush_oldest();
            }
            Err(ReserveError::TooLarge | ReserveError::Stopped) => {}
        }
    }

    /// Flushes a part of the durable records of one log.
    fn flush(&mut self) {
        let Some(id) = self.pick() else { return };
        let Some(log) = self.logs.get(&id) else {
            return;
        };
        let at = usize::try_from(self.rng.below(log.records.len() as u64 + 1)).unwrap_or(0);
        let covered = log.records.get(at).map_or(log.last, |record| record.0);
        self.flush_to(id, covered);
    }

    fn flush_to(&mut self, id: LogId, lsn: Lsn) {
        self.tag += 1;
        let Some(log) = self.logs.get(&id) else {
            return;
        };
        // Each flush record covers everything that the previous one covers.
        let pending = log.pending.iter().flat_map(|pending| &pending.records);
        let floor = pending.filter_map(|record| match record {
            JournalRecord::Flushed(flushed) => Some(flushed.lsn),
            _ => None,
        });
        let floor = floor.chain(log.flushed.as_ref().map(|flushed| flushed.lsn)).max();
        let flushed = FlushRecord {
            lsn: lsn.max(floor.unwrap_or_default()),
            start: Offset(1),
            end: Offset(log.next),
            epochs: vec![(LeaderEpoch(1), Offset(self.rng.below(9).cast_signed()))],
            active_segment: self.rng.chance(0.5).then_some((Offset(1), self.tag)),
            high_watermark: Offset(self.tag.cast_signed()),
            purged: self.purged(),
            compacted_end: Offset(self.tag.cast_signed()),
        };
        let Some(writer) = &self.writer else { return };
        let journal = writer.journal();
        // In the log's own class, so that the model can predict the order.
        let class = Self::class(log.class);
        let mut records = vec![JournalRecord::Flushed(flushed)];
        if self.rng.chance(0.1) {
            records.push(self.record(id));
        }
        if let Ok(reservation) = journal.try_reserve(WriteClass::Metadata, 0)
            && let Some(log) = self.logs.get_mut(&id)
        {
            let ticket = journal.submit(reservation, class, id, records.clone());
            log.pending.push(PendingSubmission { ticket, records });
        }
    }

    /// Flushes the logs that prevent the recycling of the oldest file, as the broker does when the
    /// journal is full.
    fn flush_oldest(&mut self) {
        let oldest = self.writer.as_ref().and_then(|writer| writer.journal().oldest_unrecyclable());
        for id in oldest.map(|(_, logs)| logs).unwrap_or_default() {
            if let Some(log) = self.logs.get(&id)
                && !log.drop_submitted
            {
                let last = log.last;
                self.flush_to(id, last);
            }
        }
    }

    fn vote(&mut self) {
        self.tag += 1;
        if let Some(writer) = &self.writer {
            let ticket =
                writer.journal().save_vote(Bytes::copy_from_slice(&self.tag.to_le_bytes()));
            self.votes_pending.push((ticket, self.tag));
        }
    }

    /// Begins or continues an erasure. The other operations provide its flushes and its crashes.
    fn erase(&mut self) -> Result<(), String> {
        let journal = self.writer()?.journal();
        if self.rng.chance(0.3) {
            journal.request_erasure();
        }
        journal.continue_erasure().map(drop).map_err(|error| format!("erasure: {error}"))
    }

    fn drop_a_log(&mut self) {
        if let Some(id) = self.pick() {
            self.submit_records(id, vec![JournalRecord::Drop]);
        }
    }

    fn step(&mut self) -> Result<(), String> {
        let step = self.writer()?.step();
        self.take_reports()?;
        match step {
            StepOutcome::Stopped => Err("the journal stopped without an error".into()),
            StepOutcome::WaitingForSpace => {
                Err("the journal waits for space on an empty disk".into())
            }
            StepOutcome::Durable | StepOutcome::Idle => Ok(()),
        }
    }

    /// Begins several groups, and writes, syncs and finishes them in a random order, perhaps with a
    /// fault. Then all of them finish, or the machine crashes.
    fn overlap(&mut self) -> Result<(), String> {
        match self.rng.below(6) {
            0 | 1 => {
                self.disk.fault_nth(DiskCallKind::Sync, 1 + self.rng.below(3), DiskFault::Fail(EIO))
            }
            2 => self.disk.fault_nth(
                DiskCallKind::Write,
                1 + self.rng.below(3),
                DiskFault::Fail(ENOSPC),
            ),
            _ => {}
        }
        let mut running = Vec::new();
        for _ in 0..self.rng.below(30) {
            let at = usize::try_from(self.rng.below(running.len() as u64 + 1)).unwrap_or(0);
            if at == running.len() {
                self.submit()?;
                if self.rng.chance(0.3) {
                    self.flush();
                }
                if let Ok(write) = self.writer()?.begin() {
                    self.counts.overlapping_groups += u64::from(!running.is_empty());
                    running.push(write);
                }
            } else if running.get_mut(at).is_some_and(|write| !write.advance())
                && self.rng.chance(0.5)
            {
                self.writer()?.finish(running.remove(at));
                self.take_reports()?;
            }
        }
        self.disk.clear_faults();
        if self.rng.chance(0.6) {
            for write in running {
                self.writer()?.finish(write);
            }
            while self.writer()?.step() == StepOutcome::Durable {}
            self.take_reports()?;
            if !self.reports.lock().failed {
                return Ok(());
            }
        }
        self.crash()
    }

    fn take_reports(&mut self) -> Result<(), String> {
        let groups = std::mem::take(&mut self.reports.lock().groups);
        for group in groups {
            let last = group.records.last().map(|record| record.lsn);
            if last != Some(group.lsn) {
                return Err(format!("group {} does not end with its last record", group.lsn));
            }
            for completed in group.records {
                self.completed(completed)?;
            }
        }
        Ok(())
    }

    fn completed(&mut self, completed: DurableRecord) -> Result<(), String> {
        let DurableRecord { log: id, lsn, end, ticket } = completed;
        if lsn <= self.last_lsn {
            return Err(format!("{lsn} comes after {}", self.last_lsn));
        }
        self.last_lsn = lsn;
        self.counts.durable += 1;
        if id == LogId::JOURNAL {
            if self.votes_pending.is_empty() {
                return Err("a vote that was never submitted".into());
            }
            let (expected, vote) = self.votes_pending.remove(0);
            self.vote = vote;
            return if expected == ticket { Ok(()) } else { Err("votes out of order".into()) };
        }
        let log = self.logs.get_mut(&id).ok_or("a record of an unknown log")?;
        let pending = log.pending.first_mut().ok_or("a record that was never submitted")?;
        if pending.ticket != ticket {
            return Err(format!("log {id}: ticket {ticket} before {}", pending.ticket));
        }
        let record = pending.records.remove(0);
        if pending.records.is_empty() {
            log.pending.remove(0);
        }
        let expected = match &record {
            JournalRecord::Append { last_offset, .. } => Some(last_offset.next()),
            _ => None,
        };
        if end != expected {
            return Err(format!("log {id}: end {end:?}, not {expected:?}"));
        }
        log.apply(lsn, record);
        Ok(())
    }

    fn full_disk(&mut self) -> Result<(), String> {
        self.counts.full_disks += 1;
        self.disk.set_capacity(0);
        for _ in 0..self.rng.below(5) {
            self.submit()?;
            if self.writer()?.step() == StepOutcome::Stopped {
                return Err("a full disk stopped the journal".into());
            }
            self.take_reports()?;
        }
        self.disk.set_capacity(u64::MAX);
        self.step()
    }

    fn fail_sync(&mut self) -> Result<(), String> {
        self.submit()?;
        self.disk.fault_nth(DiskCallKind::Sync, 1, DiskFault::Fail(EIO));
        let step = self.writer()?.step();
        self.take_reports()?;
        self.disk.clear_faults();
        if step == StepOutcome::Stopped {
            self.counts.failed_syncs += 1;
            if !self.reports.lock().failed {
                return Err("the journal stopped without notifying the sink".into());
            }
            let refused = self.writer()?.journal().try_reserve(WriteClass::Metadata, 1);
            if refused.err() != Some(ReserveError::Stopped) {
                return Err("a stopped journal grants a reservation".into());
            }
            self.crash_with(self.random_crash_kind());
            return self.reopen(false);
        }
        Ok(())
    }

    fn stop_cleanly(&mut self) -> Result<(), String> {
        self.writer()?.journal().shutdown();
        while self.writer()?.step() != StepOutcome::Stopped {}
        self.take_reports()?;
        let idle = self.logs.values().all(|log| log.pending.is_empty());
        if !idle || !self.votes_pending.is_empty() {
            return Err("a clean shutdown left submissions unwritten".into());
        }
        self.counts.clean_stops += 1;
        self.crash_with(self.random_crash_kind());
        self.reopen(true)
    }

    fn random_crash_kind(&self) -> CrashKind {
        if self.rng.chance(0.5) { CrashKind::Process } else { CrashKind::PowerCut }
    }

    fn crash_with(&mut self, kind: CrashKind) {
        if let Some(writer) = self.writer.take() {
            // The newest value that a node can have noted, which must not make any crash look like damage.
            self.options.durable_group = writer.journal().last_durable_group();
            let stats = writer.journal().stats();
            self.counts.files_recycled += stats.files_recycled;
            self.counts.flush_records_repeated += stats.flush_records_repeated;
            self.counts.saved_bytes += stats.saved_bytes;
        }
        self.disk.crash(kind);
        *self.reports.lock() = Reports::default();
    }

    fn crash(&mut self) -> Result<(), String> {
        self.counts.crashes += 1;
        self.crash_with(self.random_crash_kind());
        self.reopen(false)
    }

    /// Makes all disk calls fail after a random number of them.
    fn fail_disk_soon(&self) {
        let (rng, calls) = (self.rng.clone(), self.rng.below(8));
        let mut left = calls;
        self.disk.set_hook(move |call| {
            if left > 0 {
                left -= 1;
                return DiskFault::None;
            }
            DiskFault::Short { bytes: rng.below(call.bytes + 1), errno: EIO }
        });
    }

    fn crash_inside(&mut self) -> Result<(), String> {
        for _ in 0..self.rng.below(4) {
            self.submit()?;
        }
        self.fail_disk_soon();
        for _ in 0..self.rng.below(3) {
            self.writer()?.step();
            self.take_reports()?;
        }
        self.disk.clear_faults();
        self.counts.crashes_inside += 1;
        self.crash_with(self.random_crash_kind());
        self.reopen(false)
    }

    /// Opens the journal, sometimes with crashes during recovery, and compares it with the model.
    fn reopen(&mut self, clean: bool) -> Result<(), String> {
        while self.rng.chance(0.3) {
            self.counts.crashes_in_recovery += 1;
            self.fail_disk_soon();
            let result = open(&self.env, self.options.clone());
            self.disk.clear_faults();
            match result {
                Ok((recovery, opened)) => {
                    self.compare(&recovery, clean)?;
                    drop(opened);
                }
                Err(JournalOpenError::Io { .. }) => {}
                Err(error) => return Err(format!("recovery with disk faults: {error}")),
            }
            self.disk.crash(self.random_crash_kind());
        }
        let (recovery, opened) =
            open(&self.env, self.options.clone()).map_err(|error| error.to_string())?;
        self.compare(&recovery, clean)?;
        self.writer = Some(opened.into_writer(Box::new(Sink(Arc::clone(&self.reports)))));
        Ok(())
    }

    fn compare(&mut self, recovery: &RecoveredJournal, clean: bool) -> Result<(), String> {
        if clean && !recovery.clean {
            return Err("recovery does not detect the clean shutdown".into());
        }
        if let Some(id) = recovery.logs.keys().find(|id| !self.logs.contains_key(id)) {
            return Err(format!("log {id} was never created"));
        }
        for (id, log) in &mut self.logs {
            let pending = log.pending.len();
            let before = (log.records.len(), log.flushed.clone(), log.dropped);
            if !log.accept(recovery.logs.get(id)) {
                let found = recovery.logs.get(id);
                return Err(format!(
                    "log {id}: known {before:?}, {pending} pending, found {found:?}"
                ));
            }
            self.counts.recovered += pending as u64;
            if *id >= recovery.next_log && (!log.records.is_empty() || log.flushed.is_some()) {
                return Err(format!("log {id} could be assigned again"));
            }
        }
        // Recovery returns a dropped log until the file with its drop is recycled, and never an
        // empty log.
        self.logs.retain(|id, _| recovery.logs.contains_key(id));
        let found = recovery.vote.as_ref().and_then(|vote| vote.as_ref().try_into().ok());
        let found = found.map_or(0, u64::from_le_bytes);
        let pending = self.votes_pending.drain(..).map(|(_, vote)| vote);
        if found != self.vote && !pending.into_iter().any(|vote| vote == found) {
            return Err(format!("vote {found} instead of {}", self.vote));
        }
        self.vote = found;
        self.last_lsn = self.last_lsn.max(
            recovery
                .logs
                .values()
                .filter_map(|log| log.records.last())
                .map(|r| r.0)
                .max()
                .unwrap_or_default(),
        );
        Ok(())
    }
}
