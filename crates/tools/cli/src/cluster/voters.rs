//! `chronik cluster voters`.

use chronik_admin::{
    membership::{self, Endpoint, VoterChange},
    quorum::MetadataRole,
    status::Node,
};
use chronik_client::Client;
use clap::Subcommand;
use serde::Serialize;

use super::{Change, read};
use crate::{
    columns::{Align, Cell, Column},
    context::Context,
    exit::Exit,
    failure::{Failure, Result},
    units,
};

/// A change of the voters.
#[derive(Debug, Subcommand)]
pub enum VotersCommand {
    /// Make an observer a voter
    Add {
        #[command(flatten)]
        change: Change,
        /// Its controller listener, such as `CONTROLLER://kafka-4:9093`
        endpoint: Endpoint,
    },
    /// Make a voter an observer
    Remove(Change),
}

#[derive(Debug, Serialize)]
struct Voter {
    node: i32,
    leader: bool,
    lag_entries: Option<i64>,
    lag_ms: Option<i64>,
    address: Option<String>,
}

const COLUMNS: [Column<Voter>; 4] = [
    Column { title: "NODE", align: Align::Left, cell: |row| row.node.to_string().into() },
    Column {
        title: "ROLE",
        align: Align::Left,
        cell: |row| if row.leader { "leader" } else { "voter" }.into(),
    },
    Column {
        title: "LAG",
        align: Align::Right,
        cell: |row| Cell::known(row.lag_entries.map(units::count)),
    },
    Column { title: "ADDRESS", align: Align::Left, cell: |row| Cell::known(row.address.as_ref()) },
];

pub(super) async fn list(context: &Context) -> Result<()> {
    let status = read(&context.client().await?).await?;
    status.unchecked.or_fail_if_refused()?;
    context.output.unchecked(&status.unchecked);

    let is_voter =
        |node: &&Node| matches!(node.metadata, Some(MetadataRole::Leader | MetadataRole::Voter));
    let voter = |node: &Node| Voter {
        node: node.id,
        leader: node.metadata == Some(MetadataRole::Leader),
        lag_entries: node.lag.map(|lag| lag.entries),
        lag_ms: node.lag.and_then(|lag| lag.millis),
        address: node.address.as_ref().map(ToString::to_string),
    };
    let voters: Vec<Voter> = status.nodes.iter().filter(is_voter).map(voter).collect();
    context.output.rows(&COLUMNS, &voters)
}

pub(super) async fn change(context: &Context, command: &VotersCommand) -> Result<()> {
    let (&Change { node, dry_run, yes }, kind, role) = match command {
        VotersCommand::Add { change, .. } => (change, VoterChange::Add, "a voter"),
        VotersCommand::Remove(change) => (change, VoterChange::Remove, "an observer"),
    };
    let client = context.client().await?;
    check(&client, node, kind).await?;
    if dry_run {
        return context.output.message(&format!("Node {node} would become {role}.\n"));
    }
    context.confirm_change(&format!("Node {node} will become {role}."), yes)?;
    match command {
        VotersCommand::Add { endpoint, .. } => {
            membership::add_voter(&client, node, endpoint).await?
        }
        VotersCommand::Remove(_) => membership::remove_voter(&client, node).await?,
    }
    context.output.message(&format!("Node {node} is {role}.\n"))
}

/// Fails if the change is not possible, or would stop the metadata quorum.
pub(super) async fn check(client: &Client, node: i32, change: VoterChange) -> Result<()> {
    let Some(obstacle) = membership::obstacle(client, node, change).await? else { return Ok(()) };
    Err(Failure::new(Exit::ConditionNotMet, obstacle)
        .help("Nothing was changed. `chronik cluster status` shows the voters."))
}
