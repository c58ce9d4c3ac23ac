//! `chronik partition drain-dir`: cordons a data directory, and moves all its replicas to the others of its node.

use std::{cmp::Reverse, collections::BTreeMap, time::Duration};

use chronik_admin::settings::{self, Target};
use chronik_client::Client;
use clap::Args;

use super::{Directory, POLL_INTERVAL, Replica, describe, directory, nodes, request, wait};
use crate::{
    context::Context,
    failure::{Failure, Result},
    units::{self, plural},
};

const CORDON_KEY: &str = "cordoned.log.dirs";
/// A node applies a change of its settings within this time.
const CORDON_TIMEOUT: Duration = Duration::from_secs(10);
/// A smaller replica counts as this size, so that empty ones are spread too.
const REPLICA_BYTES_MIN: i64 = 1 << 20;

/// Arguments of `partition drain-dir`.
#[derive(Args, Debug)]
pub struct DrainDirArgs {
    /// One of the log.dirs of the node
    #[arg(value_name = "DIR")]
    dir: String,
    /// The node of the directory
    #[arg(long, value_name = "NODE")]
    node: i32,
    /// Only show how much would move
    #[arg(long)]
    dry_run: bool,
    /// Do not ask for confirmation
    #[arg(short, long)]
    yes: bool,
}

/// Replicas by the directory to which they move.
type Moves = BTreeMap<String, Vec<Replica>>;

pub(in crate::partition) async fn run(context: &Context, args: &DrainDirArgs) -> Result<()> {
    let client = context.client().await?;
    let node = args.node;
    nodes(&client, Some(node)).await?;
    let (dirs, replicas) = describe(&client, node, None).await?;
    let drained = &directory(&dirs, node, &args.dir)?.path;

    let moves = plan(&dirs, replicas, node, drained)?;
    let sizes: Vec<i64> = moves.values().flatten().map(|replica| replica.size_bytes).collect();
    let what = format!(
        "{drained} of node {node}, and move {} ({}) to its other directories",
        plural(sizes.len(), "replica"),
        units::bytes(sizes.iter().sum::<i64>())
    );
    if args.dry_run {
        return context.output.message(&format!("Would cordon {what}.\n"));
    }
    context.confirm_change(&format!("Cordon {what}."), args.yes)?;

    cordon(&client, node, &dirs, drained).await?;
    // Only a list from after the cordon is complete, and only an empty one proves the result.
    loop {
        let (dirs, replicas) = describe(&client, node, None).await?;
        let moves = plan(&dirs, replicas, node, drained)?;
        if moves.is_empty() {
            break;
        }
        if let Err(failure) = carry_out(context, &client, node, &moves).await {
            // The move of a topic that is deleted meanwhile fails, and leaves nothing behind.
            let (dirs, replicas) = describe(&client, node, None).await?;
            if !plan(&dirs, replicas, node, drained)?.is_empty() {
                return Err(failure);
            }
        }
    }

    let is_primary = dirs.first().is_some_and(|first| first.path == *drained);
    let next = if is_primary {
        "It has the metadata log, so it must stay in log.dirs."
    } else {
        "To remove it, see docs/operations.md#remove-a-data-directory."
    };
    context.output.message(&format!(
        "The directory {drained} of node {node} is cordoned and has no replicas. {next}\n"
    ))
}

/// Gives each replica of `drained` to the directory with the most free space, and ends the moves into `drained`.
fn plan(dirs: &[Directory], mut replicas: Vec<Replica>, node: i32, drained: &str) -> Result<Moves> {
    // The list lacks the replicas of an offline directory.
    if let Some(failure) = directory(dirs, node, drained)?.failure(node) {
        return Err(failure);
    }
    let targets =
        dirs.iter().filter(|dir| dir.path != drained && !dir.is_offline && !dir.is_cordoned);
    let mut free: BTreeMap<&str, i64> = targets.map(|dir| (&*dir.path, dir.free_bytes)).collect();
    if free.is_empty() {
        let text =
            format!("node {node} has no other data directory that is online and not cordoned");
        return Err(Failure::other(text).help(format!(
            "add one, or move its replicas to other nodes: chronik cluster drain {node}"
        )));
    }

    let mut moves = Moves::new();
    replicas.sort_by_key(|replica| Reverse(replica.size_bytes));
    for replica in replicas {
        if replica.moving_to.as_deref() == Some(drained) {
            moves.entry(replica.directory.clone()).or_default().push(replica);
        } else if replica.directory == drained {
            // A running move keeps its target, so that a repeated command does not copy again.
            let is_running = |path: &str| replica.moving_to.as_deref() == Some(path);
            let best = free.iter_mut().max_by_key(|(path, bytes)| (is_running(path), **bytes));
            let Some((target, bytes)) = best else { continue };
            *bytes -= replica.size_bytes.max(REPLICA_BYTES_MIN);
            moves.entry((*target).to_owned()).or_default().push(replica);
        }
    }
    Ok(moves)
}

/// Adds `drained` to the cordoned directories, and waits until the node has applied that.
async fn cordon(client: &Client, node: i32, dirs: &[Directory], drained: &str) -> Result<()> {
    if directory(dirs, node, drained)?.is_cordoned {
        return Ok(());
    }

    let target = Target::Broker(node);
    let current = settings::describe_one(client, &target).await?;
    let earlier =
        settings::value(&current, CORDON_KEY).unwrap_or_default().split(',').map(str::trim);
    let entries: Vec<&str> = earlier
        .filter(|entry| *entry != drained && directory(dirs, node, entry).is_ok())
        .chain([drained])
        .collect();
    settings::alter(client, &target, &[(CORDON_KEY.to_owned(), Some(entries.join(",")))], false)
        .await?;

    let applied = async {
        loop {
            let (dirs, _) = describe(client, node, None).await?;
            if directory(&dirs, node, drained)?.is_cordoned {
                return Ok(());
            }
            tokio::time::sleep(POLL_INTERVAL).await;
        }
    };
    tokio::time::timeout(CORDON_TIMEOUT, applied).await.unwrap_or_else(|_| {
        let failure =
            Failure::other(format!("node {node} does not cordon {drained}; nothing has moved"));
        Err(failure.help("check the log of the node, and repeat the command"))
    })
}

/// Requests all moves first, so that they continue if the command is interrupted.
async fn carry_out(context: &Context, client: &Client, node: i32, moves: &Moves) -> Result<()> {
    let mut failures = Vec::new();
    let mut running = Vec::new();
    for (to, replicas) in moves {
        context.output.note(&format!("Moving {} to {to}.", plural(replicas.len(), "replica")));
        let (accepted, refused) = request(client, node, to, replicas).await?;
        failures.extend(refused);
        running.push((to, accepted));
    }

    for (to, accepted) in running {
        failures.extend(wait(client, node, to, &accepted).await?);
    }
    Failure::summary(failures, moves.values().map(Vec::len).sum())
}
