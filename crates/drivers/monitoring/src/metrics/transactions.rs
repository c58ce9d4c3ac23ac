//! Transactions that stop read_committed consumers, counted at each scrape.

use std::fmt;
use std::time::Duration;

use chronik_core::Core;
use chronik_types::Timestamp;
use prometheus_client::encoding::{DescriptorEncoder, EncodeMetric};
use prometheus_client::metrics::gauge::ConstGauge;

pub(super) fn encode(core: &Core, encoder: &mut DescriptorEncoder<'_>) -> fmt::Result {
    let late = late_transactions(core, core.options.transactions.timeout_max);
    let gauge = ConstGauge::new(u64::try_from(late).unwrap_or(u64::MAX));
    let help = "Open transactions in partitions led by this broker that are idle for longer than transaction.max.timeout.ms";
    let kind = gauge.metric_type();
    gauge.encode(encoder.encode_descriptor("late_transactions", help, None, kind)?)
}

/// The number of open transactions that their coordinator should have ended: after `timeout`, it aborts a
/// transaction, and the partition accepts no further record of it.
pub fn late_transactions(core: &Core, timeout: Duration) -> usize {
    let timeout = i64::try_from(timeout.as_millis());
    let now = core.env.clock.wall().0;
    let latest = Timestamp(now.saturating_sub(timeout.unwrap_or(i64::MAX)));
    let led = core.partitions.all_open().into_iter().filter(|partition| partition.is_leader());
    led.map(|partition| partition.log.transactions_idle_since(latest)).sum()
}
