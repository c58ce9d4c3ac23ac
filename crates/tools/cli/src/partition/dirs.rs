//! `chronik partition dirs` and `chronik partition move-dir`: replicas in the data directories of a node.

pub(super) mod drain;

use std::{
    collections::{BTreeMap, BTreeSet},
    path::Path,
    time::Duration,
};

use chronik_client::{Client, PartitionName, Rejection, Topics};
use chronik_protocol::messages::{
    AlterReplicaLogDir, AlterReplicaLogDirTopic, AlterReplicaLogDirsRequest, DescribeLogDirsRequest,
};
use chronik_types::ErrorCode;
use clap::Args;
use serde::Serialize;

use super::{TopicPart, find};
use crate::{
    columns::{Align, Cell, Column},
    context::Context,
    exit::Exit,
    failure::{Failure, Result},
    units::{self, plural},
};

/// Interval between checks of the moves.
const POLL_INTERVAL: Duration = Duration::from_millis(250);

/// Arguments of `partition dirs`.
#[derive(Args, Debug)]
pub struct DirsArgs {
    /// Only these topics or partitions
    #[arg(value_name = "TOPIC[:PARTITION]")]
    topics: Vec<TopicPart>,
    /// Only the replicas on this node
    #[arg(long, value_name = "NODE")]
    node: Option<i32>,
}

/// Arguments of `partition move-dir`.
#[derive(Args, Debug)]
pub struct MoveDirArgs {
    /// Topics or partitions
    #[arg(required = true, value_name = "TOPIC[:PARTITION]")]
    topics: Vec<TopicPart>,
    /// The node whose replicas move
    #[arg(long, value_name = "NODE")]
    node: i32,
    /// One of its log.dirs; the current directory of a replica cancels its move
    #[arg(long, value_name = "DIR")]
    to: String,
    /// Wait until the replicas have moved
    #[arg(long)]
    wait: bool,
    /// Only show how much would move
    #[arg(long, conflicts_with = "wait")]
    dry_run: bool,
    /// Do not ask for confirmation
    #[arg(short, long)]
    yes: bool,
}

#[derive(Debug, Default, Serialize)]
struct Replica {
    topic: String,
    partition: i32,
    node: i32,
    directory: String,
    size_bytes: i64,
    moving_to: Option<String>,
    copied_bytes: Option<i64>,
}

const COLUMNS: [Column<Replica>; 7] = [
    Column { title: "TOPIC", align: Align::Left, cell: |row| row.topic.as_str().into() },
    Column {
        title: "PARTITION",
        align: Align::Right,
        cell: |row| row.partition.to_string().into(),
    },
    Column { title: "NODE", align: Align::Right, cell: |row| row.node.to_string().into() },
    Column { title: "DIRECTORY", align: Align::Left, cell: |row| row.directory.as_str().into() },
    Column { title: "SIZE", align: Align::Right, cell: |row| units::bytes(row.size_bytes).into() },
    Column {
        title: "MOVING TO",
        align: Align::Left,
        cell: |row| Cell::known(row.moving_to.as_deref()),
    },
    Column {
        title: "COPIED",
        align: Align::Right,
        cell: |row| Cell::known(row.copied_bytes.map(units::bytes)),
    },
];

/// A data directory of a node.
struct Directory {
    path: String,
    is_offline: bool,
    is_cordoned: bool,
    /// Negative if unknown.
    free_bytes: i64,
}

impl Directory {
    fn failure(&self, node: i32) -> Option<Failure> {
        let text = || format!("the data directory {} of node {node} is offline", self.path);
        self.is_offline.then(|| Failure::other(text()).help("see `chronik cluster health`"))
    }
}

/// The data directories of a node, and its replicas of the `selected` partitions, or all.
async fn describe(
    client: &Client,
    node: i32,
    selected: Option<&BTreeSet<PartitionName>>,
) -> Result<(Vec<Directory>, Vec<Replica>)> {
    let reply = client
        .broker(node)
        .await?
        .call(&DescribeLogDirsRequest { topics: None, ..Default::default() })
        .await?;
    let response = reply.decode()?;
    Rejection::check(response.error_code, None)
        .map_err(|rejection| rejection.about(format!("data directories of node {node}")))?;

    let mut replicas = BTreeMap::new();
    for dir in &response.results {
        for (topic, log) in
            dir.topics.iter().flat_map(|topic| topic.partitions.iter().map(move |log| (topic, log)))
        {
            let topic = topic.name.to_string();
            let partition = log.partition_index;
            let name = PartitionName::new(topic.as_str(), partition);
            if selected.is_some_and(|selected| !selected.contains(&name)) {
                continue;
            }
            let replica = replicas.entry(name).or_insert(Replica {
                topic,
                partition,
                node,
                ..Replica::default()
            });
            let path = dir.log_dir.to_string();
            let bytes = log.partition_size;
            if log.is_future_key {
                replica.moving_to = Some(path);
                replica.copied_bytes = Some(bytes);
            } else {
                replica.directory = path;
                replica.size_bytes = bytes;
            }
        }
    }

    let dirs = response.results.iter().map(|dir| Directory {
        path: dir.log_dir.to_string(),
        is_offline: dir.error_code != 0,
        is_cordoned: dir.is_cordoned,
        free_bytes: dir.usable_bytes,
    });
    Ok((dirs.collect(), replicas.into_values().collect()))
}

async fn select(client: &Client, topics: &[TopicPart]) -> Result<BTreeSet<PartitionName>> {
    Ok(find(client, topics).await?.into_iter().map(|(name, _)| name).collect())
}

/// The active nodes, or `only` if it is one of them.
async fn nodes(client: &Client, only: Option<i32>) -> Result<Vec<i32>> {
    let metadata = client.metadata(Topics::None).await?;
    let active: Vec<i32> = metadata.brokers.iter().map(|broker| broker.id).collect();
    match only {
        Some(node) if !active.contains(&node) => {
            Err(Failure::new(Exit::NotFound, format!("the cluster has no active node {node}")))
        }
        Some(node) => Ok(vec![node]),
        None => Ok(active),
    }
}

/// The data directory of a node that a user has named. A node lists a relative path of its `log.dirs` as an absolute one.
fn directory<'d>(dirs: &'d [Directory], node: i32, path: &str) -> Result<&'d Directory> {
    let named = Path::new(path);
    let end = named.strip_prefix(".").unwrap_or(named);
    let exact = dirs.iter().find(|dir| Path::new(&dir.path) == named);
    let with_end: Vec<&Directory> =
        dirs.iter().filter(|dir| Path::new(&dir.path).ends_with(end)).collect();
    let is_unique = with_end.len() == 1 && !end.as_os_str().is_empty();

    exact.or(with_end.first().copied().filter(|_| is_unique)).ok_or_else(|| {
        let failure =
            Failure::new(Exit::NotFound, format!("node {node} has no data directory {path}"));
        let paths: Vec<_> = dirs.iter().map(|dir| &*dir.path).collect();
        failure.help(format!("its log.dirs are {}", paths.join(", ")))
    })
}

pub(super) async fn list(context: &Context, args: &DirsArgs) -> Result<()> {
    let client = context.client().await?;
    let selected = select(&client, &args.topics).await?;
    let mut rows = Vec::new();
    let mut offline = None;
    for node in nodes(&client, args.node).await? {
        let (dirs, replicas) = describe(&client, node, Some(&selected)).await?;
        offline = offline.or_else(|| dirs.iter().find_map(|dir| dir.failure(node)));
        rows.extend(replicas);
    }

    rows.sort_by(|a, b| (&a.topic, a.partition, a.node).cmp(&(&b.topic, b.partition, b.node)));
    context.output.rows(&COLUMNS, &rows)?;
    // The list is incomplete without the replicas of an offline directory.
    offline.map_or(Ok(()), Err)
}

pub(super) async fn r#move(context: &Context, args: &MoveDirArgs) -> Result<()> {
    let client = context.client().await?;
    let node = args.node;
    nodes(&client, Some(node)).await?;
    let found = find(&client, &args.topics).await?;
    let selected = found.iter().map(|(name, _)| name.clone()).collect();
    let (dirs, replicas) = describe(&client, node, Some(&selected)).await?;

    let target = directory(&dirs, node, &args.to)?;
    let to = &target.path;
    if let Some(failure) = target.failure(node) {
        return Err(failure);
    }
    // An offline directory does not list its replicas.
    let assigned = found.iter().filter(|(_, partition)| partition.replicas.contains(&node)).count();
    let offline =
        dirs.iter().find_map(|dir| dir.failure(node)).filter(|_| replicas.len() < assigned);
    if replicas.is_empty() {
        if let Some(failure) = offline {
            return Err(failure);
        }
        return Err(Failure::new(
            Exit::NotFound,
            format!("node {node} has no replica of these partitions"),
        ));
    }

    let (replicas, mut in_target): (Vec<_>, Vec<_>) = replicas
        .into_iter()
        .partition(|replica| replica.directory != *to || replica.moving_to.is_some());
    // A replica without records has no files yet, so only a request keeps it in its directory after a restart.
    in_target.retain(|replica| replica.size_bytes == 0 && !target.is_cordoned);
    if replicas.is_empty() {
        if let Some(failure) = offline {
            return Err(failure);
        }
        if !args.dry_run && !in_target.is_empty() {
            context.confirm_change(&format!("Keep the replicas in {to}."), args.yes)?;
            request(&client, node, to, &in_target).await?;
        }
        return context.output.message(&format!("The replicas are in {to} already.\n"));
    }

    let count = replicas.len();
    let size = units::bytes(replicas.iter().map(|replica| replica.size_bytes).sum::<i64>());
    let what = format!("{} ({size}) of node {node} to {to}", plural(count, "replica"));
    if args.dry_run {
        return context.output.message(&format!("Would move {what}.\n"));
    }
    context.confirm_change(&format!("Move {what}."), args.yes)?;

    request(&client, node, to, &in_target).await?;
    let (accepted, mut failures) = request(&client, node, to, &replicas).await?;
    if args.wait {
        failures.extend(wait(&client, node, to, &accepted).await?);
    }

    if failures.len() < count {
        let verb = if args.wait { "Moved" } else { "Moving" };
        let moved = plural(count - failures.len(), "replica");
        context.output.message(&format!("{verb} {moved} of node {node} to {to}.\n"))?;
    }
    let total = count + usize::from(offline.is_some());
    failures.extend(offline);
    Failure::summary(failures, total)
}

/// Requests the moves. Returns those that the node has accepted, and the refusals.
async fn request(
    client: &Client,
    node: i32,
    to: &str,
    replicas: &[Replica],
) -> Result<(BTreeSet<PartitionName>, Vec<Failure>)> {
    let topics = replicas.chunk_by(|a, b| a.topic == b.topic).filter_map(|replicas| {
        let partitions = replicas.iter().map(|replica| replica.partition).collect();
        Some(AlterReplicaLogDirTopic { name: replicas.first()?.topic.as_str().into(), partitions })
    });
    let dirs = vec![AlterReplicaLogDir { path: to.into(), topics: topics.collect() }];
    let reply = client.broker(node).await?.call(&AlterReplicaLogDirsRequest { dirs }).await?;

    let mut accepted = BTreeSet::new();
    let mut failures = Vec::new();
    for topic in &reply.decode()?.results {
        for result in &topic.partitions {
            let topic = &*topic.topic_name;
            let partition = result.partition_index;
            let Err(rejection) = Rejection::check(result.error_code, None) else {
                accepted.insert(PartitionName::new(topic, partition));
                continue;
            };

            let code = rejection.code;
            let failure = Failure::from(rejection.about(format!("{topic}-{partition}")));
            failures.push(match code {
                ErrorCode::KafkaStorageError => {
                    failure.help(format!("check that {to} has enough free space and is writable"))
                }
                ErrorCode::InvalidReplicaAssignment => failure.help(format!(
                    "{to} is cordoned; remove it from cordoned.log.dirs of broker/{node} first"
                )),
                _ => failure,
            });
        }
    }
    Ok((accepted, failures))
}

/// Waits until no replica moves to `to` any more. Returns a failure for each one that is elsewhere.
async fn wait(
    client: &Client,
    node: i32,
    to: &str,
    moving: &BTreeSet<PartitionName>,
) -> Result<Vec<Failure>> {
    loop {
        let (_, replicas) = describe(client, node, Some(moving)).await?;
        if replicas.iter().all(|replica| replica.moving_to.as_deref() != Some(to)) {
            let failed = replicas.iter().filter(|replica| replica.directory != to).map(|replica| {
                let Replica { topic, partition, directory, .. } = replica;
                Failure::other(format!("{topic}-{partition} stays in {directory}")).help(format!(
                    "the move was cancelled or has failed; see the log output of node {node}"
                ))
            });
            return Ok(failed.collect());
        }
        tokio::time::sleep(POLL_INTERVAL).await;
    }
}
