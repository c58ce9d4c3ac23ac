//! Membership of nodes: votes in the metadata quorum, and registrations of brokers.

use std::{str::FromStr, time::Duration};

use chronik_client::{Client, Rejection};
use chronik_protocol::messages::{
    AddRaftVoterListener, AddRaftVoterRequest, RemoveRaftVoterRequest, UnregisterBrokerRequest,
};
use chronik_types::{ErrorCode, HostPort, Uuid};

use crate::{
    Result,
    quorum::{self, MetadataRole, Quorum},
};

/// The pause between two looks at the quorum, and their number. An idle follower of Kafka fetches twice per second.
pub(crate) const CONTACT_INTERVAL: Duration = Duration::from_millis(100);
pub(crate) const CONTACT_CHECKS: usize = 20;

/// The listener at which other nodes reach a controller, such as `CONTROLLER://kafka-4:9093`.
#[derive(Clone, Debug)]
pub struct Endpoint {
    listener: String,
    address: HostPort,
}

impl FromStr for Endpoint {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        let parsed = text.split_once("://").and_then(|(listener, address)| {
            Some(Self { listener: listener.to_uppercase(), address: HostPort::parse(address)? })
        });
        parsed.ok_or(
            "expected the controller listener of the node, such as CONTROLLER://kafka-4:9093",
        )
    }
}

/// A change of the vote of a node.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum VoterChange {
    /// An observer becomes a voter.
    Add,
    /// A voter becomes an observer.
    Remove,
}

/// The reason why a change of the voters is not possible, or would leave the quorum without a majority. Kafka does not
/// check the majority. Only contacts after this call count: an earlier one can be from a node that has just ended.
///
/// # Errors
/// See [`chronik_client::Error`].
pub async fn obstacle(client: &Client, node: i32, change: VoterChange) -> Result<Option<String>> {
    let (mut since, mut silent) = (None, Vec::new());
    for _ in 0..CONTACT_CHECKS {
        let Some(Quorum { members, .. }) = quorum::read(client).await? else {
            return Ok(Some("the cluster has no metadata quorum".to_owned()));
        };
        let Some(member) = members.iter().find(|member| member.node == node) else {
            return Ok(Some(format!("node {node} is not a member of the metadata quorum")));
        };
        let mut needed: Vec<_> =
            members.iter().filter(|one| one.role != MetadataRole::Observer).collect();
        match (change, member.role == MetadataRole::Observer) {
            (VoterChange::Add, true) => needed = vec![member],
            (VoterChange::Add, false) => {
                return Ok(Some(format!("node {node} is a voter already")));
            }
            (VoterChange::Remove, true) => return Ok(Some(format!("node {node} is not a voter"))),
            (VoterChange::Remove, false) => needed.retain(|voter| voter.node != node),
        }
        if needed.is_empty() {
            return Ok(Some(format!("node {node} is the only voter")));
        }
        let leader = members.iter().find(|member| member.role == MetadataRole::Leader);
        since = since.or(leader.and_then(|leader| leader.last_contact));
        let without_contact =
            needed.iter().filter(|one| since.is_none() || one.last_contact < since);
        silent = without_contact.map(|one| one.node.to_string()).collect();
        if silent.len() * 2 < needed.len() {
            return Ok(None);
        }
        tokio::time::sleep(CONTACT_INTERVAL).await;
    }
    Ok(Some(match change {
        _ if since.is_none() => "the metadata quorum has no leader".to_owned(),
        VoterChange::Add => {
            format!("node {node} does not respond; start it before it becomes a voter")
        }
        VoterChange::Remove => format!(
            "without node {node}, no majority of the voters responds; first start or remove node {}",
            silent.join(", ")
        ),
    }))
}

/// Makes an observer of the metadata quorum a voter.
///
/// # Errors
/// See [`chronik_client::Error`].
pub async fn add_voter(client: &Client, node: i32, endpoint: &Endpoint) -> Result<()> {
    let listener = AddRaftVoterListener {
        name: endpoint.listener.as_str().into(),
        host: endpoint.address.host.as_str().into(),
        port: endpoint.address.port,
    };
    let request = AddRaftVoterRequest {
        cluster_id: None,
        timeout_ms: client.timeout_ms(),
        voter_id: node,
        voter_directory_id: directory(client, node).await?,
        listeners: vec![listener],
        ack_when_committed: true,
    };
    let reply = client.call_controller(&request).await?;
    let response = reply.decode()?;
    check(node, response.error_code, response.error_message.as_deref())
}

/// Makes a voter an observer.
///
/// # Errors
/// See [`chronik_client::Error`].
pub async fn remove_voter(client: &Client, node: i32) -> Result<()> {
    let voter_directory_id = directory(client, node).await?;
    let request = RemoveRaftVoterRequest { cluster_id: None, voter_id: node, voter_directory_id };
    let reply = client.call_controller(&request).await?;
    let response = reply.decode()?;
    check(node, response.error_code, response.error_message.as_deref())
}

/// Removes the registration of a broker that has stopped.
///
/// # Errors
/// See [`chronik_client::Error`].
pub async fn unregister(client: &Client, node: i32) -> Result<()> {
    let reply = client.call_controller(&UnregisterBrokerRequest { broker_id: node }).await?;
    let response = reply.decode()?;
    check(node, response.error_code, response.error_message.as_deref())
}

/// The directory ID, which identifies a voter together with its node ID.
async fn directory(client: &Client, node: i32) -> Result<Uuid> {
    let mut members = quorum::read(client).await?.into_iter().flat_map(|quorum| quorum.members);
    let member = members.find(|member| member.node == node);
    let unknown = || Rejection::from(ErrorCode::VoterNotFound).about(format!("node {node}"));
    member.map(|member| member.directory).ok_or_else(unknown)
}

fn check(node: i32, code: i16, message: Option<&str>) -> Result<()> {
    Rejection::check(code, message).map_err(|rejection| rejection.about(format!("node {node}")))
}
