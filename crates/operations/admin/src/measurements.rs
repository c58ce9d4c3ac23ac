//! Measurements of nodes that Kafka's protocol does not contain. The console of a node serves them.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

/// The requests of the last ten minutes. Nodes measure one in 64.
#[derive(Debug, Serialize, ToSchema)]
pub struct Latency {
    /// The time of each API.
    pub apis: Vec<ApiLatency>,
    /// The slowest requests first, at most 100.
    pub slowest: Vec<SlowRequest>,
    /// The disk times of each node.
    pub disks: Vec<DiskTimes>,
    /// The nodes that do not respond.
    pub missing: Vec<i32>,
    /// The nodes that have replicated records through the object store in that time.
    pub store_replication_nodes: Vec<i32>,
}

/// The milliseconds that the disk of a node needed in the last ten seconds; `null` if nothing was written.
#[derive(Debug, Serialize, ToSchema)]
pub struct DiskTimes {
    /// The node.
    pub node: i32,
    /// The median of the syncs.
    pub sync: Option<f64>,
    /// 99 % of the syncs.
    pub sync_p99: Option<f64>,
    /// 99 % of the writes.
    pub write_p99: Option<f64>,
    /// Whether the disk was saturated in the last ten minutes, and wrote most bytes to both the journal and a segment.
    pub needs_journal_volume: bool,
}

/// The time of the requests of one API.
#[derive(Debug, Serialize, Deserialize, ToSchema)]
pub struct ApiLatency {
    /// The name of the API.
    pub api: String,
    /// The number of measured requests.
    pub requests: u64,
    /// The mean milliseconds of each phase.
    pub phases: BTreeMap<String, f64>,
}

/// A slow request.
#[derive(Debug, Serialize, ToSchema)]
pub struct SlowRequest {
    /// The time of the response.
    pub time: i64,
    /// The node that received it.
    pub node: i32,
    /// The name of the API.
    pub api: String,
    /// The client ID, possibly shortened.
    pub client_id: Option<String>,
    /// The first topic of the request.
    pub topic: Option<String>,
    /// The milliseconds of each phase.
    pub phases: BTreeMap<String, f64>,
}

/// The usage of a node by one client in the last one to two minutes.
#[derive(Debug, Default, Serialize, ToSchema)]
pub struct ClientUsage {
    /// The node.
    pub node: i32,
    /// The client ID, possibly shortened; `null` for the sum of the clients beyond the first 1,000 of a node.
    pub client_id: Option<String>,
    /// The user.
    pub principal: Option<String>,
    /// The IP address.
    pub host: Option<String>,
    /// The name and version of the client library.
    pub software: Option<String>,
    /// The open connections.
    pub connections: u64,
    /// Requests per second.
    pub request_rate: f64,
    /// Bytes of requests per second.
    pub received_rate: f64,
    /// Bytes of responses per second.
    pub sent_rate: f64,
    /// Bytes per second that are read from segments instead of memory.
    pub segment_rate: f64,
    /// Partitions with an error in responses to Produce and Fetch.
    pub errors: u64,
    /// The share of the time for which quotas delay the client, from 0 to 1.
    pub throttled: f64,
    /// The mean time until the client fetches again, while more records are available.
    pub fetch_pause_ms: Option<f64>,
    /// The mean time of the responses before these pauses.
    pub fetch_response_ms: Option<f64>,
}
