//! Properties of the assignors, for groups whose members and topics change.

use std::collections::{BTreeMap, BTreeSet};

use chronik_types::{TopicId, TopicPartition, Uuid};
use proptest::collection::{btree_map, btree_set, vec};
use proptest::prelude::*;

use super::{Assignment, Assignor, Subscriber, simple};

fn topic(number: usize) -> TopicId {
    TopicId(Uuid((number as u128 + 1).to_be_bytes()))
}

fn partitions(list: impl IntoIterator<Item = (usize, i32)>) -> Assignment {
    let convert = |(number, partition)| TopicPartition { topic_id: topic(number), partition };
    list.into_iter().map(convert).collect()
}

type Target = BTreeMap<usize, Assignment>;

/// A group at one time.
#[derive(Clone, Debug)]
struct Group {
    /// The partition count of each topic.
    counts: Vec<usize>,
    /// The subscription of each member.
    members: BTreeMap<usize, Vec<TopicId>>,
}

impl Group {
    fn equal(counts: Vec<usize>, members: impl IntoIterator<Item = usize>) -> Self {
        let topics: Vec<_> = (0..counts.len()).map(topic).collect();
        Self { counts, members: members.into_iter().map(|each| (each, topics.clone())).collect() }
    }

    fn count(&self, id: TopicId) -> usize {
        self.counts.get(u128::from_be_bytes(id.0.0) as usize - 1).copied().unwrap_or_default()
    }

    /// The partitions that have a subscriber.
    fn subscribed(&self) -> Assignment {
        let topics: BTreeSet<_> = self.members.values().flatten().copied().collect();
        let all = |topic_id| {
            (0..self.count(topic_id) as i32)
                .map(move |partition| TopicPartition { topic_id, partition })
        };
        topics.into_iter().flat_map(all).collect()
    }

    /// The next target; `None` is the share assignor.
    fn assign(&self, assignor: Option<Assignor>, previous: &Target) -> Target {
        let none = Assignment::default();
        let members: Vec<_> = (self.members.iter())
            .map(|(id, topics)| {
                let previous = previous.get(id).unwrap_or(&none);
                Subscriber { instance_id: None, topics, previous }
            })
            .collect();
        let assigned = match assignor {
            Some(assignor) => assignor.assign(&members, &|id| self.count(id)),
            None => simple::assign(&members, &self.subscribed()),
        };
        assert_eq!(assigned.len(), members.len());
        self.members.keys().copied().zip(assigned).collect()
    }

    /// Checks the properties of every target, and returns it.
    fn checked(&self, assignor: Option<Assignor>, previous: &Target) -> Target {
        let target = self.assign(assignor, previous);
        assert_eq!(target, self.assign(assignor, previous), "not deterministic");
        assert_eq!(target, self.assign(assignor, &target), "changes without a cause");
        let all: Assignment = target.values().flat_map(Assignment::iter).collect();
        assert_eq!(all, self.subscribed(), "not complete");
        for (member, assigned) in &target {
            let topics = &self.members[member];
            assert!(assigned.topics().all(|(id, _)| topics.binary_search(&id).is_ok()));
            let has_work = topics.iter().any(|id| self.count(*id) > 0);
            assert!(assignor.is_some() || assigned.is_empty() != has_work, "an idle member");
        }
        if assignor.is_some() {
            assert_eq!(target.values().map(Assignment::len).sum::<usize>(), all.len());
        }
        if assignor == Some(Assignor::Uniform) {
            self.check_balance(&target);
        }
        target
    }

    /// No partition has a subscriber with two fewer partitions than its owner.
    fn check_balance(&self, target: &Target) {
        let mut least = vec![usize::MAX; self.counts.len() + 1];
        let number = |id: TopicId| u128::from_be_bytes(id.0.0) as usize - 1;
        for (topics, assigned) in self.members.values().zip(target.values()) {
            for id in topics {
                least[number(*id)] = least[number(*id)].min(assigned.len());
            }
        }
        for assigned in target.values() {
            assert!(assigned.topics().all(|(id, _)| assigned.len() <= least[number(id)] + 1));
        }
    }

    /// The most partitions that a balanced target with one owner each can leave in place.
    fn most_kept(&self, previous: &Target) -> usize {
        let all = self.subscribed();
        let quota = all.len() / self.members.len();
        let valid = (self.members.keys().filter_map(|member| previous.get(member)))
            .map(|assigned| assigned.iter().filter(|each| all.contains(*each)).count());
        let above = valid.clone().filter(|count| *count > quota).count();
        valid.map(|count| count.min(quota)).sum::<usize>()
            + above.min(all.len() % self.members.len())
    }
}

fn kept(previous: &Target, target: &Target) -> usize {
    let count = |(member, assigned): (&usize, &Assignment)| {
        let before = previous.get(member).cloned().unwrap_or_default();
        assigned.iter().filter(|each| before.contains(*each)).count()
    };
    target.iter().map(count).sum()
}

fn spread(counts: impl Iterator<Item = usize> + Clone) -> usize {
    counts.clone().max().unwrap_or_default() - counts.min().unwrap_or_default()
}

fn equal_groups() -> impl Strategy<Value = Group> {
    (vec(0..12_usize, 1..4), btree_set(0..14_usize, 1..14))
        .prop_map(|(counts, members)| Group::equal(counts, members))
}

/// Topic 5 does not exist.
fn mixed_groups() -> impl Strategy<Value = Group> {
    let topics = btree_set(0..6_usize, 0..4).prop_map(|all| all.into_iter().map(topic).collect());
    (vec(0..15_usize, 5), btree_map(0..10_usize, topics, 0..10))
        .prop_map(|(counts, members)| Group { counts, members })
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(100))]

    #[test]
    fn mixed_subscriptions_get_complete_and_stable_targets(history in vec(mixed_groups(), 1..5)) {
        for assignor in [Some(Assignor::Uniform), Some(Assignor::Range), None] {
            history.iter().fold(Target::new(), |target, group| group.checked(assignor, &target));
        }
    }

    #[test]
    fn uniform_moves_the_fewest_partitions(history in vec(equal_groups(), 1..5)) {
        let mut previous = Target::new();
        for group in history {
            let target = group.checked(Some(Assignor::Uniform), &previous);
            prop_assert!(spread(target.values().map(Assignment::len)) <= 1);
            prop_assert_eq!(kept(&previous, &target), group.most_kept(&previous));
            previous = target;
        }
    }

    #[test]
    fn simple_balances_members_and_partitions(history in vec(equal_groups(), 1..5)) {
        let mut previous = Target::new();
        for group in history {
            let target = group.checked(None, &previous);
            let all = group.subscribed();
            for (id, partitions) in all.topics() {
                let counts = target.values().map(|each| each.partitions(id).len());
                prop_assert!(spread(counts.clone()) <= 1 && counts.min() > Some(0));
                for &partition in partitions {
                    let tp = TopicPartition { topic_id: id, partition };
                    let members = target.values().filter(|each| each.contains(tp)).count();
                    prop_assert_eq!(members, group.members.len().div_ceil(partitions.len()));
                }
            }
            if target.values().map(Assignment::len).sum::<usize>() == all.len() {
                prop_assert!(spread(target.values().map(Assignment::len)) <= 1);
            }
            let before: Vec<_> = previous.values().flat_map(Assignment::iter).collect();
            let was_shared = before.iter().collect::<BTreeSet<_>>().len() < before.len();
            if !was_shared && group.members.len() <= all.len() && group.counts.len() == 1 {
                prop_assert_eq!(kept(&previous, &target), group.most_kept(&previous));
            }
            previous = target;
        }
    }

    #[test]
    fn range_divides_equal_topics_equally(count in 0..40_usize, members in 1..12_usize) {
        let group = Group::equal(vec![count; 2], 0..members);
        let target = group.checked(Some(Assignor::Range), &Target::new());
        prop_assert!(target.values().all(|each| each.partitions(topic(0)) == each.partitions(topic(1))));
        prop_assert!(spread(target.values().map(|each| each.partitions(topic(0)).len())) <= 1);
        prop_assert!(target.values().flat_map(|each| each.partitions(topic(0))).is_sorted());
    }

    #[test]
    fn an_assignment_is_a_sorted_set(list in vec((0..4_usize, 0..6), 0..20)) {
        let assignment = partitions(list.clone());
        let convert = |(number, partition)| TopicPartition { topic_id: topic(number), partition };
        let model: BTreeSet<_> = list.into_iter().map(convert).collect();
        prop_assert!(assignment.iter().eq(model.iter().copied()));
        prop_assert_eq!((assignment.len(), assignment.is_empty()), (model.len(), model.is_empty()));
        for each in (0..5).flat_map(|number| (0..7).map(move |partition| convert((number, partition)))) {
            prop_assert_eq!(assignment.contains(each), model.contains(&each));
        }
    }
}

#[test]
fn static_members_keep_their_ranges_with_other_member_ids() {
    let topics = [topic(0)];
    let previous = Assignment::default();
    let assign = |instances: [Option<&str>; 3]| {
        let members = instances.map(|instance_id| Subscriber {
            instance_id,
            topics: &topics,
            previous: &previous,
        });
        Assignor::Range.assign(&members, &|_| 4)
    };
    let [a, b, dynamic] = [vec![(0, 0), (0, 1)], vec![(0, 2)], vec![(0, 3)]].map(partitions);
    assert_eq!(assign([Some("a"), Some("b"), None]), [a.clone(), b.clone(), dynamic.clone()]);
    assert_eq!(assign([None, Some("b"), Some("a")]), [dynamic, b, a]);
}

#[test]
fn uniform_repairs_a_target_with_two_owners_and_invalid_partitions() {
    let previous = [(0, partitions([(0, -1), (0, 1), (7, 0)])), (1, partitions([(0, 1), (0, 9)]))];
    let target = Group::equal(vec![2], 0..2).checked(Some(Assignor::Uniform), &previous.into());
    assert_eq!(target, [(0, partitions([(0, 1)])), (1, partitions([(0, 0)]))].into());
}

#[test]
fn a_new_member_of_a_share_group_moves_no_other() {
    let previous = Group::equal(vec![3], 0..7).checked(None, &Target::new());
    let target = Group::equal(vec![3], 0..8).checked(None, &previous);
    assert_eq!(kept(&previous, &target), 8);
}

#[test]
fn large_groups_are_balanced_within_the_step_limit() {
    let mut mixed = Group::equal(vec![100; 100], 0..1000);
    for (member, topics) in &mut mixed.members {
        let mut state = *member as u64;
        topics.retain(|_| {
            state = state
                .wrapping_mul(6_364_136_223_846_793_005)
                .wrapping_add(1_442_695_040_888_963_407);
            state >> 62 == 0
        });
    }
    let alone = Group::equal(vec![100; 100], [0]).assign(Some(Assignor::Uniform), &Target::new());
    mixed.check_balance(&mixed.assign(Some(Assignor::Uniform), &alone));

    let crowd = Group::equal(vec![7], 0..10_000).assign(None, &Target::new());
    assert_eq!(crowd.values().map(Assignment::len).sum::<usize>(), 10_003);
    assert!(crowd.values().all(|assigned| !assigned.is_empty()));
    let pooled = Group::equal(vec![1; 1_000], 0..200).checked(None, &Target::new());
    assert!(pooled.values().all(|assigned| assigned.len() == 5));
}
