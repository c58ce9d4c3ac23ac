//! Monitoring: what a node tells operators about itself and its cluster.

pub(crate) mod audit;
pub(crate) mod event_log;
pub(crate) mod internal_log;
pub(crate) mod lag;
pub(crate) mod metrics;
pub(crate) mod problems;
pub(crate) mod queues;

use chronik_env::LogLimit;

use crate::monitoring::audit::AuditLog;
use crate::monitoring::event_log::EventLog;
use crate::monitoring::lag::LagMeter;
use crate::monitoring::metrics::Metrics;
use crate::monitoring::problems::watch::ProblemWatch;
use crate::request::unsupported::UnsupportedRequests;

/// See the module.
pub(crate) struct Monitoring {
    pub metrics: Metrics,
    pub lag: LagMeter,
    pub audit_log: AuditLog,
    pub event_log: EventLog,
    pub problems: ProblemWatch,
    /// Limits log lines that clients can cause.
    pub client_log: LogLimit,
    pub unsupported_requests: UnsupportedRequests,
}

impl Monitoring {
    pub fn new(metrics: Metrics) -> Self {
        Self {
            metrics,
            lag: LagMeter::default(),
            audit_log: AuditLog::default(),
            event_log: EventLog::default(),
            problems: ProblemWatch::default(),
            client_log: LogLimit::default(),
            unsupported_requests: UnsupportedRequests::default(),
        }
    }
}
