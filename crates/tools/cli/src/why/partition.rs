//! `chronik why partition`.

use std::{collections::BTreeMap, str::FromStr, time::Duration};

use chronik_admin::{
    findings::{PARTITION_CHECKS, findings_of_partitions},
    history::Scope,
    lookup::Unchecked,
    min_isr::BelowMinIsr,
    replicas,
    settings::{self, Target},
    status,
};
use chronik_client::{Client, Partition, PartitionName};
use clap::Args;

use super::{Diagnosis, history::Period, observe, was_checked};
use crate::{
    columns::ids,
    context::Context,
    failure::Result,
    partition::{TopicPart, find},
    units::{parse_duration, plural},
};

/// Arguments of `why partition`.
#[derive(Args, Debug)]
pub struct PartitionArgs {
    /// The partition, such as orders-3
    #[arg(value_name = "TOPIC-N")]
    partition: Name,
    /// How long the progress of missing replicas is measured
    #[arg(long = "for", value_name = "DURATION", default_value = "3s", value_parser = parse_duration)]
    time: Duration,
    #[command(flatten)]
    period: Period,
}

#[derive(Clone, Debug)]
struct Name(PartitionName);

impl FromStr for Name {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        // Other commands separate the partition by a colon.
        let parts = text.rsplit_once(['-', ':']);
        let parsed = parts.and_then(|(topic, index)| Some((topic, index.parse().ok()?)));
        let (topic, partition) = parsed.ok_or("name one partition, such as orders-3")?;
        Ok(Self(PartitionName::new(topic, partition)))
    }
}

pub(super) async fn diagnose(context: &Context, args: &PartitionArgs) -> Result<Diagnosis> {
    let client = context.client().await?;
    let name = &args.partition.0;
    let part = TopicPart { topic: name.topic.to_string(), partition: Some(name.partition) };
    let partitions: Vec<Partition> =
        find(&client, &[part]).await?.into_iter().map(|(_, state)| state).collect();
    let (status, _) = status::read(&client).await?;
    let is_active = |id| status.nodes.iter().any(|node| node.id == id && node.is_active());
    let mut unchecked = Unchecked::default();
    let mut reports = BTreeMap::new();
    if partitions.iter().any(Partition::is_under_replicated) {
        let mut sizes = async || {
            replicas::read_sizes(&client, &name.topic, &partitions, is_active, &mut unchecked).await
        };
        let begin = context.env.clock.monotonic();
        let before = sizes().await;
        observe(context, args.time).await;
        let now = sizes().await;
        let time = context.env.clock.monotonic().since(begin);
        reports = replicas::compare(&partitions, &now, Some((&before, time)));
    }
    let min_in_sync = min_in_sync(&client, &name.topic, &mut unchecked).await;
    let below_min_isr = BelowMinIsr::read(&client, &name.topic, &partitions, min_in_sync).await;
    let nodes: Vec<i32> = partitions.iter().flat_map(|one| &one.replicas).copied().collect();
    let scope = Scope { objects: vec![format!("topic/{}", name.topic)], nodes: Some(nodes) };
    let mut checks = PARTITION_CHECKS.to_vec();
    checks.retain(|check| was_checked(check, &unchecked));
    let diagnosis = Diagnosis {
        about: format!("partition/{name}"),
        state: partitions.iter().map(|partition| state(name, partition)).collect(),
        findings: findings_of_partitions(
            &name.topic,
            &partitions,
            &below_min_isr,
            is_active,
            &reports,
        ),
        checks,
        unchecked,
        history: None,
    };
    args.period.examine(context, &scope, diagnosis).await
}

async fn min_in_sync(client: &Client, topic: &str, unchecked: &mut Unchecked) -> Option<usize> {
    const KEY: &str = "min.insync.replicas";
    let settings = settings::look_up(client, &Target::Topic(topic.to_owned())).await;
    settings::value(&settings.or_note(KEY, unchecked)?, KEY)?.parse().ok()
}

fn state(name: &PartitionName, partition: &Partition) -> String {
    let Partition { leader, replicas, in_sync, .. } = partition;
    let leader = leader.map_or("no leader".to_owned(), |leader| format!("leader {leader}"));
    let replicas = plural(replicas.len(), "replica");
    format!("{name}: {leader}, {replicas}, in sync: {}", ids(in_sync))
}
