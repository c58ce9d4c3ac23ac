//! Monitoring: what a node tells operators about itself and its cluster.

pub(crate) mod audit;
pub(crate) mod event_log;
pub(crate) mod internal_log;
pub(crate) mod metrics;

use chronik_env::LogLimit;

use crate::monitoring::audit::AuditLog;
use crate::monitoring::event_log::EventLog;
use crate::monitoring::metrics::Metrics;

/// See the module.
pub(crate) struct Monitoring {
    pub metrics: Metrics,
    pub audit_log: AuditLog,
    pub event_log: EventLog,
    /// Limits log lines that clients can cause.
    pub client_log: LogLimit,
}

impl Monitoring {
    pub fn new(metrics: Metrics) -> Self {
        Self {
            metrics,
            audit_log: AuditLog::default(),
            event_log: EventLog::default(),
            client_log: LogLimit::default(),
        }
    }
}
