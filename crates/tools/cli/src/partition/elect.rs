//! `chronik partition elect`.

use chronik_admin::elections::{self, Election};
use chronik_client::{Partition, PartitionName};
use chronik_types::BrokerId;
use clap::Args;

use super::{TopicPart, find};
use crate::{
    context::Context,
    failure::{Failure, Result},
    reassignment,
    units::plural,
};

/// The number of partitions that are named before an unclean election.
const NAMED_MAX: usize = 20;

/// Arguments of `partition elect`.
#[derive(Args, Debug)]
pub struct ElectArgs {
    /// Only these topics or partitions
    #[arg(value_name = "TOPIC[:PARTITION]")]
    topics: Vec<TopicPart>,
    /// Elect the best running replica for partitions without a leader; records can be lost
    #[arg(long)]
    unclean: bool,
    /// With --unclean, elect the replica on this node for the named partitions; the other replicas discard the records that it lacks
    #[arg(long, value_name = "NODE", requires_all = ["unclean", "topics"], value_parser = clap::value_parser!(i32).range(0..))]
    leader: Option<i32>,
    /// Only show which leaders would change
    #[arg(long)]
    dry_run: bool,
    /// Do not ask for confirmation
    #[arg(short, long)]
    yes: bool,
}

pub(super) async fn run(context: &Context, args: &ElectArgs) -> Result<()> {
    let client = context.client().await?;
    let mut partitions = find(&client, &args.topics).await?;
    partitions.retain(|(_, state)| match args.unclean {
        true => state.leader.is_none(),
        false => state.leader != state.replicas.first().copied(),
    });
    if partitions.is_empty() {
        let leader = if args.unclean { "a leader" } else { "its preferred leader" };
        return context.output.message(&format!("Every partition has {leader}.\n"));
    }
    if let Some(node) = args.leader {
        check_candidate(node, &partitions)?;
    }

    let count = plural(partitions.len(), "partition");
    let choices =
        if args.unclean { unclean_choices(args.leader, &partitions) } else { String::new() };
    if args.dry_run {
        return context.output.message(&format!("Would elect leaders for {count}.{choices}\n"));
    }
    match args.unclean {
        true => {
            let effect = format!(
                "{count} without a leader will get one that may lack records. These are lost permanently.{choices}"
            );
            context.confirm_loss(&effect, "lose records", args.yes)?;
        }
        false => context.confirm_change(&format!("Elect leaders for {count}."), args.yes)?,
    }
    let names: Vec<_> = partitions.iter().map(|(name, _)| name.clone()).collect();
    let election = match args.leader {
        Some(node) => Election::UncleanOf(BrokerId(node)),
        None if args.unclean => Election::Unclean,
        None => Election::Preferred,
    };
    let failures = reassignment::failures(elections::elect(&client, &names, election).await?);
    let elected = partitions.len() - failures.len();
    context.output.message(&format!("Elected leaders for {}.\n", plural(elected, "partition")))?;
    Failure::summary(failures, partitions.len())
}

/// Fails unless `node` runs a replica of each partition.
fn check_candidate(node: i32, partitions: &[(PartitionName, Partition)]) -> Result<()> {
    for (name, state) in partitions {
        let running = running_replicas(state);
        if !running.contains(&node) {
            let text = format!("node {node} has no running replica of {name}");
            let help = format!("Its running replicas are on these nodes: {}.", list(&running));
            return Err(Failure::other(text).help(help));
        }
    }
    Ok(())
}

/// A line for each partition, with the replica that becomes its leader.
fn unclean_choices(leader: Option<i32>, partitions: &[(PartitionName, Partition)]) -> String {
    let line = |(name, state): &(PartitionName, Partition)| match leader {
        Some(node) => format!("\n  {name}: node {node}, even if another replica has more records"),
        None => format!(
            "\n  {name}: the best running replica (nodes: {})",
            list(&running_replicas(state))
        ),
    };

    let mut text: String = partitions.iter().take(NAMED_MAX).map(line).collect();
    if partitions.len() > NAMED_MAX {
        text += &format!("\n  and {} more", partitions.len() - NAMED_MAX);
    }
    text
}

fn running_replicas(state: &Partition) -> Vec<i32> {
    state.replicas.iter().copied().filter(|node| !state.offline.contains(node)).collect()
}

fn list(nodes: &[i32]) -> String {
    match nodes {
        [] => "none".to_owned(),
        _ => nodes.iter().map(i32::to_string).collect::<Vec<_>>().join(", "),
    }
}
