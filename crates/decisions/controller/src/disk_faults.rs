//! Full and stalled disks: a broker that cannot store more records leaves the partitions that others can serve.
//!
//! **Invariants**
//! - With a full disk, the broker leaves an in-sync set, and gives up the leadership, only if a member that accepts
//!   records remains. Otherwise it stays, so that consumers can read.
//! - A stall can end at any time, so `min.insync.replicas` of such members must remain. With fewer, only the
//!   leadership moves.
//! - A stall moves nothing before it is committed. If all disks stall, it is not committed, or all brokers have
//!   reported theirs by the next heartbeat.
//! - The broker joins no in-sync set until its disks work again, so no election prefers it. After a stall, only a set
//!   that is too small for `acks=all` does not wait for that.
//! - The first heartbeat after each commit repeats the check, because other replicas can have recovered or caught up.
//!
//! **Not here:** a fault of only one volume (`handlers::alter_offline_replicas`), slow disks (`slow_disks`).

use std::collections::BTreeMap;

use chronik_metadata::record::{BrokerDisk, Change};
use chronik_metadata::{BatchId, MetadataImage, Partition, Topic};
use chronik_types::{BrokerId, TopicPartition};

use crate::broker_lifecycle::change_partitions;
use crate::handlers::BrokerHeartbeat;
use crate::metadata_update::MetadataUpdate;
use crate::mutations;
use crate::options::Options;
use crate::partition_change::TopicRules;
use crate::slow_disks::exclusion;

/// Treats a stall that the `committed` image does not show yet as one that has just ended. The broker then joins no
/// further in-sync set, but leaves none.
pub(crate) fn defer_new_stall(committed: &MetadataImage, heartbeat: &mut BrokerHeartbeat) {
    if committed.broker(heartbeat.broker_id).is_none_or(|broker| !broker.disk_stalled) {
        heartbeat.disk_was_stalled |= std::mem::take(&mut heartbeat.disk_stalled);
    }
}

/// Whether the disks of a broker allow it in the in-sync set of a partition. Faulty ones would hold back the high
/// watermark, which does not advance anyway while the set is too small.
#[must_use]
pub fn disks_allow_in_isr(
    options: &Options,
    image: &MetadataImage,
    tp: TopicPartition,
    id: BrokerId,
) -> bool {
    let Some((topic, partition)) = image.topic(tp.topic_id).zip(image.partition(tp)) else {
        return false;
    };

    let rules = || TopicRules::of(options, image, topic);
    let is_too_small = || partition.isr.len() < rules().min_isr(partition);
    let is_excluded =
        || exclusion::is_excluded(image, id) && exclusion::is_spare(image, rules(), partition, id);
    let works = || {
        image.accepts_records(id)
            || (image.broker(id).is_some_and(|broker| !broker.disk_full) && is_too_small())
    };
    partition.isr.contains(&id)
        || (!partition.offline_replicas().contains(&id) && works() && !is_excluded())
}

/// The last visits of all partitions for brokers with faulty disks.
#[derive(Debug, Default)]
pub(crate) struct DiskChecks {
    /// The last batch of the committed image.
    pub(crate) committed: BatchId,
    last: BTreeMap<BrokerId, Visit>,
}

/// The state at a visit of all partitions. The visit is repeated only when this state changes.
#[derive(Clone, Copy, Debug, PartialEq)]
struct Visit {
    committed: BatchId,
    is_full: bool,
}

/// Applies the state of the disks from a heartbeat.
pub(crate) fn apply(
    options: &Options,
    checks: &mut DiskChecks,
    update: &mut MetadataUpdate,
    heartbeat: &BrokerHeartbeat,
) {
    let id = heartbeat.broker_id;
    let BrokerHeartbeat { disk_full: full, cordoned, ignores_case, .. } = *heartbeat;
    let stalled = (heartbeat.disk_stalled || heartbeat.disk_was_stalled)
        && !mutations::ignore_stalled_disks();

    let Some(known) = update.image().broker(id) else { return };
    let record = BrokerDisk { full, stalled, cordoned, ignores_case, ..known.disk_record() };
    if record != known.disk_record() {
        update.push(Change::BrokerDisk(record));
    }

    if !full && !heartbeat.disk_stalled {
        checks.last.remove(&id);
        return;
    }
    let visit = Visit { committed: checks.committed, is_full: full };
    if checks.last.insert(id, visit) != Some(visit) {
        hand_over_partitions(options, update, id, full);
    }
}

/// Moves leaderships away from the broker `id`, and removes it from in-sync sets. No acknowledged record is lost,
/// because a partition changes only if another in-sync replica accepts records.
fn hand_over_partitions(options: &Options, update: &mut MetadataUpdate, id: BrokerId, full: bool) {
    let image = update.image().clone();
    let accepts_records = |member: &BrokerId| image.accepts_records(*member);
    let is_affected = |_: &Topic, partition: &Partition| {
        partition.isr.contains(&id) && partition.isr.iter().any(accepts_records)
    };
    change_partitions(options, update, is_affected, MetadataImage::accepts_records, |_, change| {
        if full || change.has_min_isr_of(accepts_records) { change.without(id) } else { change }
    });
}

#[cfg(test)]
pub(crate) mod tests {
    use super::*;
    use crate::testing::{Cluster, brokers, error_of, id, topic};
    use crate::{CreatableTopic, ReplicaAssignment};

    fn fill(cluster: &mut Cluster, broker: i32) {
        cluster.send(BrokerHeartbeat { disk_full: true, ..cluster.heartbeat(broker) }).unwrap();
    }

    #[test]
    fn a_full_broker_leaves_only_partitions_that_others_can_serve() {
        let mut cluster = Cluster::new_cluster_of(3);
        let led = cluster.create_on(1, &[1, 2, 3]);
        let followed = cluster.create_on(2, &[2, 1]);
        let alone = cluster.create_on(3, &[1]);
        fill(&mut cluster, 1);
        assert_eq!(cluster.leader_state(led), (2, 1, vec![2, 3]));
        assert_eq!(cluster.leader_state(followed), (2, 0, vec![2]));
        assert_eq!(cluster.leader_state(alone), (1, 0, vec![1]));
        fill(&mut cluster, 2);
        fill(&mut cluster, 3);
        assert_eq!(cluster.leader_state(led), (3, 2, vec![3]));
        assert_eq!(cluster.leader_state(followed), (2, 0, vec![2]));
        cluster.create(topic(4, "all-full", 1, 3)).unwrap();
    }

    #[test]
    fn a_full_broker_returns_only_with_space() {
        let mut cluster = Cluster::new_cluster_of(2);
        let partition = cluster.create_on(1, &[1, 2]);
        fill(&mut cluster, 1);
        assert!(cluster.propose_isr(partition, &[2, 1]).is_err());
        cluster.send_heartbeat(1);
        cluster.join(partition, 1);
        cluster.pass(302, &[1, 2]);
        assert_eq!(cluster.leader_state(partition), (1, 2, vec![2, 1]));
    }

    #[test]
    fn a_full_leader_hands_over_to_a_replica_that_catches_up_later() {
        let mut cluster = Cluster::new_cluster_of(2);
        let partition = cluster.create_on(1, &[1, 2]);
        cluster.fence(2);
        fill(&mut cluster, 1);
        cluster.send_heartbeat(2);
        cluster.join(partition, 2);
        fill(&mut cluster, 1);
        assert_eq!(cluster.leader_state(partition), (2, 1, vec![2]));
    }

    #[test]
    fn new_replicas_avoid_a_full_broker() {
        let mut cluster = Cluster::new_cluster_of(3);
        fill(&mut cluster, 1);
        cluster.create(topic(1, "two", 6, 2)).unwrap();
        cluster.create(topic(2, "three", 6, 3)).unwrap();
        for (topic, _, partition) in cluster.committed.partitions() {
            let at = partition.replicas.iter().position(|replica| replica.0 == 1);
            assert_eq!(at, (topic.id == id(2)).then_some(2), "{partition:?}");
        }
    }

    #[test]
    fn a_cordoned_broker_keeps_its_replicas_and_gets_no_new_ones() {
        let mut cluster = Cluster::new_cluster_of(3);
        let existing = cluster.create_on(1, &[1, 2, 3]);
        cluster.send(BrokerHeartbeat { cordoned: true, ..cluster.heartbeat(1) }).unwrap();
        assert_eq!(cluster.leader_state(existing), (1, 0, vec![1, 2, 3]));

        cluster.create(topic(2, "two", 6, 2)).unwrap();
        let partitions = cluster.committed.partitions();
        assert_eq!(partitions.filter(|(_, _, it)| it.replicas.contains(&BrokerId(1))).count(), 1);
        let assignments = vec![ReplicaAssignment { partition: 0, brokers: brokers(&[1]) }];
        for refused in
            [topic(3, "three", 1, 3), CreatableTopic { assignments, ..topic(4, "manual", -1, -1) }]
        {
            assert!(error_of(cluster.create(refused)).1.contains("cordoned"));
        }

        cluster.create(topic(5, "__consumer_offsets", 1, 3)).unwrap();

        cluster.send_heartbeat(1);
        cluster.create(topic(3, "three", 1, 3)).unwrap();
    }

    fn stall(cluster: &mut Cluster, broker: i32) {
        cluster.send(BrokerHeartbeat { disk_stalled: true, ..cluster.heartbeat(broker) }).unwrap();
    }

    #[test]
    pub(crate) fn a_stalled_broker_leaves_only_sets_that_stay_large_enough() {
        let mut cluster = Cluster::new_cluster_of(3);
        cluster.configure_broker("", "min.insync.replicas", "2");
        let large = cluster.create_on(1, &[1, 2, 3]);
        let small = cluster.create_on(2, &[1, 2]);
        let alone = cluster.create_on(3, &[1]);
        (0..3).for_each(|_| stall(&mut cluster, 1));
        assert_eq!(cluster.leader_state(large), (2, 1, vec![2, 3]));
        assert_eq!(cluster.leader_state(small), (2, 1, vec![1, 2]));
        assert_eq!(cluster.leader_state(alone), (1, 0, vec![1]));
        cluster.now = cluster.now.after(std::time::Duration::from_secs(301));
        cluster.controller.on_deadline(cluster.now);
        cluster.commit();
        assert_eq!(cluster.leader_state(small).0, 2, "the preferred leader is stalled");
    }

    #[test]
    fn nothing_moves_if_all_disks_stall_and_recover() {
        let mut cluster = Cluster::new_cluster_of(3);
        let partition = cluster.create_on(1, &[1, 2, 3]);
        [1, 2, 3, 1, 2, 3].into_iter().for_each(|broker| stall(&mut cluster, broker));
        cluster.send_heartbeat(3);
        cluster.send(BrokerHeartbeat { disk_was_stalled: true, ..cluster.heartbeat(1) }).unwrap();
        assert_eq!(cluster.leader_state(partition), (1, 0, vec![1, 2, 3]));
    }

    #[test]
    fn heartbeats_are_answered_and_move_nothing_while_the_metadata_log_is_stalled() {
        let mut cluster = Cluster::new_cluster_of(3);
        let partition = cluster.create_on(1, &[1, 2, 3]);
        let stalled = BrokerHeartbeat { disk_stalled: true, ..cluster.heartbeat(1) };
        for heartbeat in [stalled, stalled, cluster.heartbeat(2)] {
            let outcome = cluster.handle(crate::Request::BrokerHeartbeat(heartbeat));
            assert_eq!(outcome.release, crate::Release::Now);
        }
        cluster.commit();
        assert_eq!(cluster.leader_state(partition), (1, 0, vec![1, 2, 3]));
    }

    #[test]
    fn a_broker_whose_disk_has_just_recovered_does_not_return_yet() {
        let mut cluster = Cluster::new_cluster_of(2);
        let partition = cluster.create_on(1, &[1, 2]);
        (0..2).for_each(|_| stall(&mut cluster, 1));
        cluster.send(BrokerHeartbeat { disk_was_stalled: true, ..cluster.heartbeat(1) }).unwrap();
        assert!(cluster.propose_isr(partition, &[2, 1]).is_err());
        cluster.send_heartbeat(1);
        cluster.join(partition, 1);
    }

    #[test]
    fn a_broker_whose_disk_has_just_recovered_returns_where_it_is_needed() {
        let mut cluster = Cluster::new_cluster_of(3);
        cluster.configure_broker("", "min.insync.replicas", "2");
        let partition = cluster.create_on(1, &[1, 2, 3]);
        (0..2).for_each(|_| stall(&mut cluster, 3));
        cluster.send(BrokerHeartbeat { disk_was_stalled: true, ..cluster.heartbeat(3) }).unwrap();
        assert!(cluster.propose_isr(partition, &[1, 2, 3]).is_err());
        cluster.fence(2);
        cluster.join(partition, 3);
    }
}
