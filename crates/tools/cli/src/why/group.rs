//! `chronik why group`.

use std::time::Duration;

use chronik_admin::{
    findings::{
        CONSUMER_CHECKS, QUEUE_CHECKS, Trend, can_read_without_members, checks_of_group,
        findings_of_group, findings_of_topics, findings_of_unread, is_behind,
    },
    groups::{self, Description},
    history::Scope,
    lookup::{Lookup, Unchecked},
    retention::{self, Retention},
};
use chronik_client::{Client, GroupType};
use clap::Args;

use super::{Diagnosis, connector, history::Period, observe, was_checked};
use crate::{
    console_api,
    context::Context,
    exit::Exit,
    failure::{Failure, Result},
    group::summary,
    units::parse_duration,
};

/// Arguments of `why group`.
#[derive(Args, Debug)]
pub struct GroupArgs {
    /// The group
    #[arg(value_name = "GROUP", add = clap_complete::ArgValueCandidates::new(crate::completion::groups))]
    group: String,
    /// How long the progress of a late group, or one without members, is measured. Most consumers commit every 5 s
    #[arg(long = "for", value_name = "DURATION", default_value = "10s", value_parser = parse_duration)]
    time: Duration,
    /// The console of a Chronik Stream node, which also knows how fast the consumers fetch, and the locks and
    /// retries of a share group
    #[arg(long, value_name = "URL", env = "CHRONIK_CONSOLE", hide_env = true)]
    console: Option<String>,
    #[command(flatten)]
    period: Period,
}

pub(super) async fn diagnose(context: &Context, args: &GroupArgs) -> Result<Diagnosis> {
    let mut unchecked = Unchecked::default();
    let of_sink = connector::of_group(context, &args.group, &mut unchecked).await;
    let of_sink = of_sink
        .map_or_else(Failure::into_lookup, Lookup::Known)
        .or_note("its connector", &mut unchecked)
        .flatten();
    let has_cause = of_sink.as_ref().is_some_and(|sink| sink.explains_standstill);
    let of_group = diagnose_group(context, args, has_cause).await;

    let mut diagnosis = match (of_group, of_sink.map(|sink| sink.diagnosis)) {
        // A task that fails at its first record commits nothing, and so leaves no group.
        (Err(failure), Some(of_sink)) if failure.exit == Exit::NotFound => of_sink,
        (Err(failure), _) => return Err(failure),
        (Ok(mut diagnosis), Some(of_sink)) => {
            diagnosis.findings.retain(|finding| !of_sink.findings.contains(finding));
            diagnosis.findings.splice(..0, of_sink.findings);
            diagnosis.unchecked.include(&of_sink.unchecked);
            diagnosis
        }
        (Ok(diagnosis), None) => diagnosis,
    };
    if args.console.is_none() {
        diagnosis
            .findings
            .splice(..0, connector::hint_without_cluster(context, &args.group).await?);
    }
    diagnosis.unchecked.include(&unchecked);
    Ok(diagnosis)
}

/// `has_cause` says that its connector explains why it stands still, so that its members and its trend would only mislead.
async fn diagnose_group(context: &Context, args: &GroupArgs, has_cause: bool) -> Result<Diagnosis> {
    let client = context.client().await?;
    let mut group = describe(context, &client, &args.group).await?;
    let mut trend = None;
    if (is_behind(&group) || can_read_without_members(&group)) && !args.time.is_zero() && !has_cause
    {
        let (begin, before) = (context.env.clock.monotonic(), group);
        observe(context, args.time).await;
        group = describe(context, &client, &args.group).await?;
        let time = context.env.clock.monotonic().since(begin);
        let is_known = before.unknown_partitions + group.unknown_partitions == 0;
        trend = is_known.then(|| compare(&before, &group, time));
    }
    let topics: Vec<&str> = group.topics.iter().map(|topic| topic.topic.as_str()).collect();
    let mut unchecked = group.unchecked.clone();
    let retention = retention::read(&client, &topics, &mut unchecked).await;
    let of_topic = |name: &str| -> Option<&Retention> {
        retention.get(topics.iter().position(|topic| *topic == name)?)
    };
    let mut findings = findings_of_topics(&client, &group, &mut unchecked).await?;
    findings.extend(if has_cause {
        findings_of_unread(&group, of_topic)
    } else {
        findings_of_group(&group, of_topic, trend)
    });
    let mut checks = checks_of_group(group.group_type());
    checks.retain(|check| was_checked(check, &unchecked));
    if let Some(url) = &args.console {
        findings.append(
            &mut console_api::get(context, url, &["groups", &args.group, "consumers"]).await?,
        );
        checks.extend(if group.group_type() == GroupType::Share {
            QUEUE_CHECKS
        } else {
            CONSUMER_CHECKS
        });
    }
    let about = format!("group/{}", args.group);
    let objects = topics.iter().map(|topic| format!("topic/{topic}")).chain([about.clone()]);
    // Each node can have been a leader or the coordinator.
    let scope = Scope { objects: objects.collect(), nodes: None };
    let diagnosis = Diagnosis {
        about,
        state: format!("{}: {}", args.group, summary(&group)),
        findings,
        checks,
        unchecked,
        history: None,
    };
    args.period.examine(context, &scope, diagnosis).await
}

async fn describe(context: &Context, client: &Client, id: &str) -> Result<Description> {
    Ok(groups::read(client, id, None, context.now()).await?)
}

fn compare(before: &Description, now: &Description, time: Duration) -> Trend {
    let committed = |group: &Description| -> Vec<i64> {
        group.partitions.iter().map(|one| one.lag.committed).collect()
    };
    let change = now.lag.unwrap_or(0).saturating_sub(before.lag.unwrap_or(0));
    Trend {
        growth: change as f64 / time.as_secs_f64(),
        has_commits: Some(committed(before) != committed(now)),
    }
}
