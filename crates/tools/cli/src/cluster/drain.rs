//! `chronik cluster drain`.

use chronik_admin::{
    lookup::Unchecked,
    placement::Placement,
    settings::{self, Target},
    throttle,
};
use chronik_client::Client;
use clap::Args;

use super::{Change, find};
use crate::{
    context::Context,
    exit::Exit,
    failure::{Failure, Result},
    output::warn,
    reassignment::{self, Moves},
    units::plural,
};

/// Arguments of `cluster drain`.
#[derive(Args, Debug)]
pub struct DrainArgs {
    #[command(flatten)]
    change: Change,
    /// Show the progress until the node has no replicas
    #[arg(long)]
    wait: bool,
    /// Limit the replication traffic of each broker per second, such as 50MB
    #[arg(long, value_name = "SIZE", value_parser = throttle::parse, requires = "wait")]
    throttle: Option<u64>,
    /// Accept one replica less for partitions that already are on all other brokers
    #[arg(long)]
    reduce_replicas: bool,
}

/// Topics that are created during a drain can get replicas on the node, so it repeats up to this number of times.
const ROUNDS_MAX: usize = 10;

pub(super) async fn run(context: &Context, args: &DrainArgs) -> Result<()> {
    let (client, Change { node, dry_run, yes }) = (context.client().await?, args.change);
    for round in 0..ROUNDS_MAX {
        drain(context, &client, args, yes || round > 0).await?;
        if dry_run || !args.wait || Placement::read(&client).await?.drain(node).is_empty() {
            return Ok(());
        }
    }
    let failure = Failure::new(Exit::Partial, format!("node {node} keeps getting new replicas"));
    Err(failure.help("Pause the creation of topics, and repeat the command."))
}

async fn drain(context: &Context, client: &Client, args: &DrainArgs, yes: bool) -> Result<()> {
    let Change { node, dry_run, .. } = args.change;
    let is_active = find(client, node).await?.fenced == Some(false);
    let placement = Placement::read(client).await?;
    if let Some(obstacle) = placement.obstacle_to_drain(node) {
        return Err(Failure::new(Exit::NotAuthorized, obstacle)
            .help("A drain needs Describe on all topics."));
    }
    warn(&placement.unchecked.warnings());

    let moves = placement.drain(node);
    if moves.is_empty() {
        if is_active && !dry_run {
            keep_empty(client, node).await?;
        }
        reassignment::end_throttle(context, client, args.throttle.is_some() && !dry_run).await?;
        return context.output.message(&format!("Node {node} has no replicas.\n"));
    }
    let not_met = |text: String| Failure::new(Exit::ConditionNotMet, text);
    if moves.iter().any(|one| one.to.is_empty()) {
        let failure = not_met(format!("node {node} is the only active broker"));
        return Err(failure.help("Start another broker, which receives the replicas."));
    }
    let reduced = moves.iter().filter(|one| one.is_reduction()).count();
    if reduced > 0 && !args.reduce_replicas {
        let partitions = plural(reduced, "partition");
        let failure = not_met(format!("no broker can replace node {node} in {partitions}"));
        return Err(failure.help("Start another broker, or add `--reduce-replicas`."));
    }
    let mut moves = Moves::checked(context, client, moves, args.throttle).await?;
    moves.leaving = Some(node);
    if dry_run {
        context.output.message(&moves.plan())?;
        return Ok(moves.result()?);
    }
    let effect = format!("{} of node {node} to other brokers.", moves.partitions());
    context.confirm_change(&format!("Move {effect}"), yes)?;
    if is_active {
        keep_empty(client, node).await?;
    }
    let moves = moves.start().await?;
    context.output.message(&format!("Moving {effect}\n"))?;
    if args.wait {
        return Ok(moves.complete().await?);
    }
    context.output.note("The same command with `--wait` shows the progress.");
    Ok(moves.result()?)
}

/// Ends the claim of a new node to its share, with which the controller would fill it again.
async fn keep_empty(client: &Client, node: i32) -> Result<()> {
    const STATE: &str = "auto.partition.rebalance.state";
    let target = Target::Broker(node);
    // A drain does not need the right to describe settings.
    let mut unchecked = Unchecked::default();
    let what = format!("whether the cluster will fill node {node} again");
    let current = settings::look_up(client, &target).await.or_note(&what, &mut unchecked);
    warn(&unchecked.warnings());

    let new = match current.as_ref().and_then(|current| settings::value(current, STATE)) {
        Some("waiting") => None,
        // The controller removes its throttle when the moves have ended.
        Some("partly-moving") => Some("moving".to_owned()),
        _ => return Ok(()),
    };
    Ok(settings::alter(client, &target, &[(STATE.to_owned(), new)], false).await?)
}
