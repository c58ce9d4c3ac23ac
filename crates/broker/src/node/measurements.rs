//! Latency of the whole cluster: requests the measured phases of all nodes.

use std::sync::Arc;
use std::time::Duration;

use chronik_peer::{Channel, Message};
use chronik_types::BrokerId;
use futures_util::future::join_all;

use crate::metrics::recent_requests::Latency;
use crate::transaction::messages::{decode, encode};
use crate::{Broker, Node};

/// The kind of a request for the latency of a node.
pub(crate) const DESCRIBE_LATENCY: u16 = 0x0209;
/// The kind of the response, [`Latency`].
const LATENCY: u16 = 0x020A;
const TIMEOUT: Duration = Duration::from_secs(2);

/// Handles the request of another node.
pub(crate) fn handle(broker: &Broker) -> Message {
    encode(LATENCY, &own(broker))
}

fn own(broker: &Broker) -> Latency {
    let now = broker.env.clock.monotonic();
    let mut latency = broker.metrics.phases.recent.summary(now, broker.options.node_id.0);
    latency.disks.push(broker.metrics.disk_times.lock().clone());
    latency
}

impl Node {
    /// The measured requests of all brokers, and the brokers that do not respond. The future must run on the runtime
    /// of the node, because it can open connections.
    pub fn latency(&self) -> impl Future<Output = (Latency, Vec<i32>)> + Send + use<> {
        let broker = Arc::clone(&self.broker);
        async move {
            let image = broker.committed.borrow().image.clone();
            let others = image.brokers().map(|other| other.id);
            let others = others.filter(|other| *other != broker.options.node_id);
            let responses = others.map(async |other| (other, request(&broker, other).await));
            let mut latency = own(&broker);
            let mut missing = Vec::new();
            for (node, response) in join_all(responses).await {
                match response {
                    Some(response) => latency.merge(response),
                    None => missing.push(node.0),
                }
            }
            (latency, missing)
        }
    }
}

async fn request(broker: &Broker, node: BrokerId) -> Option<Latency> {
    let deadline = broker.env.clock.monotonic().after(TIMEOUT);
    let message = Message::new(DESCRIBE_LATENCY, Vec::new());
    let response = broker.controller.peers().call(node, Channel::Control, message, deadline).await;
    decode(LATENCY, &response.ok()?).ok()
}
