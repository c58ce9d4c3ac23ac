//! Checks of the size of a copy: against the free space, and its time against the retention of the source.

use std::{collections::HashMap, sync::Arc};

use chronik_client::{Client, Connection, Isolation, PartitionName, Rejection, Topic};
use chronik_protocol::messages::{ListOffsetsPartition, ListOffsetsRequest, ListOffsetsTopic};

use super::{Check, Level, Local, topics};
use crate::{
    Result,
    extent::{self, Extent},
    lookup::Unchecked,
    settings,
    settings::{Setting, value},
    sizes,
    units::{bytes, duration},
};

/// The rate of a copy without a limit, in bytes per second. Few networks between clusters are slower.
const ASSUMED_RATE: i64 = 50_000_000;
/// The timestamp in ListOffsets for the first offset on the disks of a broker with a remote tier.
const EARLIEST_LOCAL: i64 = -4;

/// The settings of a topic that remove records.
pub(super) struct Retention {
    topic: Arc<str>,
    /// `retention.ms`, if it applies.
    records_ms: Option<i64>,
    /// `delete.retention.ms`, if it applies.
    tombstones_ms: Option<i64>,
    /// The partitions, if the topic has a remote tier.
    tiered: Vec<PartitionName>,
}

impl Retention {
    pub fn new(topic: &Topic, settings: &[Setting]) -> Self {
        let limit = |policy, key| {
            let applies = value(settings, "cleanup.policy")?.contains(policy);
            value(settings, key)?.parse().ok().filter(|millis| applies && *millis >= 0)
        };
        let is_tiered = value(settings, "remote.storage.enable") == Some("true");
        Self {
            topic: topic.name.clone(),
            records_ms: limit("delete", "retention.ms"),
            tombstones_ms: limit("compact", "delete.retention.ms"),
            tiered: if is_tiered { extent::partitions(topic) } else { Vec::new() },
        }
    }
}

pub(super) async fn check(check: &mut Check<'_>, retentions: &[Retention]) -> Result<()> {
    let mut unchecked = Unchecked::default();
    let mut sizes = sizes::read(check.source, &mut unchecked).await?;
    topics::invisible(check, sizes.keys().map(|name| &*name.topic).collect()).await?;
    if sizes.is_empty() && !check.topics.is_empty() {
        let help = "Compare it with the free space yourself, or give the user of the mirror \
                    Describe on the cluster.";
        check.warning("the source does not report the size of its topics", help);
        return Ok(());
    }

    check.warn_of(&unchecked);

    let tiered: Vec<_> = retentions.iter().flat_map(|retention| retention.tiered.clone()).collect();
    let unknown = add_remote_tier(check.source, &tiered, &mut sizes).await?;
    let help = "The copy stores these records on its disks, too. Add them to the size.";
    check.each(Level::Warning, "the size of the remote tier is unknown", unknown, help);

    check_duration(check, retentions, &sizes);
    check_space(check, &sizes).await
}

/// The size of one replica of each partition of a topic.
fn topic_bytes(topic: &Topic, sizes: &HashMap<PartitionName, i64>) -> f64 {
    let partitions = extent::partitions(topic);
    partitions.iter().filter_map(|name| sizes.get(name)).map(|size| *size as f64).sum()
}

/// Estimates the time of the copy, and reports the topics whose retention is shorter.
fn check_duration(
    check: &mut Check<'_>,
    retentions: &[Retention],
    sizes: &HashMap<PartitionName, i64>,
) {
    let total: f64 = check.topics.iter().map(|topic| topic_bytes(topic, sizes)).sum();
    let rate = check.plan.max_bytes_per_second.filter(|rate| *rate > 0).unwrap_or(ASSUMED_RATE);
    let millis = ((total / rate as f64).ceil() * 1000.0) as i64;
    check.ok(format!(
        "the topics have {}; the copy takes {} at {}/s",
        bytes(total as i64),
        duration(millis),
        bytes(rate)
    ));

    let shorter = |limit: fn(&Retention) -> Option<i64>| {
        retentions
            .iter()
            .filter(move |retention| limit(retention).is_some_and(|limit| limit < millis))
            .map(|retention| &retention.topic)
    };
    let help = "The source deletes records before they are copied. Increase retention.ms there, \
                or --max-rate.";
    check.each(
        Level::Warning,
        "the copy takes longer than retention.ms of topics",
        shorter(|retention| retention.records_ms),
        help,
    );
    let help =
        "Their copy can stop as stale. Increase delete.retention.ms in the source, or --max-rate.";
    check.each(
        Level::Warning,
        "the copy takes longer than delete.retention.ms of topics",
        shorter(|one| one.tombstones_ms),
        help,
    );
}

/// Compares the size of all replicas of the copy with the free space of this cluster.
async fn check_space(check: &mut Check<'_>, sizes: &HashMap<PartitionName, i64>) -> Result<()> {
    let Some(local) = check.local else { return Ok(()) };
    let mut unchecked = Unchecked::default();
    let settings = settings::of_any_broker(local.client, None).await;
    let settings =
        settings.or_note("default.replication.factor", &mut unchecked).unwrap_or_default();
    check.warn_of(&unchecked);

    let configured = settings
        .iter()
        .find(|setting| setting.key == "default.replication.factor" && setting.source != "default");
    let configured = configured.and_then(|setting| setting.value.as_ref()?.parse::<usize>().ok());
    let replicas = |topic: &Topic| {
        let of_source =
            topic.partitions.iter().map(|partition| partition.replicas.len()).min().unwrap_or(1);
        configured.unwrap_or(of_source.min(local.metadata.brokers.len()))
    };

    let replicated =
        check.topics.iter().map(|topic| topic_bytes(topic, sizes) * replicas(topic) as f64);
    let needed = replicated.sum::<f64>() as i64;

    let help = "Add disks or brokers, or leave topics out with --exclude.";
    let Some(free) = free_bytes(local).await else {
        check.warning(
            format!("all replicas need {}, and the free space is unknown", bytes(needed)),
            help,
        );
        return Ok(());
    };
    let finding = format!("all replicas need {}, and {} are free", bytes(needed), bytes(free));
    let leaves_a_fifth_free = needed <= free / 5 * 4;
    if leaves_a_fifth_free {
        check.ok(finding);
    } else if needed <= free || check.plan.replaces {
        // The replaced topics return their space.
        check.warning(finding, help);
    } else {
        check.error(finding, help);
    }
    Ok(())
}

async fn free_bytes(local: &Local<'_>) -> Option<i64> {
    let mut free: i64 = 0;
    for broker in &local.metadata.brokers {
        let directories = sizes::of_broker(local.client, broker.id).await.ok()?;
        free = free.saturating_add(directories.disk_free_bytes?);
    }
    Some(free)
}

/// Brokers report only the size on their disks. Returns the topics whose whole size cannot be estimated from it.
async fn add_remote_tier(
    source: &Client,
    tiered: &[PartitionName],
    sizes: &mut HashMap<PartitionName, i64>,
) -> Result<Vec<Arc<str>>> {
    let extents = extent::read(source, tiered, Isolation::ReadUncommitted).await?;
    let items = tiered.iter().map(|name| (name.clone(), ())).collect();
    let mut unknown = Vec::new();
    for (name, first_local) in source.call_leaders(items, request_first_local).await? {
        let estimate = || whole_size(*sizes.get(&name)?, *extents.get(&name)?, first_local.ok()?);
        match estimate() {
            Some(size) => _ = sizes.insert(name, size),
            None => unknown.push(name.topic),
        }
    }
    Ok(unknown)
}

/// Assumes that the records in both tiers have the same size.
fn whole_size(local_bytes: i64, extent: Extent, first_local: i64) -> Option<i64> {
    let local = Extent { start: Some(first_local), ..extent }.records();
    match extent.records() {
        0 => Some(local_bytes),
        _ if local == 0 || first_local < 0 => None,
        all => Some((local_bytes as f64 * all as f64 / local as f64) as i64),
    }
}

async fn request_first_local(
    leader: Connection,
    partitions: Vec<(PartitionName, ())>,
) -> Result<chronik_client::Results<PartitionName, i64>> {
    let topics = partitions.chunk_by(|(a, ()), (b, ())| a.topic == b.topic).filter_map(|part| {
        let partitions = part.iter().map(|(name, ())| ListOffsetsPartition {
            partition_index: name.partition,
            timestamp: EARLIEST_LOCAL,
            ..Default::default()
        });
        Some(ListOffsetsTopic {
            name: (&*part.first()?.0.topic).into(),
            partitions: partitions.collect(),
        })
    });

    let request =
        ListOffsetsRequest { replica_id: -1, topics: topics.collect(), ..Default::default() };
    let reply = leader.call(&request).await?;
    let mut results = Vec::new();
    for topic in reply.decode()?.topics {
        results.extend(topic.partitions.iter().map(|answer| {
            let name = PartitionName::new(&*topic.name, answer.partition_index);
            (name, Rejection::check(answer.error_code, None).map(|()| answer.offset))
        }));
    }
    Ok(results)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_remote_tier_is_estimated_from_the_local_records() {
        let extent = Extent { start: Some(100), end: Some(1100) };
        let sizes = [100, 1000, 1100, -1].map(|first_local| whole_size(500, extent, first_local));
        assert_eq!(sizes, [Some(500), Some(5000), None, None]);
    }
}
