//! Tests of offset commits in transactions.

use std::collections::BTreeMap;

use chronik_protocol::messages::*;
use chronik_types::{ErrorCode, Offset, ProducerId};
use proptest::prelude::*;

use super::harness::{Harness, Logged, commit_request, config, last_response, offsets, replay_at};
use crate::AppendFailure;
use crate::Shard as _;
use crate::group::{GroupShard, TransactionalOffsetCommit};
use crate::transaction::ProducerIdentity;

/// Commits an offset of a simple consumer, in the transaction of a producer if there is one. Returns the error
/// code.
fn commit(harness: &mut Harness, producer: Option<i64>, offset: i64) -> i16 {
    let partition = OffsetCommitRequestPartition { committed_offset: offset, ..Default::default() };
    let request = commit_request("g", "t", vec![partition]);
    let events = match producer {
        None => harness.send("x", 9, &request),
        Some(id) => {
            let producer = ProducerIdentity::first(ProducerId(id));
            harness.send("x", 5, &TransactionalOffsetCommit { request: &request, producer })
        }
    };
    last_response::<OffsetCommitResponse<'_>>(&events).topics[0].partitions[0].error_code
}

fn delete(harness: &mut Harness) {
    let partitions = vec![OffsetDeleteRequestPartition { partition_index: 0 }];
    let topics = vec![OffsetDeleteRequestTopic { name: "t".into(), partitions }];
    harness.send("admin", 0, &OffsetDeleteRequest { group_id: "g".into(), topics });
}

#[test]
fn a_failed_append_restores_the_commits_of_open_transactions() {
    let mut harness = Harness::new();
    commit(&mut harness, None, 1);
    commit(&mut harness, Some(7), 2);
    for fails in [
        (|harness| _ = commit(harness, Some(7), 3)) as fn(&mut Harness),
        |harness| _ = commit(harness, Some(8), 3),
        |harness| _ = commit(harness, None, 3),
        delete,
    ] {
        harness.next_failure = Some(AppendFailure::Unavailable);
        fails(&mut harness);
        assert!(harness.next_failure.is_none());
        harness.check_log();
    }
    let code = ErrorCode::InvalidProducerEpoch;
    harness.next_failure = Some(AppendFailure::Rejected(code));
    assert_eq!(commit(&mut harness, Some(7), 3), code.code());
}

#[test]
pub(crate) fn the_last_commit_is_valid_in_any_order_of_markers() {
    let committed = |first, second| {
        let mut harness = Harness::new();
        commit(&mut harness, Some(7), 1);
        commit(&mut harness, Some(8), 2);
        harness.end_transaction(ProducerId(first), true);
        harness.end_transaction(ProducerId(second), true);
        let groups = offsets(&harness.shard).into_iter();
        groups.map(|(_, offsets)| offsets.clone()).collect::<Vec<_>>()
    };
    assert_eq!(committed(7, 8), committed(8, 7));
}

/// Commits offsets of these partitions in a transaction of the first protocol.
fn commit_on(harness: &mut Harness, connection: u64, partitions: &[i32]) -> Option<ErrorCode> {
    let partitions = partitions.iter().map(|index| OffsetCommitRequestPartition {
        partition_index: *index,
        ..Default::default()
    });
    let request = commit_request("g", "t", partitions.collect());
    let producer = ProducerIdentity::first(ProducerId(7));
    let commit = TransactionalOffsetCommit { request: &request, producer };

    let events = harness.send_on("x", connection, &commit);
    let response = last_response::<OffsetCommitResponse<'_>>(&events);
    ErrorCode::from_code(response.topics[0].partitions[0].error_code)
}

#[test]
fn a_transaction_fails_if_it_can_have_offsets_of_the_aborted_one() {
    for is_loaded_again in [false, true] {
        let mut harness = Harness::new();
        harness.end_transaction(ProducerId(7), false);
        // This request was sent before the abort.
        assert_eq!(commit_on(&mut harness, 1, &[0, 1]), Some(ErrorCode::None));
        if is_loaded_again {
            harness.restart();
        }

        assert_eq!(commit_on(&mut harness, 2, &[1]), Some(ErrorCode::IllegalGeneration));
        assert_eq!(commit_on(&mut harness, 2, &[1]), Some(ErrorCode::IllegalGeneration));

        harness.end_transaction(ProducerId(7), false);
        assert_eq!(commit_on(&mut harness, 2, &[1]), Some(ErrorCode::None));
    }
}

#[test]
fn offsets_that_cannot_be_late_or_are_replaced_do_not_fail_a_transaction() {
    let mut harness = Harness::new();
    let accepts = |harness: &mut Harness, connection, partitions: &[i32]| {
        assert_eq!(commit_on(harness, connection, partitions), Some(ErrorCode::None));
    };

    harness.end_transaction(ProducerId(7), false);
    accepts(&mut harness, 1, &[0]);
    accepts(&mut harness, 1, &[1]);
    accepts(&mut harness, 2, &[0, 1]);
    accepts(&mut harness, 2, &[2]);

    // A client commits only after the responses to all its requests.
    harness.end_transaction(ProducerId(7), true);
    accepts(&mut harness, 2, &[0]);
    accepts(&mut harness, 3, &[1]);
    harness.restart();
    accepts(&mut harness, 4, &[2]);
}

#[derive(Clone, Debug)]
enum Step {
    Commit { producer: Option<i64>, offset: i64 },
    Delete,
    End { producer: i64, is_committed: bool },
}

fn step() -> impl Strategy<Value = Step> {
    prop_oneof![
        6 => (prop::option::weighted(0.8, 1..4i64), 0..1000i64)
            .prop_map(|(producer, offset)| Step::Commit { producer, offset }),
        1 => Just(Step::Delete),
        4 => (1..4i64, any::<bool>())
            .prop_map(|(producer, is_committed)| Step::End { producer, is_committed }),
    ]
}

/// The log after compaction: without the records of aborted transactions, and with the last record of each key.
/// All transactions must have ended.
fn compacted(log: &[Logged], keeps_tombstones: bool) -> Vec<(Offset, &Logged)> {
    let mut results = BTreeMap::new();
    let mut kept = BTreeMap::new();
    let log: Vec<_> = (0..).map(Offset).zip(log).collect();
    for (offset, entry) in log.iter().rev() {
        match entry {
            Logged::Marker(producer, is_committed) => {
                results.insert(*producer, *is_committed);
                kept.insert(*offset, *entry);
            }
            Logged::Record(producer, record) => {
                let is_committed = producer.is_none_or(|producer| results[&producer]);
                let is_last = !kept.values().any(
                    |later| matches!(later, Logged::Record(_, later) if later.key == record.key),
                );
                if is_committed && is_last {
                    kept.insert(*offset, *entry);
                }
            }
        }
    }
    let is_tombstone =
        |entry: &Logged| matches!(entry, Logged::Record(_, record) if record.value.is_none());
    kept.into_iter().filter(|(_, entry)| keeps_tombstones || !is_tombstone(entry)).collect()
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(300))]

    #[test]
    fn compaction_does_not_change_committed_offsets(
        steps in prop::collection::vec(step(), 1..40),
        keeps_tombstones: bool,
    ) {
        let mut harness = Harness::new();
        for step in steps {
            match step {
                Step::Commit { producer, offset } => _ = commit(&mut harness, producer, offset),
                Step::Delete => delete(&mut harness),
                Step::End { producer, is_committed } => {
                    harness.end_transaction(ProducerId(producer), is_committed);
                }
            }
            harness.check_log();
        }
        (1..4).for_each(|producer| harness.end_transaction(ProducerId(producer), true));
        let mut loaded = GroupShard::new(config());
        replay_at(&mut loaded, compacted(&harness.log, keeps_tombstones));
        prop_assert_eq!(offsets(&loaded), offsets(&harness.shard));
    }
}
