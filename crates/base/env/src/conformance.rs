//! Conformance suite of [`Disk`], which the real and the simulated disk both run.
//!
//! Each check uses its own directory and panics when the disk violates the contract. Crashes are
//! not part of the suite, because only the simulated disk can crash.
#![allow(
    clippy::unwrap_used,
    clippy::panic,
    clippy::indexing_slicing,
    reason = "a test suite: a violation is a panic"
)]

use std::io::{ErrorKind, IoSlice};
use std::path::Path;

use crate::{DIRECT_ALIGNMENT, Disk, DiskFile, OpenMode};

type Check = fn(&dyn Disk, &Path);

/// Runs all checks in new directories under `root`, which must exist and be empty.
///
/// # Panics
///
/// When the disk violates the contract.
pub fn check(disk: &dyn Disk, root: &Path) {
    let checks: [(&str, Check); 10] = [
        ("open", open_modes),
        ("write", writes_are_positional_vectored_and_unbounded),
        ("read", reads_stop_at_the_end_of_the_file),
        ("length", set_len_truncates_and_extends_with_zeros),
        ("direct", direct_reads_return_written_data),
        ("direct-writes", direct_writes_are_aligned_and_visible_to_all_readers),
        ("names", files_are_renamed_and_removed),
        ("directories", directories_are_listed_sorted_and_removed_recursively),
        ("locks", locks_are_exclusive),
        ("atomic", atomic_write_replaces_the_whole_file),
    ];
    for (name, check) in checks {
        let dir = root.join(name);
        disk.create_dir_all(&dir).unwrap();
        check(disk, &dir);
    }
    let names: Vec<_> = disk.read_dir(root).unwrap().into_iter().map(|entry| entry.name).collect();
    assert_eq!(names.len(), checks.len(), "{names:?}");
    assert!(disk.free_bytes(root).unwrap() > 0);
}

fn kind<T>(result: std::io::Result<T>) -> ErrorKind {
    match result {
        Ok(_) => panic!("the call should have failed"),
        Err(error) => error.kind(),
    }
}

fn open_modes(disk: &dyn Disk, dir: &Path) {
    let path = dir.join("file");
    assert_eq!(kind(disk.open(&path, OpenMode::READ)), ErrorKind::NotFound);
    assert_eq!(kind(disk.open(&path, OpenMode::READ_WRITE)), ErrorKind::NotFound);
    disk.open(&path, OpenMode::CREATE_NEW).unwrap();
    assert_eq!(kind(disk.open(&path, OpenMode::CREATE_NEW)), ErrorKind::AlreadyExists);
    let file = disk.open(&path, OpenMode::CREATE).unwrap();
    file.write_all_at(&[IoSlice::new(b"kept")], 0).unwrap();
    assert_eq!(disk.open(&path, OpenMode::CREATE).unwrap().len().unwrap(), 4);
    let reader = disk.open(&path, OpenMode::READ).unwrap();
    reader.write_all_at(&[IoSlice::new(b"no")], 0).unwrap_err();
    assert!(disk.open(dir, OpenMode::READ).is_err());
    let below = path.join("below");
    assert_eq!(kind(disk.open(&below, OpenMode::CREATE)), ErrorKind::NotADirectory);
}

fn writes_are_positional_vectored_and_unbounded(disk: &dyn Disk, dir: &Path) {
    let file = disk.open(&dir.join("file"), OpenMode::CREATE_NEW).unwrap();
    let parts: Vec<Vec<u8>> = (0..3_000u32).map(|n| vec![n as u8; (n % 7) as usize]).collect();
    let slices: Vec<_> = parts.iter().map(|part| IoSlice::new(part)).collect();
    file.write_all_at(&slices, 10).unwrap();
    let expected = parts.concat();
    let mut read = vec![0xFF; expected.len()];
    file.read_exact_at(&mut read, 10).unwrap();
    assert_eq!(read, expected);
    assert_eq!(file.read_bytes(expected.len(), 10).unwrap(), expected);
    assert_eq!(kind(file.read_bytes(expected.len(), 11)), ErrorKind::UnexpectedEof);
    file.write_all_at(&[IoSlice::new(b"ab"), IoSlice::new(b""), IoSlice::new(b"c")], 11).unwrap();
    let mut head = [0xFF; 14];
    file.read_exact_at(&mut head, 0).unwrap();
    assert_eq!(&head[..10], &[0; 10]);
    assert_eq!(&head[11..14], b"abc");
    assert_eq!(file.len().unwrap(), 10 + expected.len() as u64);
    file.sync_data().unwrap();
    file.sync_all().unwrap();
    file.start_writeback(0..100);
}

fn reads_stop_at_the_end_of_the_file(disk: &dyn Disk, dir: &Path) {
    let file = disk.open(&dir.join("file"), OpenMode::CREATE_NEW).unwrap();
    assert!(file.is_empty().unwrap());
    file.write_all_at(&[IoSlice::new(&[7; 100])], 0).unwrap();
    let mut buffer = [0; 60];
    assert_eq!(file.read_at(&mut buffer, 80).unwrap(), 20);
    assert_eq!(file.read_at(&mut buffer, 100).unwrap(), 0);
    assert_eq!(file.read_at(&mut buffer, 1_000).unwrap(), 0);
    assert_eq!(kind(file.read_exact_at(&mut buffer, 80)), ErrorKind::UnexpectedEof);
    assert_eq!(disk.read(&dir.join("file"), 100).unwrap(), [7; 100]);
    assert_eq!(kind(disk.read(&dir.join("file"), 99)), ErrorKind::FileTooLarge);
}

fn set_len_truncates_and_extends_with_zeros(disk: &dyn Disk, dir: &Path) {
    let file = disk.open(&dir.join("file"), OpenMode::CREATE_NEW).unwrap();
    file.write_all_at(&[IoSlice::new(&[7; 2_000])], 0).unwrap();
    file.set_len(700).unwrap();
    file.set_len(1_500).unwrap();
    let mut buffer = vec![0xFF; 1_500];
    file.read_exact_at(&mut buffer, 0).unwrap();
    assert!(buffer[..700].iter().all(|byte| *byte == 7));
    assert!(buffer[700..].iter().all(|byte| *byte == 0));
}

fn direct_reads_return_written_data(disk: &dyn Disk, dir: &Path) {
    let path = dir.join("file");
    let file = disk.open(&path, OpenMode::CREATE_NEW).unwrap();
    let bytes: Vec<u8> = (0..20_480u32).map(|n| (n / 512) as u8).collect();
    file.write_all_at(&[IoSlice::new(&bytes)], 0).unwrap();
    let mut memory = vec![0; 20_480 + DIRECT_ALIGNMENT];
    let start = memory.as_ptr().align_offset(DIRECT_ALIGNMENT);
    match disk.open(&path, OpenMode::READ_DIRECT) {
        // A filesystem without direct reads must refuse to open the file.
        Err(error) => assert_eq!(error.kind(), ErrorKind::InvalidInput),
        Ok(direct) => {
            direct.read_exact_at(&mut memory[start..start + 20_480], 0).unwrap();
            assert_eq!(&memory[start..start + 20_480], &bytes);
        }
    }
    file.sync_data().unwrap();
    file.drop_cache().unwrap();
    let mut read = vec![0; bytes.len()];
    file.read_exact_at(&mut read, 0).unwrap();
    assert_eq!(read, bytes);
}

fn direct_writes_are_aligned_and_visible_to_all_readers(disk: &dyn Disk, dir: &Path) {
    let path = dir.join("file");
    let buffered = disk.open(&path, OpenMode::CREATE_NEW).unwrap();
    let mut expected = vec![1; 3 << 20];
    buffered.write_all_at(&[IoSlice::new(&expected)], 0).unwrap();
    let direct = match disk.open(&path, OpenMode::READ_WRITE_DIRECT) {
        // A filesystem without direct writes must refuse to open the file.
        Err(error) => return assert_eq!(kind::<()>(Err(error)), ErrorKind::InvalidInput),
        Ok(direct) => direct,
    };
    // Overwrites dirty pages with slices of different lengths, which together exceed the buffer of
    // the direct writer.
    let parts: Vec<Vec<u8>> = (0..1_500u32).map(|n| vec![n as u8; (n % 3_001) as usize]).collect();
    let bytes: usize = parts.iter().map(Vec::len).sum();
    let padding = vec![0; bytes.next_multiple_of(DIRECT_ALIGNMENT) - bytes];
    let mut slices: Vec<_> = parts.iter().map(|part| IoSlice::new(part)).collect();
    slices.push(IoSlice::new(&padding));
    direct.write_all_at(&slices, 8_192).unwrap();
    let written = [parts.concat(), padding.clone()].concat();
    assert!(written.len() > 1 << 20);
    expected[8_192..8_192 + written.len()].copy_from_slice(&written);
    let assert_content = |file: &dyn DiskFile, expected: &[u8]| {
        let mut memory = vec![0; expected.len() + DIRECT_ALIGNMENT];
        let start = memory.as_ptr().align_offset(DIRECT_ALIGNMENT);
        let view = &mut memory[start..start + expected.len()];
        file.read_exact_at(view, 0).unwrap();
        assert!(view == expected, "the file content differs from the written data");
    };
    assert_content(buffered.as_ref(), &expected);
    assert_content(direct.as_ref(), &expected);
    // Direct and buffered writes alternate at one position: no read may return a stale page.
    for round in 2..6u8 {
        let block = [round; DIRECT_ALIGNMENT];
        let writer = if round % 2 == 0 { &direct } else { &buffered };
        writer.write_all_at(&[IoSlice::new(&block)], 4_096).unwrap();
        expected[4_096..8_192].copy_from_slice(&block);
        assert_content(buffered.as_ref(), &expected);
        assert_content(direct.as_ref(), &expected);
    }
    for (position, len) in [(512, 4_096), (4_096, 512), (0, 4_095), (1, 8_192)] {
        let refused = direct.write_all_at(&[IoSlice::new(&[9; 8_192][..len])], position);
        assert_eq!(kind(refused), ErrorKind::InvalidInput, "{len} bytes at {position}");
    }
    direct.write_all_at(&[], 0).unwrap();
    let end = expected.len() as u64;
    direct.write_all_at(&[IoSlice::new(&[0; 8_192])], end).unwrap();
    direct.sync_data().unwrap();
    expected.resize(expected.len() + 8_192, 0);
    assert_eq!(buffered.len().unwrap(), expected.len() as u64);
    assert_content(buffered.as_ref(), &expected);
}

fn files_are_renamed_and_removed(disk: &dyn Disk, dir: &Path) {
    let (a, b) = (dir.join("a"), dir.join("b"));
    let file = disk.open(&a, OpenMode::CREATE_NEW).unwrap();
    file.write_all_at(&[IoSlice::new(b"from a")], 0).unwrap();
    disk.open(&b, OpenMode::CREATE_NEW).unwrap();
    disk.rename(&a, &b).unwrap();
    assert!(!disk.exists(&a));
    assert_eq!(disk.read(&b, 100).unwrap(), b"from a");
    assert_eq!(kind(disk.rename(&a, &b)), ErrorKind::NotFound);
    disk.sync_dir(dir).unwrap();
    disk.remove_file(&b).unwrap();
    assert!(!disk.exists(&b));
    assert_eq!(kind(disk.remove_file(&b)), ErrorKind::NotFound);
    // An open file stays usable after its name is removed.
    file.write_all_at(&[IoSlice::new(b"still")], 0).unwrap();
    assert_eq!(file.len().unwrap(), 6);
}

fn directories_are_listed_sorted_and_removed_recursively(disk: &dyn Disk, dir: &Path) {
    let nested = dir.join("x/y/z");
    disk.create_dir_all(&nested).unwrap();
    disk.create_dir_all(&nested).unwrap();
    let file = disk.open(&dir.join("x/file"), OpenMode::CREATE_NEW).unwrap();
    file.write_all_at(&[IoSlice::new(&[0; 5])], 0).unwrap();
    let entries = disk.read_dir(&dir.join("x")).unwrap();
    let listed: Vec<_> = entries.iter().map(|e| (e.name.as_str(), e.is_dir, e.len)).collect();
    assert_eq!(listed, [("file", false, 5), ("y", true, 0)]);
    disk.rename(&dir.join("x"), &dir.join("w")).unwrap();
    assert!(disk.exists(&dir.join("w/y/z")));
    disk.remove_dir_all(&dir.join("w")).unwrap();
    assert_eq!(kind(disk.read_dir(&dir.join("w"))), ErrorKind::NotFound);
    assert_eq!(kind(disk.sync_dir(&dir.join("w"))), ErrorKind::NotFound);
}

fn locks_are_exclusive(disk: &dyn Disk, dir: &Path) {
    let path = dir.join(".lock");
    let lock = disk.lock_exclusive(&path).unwrap();
    assert_eq!(kind(disk.lock_exclusive(&path)), ErrorKind::WouldBlock);
    drop(lock);
    disk.lock_exclusive(&path).unwrap();
}

fn atomic_write_replaces_the_whole_file(disk: &dyn Disk, dir: &Path) {
    let path = dir.join("meta");
    disk.write_atomically(&path, b"a longer first content").unwrap();
    disk.write_atomically(&path, b"second").unwrap();
    assert_eq!(disk.read(&path, 100).unwrap(), b"second");
    assert_eq!(disk.read_dir(dir).unwrap().len(), 1);
}
