//! `kafka-consumer-groups --reset-offsets`. As in Kafka, an offset outside a partition becomes its start or end.

use std::{collections::BTreeSet, path::PathBuf};

use chronik_admin::{
    extent,
    groups::{self, Move},
};
use chronik_cli::Failure;
use chronik_client::{
    Client, Error, GroupType, Isolation, PartitionName, Position, Rejection, Topics,
};
use chronik_types::{ErrorCode, Timestamp};
use clap::ArgGroup;
use jiff::Span;

use super::{
    Args,
    offset_file::{self, Offsets, OffsetsByGroup},
};
use crate::{
    Result,
    output::{fail_if_any, join, note, print, print_table},
    time,
};

const OTHER_ACTIONS: [&str; 4] = ["list", "describe", "delete", "delete_offsets"];

#[derive(clap::Args)]
#[command(group(ArgGroup::new("destination").conflicts_with_all(OTHER_ACTIONS)))]
pub(super) struct ResetArgs {
    #[arg(long, group = "destination")]
    to_earliest: bool,
    #[arg(long, group = "destination")]
    to_latest: bool,
    /// The committed offset, or the end of a partition without one
    #[arg(long, group = "destination")]
    to_current: bool,
    #[arg(long, group = "destination", allow_negative_numbers = true)]
    to_offset: Option<i64>,
    #[arg(long, group = "destination", allow_negative_numbers = true)]
    shift_by: Option<i64>,
    /// YYYY-MM-DDTHH:MM:SS.SSS, by default in UTC
    #[arg(long, group = "destination", value_parser = time::parse)]
    to_datetime: Option<Timestamp>,
    /// PnDTnHnMnS
    #[arg(long, group = "destination")]
    by_duration: Option<Span>,
    /// The offsets in a file of --export
    #[arg(long, group = "destination", value_name = "FILE")]
    from_file: Option<PathBuf>,

    /// Print the new offsets as CSV
    #[arg(long, conflicts_with_all = OTHER_ACTIONS)]
    export: bool,
    #[arg(long)]
    execute: bool,
    // Refused with a deletion, which would be carried out.
    #[arg(long, conflicts_with_all = OTHER_ACTIONS, conflicts_with = "execute")]
    dry_run: bool,
}

struct Plan<'a> {
    group: &'a str,
    moves: Vec<Move>,
}

pub(super) async fn run(client: &Client, args: &Args, names: &[String]) -> Result {
    let reset = &args.reset;
    if !reset.execute && !reset.dry_run {
        note("WARN: No action will be performed as the --execute option is missing.");
    }
    let file = read_file(args, names)?;

    // All groups are planned first, so that a mistake in the last one changes none.
    let mut plans = Vec::new();
    let mut refusals = Vec::new();
    for group in names {
        let state = groups::describe(client, group).await?.map(|found| found.state);
        if let Some(state) = state.filter(|state| state != "Empty") {
            refusals.push(format!(
                "Assignments can only be reset if the group '{group}' is inactive, \
                 but the current state is {state}."
            ));
            continue;
        }

        let of_file = file.as_ref().and_then(|file| file.get(group));
        if file.is_some() && of_file.is_none() {
            refusals.push(format!("No reset plan for group {group} found."));
            continue;
        }
        plans.push(Plan { group, moves: plan(client, args, group, of_file).await? });
    }

    let mut errors = Vec::new();
    for refusal in refusals {
        // Kafka's line would make an exported file unreadable, and a file that lacks a group is no backup.
        if reset.export {
            errors.push(Failure::other(refusal));
        } else {
            print(&format!("\nError: {refusal}"))?;
        }
    }

    if reset.execute {
        for plan in &mut plans {
            errors.extend(plan.commit(client).await.into_iter().map(Failure::from));
        }
    }

    print_plans(args, &plans)?;
    fail_if_any(errors)
}

/// The group of a file without the column for groups.
fn only_group(args: &Args) -> Option<&str> {
    if let [group] = &args.group[..] { Some(group) } else { None }
}

fn read_file(args: &Args, names: &[String]) -> Result<Option<OffsetsByGroup>> {
    let Some(path) = &args.reset.from_file else { return Ok(None) };
    let file = offset_file::read(path, only_group(args))?;

    if !args.topic.is_empty() {
        note("--topic has no effect: as in Kafka, --from-file moves all partitions in the file.");
    }
    let others = join(file.keys().filter(|group| !names.contains(group)), ", ");
    if !others.is_empty() {
        note(&format!(
            "These groups in the file are not reset, because no --group names them: {others}"
        ));
    }
    Ok(Some(file))
}

async fn plan(
    client: &Client,
    args: &Args,
    group: &str,
    of_file: Option<&Offsets>,
) -> Result<Vec<Move>> {
    let reset = &args.reset;
    let (_, committed) = groups::find(client, group, GroupType::Classic).await?;

    let mut partitions = BTreeSet::new();
    if let Some(offsets) = of_file {
        partitions.extend(offsets.keys().cloned());
    } else if args.all_topics {
        partitions.extend(committed.keys().cloned());
    } else {
        for selection in &args.topic {
            partitions.extend(selection.partitions(client).await?);
        }
    }
    if partitions.is_empty() {
        note(&format!("The group '{group}' has no offsets. Check its name, or use --topic."));
        return Ok(Vec::new());
    }
    let partitions = Vec::from_iter(partitions);
    require_existence(client, &partitions).await?;

    let by_time = offsets_by_time(client, reset, &partitions).await?;
    let listed = of_file.unwrap_or(&by_time);

    let mut moves = Vec::new();
    for (name, extent) in extent::read(client, &partitions, Isolation::ReadUncommitted).await? {
        let offline = || Rejection::from(ErrorCode::LeaderNotAvailable).about(name.to_string());
        let start = extent.start.ok_or_else(offline)?;
        let end = extent.end.ok_or_else(offline)?;
        let old = committed.get(&name).map(|position| position.offset);

        let no_offset = || Failure::other(format!("{name} has no offset to shift"));
        let requested = match reset.shift_by {
            Some(shift) => old.ok_or_else(no_offset)?.saturating_add(shift),
            None if reset.to_earliest => start,
            None if reset.to_current => old.unwrap_or(end),
            None => reset.to_offset.or(listed.get(&name).copied()).unwrap_or(end),
        };

        // --to-current makes backups, which must have the offsets as they are.
        let new = if reset.to_current { requested } else { requested.min(end).max(start) };
        if new != requested {
            note(&format!("{name} has no offset {requested}; the nearest one is {new}."));
        }
        let topic = name.topic.to_string();
        moves.push(Move { topic, partition: name.partition, old, new, difference: None });
    }
    Ok(moves)
}

/// Without this check, a missing partition would be reported as one without a leader.
async fn require_existence(client: &Client, partitions: &[PartitionName]) -> Result {
    let topics = BTreeSet::from_iter(partitions.iter().map(|name| &*name.topic));
    let metadata = client.metadata(Topics::Named(&Vec::from_iter(topics))).await?;
    let existing = BTreeSet::from_iter(metadata.topics.iter().flat_map(extent::partitions));

    match partitions.iter().find(|name| !existing.contains(name)) {
        Some(name) => Err(Failure::other(format!("the partition {name} does not exist"))),
        None => Ok(()),
    }
}

/// The offsets for `--to-datetime` and `--by-duration`, except in partitions without a later record.
async fn offsets_by_time(
    client: &Client,
    reset: &ResetArgs,
    partitions: &[PartitionName],
) -> Result<Offsets> {
    let mut offsets = Offsets::new();
    let ago = reset.by_duration.map(|span| time::before(client.env().clock.wall(), span));
    let Some(time) = ago.transpose()?.or(reset.to_datetime) else { return Ok(offsets) };

    let request = partitions.iter().map(|name| (name.clone(), Position::Time(time))).collect();
    for (name, found) in client.list_offsets(request, Isolation::ReadUncommitted).await? {
        if let Some(found) = found.map_err(|rejection| rejection.about(name.to_string()))? {
            offsets.insert(name, found.offset);
            continue;
        }

        let PartitionName { topic, partition } = name;
        let warning = format!(
            "Warn: Partition {partition} from topic {topic} is empty. \
             Falling back to latest known offset."
        );
        // The warning would make an exported file unreadable.
        if reset.export { note(&warning) } else { print(&warning)? }
    }
    Ok(offsets)
}

impl Plan<'_> {
    /// Keeps the moves that are confirmed, and returns the errors of the others.
    async fn commit(&mut self, client: &Client) -> Vec<Error> {
        if self.moves.is_empty() {
            return Vec::new();
        }
        let results =
            match groups::commit(client, self.group, GroupType::Classic, &self.moves).await {
                Ok(results) => results,
                Err(error) => {
                    self.moves.clear();
                    return vec![error];
                }
            };

        let mut errors = Vec::new();
        for (name, result) in results {
            let Err(rejection) = result else { continue };
            self.moves.retain(|one| one.partition != name.partition || *one.topic != *name.topic);
            errors.push(rejection.about(format!("group {}, {name}", self.group)));
        }
        errors
    }
}

fn print_plans(args: &Args, plans: &[Plan<'_>]) -> Result {
    let mut moves = plans.iter().flat_map(|plan| plan.moves.iter().map(|one| (plan.group, one)));
    if args.reset.export {
        let has_groups = only_group(args).is_none();
        return moves.try_for_each(|(group, one)| {
            print(&offset_file::format_line(has_groups.then_some(group), one))
        });
    }

    let rows = moves.map(|(group, one)| {
        vec![
            ("GROUP", group.to_owned()),
            ("TOPIC", one.topic.clone()),
            ("PARTITION", one.partition.to_string()),
            ("NEW-OFFSET", one.new.to_string()),
        ]
    });
    print_table(&Vec::from_iter(rows))
}
