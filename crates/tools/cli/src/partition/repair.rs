//! `chronik partition verify` and `chronik partition repair`.

mod checks;

use chronik_client::{Client, PartitionName, Topics};
use chronik_protocol::messages::DescribeLogDirsRequest;
use clap::Args;

use self::checks::{Checks, Damage, Replica, Transaction};
use super::{TopicPart, find};
use crate::{
    columns::{Align, Cell, Column},
    context::Context,
    exit::Exit,
    failure::{Failure, Result},
    output::write_error,
    style,
    units::{self, plural},
};

/// Arguments of `partition verify`.
#[derive(Args, Debug)]
pub struct VerifyArgs {
    /// Only these topics or partitions
    #[arg(value_name = "TOPIC[:PARTITION]")]
    topics: Vec<TopicPart>,
}

/// Arguments of `partition repair`.
#[derive(Args, Debug)]
pub struct RepairArgs {
    /// The topic or partition
    #[arg(value_name = "TOPIC[:PARTITION]")]
    topic: TopicPart,
    /// Give up the records that no replica has, so that consumers continue after them
    #[arg(long)]
    skip: bool,
    /// Only show what --skip would give up; damage for which a copy exists is still repaired
    #[arg(long, requires = "skip")]
    dry_run: bool,
    /// Do not ask for confirmation
    #[arg(short, long)]
    yes: bool,
}

const COLUMNS: [Column<Replica>; 4] = [
    Column { title: "TOPIC", align: Align::Left, cell: |row| row.topic.as_str().into() },
    Column {
        title: "PARTITION",
        align: Align::Right,
        cell: |row| row.partition.to_string().into(),
    },
    Column { title: "NODE", align: Align::Right, cell: |row| row.node.to_string().into() },
    Column { title: "RESULT", align: Align::Left, cell: result },
];

fn result(row: &Replica) -> Cell {
    let records = |count| plural(usize::try_from(count).unwrap_or(0), "record");
    let mut parts = Vec::new();
    if row.repaired_records > 0 {
        parts.push(format!("{} repaired", records(row.repaired_records)));
    }
    if row.skipped_records > 0 {
        parts.push(format!("{} skipped", records(row.skipped_records)));
    }
    if row.damage.is_empty() {
        return parts.join(", ").into();
    }
    parts.push("damaged".to_owned());
    Cell::new(parts.join(", "), style::BAD)
}

pub(super) async fn verify(context: &Context, args: &VerifyArgs) -> Result<()> {
    let client = context.client().await?;
    let mut checks = Checks::of(&find(&client, &args.topics).await?);
    if args.topics.is_empty() {
        let metadata = client.metadata(Topics::None).await?;
        checks.add_metadata_logs(metadata.brokers.iter().map(|broker| broker.id));
    }

    context.output.note("Reading all segments. The nodes continue if this command ends.");
    checks.run(&client, DescribeLogDirsRequest::VERIFY).await?;

    let bytes = units::bytes(checks.replicas().map(|replica| replica.checked_bytes).sum());
    let replicas = plural(checks.replicas().count(), "replica");
    for (node, place) in &checks.repaired_journals {
        write_error(&format!(
            "Repaired the journal of node {node}, which had damage in {place}.\n"
        ));
    }
    let damaged_journal = checks.damaged_journals.pop_first();

    let is_intact = checks.is_complete()
        && damaged_journal.is_none()
        && checks.repaired_journals.is_empty()
        && checks.replicas().all(|replica| replica.damage.is_empty());
    let result = if is_intact { " They are intact." } else { "" };
    finish(
        context,
        checks,
        &format!("Checked {replicas} with {bytes} in segments and journals.{result}"),
    )?;

    let Some((node, place)) = damaged_journal else { return Ok(()) };
    let message = format!("the journal of node {node} is still damaged: {place}");
    let help = "do not stop that node; it repeats the repair when the problems of \
                `chronik cluster health` are resolved";
    Err(Failure::new(Exit::ConditionNotMet, message).help(help))
}

pub(super) async fn repair(context: &Context, args: &RepairArgs) -> Result<()> {
    let client = context.client().await?;
    let mut checks = Checks::of(&find(&client, std::slice::from_ref(&args.topic)).await?);
    checks.run(&client, DescribeLogDirsRequest::REPAIR).await?;
    if args.skip {
        skip(context, &client, &mut checks, args).await?;
    }
    let summary = match checks.replicas().any(Replica::is_noteworthy) {
        true => "",
        false => "No damage is known. `chronik partition verify` searches for it.",
    };
    finish(context, checks, summary)
}

/// Skips on one replica after the other, so that the later ones copy its placeholders.
async fn skip(
    context: &Context,
    client: &Client,
    checks: &mut Checks,
    args: &RepairArgs,
) -> Result<()> {
    let mut lost = Vec::new();
    let mut effect = "No replica has these records. They will be lost permanently:".to_owned();
    for replica in checks.replicas() {
        let ranges = || replica.damage.iter().filter(|damage| damage.is_lost);
        let first = ranges().filter_map(|damage| damage.first_offset).min();
        let end = ranges().filter_map(|damage| damage.end_offset).max();
        let Some((first, end)) = first.zip(end) else { continue };
        let name = PartitionName::new(replica.topic.as_str(), replica.partition);
        lost.push((replica.node, name, first..end));
        for damage in ranges() {
            let line = format!("\n  {}-{}: {}", replica.topic, replica.partition, offsets(damage));
            if !effect.contains(&line) {
                effect += &line;
            }
        }
    }

    if lost.is_empty() {
        return Ok(());
    }
    if args.dry_run {
        write_error(&format!("{effect}\nNothing was skipped.\n"));
        return Ok(());
    }

    context.confirm_loss(&effect, "lose records", args.yes)?;
    // Each request spans the confirmed offsets, so newer damage before or after them stays.
    for (node, name, offsets) in lost {
        checks.skip(client, node, &name, offsets).await?;
    }
    checks.run(client, DescribeLogDirsRequest::REPAIR).await
}

fn offsets(damage: &Damage) -> String {
    describe_offsets(damage.first_offset.zip(damage.end_offset))
}

fn describe_offsets(bounds: Option<(i64, i64)>) -> String {
    match bounds {
        Some((first, end)) if end <= first => "no records".to_owned(),
        Some((first, end)) if end == first + 1 => format!("offset {first}"),
        Some((first, end)) => format!("offsets {first} to {}", end - 1),
        None => "the whole log".to_owned(),
    }
}

/// Also with `--quiet`, because no later command shows it.
fn warn_of_unproven_transactions(rows: &[Replica]) {
    let mut lines = String::new();
    for Replica { topic, partition, unproven_transactions, .. } in rows {
        for Transaction { producer_id, first_offset, end_offset } in unproven_transactions {
            let offsets = describe_offsets(Some((*first_offset, *end_offset)));
            lines += &format!("  {topic}-{partition}: producer {producer_id}, {offsets}\n");
        }
    }
    if !lines.is_empty() {
        write_error(&format!(
            "warning: the markers of these transactions may have been skipped, so their results \
             can be wrong:\n\
             {lines}Check that a read_committed consumer receives these records only if the \
             application committed them, and that none is missing.\n\
             `chronik transaction list --hanging` shows those that do not end.\n"
        ));
    }
}

/// Shows the replicas that are or were damaged.
fn finish(context: &Context, checks: Checks, summary: &str) -> Result<()> {
    let (mut rows, failures) = checks.into_results();
    rows.retain(Replica::is_noteworthy);
    if !rows.is_empty() || !context.output.is_for_people() {
        context.output.rows(&COLUMNS, &rows)?;
    }
    warn_of_unproven_transactions(&rows);
    if !summary.is_empty() {
        context.output.note(summary);
    }

    let damaged: Vec<_> = rows.iter().filter(|row| !row.damage.is_empty()).collect();
    if !damaged.is_empty() {
        return Err(still_damaged(&damaged, &failures));
    }

    let nodes = plural(failures.len(), "node");
    let Some((node, why)) = failures.last() else { return Ok(()) };
    let message = format!("replicas on {nodes} were not checked; node {node}: {why}");
    Err(Failure::new(Exit::Partial, message))
}

/// The failure that lists the remaining damage, and the nodes that were not checked with the reasons.
fn still_damaged(damaged: &[&Replica], unchecked: &[(i32, String)]) -> Failure {
    let mut message = match damaged.len() {
        1 => "1 replica is still damaged".to_owned(),
        count => format!("{count} replicas are still damaged"),
    };
    for Replica { topic, partition, node, damage, skip_error, .. } in damaged {
        for part in damage {
            let file = part.file.as_ref().map(|file| format!(" in {file}")).unwrap_or_default();
            let offsets = offsets(part);
            let reason = &part.reason;
            message +=
                &format!("\n  {topic}-{partition} on node {node}: {offsets}{file}: {reason}");
        }
        if let Some(cause) = skip_error {
            message += &format!("\n  {topic}-{partition} on node {node} was not skipped: {cause}");
        }
    }
    for (node, why) in unchecked {
        message += &format!("\n  not checked on node {node}: {why}");
    }

    let lost = damaged.iter().find(|row| row.damage.iter().any(|damage| damage.is_lost));
    let help = match lost {
        Some(Replica { topic, partition, .. }) => format!(
            "restore the file from a backup, or give up the records with `chronik partition \
             repair {topic}:{partition} --skip`"
        ),
        None => "the nodes repeat the repair; it needs a replica with the records, and --skip \
                 needs all replicas"
            .to_owned(),
    };
    Failure::new(Exit::ConditionNotMet, message).help(help)
}
