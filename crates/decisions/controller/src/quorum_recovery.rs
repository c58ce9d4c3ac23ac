//! Recovery from the loss of the quorum: the image with which a survivor continues.
//!
//! The survivor can lack committed changes, whose epochs and producer IDs are in partition logs already.
//!
//! **Invariants**
//! - Leader epochs, partition epochs, broker epochs and producer IDs continue far above the known ones.
//! - A lost node is neither in sync nor eligible where a replica survives. Otherwise it could be elected with
//!   an empty disk, and the surviving replica would discard its records.
//! - Where several replicas survive, their logs decide, because the in-sync set can be stale.
//!
//! **Not here:** the term and the voters (`chronik-raft`).

use chronik_metadata::record::{self, Change, Counters, LostNode, QuorumRecovery};
use chronik_metadata::{BrokerRegistration, MetadataImage};
use chronik_types::{BrokerId, DirectoryId};

use crate::broker_lifecycle::fence;
use crate::metadata_update::MetadataUpdate;
use crate::options::Options;
use crate::unclean_recovery;

/// More elections of one partition than a survivor can have missed. Epochs have room for 20,000 such steps.
const LEADER_EPOCH_STEP: i32 = 100_000;
/// The step of the counters with 64 bits: a million blocks of producer IDs.
const COUNTER_STEP: i64 = 1_000_000_000;

/// The result of [`recover_image`].
#[derive(Debug)]
pub struct RecoveredImage {
    /// The new image.
    pub image: MetadataImage,
    /// Partitions that continue with a replica that was not in sync, as `topic-partition`.
    pub incomplete: Vec<String>,
    /// Partitions whose replicas were all on lost nodes.
    pub without_replica: Vec<String>,
}

/// The image with which the node of `options` continues in `term`, without the `lost` nodes.
#[must_use]
pub fn recover_image(
    options: &Options,
    image: &MetadataImage,
    term: u64,
    lost: &[(BrokerId, DirectoryId)],
) -> RecoveredImage {
    let mut update = MetadataUpdate::new(image.clone());

    let earlier = image.quorum_recovery().into_iter().flat_map(|earlier| earlier.lost.clone());
    let nodes = lost
        .iter()
        .map(|(id, directory)| LostNode { node_id: id.0, directory: (*directory).into() });
    update.push(Change::QuorumRecovery(QuorumRecovery {
        term,
        lost: earlier.chain(nodes).collect(),
    }));
    update.push(Change::Counters(Counters {
        next_broker_epoch: image.next_broker_epoch().saturating_add(COUNTER_STEP),
        next_producer_id: image.next_producer_id().0.saturating_add(COUNTER_STEP),
    }));

    let survives = |replica: &i32| lost.iter().all(|(id, _)| id.0 != *replica);
    let mut incomplete = Vec::new();
    let mut without_replica = Vec::new();
    for (topic, number, partition) in image.partitions() {
        let mut next = partition.to_record(topic.id.into(), number);
        next.leader_epoch = next.leader_epoch.saturating_add(LEADER_EPOCH_STEP);
        next.partition_epoch = next.partition_epoch.saturating_add(LEADER_EPOCH_STEP);
        if !next.replicas.iter().any(survives) {
            without_replica.push(format!("{}-{number}", topic.name));
        } else if !keep_survivors(image, &mut next, survives) {
            incomplete.push(format!("{}-{number}", topic.name));
        }
        update.push(Change::Partition(next));
    }

    for (id, _) in lost {
        fence(options, &mut update, &[*id]);
    }

    incomplete.sort();
    without_replica.sort();
    RecoveredImage { image: update.into_parts().0, incomplete, without_replica }
}

/// Whether an operator has declared the disk of this registration lost, in any recovery.
pub(crate) fn is_declared_lost(image: &MetadataImage, broker: &BrokerRegistration) -> bool {
    let lost = image.quorum_recovery().map_or(&[][..], |recovery| &recovery.lost);
    lost.iter().any(|node| broker.directories.contains(&DirectoryId::from(node.directory)))
}

/// Leaves a partition to its surviving replicas, of which it must have at least one. Returns whether one of them
/// has all acknowledged records according to `image`, which can be stale.
fn keep_survivors(
    image: &MetadataImage,
    partition: &mut record::Partition,
    survives: impl Fn(&i32) -> bool,
) -> bool {
    for list in [
        &mut partition.isr,
        &mut partition.elr,
        &mut partition.last_known_elr,
        &mut partition.offline,
    ] {
        list.retain(&survives);
    }
    let is_complete = !partition.isr.is_empty() || !partition.elr.is_empty();

    let survivors = partition.replicas.iter().filter(|replica| survives(replica)).count();
    if unclean_recovery::compares_logs(survivors) {
        // The in-sync set can be stale. Without any claim, unclean recovery compares the logs of the survivors.
        partition.isr.clear();
        partition.elr.clear();
    } else if survivors == partition.replicas.len() {
        // No replica is lost, so the recovery takes no record from this partition.
        return true;
    } else if !is_complete {
        // No survivor has a claim, so this election can lose records, which the caller reports. The last leader has
        // the most records, and a replica that is being added the fewest.
        let candidates = partition.last_known_elr.iter().chain(&partition.replicas).copied();
        let best =
            candidates.filter(&survives).min_by_key(|id| partition.adding_replicas.contains(id));
        partition.isr.extend(best);
        partition.last_known_elr.clear();
        partition.recovering = true;
    }

    if !partition.isr.contains(&partition.leader) {
        let active = partition
            .isr
            .iter()
            .find(|id| image.is_active(BrokerId(**id)) && !partition.offline.contains(id));
        partition.leader = active.copied().unwrap_or(BrokerId::NONE.0);
    }
    debug_assert!(
        partition.isr.iter().chain(&partition.elr).all(&survives),
        "a lost node keeps a claim to a partition with a surviving replica"
    );
    is_complete
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use super::*;
    use crate::testing::{Cluster, directory};

    #[test]
    fn survivors_continue_with_new_epochs() {
        let mut cluster = Cluster::new_cluster_of(3);
        let in_sync = cluster.create_on(1, &[2, 3, 1]);
        let behind = cluster.create_on(2, &[2, 1]);
        let gone = cluster.create_on(3, &[2, 3]);
        let unaffected = cluster.create_on(4, &[1]);
        cluster.propose_isr(behind, &[2]).unwrap();
        let before = &cluster.committed;
        let options = Options::new(BrokerId(1), Arc::default());
        let lost = [2, 3].map(|id| (BrokerId(id), directory(id)));
        let recovered = recover_image(&options, before, 9, &lost);
        let image = &recovered.image;
        for tp in [in_sync, behind, unaffected] {
            let partition = image.partition(tp).unwrap();
            assert_eq!((partition.leader.0, partition.isr.to_wire()), (1, vec![1]));
            assert!(partition.elr().is_empty() && partition.leader_epoch.0 >= LEADER_EPOCH_STEP);
        }
        assert!(!image.partition(gone).unwrap().has_leader());
        assert_eq!(
            (recovered.incomplete, recovered.without_replica),
            (vec!["t2-0".to_owned()], vec!["t3-0".to_owned()])
        );
        assert!(
            image.next_producer_id().0 >= COUNTER_STEP && image.next_broker_epoch() >= COUNTER_STEP
        );
        assert!(!image.is_active(BrokerId(2)));

        let again = recover_image(&options, image, 10, &[(BrokerId(4), directory(4))]).image;
        assert_eq!(again.quorum_recovery().map(|all| (all.term, all.lost.len())), Some((10, 3)));
        let snapshot = chronik_metadata::snapshot::write(&again);
        assert_eq!(chronik_metadata::snapshot::read(snapshot).unwrap(), again);
    }
}
