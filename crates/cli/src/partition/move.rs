//! `chronik partition move`.

use chronik_admin::reassignments::{self, Reassignment};
use clap::Args;

use super::{TopicPart, find};
use crate::{
    context::Context,
    failure::Result,
    reassignment::{self, parse_throttle},
};

/// Arguments of `partition move`.
#[derive(Args, Debug)]
pub struct MoveArgs {
    /// Topics or partitions
    #[arg(required = true, value_name = "TOPIC[:PARTITION]")]
    topics: Vec<TopicPart>,
    /// Brokers that receive the replicas. A single partition gets a replica on each, the first as leader;
    /// the partitions of a topic keep their number of replicas and are distributed
    #[arg(
        long,
        value_name = "BROKER,…",
        value_delimiter = ',',
        required_unless_present = "cancel"
    )]
    to: Vec<i32>,
    /// Limit the replication traffic of each broker per second, such as 50MB
    #[arg(long, value_name = "SIZE", value_parser = parse_throttle)]
    throttle: Option<u64>,
    /// Cancel moves that are in progress
    #[arg(long, conflicts_with_all = ["to", "throttle"])]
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
    if args.cancel {
        context.confirm_change("Cancel the moves.", args.yes)?;
        let names: Vec<_> = partitions.into_iter().map(|(name, _)| name).collect();
        reassignment::check(reassignments::cancel(&client, &names).await?)?;
        return context.output.text("Cancelled.\n");
    }
    let is_exact = args.topics.iter().all(|part| part.partition.is_some());
    let mut moves = Vec::new();
    for (name, state) in partitions {
        let replicas = match is_exact {
            true => args.to.clone(),
            false => distribute(&args.to, name.partition, state.replicas.len()),
        };
        if replicas != state.replicas {
            moves.push(Reassignment { name, from: state.replicas, to: replicas });
        }
    }
    let plan = reassignment::plan(&moves);
    if moves.is_empty() {
        return context.output.text("All replicas are there already.\n");
    }
    if args.dry_run {
        return context.output.text(&plan);
    }
    context.confirm_change(plan.trim_end(), args.yes)?;
    reassignment::start(&client, &moves, args.throttle).await?;
    context.output.text(&plan)?;
    reassignment::complete(context, &client, &moves, args.throttle).await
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
