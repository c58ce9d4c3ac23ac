//! The steps of `cluster finish-upgrade` for the stored `min.insync.replicas=1` of earlier releases.

use std::time::Duration;

use chronik_admin::{
    explanation::explain,
    lookup::Unchecked,
    versions::{
        Versions,
        stored_minimum::{Change, StoredMinimum, stored},
    },
};
use chronik_client::Client;

use crate::{
    columns::ids,
    context::Context,
    exit::Exit,
    failure::{Failure, Result},
    output::warn,
    problems::name_topics,
};

const STORED: &str = "The stored min.insync.replicas=1 of the cluster";
/// The longest wait for replicas that are catching up after the last restart.
const IN_SYNC_TIMEOUT: Duration = Duration::from_secs(60);
/// The controller acts when each broker has sent a heartbeat.
const RESULT_TIMEOUT: Duration = Duration::from_secs(10);
const CHECK_INTERVAL: Duration = Duration::from_millis(200);

/// A user who may finish the upgrade need not be permitted to read settings. The controller protects the writes anyway.
pub(super) async fn predict(client: &Client, versions: &Versions) -> Option<StoredMinimum> {
    StoredMinimum::predict(client, versions).await.unwrap_or_else(|error| {
        let cause = explain(error).message;
        warn(&[format!("could not check whether a stored min.insync.replicas=1 ends ({cause}).")]);
        None
    })
}

pub(super) fn effect(minimum: &StoredMinimum) -> String {
    let change = match minimum.change {
        Change::Stays(node) => format!("stays, because the file of node {node} states it."),
        Change::Replaced(value) => replaced_by(value),
        Change::Removed => {
            "is removed. A partition with three or more replicas then needs two in sync for acks=all."
                .to_owned()
        }
    };
    match minimum.unknown_nodes.as_slice() {
        [] => format!("{STORED} {change}"),
        unknown => format!(
            "{STORED} {change} The files of these nodes cannot be read, and can state another value: {}.",
            ids(unknown)
        ),
    }
}

fn replaced_by(value: usize) -> String {
    format!("is replaced by {value}, the value in the files of the nodes.")
}

/// The lines of a dry run.
pub(super) async fn dry_run(
    context: &Context,
    client: &Client,
    minimum: Option<&StoredMinimum>,
) -> Result<String> {
    let Some(minimum) = minimum else { return Ok(String::new()) };
    let mut unchecked = Unchecked::default();
    let blocked = minimum.blocked_topics(client, &mut unchecked).await?;
    context.output.unchecked(&unchecked);

    let wait =
        list(&blocked).map(|topics| format!("Would wait for more in-sync replicas. {topics}\n"));
    Ok(format!("{}\n{}", effect(minimum), wait.unwrap_or_default()))
}

/// Waits until the new minimum would stop no writes.
pub(super) async fn await_in_sync_replicas(
    context: &Context,
    client: &Client,
    minimum: Option<&StoredMinimum>,
) -> Result<()> {
    let Some(minimum) = minimum else { return Ok(()) };
    let clock = &context.env.clock;
    let deadline = clock.monotonic().after(IN_SYNC_TIMEOUT);
    let mut is_announced = false;
    loop {
        let blocked = minimum.blocked_topics(client, &mut Unchecked::default()).await?;
        let Some(topics) = list(&blocked) else { return Ok(()) };

        if clock.monotonic() >= deadline {
            let text =
                format!("too few replicas are in sync for the new min.insync.replicas. {topics}");
            let help = "`chronik cluster health` names the missing replicas. Repeat the command when they are in sync.";
            return Err(Failure::new(Exit::ConditionNotMet, text).help(help));
        }
        if !is_announced {
            context.output.note(&format!("Waiting for more in-sync replicas. {topics}"));
            is_announced = true;
        }
        tokio::time::sleep(CHECK_INTERVAL).await;
    }
}

/// Waits until the controller has changed the stored value, and returns the line with the result.
pub(super) async fn await_result(
    context: &Context,
    client: &Client,
    minimum: Option<&StoredMinimum>,
) -> Result<String> {
    let Some(minimum) = minimum else { return Ok(String::new()) };
    if let Change::Stays(_) = minimum.change {
        return Ok(effect(minimum) + "\n");
    }

    let clock = &context.env.clock;
    let deadline = clock.monotonic().after(RESULT_TIMEOUT);
    let result = loop {
        match stored(client).await? {
            None => break "is removed.".to_owned(),
            Some(1) if clock.monotonic() < deadline => tokio::time::sleep(CHECK_INTERVAL).await,
            Some(1) => {
                break "is still in force. Unless a file states it, it ends by itself when all brokers run and \
                       enough replicas are in sync."
                    .to_owned();
            }
            Some(value) => break replaced_by(value),
        }
    };
    Ok(format!("{STORED} {result}\n"))
}

fn list(topics: &[String]) -> Option<String> {
    name_topics(topics.iter().map(String::as_str), topics.len())
}
