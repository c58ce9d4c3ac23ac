//! Reconciliation: computes the target when it is due, and moves a member towards it.
//!
//! ```text
//!              new target removes partitions             the member no longer lists them
//!   Stable ───────────────────────────────► Unrevoked ─────────────────────────────────┐
//!     ▲ │      new target only adds partitions                                         ▼
//!     │ └──────────────────────────────────────────────────────────────► member epoch = target epoch
//!     │            all partitions of the target are free                    │          │ others own some
//!     └─────────────────────────────────────────────────────────────────────┘◄─── Unreleased
//! ```

use std::time::Duration;

use chronik_config_keys::GroupConfig;
use chronik_metadata::MetadataImage;
use chronik_protocol::messages::HeartbeatTopicPartitions;
use chronik_types::{TopicId, TopicPartition};

use super::ownership::{AssignedPartitions, Ownership};
use super::{ConsumerGroup, Member};
use crate::group::assignor::{Assignment, Subscriber};
use crate::group::call::Call;
use crate::group::modern::wire::partitions_of;
use crate::group::modern::{Current, MemberState, Subscriptions, contains_topic};

/// The partitions that a member lists as owned; `None` if they are unchanged.
pub(super) type Reported<'r> = Option<&'r [HeartbeatTopicPartitions]>;

pub(super) fn partitions(
    reported: &[HeartbeatTopicPartitions],
) -> impl Iterator<Item = TopicPartition> {
    reported.iter().flat_map(|topic| partitions_of(topic.topic_id, &topic.partitions))
}

/// Computes a new target, if one is due.
pub(super) fn update_target(
    call: &mut Call<'_>,
    group: &mut ConsumerGroup,
    config: &GroupConfig,
    interval: Duration,
) {
    if !group.is_target_due(call, interval) {
        return;
    }

    let lists = group.members().map(|member| group.own.lists_of(member));
    let subscriptions = Subscriptions::resolve(call.image, lists);
    let subscribers = group.members().zip(subscriptions.iter()).map(|(member, topics)| {
        let instance_id = member.metadata.instance.as_deref();
        Subscriber { instance_id, topics, previous: &member.target }
    });

    let count = |id| call.image.topic(id).map_or(0, |topic| topic.partitions.len());
    let assignor = group.own.preferred_assignor(&config.consumer_assignors());
    let targets = assignor.assign(&subscribers.collect::<Vec<_>>(), &count);
    group.set_targets(call, targets);
}

/// Takes the next step of a member, if it can take one.
pub(super) fn reconcile(
    call: &mut Call<'_>,
    group: &mut ConsumerGroup,
    id: &str,
    reported: Reported<'_>,
    has_new_subscription: bool,
) {
    let Some(member) = group.member(id) else { return };
    let step = Step { group, image: call.image, member, reported };
    let is_blocked = match member.current.state {
        MemberState::Stable => member.current.epoch == group.target_epoch(),
        MemberState::Unrevoked => step.may_own(&member.current.assignment.revoking),
        MemberState::Unreleased => false,
    };

    let next = if !is_blocked {
        Some(step.towards_target())
    } else if has_new_subscription {
        step.without_unsubscribed_topics()
    } else {
        None
    };
    if let Some(next) = next {
        group.set_current(call, id, next);
    }
}

/// Whether another member owns a partition of the member's target.
pub(super) fn waits_for_release(group: &ConsumerGroup, member: &Member) -> bool {
    let mut target = member.target.iter();
    target.any(|partition| is_owned_by_other(group, member, partition))
}

fn is_owned_by_other(group: &ConsumerGroup, member: &Member, partition: TopicPartition) -> bool {
    member.current.assignment.epoch_of(partition).is_none() && group.own.owned.contains(partition)
}

/// The inputs for the next step of one member.
struct Step<'s> {
    group: &'s ConsumerGroup,
    image: &'s MetadataImage,
    member: &'s Member,
    reported: Reported<'s>,
}

impl Step<'_> {
    /// Whether the member can still be reading one of these partitions.
    fn may_own(&self, assigned: &AssignedPartitions) -> bool {
        let contains_one =
            |reported| partitions(reported).any(|tp| assigned.partitions.contains(tp));
        !assigned.partitions.is_empty() && self.reported.is_none_or(contains_one)
    }

    /// The partitions in topics that exist and to which the member subscribes. The target can be older than
    /// the subscription.
    fn subscribed(&self, assignment: &Assignment) -> Assignment {
        let lists = self.group.own.lists_of(self.member);
        let is_subscribed = |id: TopicId| {
            let topic = self.image.topic(id);
            topic.is_some_and(|topic| {
                lists.iter().flatten().any(|list| contains_topic(list, &topic.name))
            })
        };
        if assignment.topics().all(|(id, _)| is_subscribed(id)) {
            return assignment.clone();
        }

        let topics = assignment.topics().filter(|(id, _)| is_subscribed(*id));
        topics.flat_map(|(id, partitions)| partitions_of(id.0, partitions)).collect()
    }

    /// The assigned partitions that are among `permitted`, and the others.
    fn split(&self, permitted: &Assignment) -> (Vec<(TopicPartition, i32)>, AssignedPartitions) {
        let assigned = self.member.current.assignment.assigned.iter();
        let (kept, revoked): (Vec<_>, Vec<_>) =
            assigned.partition(|(tp, _)| permitted.contains(*tp));
        (kept, revoked.into_iter().collect())
    }

    /// Makes the member revoke what is not in its target. When nothing is left to revoke, the
    /// member gets the target epoch and the free partitions of its target.
    fn towards_target(&self) -> Current<Ownership> {
        let current = &self.member.current;
        let target = self.subscribed(&self.member.target);
        let (mut kept, revoking) = self.split(&target);
        if self.may_own(&revoking) {
            let ownership = Ownership { assigned: kept.into_iter().collect(), revoking };
            return current.next(current.epoch, MemberState::Unrevoked, ownership);
        }

        let epoch = self.group.target_epoch();
        let mut state = MemberState::Stable;
        for partition in
            target.iter().filter(|tp| !current.assignment.assigned.partitions.contains(*tp))
        {
            match is_owned_by_other(self.group, self.member, partition) {
                true => state = MemberState::Unreleased,
                false => kept.push((partition, epoch)),
            }
        }

        let mut assigned: AssignedPartitions = kept.into_iter().collect();
        if state == MemberState::Stable {
            // The two sets are equal, and share their memory.
            debug_assert_eq!(assigned.partitions, target, "a stable member has its whole target");
            assigned.partitions = target;
        }
        current.next(epoch, state, Ownership { assigned, revoking: AssignedPartitions::default() })
    }

    /// Revokes the topics from which the member has unsubscribed, without waiting for the next target.
    fn without_unsubscribed_topics(&self) -> Option<Current<Ownership>> {
        let Current { epoch, state, assignment, .. } = &self.member.current;
        let (kept, revoked) = self.split(&self.subscribed(&assignment.assigned.partitions));
        if revoked.partitions.is_empty() {
            return None;
        }

        let revoking = assignment.revoking.iter().chain(revoked.iter()).collect();
        let (state, revoking) = match self.may_own(&revoking) {
            true => (MemberState::Unrevoked, revoking),
            false => (*state, assignment.revoking.clone()),
        };
        let ownership = Ownership { assigned: kept.into_iter().collect(), revoking };
        Some(self.member.current.next(*epoch, state, ownership))
    }
}
