//! Test harness: a journal on a simulated disk, which the test drives step by step.

use std::path::PathBuf;
use std::sync::Arc;

use bytes::Bytes;
use chronik_env::{Clock, CrashKind, Env, ManualClock, Rng, SimDisk};
use chronik_types::{
    BrokerId, DirectoryId, LeaderEpoch, Offset, Timestamp, TopicId, TopicPartition, Uuid,
};
use parking_lot::Mutex;

use crate::{
    DurableGroup, DurableSink, Journal, JournalError, JournalOpenError, JournalOptions,
    JournalRecord, JournalWriter, LogId, OpenedJournal, RecoveredJournal, StepOutcome, WriteClass,
    open,
};

#[derive(Default)]
pub struct Reports {
    pub groups: Vec<DurableGroup>,
    pub freed: u64,
    pub failed: Option<String>,
}

pub struct Sink(pub Arc<Mutex<Reports>>);

impl DurableSink for Sink {
    fn group_durable(&mut self, group: DurableGroup) {
        self.0.lock().groups.push(group);
    }

    fn space_freed(&mut self) {
        self.0.lock().freed += 1;
    }

    fn failed(&mut self, error: &JournalError) {
        self.0.lock().failed = Some(error.to_string());
    }
}

pub struct TestJournal {
    pub disk: SimDisk,
    pub env: Env,
    pub clock: Arc<ManualClock>,
    pub options: JournalOptions,
    pub reports: Arc<Mutex<Reports>>,
    pub writer: JournalWriter,
    logs: u64,
}

pub fn options(dir: PathBuf) -> JournalOptions {
    let mut options =
        JournalOptions::new(dir, Uuid([1; 16]), BrokerId(1), DirectoryId(Uuid([2; 16])));
    options.file_bytes = 64 << 10;
    options.first_file_bytes = 64 << 10;
    options.max_bytes = 256 << 10;
    options.reserve_bytes = 64 << 10;
    options.free_bytes_floor = 0;
    options
}

impl TestJournal {
    pub fn new(seed: u64) -> Self {
        let disk = SimDisk::new(seed);
        let clock = Arc::new(ManualClock::new(Timestamp(1)));
        let dynamic: Arc<dyn Clock> = Arc::<ManualClock>::clone(&clock);
        let rng = Rng::from_seed(seed);
        let env = Env { disk: Arc::new(disk.clone()), clock: dynamic, rng };
        let options = options(PathBuf::from("/data/journal"));
        let (_, opened) = open(&env, options.clone()).unwrap();
        let reports = Arc::default();
        let writer = opened.into_writer(Box::new(Sink(Arc::clone(&reports))));
        Self { disk, env, clock, options, reports, writer, logs: 0 }
    }

    pub fn journal(&self) -> Journal {
        self.writer.journal()
    }

    pub fn new_log(&mut self) -> LogId {
        self.logs += 1;
        let topic_id = TopicId(Uuid(u128::from(self.logs).to_be_bytes()));
        self.journal().new_log(TopicPartition { topic_id, partition: 0 })
    }

    /// Submits in the class of the metadata log, which the journal does not refuse.
    pub fn submit(&self, log: LogId, records: Vec<JournalRecord>) -> u64 {
        let reservation = self.journal().try_reserve(WriteClass::Metadata, 0).unwrap();
        self.journal().submit(reservation, WriteClass::Metadata, log, records)
    }

    pub fn step(&mut self) {
        assert_eq!(self.writer.step(), StepOutcome::Durable);
    }

    pub fn shutdown(&mut self) {
        self.journal().shutdown();
        while self.writer.step() != StepOutcome::Stopped {}
    }

    pub fn try_open(&self) -> Result<(RecoveredJournal, OpenedJournal), JournalOpenError> {
        open(&self.env, self.options.clone())
    }

    pub fn reopen(&mut self, kind: CrashKind) -> RecoveredJournal {
        self.disk.crash(kind);
        let (recovery, opened) = self.try_open().unwrap();
        self.writer = opened.into_writer(Box::new(Sink(Arc::clone(&self.reports))));
        recovery
    }
}

pub fn batch(offset: i64, bytes: usize) -> Bytes {
    let mut batch = vec![offset as u8; bytes];
    batch.extend_from_slice(&offset.to_le_bytes());
    batch.into()
}

pub fn append(offset: i64, batch: Bytes) -> JournalRecord {
    let (base_offset, last_offset) = (Offset(offset), Offset(offset));
    JournalRecord::Append { base_offset, last_offset, epoch: LeaderEpoch(0), batch, crc: None }
}
