//! Numbers of the groups that this node coordinates, and of their rebalances.

use std::collections::BTreeMap;
use std::fmt;

use chronik_coordinator::group::GroupType;
use chronik_coordinator_runtime::Coordinators;
use chronik_core::metrics::series::{Label, counters, gauges};
use prometheus_client::collector::Collector;
use prometheus_client::encoding::DescriptorEncoder;

use crate::Monitoring;

/// One measurement: the number of groups by type and state.
#[derive(Debug)]
pub(super) struct GroupCounts(BTreeMap<(GroupType, &'static str), i64>);

/// All series exist from the start, so that a state without groups is 0.
impl Default for GroupCounts {
    fn default() -> Self {
        let series = GroupType::ALL.into_iter().flat_map(|kind| {
            let others: &'static [&'static str] = match kind {
                GroupType::Classic => &["PreparingRebalance", "CompletingRebalance"],
                GroupType::Consumer => &["Assigning", "Reconciling"],
                GroupType::Share => &[],
                GroupType::Streams => &["Assigning", "Reconciling", "NotReady"],
            };
            ["Empty", "Stable"].iter().chain(others).map(move |state| ((kind, *state), 0))
        });
        Self(series.collect())
    }
}

impl GroupCounts {
    pub async fn measure(monitoring: &Monitoring) -> Self {
        let mut counts = Self::default();
        monitoring
            .coordinators
            .groups
            .for_each_state(|kind, state| *counts.0.entry((kind, state)).or_default() += 1)
            .await;
        counts
    }
}

impl Collector for GroupCounts {
    fn encode(&self, mut encoder: DescriptorEncoder<'_>) -> fmt::Result {
        let series = self.0.iter().map(|((kind, state), count)| {
            ([("type", Label::Text(kind.name())), ("state", Label::Text(state))], *count)
        });
        gauges(
            &mut encoder,
            ("groups", "Groups that this node coordinates, by type and state"),
            series,
        )
    }
}

pub(super) fn encode_rebalances(
    coordinators: &Coordinators,
    encoder: &mut DescriptorEncoder<'_>,
) -> fmt::Result {
    let series = GroupType::ALL
        .into_iter()
        .map(|kind| ([("type", Label::Text(kind.name()))], coordinators.rebalances(kind)));
    counters(encoder, ("group_rebalances", "Completed rebalances, by type of group"), series)
}
