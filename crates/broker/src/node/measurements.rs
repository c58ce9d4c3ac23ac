//! Measurements of the whole cluster: requests the latency, the clients, the traffic and the queues of all nodes.
//!
//! The futures must run on the runtime of the node, because they can open connections.

use std::sync::Arc;
use std::time::Duration;

use chronik_peer::Message;
use chronik_types::BrokerId;
use futures_util::future::join_all;

use crate::control::kind::{
    CLIENTS, DESCRIBE_CLIENTS, DESCRIBE_LATENCY, DESCRIBE_QUEUES, DESCRIBE_TRAFFIC, LATENCY,
    QUEUES, TRAFFIC,
};
use crate::control::{self, Content};
use crate::monitoring::metrics::clients::ClientReport;
use crate::monitoring::metrics::recent_requests::Latency;
use crate::monitoring::queues::{self, QueueReport};
use crate::{Broker, Node};

const TIMEOUT: Duration = Duration::from_secs(2);

/// The traffic of the clients of a node.
#[derive(Clone, Debug)]
pub struct TrafficReport {
    /// The node.
    pub node: i32,
    /// The time of the report on the monotonic clock of the node.
    pub seconds: f64,
    /// Bytes of record batches that clients have appended since the start.
    pub produced_bytes: u64,
    /// Bytes of record batches that clients have received since the start.
    pub fetched_bytes: u64,
    /// Times of recent Produce requests, each with its number of measured requests.
    pub produce_micros: Vec<(u64, u64)>,
}

/// Handles [`DESCRIBE_LATENCY`].
pub(crate) fn describe_latency(broker: &Broker, version: u32) -> Message {
    control::encode(LATENCY, &own_latency(broker), version)
}

/// Handles [`DESCRIBE_CLIENTS`].
pub(crate) fn describe_clients(broker: &Broker, version: u32) -> Message {
    control::encode(CLIENTS, &own_clients(broker), version)
}

/// Handles [`DESCRIBE_TRAFFIC`].
pub(crate) fn describe_traffic(broker: &Broker, version: u32) -> Message {
    control::encode(TRAFFIC, &own_traffic(broker), version)
}

fn own_traffic(broker: &Broker) -> TrafficReport {
    let now = broker.env.clock.monotonic();
    TrafficReport {
        node: broker.options.node_id.0,
        seconds: now.0.as_secs_f64(),
        produced_bytes: broker.monitoring.metrics.produced_bytes.get(),
        fetched_bytes: broker.monitoring.metrics.fetched_bytes.get(),
        produce_micros: broker.monitoring.metrics.phases.recent.produce_micros(now),
    }
}

fn own_latency(broker: &Broker) -> Latency {
    let now = broker.env.clock.monotonic();
    let mut latency =
        broker.monitoring.metrics.phases.recent.summary(now, broker.options.node_id.0);
    latency.disks.push(broker.monitoring.metrics.disk_times.lock().clone());
    latency
}

fn own_clients(broker: &Broker) -> Vec<ClientReport> {
    broker
        .monitoring
        .metrics
        .clients
        .reports(broker.options.node_id.0, broker.env.clock.monotonic())
}

impl Node {
    /// The measured requests of all brokers, and the brokers that do not respond.
    pub fn latency(&self) -> impl Future<Output = (Latency, Vec<i32>)> + Send + use<> {
        let broker = Arc::clone(&self.broker);
        async move {
            let (others, missing) = request_others(&broker, (DESCRIBE_LATENCY, &()), LATENCY).await;
            let mut latency = own_latency(&broker);
            others.into_iter().for_each(|other| latency.merge(other));
            (latency, missing)
        }
    }

    /// The traffic of all brokers that respond and know the request.
    pub fn traffic(&self) -> impl Future<Output = Vec<TrafficReport>> + Send + use<> {
        let broker = Arc::clone(&self.broker);
        async move {
            let (mut reports, _) = request_others(&broker, (DESCRIBE_TRAFFIC, &()), TRAFFIC).await;
            reports.push(own_traffic(&broker));
            reports
        }
    }

    /// The share partitions of a group that brokers have loaded, and whether all leaders have responded.
    pub fn queue(
        &self,
        group: String,
    ) -> impl Future<Output = (Vec<QueueReport>, bool)> + Send + use<> {
        let broker = Arc::clone(&self.broker);
        async move {
            let (mut reports, missing) =
                request_others(&broker, (DESCRIBE_QUEUES, &group), QUEUES).await;
            reports.push(queues::describe(&broker, &group));
            // A fenced broker serves no members.
            let image = broker.committed.borrow().image.clone();
            let is_fenced =
                |node: &i32| image.broker(BrokerId(*node)).is_none_or(|node| node.fenced);
            (reports.into_iter().flatten().collect(), missing.iter().all(is_fenced))
        }
    }

    /// The clients of all brokers that respond.
    pub fn clients(&self) -> impl Future<Output = Vec<ClientReport>> + Send + use<> {
        let broker = Arc::clone(&self.broker);
        async move {
            let (mut clients, _) = request_others(&broker, (DESCRIBE_CLIENTS, &()), CLIENTS).await;
            clients.push(own_clients(&broker));
            clients.into_iter().flatten().collect()
        }
    }
}

/// The responses of the other brokers, and the brokers that are fenced or do not respond.
async fn request_others<T: Content>(
    broker: &Broker,
    request: (u16, &(impl Content + Sync)),
    response: u16,
) -> (Vec<T>, Vec<i32>) {
    let image = broker.committed.borrow().image.clone();
    let others = image.brokers().filter(|other| other.id != broker.options.node_id);
    let others: Vec<_> = others.map(|other| (other.id, other.fenced)).collect();
    let deadline = broker.env.clock.monotonic().after(TIMEOUT);
    let calls = others.into_iter().map(|(node, is_fenced)| async move {
        if is_fenced {
            return Err(node.0);
        }
        let reply = control::call(broker.controller.peers(), node, request, None, deadline).await;
        reply.ok().and_then(|reply| control::decode_response(response, &reply).ok()).ok_or(node.0)
    });
    let (mut responses, mut missing) = (Vec::new(), Vec::new());
    for result in join_all(calls).await {
        match result {
            Ok(response) => responses.push(response),
            Err(node) => missing.push(node),
        }
    }
    (responses, missing)
}
