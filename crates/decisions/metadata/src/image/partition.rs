//! Partitions in the metadata image. The type is compact, because a cluster can have a million
//! partitions.

use std::fmt;
use std::ops::Deref;

use chronik_types::{BrokerId, DirectoryId, LeaderEpoch};
use smallvec::SmallVec;

use crate::record;

/// A list of brokers. Up to four are stored inline.
#[derive(Clone, Default, PartialEq, Eq)]
pub struct BrokerList(SmallVec<BrokerId, 4>);

impl BrokerList {
    /// A list with one broker.
    #[must_use]
    pub fn one(broker: BrokerId) -> Self {
        std::iter::once(broker).collect()
    }

    /// The broker ids, as in records.
    #[must_use]
    pub fn to_wire(&self) -> Vec<i32> {
        self.0.iter().map(|broker| broker.0).collect()
    }
}

impl Deref for BrokerList {
    type Target = [BrokerId];

    fn deref(&self) -> &[BrokerId] {
        &self.0
    }
}

impl FromIterator<BrokerId> for BrokerList {
    fn from_iter<I: IntoIterator<Item = BrokerId>>(brokers: I) -> Self {
        Self(brokers.into_iter().collect())
    }
}

impl From<&[i32]> for BrokerList {
    fn from(wire: &[i32]) -> Self {
        wire.iter().copied().map(BrokerId).collect()
    }
}

impl fmt::Debug for BrokerList {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_list().entries(self.0.iter().map(|broker| broker.0)).finish()
    }
}

/// Fields that are empty in most partitions.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct PartitionExtra {
    /// Eligible leader replicas (KIP-966).
    pub elr: BrokerList,
    /// Former eligible leader replicas, removed after an unclean shutdown (KIP-966).
    pub last_known_elr: BrokerList,
    /// Replicas that the current reassignment adds.
    pub adding_replicas: BrokerList,
    /// Replicas that the current reassignment removes.
    pub removing_replicas: BrokerList,
    /// The data directory of each replica; empty if the brokers have one directory each.
    pub directories: Vec<DirectoryId>,
    /// Replicas whose data directory has failed or is stalled.
    pub offline: BrokerList,
    /// The leader epoch that began with the last unclean election.
    pub unclean_epoch: Option<LeaderEpoch>,
    /// Whether acknowledged records may be lost, and no operator has accepted that.
    pub has_unaccepted_loss: bool,
}

impl PartitionExtra {
    fn is_empty(&self) -> bool {
        self.elr.is_empty()
            && self.last_known_elr.is_empty()
            && self.adding_replicas.is_empty()
            && self.removing_replicas.is_empty()
            && self.directories.is_empty()
            && self.offline.is_empty()
            && self.unclean_epoch.is_none()
            && !self.has_unaccepted_loss
    }
}

/// A partition.
///
/// **Invariants** (kept by the controller): the in-sync replicas are replicas, the leader is one of
/// the in-sync replicas or none, and both epochs only increase.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Partition {
    /// The replicas, in order of preference; never empty.
    pub replicas: BrokerList,
    /// The in-sync replicas. Can be empty only with eligible leader replicas (KIP-966).
    pub isr: BrokerList,
    /// The leader; [`BrokerId::NONE`] for none.
    pub leader: BrokerId,
    /// Increases with each election, and when a reassignment removes replicas.
    pub leader_epoch: LeaderEpoch,
    /// Increases with each change.
    pub partition_epoch: i32,
    /// Whether the leader has not yet recovered from an unclean election (KIP-704).
    pub recovering: bool,
    extra: Option<Box<PartitionExtra>>,
}

impl Partition {
    /// A new partition in leader epoch 0. The first in-sync replica is the leader.
    #[must_use]
    pub fn new(replicas: BrokerList, isr: BrokerList) -> Self {
        let leader = isr.first().copied().unwrap_or(BrokerId::NONE);
        Self {
            replicas,
            isr,
            leader,
            leader_epoch: LeaderEpoch::ZERO,
            partition_epoch: 0,
            recovering: false,
            extra: None,
        }
    }

    /// Fields that are empty in most partitions; `None` if all of them are empty.
    #[must_use]
    pub fn extra(&self) -> Option<&PartitionExtra> {
        self.extra.as_deref()
    }

    /// Eligible leader replicas (KIP-966).
    #[must_use]
    pub fn elr(&self) -> &[BrokerId] {
        self.extra().map_or(&[], |extra| &extra.elr)
    }

    /// Replicas that the current reassignment adds.
    #[must_use]
    pub fn adding_replicas(&self) -> &[BrokerId] {
        self.extra().map_or(&[], |extra| &extra.adding_replicas)
    }

    /// Replicas that the current reassignment removes.
    #[must_use]
    pub fn removing_replicas(&self) -> &[BrokerId] {
        self.extra().map_or(&[], |extra| &extra.removing_replicas)
    }

    /// Replicas whose data directory has failed or is stalled. They neither lead nor join the in-sync set.
    #[must_use]
    pub fn offline_replicas(&self) -> &[BrokerId] {
        self.extra().map_or(&[], |extra| &extra.offline)
    }

    /// The leader epoch that began with the last unclean election. Committed records of earlier epochs can be lost.
    #[must_use]
    pub fn unclean_epoch(&self) -> Option<LeaderEpoch> {
        self.extra()?.unclean_epoch
    }

    /// Whether acknowledged records may be lost, and no operator has accepted that.
    #[must_use]
    pub fn has_unaccepted_loss(&self) -> bool {
        self.extra().is_some_and(|extra| extra.has_unaccepted_loss)
    }

    /// Whether a reassignment is in progress.
    #[must_use]
    pub fn is_reassigning(&self) -> bool {
        !self.adding_replicas().is_empty() || !self.removing_replicas().is_empty()
    }

    /// Whether the partition has a leader.
    #[must_use]
    pub fn has_leader(&self) -> bool {
        self.leader != BrokerId::NONE
    }

    /// The preferred leader: the first replica.
    #[must_use]
    pub fn preferred_leader(&self) -> BrokerId {
        self.replicas.first().copied().unwrap_or(BrokerId::NONE)
    }

    /// The record that creates this partition.
    #[must_use]
    pub fn to_record(&self, topic_id: record::WireUuid, partition: i32) -> record::Partition {
        let list = |pick: fn(&PartitionExtra) -> &BrokerList| {
            self.extra().map_or_else(Vec::new, |extra| pick(extra).to_wire())
        };
        record::Partition {
            topic_id,
            partition,
            replicas: self.replicas.to_wire(),
            isr: self.isr.to_wire(),
            leader: self.leader.0,
            leader_epoch: self.leader_epoch.0,
            partition_epoch: self.partition_epoch,
            recovering: self.recovering,
            elr: list(|extra| &extra.elr),
            last_known_elr: list(|extra| &extra.last_known_elr),
            adding_replicas: list(|extra| &extra.adding_replicas),
            removing_replicas: list(|extra| &extra.removing_replicas),
            offline: list(|extra| &extra.offline),
            unclean_epoch: self.unclean_epoch().map(|epoch| epoch.0),
            has_unaccepted_loss: self.has_unaccepted_loss(),
            directories: self.extra().map_or_else(Vec::new, |extra| {
                extra.directories.iter().copied().map(Into::into).collect()
            }),
        }
    }

    /// The partition after `change`.
    #[must_use]
    pub fn changed(&self, change: &record::PartitionChange) -> Self {
        let mut next = self.clone();
        next.partition_epoch = self.partition_epoch.saturating_add(1);
        if let Some(leader) = change.leader {
            next.leader = BrokerId(leader);
            next.leader_epoch = LeaderEpoch(self.leader_epoch.0.saturating_add(1));
        }
        if let Some(epoch) = change.leader_epoch {
            next.leader_epoch = next.leader_epoch.max(LeaderEpoch(epoch));
        }
        set(&mut next.isr, change.isr.as_ref());
        set(&mut next.replicas, change.replicas.as_ref());
        next.recovering = change.recovering.unwrap_or(self.recovering);
        let mut extra = next.extra.take().map_or_else(PartitionExtra::default, |extra| *extra);
        set(&mut extra.elr, change.elr.as_ref());
        set(&mut extra.last_known_elr, change.last_known_elr.as_ref());
        set(&mut extra.adding_replicas, change.adding_replicas.as_ref());
        set(&mut extra.removing_replicas, change.removing_replicas.as_ref());
        set(&mut extra.offline, change.offline.as_ref());
        if change.is_unclean {
            extra.unclean_epoch = Some(next.leader_epoch);
        }
        if let Some(has_loss) = change.has_unaccepted_loss {
            extra.has_unaccepted_loss = has_loss;
        }
        if let Some(directories) = &change.directories {
            extra.directories = directories.ids.iter().copied().map(Into::into).collect();
        }
        next.set_extra(extra);
        next
    }

    fn set_extra(&mut self, extra: PartitionExtra) {
        self.extra = (!extra.is_empty()).then(|| Box::new(extra));
    }
}

impl From<&record::Partition> for Partition {
    fn from(record: &record::Partition) -> Self {
        let mut partition = Self {
            replicas: record.replicas.as_slice().into(),
            isr: record.isr.as_slice().into(),
            leader: BrokerId(record.leader),
            leader_epoch: LeaderEpoch(record.leader_epoch),
            partition_epoch: record.partition_epoch,
            recovering: record.recovering,
            extra: None,
        };
        partition.set_extra(PartitionExtra {
            elr: record.elr.as_slice().into(),
            last_known_elr: record.last_known_elr.as_slice().into(),
            adding_replicas: record.adding_replicas.as_slice().into(),
            removing_replicas: record.removing_replicas.as_slice().into(),
            offline: record.offline.as_slice().into(),
            unclean_epoch: record.unclean_epoch.map(LeaderEpoch),
            has_unaccepted_loss: record.has_unaccepted_loss,
            directories: record.directories.iter().copied().map(Into::into).collect(),
        });
        partition
    }
}

fn set(list: &mut BrokerList, to: Option<&record::BrokerIds>) {
    if let Some(to) = to {
        *list = to.ids.as_slice().into();
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn partition_without_extra_fields_fits_in_80_bytes() {
        assert!(size_of::<Partition>() <= 80, "{}", size_of::<Partition>());
    }

    #[test]
    fn leader_change_increments_leader_epoch_and_any_change_partition_epoch() {
        let isr = BrokerList::from([1, 2].as_slice());
        let partition = Partition::new(isr.clone(), isr);
        let change = record::PartitionChange {
            isr: Some(record::BrokerIds { ids: vec![1] }),
            ..Default::default()
        };
        let shrunk = partition.changed(&change);
        assert_eq!((shrunk.leader_epoch.0, shrunk.partition_epoch), (0, 1));
        let change = record::PartitionChange { leader: Some(1), ..Default::default() };
        let elected = shrunk.changed(&change);
        assert_eq!((elected.leader_epoch.0, elected.partition_epoch), (1, 2));
    }
}
