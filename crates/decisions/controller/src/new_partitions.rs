//! New partitions: replicas chosen by the controller or assigned by the client.

use chronik_metadata::MetadataImage;
use chronik_metadata::record::{AddPartitions, Change, WireUuid};
use chronik_types::{BrokerId, ErrorCode};

use crate::error::ApiError;
use crate::internal_topics::is_internal;
use crate::placement::Placement;

/// The maximum number of partitions in a cluster. Each node has all of them in memory, and the failure of a
/// broker changes all of its partitions in one entry of the metadata log.
pub(crate) const CLUSTER_PARTITIONS_MAX: usize = 2_000_000;

/// Validated new partitions of one topic. Each has the same number of replicas, at least one of them
/// active.
#[derive(Debug)]
pub(crate) struct NewPartitions {
    replication_factor: u32,
    replicas: Vec<i32>,
    out_of_sync: Vec<i32>,
}

impl NewPartitions {
    fn new(image: &MetadataImage, partitions: &[Vec<BrokerId>]) -> Self {
        let replicas: Vec<i32> = partitions.iter().flatten().map(|broker| broker.0).collect();
        let mut out_of_sync: Vec<i32> =
            replicas.iter().copied().filter(|broker| !image.is_active(BrokerId(*broker))).collect();
        out_of_sync.sort_unstable();
        out_of_sync.dedup();
        let factor = partitions.first().map_or(0, Vec::len);
        Self { replication_factor: u32::try_from(factor).unwrap_or(0), replicas, out_of_sync }
    }

    /// The number of partitions.
    pub(crate) fn len(&self) -> usize {
        let factor = usize::try_from(self.replication_factor).unwrap_or(0);
        self.replicas.len().checked_div(factor).unwrap_or(0)
    }

    /// Checks the limit of the cluster. Internal topics can exceed it, so that groups and transactions work.
    pub(crate) fn check_limit(&self, image: &MetadataImage, topic: &str) -> Result<(), ApiError> {
        let (existing, new) = (image.partition_count(), self.len());
        if existing.saturating_add(new) <= CLUSTER_PARTITIONS_MAX || is_internal(topic) {
            return Ok(());
        }
        let message = format!(
            "The cluster has {existing} partitions, and {new} more would exceed its limit of \
             {CLUSTER_PARTITIONS_MAX}. Delete unused topics, or use another cluster."
        );
        Err(ApiError::new(ErrorCode::PolicyViolation, message))
    }

    /// The record that creates the partitions, numbered from `first_partition`.
    pub(crate) fn into_change(
        self,
        topic_id: WireUuid,
        first_partition: i32,
        leader_epoch: i32,
    ) -> Change {
        Change::AddPartitions(AddPartitions {
            topic_id,
            first_partition,
            replication_factor: self.replication_factor,
            replicas: self.replicas,
            out_of_sync: self.out_of_sync,
            leader_epoch,
        })
    }
}

/// `count` partitions starting with number `first`, with replicas chosen by the controller.
pub(crate) fn place_partitions(
    image: &MetadataImage,
    seed: u64,
    first: usize,
    count: i32,
    replication_factor: i16,
) -> Result<NewPartitions, ApiError> {
    place_with(&Placement::new(image, seed), image, first, count, replication_factor)
}

/// The same with a given placement.
pub(crate) fn place_with(
    placement: &Placement,
    image: &MetadataImage,
    first: usize,
    count: i32,
    replication_factor: i16,
) -> Result<NewPartitions, ApiError> {
    check_any_active(image)?;
    placement.check(replication_factor)?;
    let factor = usize::try_from(replication_factor).unwrap_or(1);
    let count = usize::try_from(count).unwrap_or(0);
    let partitions: Vec<_> =
        (first..first + count).map(|number| placement.replicas(number, factor)).collect();
    Ok(NewPartitions::new(image, &partitions))
}

/// Partitions starting with number `first`, with replicas assigned by the client. If the topic already
/// has partitions, `replication_factor` is their number of replicas.
pub(crate) fn assign_partitions(
    image: &MetadataImage,
    first: usize,
    replication_factor: Option<usize>,
    partitions: Vec<Vec<BrokerId>>,
) -> Result<NewPartitions, ApiError> {
    check_any_active(image)?;
    let mut factor = replication_factor;
    for (number, brokers) in (first..).zip(&partitions) {
        check_assignment(image, brokers, factor)?;
        check_uncordoned(image, brokers.iter().copied())?;
        if !brokers.iter().any(|broker| image.is_active(*broker)) {
            return Err(invalid_assignment(format!(
                "All brokers specified in the manual partition assignment for partition {number} \
                 are fenced or in controlled shutdown."
            )));
        }
        factor = Some(brokers.len());
    }
    Ok(NewPartitions::new(image, &partitions))
}

/// No broker is active while a single node stops or starts, which says nothing about the request. Clients repeat a
/// request after NOT_CONTROLLER, but not after Kafka's INVALID_REPLICATION_FACTOR.
fn check_any_active(image: &MetadataImage) -> Result<(), ApiError> {
    if image.brokers().any(|broker| broker.is_active()) {
        return Ok(());
    }
    let message = "All brokers are stopping or fenced. Repeat the request when one is running.";
    Err(ApiError::new(ErrorCode::NotController, message))
}

pub(crate) fn invalid_assignment(message: String) -> ApiError {
    ApiError::new(ErrorCode::InvalidReplicaAssignment, message)
}

/// Checks that these brokers can get a new replica.
pub(crate) fn check_uncordoned(
    image: &MetadataImage,
    mut brokers: impl Iterator<Item = BrokerId>,
) -> Result<(), ApiError> {
    match brokers.find(|broker| image.is_cordoned(*broker)) {
        Some(broker) => Err(invalid_assignment(format!(
            "The manual partition assignment includes broker {broker}, but all its log directories are cordoned."
        ))),
        None => Ok(()),
    }
}

pub(crate) fn check_assignment(
    image: &MetadataImage,
    brokers: &[BrokerId],
    factor: Option<usize>,
) -> Result<(), ApiError> {
    if brokers.is_empty() {
        let message = "The manual partition assignment includes an empty replica list.";
        return Err(invalid_assignment(message.to_owned()));
    }
    let mut sorted = brokers.to_vec();
    sorted.sort_unstable();
    let mut previous = None;
    for broker in sorted {
        if image.broker(broker).is_none() {
            return Err(invalid_assignment(format!(
                "The manual partition assignment includes broker {broker}, but no such broker is \
                 registered."
            )));
        }
        if previous == Some(broker) {
            return Err(invalid_assignment(format!(
                "The manual partition assignment includes the broker {broker} more than once."
            )));
        }
        previous = Some(broker);
    }
    match factor {
        Some(factor) if factor != brokers.len() => Err(invalid_assignment(format!(
            "The manual partition assignment includes a partition with {} replica(s), but this is \
             not consistent with previous partitions, which have {factor} replica(s).",
            brokers.len()
        ))),
        _ => Ok(()),
    }
}
