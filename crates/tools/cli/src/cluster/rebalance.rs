//! `chronik cluster rebalance`.

use chronik_admin::{
    elections,
    placement::{NodeShare, Placement, RebalancePlan},
    reassignments, throttle,
};
use chronik_client::Client;
use clap::Args;

use crate::{
    columns::{Align, Cell, Column, table},
    context::Context,
    exit::Exit,
    failure::{Failure, Result},
    format::Format,
    output::warn,
    reassignment::{self, Moves, report},
    units::{bytes, plural},
};

/// Arguments of `cluster rebalance`.
#[derive(Args, Debug)]
pub struct RebalanceArgs {
    /// Limit the replication traffic of each broker per second [default: 100MB]
    #[arg(long, value_name = "SIZE", value_parser = throttle::parse)]
    throttle: Option<u64>,
    /// Cancel all moves that are in progress
    #[arg(long, conflicts_with = "throttle")]
    cancel: bool,
    /// Only show the plan; `-f wide` adds each partition
    #[arg(long)]
    dry_run: bool,
    /// Do not ask for confirmation
    #[arg(short, long)]
    yes: bool,
}

const COLUMNS: [Column<NodeShare>; 5] = [
    Column { title: "NODE", align: Align::Left, cell: |row| row.node.to_string().into() },
    Column { title: "RACK", align: Align::Left, cell: |row| Cell::known(row.rack.as_ref()) },
    Column {
        title: "REPLICAS",
        align: Align::Right,
        cell: |row| change(&row.before.replicas, &row.after.replicas),
    },
    Column {
        title: "LEADS",
        align: Align::Right,
        cell: |row| change(&row.before.leaders, &row.after.leaders),
    },
    Column {
        title: "SIZE",
        align: Align::Right,
        cell: |row| change(&bytes(row.before.bytes), &bytes(row.after.bytes)),
    },
];

fn change<T: PartialEq + std::fmt::Display>(before: &T, after: &T) -> Cell {
    if before == after { before.to_string().into() } else { format!("{before} -> {after}").into() }
}

pub(super) async fn run(context: &Context, args: &RebalanceArgs) -> Result<()> {
    let client = context.client().await?;
    let ongoing = reassignments::list(&client).await?;
    if args.cancel {
        reassignment::end_throttle(context, &client, ongoing.is_empty() && !args.dry_run).await?;
        return reassignment::cancel(context, &client, &ongoing, args.dry_run, args.yes).await;
    }

    if !ongoing.is_empty() {
        let count = plural(ongoing.len(), "partition");
        context
            .output
            .note(&format!("The plan follows the moves of {count} that are in progress."));
        if !args.dry_run {
            if let Some(rate) = args.throttle {
                context.confirm_change("Change the throttle of these moves.", args.yes)?;
                throttle::set(&client, &[], rate).await?;
            }
            Moves::new(context, &client, ongoing, None).complete().await?;
        }
    }

    let plan = Placement::read(&client).await?.rebalance();
    warn(&plan.unchecked.warnings());
    context.output.object(&plan, || text(context, &plan))?;
    if let Some(obstacle) = plan.obstacle {
        return Err(Failure::new(Exit::ConditionNotMet, obstacle));
    }

    if args.dry_run {
        return Ok(());
    }
    if plan.moves.is_empty() && plan.leader_changes == 0 {
        return reassignment::end_throttle(context, &client, true).await;
    }

    context.confirm_change("Carry out this plan.", args.yes)?;
    let rate = args.throttle.unwrap_or(throttle::REBALANCE_RATE);
    Moves::new(context, &client, plan.moves, Some(rate)).start().await?.complete().await?;
    elect(context, &client).await.map_err(|failure| failure.after_changes(plan.partitions > 0))
}

async fn elect(context: &Context, client: &Client) -> Result<()> {
    let results = elections::elect_preferred(client).await?;
    let total = results.len();
    Failure::summary(reassignment::failures(results), total)?;
    report(context, "The cluster is balanced.")
}

fn text(context: &Context, plan: &RebalancePlan) -> String {
    let nodes = table(&COLUMNS, &plan.nodes, context.output.width());
    let moves = match context.output.format {
        Format::Wide => reassignment::plan(&plan.moves),
        _ => String::new(),
    };
    let sum = match (plan.partitions, plan.leader_changes) {
        (0, 0) if plan.obstacle.is_some() => return nodes,
        (0, 0) => "The cluster is balanced.".to_owned(),
        (_, leaders) => format!(
            "The plan copies {} ({}) and changes {}.",
            plural(plan.copies, "replica"),
            bytes(plan.copied_bytes),
            plural(leaders, "leader")
        ),
    };
    format!("{nodes}\n{moves}{sum}\n")
}
