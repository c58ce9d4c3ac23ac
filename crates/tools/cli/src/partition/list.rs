//! `chronik partition list`.

use chronik_admin::{lookup::Unchecked, rights};
use clap::Args;
use serde::Serialize;

use super::{TopicPart, find};
use crate::{
    cluster::HIDDEN_PARTITIONS,
    columns::{Align, Cell, Column, ids},
    context::Context,
    failure::Result,
    sizes, style, units,
};

/// Arguments of `partition list`.
#[derive(Args, Debug)]
pub struct ListArgs {
    /// Only these topics or partitions
    #[arg(value_name = "TOPIC[:PARTITION]")]
    topics: Vec<TopicPart>,
    /// Only partitions that lack in-sync replicas
    #[arg(long)]
    under_replicated: bool,
}

#[derive(Debug, Serialize)]
struct Listed {
    topic: String,
    partition: i32,
    leader: Option<i32>,
    replicas: Vec<i32>,
    in_sync: Vec<i32>,
    size_bytes: Option<i64>,
}

const COLUMNS: [Column<Listed>; 6] = [
    Column { title: "TOPIC", align: Align::Left, cell: |row| row.topic.as_str().into() },
    Column {
        title: "PARTITION",
        align: Align::Right,
        cell: |row| row.partition.to_string().into(),
    },
    Column {
        title: "LEADER",
        align: Align::Right,
        cell: |row| match row.leader {
            Some(leader) => leader.to_string().into(),
            None => Cell::new("none", style::BAD),
        },
    },
    Column { title: "REPLICAS", align: Align::Left, cell: |row| ids(&row.replicas).into() },
    Column {
        title: "IN SYNC",
        align: Align::Left,
        cell: |row| match row.in_sync.len() < row.replicas.len() {
            true => Cell::new(ids(&row.in_sync), style::WARN),
            false => ids(&row.in_sync).into(),
        },
    },
    Column {
        title: "SIZE",
        align: Align::Right,
        cell: |row| Cell::known(row.size_bytes.map(units::bytes)),
    },
];
/// The columns that need one request.
const QUICK: usize = 5;

pub(super) async fn run(context: &Context, args: &ListArgs) -> Result<()> {
    let client = context.client().await?;
    let mut partitions = find(&client, &args.topics).await?;
    partitions.retain(|(_, state)| !args.under_replicated || state.is_under_replicated());
    let is_wide = context.output.needs(&["size_bytes"]);
    let mut unchecked = Unchecked::default();
    let sizes = if is_wide { Some(sizes::read(&client, &mut unchecked).await?) } else { None };
    let listed = partitions.into_iter().map(|(name, state)| Listed {
        topic: name.topic.to_string(),
        partition: name.partition,
        leader: state.leader,
        replicas: state.replicas,
        in_sync: state.in_sync,
        size_bytes: sizes.as_ref().and_then(|sizes| sizes.get(&name).copied()),
    });
    let listed: Vec<Listed> = listed.collect();
    if listed.is_empty() && args.under_replicated {
        if args.topics.is_empty() {
            rights::sees_all_topics(&client, HIDDEN_PARTITIONS, &mut unchecked).await;
        }
        context.output.note("All partitions are in sync.");
    }
    context.output.unchecked(&unchecked);
    let columns = if is_wide { COLUMNS.as_slice() } else { COLUMNS.split_at(QUICK).0 };
    context.output.rows(columns, &listed)
}
