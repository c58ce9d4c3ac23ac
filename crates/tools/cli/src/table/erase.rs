//! `chronik table erase`.

use std::{fmt::Write as _, time::Duration};

use chronik_admin::tables::{self, Erasure, RowSelection};
use chronik_client::{Client, Isolation, PartitionName, Topics};
use chronik_types::Timestamp;
use clap::{ArgGroup, Args};
use clap_complete::ArgValueCandidates;
use serde::Serialize;

use super::LOOKUP_TIMEOUT;
use crate::{
    completion, config::ChangeArgs, context::Context, extent, failure::Result, output::warn,
    position::TimeFormat, progress::ProgressLine, units::plural,
};

/// The longest wait for a running table to get the newest records.
const SYNC_WAIT: Duration = Duration::from_secs(300);

/// Arguments of `table erase`.
#[derive(Args, Debug)]
#[command(group = ArgGroup::new("rows").required(true).multiple(true))]
pub struct EraseArgs {
    #[arg(add = ArgValueCandidates::new(completion::topics))]
    /// The topic
    topic: String,
    /// The key of the records, as text, or as JSON if it has a schema
    #[arg(long, group = "rows")]
    key: Option<String>,
    /// The value of a column, such as customer.email=ann@example.com; a row must meet all conditions
    #[arg(long = "where", value_name = "COLUMN=VALUE", group = "rows", value_parser = parse_condition)]
    conditions: Vec<(String, String)>,
    #[command(flatten)]
    options: ChangeArgs,
}

fn parse_condition(text: &str) -> Result<(String, String), &'static str> {
    let (column, value) = text.split_once('=').ok_or("write COLUMN=VALUE")?;
    Ok((column.to_owned(), value.to_owned()))
}

#[derive(Serialize)]
struct Report<'a> {
    name: &'a str,
    rows: i64,
    files: i64,
    possible_rows: i64,
    /// The time by which the last snapshot with the rows has expired.
    snapshots_end_ms: i64,
    /// The partitions that can still have the records; `None` if that is unknown.
    partitions_with_records: Option<Vec<i32>>,
    /// The offsets that the table cannot read before an open transaction ends; `None` if that is unknown.
    offsets_behind_transactions: Option<i64>,
}

pub(super) async fn run(context: &Context, client: &Client, args: &EraseArgs) -> Result<()> {
    let name = args.topic.as_str();
    let status = tables::status(client, Some(name)).await?.tables.pop();
    let (state, files) = status.map(|status| (status.state, status.files)).unwrap_or_default();
    // Otherwise the newest records would add rows after the erasure.
    if state == "running" {
        super::wait_until_current(client, name, SYNC_WAIT).await?;
    }

    // Read before the search: a transaction that ends meanwhile adds rows that the search can miss.
    let behind = tokio::time::timeout(LOOKUP_TIMEOUT, offsets_behind_transactions(client, name));
    let offsets_behind_transactions =
        if state == "no-topic" { Some(0) } else { behind.await.ok().flatten() };

    let rows = RowSelection { name, key: args.key.as_deref(), values: &args.conditions };
    let erase = async |what, validate_only| {
        let progress = ProgressLine::counting(context, what, "files");
        let show = |done: i64| progress.set(done.min(files).cast_unsigned(), files.cast_unsigned());
        tables::erase(client, rows, validate_only, show).await
    };

    let mut erasure = erase("Searching", true).await?;
    let erases = !args.options.dry_run && erasure.rows > 0;
    if erases {
        let effect = format!(
            "{} will be erased from the table {name}.",
            plural(erasure.rows as usize, "row")
        );
        context.confirm_loss(&effect, name, args.options.yes)?;
        erasure = erase("Erasing", false).await?;
    }

    let in_topic =
        tokio::time::timeout(LOOKUP_TIMEOUT, partitions_with_records(client, name, &erasure));
    let report = Report {
        name,
        rows: erasure.rows,
        files: erasure.files,
        possible_rows: erasure.possible_rows,
        offsets_behind_transactions,
        snapshots_end_ms: context.now().0.saturating_add(erasure.history_ms),
        partitions_with_records: if state == "no-topic" {
            Some(Vec::new())
        } else {
            in_topic.await.ok().flatten()
        },
    };
    warn(&warnings(&report, &state));
    context.output.object(&report, || text(&report, erases, &TimeFormat::new(context.now())))
}

/// `None` if a partition does not respond.
async fn offsets_behind_transactions(client: &Client, name: &str) -> Option<i64> {
    let metadata = client.metadata(Topics::Named(&[name])).await.ok()?;
    let partitions = extent::partitions(metadata.topic(name)?);
    // In this order, a record that arrives between both requests does not count.
    let all = extent::read(client, &partitions, Isolation::ReadUncommitted).await.ok()?;
    let decided = extent::read(client, &partitions, Isolation::ReadCommitted).await.ok()?;

    let behind = |partition| Some((all.get(partition)?.end? - decided.get(partition)?.end?).max(0));
    partitions.iter().map(behind).sum()
}

/// `None` if a partition does not respond.
async fn partitions_with_records(
    client: &Client,
    name: &str,
    erasure: &Erasure,
) -> Option<Vec<i32>> {
    let metadata = client.metadata(Topics::Named(&[name])).await.ok()?;
    let partitions = extent::partitions(metadata.topic(name)?);
    let extents = extent::read(client, &partitions, Isolation::ReadUncommitted).await.ok()?;

    let mut with_records = Vec::new();
    for (partition, last_offset) in &erasure.last_offsets {
        let start = extents.get(&PartitionName::new(name, *partition))?.start?;
        with_records.extend((start <= *last_offset).then_some(*partition));
    }
    Some(with_records)
}

fn warnings(report: &Report<'_>, state: &str) -> Vec<String> {
    let mut warnings = Vec::new();
    if report.rows == 0 {
        warnings.push(
            "no row matches, so nothing is erased. Check the spelling of the values with a query."
                .to_owned(),
        );
    }
    match report.offsets_behind_transactions {
        Some(0) => {}
        Some(offsets) => warnings.push(format!(
            "the table has not read {} behind an open transaction, which can add such rows. Repeat the command when \
             the transaction has ended; `chronik transaction list` shows it.",
            plural(offsets as usize, "offset")
        )),
        None => warnings.push("it is unknown whether records behind an open transaction can add such rows.".to_owned()),
    }
    if report.possible_rows > 0 {
        warnings.push(format!(
            "the text of the values also occurs in {}: in a key, a header, another column, inside JSON, or in \
             _kafka_value. Find them with a query, and erase them by their key, or by _kafka_partition and _kafka_offset.",
            plural(report.possible_rows as usize, "other row")
        ));
    }
    if state != "running" {
        warnings.push(
            "the table is not running, so records that it has not read can add such rows later."
                .to_owned(),
        );
    }
    warnings
}

fn text(report: &Report<'_>, is_done: bool, times: &TimeFormat) -> String {
    let name = report.name;
    if report.rows == 0 {
        return format!("No row of the table {name} matches.\n");
    }

    let verb = if is_done { "Erased" } else { "Would erase" };
    let rows = plural(report.rows as usize, "row");
    let files = plural(report.files as usize, "file");
    let end = times.format(Timestamp(report.snapshots_end_ms));
    let mut text = format!(
        "{verb} {rows} in {files} of the table {name}.\nThe last snapshot with these rows expires by {end}. The old \
         files leave the store remote.log.delete.delay.ms later.\n"
    );

    let _ = match report.partitions_with_records.as_deref() {
        Some([]) => writeln!(
            text,
            "The topic no longer has their records. A backup keeps them for remote.log.delete.delay.ms, and a restore would bring them back."
        ),
        Some(partitions) => writeln!(
            text,
            "The topic still has their offsets in {}. Unless compaction has removed the records, `chronik table \
             rebuild` would bring the rows back. docs/erasing.md says how to remove them.",
            plural(partitions.len(), "partition")
        ),
        None => writeln!(text, "It is unknown whether the topic still has their records."),
    };
    text
}
