//! Assignor `simple` of share groups: every partition has a member, and every member has a partition of each of its
//! topics, because any one of them can have all the work.
//!
//! Each topic is a pool. In a pool, all partitions have the same number of members: the smallest that leaves no member
//! idle. The numbers of partitions of the members differ by at most one, in favor of those with the fewest from earlier
//! pools. Members keep their partitions as far as these rules permit.

use std::collections::{BTreeMap, VecDeque};

use chronik_types::TopicPartition;

use super::subscriptions::Subscriptions;
use super::{Assignment, Subscriber, into_assignments};

/// The name in requests and configurations.
pub(in crate::group) const NAME: &str = "simple";
/// A group with more pairs of a member and a topic would need too large a target. Its topics with the same subscribers
/// form one pool.
const SUBSCRIPTIONS_MAX: usize = 10_000;

/// The target assignment of each of the `members`, which are ordered by member ID. Only `initialized`
/// partitions are assigned.
pub(in crate::group) fn assign(
    members: &[Subscriber<'_>],
    initialized: &Assignment,
) -> Vec<Assignment> {
    let pools = build_pools(members, initialized);

    let mut assigned =
        Assigned { partitions: vec![Vec::new(); members.len()], counts: vec![0; members.len()] };
    for pool in pools.iter().filter(|pool| !pool.partitions.is_empty()) {
        pool.assign(&mut assigned);
    }
    into_assignments(members, assigned.partitions)
}

/// Divides the initialized partitions of the subscribed topics into pools, each with its part of
/// the previous assignment.
fn build_pools(members: &[Subscriber<'_>], initialized: &Assignment) -> Vec<Pool> {
    let subscriptions = Subscriptions::new(members);
    let pairs: usize = members.iter().map(|member| member.topics.len()).sum();
    let has_pool_per_topic = pairs <= SUBSCRIPTIONS_MAX;

    let mut pools: Vec<Pool> = Vec::new();
    let mut pool_numbers = BTreeMap::new();
    // The pool of each topic, the position of its first partition there, and its partitions.
    let mut places = Vec::with_capacity(subscriptions.topics.len());
    for topic in &subscriptions.topics {
        let pool_key = (&topic.subscriptions, has_pool_per_topic.then_some(topic.id));
        let number = *pool_numbers.entry(pool_key).or_insert_with(|| {
            let members = subscriptions.subscribers(topic).flatten().copied().collect();
            pools.push(Pool { members, ..Pool::default() });
            pools.len() - 1
        });
        let Some(pool) = pools.get_mut(number) else { continue };

        let partitions = initialized.partitions(topic.id);
        places.push((number, pool.partitions.len(), partitions));
        let convert = |&partition| TopicPartition { topic_id: topic.id, partition };
        pool.partitions.extend(partitions.iter().map(convert));
    }

    for (number, member) in members.iter().enumerate() {
        for (id, previous) in member.previous.topics() {
            let place = subscriptions.topic_of(number, id).and_then(|topic| places.get(topic));
            let Some(&(pool, first, partitions)) = place else { continue };
            let Some(pool) = pools.get_mut(pool) else { continue };
            let positions =
                previous.iter().filter_map(|partition| partitions.binary_search(partition).ok());
            pool.previous.extend(positions.map(|position| (number, first + position)));
        }
    }
    pools
}

/// Partitions with the same subscribers.
#[derive(Default)]
struct Pool {
    /// The numbers of the subscribers; at least one.
    members: Vec<usize>,
    partitions: Vec<TopicPartition>,
    /// The previous assignment: members with positions in `partitions`.
    previous: Vec<(usize, usize)>,
}

/// The assignment under construction, by member.
struct Assigned {
    partitions: Vec<Vec<TopicPartition>>,
    /// The number of partitions from the current pool.
    counts: Vec<usize>,
}

impl Assigned {
    fn count(&self, member: usize) -> usize {
        self.counts.get(member).copied().unwrap_or_default()
    }

    /// The number of partitions from earlier pools.
    fn earlier(&self, member: usize) -> usize {
        self.partitions.get(member).map_or(0, Vec::len) - self.count(member)
    }

    fn last(&self, member: usize) -> Option<&TopicPartition> {
        self.partitions.get(member)?.last()
    }

    fn add(&mut self, member: usize, partition: TopicPartition) {
        if let Some((all, count)) = self.partitions.get_mut(member).zip(self.counts.get_mut(member))
        {
            all.push(partition);
            *count += 1;
        }
    }
}

impl Pool {
    fn assign(&self, assigned: &mut Assigned) {
        for &member in &self.members {
            if let Some(count) = assigned.counts.get_mut(member) {
                *count = 0;
            }
        }

        let members_each = self.members.len().div_ceil(self.partitions.len());
        let places = members_each * self.partitions.len();
        // Each member gets `quota` partitions, and `extras` members one more.
        let quota = places / self.members.len();
        let extras = places % self.members.len();
        let mut vacancies: Vec<_> =
            self.partitions.iter().map(|partition| (*partition, members_each)).collect();

        // The extras go to the members with the lowest load, which is their number of partitions
        // from earlier pools: to all members below `limit`, and to `ties` of those exactly at it.
        // If partitions are shared, the load is ignored, because a member cannot have a partition
        // twice.
        let mut by_load = self.members.clone();
        let load = |assigned: &Assigned, member| {
            if members_each == 1 { assigned.earlier(member) } else { 0 }
        };
        by_load.sort_by_key(|member| load(assigned, *member));
        let favored = by_load.iter().take(extras).map(|member| load(assigned, *member));
        let limit = favored.clone().max().unwrap_or_default();
        let mut ties = favored.filter(|load| *load == limit).count();

        // Members keep their previous partitions up to the quota.
        let mut surplus = Vec::new();
        for &(member, position) in &self.previous {
            if assigned.count(member) == quota {
                surplus.push((member, position));
            } else if let Some(partition) = occupy(&mut vacancies, position) {
                assigned.add(member, partition);
            }
        }

        // A member that may have an extra keeps one more.
        for (member, position) in surplus {
            let is_tie = load(assigned, member) == limit;
            if (load(assigned, member) < limit || is_tie && ties > 0)
                && assigned.count(member) == quota
                && let Some(partition) = occupy(&mut vacancies, position)
            {
                assigned.add(member, partition);
                ties -= usize::from(is_tie);
            }
        }

        let vacant = vacancies
            .into_iter()
            .flat_map(|(partition, count)| std::iter::repeat_n(partition, count));
        self.fill(assigned, vacant, quota, &by_load);
    }

    /// Gives out the `vacant` places: in turns until each member has its `quota`, and then as
    /// extras in the order of `by_load`.
    fn fill(
        &self,
        assigned: &mut Assigned,
        mut vacant: impl Iterator<Item = TopicPartition>,
        quota: usize,
        by_load: &[usize],
    ) {
        let mut queue: VecDeque<_> = self.members.iter().copied().collect();
        while let Some(member) = queue.pop_front() {
            if assigned.count(member) < quota
                && let Some(partition) = vacant.next()
            {
                assigned.add(member, partition);
                queue.push_back(member);
            }
        }

        // A member must not get a partition twice. Partitions are shared only if the quota is 1, so
        // it is enough to compare an extra with the member's last partition.
        queue.extend(by_load.iter().filter(|member| assigned.count(**member) == quota));
        for partition in vacant {
            let position =
                queue.iter().position(|member| assigned.last(*member) != Some(&partition));
            if let Some(member) = position.and_then(|position| queue.remove(position)) {
                assigned.add(member, partition);
            }
        }
    }
}

/// Takes one of the places of a partition, if it has one left.
fn occupy(vacancies: &mut [(TopicPartition, usize)], position: usize) -> Option<TopicPartition> {
    let (partition, count) = vacancies.get_mut(position)?;
    *count = count.checked_sub(1)?;
    Some(*partition)
}
