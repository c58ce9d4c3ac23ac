//! `chronik quorum`: inspect the metadata log of a stopped node, and recover a lost quorum on it.

use chronik_broker::{QuorumRecoveryPlan, StoppedNode};
use chronik_cli::{Align, Column, Exit, Failure, Global, Output, QuorumCommand, print_error};
use chronik_config::NodeConfig;
use chronik_env::Env;
use chronik_types::BrokerId;
use serde::Serialize;

use crate::config_command;

/// Further partitions of a list are only counted.
const NAMES_MAX: usize = 50;

/// The metadata log of a node.
#[derive(Serialize)]
struct Inspected {
    node: i32,
    last_epoch: i32,
    end_offset: i64,
    voters: Vec<i32>,
    observers: Vec<i32>,
    topics: usize,
    /// Whether the node may have lost entries.
    abstains: bool,
}

const COLUMNS: [Column<Inspected>; 7] = [
    Column { title: "NODE", align: Align::Right, cell: |row| row.node.to_string().into() },
    Column {
        title: "LAST EPOCH",
        align: Align::Right,
        cell: |row| row.last_epoch.to_string().into(),
    },
    Column {
        title: "END OFFSET",
        align: Align::Right,
        cell: |row| row.end_offset.to_string().into(),
    },
    Column { title: "VOTERS", align: Align::Left, cell: |row| list(&row.voters).into() },
    Column { title: "OBSERVERS", align: Align::Left, cell: |row| list(&row.observers).into() },
    Column { title: "TOPICS", align: Align::Right, cell: |row| row.topics.to_string().into() },
    Column {
        title: "ABSTAINS",
        align: Align::Left,
        cell: |row| if row.abstains { "yes" } else { "no" }.into(),
    },
];

/// Runs a quorum command.
pub(crate) fn run(command: &QuorumCommand, global: &Global) -> Exit {
    let (QuorumCommand::Inspect(node) | QuorumCommand::Recover { node, .. }) = command;
    let config = match config_command::load(node) {
        Ok(config) => config,
        Err(error) => {
            print_error(&error);
            return Exit::Configuration;
        }
    };

    let output = Output::new(global);
    chronik_cli::run_async(async {
        let node = StoppedNode::open(Env::real(), &config).await.map_err(failure)?;
        if let Some(damage) = node.quorum().damage() {
            let end = node.quorum().end();
            output.note(&format!("The entries from offset {end} on cannot be used: {damage}."));
        }

        match command {
            QuorumCommand::Inspect(_) => output.rows(&COLUMNS, &[inspect(&node, &config)]),
            QuorumCommand::Recover { lost, abstaining, dry_run, .. } => {
                let ids = |nodes: &[i32]| nodes.iter().copied().map(BrokerId).collect::<Vec<_>>();
                let Some(plan) =
                    node.plan_recovery(&ids(lost), &ids(abstaining)).map_err(failure)?
                else {
                    return output
                        .text("The quorum has been recovered without these nodes already.\n");
                };

                // A plan exists only if no quorum remains without the lost and abstaining voters.
                if !dry_run {
                    node.recover(&plan).await.map_err(failure)?;
                }
                output.text(&report(&plan, config.node_id, lost, *dry_run))
            }
        }
    })
}

fn inspect(node: &StoppedNode, config: &NodeConfig) -> Inspected {
    let quorum = node.quorum();
    let voters = quorum.voters();
    let observers = quorum.members().into_keys().filter(|id| !voters.contains(id));
    Inspected {
        node: config.node_id.0,
        last_epoch: quorum.last_epoch().0,
        end_offset: quorum.end().0,
        observers: observers.map(|id| id.0).collect(),
        voters: voters.iter().map(|id| id.0).collect(),
        topics: quorum.image().topic_count(),
        abstains: quorum.abstains(),
    }
}

fn report(plan: &QuorumRecoveryPlan, node: BrokerId, lost: &[i32], dry_run: bool) -> String {
    let recovered = &plan.recovered;
    let verb = if dry_run { "would be" } else { "is" };
    let mut lines = vec![format!("Node {node} {verb} the only voter. Lost nodes: {}.", list(lost))];

    for (partitions, what) in [
        (
            &recovered.incomplete,
            "Partitions that can lack records, because no surviving replica was in sync",
        ),
        (
            &recovered.without_replica,
            "Partitions without a surviving replica, which are empty when their nodes return",
        ),
    ] {
        let (named, others) = partitions.split_at(partitions.len().min(NAMES_MAX));
        match others.len() {
            _ if named.is_empty() => {}
            0 => lines.push(format!("{what}: {}.", named.join(", "))),
            more => lines.push(format!("{what}: {} and {more} more.", named.join(", "))),
        }
    }

    lines.push(match dry_run {
        true => "Nothing has changed.".to_owned(),
        false if lost.is_empty() => "Start this node, then the others.".to_owned(),
        false => "Start this node, then the other survivors, then the lost nodes with empty \
                  data directories."
            .to_owned(),
    });
    lines.join("\n") + "\n"
}

fn list(nodes: &[i32]) -> String {
    match nodes {
        [] => "none".to_owned(),
        _ => nodes.iter().map(i32::to_string).collect::<Vec<_>>().join(","),
    }
}

fn failure(error: impl ToString) -> Failure {
    Failure::other(error.to_string())
}
