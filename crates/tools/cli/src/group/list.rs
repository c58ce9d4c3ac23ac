//! `chronik group list`.

use std::{collections::BTreeMap, time::Duration};

use chronik_admin::{
    groups::{self, Positions},
    lookup::Unchecked,
};
use chronik_client::{Client, GroupType};
use clap::{Args, builder::PossibleValuesParser};
use regex::Regex;
use serde::Serialize;

use crate::{
    columns::{Align, Cell, Column},
    context::Context,
    failure::{Failure, Result},
    lag::{self, Total},
    style, sum, units,
    watch::watch,
};

/// Arguments of `group list`.
#[derive(Args, Debug)]
pub struct ListArgs {
    /// Only groups whose name contains this text or matches this regular expression
    pattern: Option<Regex>,
    /// Only groups with committed offsets of this topic, and only their lag in it
    #[arg(long)]
    topic: Option<String>,
    /// Only groups of these types
    #[arg(long = "type", value_name = "TYPE", value_delimiter = ',', ignore_case = true)]
    #[arg(value_parser = PossibleValuesParser::new(GroupType::ALL.map(GroupType::name)))]
    types: Vec<String>,
    /// Only groups that are more than this number of records behind
    #[arg(long, value_name = "N", value_parser = units::parse_count)]
    lag_over: Option<i64>,
    /// Repeat every 2 seconds, or at this interval
    #[arg(long, value_name = "INTERVAL", value_parser = units::parse_duration, num_args = 0..=1, default_missing_value = "2s")]
    watch: Option<Duration>,
}

#[derive(Debug, Serialize)]
struct Listed {
    group: String,
    state: Option<String>,
    members: Option<usize>,
    lag: Option<i64>,
    unknown_partitions: usize,
    behind_ms: Option<i64>,
    kind: &'static str,
}

const COLUMNS: [Column<Listed>; 6] = [
    Column { title: "GROUP", align: Align::Left, cell: |row| row.group.as_str().into() },
    Column { title: "STATE", align: Align::Left, cell: |row| state(row.state.as_deref()) },
    Column { title: "MEMBERS", align: Align::Right, cell: |row| Cell::known(row.members) },
    Column {
        title: "LAG",
        align: Align::Right,
        cell: |row| Cell::known(sum::text(row.lag, row.unknown_partitions)),
    },
    Column {
        title: "BEHIND",
        align: Align::Right,
        cell: |row| Cell::known(row.behind_ms.map(units::duration)),
    },
    Column { title: "TYPE", align: Align::Left, cell: |row| row.kind.into() },
];

/// The state of a group. Groups that rebalance do not read.
pub(super) fn state(state: Option<&str>) -> Cell {
    match state {
        Some(state @ ("Stable" | "stable")) => Cell::new(state, style::GOOD),
        Some(state)
            if ["ebalanc", "ssigning", "econciling", "otReady"]
                .iter()
                .any(|part| state.contains(part)) =>
        {
            Cell::new(state, style::WARN)
        }
        state => Cell::known(state),
    }
}

pub(super) async fn run(context: &Context, args: &ListArgs) -> Result<()> {
    let client = context.client().await?;
    watch(context, args.watch, async || {
        let (mut listed, completeness) = listed(context, &client, args).await?;
        listed.sort_by(|a, b| b.lag.cmp(&a.lag).then_with(|| a.group.cmp(&b.group)));
        if listed.is_empty() {
            let mut unchecked = Unchecked::default();
            groups::check_visibility(&client, &mut unchecked).await?;
            context.output.note("No group matches.");
            context.output.unchecked(&unchecked);
        }
        context.output.rows(&COLUMNS, &listed)?;
        completeness
    })
    .await
}

/// The rows, and the failure if figures are missing.
async fn listed(
    context: &Context,
    client: &Client,
    args: &ListArgs,
) -> Result<(Vec<Listed>, Result<()>)> {
    let mut groups = client.list_groups().await?;
    groups.retain(|group| args.pattern.as_ref().is_none_or(|pattern| pattern.is_match(&group.id)));
    let types: Vec<_> = args.types.iter().filter_map(|name| GroupType::from_name(name)).collect();
    groups.retain(|group| types.is_empty() || types.contains(&group.kind));

    let Positions { groups: mut offsets, lacks_groups, mut unchecked } =
        groups::positions_of_listed(client, &groups).await?;
    let mut ids: Vec<String> = groups.iter().map(|group| group.id.clone()).collect();
    groups::retain_describable(client, &mut ids, &mut unchecked).await?;
    let described: BTreeMap<_, _> = client.describe_groups(&ids).await?.into_iter().collect();

    if let Some(topic) = &args.topic {
        for offsets in offsets.values_mut() {
            offsets.retain(|partition, _| *partition.topic == **topic);
        }
        groups.retain(|group| offsets.get(&group.id).is_some_and(|offsets| !offsets.is_empty()));
    }
    let mut lags = lag::read(client, &offsets).await?;
    if !lag::add_ages(client, &mut lags, context.now(), &mut unchecked).await {
        context.output.note("Too many partitions have unread records, so BEHIND is not known.");
    }
    context.output.unchecked(&unchecked);
    let row = |group: chronik_client::GroupListing| {
        let total = lags.get(&group.id).map(Total::of).unwrap_or_default();
        let details = described.get(&group.id).and_then(|result| result.as_ref().ok());
        Listed {
            state: details.map(|group| group.state.clone()).or(group.state),
            members: details.map(|group| group.members.len()),
            lag: total.lag,
            unknown_partitions: total.unknown_partitions,
            behind_ms: total.behind_ms,
            kind: group.kind.name(),
            group: group.id,
        }
    };
    let can_be_behind = |row: &Listed| {
        row.unknown_partitions > 0 || args.lag_over.is_none_or(|limit| row.lag.unwrap_or(0) > limit)
    };
    let completeness = Failure::if_incomplete(lag::unknown_partitions(&lags), lacks_groups);
    Ok((groups.into_iter().map(row).filter(can_be_behind).collect(), completeness))
}
