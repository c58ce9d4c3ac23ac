//! Metadata quorum metrics, read at each scrape.

use std::fmt;

use chronik_controller::{FEATURES, SupportedFeature};
use chronik_raft::{ElectionCounts, MetadataNode};
use prometheus_client::collector::Collector;
use prometheus_client::encoding::{DescriptorEncoder, EncodeMetric};
use prometheus_client::metrics::counter::ConstCounter;
use prometheus_client::metrics::gauge::ConstGauge;

/// Registered without the prefix, because `metadata_replication_lag_ms` has none.
pub(crate) struct QuorumMetrics(pub MetadataNode);

impl fmt::Debug for QuorumMetrics {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("QuorumMetrics")
    }
}

impl Collector for QuorumMetrics {
    fn encode(&self, mut encoder: DescriptorEncoder<'_>) -> fmt::Result {
        let leadership = self.0.leadership();
        let leads = i64::from(self.0.leads(leadership));
        let image = self.0.image();
        let can_be_raised =
            |feature: &SupportedFeature| image.feature(feature.name).unwrap_or(0) < feature.max;
        let gauges = [
            (
                "chronik_active_controller",
                "Whether this node is the active controller (1 or 0)",
                leads,
            ),
            ("chronik_metadata_term", "Term of the metadata quorum", leadership.epoch.0.into()),
            (
                "chronik_upgrade_unfinished",
                "Whether this node supports a higher feature level than the cluster has (1 or 0)",
                FEATURES.iter().any(can_be_raised).into(),
            ),
        ];
        for (name, help, value) in gauges {
            let gauge = ConstGauge::new(value);
            let metric = encoder.encode_descriptor(name, help, None, gauge.metric_type())?;
            gauge.encode(metric)?;
        }
        let ElectionCounts { elections, leader_changes } = self.0.election_counts();
        let counters = [
            ("chronik_metadata_elections", "Elections started by this node", elections),
            (
                "chronik_metadata_leader_changes",
                "Changes of the metadata quorum leader",
                leader_changes,
            ),
        ];
        for (name, help, value) in counters {
            let counter = ConstCounter::new(value);
            let metric = encoder.encode_descriptor(name, help, None, counter.metric_type())?;
            counter.encode(metric)?;
        }
        self.encode_lag(&mut encoder)
    }
}

impl QuorumMetrics {
    fn encode_lag(&self, encoder: &mut DescriptorEncoder<'_>) -> fmt::Result {
        let followers = self.0.followers();
        if followers.is_empty() {
            return Ok(());
        }
        let mut family = encoder.encode_descriptor(
            "metadata_replication_lag_ms",
            "Time since a follower was last caught up with the metadata log of this leader, in milliseconds",
            None,
            ConstGauge::new(0f64).metric_type(),
        )?;
        for follower in followers {
            let label = [("follower", follower.node_id.0)];
            let gauge = ConstGauge::new(follower.lag.as_secs_f64() * 1e3);
            gauge.encode(family.encode_family(&label)?)?;
        }
        Ok(())
    }
}
