//! Tests of the format versions: golden files, the two layouts of version 1, and newer versions.

use std::io::IoSlice;
use std::path::{Path, PathBuf};

use bytes::Bytes;
use chronik_env::{CrashKind, Disk as _, OpenMode};
use chronik_types::{LeaderEpoch, LogVersion, Offset, Purged, TopicId, TopicPartition, Uuid};
use proptest::prelude::*;

use super::harness::{TestJournal, append, batch};
use crate::crc::salted;
use crate::end_mark::EndMark;
use crate::file_header::{FileHeader, HEADER_BYTES, HeaderBlock, VERSION, read_block};
use crate::frame::{FRAME_BYTES, FrameHeader};
use crate::group::GroupBuilder;
use crate::{
    Damage, FlushRecord, JournalCompression, JournalRecord, LogId, Lsn, check_format, entry,
    skip_damage,
};

const LOG: LogId = LogId(7);
const PARTITION: TopicPartition = TopicPartition { topic_id: TopicId(Uuid([3; 16])), partition: 4 };
const PURGED: Purged = Purged { end: Offset(8), source: LogVersion(77) };

fn file(slot: u8) -> PathBuf {
    format!("/data/journal/{slot:010}.journal").into()
}

fn header(test: &TestJournal, version: u32) -> FileHeader {
    FileHeader {
        version,
        cluster_id: test.options.cluster_id,
        directory_id: test.options.directory_id,
        node_id: test.options.node_id,
        sequence: 2,
        salt: 0x0102_0304_0506_0708,
        first_group: 6,
        previous_last_group: 5,
        oldest_live: 2,
        next_log: 9,
        file_bytes: 64 << 10,
    }
}

/// A journal with one file, which has one group.
fn journal_with(version: u32, group: &[u8]) -> TestJournal {
    let test = TestJournal::new(1);
    let mut bytes = [&header(&test, version).encode(), group].concat();
    bytes.resize(64 << 10, 0);
    let written = test.disk.open(&file(0), OpenMode::CREATE).unwrap();
    written.write_all_at(&[IoSlice::new(&bytes)], 0).unwrap();
    written.sync_data().unwrap();
    test.disk.sync_dir(&test.options.dir).unwrap();
    test
}

/// A group of [`LOG`], without padding. `encode` returns the entry of a record.
fn group(records: &[JournalRecord], encode: impl Fn(&JournalRecord) -> Vec<u8>) -> Vec<u8> {
    let FileHeader { salt, sequence, first_group, .. } = header(&TestJournal::new(1), 1);
    let (mut directory, mut payloads) = (Vec::new(), Vec::new());
    entry::put_mapping(&mut directory, LOG, PARTITION);
    for record in records {
        directory.extend(encode(record));
        if let JournalRecord::Append { batch, .. } = record {
            payloads.extend_from_slice(batch);
        }
    }
    let frame = FrameHeader {
        salt,
        group: first_group,
        file: sequence,
        position: HEADER_BYTES,
        bytes: (FRAME_BYTES + directory.len() + payloads.len()) as u32,
        directory_bytes: directory.len() as u32,
        count: records.len() as u32 + 1,
        directory_crc: salted(salt, &directory),
        in_flight: 0,
    };
    [&frame.encode()[..], &directory, &payloads].concat()
}

fn long(record: &JournalRecord) -> Vec<u8> {
    let mut bytes = Vec::new();
    entry::put_record(&mut bytes, LOG, record);
    bytes
}

/// The entry without the fields for compaction.
fn short(record: &JournalRecord) -> Vec<u8> {
    let mut bytes = long(record);
    match record {
        JournalRecord::Flushed(_) => drop(bytes.drain(45..69)),
        JournalRecord::ResetTo { .. } => bytes.truncate(21),
        _ => {}
    }
    bytes
}

fn flushed(epochs: i32, compacted_end: Offset, purged: Purged) -> JournalRecord {
    JournalRecord::Flushed(FlushRecord {
        lsn: Lsn { file: 1, position: 4_200 },
        start: Offset(2),
        end: Offset(50),
        epochs: (0..epochs).map(|epoch| (LeaderEpoch(epoch), Offset((epoch * 9).into()))).collect(),
        active_segment: Some((Offset(10), 4_000)),
        high_watermark: Offset(48),
        purged,
        compacted_end,
    })
}

/// A flush record, and a record of every other kind except the drop.
fn records(compacted_end: Offset, purged: Purged) -> Vec<JournalRecord> {
    vec![
        flushed(2, compacted_end, purged),
        JournalRecord::EpochStart { epoch: LeaderEpoch(5), start: Offset(50) },
        append(50, batch(50, 3)),
        JournalRecord::TruncateTo { end: Offset(49) },
        JournalRecord::StartOffset { start: Offset(11) },
        JournalRecord::ResetTo { start: Offset(60), epoch: LeaderEpoch(6), purged },
    ]
}

/// The last flush record of [`LOG`] and the records that it does not cover.
fn recovered(test: &TestJournal) -> Vec<JournalRecord> {
    let log = test.try_open().unwrap().0.logs.remove(&LOG).expect("the group is replayed");
    let records = log.records.into_iter().map(|(_, record)| record);
    log.flushed.map(JournalRecord::Flushed).into_iter().chain(records).collect()
}

fn content(test: &TestJournal, path: &Path) -> Vec<u8> {
    test.disk.read(path, 1 << 20).unwrap()
}

/// Starts the journal again, and returns the version of the file that it writes.
fn next_version(test: &mut TestJournal) -> u32 {
    test.reopen(CrashKind::PowerCut);
    test.journal().save_vote(Bytes::from_static(b"vote"));
    test.step();
    let files = test.disk.read_dir(&test.options.dir).unwrap().into_iter();
    let headers = files.filter_map(|entry| {
        match read_block(&content(test, &test.options.dir.join(entry.name))) {
            HeaderBlock::Valid(header) => Some(header),
            _ => None,
        }
    });
    headers.max_by_key(|header| header.sequence).unwrap().version
}

#[test]
fn written_versions_match_their_golden_files() {
    for (version, golden) in
        [(1, "journal/version-1-long"), (2, "journal/version-2"), (3, "journal/version-3")]
    {
        let header = header(&TestJournal::new(1), version);
        chronik_golden::check(golden, "file header", &header.encode()[..512]);
        let mut builder =
            GroupBuilder::new(header.sequence, header.salt, HEADER_BYTES, header.first_group);
        builder.in_flight = if version >= 3 { 2 } else { 0 };
        builder.add_vote(Bytes::from_static(b"vote"));
        builder.add_mapping(LOG, PARTITION);
        for record in records(Offset(9), PURGED) {
            builder.add_record(LOG, record);
        }
        builder.add_mapping(LogId(8), TopicPartition { partition: 5, ..PARTITION });
        builder.add_record(LogId(8), JournalRecord::Drop);
        builder.add_seal();
        let built = builder.finish();
        let bytes = [built.head, built.payloads.concat()].concat();
        chronik_golden::check(golden, "group", &bytes);
        assert_eq!(recovered(&journal_with(version, &bytes)), records(Offset(9), PURGED));

        let damage = [
            Damage::Group { file: 3, position: 4096 },
            Damage::Missing { file: 9 },
            Damage::Header { slot: 2 },
        ];
        let skip = damage.map(|damage| format!("{damage}\n")).concat();
        chronik_golden::check(golden, "skip", skip.as_bytes());
    }
}

#[test]
fn version_4_matches_its_golden_file() {
    let header = header(&TestJournal::new(1), 4);
    chronik_golden::check("journal/version-4", "file header", &header.encode()[..512]);

    let records = [append(0, batch(0, 3)), append(1, batch(1, 3_000))];
    let mut builder =
        GroupBuilder::new(header.sequence, header.salt, HEADER_BYTES, header.first_group);
    builder.add_mapping(LOG, PARTITION);
    for record in records.clone() {
        let compressed = crate::compression::Compressor::default().compress(&record);
        builder.add_compressed(LOG, record, compressed);
    }
    let built = builder.finish();
    let bytes = [built.head, built.payloads.concat()].concat();
    chronik_golden::check("journal/version-4", "group", &bytes);
    assert_eq!(recovered(&journal_with(4, &bytes)), records);
}

#[test]
fn version_5_matches_its_golden_file() {
    let header = header(&TestJournal::new(1), 5);
    chronik_golden::check("journal/version-5", "file header", &header.encode()[..512]);

    let records = [append(0, batch(0, 3)), JournalRecord::HighWatermark { offset: Offset(1) }];
    let bytes = group(&records, long);
    chronik_golden::check("journal/version-5", "group", &bytes);
    assert_eq!(recovered(&journal_with(5, &bytes)), records);

    let open = EndMark { file: 2, last_group: None };
    chronik_golden::check("journal/version-5", "open end mark", &open.encode());
    let closed = EndMark { file: 2, last_group: Some(6) };
    chronik_golden::check("journal/version-5", "closed end mark", &closed.encode());
}

#[test]
fn a_batch_that_was_damaged_before_its_compression_can_be_skipped() {
    let mut test = TestJournal::new(1);
    test.options.compression = JournalCompression::Always;
    test.reopen(CrashKind::PowerCut);
    let log = test.new_log();
    let intact = append(0, batch(0, 3_000));
    let mut damaged = append(1, batch(1, 3_000));
    if let JournalRecord::Append { crc, .. } = &mut damaged {
        *crc = Some(1);
    }
    test.submit(log, vec![intact.clone(), damaged]);
    test.shutdown();

    let error = test.try_open().err().expect("refused").to_string();
    assert!(error.contains("a compressed batch is damaged"), "{error}");
    skip_damage(&test.disk, &test.options).unwrap();
    next_version(&mut test);
    let recovered = test.reopen(CrashKind::PowerCut).logs.remove(&log).unwrap();
    assert!(recovered.records.into_iter().map(|(_, record)| record).eq([intact]));
}

#[test]
fn the_short_layout_is_read() {
    let records = records(Offset::ZERO, Purged::default());
    let bytes = group(&records, short);
    chronik_golden::check("journal/version-1-short", "group", &bytes);
    assert_eq!(recovered(&journal_with(1, &bytes)), records);
}

#[test]
fn a_short_flush_record_is_not_taken_for_a_long_one_of_the_same_length() {
    let record = |epochs| flushed(epochs, Offset::ZERO, Purged::default());
    assert_eq!(short(&record(2)).len(), long(&record(0)).len());
    for epochs in 0..6 {
        let records = [record(epochs)];
        assert_eq!(recovered(&journal_with(1, &group(&records, short))), records);
        assert_eq!(recovered(&journal_with(1, &group(&records, long))), records);
    }
}

#[test]
fn a_journal_of_each_earlier_version_continues_in_the_current_one() {
    for version in 1..VERSION {
        let mut test = journal_with(version, &group(&records(Offset(9), PURGED), long));
        let is_earlier = |test: &TestJournal| {
            crate::has_only_earlier_files(&test.disk, &test.options.dir).unwrap()
        };
        assert!(is_earlier(&test));
        assert_eq!(next_version(&mut test), VERSION);
        assert!(!is_earlier(&test));
    }
}

#[test]
fn skipped_groups_in_the_short_layout_return_unless_a_run_has_continued_without_them() {
    let records = records(Offset::ZERO, Purged::default());
    let skip = |test: &TestJournal| {
        test.disk.write_atomically(&test.options.dir.join("skip"), b"group 2 4096\n").unwrap();
    };
    let mut test = journal_with(1, &group(&records, short));
    skip(&test);
    next_version(&mut test);
    assert_eq!(recovered(&test), records);

    skip(&test);
    assert!(test.try_open().unwrap().0.logs.is_empty());
}

#[test]
fn newer_data_is_refused_by_name_and_not_changed() {
    let records = records(Offset(9), PURGED);
    let unknown_kind = |record: &JournalRecord| [&[200], &long(record)[1..]].concat();
    let more_fields = |record: &JournalRecord| [long(record), vec![0; 8]].concat();
    for (version, group) in [
        (VERSION + 1, group(&records, long)),
        (VERSION, group(&records, unknown_kind)),
        (1, group(&records, more_fields)),
    ] {
        let test = journal_with(version, &group);
        let before = content(&test, &file(0));
        let opened = test.try_open().err().expect("refused");
        let skipped = skip_damage(&test.disk, &test.options).expect_err("refused");
        for error in [opened.to_string(), skipped.to_string()] {
            assert!(error.contains("written by a newer version"), "{error}");
            assert!(!error.contains("damaged"), "{error}");
        }
        assert_eq!(check_format(&test.disk, &test.options.dir).is_err(), version > VERSION);
        assert_eq!(test.disk.read_dir(&test.options.dir).unwrap().len(), 2, "with the end mark");
        assert_eq!(content(&test, &file(0)), before);
    }
}

fn offset() -> impl Strategy<Value = Offset> {
    prop_oneof![0..3i64, 0..1i64 << 28, 0..1i64 << 40].prop_map(Offset)
}

fn epoch() -> impl Strategy<Value = LeaderEpoch> {
    prop_oneof![0..3i32, 0..1i32 << 20].prop_map(LeaderEpoch)
}

fn flush_record() -> impl Strategy<Value = JournalRecord> {
    let epochs = prop::collection::btree_map(epoch(), offset(), 0..5);
    let segment = prop::option::of((offset(), 0..1u64 << 30));
    ([offset(), offset(), offset()], epochs, segment).prop_map(
        |([start, end, high_watermark], epochs, active_segment)| {
            JournalRecord::Flushed(FlushRecord {
                start,
                end,
                high_watermark,
                epochs: epochs.into_iter().collect(),
                active_segment,
                ..FlushRecord::default()
            })
        },
    )
}

fn any_record() -> impl Strategy<Value = JournalRecord> {
    let purged = Purged::default();
    prop_oneof![
        flush_record(),
        (offset(), epoch()).prop_map(move |(start, epoch)| JournalRecord::ResetTo {
            start,
            epoch,
            purged
        }),
        (offset(), epoch()).prop_map(|(start, epoch)| JournalRecord::EpochStart { epoch, start }),
        offset().prop_map(|end| JournalRecord::TruncateTo { end }),
        offset().prop_map(|start| JournalRecord::StartOffset { start }),
        offset().prop_map(|offset| append(offset.0, batch(offset.0, 1))),
    ]
}

proptest! {
    #[test]
    fn both_layouts_give_the_same_records(records in prop::collection::vec(any_record(), 1..6)) {
        let from_short = recovered(&journal_with(1, &group(&records, short)));
        prop_assert_eq!(from_short, recovered(&journal_with(1, &group(&records, long))));
    }
}
