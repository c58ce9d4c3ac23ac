//! Comparison of replicas: opens the logs on all disks with the recovery code of the next start.
//!
//! Replicas have the same batches. Those of a compacted topic have the same last value of each key, because each replica
//! is compacted by itself.

use std::collections::BTreeMap;
use std::path::Path;
use std::rc::Rc;
use std::sync::Arc;

use chronik_env::Disk as _;
use chronik_env::{Clock, CrashKind, Env, ManualClock, Rng};
use chronik_journal::WriteClass;
use chronik_log::VOLUME_JOURNAL;
use chronik_log::{Log, LogConfig, LogListener, LogRead, ReadLimit, Volume};
use chronik_protocol::batch::{BatchHeader, ControlRecordType, batches, records};
use chronik_types::internal_topics::SCHEMAS;
use chronik_types::{Offset, Timestamp, TopicPartition};

use super::history::{History, NodeId};
use super::node::{FIRST_DIR, Machine, host_name};
use super::plan::Plan;
use super::trace;

const READ_BYTES: usize = 1 << 20;

/// Listener without an effect.
struct IgnoreEvents;

impl LogListener for IgnoreEvents {
    fn on_durable(&self, _durable_end: Offset) {}
}

/// Compares the replicas of each partition below its end offset.
pub fn compare(machines: &[Rc<Machine>], history: &History, plan: &Plan) {
    let replication = plan.replication();
    let mut counts: BTreeMap<TopicPartition, usize> = BTreeMap::new();
    let mut first: BTreeMap<TopicPartition, (NodeId, BTreeMap<i64, u64>)> = BTreeMap::new();
    let ends = history.ends.borrow();
    for machine in machines {
        let logs = match read(machine, history) {
            Ok(logs) => logs,
            Err(why) => {
                trace::violation(format_args!("{}: {why}", host_name(machine.id)));
                continue;
            }
        };
        for (tp, found) in logs {
            let Some(end) = ends.get(&tp) else { continue };
            *counts.entry(tp).or_default() += 1;
            trace::count("replicas");
            let is_equal = |expected: &BTreeMap<i64, u64>| {
                // Each replica removes its uploaded records by itself.
                match plan.tier.is_some() && !history.is_compacted(tp) {
                    true => expected.iter().rev().zip(found.iter().rev()).all(|(a, b)| a == b),
                    false => *expected == found,
                }
            };
            match first.get(&tp) {
                None => {
                    first.insert(tp, (machine.id, found));
                }
                Some((other, expected)) if !is_equal(expected) => {
                    let differ = |(offset, hash): &(&i64, &u64)| found.get(offset) != Some(hash);
                    let at = expected.iter().find(differ).map(|(offset, _)| *offset);
                    let range = |log: &BTreeMap<i64, u64>| {
                        let offset = |entry: Option<(&i64, &u64)>| entry.map(|(offset, _)| *offset);
                        (offset(log.first_key_value()), offset(log.last_key_value()), log.len())
                    };
                    trace::violation(format_args!(
                        "node {} and node {other} have different records of {tp} below {end}, starting at \
                         {at:?} (first offset, last offset, count: {:?} and {:?})",
                        machine.id,
                        range(&found),
                        range(expected),
                    ));
                }
                Some(_) => {}
            }
        }
    }
    for (tp, _) in ends.iter().filter(|(_, end)| **end > 0) {
        let count = counts.get(tp).copied().unwrap_or(0);
        if count < replication {
            trace::violation(format_args!("{count} of {replication} nodes have a log of {tp}"));
        }
    }
}

/// The content of the logs of a machine below their end offsets: hashes by partition and offset.
fn read(
    machine: &Machine,
    history: &History,
) -> Result<BTreeMap<TopicPartition, BTreeMap<i64, u64>>, String> {
    let disk = machine.disk.borrow().clone();
    disk.crash(CrashKind::Process);
    let mut dirs = machine.config().log_dirs;
    dirs.sort_by_key(|dir| dir != Path::new(FIRST_DIR));
    let (separate, shared): (Vec<_>, Vec<_>) =
        dirs.into_iter().partition(|dir| disk.exists(&dir.join(VOLUME_JOURNAL)));
    let clock: Arc<dyn Clock> = Arc::new(ManualClock::new(Timestamp(0)));
    let env = Env { disk: Arc::new(disk), clock, rng: Rng::from_seed(machine.id) };
    let (mut logs, mut written) = (BTreeMap::new(), Vec::new());
    for dirs in [shared].into_iter().chain(separate.into_iter().map(|dir| vec![dir])) {
        let journal = machine.journal_options(&dirs[0])?;
        let opened = Volume::open_stepped(env.clone(), chronik_log::Options::new(dirs, journal));
        let (volume, ..) = opened.map_err(|error| error.to_string())?;
        written.extend(volume.written_logs().into_iter().map(|tp| (tp, volume.clone())));
    }
    for (tp, storage) in written {
        let Some(name) = history.final_names.borrow().get(&tp.topic_id.0).cloned() else {
            continue;
        };
        let config = Arc::new(LogConfig::default());
        let log = storage.open_log(tp, &name, config, WriteClass::Client, Arc::new(IgnoreEvents));
        let log = log.map_err(|error| format!("{tp}: {error}"))?;
        let end = history.ends.borrow().get(&tp).copied().unwrap_or_default();
        let start = history.starts.borrow().get(&tp).copied().unwrap_or_default();
        let mut content = match history.is_compacted(tp) {
            true => Content::Records(CommittedRecords::default()),
            false => Content::Batches(BTreeMap::new()),
        };
        read_log(&log, |header, batch| {
            if header.base_offset.0 < end && header.next_offset().0 > start {
                content.add(header, batch);
            }
        })
        .map_err(|why| format!("{tp}: {why}"))?;
        if let Content::Records(records) = &content
            && name == SCHEMAS
        {
            history.schemas.borrow_mut().logs.push((machine.id, records.sorted()));
        }
        if logs.insert(tp, content.hashes()).is_some() {
            return Err(format!("two volumes have a log of {tp}"));
        }
    }
    Ok(logs)
}

/// What two replicas of a log have in common.
enum Content {
    /// The hash of each batch, by base offset.
    Batches(BTreeMap<i64, u64>),
    Records(CommittedRecords),
}

impl Content {
    fn add(&mut self, header: &BatchHeader, batch: &[u8]) {
        match self {
            Self::Batches(hashes) => {
                hashes.insert(header.base_offset.0, hash(batch));
            }
            Self::Records(records) => records.add(header, batch),
        }
    }

    fn hashes(self) -> BTreeMap<i64, u64> {
        match self {
            Self::Batches(hashes) => hashes,
            Self::Records(records) => {
                let hashed = |record: LogRecord| Some((record.offset, hash(&record.value?)));
                compact(records.sorted()).into_iter().filter_map(hashed).collect()
            }
        }
    }
}

/// A record of a compacted topic.
#[derive(Clone)]
pub struct LogRecord {
    offset: i64,
    pub timestamp: i64,
    pub key: Vec<u8>,
    /// `None` for a tombstone.
    pub value: Option<Vec<u8>>,
}

/// What remains of a log after a complete compaction: the last record of each key, unless it is a tombstone.
pub fn compact(mut log: Vec<LogRecord>) -> Vec<LogRecord> {
    let last: BTreeMap<_, _> =
        log.iter().map(|record| (record.key.clone(), record.offset)).collect();
    log.retain(|record| record.value.is_some() && last[&record.key] == record.offset);
    log
}

/// The records of a log without those of open and aborted transactions.
#[derive(Default)]
struct CommittedRecords {
    committed: Vec<LogRecord>,
    /// Records of open transactions, by producer ID.
    open: BTreeMap<i64, Vec<LogRecord>>,
}

impl CommittedRecords {
    fn add(&mut self, header: &BatchHeader, batch: &[u8]) {
        if header.is_placeholder() || header.record_count <= header.last_offset_delta {
            trace::count("compacted");
        }
        let producer = header.producer_id.0;
        for record in &records(batch, READ_BYTES).expect("records in logs are valid") {
            let record = record.expect("records in logs are valid");
            let key = record.key.unwrap_or_default();
            if header.attributes.is_control() {
                let transaction = self.open.remove(&producer).unwrap_or_default();
                if ControlRecordType::from_key(key) == Some(ControlRecordType::Commit) {
                    self.committed.extend(transaction);
                }
                continue;
            }
            let record = LogRecord {
                offset: record.offset.0,
                timestamp: record.timestamp.0,
                key: key.to_vec(),
                value: record.value.map(<[u8]>::to_vec),
            };
            if header.attributes.is_transactional() {
                self.open.entry(producer).or_default().push(record);
            } else {
                self.committed.push(record);
            }
        }
    }

    /// The records in the order of their offsets.
    fn sorted(&self) -> Vec<LogRecord> {
        let mut records = self.committed.clone();
        records.sort_by_key(|record| record.offset);
        records
    }
}

fn hash(bytes: &[u8]) -> u64 {
    bytes.iter().fold(0xcbf2_9ce4_8422_2325_u64, |hash, byte| {
        (hash ^ u64::from(*byte)).wrapping_mul(0x0100_0000_01b3)
    })
}

fn read_log(log: &Arc<Log>, mut add: impl FnMut(&BatchHeader, &[u8])) -> Result<(), String> {
    let mut at = log.start();
    while at < log.end() {
        let limit = ReadLimit { max_bytes: READ_BYTES, end: log.end(), at_least_one: true };
        let fetched = match log.read(at, limit).map_err(|error| error.to_string())? {
            LogRead::Memory(fetched) => fetched,
            LogRead::Segment(job) => job.run().map_err(|error| error.to_string())?,
        };
        if fetched.next_offset <= at {
            return Err(format!("no progress when reading at {at}"));
        }
        for chunk in &fetched.chunks {
            for batch in batches(chunk) {
                let (header, bytes) = batch.map_err(|error| error.to_string())?;
                add(&header, bytes);
            }
        }
        at = fetched.next_offset;
    }
    Ok(())
}
