//! Assignor `range`: divides each topic into consecutive ranges, one for each subscriber.
//!
//! Topics with equal partition counts and subscribers are divided equally, so that members can join them by
//! partition. Static members come first, ordered by instance ID: a new member ID does not change their ranges.

use chronik_types::{PartitionId, TopicId, TopicPartition};

use super::Subscriber;
use super::subscriptions::Subscriptions;

pub(super) fn assign(
    members: &[Subscriber<'_>],
    partition_count: &dyn Fn(TopicId) -> usize,
) -> Vec<Vec<TopicPartition>> {
    let mut ordered: Vec<_> = members.iter().copied().enumerate().collect();
    ordered.sort_by_key(|(_, member)| (member.instance_id.is_none(), member.instance_id));
    let (numbers, ordered): (Vec<usize>, Vec<Subscriber<'_>>) = ordered.into_iter().unzip();
    let subscriptions = Subscriptions::new(&ordered);

    let mut assigned = vec![Vec::new(); members.len()];
    for topic in &subscriptions.topics {
        let count = partition_count(topic.id);
        let subscribers = subscriptions.subscriber_count(topic);
        // Only the first `count` subscribers get a partition.
        let mut receivers: Vec<usize> = subscriptions
            .subscribers(topic)
            .flat_map(|members| members.iter().copied().take(count))
            .collect();
        receivers.sort_unstable();

        let mut partitions = (0..PartitionId::MAX).take(count);
        for (position, member) in receivers.into_iter().take(count).enumerate() {
            let length = count / subscribers + usize::from(position < count % subscribers);
            if let Some(assigned) = numbers.get(member).and_then(|number| assigned.get_mut(*number))
            {
                let range = partitions.by_ref().take(length);
                assigned.extend(
                    range.map(|partition| TopicPartition { topic_id: topic.id, partition }),
                );
            }
        }
    }
    assigned
}
