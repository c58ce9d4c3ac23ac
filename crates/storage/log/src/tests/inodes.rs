//! Tests of a filesystem that runs out of inodes.

use chronik_env::{Inodes, SimDisk};
use chronik_journal::WriteClass;

use super::flushing::TestStorage;
use crate::DiskResource;

#[test]
fn a_disk_is_full_below_the_floor_of_its_inodes_until_it_has_a_margin() {
    let test = TestStorage::open(SimDisk::new(1));
    let is_full = |free, total| {
        test.disk.set_inodes(Some(Inodes { free, total }));
        let full = test.storage.full_disk();
        full.inspect(|full| assert_eq!(full.lacks, DiskResource::Inodes)).is_some()
    };

    let large = [1_000, 999, 1_249, 1_250].map(|free| is_full(free, 1_000_000));
    assert_eq!(large, [false, true, true, false]);
    let small = [100, 99, 125].map(|free| is_full(free, 800));
    assert_eq!(small, [false, true, false]);

    test.disk.set_inodes(None);
    assert_eq!(test.storage.full_disk(), None);
}

#[test]
fn the_last_inodes_are_not_for_clients() {
    let disk = SimDisk::new(1);
    disk.set_inodes(Some(Inodes { free: 999, total: 1_000_000 }));
    let test = TestStorage::open(disk);

    let classes =
        [WriteClass::Client, WriteClass::Replica, WriteClass::Internal, WriteClass::Metadata];
    let admitted = classes.map(|class| test.storage.try_admit(class, 1).is_some());
    assert_eq!(admitted, [false, false, true, true]);
}
