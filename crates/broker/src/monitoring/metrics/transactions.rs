//! Transactions that stop read_committed consumers, counted at each scrape.

use std::fmt;
use std::sync::Weak;
use std::time::Duration;

use chronik_types::Timestamp;
use prometheus_client::collector::Collector;
use prometheus_client::encoding::{DescriptorEncoder, EncodeMetric};
use prometheus_client::metrics::gauge::ConstGauge;

use crate::Broker;

/// Holds a weak reference, because the registry can outlive the broker.
pub(crate) struct TransactionMetrics(pub Weak<Broker>);

impl fmt::Debug for TransactionMetrics {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("TransactionMetrics")
    }
}

impl Collector for TransactionMetrics {
    fn encode(&self, mut encoder: DescriptorEncoder<'_>) -> fmt::Result {
        let Some(broker) = self.0.upgrade() else { return Ok(()) };
        let late = late_transactions(&broker, broker.options.transactions.timeout_max);
        let gauge = ConstGauge::new(u64::try_from(late).unwrap_or(u64::MAX));
        let help = "Open transactions in partitions led by this broker that are idle for longer than transaction.max.timeout.ms";
        let kind = gauge.metric_type();
        gauge.encode(encoder.encode_descriptor("late_transactions", help, None, kind)?)
    }
}

/// The number of open transactions that their coordinator should have ended: after `timeout`, it aborts a
/// transaction, and the partition accepts no further record of it.
pub(crate) fn late_transactions(broker: &Broker, timeout: Duration) -> usize {
    let timeout = i64::try_from(timeout.as_millis());
    let now = broker.env.clock.wall().0;
    let latest = Timestamp(now.saturating_sub(timeout.unwrap_or(i64::MAX)));
    let led = broker.partitions.all_open().into_iter().filter(|partition| partition.is_leader());
    led.map(|partition| partition.log.transactions_idle_since(latest)).sum()
}
