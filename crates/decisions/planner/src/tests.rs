use std::collections::{BTreeMap, BTreeSet};

use proptest::prelude::*;

use super::*;

const GB: u64 = 1_000_000_000;

/// Brokers from 1 on. Each letter is the rack of one.
fn brokers(racks: &str) -> Vec<Broker> {
    let broker =
        |(id, rack): (i32, char)| Broker { id, rack: Some(rack.into()), state: State::Active };
    (1..).zip(racks.chars()).map(broker).collect()
}

fn partitions(replicas: &[&[i32]]) -> Vec<Partition> {
    replicas.iter().map(|one| Partition { replicas: one.to_vec(), ..Default::default() }).collect()
}

/// Partitions that rotate over the brokers 1 to `brokers`.
fn rotating(topic: usize, count: i32, factor: i32, brokers: i32) -> Vec<Partition> {
    let one = |index| Partition {
        topic,
        replicas: (0..factor).map(|replica| (index + replica) % brokers + 1).collect(),
        ..Default::default()
    };
    (0..count).map(one).collect()
}

/// The partitions after the plan, and the number of copies.
fn planned(brokers: &[Broker], before: &[Partition], goal: Goal) -> (Vec<Partition>, usize) {
    let mut after = before.to_vec();
    let mut copies = 0;
    for Move { partition, replicas } in plan(brokers, before, goal) {
        assert_ne!(replicas, before[partition].replicas);
        copies += replicas.iter().filter(|id| !before[partition].replicas.contains(id)).count();
        after[partition].replicas = replicas;
    }
    (after, copies)
}

fn loads(brokers: &[Broker], all: &[Partition], of: impl Fn(&Partition, i32) -> u64) -> Vec<u64> {
    brokers.iter().map(|broker| all.iter().map(|one| of(one, broker.id)).sum()).collect()
}

fn replica(partition: &Partition, id: i32) -> u64 {
    partition.replicas.contains(&id).into()
}

fn leader(partition: &Partition, id: i32) -> u64 {
    (partition.replicas[0] == id).into()
}

fn size(partition: &Partition, id: i32) -> u64 {
    replica(partition, id) * partition.bytes
}

/// The lowest for the most even numbers.
fn squares(numbers: impl IntoIterator<Item = u64>) -> u64 {
    numbers.into_iter().map(|number| number * number).sum()
}

fn crowding(brokers: &[Broker], replicas: &[i32]) -> u64 {
    let mut racks = BTreeMap::new();
    for broker in brokers.iter().filter(|broker| replicas.contains(&broker.id)) {
        *racks.entry(&broker.rack).or_default() += 1;
    }
    squares(racks.into_values())
}

/// All sets of `count` brokers with the best distribution over the racks.
fn best_sets(brokers: &[Broker], count: usize) -> Vec<Vec<i32>> {
    let set = |bits: u32| {
        brokers.iter().map(|one| one.id).filter(|id| bits >> (id - 1) & 1 == 1).collect()
    };
    let mut sets: Vec<Vec<i32>> = (0..1 << brokers.len()).map(set).collect();
    sets.retain(|set| set.len() == count);
    let best = sets.iter().map(|set| crowding(brokers, set)).min().unwrap();
    sets.retain(|set| crowding(brokers, set) == best);
    sets
}

/// By exhaustive search: the most even load if each partition takes one of its choices, and the fewest copies for it.
fn optimum(brokers: usize, choices: impl Iterator<Item = Vec<(Vec<i32>, usize)>>) -> (u64, usize) {
    let mut states = BTreeMap::from([(vec![0; brokers], 0)]);
    for choices in choices {
        let mut next: BTreeMap<Vec<u64>, usize> = BTreeMap::new();
        for (load, copies) in &states {
            for (set, cost) in &choices {
                let mut load = load.clone();
                set.iter().for_each(|id| load[*id as usize - 1] += 1);
                let known = next.entry(load).or_insert(usize::MAX);
                *known = (*known).min(copies + cost);
            }
        }
        states = next;
    }
    states.into_iter().map(|(load, copies)| (squares(load), copies)).min().unwrap()
}

/// Up to `brokers_max` brokers in up to `racks` racks, of which only the first ones have replicas.
fn cluster(
    brokers_max: usize,
    racks: u8,
    partitions_max: usize,
    bytes_max: u64,
) -> impl Strategy<Value = (Vec<Broker>, Vec<Partition>)> {
    let racks = prop::collection::vec(0..racks, 2..=brokers_max);
    (racks, 0..3_usize).prop_flat_map(move |(racks, new)| {
        let used: Vec<i32> = (1..).take(racks.len().saturating_sub(new).max(1)).collect();
        let racks: String = racks.iter().map(|rack| char::from(b'a' + rack)).collect();
        let replicas =
            prop::sample::subsequence(used.clone(), 1..=used.len().min(4)).prop_shuffle();
        let partition = (0..3_usize, replicas, 0..=bytes_max, 0..12_u32).prop_map(
            |(topic, replicas, bytes, shift)| Partition {
                topic,
                replicas,
                bytes: bytes >> shift,
                ..Default::default()
            },
        );
        (Just(brokers(&racks)), prop::collection::vec(partition, 0..=partitions_max))
    })
}

proptest! {
    #[test]
    fn without_racks_the_copies_are_the_necessary_ones((brokers, before) in cluster(9, 1, 120, 1_000)) {
        let (after, copies) = planned(&brokers, &before, Goal::Even);
        let mut old = loads(&brokers, &before, replica);
        let new = loads(&brokers, &after, replica);
        prop_assert!(new.iter().max().unwrap() - new.iter().min().unwrap() <= 1, "{new:?}");
        old.sort_by(|a, b| b.cmp(a));
        let total = old.iter().sum::<u64>();
        let count = old.len() as u64;
        let share = |rank| total / count + u64::from(rank < total % count);
        let necessary: u64 = (0..).zip(old).map(|(rank, load)| load.saturating_sub(share(rank))).sum();
        prop_assert_eq!(copies as u64, necessary);
    }

    #[test]
    fn small_plans_are_as_even_as_an_exhaustive_search((brokers, before) in cluster(5, 3, 7, 0)) {
        let (after, copies) = planned(&brokers, &before, Goal::Even);
        for (old, new) in before.iter().zip(&after) {
            let mut set = new.replicas.clone();
            set.sort_unstable();
            prop_assert!(best_sets(&brokers, old.replicas.len()).contains(&set), "{new:?}");
        }
        let sets = before.iter().map(|one| {
            let cost = |set: &[i32]| set.iter().filter(|id| !one.replicas.contains(id)).count();
            let sets = best_sets(&brokers, one.replicas.len()).into_iter();
            sets.map(|set| (set.clone(), cost(&set))).collect()
        });
        let (evenness, necessary) = optimum(brokers.len(), sets);
        prop_assert_eq!(squares(loads(&brokers, &after, replica)), evenness);
        prop_assert!(copies <= necessary + 2, "{copies} instead of {necessary}");
        let leaders = after.iter().map(|one| one.replicas.iter().map(|id| (vec![*id], 0)).collect());
        prop_assert_eq!(squares(loads(&brokers, &after, leader)), optimum(brokers.len(), leaders).0);
    }

    #[test]
    fn a_second_plan_is_empty((brokers, before) in cluster(9, 4, 80, 50 * GB)) {
        let (after, _) = planned(&brokers, &before, Goal::Even);
        prop_assert_eq!(plan(&brokers, &after, Goal::Even), []);
    }

    #[test]
    fn only_active_brokers_receive_replicas(
        (mut brokers, mut before) in cluster(7, 3, 40, 50 * GB),
        states in prop::collection::vec(0..6_u8, 7),
        goal in prop::sample::select(&[Goal::Required, Goal::Even][..]),
    ) {
        for (broker, state) in brokers.iter_mut().zip(states) {
            broker.state = [State::Leaving, State::Absent].get(usize::from(state)).copied().unwrap_or(State::Active);
        }
        before.iter_mut().step_by(5).for_each(|one| one.is_fixed = true);
        let state = |id: &i32| brokers[*id as usize - 1].state;
        let active = brokers.iter().filter(|one| one.state == State::Active).count();
        for (old, new) in before.iter().zip(planned(&brokers, &before, goal).0) {
            let with = |one: &Partition, wanted| one.replicas.iter().filter(|id| state(id) == wanted).count();
            let added: Vec<_> = new.replicas.iter().filter(|id| !old.replicas.contains(id)).collect();
            prop_assert!(added.iter().all(|id| state(id) == State::Active));
            prop_assert_eq!(BTreeSet::from_iter(&new.replicas).len(), new.replicas.len());
            prop_assert_eq!(with(&new, State::Leaving), 0);
            prop_assert_eq!(new.replicas.len(), old.replicas.len().min(active + with(old, State::Absent)));
            if goal == Goal::Required || old.is_fixed || with(old, State::Absent) > 0 {
                prop_assert!(added.len() <= with(old, State::Leaving));
                prop_assert!(with(old, State::Leaving) > 0 || new == *old);
            }
        }
    }
}

#[test]
fn a_new_broker_receives_its_share_of_each_topic() {
    let brokers = brokers("aaaa");
    let before = [rotating(0, 48, 3, 3), rotating(1, 12, 3, 3)].concat();
    let (after, copies) = planned(&brokers, &before, Goal::Even);
    assert_eq!((copies, loads(&brokers, &after, leader)), (45, vec![15; 4]));
    assert_eq!(loads(&brokers, &after[48..], replica)[3], 9);
}

#[test]
fn the_choice_of_the_copies_evens_out_the_bytes() {
    let brokers = brokers("aa");
    let mut before = partitions(&[&[1][..]; 4]);
    before.iter_mut().zip([5, 4, 2, 1]).for_each(|(one, size)| one.bytes = size * GB);
    let (after, copies) = planned(&brokers, &before, Goal::Even);
    assert_eq!((copies, loads(&brokers, &after, size)), (2, vec![6 * GB; 2]));
}

#[test]
fn large_replicas_are_exchanged_for_small_ones_if_it_is_worth_the_copies() {
    let brokers = brokers("aa");
    let mut before = rotating(0, 8, 1, 2);
    before.iter_mut().step_by(2).for_each(|one| one.bytes = GB);
    let (after, copies) = planned(&brokers, &before, Goal::Even);
    assert_eq!((copies, loads(&brokers, &after, size)), (4, vec![2 * GB; 2]));
    before.iter_mut().step_by(2).for_each(|one| one.bytes = 1_000_000);
    assert_eq!(plan(&brokers, &before, Goal::Even), []);
    before[0].bytes = u64::MAX;
    assert_eq!(plan(&brokers, &before, Goal::Even), []);
}

#[test]
fn replicas_of_a_leaving_broker_move_to_the_emptiest_broker_in_another_rack() {
    let drained = |racks, before: &[&[i32]]| {
        let mut brokers = brokers(racks);
        brokers[0].state = State::Leaving;
        let after = planned(&brokers, &partitions(before), Goal::Required).0;
        after.into_iter().map(|one| one.replicas).collect::<Vec<_>>()
    };
    assert_eq!(drained("aaa", &[&[2], &[2], &[1], &[1]]), [[2], [2], [3], [3]]);
    assert_eq!(drained("abba", &[&[4], &[1, 2]])[1], [2, 4]);
    assert_eq!(drained("aaa", &[&[2, 1, 3]]), [[2, 3]]);
}

#[test]
fn the_number_of_replicas_changes_without_other_leaders() {
    let brokers = brokers("aabb");
    let mut before = rotating(0, 8, 1, 1);
    before.iter_mut().for_each(|one| one.replica_count = Some(2));
    let (after, _) = planned(&brokers, &before, Goal::Required);
    assert_eq!(loads(&brokers, &after, replica), [8, 0, 4, 4]);
    assert_eq!(loads(&brokers, &after, leader), [8, 0, 0, 0]);
}

#[test]
fn replicas_that_lack_records_are_removed_first() {
    let kept = |out_of_sync: &[i32], count| {
        let replicas = vec![1, 2, 3];
        let out_of_sync = out_of_sync.to_vec();
        let one =
            Partition { replicas, out_of_sync, replica_count: Some(count), ..Default::default() };
        plan(&brokers("aab"), &[one], Goal::Required).remove(0).replicas
    };
    assert_eq!((kept(&[], 2), kept(&[], 1)), (vec![1, 3], vec![1]));
    assert_eq!((kept(&[3], 2), kept(&[1, 3], 1)), (vec![1, 2], vec![2]));
}

#[test]
fn a_long_list_of_throttled_replicas_becomes_a_wildcard() {
    assert_eq!(throttled_replicas(&[(0, 4), (2, 1)]), "0:4,2:1");
    assert_eq!(throttled_replicas(&[(1_000, 1); 5_000]), "*");
}
