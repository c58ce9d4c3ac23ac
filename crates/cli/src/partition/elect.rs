//! `chronik partition elect`.

use chronik_admin::elections::{self, Election};
use chronik_types::BrokerId;
use clap::Args;

use super::{TopicPart, find};
use crate::{
    context::Context,
    failure::{Failure, Result},
    reassignment,
    units::plural,
};

/// Arguments of `partition elect`.
#[derive(Args, Debug)]
pub struct ElectArgs {
    /// Only these topics or partitions
    #[arg(value_name = "TOPIC[:PARTITION]")]
    topics: Vec<TopicPart>,
    /// Elect the best running replica for partitions without a leader; records can be lost
    #[arg(long)]
    unclean: bool,
    /// With --unclean, elect the replica on this node; the other replicas discard the records that it lacks
    #[arg(long, value_name = "NODE", requires = "unclean", value_parser = clap::value_parser!(i32).range(0..))]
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
    let count = plural(partitions.len(), "partition");
    if args.dry_run {
        return context.output.message(&format!("Would elect leaders for {count}.\n"));
    }
    match args.unclean {
        true => {
            let effect = format!(
                "{count} without a leader will get one that may lack records. These are lost permanently."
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
