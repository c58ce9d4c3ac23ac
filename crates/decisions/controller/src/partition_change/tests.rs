//! Scenarios: the state of a partition before and after an event.

use chronik_metadata::record;
use chronik_types::TopicId;

use super::*;

const NONE: i32 = -1;

/// Replicas 1, 2, 3; `min.insync.replicas` 2.
struct Scenario {
    isr: &'static [i32],
    elr: &'static [i32],
    last_known: &'static [i32],
    leader: i32,
    alive: &'static [i32],
    elr_on: bool,
    unclean: bool,
}

const PLAIN: Scenario = Scenario {
    isr: &[1, 2, 3],
    elr: &[],
    last_known: &[],
    leader: 1,
    alive: &[1, 2, 3],
    elr_on: false,
    unclean: false,
};

const ELR: Scenario = Scenario { elr_on: true, ..PLAIN };

fn run(
    scenario: &Scenario,
    edit: impl for<'p> Fn(PartitionChangeBuilder<'p>) -> PartitionChangeBuilder<'p>,
) -> String {
    let partition = Partition::from(&record::Partition {
        replicas: vec![1, 2, 3],
        isr: scenario.isr.to_vec(),
        elr: scenario.elr.to_vec(),
        last_known_elr: scenario.last_known.to_vec(),
        leader: scenario.leader,
        ..record::Partition::default()
    });
    let topic = Topic {
        id: TopicId::default(),
        name: "t".into(),
        partitions: Default::default(),
        configs: Default::default(),
        mirror: None,
    };
    let rules = TopicRules {
        min_insync_replicas: MinIsr::Set(2),
        unclean_election: scenario.unclean,
        elr: scenario.elr_on,
        records_loss: false,
    };
    let alive = |replica: BrokerId| scenario.alive.contains(&replica.0);
    let change = edit(PartitionChangeBuilder::new(&partition, rules, &alive)).build(&topic, 0);
    let Some(change) = change else { return "nothing".to_owned() };
    let changed = partition.changed(&change);
    let last = last_known_elr(&changed).iter().map(|broker| broker.0).collect::<Vec<_>>();
    let elr = changed.elr().iter().map(|broker| broker.0).collect::<Vec<_>>();
    let mut text = format!("leader {} isr {:?}", changed.leader, changed.isr);
    if changed.leader_epoch > partition.leader_epoch {
        text += " new epoch";
    }
    if !elr.is_empty() {
        text += &format!(" elr {elr:?}");
    }
    if !last.is_empty() {
        text += &format!(" last {last:?}");
    }
    if changed.recovering {
        text += " recovering";
    }
    text
}

fn after_broker_failure(scenario: &Scenario, broker: i32) -> String {
    run(scenario, |change| change.without(BrokerId(broker)))
}

fn after_broker_return(scenario: &Scenario) -> String {
    run(scenario, |change| change)
}

#[test]
fn the_next_in_sync_replica_replaces_a_failed_leader() {
    let lost = Scenario { alive: &[2, 3], ..PLAIN };
    assert_eq!(after_broker_failure(&lost, 1), "leader 2 isr [2, 3] new epoch");
    let only_3 = Scenario { isr: &[1, 3], alive: &[2, 3], ..PLAIN };
    assert_eq!(after_broker_failure(&only_3, 1), "leader 3 isr [3] new epoch");
}

#[test]
fn a_failed_follower_does_not_change_the_leader_epoch() {
    let lost = Scenario { alive: &[1, 3], ..PLAIN };
    assert_eq!(after_broker_failure(&lost, 2), "leader 1 isr [1, 3]");
}

#[test]
fn no_record_is_created_without_a_change() {
    assert_eq!(after_broker_return(&PLAIN), "nothing");
    let leaderless = Scenario { isr: &[1], leader: NONE, alive: &[2, 3], ..PLAIN };
    assert_eq!(after_broker_return(&leaderless), "nothing");
}

#[test]
fn the_last_in_sync_replica_stays_in_the_set_and_leads_again() {
    let last = Scenario { isr: &[1], alive: &[2, 3], ..PLAIN };
    assert_eq!(after_broker_failure(&last, 1), "leader -1 isr [1] new epoch");
    let back = Scenario { isr: &[1], leader: NONE, ..PLAIN };
    assert_eq!(after_broker_return(&back), "leader 1 isr [1] new epoch");
}

#[test]
fn an_unclean_election_marks_the_partition_as_recovering() {
    let elect =
        |scenario| run(&scenario, |change| change.without(BrokerId(1)).election(Election::Unclean));
    let lost = Scenario { isr: &[1], alive: &[2, 3], ..PLAIN };
    assert_eq!(elect(lost), "leader 2 isr [2] new epoch recovering");
    let clean = Scenario { isr: &[1, 3], alive: &[2, 3], ..PLAIN };
    assert_eq!(elect(clean), "leader 3 isr [3] new epoch");
}

#[test]
fn below_min_isr_leaving_replicas_become_eligible_and_the_set_can_become_empty() {
    let enough = Scenario { alive: &[2, 3], ..ELR };
    assert_eq!(after_broker_failure(&enough, 1), "leader 2 isr [2, 3] new epoch");
    let below = Scenario { isr: &[2, 3], leader: 2, alive: &[3], ..ELR };
    assert_eq!(after_broker_failure(&below, 2), "leader 3 isr [3] new epoch elr [2]");
    let empty = Scenario { isr: &[3], elr: &[2], leader: 3, alive: &[], ..ELR };
    assert_eq!(after_broker_failure(&empty, 3), "leader -1 isr [] new epoch elr [2, 3] last [3]");
}

#[test]
fn an_eligible_replica_leads_when_no_replica_is_in_sync() {
    let back =
        Scenario { isr: &[], elr: &[2, 3], last_known: &[3], leader: NONE, alive: &[1, 2], ..ELR };
    assert_eq!(after_broker_return(&back), "leader 2 isr [2] new epoch elr [3]");
    let not_eligible = Scenario { alive: &[1], ..back };
    assert_eq!(after_broker_return(&not_eligible), "nothing");
}

#[test]
fn a_replica_that_lost_its_disk_is_no_longer_eligible() {
    let lost = Scenario { isr: &[3], elr: &[2], leader: 3, alive: &[3], ..ELR };
    let change = run(&lost, |change| change.without(BrokerId(2)).lost_unclean(BrokerId(2)));
    assert_eq!(change, "leader 3 isr [3]");
}

#[test]
fn the_last_leader_waits_for_the_comparison_when_no_replica_is_eligible() {
    let back =
        Scenario { isr: &[], elr: &[], last_known: &[3], leader: NONE, alive: &[1, 3], ..ELR };
    assert_eq!(after_broker_return(&back), "nothing");
}

#[test]
fn enough_in_sync_replicas_clear_the_eligible_replicas() {
    let whole = Scenario { isr: &[3], elr: &[2], leader: 3, ..ELR };
    let change = run(&whole, |change| change.isr(vec![BrokerId(3), BrokerId(2)]));
    assert_eq!(change, "leader 3 isr [3, 2]");
}

#[test]
fn the_preferred_leader_is_elected_if_it_is_in_sync() {
    let other = Scenario { leader: 2, ..PLAIN };
    let prefer = |scenario| run(&scenario, |change| change.election(Election::Preferred));
    assert_eq!(prefer(other), "leader 1 isr [1, 2, 3] new epoch");
    assert_eq!(prefer(Scenario { leader: 2, isr: &[2, 3], ..PLAIN }), "nothing");
    assert_eq!(prefer(Scenario { leader: 2, alive: &[2, 3], ..PLAIN }), "nothing");
}

#[test]
fn an_unclean_election_leaves_no_eligible_replica() {
    let down = Scenario { isr: &[], elr: &[2, 3], leader: NONE, alive: &[1], ..ELR };
    let change = run(&down, |change| change.election(Election::Unclean));
    assert_eq!(change, "leader 1 isr [1] new epoch recovering");
}

/// Earlier releases can have stored any state, and a failed assertion would stop one controller after the other.
#[test]
fn no_stored_state_fails_an_assertion() {
    const SETS: [&[i32]; 5] = [&[], &[1], &[2, 3], &[9], &[1, 9]];
    let pairs = SETS.into_iter().flat_map(|isr| SETS.map(|elr| (isr, elr)));
    let states = pairs.flat_map(|(isr, elr)| [NONE, 1, 9].map(|leader| (isr, elr, leader)));
    for (isr, elr, leader) in states {
        for (elr_on, unclean) in [(false, false), (false, true), (true, false), (true, true)] {
            let scenario = Scenario { isr, elr, leader, elr_on, unclean, alive: &[2, 9], ..PLAIN };
            let changed = run(&scenario, |change| change.without(BrokerId(1)));
            assert!(!changed.starts_with("leader 1 "), "{changed}");
        }
    }
}
