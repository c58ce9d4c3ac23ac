//! `chronik transaction`: open and hanging transactions.

mod abort;

use std::time::Duration;

use chronik_admin::{
    lookup::Unchecked,
    rights,
    transactions::{
        self, Transaction,
        hanging::{self, HangingTransaction},
    },
};
use chronik_client::Client;
use chronik_types::Timestamp;
use clap::{Args, Subcommand};
use serde::Serialize;

use crate::{
    cluster::HIDDEN_PARTITIONS,
    columns::{Align, Cell, Column},
    context::Context,
    exit::Exit,
    failure::{Failure, Result},
    output::warn,
    units,
};

/// A command for transactions.
#[derive(Debug, Subcommand)]
pub enum TransactionCommand {
    /// List open transactions, or find hanging ones
    #[command(visible_alias = "ls")]
    List(ListArgs),
    /// Show the current or last transaction of a transactional ID
    Describe {
        /// The transactional ID
        id: String,
    },
    /// Abort an open transaction, or one that hangs in a partition
    Abort(abort::AbortArgs),
}

/// Arguments of `transaction list`.
#[derive(Args, Debug)]
pub struct ListArgs {
    /// Also transactional IDs without an open transaction
    #[arg(long, conflicts_with = "hanging")]
    all: bool,
    /// Find transactions that are open in a partition, but unknown to their coordinator
    #[arg(long)]
    hanging: bool,
    /// Search only this topic
    #[arg(long, requires = "hanging", add = clap_complete::ArgValueCandidates::new(crate::completion::topics))]
    topic: Option<String>,
    /// Only transactions without a record for this time [default: transaction.max.timeout.ms]
    #[arg(long, requires = "hanging", value_name = "DURATION", value_parser = units::parse_duration)]
    idle_for: Option<Duration>,
}

/// A row with the time to which its age refers.
#[derive(Serialize)]
struct Aged<T> {
    #[serde(flatten)]
    row: T,
    #[serde(skip)]
    now: Timestamp,
}

impl<T> Aged<T> {
    fn age(&self, time_ms: Option<i64>) -> Cell {
        Cell::known(time_ms.map(|time| age(self.now, time)))
    }
}

fn age(now: Timestamp, time_ms: i64) -> String {
    units::duration(now.millis_since(Timestamp(time_ms)).max(0))
}

/// An ID that a client has chosen, without characters that control the terminal.
fn printable(id: &str) -> String {
    id.replace(char::is_control, "\u{FFFD}")
}

const COLUMNS: &[Column<Aged<Transaction>>] = &[
    Column {
        title: "TRANSACTIONAL ID",
        align: Align::Left,
        cell: |aged| printable(&aged.row.transactional_id).into(),
    },
    Column { title: "STATE", align: Align::Left, cell: |aged| aged.row.state.as_str().into() },
    Column { title: "OPEN FOR", align: Align::Right, cell: |aged| aged.age(aged.row.start_ms) },
    Column {
        title: "TIMEOUT",
        align: Align::Right,
        cell: |aged| units::duration(aged.row.timeout_ms.into()).into(),
    },
    Column {
        title: "PARTITIONS",
        align: Align::Right,
        cell: |aged| aged.row.partitions.len().to_string().into(),
    },
];

const HANGING_COLUMNS: &[Column<Aged<HangingTransaction>>] = &[
    Column { title: "TOPIC", align: Align::Left, cell: |aged| aged.row.topic.as_str().into() },
    Column {
        title: "PARTITION",
        align: Align::Right,
        cell: |aged| aged.row.partition.to_string().into(),
    },
    Column {
        title: "START OFFSET",
        align: Align::Right,
        cell: |aged| aged.row.start_offset.to_string().into(),
    },
    Column {
        title: "PRODUCER",
        align: Align::Right,
        cell: |aged| aged.row.producer_id.to_string().into(),
    },
    Column {
        title: "IDLE FOR",
        align: Align::Right,
        cell: |aged| aged.age(Some(aged.row.last_record_ms).filter(|time| *time >= 0)),
    },
];

pub(crate) async fn run(context: &Context, command: &TransactionCommand) -> Result<()> {
    let client = context.client().await?;
    match command {
        TransactionCommand::List(args) if args.hanging => find(context, &client, args).await,
        TransactionCommand::List(args) => {
            let listed = transactions::list(&client, args.all).await?;
            if listed.is_empty() {
                context.output.note("No transaction is open. `--hanging` searches the partitions.");
            }
            let mut unchecked = Unchecked::default();
            transactions::check_visibility(&client, &mut unchecked).await;
            context.output.unchecked(&unchecked);
            context.output.rows(COLUMNS, &aged(context, listed))
        }
        TransactionCommand::Describe { id } => {
            let transaction = transactions::describe(&client, id).await?;
            context.output.object(&transaction, || description(&transaction, context.now()))
        }
        TransactionCommand::Abort(args) => abort::run(context, &client, args).await,
    }
}

fn aged<T>(context: &Context, rows: Vec<T>) -> Vec<Aged<T>> {
    let now = context.now();
    rows.into_iter().map(|row| Aged { row, now }).collect()
}

async fn idle_time(client: &Client, chosen: Option<Duration>) -> Duration {
    if let Some(idle) = chosen {
        return idle;
    }

    // With a higher limit, a transaction that counts as hanging can still be committed.
    let mut unchecked = Unchecked::default();
    let idle = hanging::timeout_max(client, &mut unchecked).await;
    warn(&unchecked.warnings());
    idle
}

async fn find(context: &Context, client: &Client, args: &ListArgs) -> Result<()> {
    let idle = idle_time(client, args.idle_for).await;
    let search = hanging::find(client, args.topic.as_deref(), idle).await?;

    let note = match search.hanging.first() {
        Some(HangingTransaction { topic, partition, start_offset, .. }) => format!(
            "To abort the first: chronik transaction abort --topic {topic} --partition \
             {partition} --start-offset {start_offset}"
        ),
        None => {
            let idle = units::duration(i64::try_from(idle.as_millis()).unwrap_or(i64::MAX));
            format!("No transaction hangs that has been idle for {idle}.")
        }
    };
    let mut unchecked = Unchecked::default();
    if args.topic.is_none() {
        rights::sees_all_topics(client, HIDDEN_PARTITIONS, &mut unchecked).await;
    }
    context.output.unchecked(&unchecked);

    let is_known = !search.hanging.is_empty() || search.failed.is_empty();
    context.output.rows(HANGING_COLUMNS, &aged(context, search.hanging))?;
    if is_known {
        context.output.note(&note);
    }

    let count = units::plural(search.failed.len(), "partition");
    let Some((name, rejection)) = search.failed.into_iter().next() else { return Ok(()) };
    let first = Failure::from(rejection.about(name.to_string()));
    let message = format!("{count} could not be searched; {}", first.message);
    Err(Failure { exit: Exit::Partial, message, ..first })
}

fn description(transaction: &Transaction, now: Timestamp) -> String {
    let Transaction { state, coordinator, producer_id, producer_epoch, .. } = transaction;
    let open = transaction.start_ms.map(|start| format!(", open for {}", age(now, start)));
    let partitions = match transaction.partitions.is_empty() {
        true => "-".to_owned(),
        false => transaction.partitions.join(", "),
    };
    format!(
        "Transactional ID  {}\n\
         State             {state}{}\n\
         Timeout           {}\n\
         Producer          {producer_id}, epoch {producer_epoch}\n\
         Coordinator       broker {coordinator}\n\
         Partitions        {partitions}\n",
        printable(&transaction.transactional_id),
        open.unwrap_or_default(),
        units::duration(transaction.timeout_ms.into()),
    )
}
