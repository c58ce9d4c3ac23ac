//! `chronik group seek`.

use std::{collections::BTreeMap, path::PathBuf, str::FromStr};

use chronik_admin::groups::{self, Destination, Move};
use chronik_client::{Client, GroupPositions, GroupType, PartitionName};
use chronik_types::Timestamp;
use clap::Args;
use serde::Deserialize;

use crate::{
    columns::{Align, Cell, Column, table},
    context::Context,
    exit::Exit,
    failure::{Failure, Result},
    files,
    output::warn,
    partition::{TopicPart, find},
    position::Place,
    units::{count, plural},
};

/// Size limit of a file with offsets.
const FILE_BYTES_MAX: u64 = 64 << 20;

const AFTER_HELP: &str = "\
Positions: start, end, an offset, a time such as 15m or 2026-01-31T08:00Z, +N or -N records from the
committed offset, or a file that was written by `chronik group describe GROUP -f json`.

A share group gets new start offsets, and delivers all records after them again.";

/// Arguments of `group seek`.
#[derive(Args, Debug)]
#[command(after_help = AFTER_HELP)]
pub struct SeekArgs {
    /// The group, which must not have members
    #[arg(value_name = "GROUP", add = clap_complete::ArgValueCandidates::new(crate::completion::groups))]
    group: String,
    /// New position
    #[arg(long, value_name = "POSITION", allow_hyphen_values = true)]
    to: Target,
    /// Only this topic, or one partition of it; the group needs no committed offsets for it
    #[arg(long = "topic", value_name = "TOPIC[:PARTITION]")]
    topics: Vec<TopicPart>,
    /// Create a share group if the group does not exist
    #[arg(long)]
    share: bool,
    /// Only show the new offsets
    #[arg(long)]
    dry_run: bool,
    /// Do not ask for confirmation
    #[arg(short, long)]
    yes: bool,
}

#[derive(Clone, Debug)]
enum Target {
    Place(Place),
    File(PathBuf),
}

impl FromStr for Target {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        match text.parse() {
            Ok(place) => Ok(Self::Place(place)),
            Err(_) if text == "-" || text.contains(['/', '.']) => Ok(Self::File(text.into())),
            Err(reason) => Err(reason),
        }
    }
}

pub(crate) const COLUMNS: [Column<Move>; 5] = [
    Column { title: "TOPIC", align: Align::Left, cell: |row| row.topic.as_str().into() },
    Column {
        title: "PARTITION",
        align: Align::Right,
        cell: |row| row.partition.to_string().into(),
    },
    Column { title: "OLD", align: Align::Right, cell: |row| Cell::known(row.old) },
    Column { title: "NEW", align: Align::Right, cell: |row| row.new.to_string().into() },
    Column {
        title: "EFFECT",
        align: Align::Left,
        cell: |row| match row.difference {
            Some(0) if row.old == Some(row.new) => "unchanged".into(),
            Some(0) => "same records".into(),
            Some(skipped) if skipped > 0 => format!("{} skipped", count(skipped)).into(),
            Some(repeated) => format!("{} repeated", count(-repeated)).into(),
            None => "first offset".into(),
        },
    },
];

pub(super) async fn run(context: &Context, args: &SeekArgs) -> Result<()> {
    let client = context.client().await?;
    let default = if args.share { GroupType::Share } else { GroupType::Classic };
    let (kind, committed) = groups::find(&client, &args.group, default).await?;
    if args.share && kind != GroupType::Share {
        let text = format!("group {} is a {} group, not a share group", args.group, kind.name());
        return Err(Failure::other(text).help("A share group needs a name of its own."));
    }
    let partitions = partitions(&client, args, kind, &committed).await?;
    let moves = match &args.to {
        Target::File(path) => {
            let saved = read_file(context, path, &args.topics)?;
            groups::plan_restore(&client, &saved, &committed).await??
        }
        Target::Place(place) => {
            let to = destination(place, context.now());
            groups::plan_seek(&client, to, &partitions, &committed).await??
        }
    };
    if moves.is_empty() {
        return Err(Failure::new(Exit::NotFound, "the file has no offsets of these partitions"));
    }
    if args.dry_run {
        warn(groups::warning_of_members(&client, &args.group, None).await?.as_slice());
        return context.output.rows(&COLUMNS, &moves);
    }
    let preview = table(&COLUMNS, &moves, context.output.width());
    context.confirm_loss(&format!("{preview}\nMove group {}?", args.group), "yes", args.yes)?;
    let results = groups::commit(&client, &args.group, kind, &moves).await?;
    let total = results.len();
    let failures = results.into_iter().filter_map(|(partition, result)| {
        let rejection = result.err()?;
        Some(Failure::from(rejection.about(format!("group {}, {partition}", args.group))))
    });
    let failures: Vec<_> = failures.collect();
    if failures.is_empty() {
        context.output.rows(&COLUMNS, &moves)?;
        let parts = plural(total, "partition");
        context.output.note(&format!("Moved group {} in {parts}.", args.group));
    }
    Failure::summary(failures, total)
}

pub(crate) fn destination(place: &Place, now: Timestamp) -> Destination {
    match place {
        Place::Start => Destination::Start,
        Place::End => Destination::End,
        Place::Offset(offset) => Destination::Offset(*offset),
        Place::Back(records) => Destination::Relative(-records),
        Place::Forward(records) => Destination::Relative(*records),
        Place::Time(moment) => Destination::Time(moment.resolve(now)),
    }
}

/// The selected partitions; without selection, those with committed offsets.
async fn partitions(
    client: &Client,
    args: &SeekArgs,
    kind: GroupType,
    committed: &GroupPositions,
) -> Result<Vec<PartitionName>> {
    if args.topics.is_empty() {
        if committed.is_empty() && matches!(args.to, Target::Place(_)) {
            let message = format!("group {} has no {}", args.group, groups::offsets_name(kind));
            return Err(Failure::new(Exit::NotFound, message)
                .help("Add `--topic TOPIC` to create the first ones."));
        }
        return Ok(committed.keys().cloned().collect());
    }
    Ok(find(client, &args.topics).await?.into_iter().map(|(name, _)| name).collect())
}

/// The part of the JSON output of `group describe` that contains offsets.
#[derive(Deserialize)]
struct SavedGroup {
    partitions: Vec<SavedOffset>,
}

#[derive(Deserialize)]
struct SavedOffset {
    topic: String,
    partition: i32,
    committed: i64,
}

fn read_file(
    context: &Context,
    path: &std::path::Path,
    topics: &[TopicPart],
) -> Result<BTreeMap<PartitionName, i64>> {
    let failed = |reason: String| Failure::other(format!("{}: {reason}", path.display()));
    let text = files::read_text(&context.env, path, FILE_BYTES_MAX);
    let text = text.map_err(|error| failed(error.to_string()))?;
    let saved: SavedGroup =
        serde_json::from_str(&text).map_err(|error| failed(error.to_string()))?;
    let is_selected = |one: &SavedOffset| {
        topics.is_empty() || topics.iter().any(|part| part.contains(&one.topic, one.partition))
    };
    let selected = saved.partitions.into_iter().filter(is_selected);
    Ok(selected.map(|one| (PartitionName::new(one.topic, one.partition), one.committed)).collect())
}
