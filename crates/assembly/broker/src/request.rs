//! Path of a request: from the connection to its handler, and errors back to Kafka's codes.

pub(crate) mod audit;
pub(crate) mod callers;
pub(crate) mod client_relay;
pub(crate) mod connection_dispatcher;
pub(crate) mod context;
pub(crate) mod current_metadata;
mod usage;

pub(crate) mod handler;
mod pending_failover;
pub(crate) mod phase_timer;
pub(crate) mod processing_time;
pub(crate) mod quotas;
pub(crate) mod router;

#[cfg(test)]
mod tests;
