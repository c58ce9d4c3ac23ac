//! Monitoring: what a node tells operators about itself and its cluster.
//!
//! **Invariant:** it asks the features for their problems and metrics, and depends on none of them.

#![allow(
    missing_docs,
    reason = "only the crates of the broker use these items, and most names say enough"
)]

pub mod event_log;
pub mod lag;
pub mod measurements;
mod messages;
pub mod metrics;
mod mutations;
pub mod problems;
pub mod unsupported;

use std::sync::Arc;

use chronik_coordinator_runtime::Coordinators;
use chronik_core::Core;
use chronik_core::control::{self, kind};
use chronik_peer::Message;
use prometheus_client::registry::Registry;

use crate::event_log::EventLog;
use crate::lag::LagMeter;
use crate::metrics::Metrics;
use crate::problems::watch::ProblemWatch;
use crate::unsupported::UnsupportedRequests;

/// The metrics, the event log and the list of problems of one node.
pub struct Monitoring {
    core: Arc<Core>,
    coordinators: Arc<Coordinators>,
    pub metrics: Metrics,
    pub lag: LagMeter,
    event_log: Arc<EventLog>,
    problems: ProblemWatch,
    unsupported_requests: UnsupportedRequests,
}

impl Monitoring {
    /// Adds all metrics to `registry`. `event_log` receives the events of the core.
    pub fn new(
        coordinators: &Arc<Coordinators>,
        event_log: Arc<EventLog>,
        registry: &mut Registry,
    ) -> Arc<Self> {
        let this = Arc::new(Self {
            core: Arc::clone(&coordinators.core),
            coordinators: Arc::clone(coordinators),
            metrics: Metrics::register(registry),
            lag: LagMeter::default(),
            event_log,
            problems: ProblemWatch::default(),
            unsupported_requests: UnsupportedRequests::default(),
        });
        metrics::register_collectors(registry, &this);
        this
    }

    /// Starts the tasks of a registered node.
    pub fn start(self: &Arc<Self>) {
        self.core.spawn(event_log::run(Arc::clone(self)));
        self.core.spawn(event_log::summarize(Arc::clone(self)));
        self.core.spawn(problems::watch::run(Arc::clone(self)));
        self.core.spawn(metrics::measure(Arc::clone(self)));
    }

    /// Handles the request of another node; `None` if it is malformed or of another kind.
    pub async fn handle(&self, request: &Message) -> Option<Message> {
        let version = request.version;
        Some(match request.kind {
            kind::DESCRIBE_LATENCY => control::encode(kind::LATENCY, &self.own_latency(), version),
            kind::DESCRIBE_CLIENTS => control::encode(kind::CLIENTS, &self.own_clients(), version),
            kind::DESCRIBE_TRAFFIC => control::encode(kind::TRAFFIC, &self.own_traffic(), version),
            kind::DESCRIBE_HEALTH => problems::watch::describe_health(self, version),
            kind::DESCRIBE_UNREAD => lag::unread::handle(&self.core, request).await?,
            _ => return None,
        })
    }
}
