//! Tiered storage on this broker, read at each scrape. Without a store there are no series.

use std::fmt;

use chronik_core::metrics::series::{Label, counters};
use prometheus_client::encoding::{DescriptorEncoder, NoLabelSet};
use prometheus_client::metrics::MetricType;

use crate::store::Operation;
use crate::tier::{Tier, catalogs, report};

pub(super) fn encode(tier: &Tier, encoder: &mut DescriptorEncoder<'_>) -> fmt::Result {
    let image = tier.core.image();
    let has_store = tier.store.exists();
    let totals = report::totals(tier);
    let store = &tier.store;
    let now = tier.core.env.clock.wall().0;
    let age = catalogs::newest(tier, &image)
        .map(|newest| now.saturating_sub(newest.time_ms).max(0) as f64 / 1000.0);

    for (name, help, value) in [
        (
            "tier_remote_bytes",
            "Bytes in the object store of the partitions of this leader",
            Some(totals.remote_bytes as f64),
        ),
        (
            "tier_pending_bytes",
            "Bytes of this leader that are not uploaded",
            Some(totals.pending_bytes as f64),
        ),
        (
            "tier_pending_seconds",
            "Longest wait of a record of this leader for its upload",
            Some(totals.pending_time.as_secs_f64()),
        ),
        (
            "tier_catalog_age_seconds",
            "Age of the newest catalog that this node has seen in the object store",
            age,
        ),
        (
            "tier_deleted_topics",
            "Deleted topics that a restore can bring back",
            Some(image.deleted_topics().count() as f64),
        ),
        ("tier_cache_bytes", "Memory of downloaded records", Some(tier.cache.bytes() as f64)),
    ] {
        let mut family = encoder.encode_descriptor(name, help, None, MetricType::Gauge)?;
        if has_store && let Some(value) = value {
            family.encode_gauge(&value)?;
        }
    }

    let operations: &[Operation] = if has_store { &Operation::ALL } else { &[] };
    let requests = operations.iter().flat_map(|&operation| {
        let requests = store.requests(operation);
        [("ok", requests.succeeded), ("error", requests.failed)].map(|(result, count)| {
            ([("type", Label::Text(operation.name())), ("result", Label::Text(result))], count)
        })
    });
    counters(encoder, ("tier_requests", "Requests to the object store"), requests)?;

    for (name, help, operation) in [
        (
            "tier_uploaded_bytes",
            "Bytes that this node has written to the object store",
            Operation::Put,
        ),
        (
            "tier_downloaded_bytes",
            "Bytes that this node has read from the object store",
            Operation::Get,
        ),
    ] {
        let mut family = encoder.encode_descriptor(name, help, None, MetricType::Counter)?;
        let bytes = store.requests(operation).bytes;
        if has_store {
            family.encode_counter::<NoLabelSet, _, u64>(&bytes, None)?;
        }
    }
    Ok(())
}
