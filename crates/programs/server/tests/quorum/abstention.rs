//! A voter that may have forgotten does not vote.

use super::{
    copy, damage, data, kill_all, log, offline, printed_command, produce, records, roles, start,
};
use crate::program::Cluster;
use crate::wait::wait_for;

const ELECTED: &str = "leader election of the metadata quorum finished";

/// Creates `late-topic` with 10 records, and adds 100 to `orders`.
fn write_more(cluster: &Cluster, replicas: usize) {
    cluster.run(&format!("topic create late-topic -p 1 -r {replicas}"));
    produce(cluster, "late-topic", 10, 1);
    produce(cluster, "orders", 100, 1);
}

fn assert_complete(cluster: &Cluster) {
    cluster.wait_until_healthy();
    assert_eq!((records(cluster, "orders"), records(cluster, "late-topic")), (200, 10));
}

/// Damages the entry that has created `late-topic`, and skips it.
fn skip_entry(cluster: &Cluster, id: usize) {
    assert!(damage(&data(cluster, id).join("journal"), "journal", "late-topic"));
    assert!(cluster.run(&format!("journal skip {}", offline(id))).starts_with("skipped: group"));
}

/// The vote of `id` elects a successor of the leader.
fn assert_votes(cluster: &mut Cluster, id: usize) {
    cluster.wait_for_log(id, "this node votes again");
    let (leader, ..) = roles(cluster);
    cluster.kill(leader);
    cluster.run("topic create after-failover -p 1 -r 2");
}

#[test]
fn a_voter_that_has_skipped_entries_waits_for_the_one_that_has_them() {
    let mut cluster = start("abstain-wait", &[]);
    cluster.kill(3);
    cluster.wait_for_output("partition list --under-replicated", "orders");
    write_more(&cluster, 2);
    kill_all(&mut cluster);
    skip_entry(&cluster, 2);
    cluster.start_node(3, &[]);
    // The state survives a restart.
    for _ in 0..2 {
        cluster.kill(2);
        cluster.start_node(2, &[]);
        cluster.wait_for_log(2, "does not vote; it waits for node 1");
        assert!(!log(&cluster, 3).contains(ELECTED));
    }
    cluster.start_node(1, &[]);
    assert_complete(&cluster);
    assert_votes(&mut cluster, 2);
}

#[test]
fn a_follower_that_has_skipped_entries_catches_up_with_the_same_leader() {
    let mut cluster = start("abstain-skip", &[]);
    write_more(&cluster, 3);
    let (leader, _, [follower, _]) = roles(&cluster);
    cluster.kill(follower);
    skip_entry(&cluster, follower);
    cluster.start_node(follower, &[]);
    assert_complete(&cluster);
    assert!(cluster.nodes[leader - 1].as_mut().unwrap().try_wait().unwrap().is_none());
    assert_votes(&mut cluster, follower);
    let mark = data(&cluster, follower).join("journal/lossy");
    assert!(!mark.exists(), "the next start would report a loss again");
}

#[test]
fn a_follower_with_a_restored_disk_abstains_and_catches_up() {
    let mut cluster = start("abstain-restored", &[]);
    let (_, _, [follower, _]) = roles(&cluster);
    let disk = data(&cluster, follower);
    let backup = cluster.directory.0.join("backup");
    cluster.kill(follower);
    copy(&disk, &backup);
    cluster.start_node(follower, &[]);
    cluster.wait_until_healthy();
    write_more(&cluster, 3);
    cluster.kill(follower);
    copy(&backup, &disk);
    cluster.start_node(follower, &[]);
    cluster.wait_for_log(follower, "lacks entries that this node has acknowledged");
    assert_complete(&cluster);
    assert_votes(&mut cluster, follower);
}

#[test]
fn the_printed_command_recovers_a_quorum_in_which_most_voters_abstain() {
    let mut cluster = start("abstain-most", &[]);
    write_more(&cluster, 3);
    kill_all(&mut cluster);
    (1..=2).for_each(|id| skip_entry(&cluster, id));
    (1..=3).for_each(|id| cluster.start_node(id, &[]));
    cluster.wait_for_log(1, "the voters that do not abstain are no majority");
    kill_all(&mut cluster);
    assert!(cluster.run(&format!("quorum inspect -f json {}", offline(1))).contains("true"));
    let refused = cluster.try_run(&format!("quorum recover --abstaining 1 {}", offline(3)));
    assert!(refused.unwrap_err().contains("are a majority"));

    let log = log(&cluster, 1);
    assert_eq!(printed_command(&log), "quorum recover --abstaining 1,2");
    cluster.run(&format!("{} {}", printed_command(&log), offline(3)));
    (1..=3).for_each(|id| cluster.start_node(id, &[]));
    assert_complete(&cluster);
    (1..=2).for_each(|id| cluster.wait_for_log(id, "this node votes again"));
}

#[test]
fn a_leader_gets_no_majority_from_a_voter_that_abstains_and_health_has_the_remedy() {
    let mut cluster = start("abstain-lost", &[]);
    write_more(&cluster, 3);
    let (leader, _, [skipped, lost]) = roles(&cluster);
    cluster.kill(skipped);
    cluster.kill(lost);
    skip_entry(&cluster, skipped);
    cluster.start_node(skipped, &[]);
    cluster.wait_for_log(skipped, &format!("it waits for node {lost}"));
    let command = format!("quorum recover --abstaining {skipped} --lost {lost}");
    let health = || cluster.command("cluster health").output().unwrap();
    wait_for("the problem and its remedy", health, |output| {
        let text = String::from_utf8_lossy(&output.stdout);
        text.contains(&command) && text.contains("The metadata quorum has no leader")
    });

    kill_all(&mut cluster);
    cluster.run(&format!("{command} {}", offline(leader)));
    std::fs::remove_dir_all(data(&cluster, lost)).unwrap();
    (1..=3).for_each(|id| cluster.start_node(id, &[]));
    assert_complete(&cluster);
}

#[test]
fn a_recovery_keeps_the_records_that_only_the_abstaining_voter_has() {
    let mut cluster = start("abstain-records", &[]);
    cluster.run("partition move orders:0 --to 3,1,2 --yes");
    cluster.wait_until_healthy();
    cluster.kill(3);
    cluster.wait_for_output("partition list --under-replicated", "orders");
    write_more(&cluster, 2);
    kill_all(&mut cluster);
    skip_entry(&cluster, 2);
    std::fs::remove_dir_all(data(&cluster, 1)).unwrap();
    (1..=3).for_each(|id| cluster.start_node(id, &[]));
    // The node with the new disk responds, and is no help.
    let command = "quorum recover --abstaining 2 --lost 1";
    cluster.wait_for_log(2, command);
    kill_all(&mut cluster);
    cluster.run(&format!("{command} {}", offline(3)));
    (1..=3).for_each(|id| cluster.start_node(id, &[]));
    cluster.wait_until_healthy();
    assert_eq!(records(&cluster, "orders"), 200);
}

#[test]
fn a_voter_that_knows_only_one_other_learns_of_the_third() {
    let mut cluster = start("abstain-grown", &[]);
    cluster.kill(1);
    cluster.wait_for_output("partition list --under-replicated", "orders");
    write_more(&cluster, 2);
    kill_all(&mut cluster);
    // The first entry of the log has the voters.
    assert!(damage(&data(&cluster, 2).join("journal"), "journal", "127.0.0.1:"));
    cluster.run(&format!("journal skip {}", offline(2)));
    let [one, two] = [1, 2].map(|id| format!("{id}@127.0.0.1:{}", cluster.ports[id - 1].1));
    cluster.start_node(2, &[&format!("controller.quorum.voters={one},{two}")]);
    cluster.start_node(1, &[]);
    cluster.wait_for_log(2, "does not vote; it waits for node 3");
    assert!(!log(&cluster, 1).contains(ELECTED));
    cluster.start_node(3, &[]);
    assert_complete(&cluster);
}

#[test]
fn the_only_voter_continues_after_a_skip() {
    let mut cluster = Cluster::start_single("abstain-single", &[]);
    cluster.run("topic create orders -p 1 -r 1");
    produce(&cluster, "orders", 100, 1);
    write_more(&cluster, 1);
    cluster.kill(1);
    skip_entry(&cluster, 1);
    cluster.start_node(1, &["min.insync.replicas=1"]);
    cluster.wait_until_ready(1);
    cluster.wait_for_output("events", "cleanup-paused exists");
    std::fs::remove_file(data(&cluster, 1).join("cleanup-paused")).unwrap();
    cluster.wait_until_healthy();
    assert_eq!(records(&cluster, "orders"), 200);
    assert!(!cluster.run("topic list").contains("late-topic"));
}
