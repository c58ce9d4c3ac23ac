//! Assignors: the target assignment of a group as a function of its members, its topics and the previous target.
//!
//! **Invariants**
//! - Equal arguments give equal results.
//! - A member gets only partitions that exist, of topics to which it subscribes.
//! - Members with equal subscriptions are handled together: the work grows with members plus partitions, not
//!   with their product.

mod assignment;
mod range;
pub(super) mod simple;
mod subscriptions;
#[cfg(test)]
mod tests;
mod uniform;

pub(super) use assignment::Assignment;
use chronik_types::{TopicId, TopicPartition};

/// A member of a consumer group or share group, as an assignor sees it.
#[derive(Clone, Copy, Debug)]
pub(super) struct Subscriber<'a> {
    /// The instance ID of a static member.
    pub(super) instance_id: Option<&'a str>,
    /// The subscribed topics, sorted and without duplicates. Members that share one slice save its comparison.
    pub(super) topics: &'a [TopicId],
    /// The last target assignment of the member.
    pub(super) previous: &'a Assignment,
}

/// An assignor of consumer groups. Each gives every partition of the subscribed topics to exactly one member.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Assignor {
    /// Gives all members the same number of partitions, and moves as few as possible.
    Uniform,
    /// Gives the partitions with the same number in all topics to the same member.
    Range,
}

impl Assignor {
    /// All assignors, in the default order of `group.consumer.assignors`.
    pub const ALL: [Self; 2] = [Self::Uniform, Self::Range];

    /// The assignor with this name.
    #[must_use]
    pub fn from_name(name: &str) -> Option<Self> {
        Self::ALL.into_iter().find(|assignor| assignor.name() == name)
    }

    /// The name in requests and configurations.
    #[must_use]
    pub fn name(self) -> &'static str {
        match self {
            Self::Uniform => "uniform",
            Self::Range => "range",
        }
    }

    /// The target assignment of each of the `members`, which are ordered by member ID.
    pub(super) fn assign(
        self,
        members: &[Subscriber<'_>],
        partition_count: &dyn Fn(TopicId) -> usize,
    ) -> Vec<Assignment> {
        let partitions = match self {
            Self::Uniform => uniform::assign(members, partition_count),
            Self::Range => range::assign(members, partition_count),
        };
        into_assignments(members, partitions)
    }
}

/// Converts the partitions of each member. An unchanged assignment shares the memory of the previous one.
fn into_assignments(
    members: &[Subscriber<'_>],
    partitions: Vec<Vec<TopicPartition>>,
) -> Vec<Assignment> {
    let convert = |(member, partitions): (&Subscriber<'_>, Vec<TopicPartition>)| {
        let assignment: Assignment = partitions.into_iter().collect();
        if assignment == *member.previous { member.previous.clone() } else { assignment }
    };
    members.iter().zip(partitions).map(convert).collect()
}
