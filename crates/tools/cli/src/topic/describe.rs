//! `chronik topic describe`.

use std::{collections::BTreeMap, fmt::Write as _};

use chronik_admin::{
    groups,
    lookup::{Lookup, Unchecked},
    retention::count_records,
    tier::{self, Usage},
};
use chronik_client::{Client, GroupPositions, Isolation, PartitionName, Topic};
use chronik_registry_client::Part;
use clap::Args;
use serde::Serialize;

use super::select::find_one;
use crate::{
    columns::{Align, Cell, Column, ids, table},
    context::Context,
    extent,
    failure::{Failure, Result},
    lag::{self, Total},
    schema::{self, list},
    settings::{self, Setting, Target},
    sizes, style,
    sum::{self, Sum},
    units,
};

/// Arguments of `topic describe`.
#[derive(Args, Debug)]
pub struct DescribeArgs {
    /// The topic
    #[arg(add = clap_complete::ArgValueCandidates::new(crate::completion::topics))]
    name: String,
    /// Show each partition
    #[arg(long)]
    partitions: bool,
}

#[derive(Debug, Serialize)]
struct Described {
    topic: String,
    id: String,
    replicas: usize,
    /// Of the partitions that have responded.
    records: i64,
    /// The number of the others.
    unknown_partitions: usize,
    size_bytes: Option<i64>,
    /// `None` unless the topic is known to be in an object store.
    tier: Option<Usage>,
    under_replicated: usize,
    offline: usize,
    partitions: Vec<PartitionRow>,
    settings: Vec<Setting>,
    groups: Vec<GroupRow>,
    /// `None` without a schema registry.
    schemas: Option<Vec<list::Listed>>,
    /// The reasons for missing values.
    unchecked: Unchecked,
}

#[derive(Debug, Serialize)]
struct PartitionRow {
    partition: i32,
    leader: Option<i32>,
    replicas: Vec<i32>,
    in_sync: Vec<i32>,
    start: Option<i64>,
    end: Option<i64>,
    size_bytes: Option<i64>,
}

#[derive(Debug, Serialize)]
struct GroupRow {
    group: String,
    lag: Option<i64>,
    unknown_partitions: usize,
    behind_ms: Option<i64>,
}

const PARTITION_COLUMNS: [Column<PartitionRow>; 7] = [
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
    Column { title: "START", align: Align::Right, cell: |row| Cell::known(row.start) },
    Column { title: "END", align: Align::Right, cell: |row| Cell::known(row.end) },
    Column {
        title: "SIZE",
        align: Align::Right,
        cell: |row| Cell::known(row.size_bytes.map(units::bytes)),
    },
];

const GROUP_COLUMNS: [Column<GroupRow>; 3] = [
    Column { title: "GROUP", align: Align::Left, cell: |row| row.group.as_str().into() },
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
];

pub(super) async fn run(context: &Context, args: &DescribeArgs) -> Result<()> {
    let client = context.client().await?;
    let topic = find_one(&client, &args.name).await?;
    let mut unchecked = Unchecked::default();
    let settings = settings::look_up(&client, &Target::Topic(args.name.clone())).await;
    let settings = settings.or_note("the settings", &mut unchecked).unwrap_or_default();
    let partitions = partition_rows(&client, &topic, &mut unchecked).await?;
    let tier = tier::usage(&client, &args.name).await.or_note("the object store", &mut unchecked);
    let records: Sum = partitions.iter().map(|row| Some(row.end? - row.start?)).collect();
    let positions = groups::positions_in_topic(&client, &topic.name).await?;
    unchecked.include(&positions.unchecked);
    let groups = group_rows(context, &client, &positions.groups, &mut unchecked).await?;
    let schemas = schema_rows(context, &client, &args.name)
        .await
        .map_or_else(Failure::into_lookup, Lookup::Known);
    let schemas = schemas.or_note("the schemas", &mut unchecked);
    context.output.unchecked(&unchecked);

    let described = Described {
        topic: topic.name.to_string(),
        id: topic.id.to_string(),
        replicas: topic.partitions.first().map_or(0, |partition| partition.replicas.len()),
        records: records.value.unwrap_or(0),
        unknown_partitions: records.unknown,
        size_bytes: partitions.iter().map(|row| row.size_bytes).sum(),
        tier: tier.flatten(),
        under_replicated: topic.partitions.iter().filter(|one| one.is_under_replicated()).count(),
        offline: topic.partitions.iter().filter(|one| one.leader.is_none()).count(),
        partitions,
        settings,
        groups,
        schemas: schemas.flatten(),
        unchecked,
    };
    let count = match (records.value, records.unknown) {
        (_, 0) => count_records(&client, &args.name, described.records).await,
        (Some(known), _) => format!(
            "{} in the partitions that respond",
            count_records(&client, &args.name, known).await
        ),
        (None, _) => "an unknown number of records".to_owned(),
    };
    context.output.object(&described, || text(context, &described, &count, args.partitions))?;
    Failure::if_incomplete(records.unknown, positions.lacks_groups)
}

async fn partition_rows(
    client: &Client,
    topic: &Topic,
    unchecked: &mut Unchecked,
) -> Result<Vec<PartitionRow>> {
    let names = extent::partitions(topic);
    let extents = extent::read(client, &names, Isolation::ReadUncommitted).await?;
    let sizes = sizes::read(client, unchecked).await?;
    let row = |partition: &chronik_client::Partition| {
        let name = PartitionName::new(topic.name.clone(), partition.index);
        let extent = extents.get(&name).copied().unwrap_or_default();
        PartitionRow {
            partition: partition.index,
            leader: partition.leader,
            replicas: partition.replicas.clone(),
            in_sync: partition.in_sync.clone(),
            start: extent.start,
            end: extent.end,
            size_bytes: sizes.get(&name).copied(),
        }
    };
    Ok(topic.partitions.iter().map(row).collect())
}

/// The latest versions of the subjects for the keys and the values.
async fn schema_rows(
    context: &Context,
    client: &Client,
    topic: &str,
) -> Result<Option<Vec<list::Listed>>> {
    let Some(found) = schema::expected_registry(context, client).await? else { return Ok(None) };
    let mut rows = Vec::new();
    for part in [Part::Key, Part::Value] {
        match list::latest(&found.registry, &part.subject(topic)).await {
            Err(_) if found.is_guessed => return Ok(None),
            row => rows.extend(row?),
        }
    }
    Ok(Some(rows))
}

/// The groups with committed offsets of the topic.
async fn group_rows(
    context: &Context,
    client: &Client,
    offsets: &BTreeMap<String, GroupPositions>,
    unchecked: &mut Unchecked,
) -> Result<Vec<GroupRow>> {
    let mut lags = lag::read(client, offsets).await?;
    lag::add_ages(client, &mut lags, context.now(), unchecked).await;
    let row = |(group, partitions): (String, Vec<lag::PartitionLag>)| {
        let Total { lag, unknown_partitions, behind_ms } = Total::of(&partitions);
        GroupRow { group, lag, unknown_partitions, behind_ms }
    };
    Ok(lags.into_iter().map(row).collect())
}

fn text(context: &Context, described: &Described, records: &str, with_partitions: bool) -> String {
    let width = context.output.width();
    let mut text = summary(described, records);
    let changed: Vec<Setting> =
        described.settings.iter().filter(|setting| setting.is_own()).cloned().collect();
    if with_partitions {
        let _ = write!(text, "\n{}", table(&PARTITION_COLUMNS, &described.partitions, width));
    }
    if !changed.is_empty() {
        let _ = write!(text, "\n{}", table(settings::COLUMNS, &changed, width));
    }
    if let Some(schemas) = described.schemas.as_ref().filter(|rows| !rows.is_empty()) {
        let _ = write!(text, "\n{}", table(&list::COLUMNS, schemas, width));
    }
    if !described.groups.is_empty() {
        let _ = write!(text, "\n{}", table(&GROUP_COLUMNS, &described.groups, width));
    }
    text
}

fn summary(described: &Described, records: &str) -> String {
    let Described { topic, replicas, .. } = described;
    let (name, reset) = (style::NAME.render(), style::NAME.render_reset());
    let partitions = units::plural(described.partitions.len(), "partition");
    let replicas = units::plural(*replicas, "replica");
    // The disks have only a part of the records of a tiered topic.
    let size = described.size_bytes.filter(|_| described.tier.is_none());
    let size = size.map(|size| format!(" ({})", units::bytes(size)));
    let mut text = format!("{name}{topic}{reset}: {partitions}, {replicas}, {records}");
    text.push_str(&size.unwrap_or_default());
    text.push('\n');
    if let Some(Usage { mode, local_bytes, remote_bytes, pending_bytes }) = &described.tier {
        let [local, remote, pending] = [local_bytes, remote_bytes, pending_bytes]
            .map(|size| size.map_or_else(|| "-".to_owned(), units::bytes));
        let _ = writeln!(text, "Mode {mode}: {local} local, {remote} remote, {pending} pending");
    }
    let all = described.partitions.len();
    if described.offline > 0 {
        let (bad, reset) = (style::BAD.render(), style::BAD.render_reset());
        let _ =
            writeln!(text, "{bad}{} of {all} partitions have no leader.{reset}", described.offline);
    }
    if described.under_replicated > 0 {
        let (warn, reset) = (style::WARN.render(), style::WARN.render_reset());
        let count = described.under_replicated;
        let _ = writeln!(text, "{warn}{count} of {all} partitions lack in-sync replicas.{reset}");
    }
    text
}
