//! State of a cluster, derived from the responses of its nodes.

use std::collections::BTreeMap;

use chronik_client::{Client, Error, Metadata, Topics};
use chronik_protocol::messages::{
    DescribeClusterBroker, DescribeClusterRequest, DescribeClusterResponse,
};
use chronik_types::HostPort;

use crate::{
    Result,
    lookup::{Lookup, Unchecked},
    problems,
    quorum::{self, Lag, MetadataRole, Quorum},
    rights::Right,
};

/// The first version of DescribeCluster that reports fenced brokers.
const WITH_FENCED_BROKERS: i16 = 2;

/// The responses that the state is derived from.
struct Responses<'a> {
    cluster: DescribeClusterResponse<'a>,
    metadata: &'a Metadata,
    /// `None` for clusters with ZooKeeper.
    quorum: Option<Quorum>,
}

/// The state of a cluster.
#[derive(Debug, PartialEq, Eq)]
pub struct Status {
    /// The ID of the cluster.
    pub cluster_id: String,
    /// Leader of the metadata quorum.
    pub leader: Option<i32>,
    /// Raft term of the leader.
    pub term: i32,
    /// End offset of the metadata log of the leader.
    pub log_end: Option<i64>,
    /// The nodes, ordered by ID.
    pub nodes: Vec<Node>,
    /// Number of partitions.
    pub partitions: usize,
    /// Partitions without a leader or with missing in-sync replicas.
    pub unhealthy: Vec<UnhealthyPartition>,
    /// Not empty if the quorum is unknown. Then no node counts as a voter, and those that are only controllers are missing.
    pub unchecked: Unchecked,
}

/// A node of the cluster.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Node {
    /// The ID.
    pub id: i32,
    /// Whether it stores partitions.
    pub broker: bool,
    /// Whether it is a voter of the metadata quorum.
    pub controller: bool,
    /// Whether clients are directed to other nodes, because it does not respond; `None` for a node that is not a broker.
    pub fenced: Option<bool>,
    /// Whether the other nodes get no response from it. Without a quorum, it is not fenced then.
    pub is_down: bool,
    /// Role in the metadata quorum; `None` if it is not a member.
    pub metadata: Option<MetadataRole>,
    /// Metadata lag.
    pub lag: Option<Lag>,
    /// The address for clients.
    pub address: Option<HostPort>,
    /// The location.
    pub rack: Option<String>,
    /// Number of partitions with their leader on this node.
    pub leads: usize,
    /// Number of partition replicas on this node.
    pub replicas: usize,
    /// How many of them are in sync.
    pub in_sync: usize,
}

/// A partition without a leader, or with fewer in-sync replicas than replicas.
#[derive(Debug, PartialEq, Eq)]
pub struct UnhealthyPartition {
    /// The topic.
    pub topic: String,
    /// The partition index.
    pub partition: i32,
    /// The leader, if there is one.
    pub leader: Option<i32>,
    /// The brokers with a replica.
    pub replicas: Vec<i32>,
    /// The in-sync replicas.
    pub isr: Vec<i32>,
}

/// Requests the state from any broker, and the quorum state from the quorum leader.
///
/// # Errors
/// See [`chronik_client::Error`].
pub async fn read(client: &Client) -> Result<(Status, Metadata)> {
    let metadata = client.metadata(Topics::All).await?;
    Ok((read_nodes(client, &metadata).await?, metadata))
}

/// Like [`read`], but with the partitions in `metadata`.
///
/// # Errors
/// See [`chronik_client::Error`].
pub async fn read_nodes(client: &Client, metadata: &Metadata) -> Result<Status> {
    let version = client.any().await?.version::<DescribeClusterRequest>(i16::MAX);
    let request = DescribeClusterRequest {
        include_fenced_brokers: version >= Some(WITH_FENCED_BROKERS),
        ..Default::default()
    };
    let reply = client.call(&request).await.map(Some).or_else(Error::empty_if_unsupported)?;
    let mut unchecked = Unchecked::default();
    let may_describe = !Right::DESCRIBE_CLUSTER.is_refused(client).await?;
    let quorum = match may_describe {
        true => look_up_quorum(client).await?,
        false => Right::DESCRIBE_CLUSTER.refusal(),
    };
    let quorum = quorum.or_note("the metadata quorum", &mut unchecked).flatten();
    let cluster = match &reply {
        Some(reply) => reply.decode()?,
        None => described_by(metadata),
    };
    let problems = if may_describe { problems::of_cluster(client).await? } else { None };
    let problems = problems.unwrap_or_default();
    let down = problems::down_nodes(&problems);
    // The metadata cannot show these failures, because it does not change without a quorum.
    let is_frozen = problems.iter().any(|problem| problem.kind == problems::NO_QUORUM);
    let current = is_frozen.then(|| without_nodes(metadata, &down));
    let metadata = current.as_ref().unwrap_or(metadata);
    let mut status = Status { unchecked, ..Status::new(&Responses { cluster, metadata, quorum }) };
    status.leader = status.leader.filter(|_| !is_frozen);
    for node in &mut status.nodes {
        node.is_down = down.contains(&node.id);
        if is_frozen && node.metadata == Some(MetadataRole::Leader) {
            node.metadata = Some(MetadataRole::Voter);
        }
    }
    Ok(status)
}

/// A cluster that does not respond is an error, because its state must not look healthy.
async fn look_up_quorum(client: &Client) -> Result<Lookup<Option<Quorum>>> {
    match quorum::read(client).await {
        Err(error) if !matches!(error, Error::Rejected { .. }) => Err(error),
        result => Ok(result.into()),
    }
}

/// The description of a cluster without DescribeCluster, such as Kafka before 2.8.
fn described_by(metadata: &Metadata) -> DescribeClusterResponse<'_> {
    let brokers = metadata.brokers.iter().map(|broker| DescribeClusterBroker {
        broker_id: broker.id,
        host: broker.address.host.as_str().into(),
        port: broker.address.port.into(),
        rack: broker.rack.as_deref().map(Into::into),
        ..Default::default()
    });
    DescribeClusterResponse {
        cluster_id: metadata.cluster_id.as_deref().unwrap_or_default().into(),
        controller_id: metadata.controller.unwrap_or(-1),
        brokers: brokers.collect(),
        ..Default::default()
    }
}

/// The metadata in which these nodes lead nothing and are not in sync.
fn without_nodes(metadata: &Metadata, nodes: &[i32]) -> Metadata {
    let mut metadata = metadata.clone();
    for partition in metadata.topics.iter_mut().flat_map(|topic| &mut topic.partitions) {
        partition.leader = partition.leader.filter(|leader| !nodes.contains(leader));
        partition.in_sync.retain(|node| !nodes.contains(node));
    }
    metadata
}

impl Status {
    fn new(responses: &Responses<'_>) -> Self {
        let Responses { cluster, metadata, quorum } = responses;
        let mut nodes: BTreeMap<i32, Node> = BTreeMap::new();
        for broker in &cluster.brokers {
            let node = entry(&mut nodes, broker.broker_id);
            node.broker = true;
            node.fenced = Some(broker.is_fenced);
            node.address = address(&broker.host, broker.port);
            node.rack = broker.rack.as_ref().map(ToString::to_string);
        }
        let leader = match quorum {
            Some(quorum) => quorum.leader,
            None => Some(cluster.controller_id).filter(|leader| *leader >= 0),
        };
        if let Some(quorum) = quorum {
            add_quorum(&mut nodes, quorum);
        }
        let mut status = Self {
            cluster_id: cluster.cluster_id.to_string(),
            leader,
            term: quorum.as_ref().map_or(-1, |quorum| quorum.epoch),
            log_end: quorum.as_ref().and_then(|quorum| quorum.log_end),
            nodes: Vec::new(),
            partitions: 0,
            unhealthy: Vec::new(),
            unchecked: Unchecked::default(),
        };
        status.add_partitions(&mut nodes, metadata);
        // The quorum still lists a removed node as an observer.
        let has_duty = |node: &Node| node.broker || node.controller || node.replicas > 0;
        status.nodes = nodes.into_values().filter(has_duty).collect();
        status
    }

    fn add_partitions(&mut self, nodes: &mut BTreeMap<i32, Node>, metadata: &Metadata) {
        for topic in &metadata.topics {
            for partition in &topic.partitions {
                self.partitions += 1;
                if let Some(leader) = partition.leader {
                    entry(nodes, leader).leads += 1;
                }
                for replica in &partition.replicas {
                    let node = entry(nodes, *replica);
                    node.replicas += 1;
                    node.in_sync += usize::from(partition.in_sync.contains(replica));
                }
                if partition.leader.is_none() || partition.is_under_replicated() {
                    self.unhealthy.push(UnhealthyPartition {
                        topic: topic.name.to_string(),
                        partition: partition.index,
                        leader: partition.leader,
                        replicas: partition.replicas.clone(),
                        isr: partition.in_sync.clone(),
                    });
                }
            }
        }
        self.unhealthy.sort_by(|a, b| (&a.topic, a.partition).cmp(&(&b.topic, b.partition)));
    }

    /// Number of partitions without a leader.
    #[must_use]
    pub fn offline(&self) -> usize {
        self.unhealthy.iter().filter(|partition| partition.leader.is_none()).count()
    }

    /// Number of partitions with fewer in-sync replicas than replicas.
    #[must_use]
    pub fn under_replicated(&self) -> usize {
        self.unhealthy
            .iter()
            .filter(|partition| partition.isr.len() < partition.replicas.len())
            .count()
    }
}

impl Node {
    /// Whether the node takes part in the cluster, as far as known.
    #[must_use]
    pub fn is_active(&self) -> bool {
        !self.is_down && self.fenced.map_or(self.controller, |is_fenced| !is_fenced)
    }
}

/// The node with this ID. It is added if it occurs only in lists of voters or replicas.
fn entry(nodes: &mut BTreeMap<i32, Node>, id: i32) -> &mut Node {
    nodes.entry(id).or_insert_with(|| Node { id, ..Node::default() })
}

fn address(host: &str, port: i32) -> Option<HostPort> {
    Some(HostPort { host: host.to_owned(), port: u16::try_from(port).ok()? })
}

/// Adds the role and lag of each quorum member.
fn add_quorum(nodes: &mut BTreeMap<i32, Node>, quorum: &Quorum) {
    for member in &quorum.members {
        let node = entry(nodes, member.node);
        node.controller |= member.role != MetadataRole::Observer;
        node.metadata = Some(member.role);
        node.lag = member.lag;
    }
}

#[cfg(test)]
mod tests {
    use chronik_client::{Partition, Topic};
    use chronik_protocol::messages::{
        DescribeClusterBroker, DescribeQuorumReplicaState, DescribeQuorumResponse,
        DescribeQuorumResponsePartitionData, DescribeQuorumResponseTopicData,
    };
    use chronik_types::{ErrorCode, Uuid, internal_topics::KAFKA_METADATA_TOPIC};

    use super::*;

    fn state(id: i32, end: i64, caught_up: i64) -> DescribeQuorumReplicaState {
        DescribeQuorumReplicaState {
            replica_id: id,
            log_end_offset: end,
            last_caught_up_timestamp: caught_up,
            ..Default::default()
        }
    }

    fn quorum(
        voters: Vec<DescribeQuorumReplicaState>,
        observers: Vec<DescribeQuorumReplicaState>,
    ) -> Option<Quorum> {
        let partition = DescribeQuorumResponsePartitionData {
            leader_id: 1,
            leader_epoch: 7,
            current_voters: voters,
            observers,
            ..Default::default()
        };
        let topic = DescribeQuorumResponseTopicData {
            topic_name: KAFKA_METADATA_TOPIC.into(),
            partitions: vec![partition],
        };
        Quorum::new(&DescribeQuorumResponse { topics: vec![topic], ..Default::default() })
    }

    fn cluster(brokers: &[(i32, bool)]) -> DescribeClusterResponse<'static> {
        let broker = |&(id, is_fenced): &(i32, bool)| DescribeClusterBroker {
            broker_id: id,
            host: "h".into(),
            port: 9091 + id,
            is_fenced,
            ..Default::default()
        };
        DescribeClusterResponse {
            cluster_id: "c".into(),
            controller_id: 1,
            brokers: brokers.iter().map(broker).collect(),
            ..Default::default()
        }
    }

    fn metadata(partitions: &[(i32, &[i32], &[i32])]) -> Metadata {
        let one = |(index, (leader, replicas, isr)): (usize, &(i32, &[i32], &[i32]))| Partition {
            index: i32::try_from(index).unwrap(),
            leader: Some(*leader).filter(|leader| *leader >= 0),
            replicas: replicas.to_vec(),
            in_sync: isr.to_vec(),
            offline: Vec::new(),
        };
        let topic = Topic {
            name: "t".into(),
            id: Uuid::ZERO,
            error: ErrorCode::None,
            is_internal: false,
            partitions: partitions.iter().enumerate().map(one).collect(),
        };
        Metadata { topics: vec![topic], ..Metadata::default() }
    }

    #[test]
    fn roles_and_lag_come_from_the_quorum_state() {
        let voters = vec![state(1, 100, 5000), state(2, 100, 5000), state(3, 90, 3500)];
        let responses = Responses {
            cluster: cluster(&[(1, false), (2, true), (4, false)]),
            metadata: &metadata(&[]),
            quorum: quorum(voters, vec![state(4, -1, -1)]),
        };
        let status = Status::new(&responses);
        assert_eq!((status.leader, status.term, status.log_end), (Some(1), 7, Some(100)));
        let shown: Vec<_> = status
            .nodes
            .iter()
            .map(|node| (node.id, node.broker, node.controller, node.fenced, node.metadata))
            .collect();
        assert_eq!(
            shown,
            [
                (1, true, true, Some(false), Some(MetadataRole::Leader)),
                (2, true, true, Some(true), Some(MetadataRole::Voter)),
                (3, false, true, None, Some(MetadataRole::Voter)),
                (4, true, false, Some(false), Some(MetadataRole::Observer)),
            ]
        );
        let lags: Vec<_> = status.nodes.iter().map(|node| node.lag).collect();
        let lag = |entries, millis| Some(Lag { entries, millis });
        assert_eq!(lags, [lag(0, Some(0)), lag(0, Some(0)), lag(10, Some(1500)), None]);
    }

    #[test]
    fn offline_and_under_replicated_partitions_are_counted() {
        let responses = Responses {
            cluster: cluster(&[(1, false), (2, false)]),
            metadata: &metadata(&[
                (1, &[1, 2], &[1, 2]),
                (2, &[2, 1], &[2]),
                (-1, &[1], &[]),
                (-1, &[1], &[1]),
            ]),
            quorum: None,
        };
        let status = Status::new(&responses);
        assert_eq!((status.partitions, status.unhealthy.len()), (4, 3));
        assert_eq!((status.offline(), status.under_replicated()), (2, 2));
        assert_eq!((status.leader, status.term, status.log_end), (Some(1), -1, None));
        let shown: Vec<_> = status.nodes.iter().map(|n| (n.leads, n.replicas, n.in_sync)).collect();
        assert_eq!(shown, [(1, 4, 2), (1, 2, 2)]);
    }
}
