//! Transaction coordinator settings.

use std::time::Duration;

/// Settings of the transaction coordinator. The defaults are those of Kafka.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TransactionCoordinatorConfig {
    /// `transaction.max.timeout.ms`: the longest transaction timeout of a producer.
    pub timeout_max: Duration,
    /// `transactional.id.expiration.ms`: the time after which an unused transactional ID is removed.
    pub id_expiration: Duration,
    /// `transactional.id.max.count`: the maximum number of transactional IDs in all shards. Kafka has no such limit.
    pub ids_max: usize,
    /// `transaction.remove.expired.transaction.cleanup.interval.ms`: the time between two checks for
    /// unused transactional IDs.
    pub id_expiration_check_interval: Duration,
    /// The longest wait of a request for the end of the previous transaction.
    pub wait_max: Duration,
    /// The maximum number of requests that wait for one transactional ID.
    pub waiting_max: usize,
    /// The time after which a change is attempted again if its record could not be appended.
    pub append_retry_delay: Duration,
    /// The maximum number of tombstones in one batch.
    pub tombstones_max: usize,
}

impl Default for TransactionCoordinatorConfig {
    fn default() -> Self {
        Self {
            timeout_max: Duration::from_secs(900),
            id_expiration: Duration::from_secs(7 * 24 * 3600),
            ids_max: 10_000_000,
            id_expiration_check_interval: Duration::from_secs(3600),
            wait_max: Duration::from_secs(1),
            waiting_max: 100,
            append_retry_delay: Duration::from_millis(500),
            tombstones_max: 1000,
        }
    }
}
