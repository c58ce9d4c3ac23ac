//! Data of a newer format is refused by name, and damage is not mistaken for it.

use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use chronik_env::{DiskCallKind, DiskFault, Env, SimDisk};
use chronik_protocol::batch::BatchBuilder;
use chronik_types::Timestamp;

use super::support::env;
use crate::snapshot_file::SnapshotFiles;
use crate::{check_snapshot_format, entry_codec, vote_codec};

const DIR: &str = "/snapshots";

#[track_caller]
fn assert_newer<T>(result: Result<T, impl ToString>) {
    let text = result.err().unwrap().to_string();
    assert!(text.contains("written by a newer version"), "{text}");
    assert!(!text.contains("corrupt") && !text.contains("restore"), "{text}");
}

fn snapshot() -> Vec<u8> {
    chronik_golden::read("raft/snapshot-1", "file")
}

/// The position of the image in the snapshot.
fn image_start() -> usize {
    snapshot().windows(8).position(|bytes| bytes == b"CHRIMAGE").unwrap()
}

/// The snapshot with one changed byte, and the checksum of the original.
fn damaged(at: usize, byte: u8) -> Vec<u8> {
    let mut bytes = snapshot();
    bytes[at] = byte;
    bytes
}

fn with_checksum(mut bytes: Vec<u8>) -> Vec<u8> {
    let (body, checksum) = bytes.split_last_chunk_mut::<4>().unwrap();
    *checksum = chronik_types::crc32c(body).to_be_bytes();
    bytes
}

fn stored(disk: &SimDisk, bytes: &[u8]) -> Env {
    let env = env(disk, 1);
    env.disk.create_dir_all(Path::new(DIR)).unwrap();
    env.disk.write_atomically(&Path::new(DIR).join("1.checkpoint"), bytes).unwrap();
    env
}

#[test]
fn higher_version_of_a_snapshot_is_newer_only_with_a_valid_checksum() {
    let (disk, files) = (SimDisk::new(1), SnapshotFiles::new(DIR.into()));
    for version_at in [11, image_start() + 8] {
        let env = stored(&disk, &damaged(version_at, 3));
        check_snapshot_format(&env, Path::new(DIR)).unwrap();
        assert!(files.load_newest(&env).err().unwrap().to_string().contains("is corrupt"));

        let env = stored(&disk, &with_checksum(damaged(version_at, 3)));
        assert_newer(check_snapshot_format(&env, Path::new(DIR)));
        assert_newer(files.load_newest(&env));
    }
}

#[test]
fn unknown_content_of_a_snapshot_is_newer() {
    // The tags of the first field of the header, and of the first record.
    for (at, tag) in [(16, 15 << 3), (image_start() + 22, 31 << 3 | 2)] {
        let env = stored(&SimDisk::new(1), &with_checksum(damaged(at, tag)));
        assert_newer(SnapshotFiles::new(DIR.into()).load_newest(&env));
    }
}

#[test]
fn check_accepts_missing_truncated_and_current_snapshots_from_their_headers() {
    let (disk, bytes) = (SimDisk::new(1), snapshot());
    check_snapshot_format(&env(&disk, 1), Path::new(DIR)).unwrap();
    let read = Arc::new(AtomicU64::new(0));
    let counted = Arc::clone(&read);
    disk.set_hook(move |call| {
        if call.kind == DiskCallKind::Read {
            counted.fetch_add(call.bytes, Ordering::Relaxed);
        }
        DiskFault::None
    });
    for end in 0..=bytes.len() {
        check_snapshot_format(&stored(&disk, &bytes[..end]), Path::new(DIR)).unwrap();
        assert!(read.swap(0, Ordering::Relaxed) < 64, "{end}");
    }
}

#[test]
fn unknown_content_of_an_entry_or_vote_is_newer() {
    // { 15: {} }; { blank: {}, 15: 1 }
    for value in [&[0x7A, 0][..], &[0x0A, 0, 0x78, 1]] {
        let mut builder = BatchBuilder::new();
        builder.append(Timestamp(1), None, Some(value), &[]).unwrap();
        assert_newer(entry_codec::decode(&builder.build().unwrap().freeze()));
    }
    assert_newer(vote_codec::decode(&[0; 10]));
}
