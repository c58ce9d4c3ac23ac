//! Tests of transactions in one log: verification, markers and the last stable offset.

use std::sync::Arc;
use std::time::Duration;

use chronik_env::SimDisk;
use chronik_journal::WriteClass;
use chronik_protocol::batch::{
    BatchBuilder, BatchHeader, EndTransactionMarker, TransactionResult, end_transaction_marker,
};
use chronik_protocol::validate::ValidBatch;
use chronik_types::TransactionProtocol::{V1, V2};
use chronik_types::{
    LeaderEpoch, Offset, ProducerEpoch, ProducerId, Timestamp, TransactionProtocol,
};

use super::flushing::TestStorage;
use crate::producers::Producers;
use crate::{
    AppendError, AppendInfo, AppendOrigin, LogConfig, LogRead, MarkerChecks, ReadLimit,
    TransactionStart, VerificationGuard, Visibility,
};

const PRODUCER: ProducerId = ProducerId(7);

fn open() -> TestStorage {
    TestStorage::open(SimDisk::new(1))
}

fn valid(batch: bytes::BytesMut) -> ValidBatch {
    let header = BatchHeader::of(&batch).unwrap();
    ValidBatch { batch, header, max_timestamp: Timestamp(1), offset_of_max_timestamp_delta: 0 }
}

/// One transactional record of the producer in this epoch.
fn record(epoch: i16, sequence: i32) -> ValidBatch {
    record_with(epoch, sequence, Timestamp(1), b"value")
}

fn record_with(epoch: i16, sequence: i32, time: Timestamp, value: &[u8]) -> ValidBatch {
    let mut builder =
        BatchBuilder::new().producer(PRODUCER, ProducerEpoch(epoch), sequence).transactional();
    builder.append(time, None, Some(value), &[]).unwrap();
    valid(builder.build().unwrap())
}

/// A marker with the offset of its Prepare record.
#[derive(Clone, Copy)]
struct TestMarker {
    epoch: i16,
    coordinator_epoch: i32,
    prepare_offset: Option<i64>,
    protocol: TransactionProtocol,
}

const MARKER: TestMarker =
    TestMarker { epoch: 0, coordinator_epoch: 1, prepare_offset: Some(10), protocol: V1 };

impl TestStorage {
    fn append_as_leader(
        &self,
        batch: ValidBatch,
        leader_epoch: i32,
        origin: AppendOrigin,
    ) -> Result<AppendInfo, AppendError> {
        let mut permit = self.storage.try_admit(WriteClass::Client, batch.batch.len()).unwrap();
        self.log.append_as_leader(&mut permit, batch, LeaderEpoch(leader_epoch), origin)
    }

    fn produce(&self, epoch: i16, sequence: i32) -> Result<AppendInfo, AppendError> {
        self.append_as_leader(record(epoch, sequence), 1, AppendOrigin::Client)
    }

    fn begin(&self, epoch: i16, first_sequence: i32) -> Option<VerificationGuard> {
        let start = TransactionStart {
            producer_id: PRODUCER,
            producer_epoch: ProducerEpoch(epoch),
            first_sequence,
            protocol: V1,
        };
        self.log.begin_verification(&start, LeaderEpoch(1)).unwrap()
    }

    fn verify(&self, epoch: i16, sequence: i32) {
        let guard = self.begin(epoch, sequence).expect("the transaction is not verified");
        assert!(self.log.confirm_verification(guard, 9));
    }

    /// Begins a transaction with one record.
    fn begin_transaction(&self, epoch: i16, sequence: i32) {
        self.verify(epoch, sequence);
        self.produce(epoch, sequence).unwrap();
    }

    fn end_transaction(&self, marker: TestMarker) -> Result<AppendInfo, AppendError> {
        let end = EndTransactionMarker {
            result: TransactionResult::Abort,
            coordinator_epoch: marker.coordinator_epoch,
        };
        let epoch = ProducerEpoch(marker.epoch);
        let batch = valid(end_transaction_marker(end, PRODUCER, epoch, Timestamp(1)).unwrap());
        let checks = MarkerChecks {
            prepare_offset: marker.prepare_offset.map(Offset),
            protocol: marker.protocol,
        };
        self.append_as_leader(batch, 1, AppendOrigin::Marker(checks))
    }

    /// Start of the open transaction.
    fn transaction_start(&self) -> Option<Offset> {
        self.log.producers().unwrap().first().and_then(|producer| producer.transaction_start)
    }
}

#[test]
pub(super) fn first_batch_of_a_transaction_requires_a_confirmation() {
    let test = open();
    assert!(matches!(test.produce(0, 0), Err(AppendError::UnverifiedTransaction)));
    let guard = test.begin(0, 0).unwrap();
    assert!(matches!(test.produce(0, 0), Err(AppendError::UnverifiedTransaction)));
    assert!(test.log.confirm_verification(guard, 1));
    test.produce(0, 0).unwrap();
    assert_eq!(test.begin(0, 1), None);
    test.produce(0, 1).unwrap();
}

#[test]
pub(super) fn marker_invalidates_earlier_confirmations() {
    let test = open();
    test.verify(0, 0);
    test.end_transaction(MARKER).unwrap();
    assert!(matches!(test.produce(0, 0), Err(AppendError::UnverifiedTransaction)));
    // The answer to a question from before the marker does not confirm the next transaction.
    let late = test.begin(0, 0).unwrap();
    test.end_transaction(TestMarker { prepare_offset: Some(11), ..MARKER }).unwrap();
    let next = test.begin(0, 0).unwrap();
    assert!(!test.log.confirm_verification(late, 1) && late != next);
}

#[test]
fn question_about_the_next_epoch_can_precede_the_marker() {
    let test = open();
    test.begin_transaction(0, 0);
    let (producer_id, producer_epoch) = (PRODUCER, ProducerEpoch(1));
    let start = TransactionStart { producer_id, producer_epoch, first_sequence: 0, protocol: V2 };
    let guard = test.log.begin_verification(&start, LeaderEpoch(1)).unwrap().unwrap();
    test.end_transaction(TestMarker { epoch: 1, protocol: V2, ..MARKER }).unwrap();
    assert!(test.log.confirm_verification(guard, 1));
    test.produce(1, 0).unwrap();
}

#[test]
pub(super) fn confirmation_is_valid_in_one_leader_epoch() {
    let test = open();
    test.verify(0, 0);
    let appended = test.append_as_leader(record(0, 0), 2, AppendOrigin::Client);
    assert!(matches!(appended, Err(AppendError::UnverifiedTransaction)), "{appended:?}");
}

#[test]
pub(super) fn newer_producer_epoch_does_not_join_an_open_transaction() {
    let test = open();
    test.begin_transaction(0, 0);
    assert!(matches!(test.produce(1, 0), Err(AppendError::InvalidTxnState)));
    test.end_transaction(TestMarker { epoch: 1, ..MARKER }).unwrap();
    test.begin_transaction(1, 0);
    assert_eq!(test.transaction_start(), Some(Offset(2)));
}

#[test]
pub(super) fn confirmation_of_a_deposed_coordinator_is_ignored() {
    let test = open();
    test.end_transaction(TestMarker { coordinator_epoch: 5, ..MARKER }).unwrap();
    let guard = test.begin(0, 0).unwrap();
    assert!(!test.log.confirm_verification(guard, 4));
    assert!(test.log.confirm_verification(guard, 5));
}

#[test]
fn later_batch_waits_until_a_batch_without_an_answer_is_appended() {
    let test = open();
    // The coordinator does not answer the question for the first batch.
    let _ = test.begin(0, i32::MAX);
    let guard = test.begin(0, 0).unwrap();
    assert!(test.log.confirm_verification(guard, 1));
    assert!(matches!(test.produce(0, 0), Err(AppendError::OutOfOrderSequence { .. })));
    test.produce(0, i32::MAX).unwrap();
    test.produce(0, 0).unwrap();
}

#[test]
fn rejected_transaction_does_not_delay_the_next_one() {
    let test = open();
    let guard = test.begin(0, 3).unwrap();
    test.log.reject_verification(guard);
    assert!(!test.log.confirm_verification(guard, 1));
    let guard = test.begin(0, 4).unwrap();
    assert!(test.log.confirm_verification(guard, 1));
    test.produce(0, 4).unwrap();
}

#[test]
fn unknown_producer_with_an_epoch_per_transaction_starts_at_sequence_zero() {
    let test = open();
    let (producer_id, producer_epoch) = (PRODUCER, ProducerEpoch(0));
    let start = TransactionStart { producer_id, producer_epoch, first_sequence: 1, protocol: V2 };
    let guard = test.log.begin_verification(&start, LeaderEpoch(1)).unwrap().unwrap();
    assert!(test.log.confirm_verification(guard, 1));
    let expected = test.produce(0, 1);
    assert!(matches!(expected, Err(AppendError::OutOfOrderSequence { expected: 0, .. })));
    test.produce(0, 0).unwrap();
}

#[test]
fn offset_commits_are_checked_without_sequence_numbers() {
    let test = open();
    let commit = |epoch| test.append_as_leader(record(epoch, -1), 1, AppendOrigin::Coordinator);
    assert!(matches!(commit(1), Err(AppendError::UnverifiedTransaction)));
    test.verify(1, -1);
    commit(1).unwrap();
    commit(1).unwrap();
    assert!(matches!(commit(0), Err(AppendError::InvalidProducerEpoch { .. })));
}

#[test]
pub(super) fn late_copy_of_a_marker_does_not_end_the_next_transaction() {
    let test = open();
    test.begin_transaction(0, 0);
    let first = test.end_transaction(MARKER).unwrap();
    test.begin_transaction(0, 1);
    let copy = test.end_transaction(MARKER).unwrap();
    assert!(copy.duplicate && copy.last_offset == first.last_offset);
    assert_eq!(test.transaction_start(), Some(Offset(2)));
    test.end_transaction(TestMarker { prepare_offset: Some(11), ..MARKER }).unwrap();
    assert_eq!(test.transaction_start(), None);
}

#[test]
pub(super) fn repeated_marker_is_accepted_after_a_restart() {
    let marker = TestMarker { epoch: 1, protocol: V2, ..MARKER };
    let mut test = open();
    test.begin_transaction(0, 0);
    test.end_transaction(marker).unwrap();
    test.sync_journal();
    let test = test.crash();
    assert!(!test.end_transaction(marker).unwrap().duplicate);
    assert!(test.end_transaction(marker).unwrap().duplicate);
}

#[test]
pub(super) fn marker_is_appended_without_an_open_transaction() {
    let test = open();
    assert!(!test.end_transaction(MARKER).unwrap().duplicate);
    assert_eq!(test.log.end(), Offset(1));
}

#[test]
fn stale_markers_are_rejected() {
    let test = open();
    let current = TestMarker { epoch: 3, coordinator_epoch: 3, ..MARKER };
    test.end_transaction(current).unwrap();
    let next = TestMarker { prepare_offset: None, ..current };
    let deposed = test.end_transaction(TestMarker { coordinator_epoch: 2, ..next });
    assert!(matches!(deposed, Err(AppendError::TransactionCoordinatorFenced { .. })));
    let fenced = test.end_transaction(TestMarker { epoch: 2, ..next });
    assert!(matches!(fenced, Err(AppendError::InvalidProducerEpoch { .. })));
    test.begin_transaction(3, 0);
    // With an epoch per transaction, a marker of this epoch ended the previous transaction.
    let previous = test.end_transaction(TestMarker { protocol: V2, ..next });
    assert!(matches!(previous, Err(AppendError::InvalidProducerEpoch { .. })));
    test.end_transaction(next).unwrap();
    assert_eq!(test.transaction_start(), None);
}

#[test]
pub(super) fn transactions_are_not_acknowledged_before_they_are_durable() {
    let mut test = open();
    test.unseal();
    test.log.set_config(Arc::new(LogConfig {
        write_caching: crate::WriteCaching::Leader,
        ..LogConfig::default()
    }));
    test.append(1);
    assert_eq!(test.acknowledged(), Offset(1));
    test.begin_transaction(0, 0);
    test.append(1);
    assert_eq!(test.acknowledged(), Offset(1));
    test.sync_journal();
    assert_eq!(test.acknowledged(), Offset(3));
    test.end_transaction(MARKER).unwrap();
    test.append(1);
    assert_eq!(test.acknowledged(), Offset(3));
    test.sync_journal();
    test.append(1);
    assert_eq!(test.acknowledged(), Offset(6));
}

#[test]
pub(super) fn last_stable_offset_requires_a_marker_below_the_high_watermark() {
    let test = open();
    test.append(1);
    test.begin_transaction(0, 0);
    test.end_transaction(MARKER).unwrap();
    test.append(1);
    let stable_at = |high_watermark| {
        let offsets = test.log.advance_high_watermark(Offset(high_watermark));
        offsets.last_stable.expect("the producer state is in memory")
    };
    assert_eq!([1, 2, 3, 4].map(stable_at), [1, 1, 3, 4].map(Offset));
}

#[test]
pub(super) fn last_stable_offset_is_unknown_while_the_producer_state_is_on_disk() {
    let mut test = open();
    test.append(1);
    test.begin_transaction(0, 0);
    test.append(1);
    test.sync_journal();
    test.log.advance_high_watermark(Offset(3));
    test.storage.flush_all().unwrap();
    test.sync_journal();
    let test = test.crash();
    test.log.advance_high_watermark(Offset(3));
    assert_eq!(test.log.offsets().last_stable, None);
    assert_eq!(test.log.last_stable_offset().unwrap(), Offset(1));
    assert_eq!(test.log.offsets().last_stable, Some(Offset(1)));
}

#[test]
fn last_stable_offset_is_at_least_the_log_start_offset() {
    let test = open();
    test.begin_transaction(0, 0);
    test.append(1);
    test.log.advance_high_watermark(Offset(2));
    test.log.set_start(Offset(1)).unwrap();
    assert_eq!(test.log.last_stable_offset().unwrap(), Offset(1));
}

#[test]
fn open_transactions_never_expire() {
    let mut test = open();
    let expiring = LogConfig { producer_id_expiration_ms: 1, ..LogConfig::default() };
    test.log.set_config(Arc::new(expiring));
    test.begin_transaction(0, 0);
    test.sync_journal();
    test.clock.advance(Duration::from_secs(1));
    test.storage.flush_all().unwrap();
    test.sync_journal();
    let test = test.crash();
    test.log.advance_high_watermark(Offset(1));
    assert_eq!(test.log.last_stable_offset().unwrap(), Offset(0));
}

#[test]
fn new_producer_at_the_limit_replaces_only_an_idle_one_without_transaction() {
    let mut producers = Producers::default();
    let (idempotent, new) = (ProducerId(8), ProducerId(9));
    let mut builder = BatchBuilder::new().producer(idempotent, ProducerEpoch(0), 0);
    builder.append(Timestamp(1), None, None, &[]).unwrap();
    producers.apply(&valid(builder.build().unwrap()).header, None, 1);
    producers.apply(&record(0, 0).header, None, 1);
    assert!(producers.make_room(new, 299_000, 2).is_err());
    assert!(producers.make_room(idempotent, 299_000, 2).is_ok());
    assert!(producers.make_room(new, 301_000, 2).is_ok());
    assert!(producers.contains(PRODUCER) && !producers.contains(idempotent));
}

#[test]
fn limit_on_producers_does_not_remove_open_transactions() {
    let mut producers = Producers::default();
    producers.apply(&record(0, 0).header, None, 1);
    producers.evict_idle(0);
    assert!(producers.first_open_transaction().is_some());
}

#[test]
pub(super) fn aborted_transaction_is_found_after_a_failed_flush() {
    const EIO: i32 = 5;
    let mut test = open();
    test.begin_transaction(0, 0);
    test.end_transaction(MARKER).unwrap();
    test.sync_journal();
    let aborted = || test.log.aborted_transactions(Offset(0), Offset(2)).unwrap().len();
    test.disk.fault_chance(
        chronik_env::DiskCallKind::Write,
        1.0,
        chronik_env::DiskFault::Fail(EIO),
    );
    assert!(test.storage.flush_all().is_err());
    assert_eq!(aborted(), 1);
    test.disk.clear_faults();
    test.storage.flush_all().unwrap();
    assert_eq!(aborted(), 1);
}

/// Flushes move aborted transactions from memory to files while lookups run.
#[test]
fn lookups_during_flushes_find_all_aborted_transactions() {
    const TRANSACTIONS: i64 = 60;
    let mut test = open();
    let log = Arc::clone(&test.log);
    let reader = std::thread::spawn(move || {
        loop {
            let end = log.end();
            let found = log.aborted_transactions(Offset(0), end).unwrap().len();
            // Each transaction has one record and a marker.
            assert!(found as i64 >= end.0 / 2, "{found} aborted transactions below {end}");
            if found as i64 == TRANSACTIONS {
                return;
            }
        }
    });
    for transaction in 0..TRANSACTIONS {
        test.begin_transaction(0, transaction as i32);
        let prepare_offset = Some(transaction);
        test.end_transaction(TestMarker { prepare_offset, ..MARKER }).unwrap();
        test.sync_journal();
        test.storage.flush_all().unwrap();
        test.sync_journal();
    }
    reader.join().unwrap();
}

#[test]
fn batch_of_an_ended_transaction_is_not_acknowledged_again() {
    let mut test = open();
    let is_rejected =
        |result| matches!(result, Err(AppendError::SequenceOfEndedTransaction { .. }));
    test.begin_transaction(0, 0);
    assert!(test.produce(0, 0).unwrap().duplicate);
    test.end_transaction(MARKER).unwrap();
    assert!(is_rejected(test.produce(0, 0)));
    test.begin_transaction(0, 1);
    test.sync_journal();
    let test = test.crash();
    assert!(is_rejected(test.produce(0, 0)));
    assert!(test.produce(0, 1).unwrap().duplicate);
}

#[test]
fn a_read_returns_no_records_that_became_invisible_after_its_limit_was_chosen() {
    let mut test = open();
    test.begin_transaction(0, 0);
    test.end_transaction(MARKER).unwrap();
    test.sync_journal();
    let end = test.log.advance_high_watermark(Offset(2)).last_stable.unwrap();
    let read = |visibility| {
        let limit = ReadLimit { max_bytes: 1 << 20, end, at_least_one: true };
        let fetched = match test.log.read_visible(visibility, Offset(0), limit).unwrap() {
            LogRead::Memory(fetched) => fetched,
            LogRead::Segment(read) => read.run().unwrap(),
        };
        (fetched.next_offset.0, fetched.aborted.len())
    };
    let all = || [Visibility::Appended, Visibility::Replicated, Visibility::Stable].map(read);
    assert_eq!(all(), [(2, 0), (2, 0), (2, 1)]);
    test.log.truncate(Offset(1)).unwrap();
    test.produce(0, 1).unwrap();
    assert_eq!(all(), [(2, 0), (1, 0), (0, 0)]);
}

#[test]
fn late_batch_does_not_lower_the_first_sequence_of_the_next_transaction() {
    let test = open();
    test.begin_transaction(0, 0);
    test.end_transaction(MARKER).unwrap();

    test.verify(0, 0);
    assert!(test.produce(0, 0).is_err());

    assert_eq!(test.begin(0, 1), None);
    assert!(matches!(test.produce(0, 2), Err(AppendError::OutOfOrderSequence { .. })));
    assert!(!test.produce(0, 1).unwrap().duplicate);
}

#[test]
fn transaction_fails_if_a_late_batch_has_taken_its_first_sequence() {
    let test = open();
    test.begin_transaction(0, 0);
    // A leader remembers nothing of this marker, as if its predecessor had appended it.
    test.end_transaction(TestMarker { prepare_offset: None, ..MARKER }).unwrap();
    // This batch was sent before the abort.
    test.begin_transaction(0, 1);

    // That batch has one record with the time 1 and the value `value`.
    for (times, value) in [(&[1, 1][..], b"value"), (&[1], b"other")] {
        let mut builder =
            BatchBuilder::new().producer(PRODUCER, ProducerEpoch(0), 1).transactional();
        for time in times {
            builder.append(Timestamp(*time), None, Some(value), &[]).unwrap();
        }
        let appended =
            test.append_as_leader(valid(builder.build().unwrap()), 1, AppendOrigin::Client);
        assert!(
            matches!(appended, Err(AppendError::SequenceOfEndedTransaction { .. })),
            "{appended:?}"
        );
    }
    assert!(test.produce(0, 1).unwrap().duplicate, "a retry is still acknowledged");
}

/// Whether a batch with these values passes for a retry. Otherwise its transaction must fail.
fn is_retry(test: &TestStorage, sequence: i32, time: i64, value: &[u8]) -> bool {
    let batch = record_with(0, sequence, Timestamp(time), value);
    match test.append_as_leader(batch, 1, AppendOrigin::Client) {
        Ok(AppendInfo { duplicate: true, .. }) => true,
        Err(AppendError::SequenceOfEndedTransaction { .. }) => false,
        other => panic!("{other:?}"),
    }
}

#[test]
fn each_repeated_batch_is_compared_with_the_stored_one() {
    for is_in_memory in [true, false] {
        let mut test = open();
        test.begin_transaction(0, 0);
        test.produce(0, 1).unwrap();
        if !is_in_memory {
            test.sync_journal();
            test.storage.flush_all().unwrap();
            test.sync_journal();
            test = test.crash();
        }
        let limit = ReadLimit { max_bytes: 1, end: Offset(2), at_least_one: true };
        let read = test.log.read(Offset(1), limit).unwrap();
        assert_eq!(matches!(read, LogRead::Memory(_)), is_in_memory);

        for sequence in [0, 1] {
            assert!(!is_retry(&test, sequence, 1, b"other"), "{sequence} {is_in_memory}");
            assert!(is_retry(&test, sequence, 1, b"value"), "{sequence} {is_in_memory}");
        }
        assert!(is_retry(&test, 1, 2, b"value"), "kafkajs gives a retry a new time");
    }
}

#[test]
fn a_reusing_client_begins_a_transaction_with_the_sequence_of_its_last_batch() {
    let reuse = |test: &TestStorage, sequence, value: &[u8]| {
        let batch = record_with(0, sequence, Timestamp(1), value);
        test.append_as_leader(batch, 1, AppendOrigin::ReusingClient)
    };
    let is_rejected =
        |result| matches!(result, Err(AppendError::SequenceOfEndedTransaction { .. }));
    let mut test = open();
    test.begin_transaction(0, 0);
    test.produce(0, 1).unwrap();
    assert!(is_rejected(reuse(&test, 1, b"other")), "the retry of the last batch can follow");

    test.end_transaction(MARKER).unwrap();
    assert!(matches!(reuse(&test, 1, b"other"), Err(AppendError::UnverifiedTransaction)));
    test.verify(0, 1);
    assert!(is_rejected(reuse(&test, 0, b"other")), "that batch was acknowledged");
    let appended = reuse(&test, 1, b"other").unwrap();
    assert_eq!((appended.base_offset, appended.duplicate), (Offset(3), false));

    test.sync_journal();
    let test = test.crash();
    assert_eq!(reuse(&test, 1, b"other").unwrap().base_offset, Offset(3));
    assert!(is_retry(&test, 1, 1, b"other") && !is_retry(&test, 1, 1, b"value"));
    assert!(!test.produce(0, 2).unwrap().duplicate);
}

#[test]
fn repeated_batch_fails_its_transaction_if_the_stored_one_is_deleted() {
    let mut test = open();
    test.begin_transaction(0, 0);
    test.sync_journal();
    test.log.advance_high_watermark(Offset(1));
    test.log.set_start(Offset(1)).unwrap();

    assert!(!is_retry(&test, 0, 1, b"value"));
}

#[test]
fn batch_before_possibly_late_ones_fails_the_transaction_after_an_abort() {
    let passes = |test: &TestStorage, epoch, sequence| {
        test.log.check_reused_sequence(&record(epoch, sequence).header).is_ok()
    };
    let mut test = open();
    test.end_transaction(MARKER).unwrap();
    // Both batches were sent before the abort. The application repeats only the first.
    test.begin_transaction(0, 0);
    test.produce(0, 1).unwrap();
    assert_eq!([0, 1, 2].map(|sequence| passes(&test, 0, sequence)), [false, true, true]);

    test.sync_journal();
    test.storage.flush_all().unwrap();
    test.sync_journal();
    let test = test.crash();
    assert!(!passes(&test, 0, 0), "the snapshot has forgotten the abort");

    // No batch of an earlier epoch is accepted.
    let with_new_epoch = TestMarker { epoch: 1, prepare_offset: Some(11), ..MARKER };
    test.end_transaction(with_new_epoch).unwrap();
    test.begin_transaction(1, 0);
    test.produce(1, 1).unwrap();
    assert!(passes(&test, 1, 0));
}

#[test]
fn retry_can_have_new_times_for_some_records() {
    let test = open();
    let append = |second_time| {
        let mut builder =
            BatchBuilder::new().producer(PRODUCER, ProducerEpoch(0), 0).transactional();
        builder.append(Timestamp(1), None, Some(b"own time"), &[]).unwrap();
        builder.append(Timestamp(second_time), None, Some(b"time of the request"), &[]).unwrap();
        test.append_as_leader(valid(builder.build().unwrap()), 1, AppendOrigin::Client).unwrap()
    };

    test.verify(0, 0);
    assert!(!append(5).duplicate);
    assert!(append(900).duplicate);
}
