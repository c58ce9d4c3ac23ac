//! Membership of nodes: votes in the metadata quorum, and registrations of brokers.

use std::str::FromStr;

use chronik_client::{Client, Rejection};
use chronik_protocol::messages::{
    AddRaftVoterListener, AddRaftVoterRequest, RemoveRaftVoterRequest, UnregisterBrokerRequest,
};
use chronik_types::{ErrorCode, HostPort, Uuid};

use crate::{Result, quorum};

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
