//! Tests of the formats and decisions, and of the mutations that they detect.

mod collection;
mod deletions;
mod repairs;

use std::collections::BTreeMap;
use std::time::Duration;

use bytes::Bytes;
use chronik_metadata::MetadataImage;
use chronik_metadata::record::{self, Change, TierCatalog, TierKind, TierObject, TierPointer};
use chronik_protocol::batch::BatchBuilder;
use chronik_types::mutations::is_detected_by;
use chronik_types::{Monotonic, Offset, Timestamp, TopicId, TopicPartition, Uuid};
use proptest::prelude::*;

use super::catalog::{Catalog, due_base, foreign, to_restore};
use super::names::ObjectName;
use super::*;

const SIZES: Sizes = Sizes { object_bytes: 1_000, block_bytes: 100, list_len: 3 };
const TP: TopicPartition = TopicPartition { topic_id: TopicId(Uuid([1; 16])), partition: 0 };
const CLUSTER: Uuid = Uuid([7; 16]);

/// An object with one record, in format 1, because the golden files have its checksum.
fn object(offset: i64, time: i64, earlier: Vec<TierObject>) -> (TierObject, Trailer, Bytes) {
    let mut batch = BatchBuilder::new().base_offset(Offset(offset));
    batch.append(Timestamp(time), None, Some(b"value"), &[]).unwrap();
    let mut builder = ObjectBuilder::new(offset);
    builder.push(batch.build().unwrap().freeze());
    let named =
        TierObject { cluster_id: CLUSTER.into(), random: offset as u64, ..Default::default() };
    let aborted = vec![Aborted { producer_id: 5, first: offset, last: offset + 9 }];
    let (object, trailer, chunks) = builder.finish(named, aborted, earlier, Vec::new());

    // Without an open transaction, only the last byte of an object shows its format.
    let mut bytes = chunks.concat();
    *bytes.last_mut().unwrap() = 1;
    let trailer_crc = chronik_types::crc32c(&bytes[object.trailer_position as usize..]);
    (TierObject { trailer_crc, ..object }, trailer, bytes.into())
}

fn image(changes: impl IntoIterator<Item = Change>) -> MetadataImage {
    let topic_id = TP.topic_id.into();
    let partitions = record::AddPartitions {
        topic_id,
        replication_factor: 1,
        replicas: vec![1],
        ..Default::default()
    };
    let topic = [
        Change::Topic(record::Topic { topic_id, name: "t".into() }),
        Change::AddPartitions(partitions),
    ];
    let mut image = MetadataImage::default();
    topic.into_iter().chain(changes).for_each(|change| image.replay(&change.into()).unwrap());
    image
}

fn catalog(number: u64, random: u64) -> TierCatalog {
    TierCatalog { number, time_ms: number as i64 * 1_000, random }
}

#[test]
fn an_object_of_format_1_is_read_and_each_damaged_byte_is_detected() {
    let (earlier, ..) = object(7, 2, Vec::new());
    let (object, trailer, bytes) = object(8, 3, vec![earlier]);
    assert_eq!(trailer.aborted.len(), 1);
    chronik_golden::check("tier/object-1", "object", &bytes);
    let read = |bytes: Bytes| {
        let at = bytes.len().min(Trailer::span(&object).start as usize);
        assert_eq!(Trailer::read(&object, &bytes[at..])?, trailer);
        Block::split(&trailer.blocks, bytes)
    };
    assert_eq!(read(bytes.clone()), Ok(vec![bytes.slice(..object.bytes as usize)]));
    for position in 0..bytes.len() {
        let mut damaged = bytes.to_vec();
        damaged[position] ^= 1;
        assert_eq!(read(damaged.into()), Err(Damage::Checksum));
        assert_eq!(read(bytes.slice(..position)), Err(Damage::Short));
    }
}

#[test]
fn a_list_with_an_object_of_another_topic_matches_its_golden_file() {
    let foreign =
        TierObject { origin: Some(TopicId(Uuid([2; 16])).into()), ..object(7, 2, Vec::new()).0 };
    let named = TierObject { cluster_id: CLUSTER.into(), generation: 4, ..Default::default() };
    let (list, trailer, chunks) =
        ObjectBuilder::new(8).finish(named, Vec::new(), vec![foreign], Vec::new());

    let bytes = chunks.concat();
    chronik_golden::check("tier/object-3", "list", &bytes);
    assert_eq!((bytes.last(), Trailer::read(&list, &bytes)), (Some(&3), Ok(trailer)));
}

#[test]
fn a_catalog_matches_its_golden_file_and_has_no_mirrors() {
    let pointer =
        with_object(&TierPointer::empty(TP, TierKind::Tiered, 1, 7), object(7, 2, Vec::new()).0, 4);
    let changes = [Change::TierPointer(Box::new(pointer)), Change::TierCatalog(catalog(1, 2))];
    let mirror = Change::Mirror(Box::new(record::Mirror {
        sealed_source: b"secret".into(),
        ..Default::default()
    }));
    let plain = Catalog {
        defaults: [("retention.ms".into(), "-1".into())].into(),
        image: image(changes.clone()),
    };
    let written =
        Catalog { image: image(changes.into_iter().chain([mirror])), ..plain.clone() }.write();
    let bytes = Bytes::from(written.concat());
    chronik_golden::check("tier/catalog-1", "catalog", &bytes);
    assert_eq!(Catalog::read(&bytes).as_ref(), Ok(&plain));
    for position in 0..bytes.len() {
        assert!(Catalog::read(&bytes.slice(..position)).is_err());
    }
}

#[test]
fn only_names_that_brokers_write_are_parsed() {
    let name = ObjectName { tp: TP, generation: 3, catalog: 4, random: 255 };
    let whole = "BwcHBwcHBwcHBwcHBwcHBw/data/AQEBAQEBAQEBAQEBAQEBAQ/0/3-4-00000000000000ff";
    assert_eq!(
        (name.under(CLUSTER).as_str(), ObjectName::parse(CLUSTER, whole)),
        (whole, Some(name))
    );
    for other in
        [format!("{whole}.bak"), whole.replace("/3-", "/03-"), whole.replace("data", "data/old")]
    {
        assert_eq!(ObjectName::parse(CLUSTER, &other), None);
    }
    let whole = "BwcHBwcHBwcHBwcHBwcHBw/catalogs/000000000002-2000-0000000000000009";
    assert_eq!(names::parse_catalog(CLUSTER, whole), Some(catalog(2, 9)));
    assert_eq!(names::parse_catalog(Uuid::ZERO, whole), None);
}

/// A tier with the objects 0 to 9, whose last record has epoch 4, and a log that continues it.
fn tier_and_log() -> (TierPointer, LocalLog) {
    let pointer =
        with_object(&TierPointer::empty(TP, TierKind::Tiered, 1, 0), object(9, 2, Vec::new()).0, 4);
    (
        pointer,
        LocalLog {
            start: 5,
            end: 12,
            epoch_before_tier_end: 4,
            purged_end: 10,
            compacted_end: 0,
            bytes: 0,
        },
    )
}

#[test]
fn a_log_continues_a_tier_if_it_has_its_last_record_or_starts_after_it() {
    let (pointer, log) = tier_and_log();
    assert!(continues(&pointer, &log));
    assert!(!continues(&pointer, &LocalLog { end: 9, ..log }));
    assert!(!continues(&pointer, &LocalLog { epoch_before_tier_end: 3, ..log }));
    assert!(continues(&pointer, &LocalLog { start: 10, epoch_before_tier_end: -1, ..log }));
    assert!(!continues(&with_start(&pointer, 13), &log));
}

#[test]
fn a_backup_begins_again_if_it_would_lack_tombstones_or_is_too_large() {
    let (pointer, log) = tier_and_log();
    assert!(!must_copy_again(&pointer, &log, SIZES));
    assert!(must_copy_again(&pointer, &LocalLog { purged_end: 11, ..log }, SIZES));
    assert!(must_copy_again(&TierPointer { bytes: 1_001, ..pointer }, &log, SIZES));
}

#[test]
fn a_catalog_of_a_clone_is_foreign_until_a_claim_or_the_next_base() {
    let own = [1, 2, 3].map(|number| catalog(number, 1));
    let state = |first_catalog, claimed| {
        let state = Change::TierState(Box::new(record::TierState {
            first_catalog,
            claimed,
            restore: None,
            collected: 0,
        }));
        image(own.map(Change::TierCatalog).into_iter().chain([state]))
    };
    let listed = [own[0], own[1], catalog(2, 9), own[2]];
    assert_eq!(foreign(&state(0, 0), &own), None);
    assert_eq!(foreign(&state(2, 1), &listed), Some(&listed[2]));
    assert_eq!((foreign(&state(0, 2), &listed), foreign(&state(3, 0), &listed)), (None, None));
    let base = |first, now_ms| due_base(&state(first, 0), &listed, now_ms, Duration::from_secs(4));
    assert_eq!([base(0, 5_500), base(0, 6_500), base(2, 6_500)], [None, Some(own[1]), None]);

    let after_claim = |now_ms| due_base(&state(0, 2), &listed, now_ms, Duration::from_secs(4));
    assert_eq!([after_claim(6_500), after_claim(7_500)], [None, Some(own[2])]);
}

#[test]
fn a_restore_takes_the_last_catalog_also_after_a_clock_was_ahead() {
    let listed = [(1, 100), (2, 9_000), (3, 300), (4, 400), (1_004, 100)]
        .map(|(number, time_ms)| TierCatalog { number, time_ms, random: 0 });
    let selected = |at_ms| to_restore(&listed, at_ms).map(|catalog| catalog.number);
    assert_eq!(selected(None), Some(4));
    let times = [99, 100, 399, 400, 9_000].map(Some);
    assert_eq!(times.map(selected), [None, Some(1), Some(3), Some(4), Some(4)]);
}

#[test]
fn an_upload_is_due_when_records_fill_an_object_or_have_waited() {
    let (pointer, local) = tier_and_log();
    let sizes = Sizes { object_bytes: 100, block_bytes: 10, list_len: 3 };
    let takes_all = |records: i64, bytes, waited_ms| {
        let pending = Pending {
            end: Offset(pointer.end + records),
            bytes,
            is_damaged: false,
            is_awaited: false,
        };
        let now = Timestamp(pointer.uploaded_ms + waited_ms);
        Upload::due(
            &pointer,
            &local,
            pending,
            UploadTimes { now, interval: Duration::from_secs(1), removal: Duration::MAX },
            sizes,
        )
        .map(|it| it.takes_all)
    };
    assert_eq!([takes_all(0, 0, 1_000), takes_all(1, 99, 999)], [None, None]);
    assert_eq!([takes_all(1, 100, 999), takes_all(1, 1, 1_000)], [Some(false), Some(true)]);
}

#[test]
fn the_objects_of_a_backup_follow_its_size_and_not_its_age() {
    let (pointer, log) = tier_and_log();
    let sizes = Sizes { object_bytes: 16 << 20, block_bytes: 1 << 20, list_len: 256 };
    let copies_again = |uploads: u64, bytes: u64| {
        let aged =
            TierPointer { generation: pointer.lowest_generation() + uploads, ..pointer.clone() };
        must_copy_again(&aged, &LocalLog { bytes, ..log }, sizes)
    };
    assert!(!copies_again(64, 5 << 20) && copies_again(65, 5 << 20));
    assert!(!copies_again(1_024, 1 << 30) && copies_again(1_025, 1 << 30));
}

#[test]
fn a_backup_follows_a_removal_after_one_interval_for_each_object_or_at_the_limit() {
    let (pointer, log) = tier_and_log();
    let copies_again = |compacted_end: i64, (stored, local, seconds): (u64, u64, i64)| {
        let pointer =
            TierPointer { kind: TierKind::Backup.into(), bytes: stored, ..pointer.clone() };
        let pending =
            Pending { end: Offset(pointer.end), bytes: 0, is_damaged: false, is_awaited: false };
        let times = UploadTimes {
            now: Timestamp(seconds * 1_000),
            interval: Duration::from_secs(1),
            removal: Duration::from_secs(9),
        };
        let upload = Upload::due(
            &pointer,
            &LocalLog { start: 0, bytes: local, compacted_end, ..log },
            pending,
            times,
            SIZES,
        );
        upload.is_some_and(|it| it.base.newest.is_none() && it.base.copied_ms == times.now.0)
    };
    assert_eq!(
        [(500, 499, 1), (2_500, 2_499, 3), (50_000, 49_999, 9)].map(|case| copies_again(0, case)),
        [true; 3]
    );
    assert_eq!(
        [(500, 500, 99), (2_500, 2_499, 2), (50_000, 49_999, 8)].map(|case| copies_again(0, case)),
        [false; 3]
    );
    assert!(copies_again(9, (500, 501, 1)) && !copies_again(9, (500, 501, 0)));
}

#[test]
fn local_records_go_only_below_an_old_end_in_a_store_that_is_written() {
    let mut ends = SeenEnds::default();
    let mut limit = |(seconds, end, is_written)| {
        ends.local_limit(
            Monotonic(Duration::from_secs(seconds)),
            Offset(end),
            Duration::from_secs(8),
            is_written,
        )
        .0
    };
    let seen = [
        (0, 10, true),
        (7, 20, true),
        (8, 20, true),
        (15, 20, false),
        (15, 20, true),
        (16, 5, true),
    ];
    assert_eq!(seen.map(&mut limit), [0, 0, 10, 0, 20, 5]);
}

#[test]
fn a_broker_owns_the_store_while_it_lists_and_has_read_an_own_catalog_and_knows_no_other() {
    let own = catalog(1, 1);
    let now = Monotonic::default();
    let mut listing = Listing::default();
    let image = image([Change::TierCatalog(own)]);
    assert_eq!(
        (listing.update(&image, vec![own], now), listing.is_owner(&image)),
        (Some(own), false)
    );
    listing.has_read = true;
    let mut owns = |listed| {
        listing.update(&image, listed, now);
        (listing.is_owner(&image), listing.may_write(&image))
    };
    assert_eq!([owns(vec![own]), owns(vec![])], [(true, true), (false, false)]);
    assert_eq!([owns(vec![own, catalog(2, 9)]), owns(vec![own])], [(false, false); 2]);
}

#[test]
fn a_cluster_without_objects_adopts_an_empty_store_after_a_start() {
    let image = image([Change::TierCatalog(catalog(1, 1))]);
    let mut listing = Listing::default();
    listing.update(&image, Vec::new(), Monotonic::default());
    assert!(listing.may_write(&image));
}

#[test]
fn throttled_requests_share_one_growing_pause() {
    let mut shared_pause = SharedPause::default();
    let at = |ms| Monotonic(Duration::from_millis(ms));
    [0, 1, 2, 100].into_iter().for_each(|ms| shared_pause.on_throttled(at(ms)));
    assert_eq!(shared_pause.wait(at(100), 0), Duration::from_millis(200));
    assert_eq!(shared_pause.wait(at(300), 0), Duration::ZERO);
}

proptest! {
    /// Each step uploads an object with a timestamp, and can delete records or apply retention.
    #[test]
    fn lists_and_retention_agree_with_a_plain_list(
        steps in prop::collection::vec((0..100i64, 0..20u8, 0..100i64), 1..60),
    ) {
        let mut pointer = TierPointer::empty(TP, TierKind::Tiered, 0, 0);
        let mut trailers = BTreeMap::<u64, Trailer>::new();
        let mut plain = Vec::<TierObject>::new();
        for (time, action, value) in steps {
            let earlier = pointer.newest.map(|last| earlier_after(&last, &trailers[&last.random], pointer.log_start, SIZES));
            let (object, trailer, _) = object(pointer.end, time, earlier.unwrap_or_default());
            trailers.insert(object.random, trailer);
            plain.push(object);
            pointer = with_object(&pointer, object, 0);
            if action == 0 {
                pointer = with_start(&pointer, (pointer.log_start + value % 4).min(pointer.end));
                plain.retain(|object| object.end > pointer.log_start);
            } else if action < 4 {
                let (ms, bytes) = if action == 1 { (-1, value * 20) } else { (value, -1) };
                let retention = Retention { ms, bytes, now_ms: 100, later_bytes: 30, held_from: i64::MAX };
                let before = pointer.clone();
                let mut objects = Objects::new(&pointer, 0);
                pointer = loop {
                    match retention.trim(&before, &mut objects, &UploadedAt::new()) {
                        Trimmed::Done(trimmed) => break *trimmed,
                        Trimmed::Expand(list) => objects.expand(&trailers[&list.random]),
                        Trimmed::Date(_) => unreachable!("all objects have timestamps"),
                    }
                };
                let size = |objects: &[TierObject]| objects.iter().map(|object| object.bytes).sum::<u64>();
                while plain.first().is_some_and(|first| match action {
                    1 => size(&plain[1..]) + 30 >= bytes as u64,
                    _ => 100 - first.max_timestamp > ms,
                }) {
                    plain.remove(0);
                }
                prop_assert_eq!((pointer.bytes, pointer.oldest), (size(&plain), plain.first().copied()));
                prop_assert!(pointer == before || retention.is_due(&before));
                prop_assert!(plain.is_empty() || retention.check_all(&before).is_err());
            }
            let mut objects = Objects::new(&pointer, value / 2);
            let mut found = Vec::new();
            let mut reads = 0;
            while let Some(first) = objects.first() {
                if first.is_list {
                    reads += usize::from(found.is_empty());
                    objects.expand(&trailers[&first.random]);
                } else {
                    found.push(first);
                    objects.skip();
                }
            }
            prop_assert!(reads <= 2);
            prop_assert_eq!(found, plain.iter().filter(|one| one.end > value / 2).copied().collect::<Vec<_>>());
        }
    }
}

#[test]
fn every_mutation_is_detected_by_a_test() {
    let detected_by: [(&str, fn()); 8] = [
        (
            "only_aborted_with_marker",
            an_object_of_format_1_is_read_and_each_damaged_byte_is_detected,
        ),
        ("skip_block_crc", an_object_of_format_1_is_read_and_each_damaged_byte_is_detected),
        (
            "skip_tier_comparison",
            a_log_continues_a_tier_if_it_has_its_last_record_or_starts_after_it,
        ),
        ("collect_later_generation", collection::an_object_of_a_later_generation_stays),
        ("collect_new_topic", collection::an_object_of_a_later_topic_stays),
        ("collect_restored_topic", collection::the_objects_of_a_restore_stay_until_a_base_has_it),
        ("ignore_foreign_catalog", a_catalog_of_a_clone_is_foreign_until_a_claim_or_the_next_base),
        ("ignore_purged_end", a_backup_begins_again_if_it_would_lack_tombstones_or_is_too_large),
    ];
    assert_eq!(mutations::ALL.len(), detected_by.len());
    for (mutation, test) in detected_by {
        assert!(is_detected_by(mutation, test), "mutation {mutation} is not detected");
    }
}
