//! Tests of logs whose first entries were in skipped groups of the journal.

use std::path::{Path, PathBuf};

use chronik_env::{CrashKind, Disk as _, SimDisk};
use chronik_journal::{InspectItem, inspect, skip_damage};
use chronik_types::Offset;

use super::flushing::{TestStorage, journal_options};

#[test]
fn a_log_without_its_first_entries_starts_empty_and_keeps_its_segments_aside() {
    for is_flushed in [false, true] {
        let mut test = TestStorage::open(SimDisk::new(1));
        test.append(1);
        test.sync_journal();
        if is_flushed {
            test.storage.flush_all().unwrap();
            test.sync_journal();
        }
        for _ in 0..2 {
            // Each run starts a new file of the journal, which names the log again.
            test = test.crash();
            test.append(1);
            test.sync_journal();
        }
        let disk = test.disk.clone();
        let options = journal_options();
        disk.crash(CrashKind::PowerCut);
        drop(test);
        let mut file = PathBuf::new();
        let mut groups = Vec::new();
        let mut visit = |item| match item {
            InspectItem::File { path, .. } => file = path,
            InspectItem::Group { number, position, .. } => {
                groups.push((number, file.clone(), position))
            }
            _ => {}
        };
        inspect(&disk, &options.dir, 0, &mut visit).unwrap();
        groups.sort();
        groups.pop();
        for (_, file, position) in groups {
            // One wrong byte would be corrected.
            (0..2).for_each(|at| disk.flip_bits(&file, u64::from(position) + at, 1).unwrap());
        }
        assert!(!skip_damage(&disk, &options).unwrap().is_empty());

        let mut test = TestStorage::open(disk.clone());
        assert_eq!(test.log.end(), Offset(0));
        test.append(2);
        test.sync_journal();
        let mut test = test.crash();
        test.storage.flush_all().unwrap();
        test.sync_journal();
        assert_eq!(test.crash().log.end(), Offset(1));
        let dirs = ["/data/a", "/data/b"].map(|dir| disk.read_dir(Path::new(dir)).unwrap());
        let strays = dirs.iter().flatten().filter(|entry| entry.name.ends_with("-stray"));
        assert_eq!(strays.count(), usize::from(is_flushed));
    }
}
