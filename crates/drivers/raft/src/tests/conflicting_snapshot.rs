//! Recovery after a crash between the installation of a snapshot and the truncation of conflicting
//! entries.

use chronik_env::SimDisk;
use chronik_log::Volume;
use openraft::EntryPayload;
use openraft::storage::{IOFlushed, RaftLogStorage};

use super::support::{RunningStorage, env, storage_options, store};
use crate::type_config::{CommittedLeaderId, Entry, LogId};

fn id(term: u64, index: u64) -> LogId {
    LogId { leader_id: CommittedLeaderId::from(term), index }
}

#[tokio::test]
async fn only_entries_that_conflict_with_the_snapshot_are_removed() {
    let env = env(&SimDisk::new(1), 1);
    let (storage, completions, _) = Volume::open(env.clone(), storage_options()).unwrap();
    let running = RunningStorage::new(storage, completions);
    let mut store = store(&env, &running.storage);
    let blank = |index| Entry { log_id: id(1, index), payload: EntryPayload::Blank };
    store.append((0..10).map(blank), IOFlushed::noop()).await.unwrap();
    store.reconcile_with_snapshot(id(1, 8)).await.unwrap();
    assert_eq!(store.get_log_state().await.unwrap().last_log_id, Some(id(1, 9)));
    store.reconcile_with_snapshot(id(2, 8)).await.unwrap();
    let state = store.get_log_state().await.unwrap();
    assert_eq!(state.last_purged_log_id, Some(id(2, 8)));
    assert_eq!(state.last_log_id, Some(id(2, 8)));
}
