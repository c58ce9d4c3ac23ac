//! `chronik transaction abort`.

use std::time::Duration;

use chronik_admin::transactions::{
    self, ONGOING, Transaction,
    hanging::{self, Refusal},
};
use chronik_client::{Client, PartitionName};
use clap::Args;

use super::{idle_time, printable};
use crate::{
    context::Context,
    exit::Exit,
    failure::{Failure, Result},
    units::{parse_duration, plural},
};

const POLL_INTERVAL: Duration = Duration::from_millis(50);

/// Arguments of `transaction abort`.
#[derive(Args, Debug)]
pub struct AbortArgs {
    /// The transactional ID of an open transaction; its producer is fenced
    #[arg(required_unless_present = "topic", conflicts_with_all = ["topic", "partition", "start_offset", "idle_for"])]
    id: Option<String>,
    /// The topic of a hanging transaction
    #[arg(long, requires_all = ["partition", "start_offset"], add = clap_complete::ArgValueCandidates::new(crate::completion::topics))]
    topic: Option<String>,
    /// Its partition
    #[arg(short, long, value_name = "N")]
    partition: Option<i32>,
    /// Its first offset
    #[arg(long, value_name = "OFFSET")]
    start_offset: Option<i64>,
    /// Only if it has had no record for this time [default: transaction.max.timeout.ms]
    #[arg(long, value_name = "DURATION", value_parser = parse_duration)]
    idle_for: Option<Duration>,
    /// Only show what would be aborted
    #[arg(long)]
    dry_run: bool,
    /// Do not ask for confirmation
    #[arg(short, long)]
    yes: bool,
}

pub(super) async fn run(context: &Context, client: &Client, args: &AbortArgs) -> Result<()> {
    match (&args.id, &args.topic, args.partition, args.start_offset) {
        (Some(id), ..) => abort_open(context, client, id, args).await,
        (None, Some(topic), Some(partition), Some(offset)) => {
            let partition = PartitionName::new(topic.as_str(), partition);
            abort_hanging(context, client, &partition, offset, args).await
        }
        _ => Err(Failure::usage(
            "name a transactional ID, or --topic, --partition and --start-offset",
        )),
    }
}

async fn abort_hanging(
    context: &Context,
    client: &Client,
    partition: &PartitionName,
    offset: i64,
    args: &AbortArgs,
) -> Result<()> {
    let idle = idle_time(client, args.idle_for).await;
    let check = async || {
        let refused = |Refusal { message, help }| Failure::other(message).help(help);
        hanging::check(client, partition, offset, idle).await?.map_err(refused)
    };
    let producer = check().await?.producer_id;
    let what = format!("the transaction of producer {producer} at offset {offset} of {partition}");
    if args.dry_run {
        return context.output.message(&format!("Would abort {what}.\n"));
    }

    let effect = format!(
        "This aborts {what}. Consumers with read_committed never receive its records. This \
         cannot be undone."
    );

    context.confirm_loss(&effect, &partition.topic, args.yes)?;
    // The confirmation can take any time, so check again that the transaction still hangs.
    hanging::abort(client, &check().await?).await?;
    context.output.message(&format!("Aborted {what}.\n"))
}

async fn abort_open(context: &Context, client: &Client, id: &str, args: &AbortArgs) -> Result<()> {
    let name = printable(id);
    let ongoing = async || {
        let transaction = transactions::describe(client, id).await?;
        if transaction.state == ONGOING {
            return Ok(transaction);
        }
        let message =
            format!("{name} has no ongoing transaction; its state is {}", transaction.state);
        Err(Failure::other(message).help(
            "A prepared transaction ends when all its partitions have a leader. \
             `chronik transaction list --hanging` finds those that no coordinator knows.",
        ))
    };

    let partitions = plural(ongoing().await?.partitions.len(), "partition");
    let what = format!("the transaction of {name} in {partitions}");
    if args.dry_run {
        return context.output.message(&format!("Would abort {what}.\n"));
    }

    let effect = format!(
        "This aborts {what}. Its producer is fenced and must be restarted. This cannot be undone."
    );
    context.confirm_loss(&effect, &name, args.yes)?;
    transactions::fence(client, &ongoing().await?).await?;

    await_abort(context, client, id, &what).await
}

/// Waits for the end of a transaction whose producer is fenced. `what` names it in messages.
async fn await_abort(context: &Context, client: &Client, id: &str, what: &str) -> Result<()> {
    let name = printable(id);
    let deadline = context.env.clock.monotonic().after(client.timeout());
    loop {
        let Transaction { state, .. } = transactions::describe(client, id).await?;
        match state.as_str() {
            "CompleteAbort" => return context.output.message(&format!("Aborted {what}.\n")),
            // The coordinator has started a new epoch, and no longer knows how the transaction ended.
            "Empty" => {
                let text = format!("Aborted {what}, unless its producer had just committed it.\n");
                return context.output.message(&text);
            }
            "CompleteCommit" | "PrepareCommit" => {
                let message = format!("the producer has ended the transaction meanwhile ({state})");
                return Err(Failure::other(message));
            }
            _ if context.env.clock.monotonic() > deadline => {
                let message = format!("the transaction of {name} has not ended yet ({state})");
                let help =
                    "`chronik transaction describe` shows the partitions that lack the marker.";
                return Err(Failure::new(Exit::Partial, message).help(help));
            }
            _ => tokio::time::sleep(POLL_INTERVAL).await,
        }
    }
}
