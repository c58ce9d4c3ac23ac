//! `chronik cluster health`.

use std::time::Duration;

use chronik_admin::{
    lookup::Unchecked,
    problems::{self, Problem},
    status::Status,
};
use chronik_types::Timestamp;
use clap::Args;
use serde::Serialize;

use super::read;
use crate::{
    context::Context,
    exit::Exit,
    failure::{Failure, Result},
    style,
    units::{parse_duration, plural},
};

/// Pause between two checks.
const CHECK_INTERVAL: Duration = Duration::from_millis(500);

/// Arguments of `cluster health`.
#[derive(Args, Debug)]
pub struct HealthArgs {
    /// Wait until the cluster is healthy, at most for this time
    #[arg(long, value_name = "DURATION", value_parser = parse_duration)]
    wait: Option<Duration>,
    /// The number of nodes that the cluster must have
    #[arg(long, value_name = "N")]
    nodes: Option<usize>,
}

#[derive(Debug, Serialize)]
struct Health {
    healthy: bool,
    /// The reasons why the cluster is not healthy.
    problems: Vec<String>,
    /// The list of problems, including notices.
    details: Vec<Problem>,
    /// The checks that `healthy` does not include.
    unchecked: Unchecked,
    /// The first line of the text.
    #[serde(skip)]
    summary: String,
}

pub(super) async fn run(context: &Context, args: &HealthArgs) -> Result<()> {
    let clock = &context.env.clock;
    let begin = clock.monotonic();
    let can_wait = || args.wait.is_some_and(|limit| clock.monotonic().since(begin) < limit);
    let health = loop {
        match check(context, args).await {
            Ok(health) if health.healthy || !can_wait() => break health,
            Err(failure) if !can_wait() => return Err(failure),
            _ => tokio::time::sleep(CHECK_INTERVAL).await,
        }
    };
    context.output.unchecked(&health.unchecked);
    context.output.object(&health, || health.text(context.now()))?;
    match health.healthy {
        true => Ok(()),
        false => Err(Failure::new(Exit::ConditionNotMet, "")),
    }
}

async fn check(context: &Context, args: &HealthArgs) -> Result<Health> {
    let client = context.client().await?;
    let mut unchecked = Unchecked::default();
    let details = problems::read(&client, &mut unchecked).await?;
    let unhealthy = details.iter().filter(|problem| problem.is_unhealthy());
    let mut problems: Vec<_> = unhealthy.map(|problem| problem.text.clone()).collect();
    let causes = details.iter().filter(|one| one.is_unhealthy() && one.cause.is_none());
    let mut summary = plural(causes.count(), "problem");
    // Otherwise the request could wait for a node that does not respond.
    if problems.is_empty() {
        let Status { nodes, partitions, term, .. } = read(&client).await?;
        if term < 0 && unchecked.is_empty() && args.wait.is_none() {
            context
                .output
                .note("The metadata quorum was not checked, because the cluster has none.");
        }
        summary = match args.nodes.filter(|expected| nodes.len() < *expected) {
            Some(expected) => {
                problems.push(format!("only {} of {expected} nodes have joined", nodes.len()));
                problems.concat()
            }
            None => {
                let (nodes, partitions) =
                    (plural(nodes.len(), "node"), plural(partitions, "partition"));
                format!("{nodes}, {partitions}, all in sync")
            }
        };
    }
    Ok(Health { healthy: problems.is_empty(), problems, details, unchecked, summary })
}

impl Health {
    fn text(&self, now: Timestamp) -> String {
        let (word, style) = match self.healthy {
            true if self.unchecked.is_empty() => ("Healthy", style::GOOD),
            true => ("Healthy as far as checked", style::GOOD),
            false => ("Not healthy", style::BAD),
        };
        let details = crate::problems::text(&self.details, now);
        format!("{style}{word}{style:#}: {}.\n{details}", self.summary)
    }
}
