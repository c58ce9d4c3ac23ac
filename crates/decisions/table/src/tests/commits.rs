//! Rounds and maintenance against a model, the stored formats, and positions.

use chronik_metadata::MetadataImage;
use chronik_metadata::record::{Change, TableCommit, TablePosition, TierPointer};
use chronik_types::{LeaderEpoch, Offset};

use super::*;
use crate::garbage::{Base, UsedFiles, Verdict};
use crate::names::FileName;
use crate::position::{
    LogState, Resumption, after_check, after_read, give_up, lost_among, outdated, restored, resume,
    to_commit,
};

#[test]
fn a_table_equals_its_model_through_rounds_and_merges() {
    for seed in 0..6 {
        let mut random = StdRng::seed_from_u64(seed);
        let mode = [TableMode::Append, TableMode::Latest][seed as usize % 2];
        // The small memory gives files with several row groups.
        let mut table =
            Table { memory: [8_000, 1 << 20][seed as usize / 2 % 2], ..Table::new(mode) };
        let mut model = BTreeMap::new();
        let mut offset = 0;
        for round in 0..24 {
            let removed = (mode.is_keyed() && random.random_ratio(1, 12)).then_some(0..i64::MAX);
            model.retain(|(partition, _), _| *partition != 0 || removed.is_none());
            let mut all = Vec::new();
            for _ in 0..random.random_range(1..20) {
                offset += 1;
                let partition = random.random_range(0..2);
                let key = random.random_range(0..60_i64);
                let field = random.random_range(0..=round / 10);
                let value =
                    random.random_ratio(4, 5).then(|| format!(r#"{{"f{field}":{offset}}}"#));
                let count = random.random_range(0..3);
                let headers = vec![r#"{key: "h", value: null}"#; count].join(", ");
                let columns =
                    value.as_ref().map_or(String::new(), |_| format!("f{field}={offset}.0 "));
                let identity = (partition, if mode.is_keyed() { key } else { offset });
                match value.is_some() || !mode.is_keyed() {
                    true => model.insert(
                        identity,
                        format!("{columns}_kafka_offset={offset} _kafka_headers=[{headers}]"),
                    ),
                    false => model.remove(&identity),
                };
                all.push((
                    partition,
                    offset,
                    key.to_be_bytes(),
                    value,
                    count,
                    random.random_range(0..2) * DAY_MS,
                ));
            }
            let two_headers = [(&b"h"[..], None); 2];
            let records =
                all.iter().map(|(partition, offset, key, value, count, timestamp)| Record {
                    partition: *partition,
                    offset: *offset,
                    timestamp: *timestamp,
                    key: Some(key),
                    value: value.as_ref().map(String::as_bytes),
                    headers: &two_headers[..*count],
                });
            table.round(&records.collect::<Vec<_>>(), removed);
            table.maintain(-1, false);
            let mut rows: Vec<_> = table
                .rows()
                .iter()
                .map(|row| {
                    text(row, |name| {
                        name.starts_with('f') || ["_kafka_offset", "_kafka_headers"].contains(&name)
                    })
                })
                .collect();
            let mut expected: Vec<_> = model.values().cloned().collect();
            rows.sort();
            expected.sort();
            assert_eq!(rows, expected, "seed {seed}, round {round}");
        }
        assert!(
            table.state().manifests.len() < 16 && table.pointer.files < 40,
            "seed {seed}: {:?}",
            table.pointer
        );
    }
}

#[test]
fn the_history_follows_its_time_and_keeps_exactly_its_files() {
    let mut table = Table { history_ms: 10 * 60_000, ..Table::new(TableMode::Latest) };
    for round in 0..30_u8 {
        let keys = [[round % 7], [round]];
        table.round(
            &keys.each_ref().map(|key| Record {
                key: Some(key),
                value: Some(b"1"),
                ..Record::default()
            }),
            None,
        );
        table.maintain(-1, false);
        table.now_ms += 60_000;
    }

    let metadata = table.state().metadata;
    let mut reached = std::collections::BTreeSet::from([table.pointer.metadata_file.clone()]);
    reached.extend(metadata.earlier_files().chain(metadata.manifest_lists()).map(str::to_owned));
    for manifest in metadata.manifest_lists().flat_map(|list| table.manifests(list)) {
        reached
            .extend(manifest.entries.into_iter().map(|file| file.name).chain([manifest.file.name]));
    }
    let oldest = table.manifests(metadata.manifest_lists().next().unwrap());
    let used = UsedFiles::of(&table.pointer, &metadata, oldest.iter()).unwrap();
    assert!(table.store.keys().filter(|name| used.contains(name)).eq(&reached));
    assert!(metadata.manifest_lists().count() > 10 && reached.len() < table.store.len());

    table.now_ms += table.history_ms;
    table.maintain(-1, false);
    assert_eq!(table.state().metadata.manifest_lists().count(), 1);
}

#[test]
fn a_long_history_is_compressed() {
    let mut table = Table::new(TableMode::Append);
    let mut state = table.state();
    for _ in 0..500 {
        state.columns.counters.version += 1;
        let (pointer, files) =
            state.commit(Changes::default(), &mut table.namer(), table.now_ms, DAY_MS).unwrap();
        table.pointer = pointer;
        table.store = files.into_iter().collect();
        if table.pointer.metadata_file.ends_with(".gz.metadata.json") {
            break;
        }
    }

    let name = &table.pointer.metadata_file;
    assert!(
        name.contains(&format!("/metadata/{:05}-", table.pointer.generation))
            && table.store[name].len() < 30_000,
        "{name}"
    );
    assert!(table.state().metadata.manifest_lists().count() > 100);
}

#[test]
fn an_update_reads_one_block_of_each_file() {
    let mut table = Table::new(TableMode::Latest);
    let keys: Vec<_> = (0..20_000_u32).map(u32::to_be_bytes).collect();
    let records: Vec<_> = keys
        .iter()
        .map(|key| Record { key: Some(key), value: Some(b"1"), ..Record::default() })
        .collect();
    table.round(&records, None);
    let files = table.pointer.files;
    table.round(&records[17_000..17_001], None);
    assert_eq!((table.searched_bytes, table.pointer.rows), (files * 4096, 20_000));
}

#[test]
fn a_verification_covers_the_index() {
    let mut table = Table::new(TableMode::Latest);
    table.add(&["1"]);
    let data = table.state().data_files()[0].0.clone();
    let location = table.stored(&data).index.unwrap();
    for at in location.blocks().chain(location.directory()) {
        let mut bytes = table.store[&data.name].to_vec();
        bytes[at as usize] ^= 1;
        assert!(
            Stored::open(&data.name, data.bytes, bytes.into()).unwrap().verify().is_err(),
            "{at}"
        );
    }
}

#[test]
fn a_check_deletes_only_the_rows_at_its_offsets() {
    let mut table = Table::new(TableMode::Latest);
    let record =
        |(offset, key)| Record { offset, key: Some(key), value: Some(key), ..Record::default() };
    table.round(&[(0, &b"1"[..]), (1, b"2"), (2, b"3")].map(record), None);
    table.round(&[], Some(1..2));
    assert_eq!(table.texts(), ["value=1.0", "value=3.0"]);
}

#[test]
fn a_key_of_debezium_is_the_same_with_another_schema() {
    for (mode, rows) in [(TableMode::Debezium, 2), (TableMode::Latest, 4)] {
        let mut table = Table::new(mode);
        for of in ["int", "long"] {
            let avro = table.registry.encode(Format::Avro, &format!(r#""{of}""#), "1");
            let envelope = format!(r#"{{"schema":{{"type":"{of}"}},"payload":2}}"#);
            let value = Some(&br#"{"op":"u","after":{"a":1}}"#[..]);
            table.round(
                &[&avro[..], envelope.as_bytes()].map(|key| Record {
                    key: Some(key),
                    value,
                    ..Record::default()
                }),
                None,
            );
        }
        assert_eq!(table.rows().len(), rows);
    }
}

#[test]
fn a_key_of_debezium_is_the_same_when_its_schema_becomes_known() {
    let mut table = Table::new(TableMode::Debezium);
    let key = Registry::default().encode(Format::Avro, r#""int""#, "1");
    let record = Record {
        key: Some(&key),
        value: Some(br#"{"op":"u","after":{"a":1}}"#),
        ..Record::default()
    };
    table.round(&[record], None);
    table.registry.encode(Format::Avro, r#""int""#, "1");
    table.round(&[record, record], None);
    assert_eq!(table.rows().len(), 1);
}

#[test]
fn merges_of_a_trickle_delay_retention_by_at_most_a_quarter() {
    let mut table = Table::new(TableMode::Append);
    // All rows are in the partition of one day.
    for _ in 0..100 {
        table.round(&[Record { timestamp: table.now_ms, ..Record::default() }], None);
        table.maintain(40_000, false);
        table.now_ms += 1_000;
    }
    assert!(
        (40..=51).contains(&table.pointer.rows) && table.pointer.files < 25,
        "{:?}",
        table.pointer
    );
}

#[test]
fn a_merge_does_not_join_rows_that_are_small_only_in_their_files() {
    let text = format!(r#""{}""#, "x".repeat(3 << 20));
    let items = format!("[{}0]", "0,".repeat(100_000));
    for (schema, value) in [(r#""string""#, text), (r#"{"type":"array","items":"long"}"#, items)] {
        let mut table = Table::new(TableMode::Append);
        let value = table.registry.encode(Format::Avro, schema, &value);
        (0..8).for_each(|_| table.add(&[&value]));
        table.maintain(-1, false);
        let state = table.state();
        let [(file, _)] = state.data_files()[..] else { panic!("{:?}", table.pointer) };
        assert_eq!(
            SerializedFileReader::new(table.store[&file.name].clone()).unwrap().num_row_groups(),
            2
        );
    }
}

#[test]
fn a_deleted_row_leaves_its_file_after_a_day() {
    let mut table = Table::new(TableMode::Latest);
    let keys: Vec<_> = (0..10).map(|key| [key]).collect();
    table.round(
        &keys
            .iter()
            .map(|key| Record { key: Some(key), value: Some(b"1"), ..Record::default() })
            .collect::<Vec<_>>(),
        None,
    );
    table.round(&[Record { key: Some(&[0]), ..Record::default() }], None);
    for (hours, files) in [(23, 2), (2, 1)] {
        table.now_ms += hours * DAY_MS / 24;
        table.maintain(-1, true);
        assert_eq!((table.pointer.files, table.rows().len()), (files, 9));
    }
}

#[test]
fn snapshots_are_dated_back_but_in_order_when_the_clock_jumps() {
    let mut table = Table::new(TableMode::Append);
    for now_ms in [50_000, 10_000, 70_000] {
        table.now_ms = now_ms;
        table.add(&["1"]);
    }
    table.now_ms = 30_000;
    table.maintain(-1, false);
    let json: serde_json::Value =
        serde_json::from_slice(&table.store[&table.pointer.metadata_file]).unwrap();
    let times = |key: &str| {
        json[key]
            .as_array()
            .unwrap()
            .iter()
            .map(|one| one["timestamp-ms"].as_i64().unwrap())
            .collect::<Vec<_>>()
    };
    assert_eq!([times("snapshots"), times("metadata-log")], [[4_999, 5_000, 24_999]; 2]);
}

/// The bytes of Parquet files depend on the versions of libraries, so the samples are only read.
/// They have the values 1 and 2 of the key `a`, and 3 of `b`.
#[test]
fn the_files_of_format_1_stay_readable() {
    const FILE: &str = "tables/format-1";
    let mut table = Table::new(TableMode::Latest);
    let record = |key, value: &'static str| Record {
        key: Some(key),
        value: Some(value.as_bytes()),
        ..Record::default()
    };
    let names = String::from_utf8(chronik_golden::read(FILE, "names")).unwrap();
    table.store = names
        .split(' ')
        .map(|name| (name.to_owned(), chronik_golden::read(FILE, name).into()))
        .collect();
    table.pointer.generation = 1;
    table.pointer.metadata_file =
        names.split(' ').find(|name| name.ends_with(".json")).unwrap().to_owned();
    table.round(&[record(b"b", r#"{"n":4}"#)], None);
    table.maintain(-1, true);
    let mut rows = table.texts();
    rows.sort();
    assert_eq!(rows, ["n=2.0", "n=4.0"]);
}

#[test]
fn each_damaged_byte_is_detected_before_it_is_parsed() {
    let mut table = Table::new(TableMode::Append);
    table.add(&[r#"{"a":"text"}"#]);
    let state = table.state();
    let data = state.data_files()[0].0.clone();
    let manifest = &state.manifests[0].file;
    let damaged = |name: &str, at: usize| {
        let mut bytes = table.store[name].to_vec();
        bytes[at] ^= 0x55;
        Bytes::from(bytes)
    };
    let merge = |file| {
        let options = RewriteOptions::new(table.mode, &state.columns, MERGE_BYTES);
        Rewrite::new(&data, vec![RewriteInput::new(file, &[])], Purpose::Merge, options)?
            .next_file(&mut table.namer())
    };
    // No reader needs the magic at the start.
    for at in 4..data.bytes as usize {
        let opened = Stored::open(&data.name, data.bytes, damaged(&data.name, at));
        assert!(matches!(opened.and_then(merge), Err(Error::Checksum)), "{at}");
    }
    let verify = |bytes| Stored::open(&data.name, data.bytes, bytes)?.verify();
    verify(table.store[&data.name].clone()).unwrap();
    for at in 0..data.bytes as usize {
        assert!(verify(damaged(&data.name, at)).is_err(), "{at}");
    }
    let list = state.metadata.manifest_lists().next().unwrap();
    let metadata = &table.pointer.metadata_file;
    assert!(matches!(
        Manifest::read(manifest.clone(), &damaged(&manifest.name, 9)),
        Err(Error::Checksum)
    ));
    assert!(matches!(ManifestFile::read_list(list, &damaged(list, 9)), Err(Error::Checksum)));
    assert!(matches!(Metadata::read(metadata, damaged(metadata, 9)), Err(Error::Checksum)));
}

#[test]
fn only_files_that_no_later_commit_can_add_are_decided() {
    let mut table = Table::new(TableMode::Append);
    let created = table.pointer.clone();
    table.add(&["1"]);
    let own = table.namer().cluster;
    let is_decided = |catalog: &MetadataImage, number| {
        Base { cluster: own, taken_over: &[], catalog, number }
            .verdict(&table.pointer.metadata_file)
            != Verdict::Keep
    };
    let base = |pointer: &TablePointer| {
        let mut image = MetadataImage::default();
        image
            .replay(
                &Change::TableCommit(Box::new(TableCommit {
                    pointer: pointer.clone(),
                    positions: Vec::new(),
                }))
                .into(),
            )
            .unwrap();
        image
    };
    assert!(is_decided(&base(&table.pointer), 0) && !is_decided(&base(&created), 99));
    let predecessor =
        base(&TablePointer { table_id: Uuid([2; 16]).into(), generation: 9, ..created });
    assert!(is_decided(&predecessor, 8) && !is_decided(&predecessor, 7));
    for (taken_over, verdict) in [(&[][..], Verdict::Keep), (&[own], Verdict::Delete)] {
        let copy = Base { cluster: Uuid([3; 16]), taken_over, catalog: &predecessor, number: 8 };
        assert_eq!(copy.verdict(&table.pointer.metadata_file), verdict);
    }
    for other in [
        "a.b/../x",
        "a.b/AQEBAQEBAQEBAQEBAQEBAQ/data/x.parquet",
        &table.pointer.metadata_file.replace("metadata/", "data/"),
    ] {
        assert_eq!(FileName::parse(&format!("tables/{other}")).or(FileName::parse(other)), None);
    }
}

#[test]
fn a_position_follows_gaps_divergences_and_purges() {
    let log = LogState { replica: 1, start: 2, epoch_end: 20, ..LogState::default() };
    let at = |offset| TablePosition { offset, ..TablePosition::default() };
    let from = |from| Resumption { from, ..Resumption::default() };
    assert_eq!(
        [None, Some(at(9))].map(|position| resume(position, &log, true)),
        [from(2), from(9)]
    );
    assert_eq!(resume(Some(at(0)), &log, false), Resumption { lost: 2, ..from(2) });
    let diverged = |at| Resumption { has_diverged: true, has_own_rows: true, ..from(at) };
    assert_eq!(resume(Some(at(25)), &log, false), diverged(20));
    // After two unclean elections, the log can be longer than the one that the table has read.
    let other = LogState { lacks_epoch: true, ..log };
    assert_eq!(resume(Some(at(9)), &other, false), diverged(9));
    let purged = LogState { purged_end: 10, ..log };
    let check = Resumption { unchecked: 7, ..from(9) };
    let within = after_read(at(0), Offset(9), LeaderEpoch::ZERO, &purged);
    assert_eq!(
        [false, true].map(|is_keyed| resume(Some(at(9)), &purged, is_keyed)),
        [from(9), check]
    );
    assert_eq!(
        [1, 2].map(|replica| resume(Some(within), &LogState { replica, ..purged }, true)),
        [from(9), check]
    );
    let behind = restored_to(at(9), 10, false);
    assert_eq!(
        [false, true].map(|is_keyed| resume(Some(behind), &log, is_keyed)),
        [from(9), check]
    );
    assert_eq!(resume(Some(restored_to(at(9), 9, false)), &log, true), from(9));
    let held = TierPointer { end: 15, compacted_end: 9, ..TierPointer::default() };
    assert_eq!(resume(Some(restored(at(9), Some(&held), false)), &log, true), from(9));
}

/// The whole backup is compacted.
fn restored_to(position: TablePosition, end: i64, was_restored_in_part: bool) -> TablePosition {
    let backup = TierPointer { end, compacted_end: end, ..TierPointer::default() };
    restored(position, Some(&backup), was_restored_in_part)
}

#[test]
fn a_partition_with_rows_that_the_log_has_lost_is_not_read_again() {
    let log = LogState { replica: 1, epoch_end: 20, ..LogState::default() };
    let purged = LogState { purged_end: 30, ..log };
    let in_part = LogState { is_restored_in_part: true, ..log };
    let at = |offset| TablePosition { offset, ..TablePosition::default() };
    for (position, first, from) in [
        (at(25), log, 20),
        (at(25), purged, 20),
        (give_up(at(9), &(8..9)), log, 9),
        (restored_to(at(9), 5, false), log, 5),
        (restored_to(at(9), 9, false), in_part, 9),
        (restored_to(at(9), 10, false), in_part, 9),
        (restored_to(restored_to(at(9), 10, false), 10, true), log, 9),
    ] {
        let read = |position, log: &LogState| {
            let resumed = resume(Some(position), log, true);
            assert_eq!((resumed.from, resumed.unchecked), (from, 0), "{position:?} {log:?}");
            let before = TablePosition { has_own_rows: resumed.has_own_rows, ..position };
            (after_read(before, Offset(from), LeaderEpoch::ZERO, log), resumed.has_diverged)
        };
        let next = read(position, &first).0;
        let later = LogState { purged_end: 40, ..log };
        let (after_purge, is_reported) = read(next, &later);
        assert!(is_reported && !read(after_purge, &later).1);
        assert!(read(restored_to(next, from + 1, false), &log).1);
    }
}

#[test]
fn unread_offsets_that_are_given_up_count_once() {
    let at = TablePosition { offset: 10, ..TablePosition::default() };
    let lost = |position| lost_among(&position, &(0..100));
    assert_eq!([0..10, 8..13, 10..14].map(|offsets| lost(give_up(at, &offsets))), [0, 3, 4]);
    // Each replica repairs its newest segment first.
    let ranges = [30..35, 10..14];
    let both = ranges.iter().fold(at, give_up);
    assert!(!both.has_own_rows && ranges.iter().fold(both, give_up) == both);
    assert_eq!([5..14, 30..40, 50..60].map(|offsets| lost_among(&both, &offsets)), [4, 5, 0]);
    let after = |offset| {
        to_commit(after_read(both, Offset(offset), LeaderEpoch::ZERO, &LogState::default()))
    };
    assert_eq!((lost(after(32)), after(35)), (3, TablePosition { offset: 35, ..at }));
}

#[test]
fn a_check_continues_around_given_up_offsets_and_ends_after_other_losses() {
    let log = LogState { replica: 1, epoch_end: 20, purged_end: 15, ..LogState::default() };
    let begun =
        after_check(after_read(TablePosition::default(), Offset(10), LeaderEpoch::ZERO, &log), 3);
    let damaged = to_commit(give_up(begun, &(5..7)));
    let next = |position, log| {
        let resumed = resume(Some(position), &log, true);
        (resumed.from, resumed.unchecked, resumed.has_diverged)
    };
    assert_eq!([next(begun, log), next(damaged, log)], [(10, 7, false); 2]);
    assert_eq!(outdated(&damaged, 4..12), [4..5, 7..10]);
    assert_eq!(next(after_check(damaged, 12), log), (10, 0, false));
    assert_eq!(next(begun, LogState { start: 8, ..log }), (10, 2, false));
    let other = LogState { replica: 2, ..log };
    assert_eq!([next(begun, other), next(damaged, other)], [(10, 10, false), (10, 7, true)]);
    assert_eq!(next(after_check(damaged, 12), other), (10, 0, true));
    assert_eq!(next(begun, LogState { epoch_end: 8, ..log }), (8, 0, true));
    assert_eq!(next(restored_to(begun, 8, false), LogState { purged_end: 0, ..log }), (8, 0, true));
}

#[test]
fn every_mutation_is_detected_by_a_test() {
    let detected_by: [(&str, fn()); mutations::ALL.len()] = [
        ("skip_table_epoch", a_position_follows_gaps_divergences_and_purges),
        ("ignore_table_purges", a_position_follows_gaps_divergences_and_purges),
        ("keep_table_positions", a_partition_with_rows_that_the_log_has_lost_is_not_read_again),
        ("merge_ignores_deletes", a_deleted_row_leaves_its_file_after_a_day),
        ("date_snapshots_now", snapshots_are_dated_back_but_in_order_when_the_clock_jumps),
    ];
    for (mutation, test) in detected_by {
        assert!(chronik_types::mutations::is_detected_by(mutation, test), "{mutation}");
    }
}
