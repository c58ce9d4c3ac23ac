//! `chronik mirror check`.

use chronik_admin::mirrors::{
    self,
    check::{self, Connected, Finding, Level, Plan},
};
use chronik_client::{Client, Topics};
use clap::Args;

use super::{
    line,
    source::{self, CopyArgs},
};
use crate::{
    context::Context,
    exit::Exit,
    failure::{Failure, Result},
    style,
    units::plural,
};

/// Arguments of `mirror check`.
#[derive(Args, Debug)]
pub struct CheckArgs {
    #[command(flatten)]
    copy: CopyArgs,
}

pub(super) async fn run(context: &Context, CheckArgs { copy }: &CheckArgs) -> Result<()> {
    let selection = copy.selection()?;
    let options = source::options_for_brokers(context, &copy.from)?;
    let client = source::connect(context, &options).await?;
    let local = local(context, &client).await;

    let plan = Plan {
        source: Connected { client: &client, options: &options },
        local: local.as_ref().ok().map(|client| Connected { client, options: context.options() }),
        selection: &selection,
        copies_acls: !copy.no_acls,
        max_bytes_per_second: copy.max_rate,
        replaces: false,
    };
    let mut findings = check::run(plan).await?;
    if let Err(failure) = &local {
        let reason = if context.is_default_cluster() {
            "no Chronik cluster is selected"
        } else {
            &failure.message
        };
        findings.push(Finding {
            result: Level::Warning,
            finding: format!("names, free space and producer IDs are not compared: {reason}"),
            help: Some(
                "-b or -P selects the cluster that receives the copy. `mirror create` repeats \
                 the check."
                    .to_owned(),
            ),
        });
    }

    context.output.object(&findings, || findings.iter().map(text).collect())?;
    verdict(&findings)?;
    context.output.note("The source can be copied.");
    Ok(())
}

/// The cluster that receives the copy. The default address can be that of the source.
async fn local(context: &Context, source: &Client) -> Result<Client> {
    let client = context.client().await?;
    mirrors::require_support(&client.any().await?).await?;
    mirrors::look_up(&client).await.or_fail("its mirrors")?;
    if context.is_default_cluster()
        && client.metadata(Topics::None).await?.cluster_id
            == source.metadata(Topics::None).await?.cluster_id
    {
        return Err(Failure::other("it is the source"));
    }
    Ok(client)
}

pub(super) fn text(finding: &Finding) -> String {
    let (word, style) = match finding.result {
        Level::Ok => ("ok     ", style::GOOD),
        Level::Warning => ("warning", style::WARN),
        Level::Error => ("ERROR  ", style::BAD),
    };
    let help: String = finding
        .help
        .iter()
        .flat_map(|help| help.lines())
        .map(|help| format!("           {}\n", line(help)))
        .collect();
    format!("{style}{word}{style:#}  {}\n{help}", line(&finding.finding))
}

/// Fails if a finding is an error.
pub(super) fn verdict(findings: &[Finding]) -> Result<()> {
    match findings.iter().filter(|finding| finding.result == Level::Error).count() {
        0 => Ok(()),
        errors => Err(Failure::new(
            Exit::ConditionNotMet,
            format!("the check found {}", plural(errors, "error")),
        )),
    }
}
