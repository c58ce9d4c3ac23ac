//! Fencing, truncation, snapshots and deletion.

use chronik_types::ErrorCode::{
    CoordinatorNotAvailable, FencedLeaderEpoch, FencedStateEpoch, GroupIdNotFound, InvalidRequest,
    UnknownTopicOrPartition,
};
use chronik_types::{LeaderEpoch, Offset};

use super::{Store, change, range};
use crate::share_state::StoredDelivery::{Acknowledged, Archiving, Available};
use crate::share_state::{InitialState, Operation, Replace, SharePartitionKey, StateChange};
use crate::{AppendFailure, Release};

const NEW: Option<InitialState> = Some(InitialState { group_epoch: 2, start: None });

#[test]
pub(crate) fn a_new_leader_fences_the_old_one() {
    let mut store = Store::start(500);
    let key = store.key("t", 0);
    assert_eq!(store.open(&key, &[(0, 0)]), Err(GroupIdNotFound));
    let epoch = store.reset(&key, None);
    assert_eq!(store.open(&key, &[(0, 0)]).unwrap().start, None);
    store.write(&key, 0, epoch, change(Some(5), &[])).unwrap();
    assert_eq!(store.open(&key, &[(0, 0), (1, 9)]).unwrap().start, Some(Offset(5)));
    store.restart();
    assert_eq!(store.write(&key, 0, epoch, change(Some(7), &[])), Err(FencedLeaderEpoch));
    assert_eq!(store.open(&key, &[(0, 0)]), Err(FencedLeaderEpoch));
}

#[test]
fn rewritten_offsets_lose_their_state() {
    let mut store = Store::start(500);
    let key = store.key("t", 0);
    let epoch = store.reset(&key, Some(10));
    // The first leader keeps the offset of an operator, wherever its epoch starts.
    assert_eq!(store.open(&key, &[(1, 0)]).unwrap().start, Some(Offset(10)));
    // The leader continues in epoch 2, from offset 15 on.
    store.write(&key, 2, epoch, change(None, &[range(12, 29, Acknowledged, 1)])).unwrap();
    let state = store.open(&key, &[(1, 0), (2, 15), (4, 20), (5, 40)]).unwrap();
    assert_eq!(state.ranges, [range(12, 19, Acknowledged, 1)]);
    let state = store.open(&key, &[(1, 0), (6, 3)]).unwrap();
    assert_eq!((state.start, state.ranges), (Some(Offset(3)), vec![]));
    store.assert_loads_from(0);
}

#[test]
fn a_late_write_reverts_nothing() {
    let mut store = Store::start(500);
    let key = store.key("t", 0);
    let epoch = store.reset(&key, Some(0));
    let ranges =
        [range(5, 6, Acknowledged, 2), range(7, 7, Archiving, 2), range(8, 8, Available, 2)];
    store.write(&key, 0, epoch, change(Some(3), &ranges)).unwrap();
    store.write(&key, 0, epoch, change(Some(1), &[range(1, 8, Available, 1)])).unwrap();
    let state = store.open(&key, &[(0, 0)]).unwrap();
    assert_eq!(state.ranges, [&[range(3, 4, Available, 1)], &ranges[..]].concat());
    assert_eq!((state.start, state.completed()), (Some(Offset(3)), 2));
}

#[test]
fn a_reset_and_a_new_group_fence_the_leader() {
    let mut store = Store::start(500);
    let key = store.key("t", 0);
    let first = store.reset(&key, None);
    let check = |store: &mut Store, epoch| store.write(&key, 0, epoch, StateChange::default());
    assert_eq!(check(&mut store, first), Ok(()));
    assert_eq!((store.log.len(), store.release), (1, Release::Immediately));
    // In the same group epoch and millisecond.
    let second = store.reset(&key, Some(4));
    assert_eq!(check(&mut store, first), Err(FencedStateEpoch));
    store.replace(&key, Some(second), None).unwrap();
    assert_eq!(check(&mut store, second), Err(FencedStateEpoch));
    store.advance(2);
    store.reset(&key, None);
    assert_eq!(check(&mut store, second), Err(FencedStateEpoch));
    // Late copies of the initialization and the deletion.
    assert_eq!(store.replace(&key, None, NEW), Err(FencedStateEpoch));
    assert_eq!(store.release, Release::WhenReplicated);
    assert_eq!(store.replace(&key, Some(second), None), Err(FencedStateEpoch));
}

#[test]
fn only_the_current_group_coordinator_replaces_state() {
    let mut store = Store::start(500);
    let key = store.key("t", 0);
    for (epoch, code) in [(-1, FencedLeaderEpoch), (1, CoordinatorNotAvailable)] {
        let replace = Replace { coordinator_epoch: LeaderEpoch(epoch), expected: None, new: NEW };
        assert_eq!(store.execute(&key, Operation::Replace(replace)), Err(code));
    }
}

#[test]
fn invalid_operations_write_nothing() {
    let mut store = Store::start(500);
    let key = store.key("t", 0);
    assert_eq!(store.replace(&store.key("t", 3), None, NEW), Err(UnknownTopicOrPartition));
    let negative = InitialState { group_epoch: 2, start: Some(Offset(-2)) };
    assert_eq!(store.replace(&key, None, Some(negative)), Err(InvalidRequest));
    let epoch = store.reset(&key, None);
    for (first, last) in [(2, 1), (-1, 1), (0, i64::MAX)] {
        let invalid = change(None, &[range(first, last, Available, 1)]);
        assert_eq!(store.write(&key, 0, epoch, invalid), Err(InvalidRequest));
    }
    assert_eq!(store.log.len(), 1);
}

#[test]
fn an_idle_share_partition_does_not_keep_the_log() {
    let mut store = Store::start(10);
    let idle = store.key("t", 0);
    let busy = store.key("t", 1);
    store.reset(&idle, Some(7));
    let epoch = store.reset(&busy, None);
    for start in 0..100 {
        store.write(&busy, 0, epoch, change(Some(start), &[])).unwrap();
    }
    assert_eq!(store.shard.partitions[&busy].snapshot_epoch, 9);
    assert_eq!(store.required_offset(), 0);
    store.advance(120_000);
    assert_eq!((store.required_offset(), store.log.len()), (102, 104));
    store.assert_loads_from(102);
    store.advance(3_600_000);
    assert_eq!(store.log.len(), 104, "an idle shard writes nothing");
}

#[test]
fn the_state_of_a_deleted_topic_is_removed_in_bounded_batches() {
    let mut store = Store::start(500);
    let kept = store.key("u", 0);
    store.reset(&kept, None);
    for number in 0..50 {
        let group = format!("{number:030000}").into();
        store.reset(&SharePartitionKey { group, ..store.key("t", 0) }, None);
    }
    store.delete_topic("t");
    store.next_failure = Some(AppendFailure::Unavailable);
    store.advance(0);
    assert_eq!(store.shard.partitions.len(), 51);
    let batches = store.batch_ends.len();
    store.advance(1000);
    assert_eq!(store.batch_ends.len(), batches + 2);
    assert_eq!(Vec::from_iter(store.shard.partitions.keys()), [&kept]);
    // A new coordinator continues.
    store.delete_topic("u");
    store.restart();
    store.advance(0);
    assert_eq!(store.required_offset(), store.log.len());
}
