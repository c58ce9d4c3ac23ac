//! Outages of several brokers: which of them leave the in-sync sets together.
//!
//! A replica that leaves an in-sync set loses its claim, because the remaining members can acknowledge records without
//! it. If those are dead too, the partition would wait for them although the replica is complete. Brokers that leave in
//! one change all stay eligible, so any of them can lead when it returns.
//!
//! **Invariant:** a complete replica leaves its claim only to members of which the controller hears at least one.

use std::collections::BTreeSet;

use chronik_metadata::MetadataImage;
use chronik_types::{BrokerId, ErrorCode, Monotonic};

use crate::error::ApiError;
use crate::mutations;
use crate::sessions::{Presence, Sessions};

/// The `dead` brokers, and those that must be fenced together with them. Brokers that are known to return are last.
/// `None` while the controller must still listen for one, which takes at most half of the session timeout.
pub(crate) fn fenced_together(
    image: &MetadataImage,
    sessions: &Sessions,
    now: Monotonic,
    dead: &[BrokerId],
) -> Option<Vec<BrokerId>> {
    let mut group = dead.to_vec();
    while let Some(successors) = unheard_successors(image, sessions, now, &group) {
        if successors.iter().any(|id| sessions.presence(*id, now) == Presence::Unknown) {
            return None;
        }
        group.extend(successors);
    }

    group.sort_by_key(|id| sessions.has_restarted(*id));
    Some(group)
}

/// Whether a running broker can leave its in-sync sets now. Otherwise the other members are heard or fenced soon.
pub(crate) fn can_hand_over(
    image: &MetadataImage,
    sessions: &Sessions,
    now: Monotonic,
    id: BrokerId,
) -> bool {
    unheard_successors(image, sessions, now, &[id]).is_none()
}

/// The refusal of a request that must wait for unheard brokers. The brokers of all releases repeat it after this code.
pub(crate) fn retry_later() -> ApiError {
    let message =
        "The controller does not know yet whether the other in-sync replicas are running.";
    ApiError::new(ErrorCode::RequestTimedOut, message)
}

/// The remaining members of the first in-sync set that the `leaving` brokers would leave to unheard ones.
fn unheard_successors(
    image: &MetadataImage,
    sessions: &Sessions,
    now: Monotonic,
    leaving: &[BrokerId],
) -> Option<Vec<BrokerId>> {
    let unheard: BTreeSet<BrokerId> = image
        .brokers()
        .filter(|broker| broker.is_active() && !leaving.contains(&broker.id))
        .map(|broker| broker.id)
        .filter(|id| sessions.presence(*id, now) != Presence::Heard)
        .collect();
    // This is the usual case, which must not visit all partitions.
    if unheard.is_empty() || leaving.is_empty() || mutations::leave_claims_to_unheard() {
        return None;
    }

    image.partitions().find_map(|(_, _, partition)| {
        let remaining = || partition.isr.iter().copied().filter(|id| !leaving.contains(id));
        let shrinks = (1..partition.isr.len()).contains(&remaining().count());
        let is_unheard = remaining().all(|id| unheard.contains(&id));
        (shrinks && is_unheard).then(|| remaining().collect())
    })
}

#[cfg(test)]
pub(crate) mod tests {
    use chronik_metadata::StorageHealth;
    use chronik_types::TopicPartition;

    use super::*;
    use crate::testing::Cluster;
    use crate::{BrokerHeartbeat, RegisterBroker};

    const ORDERS: [[i32; 3]; 6] =
        [[1, 2, 3], [1, 3, 2], [2, 1, 3], [2, 3, 1], [3, 1, 2], [3, 2, 1]];

    /// A controller is elected that has heard no broker.
    fn change_controller(cluster: &mut Cluster) {
        cluster.controller.deactivate();
        cluster.controller.activate(cluster.now, 2, cluster.committed.clone());
    }

    /// The brokers repeat their registrations each second, and then send heartbeats.
    fn restart(cluster: &mut Cluster, brokers: &[i32], storage: StorageHealth) {
        let request = |id: &i32| RegisterBroker { storage, ..cluster.registration(*id) };
        let requests: Vec<_> = brokers.iter().map(request).collect();
        for _ in 0..12 {
            let accepted = requests.iter().filter(|it| cluster.register((*it).clone()).is_ok());
            let registered: Vec<_> = accepted.map(|request| request.broker_id.0).collect();
            cluster.pass(1, &registered);
        }
    }

    #[track_caller]
    fn assert_led_by(cluster: &Cluster, tp: TopicPartition, survivors: &[i32]) {
        let partition = cluster.partition(tp);
        assert!(survivors.contains(&partition.leader.0) && !partition.recovering, "{partition:?}");
    }

    #[test]
    pub(crate) fn the_survivors_of_an_outage_lead() {
        // With and without eligible leader replicas.
        for cluster_of in [Cluster::new_cluster_of, Cluster::of] {
            for [first, second, _] in ORDERS {
                let mut cluster = cluster_of(3);
                let partitions = [
                    cluster.create_on(1, &[1, 2, 3]),
                    cluster.create_on(2, &[3, 1]),
                    cluster.create_on(3, &[2, 3]),
                ];
                change_controller(&mut cluster);
                restart(&mut cluster, &[first, second], StorageHealth::Intact);
                partitions.iter().for_each(|tp| assert_led_by(&cluster, *tp, &[first, second]));
            }
        }
    }

    #[test]
    fn any_broker_leads_after_their_sessions_have_expired_in_turn() {
        for [first, second, last] in ORDERS {
            let mut cluster = Cluster::new_cluster_of(3);
            let partition = cluster.create_on(1, &[1, 2, 3]);
            cluster.pass(1, &[second, last]);
            cluster.pass(1, &[last]);
            cluster.pass(20, &[]);
            cluster.start(first, None);
            assert_led_by(&cluster, partition, &[first]);
        }
    }

    #[test]
    fn a_survivor_that_acknowledges_alone_ends_the_claims_of_the_others() {
        let mut cluster = Cluster::new_cluster_of(3);
        cluster.configure_broker("", "min.insync.replicas", "1");
        let partition = cluster.create_on(1, &[1, 2, 3]);
        cluster.pass(20, &[]);
        assert_eq!(cluster.partition(partition).elr().len(), 3);
        cluster.send_heartbeat(1);
        assert_led_by(&cluster, partition, &[1]);

        cluster.pass(20, &[]);
        cluster.send_heartbeat(2);
        assert!(!cluster.partition(partition).has_leader());
    }

    #[test]
    fn survivors_that_can_have_lost_records_wait_for_the_complete_replica() {
        let mut cluster = Cluster::new_cluster_of(3);
        let partition = cluster.create_on(1, &[1, 2, 3]);
        change_controller(&mut cluster);
        restart(&mut cluster, &[1, 2], StorageHealth::Lossy);
        assert!(!cluster.partition(partition).has_leader());
        assert_eq!(cluster.partition(partition).elr(), [BrokerId(3)]);
    }

    #[test]
    fn a_new_controller_fences_no_running_broker_with_a_crashed_one() {
        let mut cluster = Cluster::new_cluster_of(3);
        let partition = cluster.create_on(1, &[1, 2, 3]);
        change_controller(&mut cluster);
        assert!(cluster.controller.on_broker_crash(cluster.now, BrokerId(1), cluster.now));
        cluster.pass(1, &[]);
        assert_eq!(cluster.leader_state(partition), (1, 0, vec![1, 2, 3]));
        cluster.pass(1, &[2]);
        assert_eq!(cluster.leader_state(partition), (2, 1, vec![2, 3]));
    }

    #[test]
    fn a_running_broker_hands_nothing_over_to_an_unheard_one() {
        let requests: [fn(BrokerHeartbeat) -> BrokerHeartbeat; 3] = [
            |plain| BrokerHeartbeat { wants_shutdown: true, ..plain },
            |plain| BrokerHeartbeat { wants_fence: true, ..plain },
            |plain| BrokerHeartbeat { disk_full: true, ..plain },
        ];
        for request in requests {
            let mut cluster = Cluster::new_cluster_of(2);
            let partition = cluster.create_on(1, &[1, 2]);
            change_controller(&mut cluster);
            cluster.send(request(cluster.heartbeat(1))).unwrap();
            assert_eq!(cluster.leader_state(partition), (1, 0, vec![1, 2]));
            cluster.send_heartbeat(2);
            cluster.send(request(cluster.heartbeat(1))).unwrap();
            assert_eq!(cluster.leader_state(partition), (2, 1, vec![2]));
        }
    }
}
