//! Environment of one seed: disk, clock, storage, logs and their expected states.

use std::collections::VecDeque;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use chronik_env::{CrashKind, Env, ManualClock, Rng, SimDisk};
use chronik_journal::{JournalWriter, WriteClass};
use chronik_log::{JournalCompletions, LogConfig, Options, Volume, WriteCaching};
use chronik_types::{BrokerId, DirectoryId, Timestamp, Uuid};

use super::coverage::Coverage;
use super::expected::ExpectedLog;
use super::partition::{Partition, partition_id};

pub(super) const EIO: i32 = 5;
pub(super) const LOGS: usize = 3;
/// Size of the journal, small enough to fill up.
pub(super) const JOURNAL_BYTES: u64 = 384 << 10;

pub(super) struct ModelTest {
    pub(super) rng: Rng,
    pub(super) disk: SimDisk,
    pub(super) clock: Arc<ManualClock>,
    pub(super) storage: Option<(Volume, JournalCompletions, JournalWriter)>,
    pub(super) partitions: Vec<Partition>,
    pub(super) next_value: u64,
    /// Disables flushes, except by the crash loop itself.
    pub(super) in_crash_loop: bool,
    pub(super) coverage: Coverage,
}

pub(super) type CheckResult = Result<(), String>;

/// Runs a seed. The error describes the violated property.
pub fn run(seed: u64, operations: u64) -> Result<Coverage, String> {
    let mut test = ModelTest::new(seed);
    test.reopen(false)?;
    for step in 0..operations {
        test.coverage.operations += 1;
        test.step().map_err(|error| format!("operation {step}: {error}"))?;
    }
    test.crash(CrashKind::PowerCut);
    test.reopen(false)?;
    Ok(test.coverage)
}

/// Crashes so often that nothing is flushed. One longer run must then empty the journal.
pub fn crash_loop(seed: u64, crashes: u64) -> Result<Coverage, String> {
    let mut test = ModelTest::new(seed);
    test.reopen(false)?;
    test.in_crash_loop = true;
    for run in 0..crashes {
        let run_of = |error| format!("run {run}: {error}");
        for _ in 0..test.rng.below(4) {
            test.coverage.operations += 1;
            test.crash_loop_step().map_err(run_of)?;
        }
        test.crash_now();
        test.reopen(true).map_err(run_of)?;
    }
    test.in_crash_loop = false;
    for _ in 0..100 {
        test.flush(false)?;
        test.settle()?;
    }
    let used = test.storage().stats().journal.used_bytes;
    if used > JOURNAL_BYTES / 2 {
        return Err(format!("the journal still has {used} bytes in use"));
    }
    if test.storage().try_admit(WriteClass::Client, 1_000).is_none() {
        return Err("a client append is not admitted".into());
    }
    Ok(test.coverage)
}

impl ModelTest {
    pub(super) fn new(seed: u64) -> Self {
        let rng = Rng::from_seed(seed).fork("model");
        let clock = Arc::new(ManualClock::new(Timestamp(100_000)));
        let config = |index: u64| LogConfig {
            segment_bytes: 1_500 + rng.fork("segment").below(6_000) + index,
            index_interval_bytes: rng.fork("index").below(700),
            segment_index_bytes: 400,
            segment_ms: 50_000,
            retention_ms: if index == 1 { 20_000 } else { -1 },
            retention_bytes: [24_000, -1, 9_000][index as usize],
            producer_id_expiration_ms: i64::MAX,
            write_caching: if seed % 6 == index { WriteCaching::All } else { WriteCaching::Off },
            ..LogConfig::default()
        };
        let partition = |index: usize| Partition {
            id: partition_id(index, 0),
            name: format!("topic-{index}"),
            config: Arc::new(config(index as u64)),
            log: None,
            listener: Arc::default(),
            history: VecDeque::from([(false, ExpectedLog::default())]),
            incarnation: 0,
        };
        Self {
            disk: SimDisk::new(seed),
            clock,
            storage: None,
            partitions: (0..LOGS).map(partition).collect(),
            next_value: 0,
            in_crash_loop: false,
            coverage: Coverage::default(),
            rng,
        }
    }

    pub(super) fn env(&self) -> Env {
        Env {
            disk: Arc::new(self.disk.clone()),
            clock: Arc::clone(&self.clock) as Arc<dyn chronik_env::Clock>,
            rng: self.rng.fork(&format!("env {}", self.coverage.operations)),
        }
    }

    pub(super) fn options() -> Options {
        let cluster = Uuid::from_entropy([1; 16]);
        let directory = DirectoryId(Uuid::from_entropy([2; 16]));
        let mut journal = chronik_journal::JournalOptions::new(
            "/data/journal".into(),
            cluster,
            BrokerId(1),
            directory,
        );
        journal.file_bytes = 64 << 10;
        journal.first_file_bytes = 64 << 10;
        journal.max_bytes = JOURNAL_BYTES;
        journal.group_bytes_max = 16 << 10;
        journal.reserve_bytes = JOURNAL_BYTES / 4;
        journal.free_bytes_floor = 0;
        let dirs: Vec<PathBuf> = vec!["/data/a".into(), "/data/b".into()];
        let mut options = Options::new(dirs, journal);
        options.unflushed_bytes_max = 64 << 10;
        options.cached_bytes_max = 8 << 10;
        options.flush_small_bytes = 2 << 10;
        options.direct_write_bytes = 1 << 10;
        options.checkpoint_bytes = 2 << 10;
        options.unsynced_bytes_max = 1 << 10;
        options.cached_time = Duration::from_millis(100);
        options.open_files_max = 8;
        options
    }

    /// An operation of a short run within the crash loop.
    fn crash_loop_step(&mut self) -> CheckResult {
        let at = self.rng.below(LOGS as u64) as usize;
        match self.rng.below(10) {
            0..3 => self.append(at),
            3 => self.begin_epoch(at),
            4 => self.append_transactional(at),
            5 => self.set_start(at),
            6 => self.truncate(at),
            7 => self.settle(),
            _ => self.journal_step(),
        }
    }

    pub(super) fn storage(&self) -> &Volume {
        &self.storage.as_ref().unwrap().0
    }

    pub(super) fn chance(&self, one_in: u64) -> bool {
        self.rng.below(one_in) == 0
    }

    pub(super) fn between(&self, low: i64, high: i64) -> i64 {
        low + self.rng.below((high - low + 1) as u64) as i64
    }

    pub(super) fn step(&mut self) -> CheckResult {
        let at = self.rng.below(LOGS as u64) as usize;
        let journal = self.storage().stats().journal.used_bytes;
        // Like the flush task of the broker: after many crashes the journal can be full.
        if journal > JOURNAL_BYTES / 3 * 2 || (journal > JOURNAL_BYTES / 2 && self.chance(8)) {
            self.flush(false)?;
            self.settle()?;
        }
        match self.rng.below(1_000) {
            0..280 => self.append(at),
            280..480 => self.append_idempotent(at),
            480..520 => self.append_transactional(at),
            520..560 => self.append_at(at),
            560..620 => self.journal_step(),
            620..650 => self.settle(),
            650..690 => self.advance(at),
            690..708 => self.truncate(at),
            708..710 => self.reset(at),
            710..718 => self.set_start(at),
            718..730 => self.flush(false),
            730..745 => self.flush(true),
            745..750 => self.retention(),
            750..756 => self.begin_epoch(at),
            756..758 => self.age_other_logs(at),
            758..800 => self.write_directly(),
            800..890 => self.read(at),
            890..930 => self.lookup(at),
            930..950 => self.check_producers(at),
            950..955 => self.flush_with_faults(),
            955..958 => self.delete(at),
            958..968 => {
                self.crash_now();
                self.reopen(true)
            }
            968..974 => self.crash_inside(at),
            974..977 => self.clean_stop(),
            _ => {
                self.clock.advance(Duration::from_millis(self.rng.below(400)));
                Ok(())
            }
        }
    }
}

pub(super) fn expect_equal(error: &str, expected: i64, found: i64) -> CheckResult {
    if expected == found { Ok(()) } else { Err(format!("{error}: {found}, not {expected}")) }
}

pub(super) fn to_text(error: impl std::fmt::Display) -> String {
    error.to_string()
}
