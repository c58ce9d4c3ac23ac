//! `chronik topic trim`.

use std::collections::BTreeMap;

use chronik_admin::{
    trim::{Trim, Trimmed},
    undo,
};
use chronik_client::{Isolation, PartitionName, Position, Rejection};
use chronik_types::ErrorCode;
use clap::Args;

use super::select::find_one;
use crate::{
    context::Context,
    extent::{self, OutOfRange},
    failure::{Failure, Result},
    partition::require_partition,
    position::Place,
    reassignment,
    units::plural,
};

/// Arguments of `topic trim`.
#[derive(Args, Debug)]
pub struct TrimArgs {
    /// The topic
    #[arg(add = clap_complete::ArgValueCandidates::new(crate::completion::topics))]
    name: String,
    /// Delete the records before this offset or time, or all with `end`
    #[arg(long, value_name = "POSITION", allow_hyphen_values = true)]
    before: Place,
    /// Only these partitions
    #[arg(short, long = "partition", value_name = "N", value_delimiter = ',')]
    partitions: Vec<i32>,
    /// Only show what would be deleted
    #[arg(long)]
    dry_run: bool,
    /// Do not ask for confirmation
    #[arg(short, long)]
    yes: bool,
}

pub(super) async fn run(context: &Context, args: &TrimArgs) -> Result<()> {
    let client = context.client().await?;
    let topic = find_one(&client, &args.name).await?;
    args.partitions.iter().try_for_each(|index| require_partition(&topic, *index))?;
    let mut partitions = extent::partitions(&topic);
    partitions.retain(|one| args.partitions.is_empty() || args.partitions.contains(&one.partition));
    let extents = extent::read(&client, &partitions, Isolation::ReadUncommitted).await?;
    let offline = extents.iter().filter(|(_, extent)| extent.end.is_none());
    let without_leader = |(name, _): (&PartitionName, _)| {
        Failure::from(Rejection::from(ErrorCode::LeaderNotAvailable).about(name.to_string()))
    };
    let mut failures: Vec<_> = offline.map(without_leader).collect();
    let mut ends: BTreeMap<PartitionName, i64> =
        extents.iter().filter_map(|(name, extent)| Some((name.clone(), extent.end?))).collect();
    match &args.before {
        Place::Start => ends.clear(),
        Place::End => {}
        Place::Offset(offset) => {
            let short = extent::decisive(&extents).find(|(_, extent)| extent.end < Some(*offset));
            if let Some((partition, extent)) = short {
                return Err(OutOfRange::offset(partition, *offset, extent).into());
            }
            ends.values_mut().for_each(|end| *end = (*end).min(*offset));
        }
        Place::Back(records) => {
            ends.values_mut().for_each(|end| *end = end.saturating_sub(*records))
        }
        Place::Forward(_) => return Err(Failure::usage("`--before` needs an offset or a time")),
        Place::Time(moment) => {
            let time = moment.resolve(context.now());
            let request = ends.keys().map(|name| (name.clone(), Position::Time(time))).collect();
            for (partition, found) in
                client.list_offsets(request, Isolation::ReadUncommitted).await?
            {
                let found = found.map_err(|rejection| rejection.about(partition.to_string()))?;
                if let Some(found) = found {
                    ends.insert(partition, found.offset);
                } else if time > context.now()
                    && extents.get(&partition).is_some_and(|extent| extent.records() > 0)
                {
                    return Err(OutOfRange::future(&partition).into());
                }
            }
        }
    }

    let trim = Trim::plan(&args.name, ends, &extents)?;
    if trim.partitions() == 0 {
        Failure::summary(failures, partitions.len())?;
        return context
            .output
            .message(&format!("{} has no records before that position.\n", args.name));
    }

    let records = trim.records(&client).await;
    let parts = plural(trim.partitions(), "partition");
    let is_shown = args.dry_run || !args.yes;
    let details = if is_shown { trim.details(&client).await? } else { String::new() };
    if args.dry_run {
        context.output.message(&format!("Would delete {records} from {parts}.\n"))?;
        context.output.note(&details);
        return Failure::summary(failures, partitions.len());
    }

    let has_backup = is_shown && undo::check_trim(&client, &args.name).await?;
    let finality = if has_backup { "" } else { " This cannot be undone." };
    let effect = format!(
        "Topic {} will lose {records} in {parts}, the oldest ones.{finality}\n{details}",
        args.name
    );
    context.confirm_loss(&effect, &args.name, args.yes)?;
    let total = trim.partitions() + failures.len();
    let Trimmed { results, undo } = trim.execute(&client).await?;
    let rejected = reassignment::failures(results);
    if rejected.is_empty() {
        let undo = undo.map(|sentence| format!(" {sentence}")).unwrap_or_default();
        context.output.message(&format!("Deleted {records} from {parts}.{undo}\n"))?;
    }
    failures.extend(rejected);
    Failure::summary(failures, total)
}
