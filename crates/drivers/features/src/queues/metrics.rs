//! Records and sessions of share groups at this leader, read at each scrape.

use std::fmt;

use chronik_core::metrics::series::{Label, counters, metric};
use prometheus_client::encoding::DescriptorEncoder;
use prometheus_client::metrics::counter::ConstCounter;
use prometheus_client::metrics::gauge::ConstGauge;

use crate::queues::Queues;

pub(super) fn encode(queues: &Queues, encoder: &mut DescriptorEncoder<'_>) -> fmt::Result {
    let totals = queues.totals();
    let sessions = queues.session_report();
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
        metric(encoder, (name, help), &ConstCounter::new(value))?;
    }

    let labelled = |label| move |(name, value)| ([(label, Label::Text(name))], value);
    let types = [
        ("accept", totals.accepted),
        ("release", totals.released),
        ("reject", totals.rejected),
        ("renew", totals.renewed),
    ];
    let help = "Records by their acknowledgement; the end of a session is a release";
    counters(encoder, ("share_acknowledgements", help), types.into_iter().map(labelled("type")))?;

    let results =
        [("written", totals.dead_letters_written), ("dropped", totals.dead_letters_dropped)];
    let help =
        "Dead letters that were written, or dropped because their topic is missing or unsuitable";
    counters(encoder, ("share_dead_letters", help), results.into_iter().map(labelled("result")))?;

    metric(
        encoder,
        ("share_sessions", "Share sessions at this node"),
        &ConstGauge::new(sessions.open as u64),
    )
}
