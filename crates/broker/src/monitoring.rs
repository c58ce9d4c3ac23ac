//! Monitoring: what a node tells operators about itself and its cluster.

pub(crate) mod event_log;
pub(crate) mod lag;
pub(crate) mod measurements;
pub(crate) mod metrics;
pub(crate) mod problems;
pub(crate) mod unsupported;

use std::sync::Arc;

use chronik_peer::Message;
use prometheus_client::registry::Registry;

use crate::Core;
use crate::control::{self, kind};
use crate::coordinator::Coordinators;
use crate::monitoring::event_log::EventLog;
use crate::monitoring::lag::LagMeter;
use crate::monitoring::metrics::Metrics;
use crate::monitoring::problems::watch::ProblemWatch;
use crate::monitoring::unsupported::UnsupportedRequests;

/// See the module.
pub(crate) struct Monitoring {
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
