//! Cluster operations for the measurements: leaders and topics.

use std::net::SocketAddr;
use std::time::{Duration, Instant};

use chronik_client::{Client, Connection, ConnectionOptions, Metadata, Options, Partition, Topics};
use chronik_env::Env;
use chronik_protocol::messages::{CreatableTopic, CreateTopicsRequest, DeleteTopicsRequest};
use chronik_types::HostPort;

use crate::failed::Failed;

const DELETE_TOPICS_VERSION: i16 = 5;
const TOPICS_PER_DELETION: usize = 500;
/// Time limit until all partitions of a new topic have a leader.
const LEADERS_TIMEOUT: Duration = Duration::from_secs(10);
/// Time limit of a request; longer than the limits in the requests.
const TIMEOUT: Duration = Duration::from_secs(120);
const CLIENT_ID: &str = "chronik-bench";

pub fn host_port(address: SocketAddr) -> HostPort {
    HostPort { host: address.ip().to_string(), port: address.port() }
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

/// The leader of a partition.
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
