//! Log on the simulated disk, with the content of a generated log.

use std::sync::Arc;

use chronik_env::{CrashKind, Env, ManualClock, Rng, SimDisk};
use chronik_journal::{JournalWriter, StepOutcome, WriteClass};
use chronik_protocol::batch::{BatchHeader, batches};
use chronik_types::{BrokerId, DirectoryId, Offset, Timestamp, TopicId, TopicPartition, Uuid};

use super::generated::GeneratedLog;
use super::memory_log::MemoryLog;
use crate::compaction::{Compaction, CompactionOptions, CompactionStep};
use crate::{
    CompactionError, JournalCompletions, Log, LogConfig, LogListener, LogRead, Options, ReadLimit,
    Volume,
};

struct NoListener;

impl LogListener for NoListener {
    fn on_durable(&self, _: Offset) {}
}

pub(crate) const OPTIONS: CompactionOptions = CompactionOptions {
    key_map_bytes: 1 << 20,
    load_factor: 0.9,
    io_bytes: 4 << 10,
    decompressed_batch_bytes_max: 1 << 20,
};

pub(crate) struct DiskLog {
    pub disk: SimDisk,
    pub clock: Arc<ManualClock>,
    pub storage: Volume,
    completions: JournalCompletions,
    writer: JournalWriter,
    pub log: Arc<Log>,
    config: LogConfig,
}

impl DiskLog {
    pub fn open(disk: SimDisk, now: i64, config: LogConfig) -> Result<Self, String> {
        Self::open_with(disk, now, config, false)
    }

    fn open_with(
        disk: SimDisk,
        now: i64,
        config: LogConfig,
        is_damaged: bool,
    ) -> Result<Self, String> {
        let clock = Arc::new(ManualClock::new(Timestamp(now)));
        let env = Env {
            disk: Arc::new(disk.clone()),
            clock: Arc::<ManualClock>::clone(&clock),
            rng: Rng::from_seed(1),
        };
        let (cluster, directory) = (Uuid([1; 16]), DirectoryId(Uuid([2; 16])));
        let dir = "/data/journal".into();
        let mut journal =
            chronik_journal::JournalOptions::new(dir, cluster, BrokerId(1), directory);
        journal.file_bytes = 128 << 10;
        journal.first_file_bytes = 128 << 10;
        journal.max_bytes = 1 << 20;
        journal.reserve_bytes = 64 << 10;
        journal.free_bytes_floor = 0;
        let options = Options::new(vec!["/data/a".into()], journal);
        let opened = Volume::open_stepped(env, options).map_err(|error| error.to_string())?;
        let (storage, completions, _, writer) = opened;
        let id = TopicPartition { topic_id: TopicId(Uuid([7; 16])), partition: 0 };
        let open = || {
            let (config, listener) = (Arc::new(config.clone()), Arc::new(NoListener));
            storage.open_log(id, "topic", config, WriteClass::Client, listener)
        };
        let log = match open() {
            Err(_) if is_damaged => {
                storage.make_openable(id, "topic").map_err(|error| error.to_string())?;
                open()
            }
            opened => opened,
        };
        let log = log.map_err(|error| error.to_string())?;
        Ok(Self { disk, clock, storage, completions, writer, log, config })
    }

    /// Appends the batches in `range` and flushes them.
    pub fn fill(&mut self, generated: &GeneratedLog, range: std::ops::Range<usize>) {
        for (index, (_, bytes)) in generated.batches[range].iter().enumerate() {
            let mut permit = self.storage.try_admit(WriteClass::Client, bytes.len()).unwrap();
            self.log.append_at(&mut permit, bytes.clone()).unwrap();
            if index % 16 == 15 {
                self.flush();
            }
        }
        self.flush();
    }

    pub fn flush(&mut self) {
        self.sync_journal();
        self.log.advance_high_watermark(self.log.end());
        self.storage.flush_all().unwrap();
        self.sync_journal();
    }

    pub fn sync_journal(&mut self) {
        while self.writer.step() == StepOutcome::Durable {}
        self.completions.drain();
    }

    /// Runs all compactions that are due. Returns their number.
    pub fn compact(&mut self) -> Result<usize, CompactionError> {
        self.compact_with(&OPTIONS)
    }

    pub fn compact_with(&mut self, options: &CompactionOptions) -> Result<usize, CompactionError> {
        let mut compactions = 0;
        while let Some(mut compaction) = self.storage.start_compaction(options) {
            self.run(&mut compaction)?;
            drop(compaction);
            self.sync_journal();
            compactions += 1;
        }
        Ok(compactions)
    }

    pub fn run(&mut self, compaction: &mut Compaction) -> Result<(), CompactionError> {
        loop {
            match compaction.step()? {
                CompactionStep::Worked { .. } => {}
                CompactionStep::JournalPending => self.sync_journal(),
                CompactionStep::Finished => return Ok(()),
            }
        }
    }

    /// Crashes and opens the log again.
    pub fn crash(self, kind: CrashKind) -> Result<Self, String> {
        self.crash_with(kind, false)
    }

    /// As [`DiskLog::crash`]; files of a damaged log can be missing.
    pub fn crash_with(self, kind: CrashKind, is_damaged: bool) -> Result<Self, String> {
        let now = chronik_env::Clock::wall(&*self.clock).0;
        let Self { disk, storage, completions, writer, log, config, .. } = self;
        disk.crash(kind);
        drop((storage, completions, writer, log));
        Self::open_with(disk, now, config, is_damaged)
    }

    /// The content of the log, read in small parts.
    pub fn content(&self) -> Result<MemoryLog, String> {
        let log = &self.log;
        let (mut from, end) = (log.start(), log.end());
        let mut content = Vec::new();
        while from < end {
            let limit = ReadLimit { max_bytes: 300, end, at_least_one: true };
            let fetched = match log.read(from, limit).map_err(|error| error.to_string())? {
                LogRead::Memory(fetched) => fetched,
                LogRead::Segment(job) => job.run().map_err(|error| error.to_string())?,
            };
            for batch in fetched.chunks.iter().flat_map(|chunk| batches(chunk)) {
                let (header, bytes): (BatchHeader, _) = batch.map_err(|error| error.to_string())?;
                content.push((header, bytes::Bytes::copy_from_slice(bytes)));
            }
            if fetched.next_offset <= from {
                return Err(format!("no batch at {from}"));
            }
            from = fetched.next_offset;
        }
        let aborted = log.aborted_transactions(log.start(), end).map_err(|e| e.to_string())?;
        Ok(MemoryLog::read(content, aborted, log.position().purged.end))
    }

    pub fn segments(&self) -> usize {
        let entries = chronik_env::Disk::read_dir(&self.disk, "/data/a/topic-0".as_ref()).unwrap();
        entries.iter().filter(|entry| entry.name.ends_with(".log")).count()
    }

    /// Files that a completed or recovered compaction must have removed.
    pub fn temporary_files(&self) -> Vec<String> {
        let entries = chronik_env::Disk::read_dir(&self.disk, "/data/a/topic-0".as_ref()).unwrap();
        let names = entries.into_iter().map(|entry| entry.name);
        names.filter(|name| name.ends_with(".cleaned") || name.ends_with(".swap")).collect()
    }
}
