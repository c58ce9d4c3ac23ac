//! `chronik cluster remove`.

use std::time::Duration;

use chronik_admin::{
    lookup::Unchecked,
    membership::{self, VoterChange},
    rights,
};
use chronik_client::{Client, Topics};
use clap::Args;

use super::{Change, find, read, voters};
use crate::{
    context::Context,
    exit::Exit,
    failure::{Failure, Result},
    output::warn,
    units::plural,
};

/// Pause between two checks whether the node has stopped.
const CHECK_INTERVAL: Duration = Duration::from_millis(500);

/// Arguments of `cluster remove`.
#[derive(Args, Debug)]
pub struct RemoveArgs {
    #[command(flatten)]
    change: Change,
    /// Wait until the process of the node has stopped
    #[arg(long)]
    wait: bool,
}

pub(super) async fn run(context: &Context, args: &RemoveArgs) -> Result<()> {
    let Change { node: id, dry_run, yes } = args.change;
    let client = context.client().await?;
    // Without the quorum, a voter would look like any other node.
    read(&client).await?.unchecked.or_fail_if_refused()?;
    let node = find(&client, id).await?;
    check_drained(id, node.replicas)?;
    if node.controller {
        voters::check(&client, id, VoterChange::Remove).await?;
    }
    let vote = if node.controller { " and its vote in the metadata quorum" } else { "" };
    let mut unchecked = Unchecked::default();
    let what = format!("whether node {id} has replicas of topics that this user may not describe");
    rights::sees_all_topics(&client, &what, &mut unchecked).await;
    let warnings = unchecked.warnings();

    if dry_run {
        warn(&warnings);
        return context.output.message(&format!("Would remove node {id}{vote}.\n"));
    }
    context.confirm_risks(&format!("Remove node {id}{vote}."), &warnings, yes)?;
    // Before the node stops, because the majority can depend on it.
    if node.controller {
        membership::remove_voter(&client, id).await?;
        context.output.message(&format!("Node {id} is no longer a voter.\n"))?;
    }
    if node.broker {
        let removal = async {
            wait_until_stopped(context, &client, id, args.wait).await?;
            // Topics can have been created meanwhile.
            check_drained(id, find(&client, id).await?.replicas)?;
            Ok(membership::unregister(&client, id).await?)
        };
        removal.await.map_err(|failure: Failure| failure.after_changes(node.controller))?;
    }
    context.output.message(&format!("Removed node {id}.\n"))
}

fn check_drained(node: i32, replicas: usize) -> Result<()> {
    if replicas == 0 {
        return Ok(());
    }
    let text = format!("node {node} still has {}", plural(replicas, "replica"));
    let help = format!("`chronik cluster drain {node} --wait` moves them to other brokers.");
    Err(Failure::new(Exit::ConditionNotMet, text).help(help))
}

/// A running broker would register again.
async fn wait_until_stopped(
    context: &Context,
    client: &Client,
    node: i32,
    can_wait: bool,
) -> Result<()> {
    let is_running = async || -> Result<bool> {
        let metadata = client.metadata(Topics::Named(&[])).await?;
        Ok(metadata.brokers.iter().any(|broker| broker.id == node))
    };
    if !is_running().await? {
        return Ok(());
    }
    if !can_wait {
        let failure = Failure::new(Exit::ConditionNotMet, format!("node {node} is still running"));
        return Err(failure.help("Stop its process, then repeat this command."));
    }
    context.output.note(&format!("Waiting until the process of node {node} is stopped …"));
    while is_running().await? {
        tokio::time::sleep(CHECK_INTERVAL).await;
    }
    Ok(())
}
