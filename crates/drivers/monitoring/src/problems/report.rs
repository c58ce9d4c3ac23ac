//! Report of a node: what only it knows about the health of the cluster.

use chronik_core::problem::Problem;

/// The response to `DESCRIBE_HEALTH`. Unknown fields are ignored.
#[derive(Clone, PartialEq, Eq, prost::Message)]
pub struct NodeReport {
    #[prost(string, tag = "1")]
    pub version: String,
    /// The leader of the metadata quorum, as far as the node knows. It can be long gone.
    #[prost(sint32, optional, tag = "2")]
    pub leader: Option<i32>,
    /// Whether the node leads the metadata quorum with a valid lease.
    #[prost(bool, tag = "3")]
    pub has_lease: bool,
    /// The faults of the node itself.
    #[prost(message, repeated, tag = "4")]
    pub faults: Vec<Problem>,
    /// The time since the node last requested the reports of the others. The next fields are from that check.
    #[prost(uint64, tag = "5")]
    pub check_age_ms: u64,
    /// The nodes that responded.
    #[prost(sint32, repeated, tag = "6")]
    pub reached: Vec<i32>,
    /// The nodes that did not respond.
    #[prost(sint32, repeated, tag = "7")]
    pub silent: Vec<i32>,
    /// The node that reported a lease.
    #[prost(sint32, optional, tag = "8")]
    pub lease_holder: Option<i32>,
    /// The starts of the problems in its list, so that all nodes show the earliest one.
    #[prost(message, repeated, tag = "9")]
    pub starts: Vec<Start>,
    /// The time of day of the node.
    #[prost(sint64, optional, tag = "10")]
    pub time_ms: Option<i64>,
}

/// The start of a problem.
#[derive(Clone, PartialEq, Eq, prost::Message)]
pub struct Start {
    #[prost(string, tag = "1")]
    pub id: String,
    #[prost(sint64, tag = "2")]
    pub since_ms: i64,
}
