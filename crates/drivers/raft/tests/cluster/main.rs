//! Cluster tests: three members in one process, with power cuts, replaced disks and lost
//! majorities.
#![allow(
    clippy::unwrap_used,
    clippy::expect_used,
    clippy::panic,
    clippy::disallowed_methods,
    reason = "tests, of real time and threads"
)]

mod damage;
mod harness;
mod slow_disks;

use std::time::{Duration, Instant};

use chronik_raft::{Member, MembershipError, MetadataNode, SnapshotSettings, TransferError};
use chronik_types::{BrokerId, Monotonic};
use harness::{Cluster, Proposer, eventually};

fn voters(node: &MetadataNode) -> Vec<i32> {
    node.members().into_iter().filter(|m| m.voter).map(|m| m.node_id.0).collect()
}

#[test]
fn a_new_leader_is_elected_after_a_leader_failure() {
    let mut cluster = Cluster::started(1, 3, 0);
    let first = cluster.leader();
    let mut proposer = Proposer::new(first.clone());
    cluster.run(proposer.propose_and_apply(200));
    cluster.wait_until_caught_up();
    assert_eq!(voters(&first), [1, 2, 3]);
    let (old, epoch) = (cluster.leader_id(), first.leadership_status().epoch);
    cluster.host(old).power_cut();
    let second = cluster.leader();
    assert!(second.leadership_status().epoch > epoch);
    let mut proposer = Proposer::new(second);
    cluster.run(proposer.propose_and_apply(200));
    cluster.host(old).start();
    cluster.wait_until_caught_up();
}

#[test]
fn a_crashed_leader_is_replaced_without_an_election_timeout() {
    // A busy machine can delay a voter into the turn of the next one. Only a timeout ends that split vote.
    let timeout = Duration::from_secs(15);
    for voters in [3, 5] {
        let mut cluster = Cluster::with_late_elections(1, voters, 1, timeout);
        let last = cluster.run(Proposer::new(cluster.leader()).propose_and_apply(10));
        // One after the other, as long as a majority remains.
        for _ in 0..voters / 2 {
            cluster.wait_until_caught_up();
            let old = cluster.leader_id();
            let epoch = cluster.leader().leadership_status().epoch;
            let crashed_at = Instant::now();
            cluster.host(old).power_cut();

            eventually("an election begins", || {
                let mut nodes = cluster.hosts.iter().filter_map(harness::Host::try_node);
                nodes.any(|node| node.leadership_status().epoch > epoch)
            });
            assert!(crashed_at.elapsed() < timeout, "the election has waited for its timeout");
            assert!(cluster.leader().committed().borrow().end() > last);
        }
    }
}

#[test]
fn an_applied_entry_survives_a_power_cut_of_all_nodes() {
    let mut cluster = Cluster::started(2, 3, 0);
    let mut proposer = Proposer::new(cluster.leader());
    let last = cluster.run(proposer.propose_and_apply(50));
    for round in 0..3 {
        cluster.hosts.iter_mut().for_each(harness::Host::power_cut);
        cluster.hosts.iter_mut().for_each(harness::Host::start);
        let leader = cluster.leader();
        assert!(leader.committed().borrow().end() > last, "round {round}");
        cluster.wait_until_caught_up();
    }
}

/// It can have sent entries that it had not synced, and would write others under their IDs.
#[test]
fn a_restarted_leader_does_not_resume_its_term() {
    let mut cluster = Cluster::started(2, 3, 0);
    cluster.run(Proposer::new(cluster.leader()).propose_and_apply(10));
    let leader = cluster.leader_id();
    let old_term = cluster.leader().leadership_status().epoch;
    let followers: Vec<i32> = (1..=3).filter(|id| *id != leader).collect();

    // The leader ends last and starts first, so that no other node has a reason to replace it.
    followers.iter().for_each(|id| cluster.host(*id).power_cut());
    cluster.host(leader).power_cut();
    cluster.host(leader).start();
    cluster.host(leader).node();
    followers.iter().for_each(|id| cluster.host(*id).start());

    assert!(cluster.leader().leadership_status().epoch > old_term);
}

#[test]
fn a_leader_without_a_majority_commits_nothing_and_loses_its_lease() {
    let mut cluster = Cluster::started(3, 3, 0);
    let leader = cluster.leader();
    let mut proposer = Proposer::new(leader.clone());
    cluster.run(proposer.propose_and_apply(10));
    let others: Vec<i32> = (1..=3).filter(|id| *id != cluster.leader_id()).collect();
    others.iter().for_each(|id| cluster.host(*id).power_cut());
    let pending = cluster.run(proposer.propose());
    let synced = cluster.run(pending.leader_synced).unwrap();
    eventually("the lease expires", || !leader.leadership_status().has_lease);
    assert!(leader.leadership_status().backlog_age > Duration::ZERO);
    let rejected = cluster.run(async { proposer.propose().await.applied.await });
    assert_eq!(rejected, Err(chronik_raft::ProposeError::NotLeader), "no lease, no proposal");
    assert!(leader.committed().borrow().end() <= synced);
    others.iter().for_each(|id| cluster.host(*id).start());
    cluster.leader();
    cluster.wait_until_caught_up();
}

#[test]
fn leadership_transfer_elects_another_leader() {
    let cluster = Cluster::without_timed_elections(4, 3, 0);
    let first = cluster.leader();
    let mut proposer = Proposer::new(first.clone());
    cluster.run(proposer.propose_and_apply(20));
    cluster.wait_until_caught_up();
    let (old, epoch) = (cluster.leader_id(), first.leadership_status().epoch);
    assert_eq!(first.take_previous_leader(epoch), None, "there was no leader before");
    cluster.run(first.transfer_leadership(|_| true, Monotonic(Duration::MAX))).unwrap();
    let second = cluster.leader();
    assert_ne!(second.leadership().leader, Some(BrokerId(old)));
    assert!(second.leadership_status().epoch > epoch);
    // The new leader returns the previous one, once.
    let previous = second.take_previous_leader(second.leadership_status().epoch);
    assert_eq!(previous.map(|previous| previous.leader), Some(BrokerId(old)));
    assert_eq!(second.take_previous_leader(second.leadership_status().epoch), None);
    cluster.wait_until_caught_up();
}

#[test]
fn leadership_transfer_chooses_an_eligible_voter() {
    let cluster = Cluster::without_timed_elections(7, 3, 0);
    for _ in 0..3 {
        let leader = cluster.leader();
        cluster.wait_until_caught_up();
        // The voter that would otherwise be chosen last.
        let eligible = (1..=3).rev().find(|id| *id != cluster.leader_id()).map(BrokerId).unwrap();
        let is_eligible = |id| id == eligible;
        cluster.run(leader.transfer_leadership(is_eligible, Monotonic(Duration::MAX))).unwrap();
        assert_eq!(cluster.leader().leadership().leader, Some(eligible));
    }
    let leader = cluster.leader();
    let epoch = leader.leadership_status().epoch;
    let result = cluster.run(leader.transfer_leadership(|_| false, Monotonic(Duration::MAX)));
    assert_eq!(result, Err(TransferError::NoEligibleVoter));
    // The node remains the leader and accepts proposals.
    cluster.run(Proposer::new(leader.clone()).propose_and_apply(10));
    assert_eq!(leader.leadership_status().epoch, epoch);
}

#[test]
fn leadership_transfer_does_not_wait_for_a_stopped_voter() {
    let mut cluster = Cluster::started(8, 3, 0);
    let first = cluster.leader();
    cluster.wait_until_caught_up();
    let old = cluster.leader_id();
    let others: Vec<i32> = (1..=3).filter(|id| *id != old).collect();
    let [stopped, eligible] = others[..] else { panic!("two others") };
    cluster.host(stopped).power_cut();
    cluster.run(first.transfer_leadership(|_| true, Monotonic(Duration::MAX))).unwrap();
    let second = cluster.leader();
    assert_eq!(second.leadership().leader, Some(BrokerId(eligible)));
    // No voter is left to take over. The deadline is unlimited, so only the detection of stopped
    // voters ends the wait.
    cluster.host(old).power_cut();
    let result = cluster.run(second.transfer_leadership(|_| true, Monotonic(Duration::MAX)));
    assert_eq!(result, Err(TransferError::NoEligibleVoter));
}

#[test]
fn a_member_far_behind_receives_a_snapshot() {
    let snapshots = SnapshotSettings { interval_entries: 500, retained_entries: 100 };
    let mut cluster = Cluster::with(5, 3, 0, snapshots);
    cluster.hosts.iter_mut().for_each(harness::Host::start);
    let leader = cluster.leader();
    let mut proposer = Proposer::new(leader.clone());
    cluster.run(proposer.propose_and_apply(10));
    let stopped = (1..=3).find(|id| *id != cluster.leader_id()).unwrap();
    cluster.host(stopped).power_cut();
    for _ in 0..40 {
        cluster.run(proposer.propose_and_apply(100));
    }
    eventually("the leader purges entries covered by a snapshot", || {
        leader.log_range().start.0 > 1_000
    });
    cluster.host(stopped).start();
    cluster.wait_until_caught_up();
    let node = cluster.host(stopped).node();
    eventually("the member has received a snapshot", || node.log_range().start.0 > 1_000);
    // The snapshot and the entries after it survive a restart.
    cluster.run(proposer.propose_and_apply(30));
    cluster.wait_until_caught_up();
    cluster.host(stopped).power_cut();
    cluster.host(stopped).start();
    cluster.wait_until_caught_up();
}

#[test]
fn a_voter_with_a_replaced_disk_does_not_vote_until_it_has_rejoined() {
    let mut cluster = Cluster::started(6, 3, 0);
    let leader = cluster.leader();
    cluster.run(Proposer::new(leader.clone()).propose_and_apply(50));
    cluster.wait_until_caught_up();
    let old = cluster.leader_id();
    let others: Vec<i32> = (1..=3).filter(|id| *id != old).collect();
    let [wiped, remaining] = others[..] else { panic!("two others") };
    for id in [old, wiped, remaining] {
        cluster.host(id).power_cut();
    }
    cluster.host(wiped).replace_disk();
    cluster.host(wiped).start();
    cluster.host(remaining).start();
    let started = Instant::now();
    while started.elapsed() < Duration::from_secs(3) {
        for host in cluster.hosts.iter().filter_map(harness::Host::try_node) {
            assert!(!host.leadership_status().is_leader, "elected by a voter with a replaced disk");
        }
        std::thread::park_timeout(Duration::from_millis(20));
    }
    cluster.host(old).start();
    let directory = cluster.host(wiped).directory;
    let leader = cluster.leader();
    eventually("the voter with a replaced disk is a voter again", || {
        let replaced = leader.members().into_iter().any(|member| {
            member.node_id.0 == wiped && member.voter && member.member.directory == directory
        });
        replaced && !leader.membership_change_in_progress()
    });
    cluster.wait_until_caught_up();
    // Its vote counts again.
    cluster.host(old).power_cut();
    let leader = cluster.leader();
    cluster.run(Proposer::new(leader).propose_and_apply(5));
}

#[test]
fn an_observer_can_replace_a_voter() {
    let mut cluster = Cluster::started(7, 3, 1);
    let leader = cluster.leader();
    let mut proposer = Proposer::new(leader.clone());
    cluster.run(proposer.propose_and_apply(20));
    eventually("the observer is a member", || leader.members().len() == 4);
    assert_eq!(voters(&leader), [1, 2, 3]);
    cluster.wait_until_caught_up();
    let no_deadline = Monotonic(Duration::MAX);
    let host = cluster.host(4);
    let (directory, endpoint) = (host.directory, host.address.to_string());
    let member = Member { directory, endpoint, promotable: false };
    cluster.run(leader.add_voter(BrokerId(4), member.clone(), no_deadline)).unwrap();
    assert_eq!(voters(&leader), [1, 2, 3, 4]);
    let again = cluster.run(leader.add_voter(BrokerId(4), member, no_deadline));
    assert_eq!(again, Err(MembershipError::DuplicateVoter(BrokerId(4))));
    let stopped = (1..=3).find(|id| *id != cluster.leader_id()).unwrap();
    let directory = cluster.host(stopped).directory;
    cluster.run(leader.remove_voter(BrokerId(stopped), directory, no_deadline)).unwrap();
    assert!(!voters(&leader).contains(&stopped));
    let again = cluster.run(leader.remove_voter(BrokerId(stopped), directory, no_deadline));
    assert_eq!(again, Err(MembershipError::NoSuchVoter(BrokerId(stopped))));
    cluster.run(proposer.propose_and_apply(20));
    cluster.wait_until_caught_up();
}

#[test]
fn voters_change_only_if_a_majority_responds_afterwards() {
    let mut cluster = Cluster::started(17, 3, 1);
    let leader = cluster.leader();
    eventually("the observer is a member", || leader.members().len() == 4);
    cluster.wait_until_caught_up();
    let others: Vec<i32> = (1..=3).filter(|id| *id != cluster.leader_id()).collect();
    let [dead, alive] = others[..] else { panic!("two others") };
    cluster.host(dead).power_cut();
    cluster.host(4).power_cut();
    // The last responses of both are only milliseconds old.
    let no_deadline = Monotonic(Duration::MAX);
    let directory = cluster.host(alive).directory;
    let host = cluster.host(4);
    let member =
        Member { directory: host.directory, endpoint: host.address.to_string(), promotable: false };
    let removal = leader.remove_voter(BrokerId(alive), directory, no_deadline);
    let addition = leader.add_voter(BrokerId(4), member, no_deadline);
    let (removal, addition) = cluster.run(async { tokio::join!(removal, addition) });
    let (node, silent) = (BrokerId(alive), vec![BrokerId(dead)]);
    assert_eq!(removal, Err(MembershipError::NoMajority { node, silent }));
    assert_eq!(addition, Err(MembershipError::NotResponding(BrokerId(4))));
    let directory = cluster.host(dead).directory;
    cluster.run(leader.remove_voter(BrokerId(dead), directory, no_deadline)).unwrap();
    assert_eq!(voters(&leader).len(), 2);
    cluster.run(Proposer::new(leader).propose_and_apply(1));
}

#[test]
fn a_single_node_sends_heartbeats_to_a_member_that_joins_later() {
    let mut cluster = Cluster::new(9, 1, 1);
    cluster.host(1).start();
    let leader = cluster.leader();
    cluster.run(Proposer::new(leader.clone()).propose_and_apply(1));
    cluster.host(2).start();
    eventually("the observer is a member", || leader.members().len() == 2);
    cluster.wait_until_caught_up();
    // No more entries are appended, and the last ones cause fewer requests than this.
    for _ in 0..5 {
        let since = Instant::now();
        eventually("the observer acknowledges a heartbeat", || {
            let waited = since.elapsed();
            leader.followers()[0].last_contact.is_some_and(|age| age < waited)
        });
    }
}

/// Number of log entries that a restart replays; the environment variable `ENTRIES` overrides it.
fn entry_count() -> u64 {
    let configured = chronik_env::env_var("ENTRIES").and_then(|count| count.parse().ok());
    configured.unwrap_or(5_000)
}

#[test]
fn recovery_of_a_long_log_delays_neither_election_nor_heartbeats() {
    let snapshots = SnapshotSettings { interval_entries: u64::MAX / 4, retained_entries: 0 };
    let mut cluster = Cluster::with(8, 3, 0, snapshots);
    cluster.hosts.iter_mut().for_each(harness::Host::start);
    let mut proposer = Proposer::new(cluster.leader());
    let started = Instant::now();
    for _ in 0..entry_count() / 1_000 {
        cluster.run(proposer.propose_and_apply(1_000));
    }
    println!("{} entries written in {:?}", entry_count(), started.elapsed());
    cluster.wait_until_caught_up();
    cluster.hosts.iter_mut().for_each(harness::Host::power_cut);
    cluster.hosts.iter_mut().for_each(harness::Host::start);
    let started = Instant::now();
    let leader = cluster.leader();
    println!("leader with all entries applied after {:?}", started.elapsed());
    let epoch = leader.leadership_status().epoch;
    cluster.wait_until_caught_up();
    println!("all nodes have applied all entries after {:?}", started.elapsed());
    cluster.run(Proposer::new(leader.clone()).propose_and_apply(10));
    assert_eq!(leader.leadership_status().epoch, epoch, "one leader, one term");
    let elections: u64 = cluster
        .hosts
        .iter()
        .filter_map(harness::Host::try_node)
        .map(|n| n.election_counts().elections)
        .sum();
    assert!(elections <= 3, "{elections} elections");
}
