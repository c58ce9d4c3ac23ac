//! `chronik topic list`.

use std::collections::{BTreeMap, HashMap};

use chronik_admin::groups;
use chronik_client::{Client, PartitionName, Topics};
use clap::{Args, ValueEnum};
use regex::Regex;
use serde::Serialize;

use crate::{
    columns::{Align, Cell, Column},
    context::Context,
    failure::Result,
    lag,
    settings::{self, Target},
    sizes, units,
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
    size_bytes: Option<i64>,
    cleanup_policy: Option<String>,
    groups: Option<usize>,
    lag: Option<i64>,
}

const COLUMNS: [Column<Listed>; 7] = [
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
        cell: |row| Cell::known(row.size_bytes.map(units::bytes)),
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
        cell: |row| Cell::known(row.lag.map(units::count)),
    },
];
/// Fields that need one request, and their columns.
const QUICK: usize = 3;
const SLOW_FIELDS: [&str; 4] = ["size_bytes", "cleanup_policy", "groups", "lag"];

pub(super) async fn run(context: &Context, args: &ListArgs) -> Result<()> {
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
        cleanup_policy: None,
        groups: None,
        lag: None,
    });
    let mut listed: Vec<Listed> = listed.collect();
    let is_wide = args.sort.is_some() || context.output.needs(&SLOW_FIELDS);
    // The sizes are needed when disks are full, and coordinators fail. So the list comes before the error.
    let details = if is_wide { add_details(&client, &mut listed).await } else { Ok(()) };
    match args.sort {
        Some(Order::Size) => listed.sort_by_key(|row| std::cmp::Reverse(row.size_bytes)),
        Some(Order::Lag) => listed.sort_by_key(|row| std::cmp::Reverse(row.lag)),
        None => {}
    }
    if listed.is_empty() {
        let what = if args.pattern.is_some() { "matches the pattern" } else { "exists" };
        context.output.note(&format!("No topic {what}. `chronik topic create NAME` creates one."));
    }
    let columns = if is_wide { COLUMNS.as_slice() } else { COLUMNS.split_at(QUICK).0 };
    context.output.rows(columns, &listed)?;
    details
}

async fn add_details(client: &Client, listed: &mut [Listed]) -> Result<()> {
    let sizes = sizes::read(client).await?;
    let targets: Vec<Target> = listed.iter().map(|row| Target::Topic(row.topic.clone())).collect();
    let policies = settings::describe(client, &targets, Some(&["cleanup.policy"])).await?;
    for (row, policy) in listed.iter_mut().zip(policies) {
        let size = |index| sizes.get(&PartitionName::new(row.topic.as_str(), index));
        row.size_bytes = (0..).take(row.partitions).map(size).sum();
        row.cleanup_policy =
            policy.ok().and_then(|settings| settings.into_iter().next()).and_then(|one| one.value);
    }
    let committed = groups::positions_of_listed(client, &client.list_groups().await?).await?;
    let mut lags: HashMap<String, (usize, i64)> = HashMap::new();
    for partitions in lag::read(client, &committed).await?.values() {
        let mut topics: BTreeMap<&str, i64> = BTreeMap::new();
        for one in partitions {
            *topics.entry(&one.topic).or_default() += one.lag.unwrap_or(0);
        }
        for (topic, lag) in topics {
            let (count, total) = lags.entry(topic.to_owned()).or_default();
            *count += 1;
            *total += lag;
        }
    }
    for row in listed {
        let (groups, lag) = lags.get(&row.topic).copied().unwrap_or_default();
        row.groups = Some(groups);
        row.lag = (groups > 0).then_some(lag);
    }
    Ok(())
}
