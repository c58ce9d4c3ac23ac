//! The effects of slow disks on one partition. Its leader and the controller both take them from here.

use chronik_types::BrokerId;

use crate::{DiskSpeed, MetadataImage, Partition};

/// The effects of the slow replicas of a partition. A replica whose broker or directory has failed has none.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct SlowReplicas {
    /// A lower bound of `min.insync.replicas`. Without the exclusion, a partition would still have had two copies of
    /// each record after one failure, so one copy alone acknowledges nothing.
    pub min_isr: usize,
    /// A slow replica that should join the in-sync set. It is always a sync behind, so the leader must wait for it.
    pub awaited: Option<BrokerId>,
}

impl SlowReplicas {
    /// The in-sync replicas that remain when a slow one is excluded, whatever `min.insync.replicas` is.
    pub const COPIES_MIN: usize = 2;

    /// The effects of the excluded brokers on a partition.
    #[must_use]
    pub fn of(image: &MetadataImage, partition: &Partition) -> Self {
        let mut effects = Self { min_isr: 1, awaited: None };
        for broker in partition.replicas.iter().filter_map(|id| image.broker(*id)) {
            let id = broker.id;
            let works = broker.accepts_records() && !partition.offline_replicas().contains(&id);
            if broker.disk_speed == DiskSpeed::Normal || !works {
                continue;
            }

            if broker.is_excluded_or_returning() && Self::can_exclude(partition, id) {
                effects.min_isr = Self::COPIES_MIN;
            }
            let may_join =
                broker.disk_speed != DiskSpeed::Excluded || Self::completes_move(partition, id);
            if may_join && !partition.isr.contains(&id) {
                effects.awaited.get_or_insert(id);
            }
        }
        effects
    }

    /// Whether `id` has a replica, and the partition has enough others to do without it. The new replicas of a
    /// reassignment do not count.
    #[must_use]
    pub fn can_exclude(partition: &Partition, id: BrokerId) -> bool {
        let adding = partition.adding_replicas();
        partition.replicas.contains(&id)
            && !adding.contains(&id)
            && partition.replicas.len() > Self::COPIES_MIN + adding.len()
    }

    /// Whether a reassignment needs the replica on `id` in the in-sync set to complete.
    #[must_use]
    pub fn completes_move(partition: &Partition, id: BrokerId) -> bool {
        let adding = partition.adding_replicas();
        let removing = partition.removing_replicas();
        let has_new_replicas = || adding.iter().all(|new| partition.isr.contains(new));
        adding.contains(&id)
            || (!removing.is_empty() && !removing.contains(&id) && has_new_replicas())
    }
}
