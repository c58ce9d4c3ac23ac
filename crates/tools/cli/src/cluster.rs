//! `chronik cluster`: nodes, metadata quorum and health of a cluster.

mod can_stop;
mod drain;
mod health;
pub(crate) mod init;
mod rebalance;
mod remove;
pub(crate) mod show;
pub(crate) mod upgrade;
mod voters;

use std::time::Duration;

use chronik_admin::{
    lookup::Unchecked,
    rights,
    status::{self, Node, Status},
};
use chronik_client::Client;
use clap::{Args, Subcommand};

pub(crate) use self::show::state;
use crate::{
    context::Context,
    exit::Exit,
    failure::{Failure, Result},
    units::parse_duration,
    watch::watch,
};

pub(crate) const HIDDEN_PARTITIONS: &str =
    "the partitions of topics that this user may not describe";

/// A command for a cluster.
#[derive(Debug, Subcommand)]
pub enum ClusterCommand {
    /// Write the files of a cluster with TLS, logins and ACLs: one folder for each machine
    Init(init::InitArgs),
    /// Print nodes, roles, leader, term, lag and under-replicated partitions
    Status {
        /// Repeat every 2 seconds, or at this interval
        #[arg(long, value_name = "INTERVAL", value_parser = parse_duration, num_args = 0..=1, default_missing_value = "2s")]
        watch: Option<Duration>,
    },
    /// List the problems; the exit code is 10 if there are any
    Health(health::HealthArgs),
    /// Check whether a node can stop now without an outage; the exit code is 10 if not
    CanStop(can_stop::CanStopArgs),
    /// List, add or remove the voters of the metadata quorum
    Voters {
        #[command(subcommand)]
        command: Option<voters::VotersCommand>,
    },
    /// Even out replicas, leaders and bytes with the fewest moves
    Rebalance(rebalance::RebalanceArgs),
    /// Move all replicas of a node to other brokers
    Drain(drain::DrainArgs),
    /// Remove a drained node from the cluster
    Remove(remove::RemoveArgs),
    /// Print the version of each node, and the feature levels of the cluster
    Versions,
    /// Raise all features after all nodes are upgraded; you cannot downgrade afterwards
    FinishUpgrade(upgrade::FinishArgs),
}

/// Arguments of all changes of a node.
#[derive(Args, Clone, Copy, Debug)]
pub struct Change {
    /// The ID of the node
    node: i32,
    /// Only show the effect
    #[arg(long)]
    dry_run: bool,
    /// Do not ask for confirmation
    #[arg(short, long)]
    yes: bool,
}

pub(crate) async fn run(context: &Context, command: &ClusterCommand) -> Result<()> {
    match command {
        ClusterCommand::Init(args) => init::run(&context.env, &context.output, args),
        ClusterCommand::Status { watch: interval } => {
            let client = context.client().await?;
            watch(context, *interval, async || {
                let mut status = read(&client).await?;
                rights::sees_all_topics(&client, HIDDEN_PARTITIONS, &mut status.unchecked).await;
                context.output.unchecked(&status.unchecked);

                let width = context.output.width();
                context.output.object(&show::json(&status), || show::text(&status, width))
            })
            .await
        }
        ClusterCommand::Health(args) => health::run(context, args).await,
        ClusterCommand::CanStop(args) => can_stop::run(context, args).await,
        ClusterCommand::Voters { command: None } => voters::list(context).await,
        ClusterCommand::Voters { command: Some(command) } => voters::change(context, command).await,
        ClusterCommand::Rebalance(args) => rebalance::run(context, args).await,
        ClusterCommand::Drain(args) => drain::run(context, args).await,
        ClusterCommand::Remove(args) => remove::run(context, args).await,
        ClusterCommand::Versions => upgrade::show(context).await,
        ClusterCommand::FinishUpgrade(args) => upgrade::finish(context, args).await,
    }
}

async fn read(client: &Client) -> Result<Status> {
    Ok(status::read(client).await?.0)
}

async fn find(client: &Client, id: i32) -> Result<Node> {
    let found = read(client).await?.nodes.into_iter().find(|node| node.id == id);
    found.ok_or_else(|| {
        Failure::new(Exit::NotFound, format!("the cluster has no node {id}"))
            .help("`chronik cluster status` shows all nodes.")
    })
}

/// The nodes of a cluster, as in `cluster status`, and its problems in one sentence.
pub(crate) async fn overview(client: &Client) -> Result<(Vec<Node>, String)> {
    let status = read(client).await?;
    let mut unchecked = Unchecked::default();
    let mut problems = chronik_admin::problems::read(client, &mut unchecked).await?;
    problems.retain(chronik_admin::problems::Problem::is_unhealthy);
    let sentence = match problems.is_empty() {
        true if unchecked.is_empty() => "healthy".to_owned(),
        true => "no problem that this user may see".to_owned(),
        false => problems.into_iter().map(|problem| problem.text).collect::<Vec<_>>().join(" "),
    };
    Ok((status.nodes, sentence))
}

/// How many partitions a node leads, and how many have no leader.
pub(crate) struct Leadership {
    pub led: usize,
    pub offline: usize,
}

pub(crate) async fn leadership(client: &Client, node: i32) -> Result<Leadership> {
    let status = read(client).await?;
    let led = status.nodes.iter().find(|known| known.id == node).map_or(0, |node| node.leads);
    Ok(Leadership { led, offline: status.offline() })
}
