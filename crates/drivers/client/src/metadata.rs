//! Brokers, topics and partitions of a cluster.

use std::{collections::BTreeMap, fmt, sync::Arc};

use chronik_protocol::messages::{
    MetadataResponse, MetadataResponsePartition, MetadataResponseTopic,
};
use chronik_types::{ErrorCode, HostPort, LeaderEpoch, Uuid};

/// A partition, identified by the name of its topic.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct PartitionName {
    /// The topic.
    pub topic: Arc<str>,
    /// The partition index.
    pub partition: i32,
}

impl PartitionName {
    /// The partition of a topic.
    #[must_use]
    pub fn new(topic: impl Into<Arc<str>>, partition: i32) -> Self {
        Self { topic: topic.into(), partition }
    }
}

impl fmt::Display for PartitionName {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}-{}", self.topic, self.partition)
    }
}

/// The state of a cluster, as one broker knows it.
#[derive(Clone, Debug, Default)]
pub struct Metadata {
    /// The ID of the cluster.
    pub cluster_id: Option<String>,
    /// The broker that handles administrative requests.
    pub controller: Option<i32>,
    /// The active brokers, ordered by ID.
    pub brokers: Vec<Broker>,
    /// The requested topics, ordered by name.
    pub topics: Vec<Topic>,
}

/// A broker.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Broker {
    /// The ID.
    pub id: i32,
    /// The address for clients.
    pub address: HostPort,
    /// The location.
    pub rack: Option<String>,
}

/// A topic.
#[derive(Clone, Debug)]
pub struct Topic {
    /// The name.
    pub name: Arc<str>,
    /// The ID; zero before Kafka 2.8.
    pub id: Uuid,
    /// The reason why the topic cannot be described, or [`ErrorCode::None`].
    pub error: ErrorCode,
    /// Whether the topic contains state of the cluster, such as committed offsets.
    pub is_internal: bool,
    /// The partitions, ordered by index.
    pub partitions: Vec<Partition>,
}

/// A partition of a topic.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Partition {
    /// The partition index.
    pub index: i32,
    /// The leader; `None` while the partition is offline.
    pub leader: Option<i32>,
    /// The brokers with a replica. The first is the preferred leader.
    pub replicas: Vec<i32>,
    /// The in-sync replicas.
    pub in_sync: Vec<i32>,
    /// The replicas whose broker is down, or whose log directory has failed.
    pub offline: Vec<i32>,
}

impl Partition {
    /// Whether replicas are missing in the in-sync set.
    #[must_use]
    pub fn is_under_replicated(&self) -> bool {
        self.in_sync.len() < self.replicas.len()
    }
}

impl Metadata {
    pub(crate) fn new(response: MetadataResponse<'_>) -> Self {
        let broker = |broker: &chronik_protocol::messages::MetadataResponseBroker<'_>| Broker {
            id: broker.node_id,
            address: HostPort {
                host: broker.host.to_string(),
                port: u16::try_from(broker.port).unwrap_or(0),
            },
            rack: broker.rack.as_ref().map(ToString::to_string),
        };
        let mut brokers: Vec<_> = response.brokers.iter().map(broker).collect();
        brokers.sort_by_key(|broker| broker.id);
        let mut topics: Vec<_> = response.topics.into_iter().map(topic).collect();
        topics.sort_by(|a, b| a.name.cmp(&b.name));
        Self {
            cluster_id: response.cluster_id.as_ref().map(ToString::to_string),
            controller: Some(response.controller_id).filter(|id| *id >= 0),
            brokers,
            topics,
        }
    }

    /// The topic with this name.
    #[must_use]
    pub fn topic(&self, name: &str) -> Option<&Topic> {
        let found = self.topics.binary_search_by(|topic| (*topic.name).cmp(name)).ok()?;
        self.topics.get(found)
    }

    /// The broker with this ID.
    #[must_use]
    pub fn broker(&self, id: i32) -> Option<&Broker> {
        self.brokers.iter().find(|broker| broker.id == id)
    }
}

/// The leader epochs in a metadata response.
#[derive(Clone, Debug, Default)]
pub struct LeaderEpochs(BTreeMap<String, BTreeMap<i32, LeaderEpoch>>);

impl LeaderEpochs {
    pub(crate) fn new(response: &MetadataResponse<'_>) -> Self {
        let topics = response.topics.iter().map(|topic| {
            let partitions = topic.partitions.iter();
            let epochs = partitions.map(|one| (one.partition_index, LeaderEpoch(one.leader_epoch)));
            (topic.name.as_deref().unwrap_or_default().to_owned(), epochs.collect())
        });
        Self(topics.collect())
    }

    /// The epoch of a partition; [`LeaderEpoch::NONE`] if the response has none.
    #[must_use]
    pub fn of(&self, topic: &str, partition: i32) -> LeaderEpoch {
        let found = self.0.get(topic).and_then(|epochs| epochs.get(&partition));
        found.copied().unwrap_or(LeaderEpoch::NONE)
    }
}

fn topic(topic: MetadataResponseTopic<'_>) -> Topic {
    let partition = |partition: MetadataResponsePartition| Partition {
        index: partition.partition_index,
        leader: Some(partition.leader_id).filter(|leader| *leader >= 0),
        replicas: partition.replica_nodes,
        in_sync: partition.isr_nodes,
        offline: partition.offline_replicas,
    };
    let mut partitions: Vec<_> = topic.partitions.into_iter().map(partition).collect();
    partitions.shrink_to_fit();
    partitions.sort_by_key(|partition| partition.index);
    Topic {
        name: topic.name.as_deref().unwrap_or_default().into(),
        id: topic.topic_id,
        error: ErrorCode::from_code(topic.error_code).unwrap_or(ErrorCode::UnknownServerError),
        is_internal: topic.is_internal,
        partitions,
    }
}
