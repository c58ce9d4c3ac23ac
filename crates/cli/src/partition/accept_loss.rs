//! `chronik partition accept-loss`.

use chronik_admin::elections::{self, Loss};
use chronik_client::PartitionName;
use clap::Args;

use super::{TopicPart, find};
use crate::{
    context::Context,
    failure::{Failure, Result},
    reassignment,
    units::plural,
};

/// Arguments of `partition accept-loss`.
#[derive(Args, Debug)]
pub struct AcceptLossArgs {
    /// Only these topics or partitions
    #[arg(value_name = "TOPIC[:PARTITION]")]
    topics: Vec<TopicPart>,
    /// Only list the partitions that may have lost records
    #[arg(long)]
    dry_run: bool,
    /// Do not ask for confirmation
    #[arg(short, long)]
    yes: bool,
}

pub(super) async fn run(context: &Context, args: &AcceptLossArgs) -> Result<()> {
    let client = context.client().await?;
    let mut losses = elections::unaccepted_losses(&client).await?;
    if !args.topics.is_empty() {
        // A misspelled name must not pass for a topic without a loss.
        find(&client, &args.topics).await?;
        losses.retain(|name| {
            args.topics.iter().any(|part| part.contains(&name.topic, name.partition))
        });
    }

    let listed: Vec<_> = losses.iter().map(Loss::from).collect();
    if losses.is_empty() {
        return context.output.object(&listed, || "There is no loss to accept.\n".to_owned());
    }
    let effect = describe(&losses);
    if args.dry_run {
        return context.output.object(&listed, || format!("{effect}\nNothing was changed.\n"));
    }

    // The request names the confirmed partitions, so a loss in another one meanwhile stays a problem.
    context.confirm_loss(&effect, "accept", args.yes)?;
    let results = elections::accept_losses(&client, &losses).await?;

    let successes = results.iter().filter(|(_, result)| result.is_ok());
    let accepted: Vec<_> = successes.map(|(name, _)| Loss::from(name)).collect();
    let count = plural(accepted.len(), "partition");
    context.output.object(&accepted, || format!("Accepted the loss in {count}.\n"))?;
    Failure::summary(reassignment::failures(results), losses.len())
}

/// The effect of the command, with a line for each topic.
fn describe(losses: &[PartitionName]) -> String {
    let count = plural(losses.len(), "partition");
    let mut text = format!(
        "{count} may have lost acknowledged records. The acceptance ends the problem, and restores no record."
    );
    for partitions in losses.chunk_by(|a, b| a.topic == b.topic) {
        let names: Vec<_> = partitions.iter().map(ToString::to_string).collect();
        text += &format!("\n  {}", names.join(", "));
    }
    text
}
