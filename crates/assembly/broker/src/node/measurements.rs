//! Measurements of the whole cluster: requests the latency, the clients, the traffic and the queues of all nodes.
//!
//! The futures must run on the runtime of the node, because they can open connections.

use std::sync::Arc;
use std::time::Duration;

use chronik_core::control::Protobuf;
use chronik_core::control::kind::{
    CLIENTS, DESCRIBE_CLIENTS, DESCRIBE_LATENCY, DESCRIBE_QUEUES, DESCRIBE_TRAFFIC, LATENCY,
    QUEUES, TRAFFIC,
};
use chronik_features::queues::states::{self, QueueReport};
use chronik_monitoring::metrics::clients::ClientReport;
use chronik_monitoring::metrics::recent_requests::Latency;
use chronik_types::BrokerId;
use futures_util::future::join_all;

use crate::{Broker, Node, TrafficReport};

const TIMEOUT: Duration = Duration::from_secs(2);

impl Node {
    /// The measured requests of all brokers, and the brokers that do not respond.
    pub fn latency(&self) -> impl Future<Output = (Latency, Vec<i32>)> + Send + use<> {
        let broker = Arc::clone(&self.broker);
        async move {
            let (others, missing) = request_others(&broker, (DESCRIBE_LATENCY, &()), LATENCY).await;
            let mut latency = broker.monitoring.own_latency();
            others.into_iter().for_each(|other| latency.merge(other));
            (latency, missing)
        }
    }

    /// The traffic of all brokers that respond and know the request.
    pub fn traffic(&self) -> impl Future<Output = Vec<TrafficReport>> + Send + use<> {
        let broker = Arc::clone(&self.broker);
        async move {
            let (mut reports, _) = request_others(&broker, (DESCRIBE_TRAFFIC, &()), TRAFFIC).await;
            reports.push(broker.monitoring.own_traffic());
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
            reports.push(states::describe(&broker.features.queues, &group));
            // A fenced broker serves no members.
            let image = broker.image();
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
            clients.push(broker.monitoring.own_clients());
            clients.into_iter().flatten().collect()
        }
    }
}

/// The responses of the other brokers, and the brokers that are fenced or do not respond.
async fn request_others<T: Protobuf>(
    broker: &Broker,
    request: (u16, &(impl Protobuf + Sync)),
    response: u16,
) -> (Vec<T>, Vec<i32>) {
    let image = broker.image();
    let others = image.brokers().filter(|other| other.id != broker.options.node_id);
    let others: Vec<_> = others.map(|other| (other.id, other.fenced)).collect();
    let deadline = broker.after(TIMEOUT);
    let calls = others.into_iter().map(|(node, is_fenced)| async move {
        if is_fenced {
            return Err(node.0);
        }
        broker.ask(node, request, response, deadline).await.map_err(|_| node.0)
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
