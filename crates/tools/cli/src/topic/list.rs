//! `chronik topic list`.

use std::collections::HashMap;

use chronik_admin::{groups, lookup::Unchecked, retention, rights, tier};
use chronik_client::{Client, Metadata, PartitionName, Topics};
use clap::{Args, ValueEnum};
use regex::Regex;
use serde::Serialize;

use crate::{
    columns::{Align, Cell, Column},
    context::Context,
    failure::{Failure, Result},
    lag::{self, PartitionLag, Total},
    sizes, sum, units,
};

/// Arguments of `topic list`.
#[derive(Args, Debug)]
pub struct ListArgs {
    /// Only topics whose name contains this text or matches this regular expression
    pattern: Option<Regex>,
    /// Include internal topics, such as that for committed offsets
    #[arg(long)]
    internal: bool,
    /// Show the largest topics first
    #[arg(long, value_name = "FIELD")]
    sort: Option<Order>,
    /// List the deleted topics that `topic restore` can bring back
    #[arg(long, conflicts_with_all = ["internal", "sort"])]
    deleted: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
enum Order {
    Size,
    Lag,
}

/// A topic in the list. The last fields are `None` if they are not requested or unknown.
#[derive(Debug, Serialize)]
struct Listed {
    topic: String,
    partitions: usize,
    replicas: usize,
    /// On the disks.
    size_bytes: Option<i64>,
    /// With the records that only the object store has.
    total_bytes: Option<i64>,
    cleanup_policy: Option<String>,
    groups: Option<usize>,
    lag: Option<i64>,
    /// The partitions that `lag` does not include.
    unknown_partitions: Option<usize>,
}

const COLUMNS: [Column<Listed>; 8] = [
    Column { title: "NAME", align: Align::Left, cell: |row| row.topic.as_str().into() },
    Column {
        title: "PARTITIONS",
        align: Align::Right,
        cell: |row| row.partitions.to_string().into(),
    },
    Column { title: "REPLICAS", align: Align::Right, cell: |row| row.replicas.to_string().into() },
    Column {
        title: "SIZE",
        align: Align::Right,
        cell: |row| Cell::known(row.total_bytes.map(units::bytes)),
    },
    Column {
        title: "CLEANUP",
        align: Align::Left,
        cell: |row| Cell::known(row.cleanup_policy.as_deref()),
    },
    Column { title: "GROUPS", align: Align::Right, cell: |row| Cell::known(row.groups) },
    Column {
        title: "LAG",
        align: Align::Right,
        cell: |row| Cell::known(sum::text(row.lag, row.unknown_partitions.unwrap_or(0))),
    },
    Column {
        title: "ON DISK",
        align: Align::Right,
        cell: |row| Cell::known(row.size_bytes.map(units::bytes)),
    },
];
/// Fields that need one request, and their columns.
const QUICK: usize = 3;
const SLOW_FIELDS: [&str; 6] =
    ["size_bytes", "total_bytes", "cleanup_policy", "groups", "lag", "unknown_partitions"];

pub(super) async fn run(context: &Context, args: &ListArgs) -> Result<()> {
    if args.deleted {
        return super::deleted::run(context, args.pattern.as_ref()).await;
    }

    let client = context.client().await?;
    let metadata = client.metadata(Topics::All).await?;
    let is_listed = |topic: &&chronik_client::Topic| {
        let matches = args.pattern.as_ref().is_none_or(|pattern| pattern.is_match(&topic.name));
        matches && (args.internal || !topic.is_internal)
    };
    let listed = metadata.topics.iter().filter(is_listed).map(|topic| Listed {
        topic: topic.name.to_string(),
        partitions: topic.partitions.len(),
        replicas: topic.partitions.first().map_or(0, |partition| partition.replicas.len()),
        size_bytes: None,
        total_bytes: None,
        unknown_partitions: None,
        cleanup_policy: None,
        groups: None,
        lag: None,
    });
    let mut listed: Vec<Listed> = listed.collect();
    let is_wide = args.sort.is_some() || context.output.needs(&SLOW_FIELDS);
    // The sizes are needed when disks are full, and coordinators fail. So the list comes before the error.
    let mut unchecked = Unchecked::default();
    let details = if is_wide {
        add_details(&client, &metadata, &mut listed, &mut unchecked).await
    } else {
        Ok(())
    };
    match args.sort {
        Some(Order::Size) => {
            listed.sort_by_key(|row| std::cmp::Reverse((row.total_bytes, row.size_bytes)))
        }
        Some(Order::Lag) => listed.sort_by_key(|row| std::cmp::Reverse(row.lag)),
        None => {}
    }
    if listed.is_empty() {
        let what = if args.pattern.is_some() { "matches the pattern" } else { "exists" };
        let hidden = "the topics that this user may not describe";
        let sees_all = rights::sees_all_topics(&client, hidden, &mut unchecked).await;
        let topic = if sees_all { "topic" } else { "visible topic" };
        context
            .output
            .note(&format!("No {topic} {what}. `chronik topic create NAME` creates one."));
    }
    context.output.unchecked(&unchecked);
    let has_tier = listed.iter().any(|row| row.total_bytes != row.size_bytes);
    let columns = if is_wide { COLUMNS.len() - usize::from(!has_tier) } else { QUICK };
    context.output.rows(COLUMNS.split_at(columns).0, &listed)?;
    details
}

async fn add_details(
    client: &Client,
    metadata: &Metadata,
    listed: &mut [Listed],
    unchecked: &mut Unchecked,
) -> Result<()> {
    let sizes = sizes::read(client, unchecked).await?;
    let tiered = tier::tiered_bytes(client).await.or_note("the object store", unchecked);
    let names: Vec<&str> = listed.iter().map(|row| row.topic.as_str()).collect();
    let retentions = retention::read(client, &names, unchecked).await;
    for (row, retention) in listed.iter_mut().zip(retentions) {
        let size = |index| sizes.get(&PartitionName::new(row.topic.as_str(), index));
        row.size_bytes = (0..).take(row.partitions).map(size).sum();
        row.total_bytes =
            tiered.as_ref().and_then(|tiered| *tiered.get(&row.topic).unwrap_or(&row.size_bytes));
        row.cleanup_policy = retention.cleanup_policy;
    }
    let committed = groups::positions_of_listed(client, &client.list_groups().await?).await?;
    groups::check_visibility(client, unchecked).await?;
    unchecked.include(&committed.unchecked);
    let lags = lag::read(client, &committed.groups).await?;
    let mut readers: HashMap<&str, Vec<&[PartitionLag]>> = HashMap::new();
    for of_topic in lags.values().flat_map(|lags| lags.chunk_by(|a, b| a.topic == b.topic)) {
        if let Some(first) = of_topic.first() {
            readers.entry(&first.topic).or_default().push(of_topic);
        }
    }
    let mut unknown_partitions = 0;
    for row in listed {
        let groups = readers.remove(&*row.topic).unwrap_or_default();
        let total = Total::of(groups.iter().copied().flatten());
        let unknown =
            groups.iter().map(|lags| Total::of(*lags).unknown_partitions).max().unwrap_or(0);
        (row.groups, row.lag, row.unknown_partitions) =
            (Some(groups.len()), total.lag, Some(unknown));
        let partitions = metadata.topic(&row.topic).into_iter().flat_map(|topic| &topic.partitions);
        unknown_partitions += partitions.filter(|one| one.leader.is_none()).count().max(unknown);
    }
    Failure::if_incomplete(unknown_partitions, committed.lacks_groups)
}
