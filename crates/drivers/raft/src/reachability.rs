//! The address at which the other nodes reach a node that is only a broker.
//!
//! Kafka's brokers fetch the metadata, so they start although only clients can reach their advertised address, as
//! behind a published port. Here the leader sends the metadata. So a starting broker offers a second address, that of
//! its socket, and the leader tries both.
//!
//! **Invariants**
//! - The advertised address is used if it leads to the broker.
//! - An address counts only if the process that has sent the join request responds there.
//! - A broker keeps its address once a leader has reached it. A failed link or proxy is not bypassed.

use std::net::SocketAddr;
use std::time::Duration;

use chronik_peer::{Address, Identity};
use chronik_types::BrokerId;

use crate::endpoint::{format_endpoint, parse_endpoint};
use crate::network::messages::JoinResponseHead;
use crate::node::MetadataNode;

/// The time limit of one attempt. Two of them fit into that of a join request.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(2);
const REMEDY: &str = "In advertised.listeners, give the listener of inter.broker.listener.name an address \
                      that the other nodes can reach, and in listeners one that accepts their connections";

/// What a starting broker knows about its address.
#[derive(Default)]
pub(crate) struct AddressCheck {
    /// The socket of its listener for other nodes, until a leader has reached it.
    bound: Option<SocketAddr>,
    /// Why the leader reaches it at no address.
    failure: Option<String>,
}

impl AddressCheck {
    pub(crate) fn new(bound: Option<SocketAddr>) -> Self {
        Self { bound, failure: None }
    }
}

/// The result of the leader's attempts to connect to a broker.
#[derive(Default)]
pub(crate) struct Reachability {
    /// Why the advertised address does not lead to the broker; empty if it does.
    pub connect_error: String,
    /// The address of its socket, if only that one leads to it.
    pub direct_endpoint: String,
}

impl MetadataNode {
    /// The reason and its remedy, while the leader of the quorum cannot connect to this starting broker.
    #[must_use]
    pub fn unreachable_reason(&self) -> Option<String> {
        self.address_check.lock().failure.clone()
    }

    /// The address of this broker's socket for node `to`; empty if the leader shall not check any.
    pub(crate) async fn direct_endpoint(&self, to: BrokerId) -> String {
        let Some(mut bound) = self.address_check.lock().bound else { return String::new() };
        if bound.ip().is_unspecified() {
            let Some(local) = self.peers.local_ip_towards(to, CONNECT_TIMEOUT).await else {
                return String::new();
            };
            bound.set_ip(local);
        }
        format_endpoint(&bound.ip().to_string(), bound.port())
    }

    /// Takes the address at which `leader` has reached this broker, or notes that there is none.
    pub(crate) fn apply_address_check(&self, leader: BrokerId, response: &JoinResponseHead) {
        let JoinResponseHead { connect_error, direct_endpoint, .. } = response;
        let tried = self.own_endpoint();
        let failure =
            format!("node {leader} cannot connect to this broker at {tried}: {connect_error}");

        let mut check = self.address_check.lock();
        check.failure = None;
        if !direct_endpoint.is_empty() {
            tracing::warn!("{failure}. The other nodes use {direct_endpoint} instead. {REMEDY}");
            self.own.send_modify(|own| own.endpoint.clone_from(direct_endpoint));
        } else if !connect_error.is_empty() {
            check.failure = Some(format!("{failure}. {REMEDY}"));
        }
    }

    /// Keeps the current address for the rest of this run.
    pub(crate) fn end_address_check(&self) {
        *self.address_check.lock() = AddressCheck::default();
    }

    /// Tries the two addresses of the broker `from`, on the leader.
    pub(crate) async fn check_addresses(
        &self,
        from: &Identity,
        advertised: &str,
        direct: &str,
    ) -> Reachability {
        let Err(connect_error) = self.connect_to(from, advertised).await else {
            return Reachability::default();
        };

        let is_direct = direct != advertised && self.connect_to(from, direct).await.is_ok();
        let direct_endpoint = if is_direct { direct.to_owned() } else { String::new() };
        Reachability { connect_error, direct_endpoint }
    }

    async fn connect_to(&self, expected: &Identity, endpoint: &str) -> Result<(), String> {
        let (host, port) = parse_endpoint(endpoint).ok_or("that is no address")?;
        let address = Address { host, port, directory_id: None };
        let deadline = self.env.clock.monotonic().after(CONNECT_TIMEOUT);
        let found = self.peers.identity_at(&address, deadline).await;
        let found = found.map_err(|error| error.to_string())?;
        if found.incarnation != expected.incarnation {
            return Err(format!("another process responds there, as node {}", found.node_id));
        }
        Ok(())
    }
}
