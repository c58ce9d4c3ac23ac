//! Files of a newer format are refused by name, and are not changed.

use std::path::Path;

use chronik_env::{CrashKind, Disk as _, SimDisk};
use chronik_journal::WriteClass;
use chronik_protocol::batch::BatchBuilder;
use chronik_types::{LeaderEpoch, Offset, ProducerEpoch, ProducerId, Timestamp};

use super::flushing::TestStorage;

const OLDER: &str = "00000000000000000001.producers";
const NEWEST: &str = "00000000000000000002.producers";
const METADATA: &str = "partition.metadata";

/// Changes a `.producers` file to version 2, with a further field.
fn newer_snapshot(bytes: &mut Vec<u8>) {
    bytes[1] += 1;
    bytes.push(0);
    let crc = chronik_types::crc32c(&bytes[6..]);
    bytes[2..6].copy_from_slice(&crc.to_be_bytes());
}

/// A disk with a log that has both producer snapshots, after `change` was applied to the file `name`.
fn changed(name: &str, change: impl FnOnce(&mut Vec<u8>)) -> SimDisk {
    let mut test = TestStorage::open(SimDisk::new(1));
    for n in 0..2 {
        let builder =
            BatchBuilder::new().base_offset(Offset(n.into())).leader_epoch(LeaderEpoch(1));
        let mut builder = builder.producer(ProducerId(7), ProducerEpoch(0), n);
        builder.append(Timestamp(1), None, None, &[]).unwrap();
        let mut permit = test.storage.try_admit(WriteClass::Client, 4096).unwrap();
        test.log.append_at(&mut permit, builder.build().unwrap()).unwrap();
        test.sync_journal();
        test.log.advance_high_watermark(test.log.end());
        test.storage.flush_all().unwrap();
        test.sync_journal();
    }
    test.disk.crash(CrashKind::Process);
    let path = Path::new("/data/a/topic-0").join(name);
    let mut bytes = test.disk.read(&path, 1 << 10).unwrap();
    change(&mut bytes);
    test.disk.write_atomically(&path, &bytes).unwrap();
    test.disk
}

fn files(disk: &SimDisk) -> Vec<(String, Vec<u8>)> {
    let dir = Path::new("/data/a/topic-0");
    let read = |name: String| (name.clone(), disk.read(&dir.join(name), 1 << 10).unwrap());
    disk.read_dir(dir).unwrap().into_iter().map(|entry| read(entry.name)).collect()
}

#[track_caller]
fn assert_newer(error: impl ToString, name: &str) {
    let text = error.to_string();
    assert!(text.contains(name) && text.contains("written by a newer version"), "{text}");
    assert!(!text.contains("corrupt"), "{text}");
}

#[test]
fn log_with_a_newer_file_is_not_opened() {
    let newer_metadata = |bytes: &mut Vec<u8>| *bytes = b"version: 1\nid: 7\n".to_vec();
    for (name, disk) in
        [(NEWEST, changed(NEWEST, newer_snapshot)), (METADATA, changed(METADATA, newer_metadata))]
    {
        let before = files(&disk);
        assert_newer(TestStorage::try_open(disk.clone(), usize::MAX).err().unwrap(), name);
        assert_eq!(files(&disk), before);
    }
}

#[test]
fn newer_producer_snapshot_is_not_skipped_for_an_older_one() {
    let test = TestStorage::open(changed(OLDER, newer_snapshot));
    test.log.truncate(Offset(1)).unwrap();
    assert_newer(test.log.lock_with_producers().err().unwrap(), OLDER);
}

#[test]
fn higher_version_with_the_content_of_this_version_is_damage() {
    for (name, at) in [(NEWEST, 1), (METADATA, "version: ".len())] {
        let test = TestStorage::open(changed(name, |bytes| bytes[at] ^= 2));
        assert_eq!(test.log.producers().unwrap()[0].last_sequence, 1);
        test.log.check_derived_files(Offset(0)).unwrap();
        assert_eq!(test.storage.stats().rebuilt_files, 1, "{name}");
    }
}

#[test]
fn higher_version_with_a_wrong_checksum_is_damage() {
    let test = TestStorage::open(changed(NEWEST, |bytes| bytes[..6].fill(1)));
    assert!(test.log.lock_with_producers().is_ok(), "the older snapshot is used");
}
