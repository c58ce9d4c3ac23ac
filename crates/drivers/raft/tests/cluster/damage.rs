//! Damage in the metadata log and its snapshot on running nodes, and in the journal.

use std::path::{Path, PathBuf};

use chronik_env::{Disk as _, OpenMode};
use chronik_protocol::batch::batches;
use chronik_raft::SnapshotSettings;

use crate::harness::{Cluster, Host, Proposer, eventually};

/// The last file in `dir` with this suffix, and its size.
fn file(host: &Host, dir: &str, suffix: &str) -> Option<(PathBuf, u64)> {
    let entries = host.disk.read_dir(Path::new(dir)).ok()?.into_iter();
    let last =
        entries.filter(|entry| entry.name.ends_with(suffix)).max_by_key(|e| e.name.clone())?;
    Some((Path::new(dir).join(last.name), last.len))
}

fn segment(host: &Host) -> (PathBuf, u64) {
    file(host, "/logs/__chronik_metadata-0", ".log").unwrap()
}

/// The position of the last byte of the first `count` batches in the segment.
fn last_byte_of_batches(host: &Host, count: usize) -> u64 {
    let (path, bytes) = segment(host);
    let mut content = vec![0; bytes as usize];
    host.disk.open(&path, OpenMode::READ).unwrap().read_exact_at(&mut content, 0).unwrap();

    let sizes = batches(&content).take(count).map(|batch| batch.unwrap().1.len() as u64);
    sizes.sum::<u64>() - 1
}

fn restart_all(cluster: &mut Cluster) {
    cluster.hosts.iter_mut().for_each(Host::power_cut);
    cluster.hosts.iter_mut().for_each(Host::start);
    cluster.wait_until_caught_up();
}

fn replace_follower(cluster: &mut Cluster) -> i32 {
    let follower = cluster.leader_id() % 3 + 1;
    cluster.host(follower).power_cut();
    cluster.host(follower).replace_disk();
    cluster.host(follower).start();
    follower
}

#[test]
fn a_leader_that_cannot_read_entries_for_a_follower_continues_and_repairs_them() {
    let mut cluster = Cluster::started(21, 3, 0);
    // More entries than the cache of the reader has.
    cluster.run(Proposer::new(cluster.leader()).propose_and_apply(2_500));
    cluster.wait_until_caught_up();
    cluster.hosts.iter().for_each(Host::flush);
    restart_all(&mut cluster);
    let leader = cluster.leader();
    let id = cluster.leader_id();
    // Damage in a header could also hide the later entries, with which the leader first probes the follower.
    let (path, _) = segment(cluster.host(id));
    let position = last_byte_of_batches(cluster.host(id), 450);
    cluster.host(id).disk.flip_bits(&path, position, 0xFF).unwrap();

    let follower = replace_follower(&mut cluster);
    let node = cluster.host(follower).node();
    eventually("the follower has the entries before the damage", || node.log_range().end.0 > 0);
    cluster.run(Proposer::new(leader.clone()).propose_and_apply(10));
    assert_eq!(cluster.run(leader.check_files()).unwrap().damage.len(), 1);
    assert!(node.log_range().end.0 < 1_000);
    cluster.run(leader.repair_files()).unwrap();
    assert_eq!(cluster.run(leader.check_files()).unwrap().damage, []);
    cluster.wait_until_caught_up();
    restart_all(&mut cluster);
}

#[test]
fn damage_in_the_last_entry_is_repaired() {
    let mut cluster = Cluster::started(22, 1, 0);
    let leader = cluster.leader();
    let last = cluster.run(Proposer::new(leader.clone()).propose_and_apply(10));
    cluster.host(1).flush();
    // The second time, the entry is purged already.
    for _ in 0..2 {
        let (path, bytes) = segment(cluster.host(1));
        cluster.host(1).disk.flip_bits(&path, bytes - 3, 0xFF).unwrap();
        assert_eq!(cluster.run(leader.check_files()).unwrap().damage.len(), 1);
        cluster.run(leader.repair_files()).unwrap();
        assert_eq!(cluster.run(leader.check_files()).unwrap().damage, []);
    }
    // A start loses nothing either, because the snapshot has the entry.
    let (path, bytes) = segment(cluster.host(1));
    cluster.host(1).disk.flip_bits(&path, bytes - 3, 0xFF).unwrap();
    restart_all(&mut cluster);
    assert!(cluster.leader().committed().borrow().end() > last);
    assert_eq!(cluster.run(cluster.leader().check_files()).unwrap().damage, []);
}

#[test]
fn a_leader_with_a_damaged_snapshot_sends_its_image_and_writes_the_file_again() {
    let snapshots = SnapshotSettings { interval_entries: 1_000, retained_entries: 0 };
    let mut cluster = Cluster::with(23, 3, 0, snapshots);
    cluster.hosts.iter_mut().for_each(Host::start);
    let leader = cluster.leader();
    let id = cluster.leader_id();
    cluster.run(Proposer::new(leader.clone()).propose_and_apply(100));
    cluster.wait_until_caught_up();
    cluster.run(leader.snapshot()).unwrap();
    eventually("the log is purged", || leader.log_range().start.0 > 0);
    let (path, bytes) = file(cluster.host(id), "/snapshots", ".checkpoint").unwrap();
    cluster.host(id).disk.flip_bits(&path, bytes / 2, 1).unwrap();

    replace_follower(&mut cluster);
    cluster.run(leader.snapshot_suspected());
    cluster.wait_until_caught_up();
    assert_eq!(cluster.run(leader.check_files()).unwrap().damage.len(), 1);
    cluster.run(leader.repair_files()).unwrap();
    assert_eq!(cluster.run(leader.check_files()).unwrap().damage, []);
    restart_all(&mut cluster);
}

#[test]
fn two_voters_elect_a_leader_whichever_abstains() {
    let mut cluster = Cluster::started(24, 2, 0);
    for has_longer_log in [true, false] {
        cluster.wait_until_caught_up();
        let mut proposer = Proposer::new(cluster.leader());
        let leader = cluster.leader_id();
        cluster.host(3 - leader).power_cut();
        // Without a lease, the proposal is rejected and the logs are equal.
        let _appended = cluster.run(async { proposer.propose().await.leader_synced.await });
        cluster.host(leader).power_cut();
        let skipped = if has_longer_log { leader } else { 3 - leader };
        let mark = Path::new("/journal").join(chronik_journal::ABSTAIN);
        cluster.host(skipped).disk.write_atomically(&mark, b"").unwrap();
        cluster.host(skipped).start();
        let node = cluster.host(skipped).node();
        eventually("the node waits", || node.abstention().unwrap().is_blocked);
        cluster.host(3 - skipped).start();
        eventually("the abstention ends", || node.abstention().is_none());
    }
}
