//! Log store and state machine on a simulated disk.

use std::path::{Path, PathBuf};
use std::sync::Arc;

use chronik_env::{Env, ManualClock, Rng, SimDisk};
use chronik_journal::WriteClass;
use chronik_log::{JournalCompletions, LogListener, Volume};
use chronik_types::internal_topics::METADATA_TOPIC;
use chronik_types::{BrokerId, DirectoryId, Timestamp, TopicPartition, Uuid};
use tokio::task::JoinHandle;

use crate::durability_waiters::DurabilityWaiters;
use crate::log_store::LogStore;
use crate::node::log_config;
use crate::snapshot_file::SnapshotFiles;
use crate::state_machine::MetadataStateMachine;
use crate::voted_marker::VotedMarker;

pub(crate) fn env(disk: &SimDisk, seed: u64) -> Env {
    Env {
        disk: Arc::new(disk.clone()),
        clock: Arc::new(ManualClock::new(Timestamp(1_000_000))),
        rng: Rng::from_seed(seed),
    }
}

pub(crate) fn storage_options() -> chronik_log::Options {
    let directory = DirectoryId(Uuid([7; 16]));
    let mut journal = chronik_journal::JournalOptions::new(
        PathBuf::from("/data/journal"),
        Uuid([1; 16]),
        BrokerId(1),
        directory,
    );
    journal.first_file_bytes = 64 << 10;
    journal.file_bytes = 256 << 10;
    journal.group_bytes_max = 128 << 10;
    journal.max_bytes = 16 << 20;
    journal.reserve_bytes = 512 << 10;
    chronik_log::Options::new(vec![PathBuf::from("/data")], journal)
}

/// Creates the log store on an open storage, as a node does.
pub(crate) fn store(env: &Env, storage: &Volume) -> LogStore {
    let durability_waiters = Arc::new(DurabilityWaiters::default());
    let log = storage
        .open_log(
            TopicPartition::METADATA,
            METADATA_TOPIC,
            Arc::new(log_config()),
            WriteClass::Metadata,
            Arc::clone(&durability_waiters) as Arc<dyn LogListener>,
        )
        .unwrap();
    let marker = VotedMarker::read(env, Path::new("/data/snapshots"));
    LogStore::new(env.clone(), storage.clone(), log, durability_waiters, marker).unwrap()
}

/// Creates the state machine from the snapshots on the disk.
pub(crate) fn state(env: &Env) -> MetadataStateMachine {
    let files = SnapshotFiles::new(PathBuf::from("/data/snapshots"));
    let snapshot = files.load_newest(env).unwrap();
    MetadataStateMachine::new(env.clone(), files, snapshot).0
}

/// Shuts the storage down when it is dropped.
pub(crate) struct RunningStorage {
    pub storage: Volume,
    task: JoinHandle<()>,
}

impl RunningStorage {
    pub fn new(storage: Volume, completions: JournalCompletions) -> Self {
        Self { storage, task: tokio::spawn(completions.run()) }
    }
}

impl Drop for RunningStorage {
    fn drop(&mut self) {
        self.storage.shutdown();
        self.task.abort();
    }
}
