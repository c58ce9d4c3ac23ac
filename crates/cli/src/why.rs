//! `chronik why`: reasons for the state of a group, of a partition or of requests, with the next command.

mod console;
mod group;
mod history;
mod latency;
mod partition;

use std::{fmt::Write as _, io::IsTerminal, time::Duration};

use chronik_admin::{findings::Finding, history::History};
use chronik_types::Timestamp;
use clap::Subcommand;
use serde::Serialize;

use crate::{context::Context, failure::Result, records::highlight::printable, style, units};

/// A question about the state of the cluster.
#[derive(Debug, Subcommand)]
pub enum WhyCommand {
    /// Show why a group is behind
    Group(group::GroupArgs),
    /// Show why a partition lacks in-sync replicas or a leader
    Partition(partition::PartitionArgs),
    /// Show where the time of requests went in the last ten minutes (Chronik Stream only)
    Latency(latency::LatencyArgs),
}

pub(crate) async fn run(context: &Context, command: &WhyCommand) -> Result<()> {
    let diagnosis = match command {
        WhyCommand::Group(args) => group::diagnose(context, args).await?,
        WhyCommand::Partition(args) => partition::diagnose(context, args).await?,
        WhyCommand::Latency(args) => latency::diagnose(context, args).await?,
    };
    context.output.object(&diagnosis, || diagnosis.text(context.now()))
}

/// The answer.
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
    /// The period of `--since`.
    #[serde(skip_serializing_if = "Option::is_none")]
    history: Option<History>,
}

impl Diagnosis {
    fn text(&self, now: Timestamp) -> String {
        let mut text = format!("{}\n", self.state);
        if self.findings.is_empty() {
            let _ = writeln!(text, "\nNo cause found. Checked: {}.", self.checks.join(", "));
        }
        let quiet = style::QUIET;
        for finding in &self.findings {
            let _ = writeln!(text, "\n{}", finding.text);
            if let Some(evidence) = &finding.evidence {
                // Events contain names that clients choose.
                let evidence = printable(evidence.as_bytes());
                let _ = writeln!(text, "  {quiet}{evidence}{quiet:#}");
            }
            if let Some(command) = &finding.command {
                let _ = writeln!(text, "  $ {command}");
            }
        }
        text.extend(self.history.iter().map(|period| history::text(period, now)));
        text
    }
}

/// Waits between two measurements. People see the reason.
async fn observe(context: &Context, time: Duration) {
    if std::io::stderr().is_terminal() {
        let time = units::duration(i64::try_from(time.as_millis()).unwrap_or(i64::MAX));
        context.output.note(&format!("Measuring the progress for {time} …"));
    }
    tokio::time::sleep(time).await;
}
