//! `chronik partition accept-loss`.

use std::collections::BTreeSet;

use chronik_admin::{
    elections::{self, Loss},
    groups, lag,
};
use chronik_client::{Client, PartitionName};
use clap::Args;

use super::{TopicPart, find};
use crate::{
    context::Context,
    exit::Exit,
    failure::{Failure, Result},
    output::warn,
    reassignment,
    records::highlight::printable,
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
    /// Accept although groups can have read these partitions, because you have checked their offsets
    #[arg(long)]
    keep_offsets: bool,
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
    let readers = Readers::find(&client, &losses).await?;
    warn(&readers.warnings);
    if args.dry_run {
        return context.output.object(&listed, || format!("{effect}\nNothing was changed.\n"));
    }

    if !args.keep_offsets {
        readers.check()?;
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

/// The groups with offsets in the affected partitions. New records get the offsets of the lost ones, so a group that has
/// read those would skip them.
struct Readers {
    warnings: Vec<String>,
    /// Each can be too far, also below the end: producers can have passed its offset since the loss.
    groups: Vec<String>,
    /// Whether the offsets of all groups were read.
    is_complete: bool,
}

impl Readers {
    async fn find(client: &Client, losses: &[PartitionName]) -> Result<Self> {
        let mut positions =
            groups::positions_of_listed(client, &client.list_groups().await?).await?;
        groups::check_visibility(client, &mut positions.unchecked).await?;
        let affected = BTreeSet::from_iter(losses);
        positions.groups.retain(|_, offsets| {
            offsets
                .retain(|partition, position| affected.contains(partition) && position.offset > 0);
            !offsets.is_empty()
        });

        let mut readers = Self {
            warnings: positions.unchecked.warnings(),
            groups: Vec::new(),
            is_complete: positions.unchecked.is_empty() && !positions.lacks_groups,
        };
        if positions.lacks_groups {
            readers
                .warnings
                .push("some groups are unchecked, because a coordinator is missing.".to_owned());
        }
        for (group, partitions) in lag::read(client, &positions.groups).await? {
            let group = printable(group.as_bytes());
            let finding = match partitions.iter().find(|partition| partition.is_beyond_end()) {
                Some(partition) => format!("is beyond the end of {}", partition.name()),
                None => "has read an affected partition".to_owned(),
            };
            readers.warnings.push(format!("group {group} {finding}, and can skip new records."));
            readers.groups.push(group);
        }
        Ok(readers)
    }

    /// The problem is the only reminder of a group that would skip records.
    fn check(&self) -> Result<()> {
        if !self.groups.is_empty() {
            let text = format!("these groups can skip new records: {}", self.groups.join(", "));
            let help = "Move each back with `chronik group seek GROUP --topic TOPIC:PARTITION --to start`. When the \
                        offsets are right, repeat this command with `--keep-offsets`.";
            return Err(Failure::new(Exit::ConditionNotMet, text).help(help));
        }

        if !self.is_complete {
            let text =
                "the offsets of some groups cannot be read, and such a group can skip new records";
            let help = "Repeat this command when all nodes run, as a user who may describe all groups. If you have \
                        checked the offsets yourself, add `--keep-offsets`.";
            return Err(Failure::new(Exit::ConditionNotMet, text).help(help));
        }
        Ok(())
    }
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
