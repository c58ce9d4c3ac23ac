//! Role of this broker in a partition: leader or follower.

use chronik_metadata::Partition;
use chronik_types::{BrokerId, LeaderEpoch};

/// The role of a replica in a leader epoch.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Role {
    /// Accepts appends, in this leader epoch.
    Leader(LeaderEpoch),
    /// Copies the records of `leader`, which is [`BrokerId::NONE`] while the partition has no leader.
    Follower { leader: BrokerId, epoch: LeaderEpoch },
}

impl Role {
    /// The role of `broker` in this state of a partition; `None` if it has no replica.
    pub fn of(partition: &Partition, broker: BrokerId) -> Option<Self> {
        let (leader, epoch) = (partition.leader, partition.leader_epoch);
        if leader == broker {
            Some(Self::Leader(epoch))
        } else if partition.replicas.contains(&broker) {
            Some(Self::Follower { leader, epoch })
        } else {
            None
        }
    }

    pub fn epoch(self) -> LeaderEpoch {
        match self {
            Self::Leader(epoch) | Self::Follower { epoch, .. } => epoch,
        }
    }
}

#[cfg(test)]
mod tests {
    use chronik_metadata::BrokerList;

    use super::*;

    #[test]
    fn role_is_leader_follower_or_none() {
        let replicas = BrokerList::from([1, 2].as_slice());
        let partition = Partition::new(replicas.clone(), replicas);
        let role = |broker| Role::of(&partition, BrokerId(broker));
        assert_eq!(role(1), Some(Role::Leader(LeaderEpoch::ZERO)));
        let follower = Role::Follower { leader: BrokerId(1), epoch: LeaderEpoch::ZERO };
        assert_eq!(role(2), Some(follower));
        assert_eq!(role(3), None);
    }
}
