//! The steps of `cluster finish-upgrade` for the stored `min.insync.replicas=1` of earlier releases.

use std::time::Duration;

use chronik_admin::{
    explanation::explain,
    lookup::Unchecked,
    versions::{
        Versions,
        stored_minimum::{StoredMinimum, is_stored},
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
    let consequence =
        "A partition with three or more replicas then needs two in sync for acks=all.";
    match minimum {
        StoredMinimum::Stays(node) => {
            format!("{STORED} stays, because the file of node {node} states it.")
        }
        StoredMinimum::Replaced(value) => {
            format!("{STORED} is replaced by {value}, the value in the files of the nodes.")
        }
        StoredMinimum::Removed(unknown) if unknown.is_empty() => {
            format!("{STORED} is removed. {consequence}")
        }
        StoredMinimum::Removed(unknown) => format!(
            "{STORED} is removed, unless the file of one of these nodes states it: {}. {consequence}",
            ids(unknown)
        ),
    }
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
    let result = match minimum {
        None => return Ok(String::new()),
        Some(stays @ StoredMinimum::Stays(_)) => return Ok(effect(stays) + "\n"),
        Some(StoredMinimum::Replaced(_)) => "is replaced by the value in the files of the nodes.",
        Some(StoredMinimum::Removed(_)) => "is removed.",
    };

    let clock = &context.env.clock;
    let deadline = clock.monotonic().after(RESULT_TIMEOUT);
    while is_stored(client).await? {
        if clock.monotonic() >= deadline {
            return Ok(format!(
                "{STORED} is still in force. It ends by itself when all brokers run, two replicas of each partition \
                 are in sync, and no file of a node states it.\n"
            ));
        }
        tokio::time::sleep(CHECK_INTERVAL).await;
    }
    Ok(format!("{STORED} {result}\n"))
}

fn list(topics: &[String]) -> Option<String> {
    name_topics(topics.iter().map(String::as_str), topics.len())
}
