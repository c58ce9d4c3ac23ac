//! Records and sessions of share groups at this leader, read at each scrape.

use std::fmt;
use std::sync::Weak;

use prometheus_client::collector::Collector;
use prometheus_client::encoding::{DescriptorEncoder, EncodeMetric};
use prometheus_client::metrics::counter::ConstCounter;
use prometheus_client::metrics::gauge::ConstGauge;

use crate::Broker;
use crate::monitoring::metrics::series::{Label, counters};

/// Holds a weak reference, because the registry can outlive the broker.
pub(super) struct QueueMetrics(pub Weak<Broker>);

impl fmt::Debug for QueueMetrics {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("QueueMetrics")
    }
}

impl Collector for QueueMetrics {
    fn encode(&self, mut encoder: DescriptorEncoder<'_>) -> fmt::Result {
        let Some(broker) = self.0.upgrade() else { return Ok(()) };
        let (totals, sessions) =
            (broker.share_leader.totals(), broker.share_leader.session_report());
        for (name, help, value) in [
            (
                "share_acquired_records",
                "Deliveries of records to members of share groups",
                totals.acquired,
            ),
            (
                "share_expired_locks",
                "Records whose lock ended without an acknowledgement",
                totals.expired,
            ),
            (
                "share_exhausted_records",
                "Records that were given up after their last attempt",
                totals.out_of_attempts,
            ),
            (
                "share_sessions_refused",
                "Share sessions that group.share.max.share.sessions prevented",
                sessions.refused,
            ),
        ] {
            let counter = ConstCounter::new(value);
            counter.encode(encoder.encode_descriptor(
                name,
                help,
                None,
                counter.metric_type(),
            )?)?;
        }
        let labelled = |label| move |(name, value)| ([(label, Label::Text(name))], value);
        let types = [
            ("accept", totals.accepted),
            ("release", totals.released),
            ("reject", totals.rejected),
            ("renew", totals.renewed),
        ];
        let help = "Records by their acknowledgement; the end of a session is a release";
        counters(
            &mut encoder,
            ("share_acknowledgements", help),
            types.into_iter().map(labelled("type")),
        )?;
        let results =
            [("written", totals.dead_letters_written), ("dropped", totals.dead_letters_dropped)];
        let help = "Dead letters that were written, or dropped because their topic is missing or unsuitable";
        counters(
            &mut encoder,
            ("share_dead_letters", help),
            results.into_iter().map(labelled("result")),
        )?;
        let gauge = ConstGauge::new(sessions.open as u64);
        let help = "Share sessions at this node";
        gauge.encode(encoder.encode_descriptor(
            "share_sessions",
            help,
            None,
            gauge.metric_type(),
        )?)
    }
}
