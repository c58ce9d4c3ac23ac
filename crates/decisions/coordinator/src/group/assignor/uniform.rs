//! Assignor `uniform`: balanced and sticky.
//!
//! Members keep their partitions. Each partition without an owner goes to the subscriber with the fewest
//! partitions. Then the members with the most partitions hand them over, until no partition has a subscriber
//! with two fewer partitions than its owner. With equal subscriptions, this moves the fewest partitions possible.

use std::cmp::Reverse;
use std::collections::BinaryHeap;
use std::collections::binary_heap::PeekMut;

use chronik_types::{PartitionId, TopicId, TopicPartition};

use super::Subscriber;
use super::subscriptions::{SubscribedTopic, Subscriptions};

/// The number of subscriptions that the balancing may examine. Only thousands of different subscriptions reach
/// it; the assignment is then complete, and the next computation continues to balance it.
const STEPS_MAX: usize = 20_000_000;

pub(super) fn assign(
    members: &[Subscriber<'_>],
    partition_count: &dyn Fn(TopicId) -> usize,
) -> Vec<Vec<TopicPartition>> {
    let subscriptions = Subscriptions::new(members);
    let mut is_free: Vec<Vec<bool>> =
        subscriptions.topics.iter().map(|topic| vec![true; partition_count(topic.id)]).collect();
    let kept = members.iter().enumerate();
    let kept = kept.map(|(number, member)| keep(number, member, &subscriptions, &mut is_free));
    let mut loads = Loads::new(&subscriptions, kept.collect());

    // Topics with few subscribers leave the least choice.
    let mut topics: Vec<_> = subscriptions.topics.iter().zip(is_free).enumerate().collect();
    topics.retain(|(_, (_, is_free))| is_free.contains(&true));
    topics.sort_by_cached_key(|(_, (topic, _))| subscriptions.subscriber_count(topic));
    for (number, (topic, is_free)) in topics {
        let free = (0..).zip(is_free).filter(|(_, is_free)| *is_free);
        loads.distribute(topic, free.map(|(partition, _)| (number, partition)));
    }
    while loads.balance() {}

    let convert = |(topic, partition): Partition| {
        Some(TopicPartition { topic_id: subscriptions.topics.get(topic)?.id, partition })
    };
    loads.owned.into_iter().map(|owned| owned.into_iter().filter_map(convert).collect()).collect()
}

/// The number of a topic in [`Subscriptions`], and one of its partitions.
type Partition = (usize, PartitionId);

/// The number of partitions of a member, and the number of the member.
type Load = (usize, usize);

/// The previous partitions of a member that still exist and belong to its subscription.
fn keep(
    number: usize,
    member: &Subscriber<'_>,
    subscriptions: &Subscriptions,
    is_free: &mut [Vec<bool>],
) -> Vec<Partition> {
    let mut kept = Vec::with_capacity(member.previous.len());
    for (id, partitions) in member.previous.topics() {
        let Some(topic) = subscriptions.topic_of(number, id) else { continue };
        let Some(is_free) = is_free.get_mut(topic) else { continue };
        for &partition in partitions {
            let slot = usize::try_from(partition).ok().and_then(|index| is_free.get_mut(index));
            if let Some(is_free) = slot
                && *is_free
            {
                *is_free = false;
                kept.push((topic, partition));
            }
        }
    }
    kept
}

/// The assignment under construction.
struct Loads<'s> {
    subscriptions: &'s Subscriptions,
    /// The partitions of each member. Those that it had before come first, and are moved last.
    owned: Vec<Vec<Partition>>,
    /// The members of each subscription, the least loaded on top. Only the top entry is always current.
    queues: Vec<BinaryHeap<Reverse<Load>>>,
    /// The work of the balancing so far, which [`STEPS_MAX`] limits.
    steps: usize,
}

impl<'s> Loads<'s> {
    fn new(subscriptions: &'s Subscriptions, owned: Vec<Vec<Partition>>) -> Self {
        let load = |&member: &usize| Reverse((owned.get(member).map_or(0, Vec::len), member));
        let queues = subscriptions.members.iter().map(|members| members.iter().map(load).collect());
        Self { subscriptions, queues: queues.collect(), owned, steps: 0 }
    }

    /// The least loaded member of a subscription.
    fn least_loaded(&self, subscription: usize) -> Option<Load> {
        self.queues.get(subscription)?.peek().map(|top| top.0)
    }

    /// Changes the partitions of a member.
    fn change(&mut self, member: usize, change: impl FnOnce(&mut Vec<Partition>)) -> Option<()> {
        let owned = self.owned.get_mut(member)?;
        change(owned);
        let entry = Reverse((owned.len(), member));
        let queue = self.queues.get_mut(*self.subscriptions.of_member.get(member)?)?;
        let Reverse((_, top_member)) = *queue.peek()?;
        if top_member == member {
            *queue.peek_mut()? = entry;
        } else {
            queue.push(entry);
        }

        // A heap can update only its top entry. Other outdated entries are dropped when they reach
        // the top.
        while queue.peek().is_some_and(|Reverse((load, member))| {
            self.owned.get(*member).is_none_or(|owned| owned.len() != *load)
        }) {
            queue.pop();
        }
        Some(())
    }

    /// Gives each of the partitions of a topic to its least loaded subscriber.
    fn distribute(&mut self, topic: &SubscribedTopic, partitions: impl Iterator<Item = Partition>) {
        let candidate = |loads: &Self, subscription| {
            Some(Reverse((loads.least_loaded(subscription)?, subscription)))
        };
        let mut candidates: BinaryHeap<_> = topic
            .subscriptions
            .iter()
            .filter_map(|subscription| candidate(self, *subscription))
            .collect();
        for partition in partitions {
            let Some(mut top) = candidates.peek_mut() else { return };
            let Reverse(((_, member), subscription)) = *top;
            self.change(member, |owned| owned.push(partition));
            *top = candidate(self, subscription).unwrap_or(*top);
        }
    }

    /// Examines each partition once, always continuing with the most loaded member. Returns whether
    /// a partition has moved, so that another round can improve the balance.
    fn balance(&mut self) -> bool {
        // The least load among the subscribers of each topic, when it was last computed.
        let mut least = vec![0; self.subscriptions.topics.len()];
        // The load of each member, and the number of its partitions that have not been examined.
        let mut donors: BinaryHeap<(Load, usize)> = (self.owned.iter().enumerate())
            .map(|(member, owned)| ((owned.len(), member), owned.len()))
            .collect();

        let mut has_moved = false;
        while let Some(mut top) = donors.peek_mut() {
            let ((_, donor), unexamined) = *top;
            match self.hand_over_one(donor, unexamined, &mut least) {
                Some(rest) => {
                    *top = ((self.owned.get(donor).map_or(0, Vec::len), donor), rest);
                    has_moved = true;
                }
                None => drop(PeekMut::pop(top)),
            }
        }
        has_moved
    }

    /// Moves one partition from `donor` to a subscriber with at least two fewer partitions, and
    /// returns its former position. It searches the first `unexamined` partitions of the donor from
    /// the back.
    fn hand_over_one(
        &mut self,
        donor: usize,
        unexamined: usize,
        least: &mut [usize],
    ) -> Option<usize> {
        let owned = self.owned.get(donor)?;
        for (position, &partition) in owned.iter().enumerate().take(unexamined).rev() {
            let (topic, _) = partition;
            let least = least.get_mut(topic)?;
            self.steps += 1;
            if *least + 2 > owned.len() || self.steps > STEPS_MAX {
                continue;
            }

            let candidates = &self.subscriptions.topics.get(topic)?.subscriptions;
            self.steps += candidates.len();
            let (load, receiver) = candidates
                .iter()
                .filter_map(|subscription| self.least_loaded(*subscription))
                .min()?;
            *least = load;

            if load + 2 <= owned.len() {
                self.change(donor, |owned| _ = owned.swap_remove(position));
                self.change(receiver, |owned| owned.push(partition));
                return Some(position);
            }
        }
        None
    }
}
