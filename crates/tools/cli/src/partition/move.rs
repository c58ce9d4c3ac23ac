//! `chronik partition move`.

use chronik_admin::{
    reassignments::{self, Reassignment},
    throttle,
};
use chronik_client::{Client, Topics};
use clap::Args;

use super::{TopicPart, find};
use crate::{
    context::Context,
    exit::Exit,
    failure::{Failure, Result},
    reassignment::{self, Moves},
    units::plural,
};

/// Arguments of `partition move`.
#[derive(Args, Debug)]
pub struct MoveArgs {
    /// Topics or partitions
    #[arg(required = true, value_name = "TOPIC[:PARTITION]")]
    topics: Vec<TopicPart>,
    /// Brokers that receive the replicas. A single partition gets a replica on each, the first as preferred leader;
    /// the partitions of a topic are distributed, and keep their number of replicas without `--replicas`
    #[arg(
        long,
        value_name = "BROKER,…",
        value_delimiter = ',',
        required_unless_present = "cancel"
    )]
    to: Vec<i32>,
    /// New number of replicas of the partitions of a topic
    #[arg(short, long, value_name = "N", value_parser = clap::value_parser!(u16).range(1..))]
    replicas: Option<u16>,
    /// Limit the replication traffic of each broker per second, such as 50MB
    #[arg(long, value_name = "SIZE", value_parser = throttle::parse)]
    throttle: Option<u64>,
    /// Cancel moves that are in progress
    #[arg(long, conflicts_with_all = ["to", "replicas", "throttle"])]
    cancel: bool,
    /// Only show the new replicas
    #[arg(long)]
    dry_run: bool,
    /// Do not ask for confirmation
    #[arg(short, long)]
    yes: bool,
}

pub(super) async fn run(context: &Context, args: &MoveArgs) -> Result<()> {
    let client = context.client().await?;
    let partitions = find(&client, &args.topics).await?;
    let mut ongoing = reassignments::ongoing(&client).await?;
    if args.cancel {
        let moves: Vec<_> =
            partitions.iter().filter_map(|(name, _)| ongoing.remove(name)).collect();
        return reassignment::cancel(context, &client, &moves, args.dry_run, args.yes).await;
    }
    check_brokers(&client, args).await?;
    let (mut moves, mut kept) = (Vec::new(), None);
    let mut unused = args.to.clone();
    for (name, state) in partitions {
        let (from, to) = (state.replicas.clone(), state.replicas);
        let mut one = ongoing.remove(&name).unwrap_or(Reassignment { name, from, to });
        let is_named = |part: &TopicPart| {
            *part.topic == *one.name.topic && part.partition == Some(one.name.partition)
        };
        let is_exact = args.topics.iter().any(is_named);
        let count = if is_exact { args.to.len() } else { one.to.len() };
        let count = args.replicas.map_or(count, usize::from);
        if count > args.to.len() {
            let (has, named) = (plural(count, "replica"), plural(args.to.len(), "broker"));
            let failure =
                Failure::usage(format!("{} needs {has}, but `--to` names {named}", one.name));
            return Err(failure.help("Name more brokers, or set a lower number with `--replicas`."));
        }
        if count < args.to.len() && args.replicas.is_none() {
            kept = Some(count);
        }
        let is_moving = one.from != one.to;
        one.to = distribute(&args.to, if is_exact { 0 } else { one.name.partition }, count);
        unused.retain(|id| !one.to.contains(id));
        if is_moving || one.from != one.to {
            moves.push(one);
        }
    }
    if let Some(count) = kept {
        let text = format!("each partition keeps its {}", plural(count, "replica"));
        let help =
            format!("`--replicas {}` puts a replica on each of these brokers.", args.to.len());
        if let (true, Some(id)) = (moves.is_empty(), unused.first()) {
            let text = format!("broker {id} receives no replica, because {text}");
            return Err(Failure::new(Exit::ConditionNotMet, text).help(help));
        }
        context.output.note(&format!("No replicas are added: {text}. {help}"));
    }
    if moves.is_empty() {
        reassignment::end_throttle(context, &client, args.throttle.is_some() && !args.dry_run)
            .await?;
        return context.output.message("All replicas are there already.\n");
    }
    let moves = Moves::checked(context, &client, moves, args.throttle).await?;
    let plan = moves.plan();
    if args.dry_run {
        context.output.message(&plan)?;
        return Ok(moves.result()?);
    }
    context.confirm_change(plan.trim_end(), args.yes)?;
    let moves = moves.start().await?;
    context.output.message(&plan)?;
    Ok(moves.complete().await?)
}

async fn check_brokers(client: &Client, args: &MoveArgs) -> Result<()> {
    let is_repeated = |id: &&i32| args.to.iter().filter(|other| other == id).count() > 1;
    if let Some(id) = args.to.iter().find(is_repeated) {
        return Err(Failure::usage(format!("`--to` names broker {id} twice")));
    }
    let metadata = client.metadata(Topics::None).await?;
    let nodes = chronik_admin::status::read_nodes(client, &metadata).await?.nodes;
    match args.to.iter().find(|id| !nodes.iter().any(|node| node.broker && node.id == **id)) {
        Some(id) => Err(Failure::new(Exit::NotFound, format!("the cluster has no broker {id}"))
            .help("`chronik cluster status` shows all nodes.")),
        None => Ok(()),
    }
}

/// The replicas of one partition of a topic: consecutive brokers, starting at another one for each partition.
fn distribute(brokers: &[i32], partition: i32, replicas: usize) -> Vec<i32> {
    let first = usize::try_from(partition).unwrap_or(0) % brokers.len().max(1);
    brokers.iter().cycle().skip(first).take(replicas.min(brokers.len())).copied().collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn partitions_of_a_topic_have_different_leaders() {
        let all: Vec<_> = (0..4).map(|partition| distribute(&[1, 2, 3], partition, 2)).collect();
        assert_eq!(all, [[1, 2], [2, 3], [3, 1], [1, 2]]);
        assert_eq!(distribute(&[4], 5, 3), [4]);
    }
}
