//! Lag and traffic of mirrors in the partitions that this broker leads, read at each scrape.

use std::fmt;
use std::sync::Weak;

use prometheus_client::collector::Collector;
use prometheus_client::encoding::DescriptorEncoder;

use crate::Broker;
use crate::monitoring::metrics::series::{Label, counters, gauges};

/// Holds a weak reference, because the registry can outlive the broker.
pub(super) struct MirrorMetrics(pub Weak<Broker>);

impl fmt::Debug for MirrorMetrics {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("MirrorMetrics")
    }
}

impl Collector for MirrorMetrics {
    fn encode(&self, mut encoder: DescriptorEncoder<'_>) -> fmt::Result {
        let Some(broker) = self.0.upgrade() else { return Ok(()) };
        let (mirrors, now) = (broker.mirrors.all(), broker.env.clock.monotonic());
        let totals: Vec<_> =
            mirrors.iter().map(|mirror| (&mirror.name, mirror.totals(now))).collect();
        let series =
            || totals.iter().map(|(name, totals)| ([("mirror", Label::Text(name))], totals));
        gauges(
            &mut encoder,
            (
                "mirror_lag_records",
                "Offsets by which the partitions of this leader are behind the source",
            ),
            series().map(|(labels, totals)| (labels, totals.lag_records)),
        )?;
        gauges(
            &mut encoder,
            (
                "mirror_lag_seconds",
                "Age of the newest state of the source that all partitions of this leader have",
            ),
            series().map(|(labels, totals)| (labels, totals.lag_time.as_secs_f64())),
        )?;
        gauges(
            &mut encoder,
            (
                "mirror_stopped_partitions",
                "Partitions of this leader that the mirror does not copy, with a cause",
            ),
            series().map(|(labels, totals)| (labels, totals.stopped)),
        )?;
        counters(
            &mut encoder,
            (
                "mirror_copied_bytes",
                "Bytes of record batches that this node has copied from the source",
            ),
            series().map(|(labels, totals)| (labels, totals.copied_bytes)),
        )
    }
}
