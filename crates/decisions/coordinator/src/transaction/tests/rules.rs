//! Tests of individual rules that are hard to express as a scenario.

use std::sync::Arc;

use chronik_protocol::batch::TransactionResult::{self, Abort, Commit};
use chronik_protocol::messages::ListTransactionsRequest;
use chronik_types::{ErrorCode, Offset, ProducerEpoch, ProducerId, Timestamp, TransactionProtocol};

use super::harness::{Event, Harness, replayed};
use crate::transaction::partition_set::PartitionSet;
use crate::transaction::state::{State, StoredTransaction};
use crate::transaction::{
    AddPartitions, EndTransaction, InitProducerId, ProducerIdentity, Rejection, record,
    unknown_states,
};
use crate::{Phase, ReplayError, Response, Shard as _};

type Ended = Result<ProducerIdentity, Rejection>;

const ID: &str = "x";

fn producer(id: i64, epoch: i16) -> ProducerIdentity {
    ProducerIdentity { id: ProducerId(id), epoch: ProducerEpoch(epoch) }
}

/// A harness whose log contains the transactional ID in state Empty, with this producer and its previous
/// identity.
fn harness(current: ProducerIdentity, previous: ProducerIdentity) -> Harness {
    let stored = StoredTransaction {
        state: State::Empty,
        producer: current,
        previous: Some(previous),
        next_id: None,
        protocol: TransactionProtocol::V1,
        timeout_ms: 60_000,
        partitions: PartitionSet::default(),
        started_at: None,
        updated_at: Timestamp(0),
    };
    let mut harness = Harness::new();
    harness.log.push(record::encode(ID, Some(&stored)).into());
    assert!(harness.restart().is_empty());
    harness
}

/// The response of type `R` in the events, if any.
fn response<R: Response + Clone>(events: &[Event]) -> Option<R> {
    events.iter().find_map(|event| match event {
        Event::Response(_, response) => response.get().cloned(),
        _ => None,
    })
}

fn init(harness: &mut Harness, expected: Option<ProducerIdentity>) -> Option<Ended> {
    let transactional_id = ID.into();
    let request = InitProducerId {
        displaced: Default::default(),
        transactional_id,
        timeout_ms: 60_000,
        expected,
        new_id: ProducerId(9),
    };
    response(&harness.send_on("init", 1, &request))
}

fn add(harness: &mut Harness, producer: ProducerIdentity, protocol: TransactionProtocol) {
    let request = AddPartitions {
        transactional_id: ID.into(),
        producer,
        protocol,
        verify_only: false,
        partitions: vec![(Arc::from("t"), 0)],
    };
    let added = response(&harness.send_on("add", 1, &request));
    assert_eq!(added, Some(Ok::<_, Rejection>(vec![Ok::<(), ErrorCode>(())])));
}

fn end(
    harness: &mut Harness,
    producer: ProducerIdentity,
    protocol: TransactionProtocol,
    result: TransactionResult,
) -> Option<Ended> {
    let new_id = producer.is_exhausted().then_some(ProducerId(9));
    let transactional_id = ID.into();
    let request = EndTransaction { transactional_id, producer, result, protocol, new_id };
    response(&harness.send_on("end", 1, &request))
}

#[test]
fn an_id_outside_the_cluster_range_is_replaced_once_and_its_producer_is_fenced() {
    let start = ProducerId::CLUSTER_RANGES_START.0;
    let init = |harness: &mut Harness, expected, new_id| -> Option<Ended> {
        let (transactional_id, new_id) = (ID.into(), ProducerId(new_id));
        let request = InitProducerId {
            displaced: Default::default(),
            transactional_id,
            timeout_ms: 60_000,
            expected,
            new_id,
        };
        response(&harness.send_on("init", 1, &request))
    };
    let (old, new) = (producer(8, 5), producer(start, 0));
    let rejected = |code: ErrorCode| Some(Err(Rejection::Code(code)));

    let mut restarted = harness(old, producer(8, 4));
    assert_eq!(init(&mut restarted, None, start), Some(Ok(new)));
    let ended = end(&mut restarted, old, TransactionProtocol::V2, Abort);
    assert_eq!(ended, rejected(ErrorCode::InvalidProducerIdMapping));
    assert_eq!(init(&mut restarted, Some(old), start + 1), rejected(ErrorCode::ProducerFenced));
    assert_eq!(init(&mut restarted, None, start + 2), Some(Ok(producer(start, 1))));
    // A coordinator whose image is behind still has IDs of an earlier block.
    assert_eq!(init(&mut restarted, None, 9), Some(Ok(producer(start, 2))));

    // A running producer continues after an error, and repeats the request.
    let mut running = harness(old, producer(8, 4));
    assert_eq!(init(&mut running, Some(old), start), Some(Ok(new)));
    assert_eq!(init(&mut running, Some(old), start + 1), Some(Ok(new)));
}

#[test]
fn transaction_without_partitions_is_completed() {
    let mut harness = Harness::new();
    let stored = StoredTransaction {
        state: State::Ongoing,
        producer: producer(8, 5),
        previous: None,
        next_id: None,
        protocol: TransactionProtocol::V2,
        timeout_ms: 60_000,
        partitions: PartitionSet::default(),
        started_at: Some(Timestamp(0)),
        updated_at: Timestamp(0),
    };
    harness.log.push(record::encode(ID, Some(&stored)).into());
    assert!(harness.restart().is_empty());
    let ended = end(&mut harness, producer(8, 5), TransactionProtocol::V2, Commit);
    assert_eq!(ended, Some(Ok(producer(8, 6))));
    harness.advance(1_000);
    assert_eq!(harness.state(ID), Some(State::Complete(Commit)));
}

#[test]
pub(crate) fn end_txn_depends_on_state_protocol_and_epoch() {
    use ErrorCode::{InvalidTxnState, ProducerFenced};
    let (previous, current, next) = (producer(8, 4), producer(8, 5), producer(8, 6));
    let rejected = |code: ErrorCode| Some(Err(Rejection::Code(code)));
    let waits = None;
    // For each state: the responses to commit and abort with V1 and the current epoch, with V2 and the current
    // epoch, and with V2 and the previous epoch.
    let table = [
        (
            State::Empty,
            [
                [rejected(InvalidTxnState), rejected(InvalidTxnState)],
                [rejected(InvalidTxnState), Some(Ok(next))],
                [rejected(ProducerFenced), rejected(ProducerFenced)],
            ],
        ),
        (
            State::Ongoing,
            [
                [Some(Ok(current)), Some(Ok(current))],
                [Some(Ok(next)), Some(Ok(next))],
                [rejected(ProducerFenced), rejected(ProducerFenced)],
            ],
        ),
        (State::Prepare(Commit), [[waits, waits]; 3]),
        (
            State::Complete(Commit),
            [
                [Some(Ok(current)), rejected(InvalidTxnState)],
                [rejected(InvalidTxnState), Some(Ok(next))],
                [Some(Ok(current)), rejected(InvalidTxnState)],
            ],
        ),
        (
            State::Complete(Abort),
            [
                [rejected(InvalidTxnState), Some(Ok(current))],
                [rejected(InvalidTxnState), Some(Ok(next))],
                [rejected(ProducerFenced), Some(Ok(current))],
            ],
        ),
    ];
    let requests = [
        (TransactionProtocol::V1, current),
        (TransactionProtocol::V2, current),
        (TransactionProtocol::V2, previous),
    ];
    for (state, responses) in table {
        for ((protocol, producer), responses) in requests.into_iter().zip(responses) {
            for (result, expected) in [Commit, Abort].into_iter().zip(responses) {
                let mut harness = in_state(state, previous, current);
                assert_eq!(harness.state(ID), Some(state));
                let ended = end(&mut harness, producer, protocol, result);
                assert_eq!(ended, expected, "{state:?} {protocol:?} {producer} {result:?}");
            }
        }
    }
}

/// A transactional ID in this state, with this producer after Prepare and its previous identity.
fn in_state(state: State, previous: ProducerIdentity, current: ProducerIdentity) -> Harness {
    let v2 = TransactionProtocol::V2;
    match state {
        State::Empty => harness(current, previous),
        State::Ongoing => {
            let mut harness = harness(current, previous);
            add(&mut harness, current, v2);
            harness
        }
        State::Prepare(result) => {
            let mut harness = in_state(State::Ongoing, producer(8, 3), previous);
            assert_eq!(end(&mut harness, previous, v2, result), Some(Ok(current)));
            harness
        }
        State::Complete(result) => {
            let mut harness = in_state(State::Prepare(result), previous, current);
            harness.write_markers(&[]);
            harness
        }
    }
}

#[test]
fn clients_never_get_the_last_epoch() {
    let last = producer(8, i16::MAX - 1);
    let before = producer(8, i16::MAX - 2);
    // InitProducerId
    let mut harness_ = harness(last, before);
    assert_eq!(init(&mut harness_, None), Some(Ok(producer(9, 0))));
    assert_eq!(init(&mut harness(last, before), Some(last)), Some(Ok(producer(9, 0))));
    // EndTxn: the markers have the last epoch.
    let v2 = TransactionProtocol::V2;
    let mut harness_ = harness(last, before);
    add(&mut harness_, last, v2);
    assert_eq!(end(&mut harness_, last, v2, Commit), Some(Ok(producer(9, 0))));
    assert_eq!(harness_.actions[0].producer, producer(8, i16::MAX));
    assert_eq!(end(&mut harness_, last, v2, Commit), None, "the retry waits");
    assert_eq!(end(&mut harness_, producer(9, 0), v2, Abort), None, "the next transaction waits");
    assert_eq!(end(&mut harness_, producer(8, i16::MAX), v2, Abort), Some(fenced()));
    let ended = harness_.write_markers(&[]);
    let ended = ended.iter().filter(|event| matches!(event, Event::Response(c, _) if c == "end"));
    assert_eq!(ended.count(), 2);
    assert_eq!(end(&mut harness_, producer(9, 0), v2, Abort), Some(Ok(producer(9, 1))));
    // The coordinator aborts the transaction with the last epoch.
    let mut harness_ = harness(last, before);
    add(&mut harness_, last, v2);
    harness_.advance(60_000);
    assert_eq!(harness_.actions[0].producer, producer(8, i16::MAX));
    harness_.write_markers(&[]);
    assert_eq!(end(&mut harness_, last, v2, Abort), Some(Ok(producer(9, 0))));
    // An abort without a transaction.
    assert_eq!(end(&mut harness(last, before), last, v2, Abort), Some(Ok(producer(9, 0))));
}

fn fenced() -> Ended {
    Err(Rejection::Code(ErrorCode::ProducerFenced))
}

#[test]
fn the_number_of_waiting_requests_is_limited() {
    let (previous, current) = (producer(8, 4), producer(8, 5));
    let mut harness = in_state(State::Prepare(Commit), previous, current);
    for _ in 0..harness.shard.config.waiting_max {
        assert_eq!(init(&mut harness, None), None);
    }
    let rejected = Err(Rejection::Code(ErrorCode::ConcurrentTransactions));
    assert_eq!(init(&mut harness, None), Some(rejected));
}

#[test]
fn a_transaction_of_an_external_coordinator_has_no_timeout() {
    let mut harness = Harness::new();
    harness.shard.config.timeout_max = std::time::Duration::from_millis(i32::MAX as u64);
    let request = InitProducerId {
        displaced: Default::default(),
        transactional_id: ID.into(),
        timeout_ms: i32::MAX,
        expected: None,
        new_id: ProducerId(8),
    };
    harness.send_on("init", 1, &request);
    add(&mut harness, producer(8, 0), TransactionProtocol::V2);
    harness.advance(u64::from(u32::MAX));
    assert_eq!(harness.state(ID), Some(State::Ongoing));
}

#[test]
fn unused_ids_are_removed_in_bounded_batches() {
    let mut harness = Harness::new();
    harness.shard.config.tombstones_max = 2;
    for id in ["a", "b", "c"] {
        let transactional_id = id.into();
        let new_id = ProducerId(8);
        let request = InitProducerId {
            displaced: Default::default(),
            transactional_id,
            timeout_ms: 1,
            expected: None,
            new_id,
        };
        harness.send_on("init", 1, &request);
    }
    let checks = harness.advance(8 * 24 * 3_600_000);
    let removed = checks.iter().map(|(_, events)| events.len()).filter(|count| *count > 0);
    assert_eq!(removed.collect::<Vec<_>>(), [2, 1]);
    assert_eq!(harness.shard.next_deadline(), None);
    harness.check_log();
}

#[test]
fn unknown_record_types_and_malformed_records_are_different_errors() {
    let mut shard = replayed(&[]);
    let mut replay =
        |key: &[u8], value: &[u8]| shard.replay(Offset(0), None, key, Some(&value.to_vec().into()));
    assert_eq!(replay(&[0, 5, 1, 2], &[]), Err(ReplayError::UnknownType(5)));
    assert!(matches!(replay(&[0, 0, 9, 9], &[]), Err(ReplayError::Malformed(_))));
    assert!(matches!(replay(&[0, 0, 0, 1, b'x'], &[0, 1]), Err(ReplayError::Malformed(_))));
    assert!(matches!(replay(&[0, 0, 0, 1, b'x'], &[0, 2]), Err(ReplayError::Newer(_))));
    assert!(shard.transactions.is_empty());
}

#[test]
fn a_shard_that_is_not_active_rejects_requests() {
    let mut harness = Harness::new();
    harness.shard = replayed(&[]);
    for (phase, code) in [
        (Phase::Loading, ErrorCode::CoordinatorLoadInProgress),
        (Phase::Resigned, ErrorCode::NotCoordinator),
    ] {
        assert_eq!(harness.shard.phase(), phase);
        assert_eq!(init(&mut harness, None), Some(Err(Rejection::Code(code))));
        assert!(harness.shard.resign().is_empty());
    }
}

#[test]
fn unknown_states_of_a_filter_are_reported() {
    let state_filters = vec!["Ongoing".into(), "Complete".into(), "Dead".into()];
    let request = ListTransactionsRequest { state_filters, ..Default::default() };
    assert_eq!(unknown_states(&request), ["Complete"]);
}
