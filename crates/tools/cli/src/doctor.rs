//! `chronik doctor`: checks each step from this machine to a record in the cluster.

mod archive;
mod bundle;
mod network;
mod production;
mod registry;
mod rights;
mod safety;
mod store;
mod write;

use std::path::PathBuf;

use chronik_admin::{
    lookup::Unchecked,
    problems::{self, Problem, Severity},
    rights::Right,
    versions,
};
use chronik_client::Client;
use clap::Args;
use serde::Serialize;

use crate::{
    cluster::upgrade,
    context::Context,
    exit::Exit,
    failure::{Failure, Result},
    output::Output,
    output::plain,
    style,
};

/// Arguments of `doctor`.
#[derive(Args, Debug)]
pub struct DoctorArgs {
    /// Also write and read a record, in a topic that is deleted afterwards
    #[arg(long)]
    write: bool,
    /// Also write an archive for a bug report, without secrets or records [default: chronik-bundle-TIME.tar.gz]
    #[arg(long, value_name = "FILE")]
    #[allow(clippy::option_option, reason = "a flag with an optional value")]
    bundle: Option<Option<PathBuf>>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "lowercase")]
enum Outcome {
    Ok,
    Warning,
    Failed,
}

/// The result of a check.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
struct Finding {
    result: Outcome,
    /// What was found.
    finding: String,
    /// The next step.
    help: Option<String>,
}

/// The results so far. Lines for people are printed as soon as they are known.
struct Report<'a> {
    output: &'a Output,
    findings: Vec<Finding>,
}

impl Report<'_> {
    fn ok(&mut self, finding: impl Into<String>) -> Result<()> {
        self.add(Outcome::Ok, finding.into(), None)
    }

    fn warning(&mut self, finding: impl Into<String>, help: impl Into<String>) -> Result<()> {
        self.add(Outcome::Warning, finding.into(), Some(help.into()))
    }

    fn failed(&mut self, finding: impl Into<String>, help: impl Into<String>) -> Result<()> {
        self.add(Outcome::Failed, finding.into(), Some(help.into()))
    }

    /// A warning for each cause that has prevented a check.
    fn unchecked(&mut self, unchecked: &Unchecked) -> Result<()> {
        for warning in unchecked.warnings() {
            let finding = plain(warning.trim_end_matches('.'));
            self.add(Outcome::Warning, finding, None)?;
        }
        Ok(())
    }

    fn add(&mut self, result: Outcome, finding: String, help: Option<String>) -> Result<()> {
        if self.output.is_for_people() {
            let (word, style) = match result {
                Outcome::Ok => ("ok     ", style::GOOD),
                Outcome::Warning => ("warning", style::WARN),
                Outcome::Failed => ("FAILED ", style::BAD),
            };
            let help = help.as_ref().map(|help| format!("           {help}\n"));
            let help = help.unwrap_or_default();
            self.output.text(&format!("{style}{word}{style:#}  {finding}\n{help}"))?;
        }
        self.findings.push(Finding { result, finding, help });
        Ok(())
    }

    fn count(&self, result: Outcome) -> usize {
        self.findings.iter().filter(|finding| finding.result == result).count()
    }
}

pub(crate) async fn run(context: &Context, args: &DoctorArgs) -> Result<()> {
    let mut report = Report { output: &context.output, findings: Vec::new() };
    let path =
        args.bundle.as_ref().map(|path| bundle::path(context, path.as_deref())).transpose()?;
    let is_reachable = network::check_bootstrap(context, &mut report).await?;
    let client = if is_reachable { Some(context.client().await?) } else { None };
    if let Some(client) = &client {
        let mut unchecked = Unchecked::default();
        let problems = problems::read(client, &mut unchecked).await?;
        report_problems(context, &problems, &mut report)?;
        let checked =
            check_cluster(context, args, client, &problems, &mut report, &mut unchecked).await;
        report.unchecked(&unchecked)?;
        match checked {
            Err(failure) if path.is_some() || problems.iter().any(Problem::is_unhealthy) => {
                let finding = format!("the remaining checks failed: {}", failure.message);
                report
                    .failed(finding, "Run `chronik doctor` again when the problems have ended.")?;
            }
            outcome => outcome?,
        }
    }
    if let Some(path) = &path {
        bundle::write(context, client.as_ref(), &report.findings, path).await?;
    }
    let (failed, warnings) = (report.count(Outcome::Failed), report.count(Outcome::Warning));
    if !context.output.is_for_people() {
        context.output.object(&report.findings, String::new)?;
    }
    match failed {
        0 if warnings == 0 => context.output.note("No problems found."),
        _ => context.output.note(&format!("{failed} failed, {warnings} warnings.")),
    }
    match failed {
        0 => Ok(()),
        _ if !is_reachable => Err(Failure::new(Exit::Unreachable, "")),
        _ => Err(Failure::new(Exit::ConditionNotMet, "")),
    }
}

fn report_problems(context: &Context, problems: &[Problem], report: &mut Report<'_>) -> Result<()> {
    for problem in problems {
        let result = match problem.severity {
            Severity::Bad => Outcome::Failed,
            Severity::Warn | Severity::Notice => Outcome::Warning,
        };
        let mut help = Vec::from_iter(crate::problems::topics(problem));
        if problem.cause.is_none() {
            help.extend(crate::problems::since(problem, context.now()));
            help.push(problem.remedy.clone());
        }
        let help = Some(help.join(" ")).filter(|help| !help.is_empty());
        report.add(result, problem.text.clone(), help)?;
    }
    Ok(())
}

/// Checks what the list of problems does not contain.
async fn check_cluster(
    context: &Context,
    args: &DoctorArgs,
    client: &Client,
    problems: &[Problem],
    report: &mut Report<'_>,
    unchecked: &mut Unchecked,
) -> Result<()> {
    let down = &problems::down_nodes(problems);
    network::check_brokers(context, client, down, report).await?;
    safety::check(client, problems, report, unchecked).await?;
    production::check(client, down, report, unchecked).await?;
    // Kafka keeps some features disabled by default.
    let versions = Right::DESCRIBE_CLUSTER.look_up(client, versions::read(client)).await;
    if let Some(versions) = versions.or_note("the versions", unchecked)
        && versions.nodes.iter().any(|node| node.version.is_some())
        && let Some((finding, help)) = upgrade::unfinished(&versions)
    {
        report.warning(format!("the {finding}"), help)?;
    }
    rights::check(client, report, unchecked).await?;
    store::check(client, down, report, unchecked).await?;
    registry::check(context, client, report, unchecked).await?;
    if args.write {
        write::check(context, client, report).await?;
    }
    Ok(())
}
