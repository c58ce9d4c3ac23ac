//! Lag and traffic of mirrors in the partitions that this broker leads, read at each scrape.

use std::fmt;

use chronik_core::metrics::series::{Label, counters, gauges};
use prometheus_client::encoding::DescriptorEncoder;

use crate::mirror::Mirrors;

pub(super) fn encode(mirrors: &Mirrors, encoder: &mut DescriptorEncoder<'_>) -> fmt::Result {
    let running = mirrors.all();
    let now = mirrors.core.now();
    let totals: Vec<_> = running.iter().map(|mirror| (&mirror.name, mirror.totals(now))).collect();
    let series = || totals.iter().map(|(name, totals)| ([("mirror", Label::Text(name))], totals));

    gauges(
        encoder,
        (
            "mirror_lag_records",
            "Offsets by which the partitions of this leader are behind the source",
        ),
        series().map(|(labels, totals)| (labels, totals.lag_records)),
    )?;
    gauges(
        encoder,
        (
            "mirror_lag_seconds",
            "Age of the newest state of the source that all partitions of this leader have",
        ),
        series().map(|(labels, totals)| (labels, totals.lag_time.as_secs_f64())),
    )?;
    gauges(
        encoder,
        (
            "mirror_stopped_partitions",
            "Partitions of this leader that the mirror does not copy, with a cause",
        ),
        series().map(|(labels, totals)| (labels, totals.stopped)),
    )?;
    counters(
        encoder,
        (
            "mirror_copied_bytes",
            "Bytes of record batches that this node has copied from the source",
        ),
        series().map(|(labels, totals)| (labels, totals.copied_bytes)),
    )
}
