use std::io::IoSlice;
use std::path::Path;
use std::time::Duration;

use super::*;
use crate::conformance;

const EIO: i32 = 5;

fn disk(seed: u64) -> SimDisk {
    let disk = SimDisk::new(seed);
    disk.create_dir_all(Path::new("/d")).unwrap();
    disk.sync_dir(Path::new("/")).unwrap();
    disk
}

fn write(disk: &SimDisk, path: &str, bytes: &[u8], position: u64) -> Arc<dyn DiskFile> {
    let file = disk.open(Path::new(path), OpenMode::CREATE).unwrap();
    file.write_all_at(&[IoSlice::new(bytes)], position).unwrap();
    file
}

fn read(disk: &SimDisk, path: &str) -> Option<Vec<u8>> {
    disk.read(Path::new(path), 1 << 30).ok()
}

#[test]
fn simulated_disk_conforms() {
    let disk = disk(1);
    conformance::check(&disk, Path::new("/d"));
}

#[test]
fn synced_file_with_synced_name_survives_a_power_cut() {
    for seed in 0..50 {
        let disk = disk(seed);
        let file = write(&disk, "/d/f", &[1; 5_000], 0);
        file.sync_data().unwrap();
        disk.sync_dir(Path::new("/d")).unwrap();
        disk.crash(CrashKind::PowerCut);
        assert_eq!(read(&disk, "/d/f").unwrap(), [1; 5_000]);
    }
}

#[test]
fn each_unsynced_sector_has_old_or_new_content_after_a_power_cut() {
    let mut mixed = 0;
    for seed in 0..50 {
        let disk = disk(seed);
        let file = write(&disk, "/d/f", &[1; 4_096], 0);
        file.sync_data().unwrap();
        disk.sync_dir(Path::new("/d")).unwrap();
        write(&disk, "/d/f", &[2; 4_096], 0);
        write(&disk, "/d/f", &[3; 4_096], 0);
        disk.crash(CrashKind::PowerCut);
        let bytes = read(&disk, "/d/f").unwrap();
        let sectors: Vec<u8> = bytes
            .chunks(512)
            .map(|sector| {
                assert!(sector.iter().all(|byte| *byte == sector[0]), "a sector is atomic");
                sector[0]
            })
            .collect();
        assert!(sectors.iter().all(|content| (1..=3).contains(content)));
        mixed += usize::from(sectors.iter().any(|content| *content != sectors[0]));
    }
    assert!(mixed > 40, "{mixed}");
}

#[test]
fn process_crash_keeps_the_page_cache_and_closes_files_and_locks() {
    let disk = disk(1);
    let file = write(&disk, "/d/f", b"unsynced", 0);
    let _lock = disk.lock_exclusive(Path::new("/d/.lock")).unwrap();
    disk.crash(CrashKind::Process);
    assert_eq!(read(&disk, "/d/f").unwrap(), b"unsynced");
    file.sync_data().unwrap_err();
    disk.lock_exclusive(Path::new("/d/.lock")).unwrap();
}

#[test]
fn unsynced_names_survive_a_power_cut_at_random() {
    let (mut created, mut removed, mut renamed) = (0, 0, 0);
    for seed in 0..100 {
        let disk = disk(seed);
        for name in ["/d/old", "/d/from"] {
            write(&disk, name, b"x", 0).sync_data().unwrap();
        }
        disk.sync_dir(Path::new("/d")).unwrap();
        write(&disk, "/d/new", b"x", 0).sync_data().unwrap();
        disk.remove_file(Path::new("/d/old")).unwrap();
        disk.rename(Path::new("/d/from"), Path::new("/d/to")).unwrap();
        disk.crash(CrashKind::PowerCut);
        created += u32::from(disk.exists(Path::new("/d/new")));
        removed += u32::from(!disk.exists(Path::new("/d/old")));
        let (from, to) = (disk.exists(Path::new("/d/from")), disk.exists(Path::new("/d/to")));
        assert!(from != to, "a rename is atomic");
        renamed += u32::from(to);
    }
    for count in [created, removed, renamed] {
        assert!((20..80).contains(&count), "{created} {removed} {renamed}");
    }
}

#[test]
fn files_of_a_lost_directory_are_lost() {
    let lost = (0..50).filter(|seed| {
        let disk = disk(*seed);
        disk.create_dir_all(Path::new("/d/sub")).unwrap();
        write(&disk, "/d/sub/f", b"x", 0).sync_data().unwrap();
        disk.sync_dir(Path::new("/d/sub")).unwrap();
        disk.crash(CrashKind::PowerCut);
        !disk.exists(Path::new("/d/sub/f"))
    });
    assert!((10..40).contains(&lost.count()));
}

#[test]
fn directory_created_durably_survives_a_power_cut() {
    for seed in 0..20 {
        let disk = SimDisk::new(seed);
        disk.create_dir_all_durably(Path::new("/a/b/c")).unwrap();
        disk.crash(CrashKind::PowerCut);
        assert!(disk.exists(Path::new("/a/b/c")));
    }
}

#[test]
fn sync_succeeds_after_a_failed_sync_although_data_is_lost() {
    let mut lost = 0;
    for seed in 0..20 {
        let disk = disk(seed);
        let file = write(&disk, "/d/f", &[1; 4_096], 0);
        file.sync_data().unwrap();
        disk.sync_dir(Path::new("/d")).unwrap();
        file.write_all_at(&[IoSlice::new(&[2; 4_096])], 0).unwrap();
        disk.fault_nth(DiskCallKind::Sync, 1, DiskFault::Fail(EIO));
        assert_eq!(file.sync_data().unwrap_err().raw_os_error(), Some(EIO));
        file.sync_data().unwrap();
        assert_eq!(read(&disk, "/d/f").unwrap(), [2; 4_096], "the page cache still shows it");
        file.drop_cache().unwrap();
        let dropped = read(&disk, "/d/f").unwrap();
        disk.crash(CrashKind::PowerCut);
        let left = read(&disk, "/d/f").unwrap();
        assert_eq!(dropped, left);
        lost += usize::from(left.contains(&1));
    }
    assert!(lost > 15);
}

#[test]
fn direct_read_returns_dirty_pages_but_not_data_lost_in_a_failed_sync() {
    let disk = disk(4);
    let file = write(&disk, "/d/f", &[1; 65_536], 0);
    file.sync_data().unwrap();
    file.write_all_at(&[IoSlice::new(&[2; 65_536])], 0).unwrap();
    let direct = disk.open(Path::new("/d/f"), OpenMode::READ_DIRECT).unwrap();
    let mut memory = vec![0; 2 * 65_536];
    let start = memory.as_ptr().align_offset(4_096);
    let view = &mut memory[start..start + 65_536];
    direct.read_exact_at(view, 0).unwrap();
    assert!(view.iter().all(|byte| *byte == 2));
    disk.fault_nth(DiskCallKind::Sync, 1, DiskFault::Fail(EIO));
    file.sync_data().unwrap_err();
    direct.read_exact_at(view, 0).unwrap();
    assert!(view.contains(&1) && view.contains(&2));
}

fn write_directly(disk: &SimDisk, path: &str, bytes: &[u8]) -> Arc<dyn DiskFile> {
    let file = disk.open(Path::new(path), OpenMode::READ_WRITE_DIRECT).unwrap();
    file.write_all_at(&[IoSlice::new(bytes)], 0).unwrap();
    file
}

#[test]
fn direct_write_is_not_durable_before_a_sync() {
    let mut lost = 0;
    for seed in 0..20 {
        let disk = disk(seed);
        write(&disk, "/d/f", &[1; 65_536], 0).sync_data().unwrap();
        disk.sync_dir(Path::new("/d")).unwrap();
        let file = write_directly(&disk, "/d/f", &[2; 65_536]);
        if seed % 2 == 0 {
            file.sync_data().unwrap();
        }
        disk.crash(CrashKind::PowerCut);
        let left = read(&disk, "/d/f").unwrap();
        assert!(seed % 2 == 1 || left == [2; 65_536]);
        lost += usize::from(left.contains(&1) && left.contains(&2));
    }
    assert_eq!(lost, 10);
}

#[test]
fn device_can_return_directly_written_data_that_a_failed_sync_lost() {
    let disk = disk(4);
    write(&disk, "/d/f", &[1; 65_536], 0).sync_data().unwrap();
    disk.sync_dir(Path::new("/d")).unwrap();
    let file = write_directly(&disk, "/d/f", &[2; 65_536]);
    disk.fault_nth(DiskCallKind::Sync, 1, DiskFault::Fail(EIO));
    file.sync_data().unwrap_err();
    let mut memory = vec![0; 2 * 65_536];
    let start = memory.as_ptr().align_offset(4_096);
    let view = &mut memory[start..start + 65_536];
    file.read_exact_at(view, 0).unwrap();
    let shown = view.iter().filter(|byte| **byte == 2).count();
    // A later sync does not make the lost data durable; only another write does.
    file.sync_data().unwrap();
    file.write_all_at(&[IoSlice::new(&[2; 4_096])], 0).unwrap();
    file.sync_data().unwrap();
    disk.crash(CrashKind::PowerCut);
    let left = read(&disk, "/d/f").unwrap();
    assert_eq!(left[..4_096], [2; 4_096]);
    let kept = left.iter().filter(|byte| **byte == 2).count();
    assert!((4_096 + 1..shown).contains(&kept) && shown < 65_536, "{kept} of {shown}");
}

#[test]
fn faults_apply_to_the_selected_call() {
    let disk = disk(1);
    let file = write(&disk, "/d/f", &[1; 1_000], 0);
    disk.fault_nth(DiskCallKind::Write, 2, DiskFault::Short { bytes: 600, errno: 28 });
    file.write_all_at(&[IoSlice::new(&[2; 1_000])], 0).unwrap();
    let error = file.write_all_at(&[IoSlice::new(&[3; 1_000])], 0).unwrap_err();
    assert_eq!(error.kind(), io::ErrorKind::StorageFull);
    let bytes = read(&disk, "/d/f").unwrap();
    assert_eq!((bytes[599], bytes[600]), (3, 2));
    disk.set_hook(|call| {
        if call.kind == DiskCallKind::Open && call.path.ends_with("g") {
            DiskFault::Fail(EIO)
        } else {
            DiskFault::None
        }
    });
    assert!(disk.open(Path::new("/d/g"), OpenMode::CREATE).is_err());
    assert!(disk.open(Path::new("/d/h"), OpenMode::CREATE).is_ok());
}

#[test]
fn full_disk_refuses_only_growth() {
    let disk = disk(1);
    let file = write(&disk, "/d/f", &[1; 1_000], 0);
    disk.set_capacity(1_500);
    assert_eq!(disk.free_bytes(Path::new("/d")).unwrap(), 500);
    let error = file.write_all_at(&[IoSlice::new(&[2; 1_501])], 0).unwrap_err();
    assert_eq!(error.kind(), io::ErrorKind::StorageFull);
    file.write_all_at(&[IoSlice::new(&[3; 1_500])], 0).unwrap();
    file.write_all_at(&[IoSlice::new(&[4; 1_500])], 0).unwrap();
}

#[test]
fn second_power_cut_does_not_restore_the_power() {
    let disk = disk(1);
    disk.cut_power_after(0);
    assert!(disk.create_dir_all(Path::new("/d/e")).is_err());
    disk.cut_power_after(10);
    assert!(!disk.has_power());
}

#[test]
fn same_seed_gives_the_same_disk() {
    let run = |seed| {
        let disk = disk(seed);
        write(&disk, "/d/f", &[9; 5_000], 0).sync_data().unwrap();
        disk.sync_dir(Path::new("/d")).unwrap();
        for round in 0..20u8 {
            let file = write(&disk, "/d/f", &[round; 3_000], u64::from(round) * 100);
            if round % 3 == 0 {
                file.sync_data().unwrap();
            }
            if round % 7 == 5 {
                disk.crash(CrashKind::PowerCut);
            }
        }
        disk.digest()
    };
    assert_eq!(run(5), run(5));
    assert_ne!(run(5), run(6));
}

#[tokio::test(start_paused = true)]
async fn wait_for_a_slow_call_ends_when_the_disk_becomes_faster() {
    let disk = disk(1);
    let sync = Duration::from_secs(3_600);
    disk.set_latency(DiskLatency { sync, ..DiskLatency::default() });
    write(&disk, "/d/f", b"x", 0).sync_data().unwrap();
    let begin = tokio::time::Instant::now();
    let recover = async {
        tokio::time::sleep(Duration::from_secs(1)).await;
        disk.set_latency(DiskLatency::default());
    };
    tokio::join!(wait_for_disk_time(), recover);
    assert_eq!(begin.elapsed(), Duration::from_secs(1));
}
