//! Replication lag of followers, read at each scrape.

use std::collections::BTreeMap;
use std::fmt;
use std::time::Duration;

use chronik_core::Core;
use chronik_core::replication::leader::leader_partition::LeaderPartition;
use chronik_types::{BrokerId, Monotonic};
use prometheus_client::encoding::{DescriptorEncoder, EncodeMetric};
use prometheus_client::metrics::gauge::ConstGauge;

pub(super) fn encode(core: &Core, encoder: &mut DescriptorEncoder<'_>) -> fmt::Result {
    let lags = lags(core);
    if lags.is_empty() {
        return Ok(());
    }
    let mut family = encoder.encode_descriptor(
        "replication_lag_seconds",
        "Time since a follower was last caught up with its slowest partition led by this broker",
        None,
        ConstGauge::new(0f64).metric_type(),
    )?;
    for (follower, lag) in lags {
        let label = [("follower", follower.0)];
        ConstGauge::new(lag.as_secs_f64()).encode(family.encode_family(&label)?)?;
    }
    Ok(())
}

/// The longest lag of each other broker; zero if it has caught up.
fn lags(core: &Core) -> BTreeMap<BrokerId, Duration> {
    let now = core.now();
    let image = core.image();
    let others = image.brokers().map(|other| other.id).filter(|id| *id != core.options.node_id);
    let mut lags: BTreeMap<_, _> = others.map(|id| (id, Duration::ZERO)).collect();
    for partition in core.partitions.all_open() {
        for (follower, since) in
            partition.read_leader(LeaderPartition::lagging_followers).unwrap_or_default()
        {
            record_lag(&mut lags, follower, since, now);
        }
    }
    lags
}

fn record_lag(
    lags: &mut BTreeMap<BrokerId, Duration>,
    follower: BrokerId,
    since: Monotonic,
    now: Monotonic,
) {
    let lag = lags.entry(follower).or_default();
    *lag = (*lag).max(now.since(since));
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn lag_of_a_follower_is_the_lag_of_its_slowest_partition() {
        let at = |ms| Monotonic::default().after(Duration::from_millis(ms));
        let mut lags = BTreeMap::from([(BrokerId(2), Duration::ZERO)]);
        for (follower, since) in [(3, 500), (2, 900), (2, 200), (2, 700)] {
            record_lag(&mut lags, BrokerId(follower), at(since), at(1000));
        }
        let millis = Duration::from_millis;
        assert_eq!(lags, BTreeMap::from([(BrokerId(2), millis(800)), (BrokerId(3), millis(500))]));
    }
}
