//! `chronik tier sync`.

use std::{cmp::Reverse, time::Duration};

use chronik_admin::{
    Error,
    mirrors::check::listed,
    tier::{
        self, Catalog, Status,
        sync::{self, Remaining, Targets},
    },
};
use chronik_client::Client;
use clap::Args;
use serde_json::json;

use super::{
    causes, line, not_backed_up, require_store,
    status::{CAUSES_MAX, name},
};
use crate::{
    context::Context,
    exit::Exit,
    failure::{Failure, Result},
    progress::ProgressLine,
    units::parse_duration,
};

const POLL: Duration = Duration::from_millis(300);
/// A request is repeated for new leaders, and for records that an open transaction has held back.
const REQUEST_INTERVAL: Duration = Duration::from_secs(3);

/// Arguments of `tier sync`.
#[derive(Args, Debug)]
pub struct SyncArgs {
    /// Give up after this time without progress
    #[arg(long, value_name = "DURATION", value_parser = parse_duration, default_value = "2m")]
    wait: Duration,
}

pub(super) async fn run(context: &Context, client: &Client, args: &SyncArgs) -> Result<()> {
    let status = tier::status(client, None).await?;
    require_store(&status)?;
    if !status.backup {
        let help = "Set remote.log.backup.enable=true. Without it, the store gets only tiered \
                    topics, and no offsets of groups.";
        return Err(Failure::new(Exit::ConditionNotMet, "the cluster has no backup").help(help));
    }
    if status.restore.as_ref().is_some_and(|restore| !restore.is_done()) {
        return Err(Failure::new(Exit::ConditionNotMet, "a restore is running")
            .help("`chronik tier status` shows its progress."));
    }

    let status = upload(context, client, status, args.wait).await?;
    let catalog = store_catalog(context, client, args.wait).await?;
    let name = name(context, &catalog);
    if status.causes.iter().any(|cause| cause.kind == "damaged_object") {
        return Err(Failure::new(
            Exit::Partial,
            format!("{name} has the new records, but older objects are damaged"),
        )
        .help(causes(&status.causes, CAUSES_MAX)));
    }

    let result = json!({ "catalog": catalog, "not_backed_up": status.not_backed_up });
    context.output.object(&result, || {
        format!("The backup is up to date with {name}.\n{}", not_backed_up(&status))
    })
}

/// Waits until the store has all records that the logs have in `status`. Returns the last status.
async fn upload(
    context: &Context,
    client: &Client,
    mut status: Status,
    wait: Duration,
) -> Result<Status> {
    let clock = &context.env.clock;
    let progress = ProgressLine::counting(context, "Uploading", "partitions");
    let mut targets = Targets::new(&status);
    let mut least = None;
    let mut progressed_at = clock.monotonic();
    let mut requested_at = None;
    loop {
        let remaining = targets.remaining(&status);
        if remaining.partitions.is_empty() {
            return Ok(status);
        }
        progress.set((targets.count() - remaining.partitions.len()) as u64, targets.count() as u64);

        let now = clock.monotonic();
        // The upload advances with fewer partitions, or else fewer offsets, or else more bytes on their way.
        let left =
            (remaining.partitions.len(), remaining.offsets, Reverse(remaining.uploading_bytes));
        if least.is_none_or(|least| left < least) {
            least = Some(left);
            progressed_at = now;
        } else if now.since(progressed_at) >= wait {
            return Err(stalled(&status, &remaining));
        }

        if requested_at.is_none_or(|at| now.since(at) >= REQUEST_INTERVAL) {
            requested_at = Some(now);
            for leader in remaining.leaders {
                ignore_temporary(sync::upload(client, leader).await)?;
            }
        }
        tokio::time::sleep(POLL).await;
        status = ignore_temporary(tier::status(client, None).await)?.unwrap_or(status);
    }
}

async fn store_catalog(context: &Context, client: &Client, wait: Duration) -> Result<Catalog> {
    let began = context.env.clock.monotonic();
    loop {
        match sync::store_catalog(client).await {
            Err(error)
                if is_temporary(&error) && context.env.clock.monotonic().since(began) < wait => {}
            stored => return Ok(stored?),
        }
        tokio::time::sleep(REQUEST_INTERVAL).await;
    }
}

/// A sync outlasts the failure of a node.
fn is_temporary(error: &Error) -> bool {
    error.is_retriable() || matches!(error, Error::Unreachable(_))
}

fn ignore_temporary<T>(result: std::result::Result<T, Error>) -> Result<Option<T>> {
    match result {
        Err(error) if is_temporary(&error) => Ok(None),
        other => Ok(Some(other?)),
    }
}

fn stalled(status: &Status, remaining: &Remaining) -> Failure {
    let message = format!("the backup lacks records of {}", line(&listed(&remaining.partitions)));
    let next = "An upload needs a leader, and waits for open transactions \
                (`chronik transaction list`).\n\
                `--wait DURATION` waits longer.";
    Failure::new(Exit::ConditionNotMet, message).help(causes(&status.causes, CAUSES_MAX) + next)
}
