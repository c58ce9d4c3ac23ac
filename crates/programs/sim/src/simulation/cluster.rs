//! Cluster metadata of a simulated client, with one connection per broker.

use std::collections::BTreeMap;
use std::rc::Rc;
use std::time::Duration;

use bytes::Bytes;
use chronik_env::Rng;
use chronik_protocol::codec::Request;
use chronik_protocol::header::decode_response;
use chronik_protocol::messages::{
    FindCoordinatorRequest, MetadataRequest, MetadataResponse, MetadataResponsePartition,
    MetadataResponseTopic,
};
use chronik_types::internal_topics::{CONSUMER_OFFSETS, SCHEMAS};
use chronik_types::{ErrorCode, TopicId, TopicPartition, Uuid};

use super::client::{Connection, Lost};
use super::history::{History, NodeId};
use super::node::{CLIENT_PORT, Machine, State, host_name};
use super::samples::VALIDATED_TOPIC;

/// Time limit of metadata requests.
const METADATA_TIMEOUT: Duration = Duration::from_secs(2);

/// Kind of a coordinator, with its code in the protocol.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum CoordinatorType {
    Group = 0,
    Transaction = 1,
}

/// Metadata of a topic, from the response of a broker.
#[derive(Clone, Debug)]
pub struct TopicView {
    pub name: String,
    /// The leader of each partition, if there is one.
    pub leaders: Vec<Option<NodeId>>,
    /// The epoch of each partition.
    pub epochs: Vec<i32>,
    /// The replicas of each partition.
    pub replicas: Vec<Vec<NodeId>>,
    /// Whether every replica of every partition is in sync.
    pub in_sync: bool,
}

/// A simulated client's view of the cluster: its metadata, and one connection for each broker.
pub struct Cluster {
    pub rng: Rng,
    history: Rc<History>,
    /// All brokers, running or not.
    machines: Vec<Rc<Machine>>,
    connections: BTreeMap<NodeId, Connection>,
    pub topics: BTreeMap<Uuid, TopicView>,
    /// The highest known leader epoch and its leader. Disconnected brokers return older ones.
    latest: BTreeMap<TopicPartition, (i32, Option<NodeId>)>,
    /// The leader epochs in the last response of each broker.
    reported: BTreeMap<NodeId, BTreeMap<TopicPartition, i32>>,
    /// The partitions of `__consumer_offsets`.
    offsets: Vec<TopicPartition>,
    /// The last known coordinator of each group.
    coordinators: BTreeMap<String, NodeId>,
    /// Whether the client knows only the topics of the schema workload, or only the others.
    is_for_schemas: bool,
    /// Selects the topics that the client knows, by name.
    uses_topic: fn(&str) -> bool,
    /// Whether the client chooses only among the brokers that are up, if there are any.
    pub prefers_running: bool,
}

impl Cluster {
    pub fn new(rng: Rng, history: Rc<History>, machines: Vec<Rc<Machine>>) -> Self {
        let (connections, topics, latest) = (BTreeMap::new(), BTreeMap::new(), BTreeMap::new());
        let (reported, offsets, coordinators) = (BTreeMap::new(), Vec::new(), BTreeMap::new());
        Self {
            rng,
            history,
            machines,
            connections,
            topics,
            latest,
            reported,
            offsets,
            coordinators,
            is_for_schemas: false,
            uses_topic: |_| true,
            prefers_running: false,
        }
    }

    /// Makes this a client of the topics of the schema workload, whose records have no tokens.
    pub fn for_schemas(self) -> Self {
        Self { is_for_schemas: true, ..self }
    }

    /// Hides all other topics from this client.
    pub fn with_topics(self, uses_topic: fn(&str) -> bool) -> Self {
        Self { uses_topic, ..self }
    }

    /// The first partition of a topic.
    pub fn partition_of(&self, name: &str) -> Option<TopicPartition> {
        let (id, _) = self.topics.iter().find(|(_, topic)| topic.name == name)?;
        Some(TopicPartition { topic_id: TopicId(*id), partition: 0 })
    }

    /// A random broker.
    pub fn any_node(&self) -> NodeId {
        let nodes = self.nodes();
        nodes[self.rng.below(nodes.len() as u64) as usize]
    }

    /// The brokers among which the client chooses.
    fn nodes(&self) -> Vec<NodeId> {
        let is_up = |machine: &Rc<Machine>| machine.state.get() == State::Up;
        let takes_all = !self.prefers_running || !self.machines.iter().any(is_up);
        let chosen = self.machines.iter().filter(|machine| takes_all || is_up(machine));
        chosen.map(|machine| machine.id).collect()
    }

    /// Sends a request. The connection is closed if there is no response.
    pub async fn call<'m, M: Request<'m>>(
        &mut self,
        node: NodeId,
        version: i16,
        request: &M,
        timeout: Duration,
    ) -> Result<Bytes, Lost> {
        let mut connection = self.take_connection(node).await?;
        let response = connection.call(version, request, timeout).await?;
        self.connections.insert(node, connection);
        Ok(response)
    }

    /// Sends a request and returns what `read` takes from the response. `None` if there is no response.
    pub async fn ask<'m, M: Request<'m>, T>(
        &mut self,
        node: NodeId,
        (version, timeout): (i16, Duration),
        request: &M,
        read: impl for<'r> FnOnce(M::Response<'r>) -> T,
    ) -> Option<T> {
        let frame = self.call(node, version, request, timeout).await.ok()?;
        let (_, response) = decode_response::<M>(&frame, version).expect("the response is valid");
        Some(read(response))
    }

    /// Sends a request that has no response.
    pub async fn send<'m, M: Request<'m>>(
        &mut self,
        node: NodeId,
        version: i16,
        request: &M,
    ) -> Result<(), Lost> {
        let mut connection = self.take_connection(node).await?;
        connection.send(version, request).await?;
        self.connections.insert(node, connection);
        Ok(())
    }

    /// Removes the connection to a broker, so that the next request uses a new one.
    pub fn disconnect(&mut self, node: NodeId) -> Option<Connection> {
        self.connections.remove(&node)
    }

    /// Takes the connection to a broker out of the map, or opens one.
    async fn take_connection(&mut self, node: NodeId) -> Result<Connection, Lost> {
        match self.connections.remove(&node) {
            Some(connection) => Ok(connection),
            None => {
                let machine = self.machines.iter().find(|machine| machine.id == node);
                let offset = machine.expect("the node is in the cluster").layout().port_offset;
                Connection::open(&host_name(node), CLIENT_PORT + offset).await
            }
        }
    }

    /// Requests the metadata from a random broker.
    pub async fn refresh(&mut self) -> bool {
        let node = self.any_node();
        self.refresh_from(node).await
    }

    /// Requests the metadata from each broker, which gives the latest leaders.
    pub async fn refresh_from_all(&mut self) {
        for node in self.nodes() {
            self.refresh_from(node).await;
        }
    }

    /// Requests the metadata from this broker.
    pub async fn refresh_from(&mut self, node: NodeId) -> bool {
        const VERSION: i16 = 13;
        let request = MetadataRequest {
            topics: None,
            allow_auto_topic_creation: false,
            ..MetadataRequest::default()
        };
        let Ok(frame) = self.call(node, VERSION, &request, METADATA_TIMEOUT).await else {
            return false;
        };
        let (_, response) = decode_response::<MetadataRequest<'_>>(&frame, VERSION)
            .expect("the response to Metadata is valid");
        self.update(node, &response);
        true
    }

    fn update(&mut self, node: NodeId, response: &MetadataResponse<'_>) {
        self.topics.clear();
        self.reported.remove(&node);
        for topic in &response.topics {
            if topic.error_code != ErrorCode::None.code() {
                continue;
            }
            match topic.name.as_deref() {
                Some(CONSUMER_OFFSETS) => self.update_offsets_topic(topic),
                Some(SCHEMAS | VALIDATED_TOPIC) => {
                    if self.is_for_schemas {
                        self.update_topic(node, topic);
                    }
                }
                _ if topic.is_internal || self.is_for_schemas => {}
                Some(name) if !(self.uses_topic)(name) => {}
                _ => self.update_topic(node, topic),
            }
        }
    }

    fn update_offsets_topic(&mut self, topic: &MetadataResponseTopic<'_>) {
        let topic_id = TopicId(topic.topic_id);
        self.offsets.clear();
        for partition in &topic.partitions {
            let tp = TopicPartition { topic_id, partition: partition.partition_index };
            let reported = (partition.leader_epoch, u64::try_from(partition.leader_id).ok());
            let latest = self.latest.entry(tp).or_insert(reported);
            if reported.0 >= latest.0 {
                *latest = reported;
            }
            self.offsets.push(tp);
        }
        self.offsets.sort();
    }

    fn update_topic(&mut self, node: NodeId, topic: &MetadataResponseTopic<'_>) {
        let mut partitions = topic.partitions.clone();
        partitions.sort_by_key(|partition| partition.partition_index);
        let (mut leaders, mut epochs) = (Vec::new(), Vec::new());
        let complete = |partition: &MetadataResponsePartition| {
            partition.isr_nodes.len() == partition.replica_nodes.len()
        };
        let in_sync = partitions.iter().all(complete);
        let replicas_of = |partition: &MetadataResponsePartition| {
            partition.replica_nodes.iter().map(|node| *node as NodeId).collect()
        };
        let replicas = partitions.iter().map(replicas_of).collect();
        for partition in partitions {
            let reported = (partition.leader_epoch, u64::try_from(partition.leader_id).ok());
            let topic_id = TopicId(topic.topic_id);
            let tp = TopicPartition { topic_id, partition: partition.partition_index };
            self.reported.entry(node).or_default().insert(tp, partition.leader_epoch);
            if let (epoch, Some(leader)) = reported {
                self.history.leads(tp, epoch, leader);
            }
            let latest = self.latest.entry(tp).or_insert(reported);
            if reported.0 >= latest.0 {
                *latest = reported;
            }
            epochs.push(latest.0);
            leaders.push(latest.1);
        }
        let name = topic.name.clone().unwrap_or_default().into_owned();
        self.topics.insert(topic.topic_id, TopicView { name, leaders, epochs, replicas, in_sync });
    }

    /// The last known leader of a partition.
    pub fn leader(&self, tp: TopicPartition) -> Option<NodeId> {
        let topic = self.topics.get(&tp.topic_id.0)?;
        *topic.leaders.get(usize::try_from(tp.partition).ok()?)?
    }

    /// The last known leader epoch of a partition, or -1.
    pub fn epoch(&self, tp: TopicPartition) -> i32 {
        let topic = self.topics.get(&tp.topic_id.0);
        let at = usize::try_from(tp.partition).unwrap_or(usize::MAX);
        topic.and_then(|topic| topic.epochs.get(at)).copied().unwrap_or(-1)
    }

    /// The leader epochs in the last response of a broker.
    pub fn epochs_reported_by(&self, node: NodeId) -> BTreeMap<TopicPartition, i32> {
        self.reported.get(&node).cloned().unwrap_or_default()
    }

    /// The coordinator that a random broker reports. `key` is a group ID or a transactional ID.
    pub async fn find_coordinator(&mut self, of: CoordinatorType, key: &str) -> Option<NodeId> {
        const VERSION: i16 = 6;
        let request = FindCoordinatorRequest {
            key_type: of as i8,
            coordinator_keys: vec![key.to_owned().into()],
            ..FindCoordinatorRequest::default()
        };
        let node = self.any_node();
        let frame = self.call(node, VERSION, &request, METADATA_TIMEOUT).await.ok()?;
        let (_, response) = decode_response::<FindCoordinatorRequest<'_>>(&frame, VERSION)
            .expect("the response to FindCoordinator is valid");
        let found = response.coordinators.first()?;
        let is_found = found.error_code == ErrorCode::None.code();
        u64::try_from(found.node_id).ok().filter(|_| is_found)
    }

    /// The coordinator of a group. `None` if the reported broker is not the latest known leader of the group's
    /// partition: a disconnected coordinator returns old offsets.
    pub async fn coordinator(&mut self, group: &str) -> Option<NodeId> {
        let found = self.find_coordinator(CoordinatorType::Group, group).await?;
        if self.coordinators.get(group) != Some(&found) {
            // The coordinator itself has the latest leader epoch.
            self.refresh_from(found).await;
            if self.offsets_leader(group).is_some_and(|leader| leader != found) {
                return None;
            }
            self.coordinators.insert(group.to_owned(), found);
        }
        Some(found)
    }

    /// Whether another broker has become the coordinator of a group. `node` returns old offsets until it knows that.
    pub async fn is_former_coordinator(&mut self, group: &str, node: NodeId) -> bool {
        self.refresh_from_all().await;
        self.offsets_leader(group).is_some_and(|leader| leader != node)
    }

    /// The latest known leader of the partition of `__consumer_offsets` with this group.
    fn offsets_leader(&self, group: &str) -> Option<NodeId> {
        let step = |hash: i32, unit: u16| hash.wrapping_mul(31).wrapping_add(i32::from(unit));
        let hash = group.encode_utf16().fold(0, step).checked_abs().unwrap_or(0);
        let at = usize::try_from(hash).ok()?.checked_rem(self.offsets.len())?;
        self.latest.get(self.offsets.get(at)?)?.1
    }
}
