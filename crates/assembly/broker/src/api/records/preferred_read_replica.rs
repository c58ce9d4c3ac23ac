//! Preferred read replica (KIP-392): a replica in the rack of the consumer.

use chronik_core::partition::Partition;
use chronik_core::replication::leader::leader_partition::LeaderPartition;
use chronik_types::{BrokerId, Offset};

use crate::Broker;

/// The in-sync follower in `rack` with the highest durable offset, if it has the record at `from` and
/// this leader is in another rack. `None` unless `replica.selector.class` is `RackAwareReplicaSelector`.
pub(crate) fn preferred(
    broker: &Broker,
    partition: &Partition,
    rack: &str,
    from: Offset,
) -> Option<BrokerId> {
    let options = &broker.options;
    if rack.is_empty() || !options.cluster.rack_aware_fetch || !partition.is_leader() {
        return None;
    }
    if options.rack.as_deref() == Some(rack) {
        return None;
    }
    let followers = partition.read_leader(LeaderPartition::followers_in_sync).unwrap_or_default();
    let image = broker.image();
    let is_in_rack = |id: BrokerId| {
        image
            .broker(id)
            .is_some_and(|broker| !broker.fenced && broker.rack.as_deref() == Some(rack))
    };
    followers
        .into_iter()
        .filter(|(id, durable)| *durable >= from && is_in_rack(*id))
        .max_by_key(|(id, durable)| (*durable, std::cmp::Reverse(*id)))
        .map(|(id, _)| id)
}
