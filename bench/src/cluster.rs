//! Cluster operations for the measurements: leaders, coordinators, topics, configurations.

use std::net::SocketAddr;
use std::time::{Duration, Instant, UNIX_EPOCH};

use chronik_client::{Client, Connection, ConnectionOptions, Metadata, Options, Partition, Topics};
use chronik_env::Env;
use chronik_protocol::messages::{
    CreatableReplicaAssignment, CreatableTopic, CreateTopicsRequest, DeleteTopicsRequest,
    FindCoordinatorRequest, IncrementalAlterConfigsAlterableConfig, IncrementalAlterConfigsRequest,
    IncrementalAlterConfigsResource,
};
use chronik_types::{HostPort, Uuid};

use crate::failed::{Failed, Retries, check_code};

const DELETE_TOPICS_VERSION: i16 = 5;
const FIND_COORDINATOR_VERSION: i16 = 4;
const TOPIC_RESOURCE: i8 = 2;
const BROKER_RESOURCE: i8 = 4;
const GROUP_RESOURCE: i8 = 32;
/// Key types of [`coordinator`].
pub const GROUP: i8 = 0;
pub const TRANSACTION: i8 = 1;
const TOPICS_PER_DELETION: usize = 500;
/// Time limit until all partitions of a new topic have a leader.
const LEADERS_TIMEOUT: Duration = Duration::from_secs(10);
/// Time limit of a request; longer than the limits in the requests.
const TIMEOUT: Duration = Duration::from_secs(120);
const CLIENT_ID: &str = "chronik-bench";

pub fn host_port(address: SocketAddr) -> HostPort {
    HostPort { host: address.ip().to_string(), port: address.port() }
}

/// A name for a topic or a group that no earlier measurement has used.
pub fn unique_name(stem: &str) -> Result<String, Failed> {
    Ok(format!("bench-{stem}-{}", UNIX_EPOCH.elapsed()?.as_micros()))
}

/// An ID of the form that Kafka's client uses. The order of the IDs is not that of the numbers.
pub fn member_id(number: usize) -> String {
    Uuid::from_entropy((number as u128).reverse_bits().to_be_bytes()).to_string()
}

/// A connection for measured requests, which are neither routed nor repeated.
pub async fn connect(to: &HostPort) -> Result<Connection, Failed> {
    Ok(Connection::open(to, &ConnectionOptions::new(CLIENT_ID, TIMEOUT)).await?)
}

/// A client that requests metadata from this node.
pub async fn client(node: HostPort) -> Result<Client, Failed> {
    let connection = ConnectionOptions::new(CLIENT_ID, TIMEOUT);
    Ok(Client::connect(&Env::real(), Options { bootstrap: vec![node], connection }).await?)
}

/// Requests the nodes of the cluster.
pub async fn nodes(bootstrap: SocketAddr) -> Result<Metadata, Failed> {
    Ok(client(host_port(bootstrap)).await?.metadata(Topics::None).await?)
}

/// Requests the address of the controller.
pub async fn controller(bootstrap: SocketAddr) -> Result<HostPort, Failed> {
    let nodes = nodes(bootstrap).await?;
    let controller = nodes.controller.and_then(|id| nodes.broker(id));
    Ok(controller.ok_or_else(|| Failed("the cluster has no controller".into()))?.address.clone())
}

/// The leader of a partition, or a coordinator.
pub struct Leader {
    pub id: i32,
    pub address: HostPort,
}

/// Requests the leaders of a topic's partitions, in order.
pub async fn leaders(client: &Client, topic: &str) -> Result<Vec<Option<Leader>>, Failed> {
    let metadata = client.metadata(Topics::Named(&[topic])).await?;
    let leader = |partition: &Partition| {
        let broker = metadata.broker(partition.leader?)?;
        Some(Leader { id: broker.id, address: broker.address.clone() })
    };
    Ok(metadata.topics.iter().flat_map(|topic| &topic.partitions).map(leader).collect())
}

/// Waits for the coordinator of a group or of a transactional ID. The first request creates its internal topic.
pub async fn coordinator(bootstrap: SocketAddr, key_type: i8, key: &str) -> Result<Leader, Failed> {
    let client = client(host_port(bootstrap)).await?;
    let retries = Retries::new();
    loop {
        match find_coordinator(&client, key_type, key).await {
            Err(error) => retries.after(error).await?,
            found => return found,
        }
    }
}

/// Requests the coordinator of a group or of a transactional ID.
pub async fn find_coordinator(client: &Client, key_type: i8, key: &str) -> Result<Leader, Failed> {
    let request = FindCoordinatorRequest {
        key_type,
        coordinator_keys: vec![key.into()],
        ..Default::default()
    };
    let connection = client.any().await?;
    let reply = connection.call_up_to(FIND_COORDINATOR_VERSION, &request, Duration::ZERO).await?;
    let response = reply.decode()?;
    let found = response.coordinators.first();
    let found = found.ok_or_else(|| Failed("no coordinator in the response".into()))?;
    check_code("FindCoordinator", found.error_code)?;
    let address = HostPort { host: found.host.to_string(), port: u16::try_from(found.port)? };
    Ok(Leader { id: found.node_id, address })
}

/// Creates a topic, waits until every partition has a leader, and returns the leaders.
pub async fn create_topic(
    bootstrap: SocketAddr,
    name: &str,
    partitions: usize,
    replication_factor: i16,
) -> Result<Vec<Leader>, Failed> {
    let topic = CreatableTopic {
        name: name.into(),
        num_partitions: i32::try_from(partitions)?,
        replication_factor,
        ..Default::default()
    };
    create(bootstrap, name, topic, partitions).await
}

/// Creates a topic with one partition. The first replica is its leader.
pub async fn create_on(
    bootstrap: SocketAddr,
    name: &str,
    replicas: Vec<i32>,
) -> Result<Vec<Leader>, Failed> {
    let assignment = CreatableReplicaAssignment { partition_index: 0, broker_ids: replicas };
    let topic = CreatableTopic {
        name: name.into(),
        num_partitions: -1,
        replication_factor: -1,
        assignments: vec![assignment],
        ..Default::default()
    };
    create(bootstrap, name, topic, 1).await
}

async fn create(
    bootstrap: SocketAddr,
    name: &str,
    topic: CreatableTopic<'_>,
    partitions: usize,
) -> Result<Vec<Leader>, Failed> {
    let client = client(controller(bootstrap).await?).await?;
    let request =
        CreateTopicsRequest { topics: vec![topic], timeout_ms: 30_000, validate_only: false };
    let reply = client.call(&request).await?;
    let response = reply.decode()?;
    if let Some(code) = response.topics.iter().map(|t| t.error_code).find(|code| *code != 0) {
        return Err(Failed(format!("the topic was not created: error {code}")));
    }
    let begin = Instant::now();
    loop {
        let found: Option<Vec<_>> = leaders(&client, name).await?.into_iter().collect();
        match found {
            Some(found) if found.len() == partitions => return Ok(found),
            _ if begin.elapsed() > LEADERS_TIMEOUT => {
                return Err(Failed("the topic has no leaders".into()));
            }
            _ => tokio::time::sleep(Duration::from_millis(5)).await,
        }
    }
}

/// Deletes topics.
pub async fn delete_topics(controller: &HostPort, names: &[String]) -> Result<(), Failed> {
    let connection = connect(controller).await?;
    for names in names.chunks(TOPICS_PER_DELETION) {
        let request = DeleteTopicsRequest {
            topic_names: names.iter().map(|name| name.as_str().into()).collect(),
            timeout_ms: 60_000,
            ..Default::default()
        };
        let reply = connection.call_up_to(DELETE_TOPICS_VERSION, &request, Duration::ZERO).await?;
        let response = reply.decode()?;
        if let Some(code) = response.responses.iter().map(|t| t.error_code).find(|code| *code != 0)
        {
            return Err(Failed(format!("a topic was not deleted: error {code}")));
        }
    }
    Ok(())
}

/// Sets a configuration key of a topic, or of all brokers if the topic is `None`.
pub async fn set_config(
    bootstrap: SocketAddr,
    topic: Option<&str>,
    key: &str,
    value: &str,
) -> Result<(), Failed> {
    let resource_type = if topic.is_some() { TOPIC_RESOURCE } else { BROKER_RESOURCE };
    alter_config(bootstrap, resource_type, topic.unwrap_or_default(), key, value).await
}

/// Sets a configuration key of a group.
pub async fn set_group_config(
    bootstrap: SocketAddr,
    group: &str,
    key: &str,
    value: &str,
) -> Result<(), Failed> {
    alter_config(bootstrap, GROUP_RESOURCE, group, key, value).await
}

async fn alter_config(
    bootstrap: SocketAddr,
    resource_type: i8,
    name: &str,
    key: &str,
    value: &str,
) -> Result<(), Failed> {
    let client = client(controller(bootstrap).await?).await?;
    let config = IncrementalAlterConfigsAlterableConfig {
        name: key.into(),
        config_operation: 0,
        value: Some(value.into()),
    };
    let resource = IncrementalAlterConfigsResource {
        resource_type,
        resource_name: name.into(),
        configs: vec![config],
    };
    let request =
        IncrementalAlterConfigsRequest { resources: vec![resource], validate_only: false };
    let reply = client.call(&request).await?;
    let response = reply.decode()?;
    response.responses.iter().try_for_each(|one| check_code("AlterConfigs", one.error_code))
}
