//! AllocateProducerIds: assigns a block of producer IDs to a broker. IDs that the broker does not
//! use are lost.
//!
//! Each cluster counts in a random range of its own. A log that was copied from another cluster contains the
//! state of that cluster's producers. If a new producer had the ID of one of them, its first batches would be
//! acknowledged as duplicates, and not stored.

use std::ops::Range;

use chronik_metadata::record::{Change, ProducerIds};
use chronik_metadata::{MetadataImage, ProducerIdBlock};
use chronik_types::{BrokerEpoch, BrokerId, ErrorCode, ProducerId};

use crate::broker_lifecycle::check_epoch;
use crate::error::ApiError;
use crate::metadata_update::MetadataUpdate;
use crate::mutations;

/// Request of a broker for a block of producer IDs.
#[derive(Clone, Copy, Debug)]
pub struct AllocateProducerIds {
    /// The broker.
    pub broker_id: BrokerId,
    /// The epoch of its registration.
    pub broker_epoch: BrokerEpoch,
}

/// The number of IDs in a block, as in Kafka.
const BLOCK_LEN: i32 = 1000;
/// The number of IDs in a cluster range.
const RANGE_LEN: i64 = 1 << 32;
/// The end of all cluster ranges. JavaScript and many JSON parsers round larger numbers.
const RANGES_END: i64 = 1 << 53;

/// The IDs of the cluster range that no broker has yet. Empty until the cluster has selected its range.
#[must_use]
pub fn unassigned_producer_ids(image: &MetadataImage) -> Range<i64> {
    let next = image.next_producer_id();
    let end = (next.0 - next.0 % RANGE_LEN).saturating_add(RANGE_LEN);
    if next.is_in_cluster_range() { next.0..end } else { 0..0 }
}

/// The first ID of the cluster range that `seed` selects.
fn range_start(seed: u64) -> ProducerId {
    let lowest = ProducerId::CLUSTER_RANGES_START.0;
    let ranges = (RANGES_END - lowest) / RANGE_LEN;
    ProducerId(lowest + seed.cast_signed().rem_euclid(ranges) * RANGE_LEN)
}

pub(super) fn handle(
    update: &mut MetadataUpdate,
    seed: u64,
    request: AllocateProducerIds,
) -> Result<ProducerIdBlock, ApiError> {
    check_epoch(update.image(), request.broker_id, request.broker_epoch)?;
    let next = update.image().next_producer_id();
    let has_range = next.is_in_cluster_range() || mutations::count_producer_ids_from_zero();
    let first = if has_range { next } else { range_start(seed) };
    let next_producer_id = first.0.checked_add(BLOCK_LEN.into()).ok_or_else(|| {
        let message = "Exhausted all producerIds as the next block's end producerId has exceeded \
                       the int64 type limit";
        ApiError::new(ErrorCode::UnknownServerError, message)
    })?;
    update.push(Change::ProducerIds(ProducerIds {
        broker_id: request.broker_id.0,
        broker_epoch: request.broker_epoch.0,
        next_producer_id,
    }));
    Ok(ProducerIdBlock { first, len: BLOCK_LEN })
}

#[cfg(test)]
pub(crate) mod tests {
    use std::collections::BTreeSet;

    use super::*;
    use crate::request::{Request, Response};
    use crate::testing::Cluster;

    fn allocate(cluster: &mut Cluster) -> i64 {
        let request = AllocateProducerIds { broker_id: BrokerId(1), broker_epoch: BrokerEpoch(0) };
        match cluster.commit_request(Request::AllocateProducerIds(request)) {
            Response::AllocateProducerIds(Ok(block)) => block.first.0,
            other => panic!("{other:?}"),
        }
    }

    #[test]
    pub(crate) fn a_cluster_selects_its_range_once() {
        let mut cluster = Cluster::new_cluster(&[]);
        let start = allocate(&mut cluster);
        assert!(ProducerId(start).is_in_cluster_range(), "{start}");
        assert_eq!(allocate(&mut cluster), start + 1000);
    }

    #[test]
    fn ranges_are_disjoint_and_exact_in_javascript() {
        let last = (1 << 21) - (1 << 12) - 1;
        assert_eq!(range_start(0), ProducerId::CLUSTER_RANGES_START);
        assert_eq!(range_start(last).0 + RANGE_LEN, RANGES_END);
        let random = (1..=100u64).map(|n| n.wrapping_mul(0x9E37_79B9_7F4A_7C15));
        let starts: BTreeSet<_> = random.chain([u64::MAX, 1 << 63]).map(range_start).collect();
        assert!(starts.len() >= 100, "{starts:?}");
        for start in starts {
            assert!(start.is_in_cluster_range() && start.0 + RANGE_LEN <= RANGES_END, "{start}");
            assert_eq!(start.0 % RANGE_LEN, 0);
        }
    }
}
