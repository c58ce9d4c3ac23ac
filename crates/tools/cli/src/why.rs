//! `chronik why`: reasons for the state of a group, a partition, a connector or requests, with the next command.

mod connector;
mod group;
mod history;
mod latency;
mod partition;

use std::{fmt::Write as _, io::IsTerminal, time::Duration};

use chronik_admin::{
    findings::Finding,
    history::History,
    lookup::Unchecked,
    problems::{self, Problem},
};
use chronik_types::Timestamp;
use clap::Subcommand;
use serde::Serialize;

use crate::{
    context::Context, failure::Result, output::plain, records::highlight::printable, style, units,
};

/// A question about the state of the cluster.
#[derive(Debug, Subcommand)]
pub enum WhyCommand {
    /// Show why a group is behind
    Group(group::GroupArgs),
    /// Show why a partition lacks in-sync replicas or a leader
    Partition(partition::PartitionArgs),
    /// Show why a connector of Kafka Connect moves no records
    Connector {
        /// The connector
        name: String,
    },
    /// Show where the time of requests went in the last ten minutes (Chronik Stream only)
    Latency(latency::LatencyArgs),
}

pub(crate) async fn run(context: &Context, command: &WhyCommand) -> Result<()> {
    // They come first, because an outage can delay or prevent the diagnosis.
    let mut unchecked = Unchecked::default();
    let problems = match (read_problems(context, &mut unchecked).await, command) {
        (Ok(problems), _) => problems,
        // These questions need only a console or a worker, and the broker can be out of reach.
        (Err(failure), WhyCommand::Latency(_) | WhyCommand::Connector { .. }) => {
            failure.into_lookup::<()>().or_note("the problems", &mut unchecked);
            Vec::new()
        }
        (Err(failure), WhyCommand::Group(_) | WhyCommand::Partition(_)) => return Err(failure),
    };

    // The remedy of a failed connector is this command.
    let is_asked_about = |problem: &Problem| {
        problem.kind == "connector_failed" && matches!(command, WhyCommand::Connector { .. })
    };
    let shown = Vec::from_iter(problems.iter().filter(|problem| !is_asked_about(problem)).cloned());
    if context.output.is_for_people() && !shown.is_empty() {
        let list = crate::problems::text(&shown, context.now());
        context.output.text(&format!("Problems of the cluster:\n{list}\n"))?;
    }
    let mut diagnosis = match command {
        WhyCommand::Group(args) => group::diagnose(context, args).await?,
        WhyCommand::Connector { name } => connector::diagnose(context, name).await?,
        WhyCommand::Partition(args) => partition::diagnose(context, args).await?,
        WhyCommand::Latency(args) => latency::diagnose(context, args).await?,
    };
    diagnosis.unchecked.include(&unchecked);
    context.output.unchecked(&diagnosis.unchecked);

    let has_outage = problems.iter().any(Problem::is_unhealthy);
    let answer = Answer { diagnosis, problems };
    context.output.object(&answer, || answer.diagnosis.text(context.now(), has_outage))
}

async fn read_problems(context: &Context, unchecked: &mut Unchecked) -> Result<Vec<Problem>> {
    Ok(problems::Report::read(&context.client().await?).await?.into_problems(unchecked))
}

#[derive(Debug, Serialize)]
struct Answer {
    #[serde(flatten)]
    diagnosis: Diagnosis,
    /// The problems of the whole cluster.
    problems: Vec<Problem>,
}

/// The reasons for the state of one object.
#[derive(Debug, Serialize)]
struct Diagnosis {
    /// The object, such as `group/billing`.
    about: String,
    /// A sentence about its state.
    state: String,
    /// The most urgent ones first.
    findings: Vec<Finding>,
    /// What was checked.
    checks: Vec<&'static str>,
    /// What could not be checked.
    unchecked: Unchecked,
    /// The period of `--since`.
    #[serde(skip_serializing_if = "Option::is_none")]
    history: Option<History>,
}

impl Diagnosis {
    fn text(&self, now: Timestamp, has_outage: bool) -> String {
        let mut text = format!("{}\n", printable(self.state.as_bytes()));
        if self.findings.is_empty() {
            let other = if has_outage { "other " } else { "" };
            let _ = writeln!(text, "\nNo {other}cause found. Checked: {}.", self.checks.join(", "));
        }
        let quiet = style::QUIET;
        for finding in &self.findings {
            // Findings contain names that clients choose.
            let _ = writeln!(text, "\n{}", printable(finding.text.as_bytes()));
            if let Some(evidence) = &finding.evidence {
                let evidence = printable(evidence.as_bytes());
                let _ = writeln!(text, "  {quiet}{evidence}{quiet:#}");
            }
            if let Some(command) = &finding.command {
                let _ = writeln!(text, "  $ {}", plain(command));
            }
        }
        text.extend(self.history.iter().map(|period| history::text(period, now)));
        text
    }
}

/// Whether a name in [`Diagnosis::checks`] is not among those that lack their lookup, which can have an article.
fn was_checked(check: &str, unchecked: &Unchecked) -> bool {
    !unchecked.contains(check) && !unchecked.contains(&format!("the {check}"))
}

/// Waits between two measurements. People see the reason.
async fn observe(context: &Context, time: Duration) {
    if std::io::stderr().is_terminal() {
        let time = units::duration(i64::try_from(time.as_millis()).unwrap_or(i64::MAX));
        context.output.note(&format!("Measuring the progress for {time} …"));
    }
    tokio::time::sleep(time).await;
}
