//! The node that serves the console, as its way to the brokers, and the source of data that Kafka's protocol does not
//! contain.

use std::{fmt, net::IpAddr, pin::Pin};

use chronik_admin::{
    groups::QueuePartition,
    measurements::{ClientUsage, Latency},
    quorum,
    rights::Right,
};
use chronik_registry::{Request, Response};
use chronik_security::{Caller, Principal, acl::Operation};

use crate::{
    api::metadata::MetadataEntry,
    failure::{ApiError, Result},
    rights::client_with,
    traffic::NodeTraffic,
    view::View,
};

/// The response of the node.
pub type NodeResponse<'a, T> = Pin<Box<dyn Future<Output = Result<T>> + Send + 'a>>;

/// The way in which a user of the console reaches the brokers.
#[derive(Clone, Debug)]
pub struct Access {
    /// The user, as the brokers see it.
    pub caller: Caller,
    /// The options of a client with the rights of that user.
    pub client: chronik_client::Options,
}

/// The node that serves the console.
pub trait OwnNode: Send + Sync {
    /// The way to the brokers for a caller.
    fn access(&self, caller: Caller) -> Access;
    /// The measured requests of all nodes.
    fn latency(&self) -> NodeResponse<'_, Latency>;
    /// The clients of all nodes that respond.
    fn clients(&self) -> NodeResponse<'_, Vec<ClientUsage>>;
    /// The traffic of all nodes that report it.
    fn traffic(&self) -> NodeResponse<'_, Vec<NodeTraffic>>;
    /// The partitions of a share group that their leaders have loaded, and whether all leaders have responded.
    fn queue(&self, group: String) -> NodeResponse<'_, (Vec<QueuePartition>, bool)>;
    /// The last entries of the metadata log below the offset `end`, the newest first.
    fn metadata_entries(&self, end: i64) -> NodeResponse<'_, Vec<MetadataEntry>>;
    /// The response of its schema registry to a client with this principal and address.
    fn call_registry(
        &self,
        principal: Principal,
        address: IpAddr,
        request: Request,
    ) -> NodeResponse<'_, Response>;
    /// Records the change of a connector. `is_done` is `None` if Connect has not confirmed it.
    fn audit_connector(
        &self,
        caller: Caller,
        verb: &'static str,
        object: String,
        is_done: Option<bool>,
    ) -> NodeResponse<'_, ()>;
    /// Records that a user lacks this right on the cluster for such a change.
    fn audit_connect_denial(&self, caller: Caller, operation: Operation) -> NodeResponse<'_, ()>;
}

impl fmt::Debug for dyn OwnNode {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("OwnNode")
    }
}

/// The node, for a user who may describe the cluster: its data contains the names of clients, users and topics.
/// `data` is what the user requests.
pub(crate) async fn of<'v>(view: &'v View, data: &str) -> Result<&'v dyn OwnNode> {
    let node = view.own_node().ok_or_else(|| {
        ApiError::invalid(format!("only the console of a Chronik Stream node knows {data}")).hint(
            "Open the console on the admin listener of a node, by default http://127.0.0.1:9644.",
        )
    })?;
    // The cluster checks the right with this request.
    quorum::read(client_with(view, Right::DESCRIBE_CLUSTER).await?).await?;
    Ok(node)
}
