//! Elections among voters whose syncs take as long as the election timeout, or longer.

use std::time::Duration;

use chronik_env::{DiskCallKind, DiskFault};

use crate::harness::{Cluster, Host};

/// One election is enough, but two candidates can split the vote.
const ELECTIONS_MAX: i32 = 4;

fn delay_syncs(host: &Host, delay: Duration) {
    host.disk.set_hook(move |call| {
        if call.kind == DiskCallKind::Sync {
            std::thread::sleep(delay); // The delay is the fault.
        }
        DiskFault::None
    });
}

/// Crashes the leader of three voters, after the syncs of the two others have become this slow.
fn assert_failover(sync_millis: [u64; 2]) {
    let mut cluster = Cluster::started(1, 3, 0);
    cluster.wait_until_caught_up();
    let old = cluster.leader_id();
    let old_epoch = cluster.leader().leadership_status().epoch;

    let survivors = cluster.hosts.iter().filter(|host| host.id.0 != old);
    for (host, millis) in survivors.zip(sync_millis) {
        delay_syncs(host, Duration::from_millis(millis));
    }
    cluster.host(old).power_cut();

    let elections = cluster.leader().leadership_status().epoch.0 - old_epoch.0;
    assert!(elections <= ELECTIONS_MAX, "{elections} elections");
}

#[test]
fn two_voters_with_syncs_of_half_a_second_elect_a_leader() {
    assert_failover([500, 500]);
}

#[test]
fn two_voters_with_syncs_beyond_the_lease_elect_a_leader() {
    assert_failover([2_000, 2_000]);
}

#[test]
fn a_fast_candidate_waits_for_a_slow_voter() {
    assert_failover([0, 1_500]);
}

#[test]
fn a_fast_voter_waits_for_a_slow_candidate() {
    assert_failover([1_500, 0]);
}
