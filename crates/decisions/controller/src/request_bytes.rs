//! Size limit of a request, in bytes of metadata.
//!
//! The records of requests that are handled together form one entry of the metadata log, which every
//! node writes, syncs and applies as a whole, and a journal write is limited to a quarter of the journal. An
//! entry beyond that limit would stop each new leader in turn, so a request that could create one is
//! rejected before it is handled. Kafka limits the number of records instead (10,000), which says little
//! about their size.

use chronik_types::{BrokerId, ErrorCode};

use crate::error::ApiError;
use crate::handlers::{
    AlterConfigsResult, CreatableTopic, CreatePartitionsTopic, QuotaChanges, ReassignPartition,
    ReassignResult, ResourceName,
};
use crate::request::{Request, Response};

/// The maximum size of the records of one request, in bytes.
pub const REQUEST_BYTES_MAX: usize = 1 << 20;

/// Bytes of a record without its names and lists.
const RECORD_BYTES: usize = 32;
/// Bytes of a partition without its replicas.
const PARTITION_BYTES: usize = 8;
/// Bytes of a SCRAM credential without the user name.
const SCRAM_BYTES: usize = 256;
/// Bytes of a replica.
const REPLICA_BYTES: usize = 4;

impl Request {
    /// The approximate size of the records that a client requests; 0 for requests that only brokers send.
    #[must_use]
    pub fn metadata_bytes(&self) -> usize {
        match self {
            Self::CreateTopics(request) => sum(&request.topics, topic),
            Self::CreatePartitions(request) => sum(&request.topics, new_partitions),
            Self::DeleteTopics(request) => request.topics.len().saturating_mul(RECORD_BYTES),
            Self::AlterConfigs(request) => sum(&request.resources, |(resource, values)| {
                sum(values, |(name, value)| config(resource, name, value.as_deref()))
            }),
            Self::IncrementalAlterConfigs(request) => {
                sum(&request.resources, |(resource, changes)| {
                    sum(changes, |change| config(resource, &change.name, change.value.as_deref()))
                })
            }
            Self::AlterPartitionReassignments(request) => sum(&request.partitions, reassignment),
            Self::AlterScramCredentials(request) => {
                sum(&request.changes, |change| SCRAM_BYTES + change.user.len())
            }
            Self::CreateAcls(request) => sum(&request.acls, |acl| {
                RECORD_BYTES + acl.resource.len() + acl.principal.len() + acl.host.len()
            }),
            Self::AlterRole(request) => sum(request.add.iter().chain(&request.remove), |member| {
                RECORD_BYTES + request.name.len() + member.len()
            }),
            Self::AlterClientQuotas(request) => sum(&request.entities, quotas),
            Self::AlterConsoleSession(request) => RECORD_BYTES + request.bytes(),
            // The number of selected entries is not known here.
            Self::DeleteAcls(_)
            // Brokers split their changes, and limit definitions.
            | Self::AlterMirror(_)
            | Self::AlterTier(_)
            | Self::AlterTable(_)
            | Self::AlterOfflineReplicas(_)
            | Self::Bootstrap(_)
            | Self::RegisterBroker(_)
            | Self::BrokerHeartbeat(_)
            | Self::UnregisterBroker(_)
            | Self::AllocateProducerIds(_)
            | Self::AlterPartition(_)
            | Self::TransferLeadership(_)
            | Self::ReportIncompleteLeader(_)
            | Self::ElectLeaders(_)
            | Self::UpdateFeatures(_) => 0,
        }
    }
}

/// The error response to a request that exceeds the limit.
pub(crate) fn check(request: &Request) -> Option<Response> {
    let bytes = request.metadata_bytes();
    if bytes <= REQUEST_BYTES_MAX {
        return None;
    }
    let error = ApiError::new(
        ErrorCode::PolicyViolation,
        format!(
            "The request changes about {bytes} bytes of metadata; the limit is {REQUEST_BYTES_MAX} \
             bytes. Split it into several requests."
        ),
    );
    match request {
        Request::CreateTopics(_) => Some(Response::CreateTopics(Err(error))),
        Request::CreatePartitions(request) => {
            let results = request.topics.iter().map(|t| (t.name.clone(), Err(error.clone())));
            Some(Response::CreatePartitions(results.collect()))
        }
        Request::DeleteTopics(_) => Some(Response::DeleteTopics(Err(error))),
        Request::AlterConfigs(request) => {
            let resources = request.resources.iter().map(|(resource, _)| resource);
            Some(Response::AlterConfigs(rejected_configs(resources, &error)))
        }
        Request::IncrementalAlterConfigs(request) => {
            let resources = request.resources.iter().map(|(resource, _)| resource);
            Some(Response::IncrementalAlterConfigs(rejected_configs(resources, &error)))
        }
        Request::AlterPartitionReassignments(request) => {
            let results = request.partitions.iter().map(|reassignment| ReassignResult {
                topic: reassignment.topic.clone(),
                partition: reassignment.partition,
                result: Err(error.clone()),
            });
            Some(Response::AlterPartitionReassignments(results.collect()))
        }
        Request::AlterScramCredentials(request) => {
            let results = request.changes.iter().map(|c| (c.user.clone(), Err(error.clone())));
            Some(Response::AlterScramCredentials(results.collect()))
        }
        Request::AlterClientQuotas(request) => {
            Some(Response::AlterClientQuotas(vec![Err(error); request.entities.len()]))
        }
        Request::AlterConsoleSession(_) => Some(Response::AlterConsoleSession(Err(error))),
        Request::AlterRole(_) => Some(Response::AlterRole(Err(error))),
        Request::CreateAcls(request) => {
            Some(Response::CreateAcls(vec![Err(error); request.acls.len()]))
        }
        _ => None,
    }
}

fn rejected_configs<'r>(
    resources: impl Iterator<Item = &'r ResourceName>,
    error: &ApiError,
) -> Vec<AlterConfigsResult> {
    let result = |resource: &ResourceName| AlterConfigsResult {
        resource: resource.clone(),
        result: Err(error.clone()),
    };
    resources.map(result).collect()
}

fn sum<T>(parts: impl IntoIterator<Item = T>, bytes: impl Fn(T) -> usize) -> usize {
    parts.into_iter().map(bytes).fold(0, usize::saturating_add)
}

fn topic(topic: &CreatableTopic) -> usize {
    let partitions = if topic.assignments.is_empty() {
        usize::try_from(topic.num_partitions.max(1)).unwrap_or(0).saturating_mul(PARTITION_BYTES)
    } else {
        sum(&topic.assignments, |assignment| replicas(&assignment.brokers))
    };
    let configs = sum(&topic.configs, |(name, value)| {
        RECORD_BYTES + topic.name.len() + name.len() + value.as_ref().map_or(0, String::len)
    });
    (2 * RECORD_BYTES + topic.name.len()).saturating_add(partitions).saturating_add(configs)
}

fn new_partitions(topic: &CreatePartitionsTopic) -> usize {
    let partitions = match &topic.assignments {
        Some(assignments) => sum(assignments, |brokers| replicas(brokers)),
        // The current number of partitions is not known here; the handler limits how many are added.
        None => 0,
    };
    RECORD_BYTES.saturating_add(partitions)
}

fn config(resource: &ResourceName, name: &str, value: Option<&str>) -> usize {
    RECORD_BYTES + resource.name.len() + name.len() + value.map_or(0, str::len)
}

fn reassignment(partition: &ReassignPartition) -> usize {
    // The current replicas remain until the reassignment completes.
    RECORD_BYTES + 2 * replicas(partition.replicas.as_deref().unwrap_or_default())
}

fn quotas(changes: &QuotaChanges) -> usize {
    let entity =
        sum(&changes.entity, |(part, name)| part.len() + name.as_ref().map_or(0, String::len));
    sum(&changes.quotas, |(key, _)| RECORD_BYTES + key.len() + entity)
}

fn replicas(brokers: &[BrokerId]) -> usize {
    PARTITION_BYTES.saturating_add(brokers.len().saturating_mul(REPLICA_BYTES))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::handlers::{AlterConfigs, CreatePartitions, CreateTopics, IncrementalAlterConfigs};
    use crate::testing::{Cluster, topic};
    use crate::{ConfigChange, Release};

    fn is_rejected(request: Request) -> bool {
        let mut cluster = Cluster::of(1);
        let before = cluster.controller.speculative().hash();
        let outcome = cluster.handle(request);
        let has_proposed = cluster.controller.next_batch().is_some();
        let is_rejected = format!("{:?}", outcome.response).contains("Split it into several");
        if is_rejected {
            assert_eq!(outcome.release, Release::Now);
            assert!(!has_proposed && cluster.controller.speculative().hash() == before);
        }
        is_rejected
    }

    #[test]
    fn a_request_beyond_the_limit_is_rejected_and_changes_nothing() {
        let value = "v".repeat(30_000);
        let many = 40;
        let configs = vec![("compression.type".to_owned(), Some(value.clone())); many];
        let resource = ResourceName { resource_type: 2, name: "t".to_owned() };
        let topics = vec![CreatableTopic { configs: configs.clone(), ..topic(1, "t", 1, 1) }];
        assert!(is_rejected(Request::CreateTopics(CreateTopics {
            topics,
            validate_only: false,
            client: None
        })));
        let topics = vec![CreatePartitionsTopic {
            name: "t".to_owned(),
            count: 300_000,
            assignments: Some(vec![vec![BrokerId(1)]; 300_000]),
        }];
        let request = CreatePartitions { topics, validate_only: false, client: None };
        assert!(is_rejected(Request::CreatePartitions(request)));
        let resources = vec![(resource.clone(), configs)];
        let request = AlterConfigs { resources, validate_only: false };
        assert!(is_rejected(Request::AlterConfigs(request)));
        let change = ConfigChange { value: Some(value), ..ConfigChange::default() };
        let resources = vec![(resource, vec![change; many])];
        let request = IncrementalAlterConfigs { resources, validate_only: false };
        assert!(is_rejected(Request::IncrementalAlterConfigs(request)));
    }

    #[test]
    fn the_maximum_number_of_partitions_is_within_the_limit() {
        let topics = vec![topic(1, "t", 100_000, 1)];
        let request = CreateTopics { topics, validate_only: false, client: None };
        assert!(!is_rejected(Request::CreateTopics(request)));
    }

    #[test]
    fn the_size_of_an_entry_is_close_to_the_estimate() {
        let mut cluster = Cluster::of(3);
        let topics: Vec<_> = (0..100).map(|n| topic(n, &format!("topic-{n}"), 50, 3)).collect();
        let request =
            Request::CreateTopics(CreateTopics { topics, validate_only: false, client: None });
        let estimate = request.metadata_bytes();
        cluster.handle(request);
        let batch = cluster.controller.next_batch().unwrap();
        let bytes = chronik_metadata::encode_batch(&batch).len();
        assert!(bytes < estimate * 3 / 2, "{bytes} and {estimate}");
    }
}
