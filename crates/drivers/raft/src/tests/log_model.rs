//! Model test of the log store: random operations, power cuts, process crashes and reopening,
//! compared with a list of entries.
//!
//! After a crash the log on disk must equal one of its states since the last acknowledged one: no
//! acknowledged entry is lost, no truncated entry reappears after a newer one, and no state is a
//! mixture.

use std::path::Path;
use std::pin::pin;
use std::task::{Context, Poll, Waker};

use chronik_env::{CrashKind, Env, Rng, SimDisk};
use chronik_journal::JournalWriter;
use chronik_log::{JournalCompletions, Volume};
use chronik_metadata::MetadataBatch;
use chronik_types::Offset;
use openraft::storage::{IOFlushed, RaftLogStorage};
use openraft::type_config::TypeConfigExt;
use openraft::type_config::alias::OneshotReceiverOf;
use openraft::{EntryPayload, RaftLogReader};

use super::support::{env, storage_options, store};
use crate::log_store::LogStore;
use crate::proposal::{LeaderSyncedFuture, Proposal};
use crate::type_config::{CommittedLeaderId, Entry, LogId, TypeConfig, Vote};

/// One state of the log.
#[derive(Clone, Debug, Default, PartialEq)]
struct LogState {
    purged: Option<LogId>,
    /// The entries after the purged one.
    entries: Vec<Entry>,
    vote: Option<Vote>,
}

impl LogState {
    fn next_index(&self) -> u64 {
        self.purged.map_or(0, |purged| purged.index + 1) + self.entries.len() as u64
    }

    fn last(&self) -> Option<LogId> {
        self.entries.last().map(|entry| entry.log_id).or(self.purged)
    }
}

/// An append that is not known to be durable.
struct PendingAppend {
    state: usize,
    flushed: OneshotReceiverOf<TypeConfig, std::io::Result<()>>,
    synced: Vec<LeaderSyncedFuture>,
}

struct LogModel {
    rng: Rng,
    disk: SimDisk,
    env: Env,
    open: Option<OpenStore>,
    /// The states of the log; the first one is the last that is certainly durable.
    states: Vec<LogState>,
    pending: Vec<PendingAppend>,
    committed_end: Offset,
    term: u64,
}

struct OpenStore {
    store: LogStore,
    writer: JournalWriter,
    completions: JournalCompletions,
    storage: Volume,
}

impl OpenStore {
    fn new(env: &Env) -> Self {
        let (storage, completions, _, writer) =
            Volume::open_stepped(env.clone(), storage_options()).unwrap();
        let store = store(env, &storage);
        Self { store, writer, completions, storage }
    }

    fn step(&mut self) {
        self.writer.step();
        self.completions.drain();
    }
}

/// Limit of the journal steps of one operation, far more than any needs.
const STEPS_MAX: usize = 5_000;

/// Runs `work` on the store, and steps the journal while it is pending.
async fn drive<T>(open: &mut OpenStore, work: impl Future<Output = T>) -> T {
    let mut work = pin!(work);
    for _ in 0..STEPS_MAX {
        let mut context = Context::from_waker(Waker::noop());
        if let Poll::Ready(done) = work.as_mut().poll(&mut context) {
            return done;
        }
        open.step();
        // The broker's flush task does this when the journal is full.
        open.storage.flush_round();
    }
    panic!("the operation does not complete: {:?}", open.storage.stats());
}

/// Polls a future once.
fn poll_once<T>(future: impl Future<Output = T>) -> Option<T> {
    match pin!(future).poll(&mut Context::from_waker(Waker::noop())) {
        Poll::Ready(value) => Some(value),
        Poll::Pending => None,
    }
}

impl LogModel {
    fn new(seed: u64) -> Self {
        let disk = SimDisk::new(seed);
        let env = env(&disk, seed);
        // Written in advance, so that a vote waits for the journal alone.
        env.disk.create_dir_all(Path::new("/data/snapshots")).unwrap();
        env.disk.write_atomically(Path::new("/data/snapshots/quorum-member"), b"").unwrap();
        let rng = Rng::from_seed(seed).fork("model");
        let open = Some(OpenStore::new(&env));
        Self {
            rng,
            disk,
            env,
            open,
            states: vec![LogState::default()],
            pending: Vec::new(),
            committed_end: Offset::ZERO,
            term: 1,
        }
    }

    fn expected(&self) -> LogState {
        self.states.last().cloned().unwrap_or_default()
    }

    fn open(&mut self) -> &mut OpenStore {
        self.open.as_mut().unwrap()
    }

    async fn random_action(&mut self) {
        match self.rng.below(100) {
            0..45 => self.append().await,
            45..60 => self.step(),
            60..70 => self.truncate().await,
            70..77 => self.vote().await,
            77..85 => self.commit().await,
            85..89 => self.purge().await,
            89..92 => self.install().await,
            92..93 => self.flush(),
            93..96 => self.crash(CrashKind::PowerCut).await,
            96..98 => self.crash(CrashKind::Process).await,
            _ => self.check_now().await,
        }
        self.collect_flushed();
    }

    fn entry(&self, index: u64) -> (Entry, Option<LeaderSyncedFuture>) {
        let log_id = LogId { leader_id: CommittedLeaderId::from(self.term), index };
        if self.rng.below(8) == 0 {
            return (Entry { log_id, payload: EntryPayload::Blank }, None);
        }
        let batch = MetadataBatch {
            term: self.term,
            sequence: index,
            previous_sequence: 0,
            records: vec![],
            authors: vec![],
        };
        let (proposal, synced) = Proposal::new(batch);
        (Entry { log_id, payload: EntryPayload::Normal(proposal) }, Some(synced))
    }

    async fn append(&mut self) {
        // The broker's flush task does this; a series of crashes alone would fill the journal.
        self.open().storage.flush_round();
        let mut next = self.expected();
        let (mut entries, mut synced) = (Vec::new(), Vec::new());
        for _ in 0..=self.rng.below(4) {
            let (entry, waits) = self.entry(next.next_index());
            next.entries.push(entry.clone());
            entries.push(entry);
            synced.extend(waits);
        }
        let (sender, flushed) = TypeConfig::oneshot();
        self.states.push(next);
        self.pending.push(PendingAppend { state: self.states.len() - 1, flushed, synced });
        let mut store = self.open().store.clone();
        let append = store.append(entries, IOFlushed::signal(sender));
        drive(self.open.as_mut().unwrap(), append).await.unwrap();
    }

    fn step(&mut self) {
        self.open().step();
    }

    fn flush(&mut self) {
        let all = self.rng.below(2) == 0;
        let storage = &self.open().storage;
        if all {
            storage.flush_all().unwrap();
        } else {
            storage.flush_round();
        }
    }

    async fn truncate(&mut self) {
        let mut next = self.expected();
        let committed = u64::try_from(self.committed_end.0).unwrap();
        let first = next.purged.map_or(0, |purged| purged.index + 1).max(committed);
        if next.next_index() <= first {
            return;
        }
        let keep = first + self.rng.below(next.next_index() - first);
        next.entries.retain(|entry| entry.log_id.index < keep);
        let after = next.last();
        self.term += 1;
        self.states.push(next);
        let mut store = self.open().store.clone();
        let truncation = store.truncate_after(after);
        truncation.await.unwrap();
    }

    async fn vote(&mut self) {
        self.term += self.rng.below(2);
        let vote = match self.rng.below(2) {
            0 => Vote::new(self.term, 1),
            _ => Vote::new_committed(self.term, 1),
        };
        let mut next = self.expected();
        next.vote = Some(vote);
        self.states.push(next);
        let at = self.states.len() - 1;
        let mut store = self.open().store.clone();
        drive(self.open.as_mut().unwrap(), store.save_vote(&vote)).await.unwrap();
        // Everything before the vote is durable with it.
        self.mark_durable(at);
    }

    async fn commit(&mut self) {
        let state = self.expected();
        let Some(last) = state.last() else { return };
        let committed = u64::try_from(self.committed_end.0).unwrap();
        let end = committed + self.rng.below(last.index + 2 - committed.min(last.index + 1));
        if end == 0 || end <= committed {
            return;
        }
        self.committed_end = Offset(i64::try_from(end).unwrap());
        let id = LogId { leader_id: CommittedLeaderId::from(self.term), index: end - 1 };
        let mut store = self.open().store.clone();
        store.save_committed(Some(id)).await.unwrap();
    }

    async fn purge(&mut self) {
        let mut next = self.expected();
        let committed = u64::try_from(self.committed_end.0).unwrap();
        let purgeable = next.entries.iter().filter(|entry| entry.log_id.index < committed);
        let purgeable: Vec<LogId> =
            purgeable.map(|entry| entry.log_id).filter(|id| id.index > 0).collect();
        let Some(upto) = purgeable.get(self.rng.below(purgeable.len() as u64) as usize).copied()
        else {
            return;
        };
        next.purged = Some(upto);
        next.entries.retain(|entry| entry.log_id.index > upto.index);
        self.states.push(next);
        let mut store = self.open().store.clone();
        store.purge(upto).await.unwrap();
    }

    /// Installs a snapshot that replaces the log.
    async fn install(&mut self) {
        let mut next = self.expected();
        self.term += 1;
        let index = next.next_index() + self.rng.below(5);
        let upto = LogId { leader_id: CommittedLeaderId::from(self.term), index };
        if index == 0 {
            return;
        }
        // Frees journal space for the entry that represents the snapshot, so that no step is needed
        // meanwhile.
        for _ in 0..4 {
            self.open().step();
            self.open().storage.flush_all().unwrap();
        }
        self.open().step();
        self.collect_flushed();
        next.purged = Some(upto);
        next.entries.clear();
        self.committed_end = Offset(i64::try_from(index).unwrap() + 1);
        self.states.push(next);
        let mut store = self.open().store.clone();
        store.save_committed(Some(upto)).await.unwrap();
        store.purge(upto).await.unwrap();
    }

    /// Records that the state at this index, and so every earlier one, is durable.
    fn mark_durable(&mut self, at: usize) {
        self.states.drain(..at);
        self.pending.retain_mut(|pending| {
            let keep = pending.state > at;
            pending.state = pending.state.saturating_sub(at);
            keep
        });
    }

    fn collect_flushed(&mut self) {
        let mut last = None;
        let mut index = 0;
        self.pending.retain_mut(|pending| {
            let result = poll_once(&mut pending.flushed);
            let dropped = matches!(result, Some(Err(_)));
            if result.is_some() && !dropped {
                last = Some(index);
            }
            index += usize::from(!dropped);
            !dropped
        });
        let Some(last) = last else { return };
        let pending = self.pending.get_mut(last).unwrap();
        for synced in &mut pending.synced {
            assert!(
                poll_once(synced).is_some_and(|s| s.is_ok()),
                "proposers are notified before openraft"
            );
        }
        let at = pending.state;
        self.mark_durable(at);
    }

    async fn crash(&mut self, kind: CrashKind) {
        for _ in 0..self.rng.below(3) {
            self.open().step();
        }
        self.collect_flushed();
        self.disk.crash(kind);
        self.open = None;
        self.pending.clear();
        self.env = env(&self.disk, self.rng.u64());
        self.open = Some(OpenStore::new(&self.env));
        let found = self.read().await;
        let index = self.states.iter().rposition(|state| *state == found);
        let index = index.unwrap_or_else(|| {
            panic!("recovered {found:#?}, expected one of {:#?}", self.states);
        });
        let recovered = self.open().store.recovered_committed_end().await.unwrap();
        assert!(recovered <= self.committed_end, "the recovered committed end is too high");
        let start = found.purged.map_or(0, |purged| i64::try_from(purged.index).unwrap());
        assert!(recovered >= Offset(start), "purged entries were committed");
        // openraft also loses the commit index in a crash, but never truncates committed entries;
        // neither does this test.
        self.states.drain(..index);
        self.states.truncate(1);
        let end = Offset(i64::try_from(found.next_index()).unwrap());
        self.committed_end = self.committed_end.min(end);
        self.term += 1;
    }

    async fn check_now(&mut self) {
        assert_eq!(self.read().await, self.expected());
    }

    async fn read(&mut self) -> LogState {
        let mut store = self.open().store.clone();
        let state = store.get_log_state().await.unwrap();
        let mut reader = store.get_log_reader().await;
        let entries = reader.try_get_log_entries(..).await.unwrap();
        let found = LogState {
            purged: state.last_purged_log_id,
            entries,
            vote: reader.read_vote().await.unwrap(),
        };
        assert_eq!(state.last_log_id, found.last());
        found
    }
}

async fn run(seed: u64) {
    let mut model = LogModel::new(seed);
    for _ in 0..150 {
        model.random_action().await;
    }
    model.crash(CrashKind::PowerCut).await;
}

#[test]
fn a_crash_leaves_an_earlier_state_and_loses_nothing_acknowledged() {
    run_sixty_seeds();
}

pub(crate) fn run_sixty_seeds() {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap();
    let first: u64 = chronik_env::env_var("SEED").and_then(|s| s.parse().ok()).unwrap_or(0);
    for seed in first..first + 60 {
        println!("SEED={seed}");
        // The test polls manually and never yields to the runtime.
        runtime.block_on(tokio::task::unconstrained(run(seed)));
    }
}

#[tokio::test]
async fn an_append_larger_than_the_journal_accepts_is_split() {
    let mut model = LogModel::new(1);
    let appended = tokio::task::unconstrained(async {
        let entries: Vec<Entry> = (0..4_000).map(|index| model.entry(index).0).collect();
        let (sender, flushed) = TypeConfig::oneshot();
        let open = model.open.as_mut().unwrap();
        let mut store = open.store.clone();
        drive(open, store.append(entries, IOFlushed::signal(sender))).await.unwrap();
        drive(open, flushed).await.unwrap()
    });
    appended.await.unwrap();
    assert_eq!(model.read().await.entries.len(), 4_000);
}
