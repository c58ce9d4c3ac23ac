//! Tests of the copy of a partition and of settings, and of the mutations that they detect.

mod last_record;
mod model;

use std::time::Duration;

use chronik_config_keys::{ConfigMap, Layers};
use chronik_protocol::batch::{BatchBuilder, BatchHeader, batches};
use chronik_types::mutations::is_detected_by;
use chronik_types::{LeaderEpoch, Monotonic, Offset, ProducerEpoch, ProducerId, Timestamp, Uuid};

use super::*;

const LIMITS: Limits = Limits { batch_bytes: 1_000, append_bytes: 200, producer_ids: 0..0 };
const EPOCH: LeaderEpoch = LeaderEpoch(9);

fn at(seconds: u64) -> Monotonic {
    Monotonic::default().after(Duration::from_secs(seconds))
}

/// A batch with one record.
fn batch(offset: i64, epoch: i32) -> Vec<u8> {
    let mut builder =
        BatchBuilder::new().base_offset(Offset(offset)).leader_epoch(LeaderEpoch(epoch));
    builder.append(Timestamp(1), Some(b"key"), Some(b"value"), &[]).unwrap();
    builder.build().unwrap().to_vec()
}

/// A log with the offsets 0 to 9 in epoch 3, whose tombstones last for a minute.
fn local() -> LocalLog {
    LocalLog {
        start: Offset(0),
        end: Offset(10),
        high_watermark: Offset(10),
        last_stable: Some(Offset(10)),
        last_epoch: LeaderEpoch(3),
        leader_epoch: LeaderEpoch(1_000),
        delete_retention: Some(Duration::from_secs(60)),
    }
}

fn validated(epoch_end: (i32, i64)) -> PartitionCopy {
    let mut copy = PartitionCopy::new(at(0), Duration::ZERO);
    copy.follow(EPOCH);
    let last = BatchHeader::of(&batch(9, 3)).unwrap();
    let epoch_end = EpochEnd { epoch: LeaderEpoch(epoch_end.0), end: Offset(epoch_end.1) };
    copy.on_validated(at(0), Some(EpochEnd::of(&last)), epoch_end);
    copy
}

/// A copy that has found its epochs in the source, and has no record to compare.
fn compared() -> PartitionCopy {
    let mut copy = validated((3, 10));
    copy.on_last_record(at(0), Ok(None));
    copy
}

/// The first offset, last offset and epoch of each appended batch, and the cause.
fn fetch(seconds: u64, records: &[u8]) -> (Vec<(i64, i64, i32)>, Option<CauseKind>) {
    let mut copy = compared();
    let end = Offset(1 << 33);
    let fetched = Fetched { start: Offset(0), high_watermark: end, last_stable: end, records };
    let bytes = copy.on_fetched(at(seconds), &local(), &LIMITS, &fetched).appends.concat();
    let headers = batches(&bytes).map(|batch| batch.unwrap().0);
    let appended = headers.map(|one| (one.base_offset.0, one.last_offset().0, one.leader_epoch.0));
    (appended.collect(), copy.causes(at(seconds)).next().map(|cause| cause.kind))
}

#[test]
fn gaps_become_placeholders_and_epochs_ascend() {
    let far = 21 + (1 << 31) + 5;
    let mut records = [batch(10, 2), batch(20, 5), batch(far, 6), batch(far + 1, 6)].concat();
    records.pop();
    let expected = vec![
        (10, 10, 3),
        (11, 19, 3),
        (20, 20, 5),
        (21, far - 6, 5),
        (far - 5, far - 1, 5),
        (far, far, 6),
    ];
    assert_eq!(fetch(1, &records), (expected, None));
    assert_eq!(fetch(1, &[]), (Vec::new(), None));
}

#[test]
fn the_copy_stops_before_a_batch_that_it_cannot_take() {
    for (position, value, kind) in [
        (70, 0xFF, CauseKind::CorruptBatch),
        (16, 1, CauseKind::OldFormat),
        (12, 0x7F, CauseKind::CorruptBatch),
    ] {
        let mut second = batch(11, 3);
        second[position] = value;
        assert_eq!(
            fetch(1, &[batch(10, 3), second].concat()),
            (vec![(10, 10, 3)], Some(kind)),
            "{position}"
        );
    }
    assert_eq!(fetch(1, &batch(9, 3)), (Vec::new(), Some(CauseKind::Diverged)));
}

/// A response with this high watermark and last stable offset.
fn response(high_watermark: i64, last_stable: i64, records: &[u8]) -> Fetched<'_> {
    Fetched {
        start: Offset(0),
        high_watermark: Offset(high_watermark),
        last_stable: Offset(last_stable),
        records,
    }
}

#[test]
fn a_last_stable_offset_counts_only_with_the_next_high_watermark() {
    let open = LocalLog { last_stable: Some(Offset(7)), ..local() };
    let halts = |local: LocalLog, responses: &[(i64, i64)]| {
        let mut copy = compared();
        for &(high_watermark, last_stable) in responses {
            copy.on_fetched(at(1), &local, &LIMITS, &response(high_watermark, last_stable, &[]));
            copy.observe(at(1), &local);
        }
        copy.final_cause().is_some()
    };
    assert!(!halts(local(), &[(10, 11), (11, 11)]), "a record has arrived between the two reads");
    assert!(!halts(open, &[(10, 9), (11, 9)]), "a marker has arrived between the two reads");
    assert!(halts(open, &[(10, 10), (10, 10)]), "the marker is missing here");
}

#[test]
fn a_batch_beyond_the_high_watermark_is_damaged_only_if_it_stays_there() {
    let outcome = |offset, high_watermarks: &[i64]| {
        let mut copy = compared();
        let records = batch(offset, 3);
        let mut appends = Vec::new();
        for &end in high_watermarks {
            appends =
                copy.on_fetched(at(1), &local(), &LIMITS, &response(end, end, &records)).appends;
        }
        (appends.len(), copy.causes(at(1)).next().map(|cause| cause.kind))
    };
    assert_eq!(outcome(10, &[10]), (1, None));
    assert_eq!(outcome(20, &[20]), (0, None));
    assert_eq!(outcome(20, &[20, 21]), (1, None));
    assert_eq!(outcome(20, &[11, 11]), (0, Some(CauseKind::CorruptBatch)));
}

#[test]
fn removed_records_after_a_long_lag_are_stale() {
    assert_eq!(fetch(61, &batch(10, 3)), (vec![(10, 10, 3)], None));
    assert_eq!(fetch(61, &batch(11, 3)), (Vec::new(), Some(CauseKind::Stale)));
}

#[test]
fn a_changed_history_stops_the_copy_for_good() {
    assert_eq!(validated((3, 12)).step(at(1), Offset(10)), Step::Fetch(Offset(10)));
    for epoch_end in [(3, 9), (2, 50)] {
        let mut copy = validated(epoch_end);
        copy.follow(LeaderEpoch(10));
        assert_eq!(copy.step(at(1_000), Offset(10)), Step::Wait);
        assert_eq!(copy.final_cause().unwrap().kind, CauseKind::Diverged);
    }
    assert!(!is_same_topic(Uuid([1; 16]), Uuid([2; 16])));
}

#[test]
fn a_start_beyond_the_copy_is_followed_and_ends_the_open_transactions() {
    let open = [5, 6].map(|id| OpenTransaction {
        producer_id: ProducerId(id),
        epoch: ProducerEpoch(2),
        coordinator_epoch: -1,
    });
    // The offset and the producer of each marker.
    let markers = |start: i64, end: i64, records: &[u8]| {
        let mut copy = compared();
        copy.on_out_of_range();
        copy.on_start(at(1), &local(), open.to_vec(), Offset(start));
        assert_eq!(copy.step(at(1), Offset(10)), Step::Fetch(Offset(start)));
        assert_eq!(copy.observe(at(1), &local()), Some(Offset(10)));

        let fetched = Fetched { start: Offset(start), ..response(end, end, records) };
        let bytes = copy.on_fetched(at(1), &local(), &LIMITS, &fetched).appends.concat();
        let headers: Vec<_> = batches(&bytes).map(|batch| batch.unwrap().0).collect();
        assert_eq!(headers.last().unwrap().next_offset().0, end);
        assert!(copy.causes(at(1)).map(|cause| cause.kind).eq([CauseKind::Skipped]));
        headers
            .into_iter()
            .filter(is_gap_marker)
            .map(|one| (one.base_offset.0, one.producer_id.0))
            .collect::<Vec<_>>()
    };
    assert_eq!(markers(30, 32, &[batch(30, 3), batch(31, 3)].concat()), [(28, 5), (29, 6)]);
    assert_eq!(markers(30, 30, &[]), [(28, 5), (29, 6)]);
    assert_eq!(markers(11, 12, &batch(11, 3)), [(10, 5)]);
}

#[test]
fn only_an_offset_that_stays_out_of_range_is_lost() {
    let refuse = |copy: &mut PartitionCopy| {
        copy.on_out_of_range();
        copy.on_start(at(1), &local(), Vec::new(), Offset(0));
        copy.step(at(100), Offset(10))
    };
    let mut copy = compared();
    for _ in 0..30 {
        assert_eq!(refuse(&mut copy), Step::Validate);
        copy.on_unchanged(at(1), &local());
    }
    assert!(
        (0..99).all(|_| refuse(&mut copy) == Step::Validate),
        "the epochs show that the source has the offset"
    );
    let mut copy = validated((-1, -1));
    assert_eq!((0..30).position(|_| refuse(&mut copy) == Step::Wait), Some(24));
    assert_eq!(copy.final_cause().unwrap().kind, CauseKind::Diverged);
}

#[test]
fn effective_settings_are_copied_where_they_differ() {
    let values = [
        ("retention.ms", "-1"),
        ("cleanup.policy", "delete"),
        ("min.insync.replicas", "2"),
        ("segment.bytes", "100"),
    ];
    let source = values.map(|(key, value)| SourceSetting {
        key: key.into(),
        value: value.into(),
        is_on_topic: false,
    });
    let none = &ConfigMap::new();
    let local =
        Layers { topic: none, dynamic_broker: none, dynamic_default: none, static_broker: none };
    assert_eq!(settings_to_copy(&source, &local), [("retention.ms".to_owned(), "-1".to_owned())]);
}

#[test]
fn a_setting_of_the_topic_is_copied_although_it_equals_the_default() {
    let pair = ("cleanup.policy".to_owned(), "delete".to_owned());
    let source = [SourceSetting { key: pair.0.clone(), value: pair.1.clone(), is_on_topic: true }];
    assert_eq!(settings_to_copy(&source, &Layers::defaults()), std::slice::from_ref(&pair));

    let topic = &ConfigMap::from_iter([pair]);
    assert_eq!(settings_to_copy(&source, &Layers { topic, ..Layers::defaults() }), []);
}

#[test]
fn every_mutation_is_detected_by_a_test() {
    let detected_by: [(&str, fn()); 6] = [
        ("skip_last_record_comparison", last_record::another_record_stops_the_copy_for_good),
        ("skip_source_validation", a_changed_history_stops_the_copy_for_good),
        ("fill_gap_of_empty_response", gaps_become_placeholders_and_epochs_ascend),
        ("continue_stale_partition", removed_records_after_a_long_lag_are_stale),
        ("ignore_source_topic_id", a_changed_history_stops_the_copy_for_good),
        ("skip_broker_defaults", effective_settings_are_copied_where_they_differ),
    ];
    assert_eq!(mutations::ALL.len(), detected_by.len());
    for (mutation, test) in detected_by {
        assert!(is_detected_by(mutation, test), "mutation {mutation} is not detected");
    }
}

#[test]
fn an_append_keeps_no_more_memory_than_its_length() {
    let limits = Limits { append_bytes: 1 << 20, ..LIMITS };
    let small = batch(0, 1);
    let mut appends = Appends::after(Offset::ZERO, EPOCH);
    // The rest of the response is the start of a large batch.
    appends.push(&BatchHeader::of(&small).unwrap(), &small, 1 << 20, &limits).unwrap();

    let append = Vec::from(appends.finish().remove(0));
    assert_eq!(append.capacity(), small.len());
}
