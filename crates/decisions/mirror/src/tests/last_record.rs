//! The comparison of the last copied record with the source.

use chronik_protocol::batch::Header;

use super::*;

fn uncompacted() -> LocalLog {
    LocalLog { delete_retention: None, ..local() }
}

/// A batch from `base` on, with a record for each value.
fn batch_of(base: i64, time: i64, values: &[Option<&[u8]>]) -> Vec<u8> {
    let mut builder = BatchBuilder::new().base_offset(Offset(base)).leader_epoch(LeaderEpoch(3));
    for value in values {
        builder.append(Timestamp(time), Some(b"key"), *value, &[]).unwrap();
    }
    builder.build().unwrap().to_vec()
}

/// A copy that has seen a new record, and fetches its last one, `batch(9, 3)`, from the source.
fn comparing() -> PartitionCopy {
    let mut copy = validated((3, 11));
    let action = copy.on_fetched(at(1), &uncompacted(), &LIMITS, &response(11, 11, &batch(10, 3)));
    assert!(action.appends.is_empty());
    assert_eq!(copy.step(at(1), Offset(10)), Step::ReadLast);

    copy.on_last_record(at(1), Ok(LastRecord::of_batch(&batch(9, 3))));
    assert_eq!(copy.step(at(1), Offset(10)), Step::Fetch(Offset(9)));
    copy
}

#[test]
pub(super) fn another_record_stops_the_copy_for_good() {
    let mut with_header = BatchBuilder::new().base_offset(Offset(9));
    let header = Header { key: b"trace", value: None };
    with_header.append(Timestamp(1), Some(b"key"), Some(b"value"), &[header]).unwrap();
    let others = [
        with_header.build().unwrap().to_vec(),
        batch_of(9, 1, &[Some(b"other")]),
        batch_of(9, 2, &[Some(b"value")]),
        batch_of(9, 1, &[None]),
        batch_of(8, 1, &[Some(b"value"), Some(b"other"), Some(b"value")]),
    ];
    for other in others {
        let mut copy = comparing();
        let fetched = Fetched { start: Offset(5), ..response(11, 11, &other) };
        copy.on_fetched(at(1), &uncompacted(), &LIMITS, &fetched);

        assert_eq!(copy.final_cause().unwrap().kind, CauseKind::Diverged);
        assert_eq!(copy.observe(at(1), &uncompacted()), None);
    }
}

#[test]
fn the_same_record_or_a_removed_one_lets_the_copy_continue() {
    let in_larger_batch = batch_of(8, 1, &[Some(b"other"), Some(b"value")]);
    for records in [batch(9, 3), in_larger_batch, batch(10, 3)] {
        let mut copy = comparing();
        copy.on_fetched(at(1), &uncompacted(), &LIMITS, &response(11, 11, &records));

        assert!(copy.accepts_batches());
        assert_eq!(copy.step(at(1), Offset(10)), Step::Fetch(Offset(10)));
    }

    let mut copy = comparing();
    copy.on_out_of_range();
    assert!(copy.accepts_batches());
    assert_eq!(copy.step(at(1), Offset(10)), Step::Fetch(Offset(10)));
}

#[test]
fn a_response_without_a_whole_batch_decides_nothing() {
    let mut copy = comparing();
    let cut = &batch(9, 3)[..65];
    copy.on_fetched(
        at(1),
        &local(),
        &LIMITS,
        &Fetched { start: Offset(5), ..response(11, 11, cut) },
    );

    assert_eq!(copy.step(at(1), Offset(10)), Step::Fetch(Offset(9)));
    assert_eq!(copy.observe(at(1), &local()), None, "the log start is not followed");
}

#[test]
fn an_idle_partition_is_compared_only_if_it_is_compacted() {
    let next_step = |local: LocalLog| {
        let mut copy = validated((3, 10));
        copy.on_fetched(at(1), &local, &LIMITS, &response(10, 10, &[]));
        copy.step(at(1), Offset(10))
    };
    assert_eq!(next_step(uncompacted()), Step::Fetch(Offset(10)));
    assert_eq!(next_step(local()), Step::ReadLast);
}

#[test]
fn a_failing_read_is_repeated_and_then_reported() {
    let mut copy = validated((3, 10));
    copy.on_fetched(at(1), &local(), &LIMITS, &response(10, 10, &[]));
    for second in 1..10 {
        assert_eq!(copy.step(at(second), Offset(10)), Step::ReadLast);
        copy.on_last_record(at(second), Err(CauseKind::LocalPartition.because("It fails.")));
        assert_eq!(copy.causes(at(second)).count(), usize::from(second >= 6));
    }
}

#[test]
fn a_slow_comparison_is_reported_across_interruptions_until_it_ends() {
    let kinds = |copy: &PartitionCopy| Vec::from_iter(copy.causes(at(40)).map(|cause| cause.kind));
    let mut copy = comparing();
    copy.on_unchanged(at(30), &uncompacted());
    assert_eq!(kinds(&copy), []);

    copy.on_connected();
    copy.on_validated(at(31), None, EpochEnd::UNKNOWN);
    copy.on_fetched(at(31), &uncompacted(), &LIMITS, &response(11, 11, &[]));
    assert_eq!(kinds(&copy), [CauseKind::Comparing]);

    copy.on_last_record(at(32), Ok(LastRecord::of_batch(&batch(9, 3))));
    copy.on_fetched(at(32), &uncompacted(), &LIMITS, &response(11, 11, &batch(9, 3)));
    assert_eq!(kinds(&copy), []);
}

#[test]
fn a_compacted_copy_is_not_promoted_before_its_comparison() {
    let mut copy = validated((3, 10));
    assert_eq!(copy.uncompared(&uncompacted()), None);
    assert!(copy.uncompared(&local()).is_some());

    // A fetch session can omit the partition from all responses.
    copy.on_unchanged(at(1), &local());
    assert_eq!(copy.step(at(1), Offset(10)), Step::ReadLast);
    copy.on_last_record(at(1), Ok(LastRecord::of_batch(&batch(9, 3))));
    assert!(copy.uncompared(&local()).is_some());

    copy.on_fetched(at(1), &local(), &LIMITS, &response(10, 10, &batch(9, 3)));
    assert_eq!(copy.uncompared(&local()), None);
    copy.on_connected();
    assert!(copy.uncompared(&local()).is_some());
}
