//! Checks of producers: hanging transactions, and producer IDs that both clusters use.
//!
//! A copied partition has the state of the source's producers. The first batches of another producer with one of
//! their IDs would be acknowledged as duplicates, and not stored.

use chronik_client::{Client, PartitionName, Topic};
use chronik_security::acl::Operation;
use chronik_types::ProducerId;

use super::{Check, Level};
use crate::{
    Result, extent,
    lookup::{Lookup, Unchecked},
    rights::{self, Right},
    transactions::hanging::{self, request_producers},
    versions,
};

const PARTITIONS_AT_ONCE: usize = 5_000;
/// The time after its last record for which a producer counts as running.
const ACTIVE_MS: i64 = 5 * 60_000;
/// The bits of a producer ID that count within the range of a cluster.
const RANGE_BITS: u32 = 32;

struct Producer {
    id: ProducerId,
    last_record_ms: i64,
    partition: PartitionName,
}

pub(super) async fn hanging(check: &mut Check<'_>) -> Result<()> {
    // The check of the logins warns if the settings of the brokers are unknown.
    let idle = hanging::timeout_max(check.source, &mut Unchecked::default()).await;
    let hanging::Search { hanging: mut transactions, mut failed } =
        hanging::find(check.source, None, idle).await?;

    failed.retain(|(partition, _)| check.plan.selection.contains(&partition.topic));
    let unsearched = failed.iter().map(|(partition, _)| partition);
    let help = "`chronik transaction list --hanging` for the source shows the cause.";
    check.each(Level::Warning, "could not check for hanging transactions in", unsearched, help);

    transactions.retain(|open| check.plan.selection.contains(&open.topic));

    let partitions = transactions.iter().map(|open| format!("{}-{}", open.topic, open.partition));
    let help = "They prevent the promotion. `chronik transaction list --hanging` for the source \
                shows how to abort them.";
    check.each(Level::Warning, "transactions hang in partitions", partitions, help);
    Ok(())
}

pub(super) async fn ranges(check: &mut Check<'_>) -> Result<()> {
    let Some(local) = check.local else { return Ok(()) };
    // Copies have the producers of their source, and the topics with selected names will be copies.
    let is_own = |topic: &&Topic| {
        !(topic.is_internal
            || local.mirrors.iter().any(|mirror| mirror.topic(&topic.name).is_some())
            || (check.plan.replaces && check.topics.iter().any(|copied| copied.name == topic.name)))
    };
    let mut unchecked = Unchecked::default();
    let own = producers(local.client, local.metadata.topics.iter().filter(is_own), &mut unchecked)
        .await?;
    check.warn_of(&unchecked);
    if own.is_empty() {
        return Ok(());
    }

    let mut unchecked = Unchecked::default();
    let theirs = producers(check.source, check.topics.iter().copied(), &mut unchecked)
        .await
        .or_else(crate::Error::empty_if_unsupported)?;
    check.warn_of(&unchecked);

    if share_a_range(&own, &theirs) {
        check.error(
            "both clusters assign producer IDs from the same range",
            "Copy into a new cluster. If the source has these IDs from an earlier mirror of \
             this cluster, use --no-check.",
        );
    }

    let counts_from_zero = !versions::is_chronik(&check.source.any().await?).await?;
    if counts_from_zero || theirs.iter().any(|producer| !producer.id.is_in_cluster_range()) {
        let since = local.client.env().clock.wall().0 - ACTIVE_MS;
        let older = own.iter().filter(|producer| {
            !producer.id.is_in_cluster_range() && producer.last_record_ms > since
        });
        let what = "producers with an ID that the source can also assign write to local topics";
        let help = "Restart them, so that they get an ID of this cluster, and repeat the check \
                    after 5 minutes.";
        check.each(Level::Error, what, older.map(|producer| &producer.partition.topic), help);
    }
    Ok(())
}

/// No request returns the range of a cluster, so its most recent producer stands for it. A source that was copied
/// from this cluster has its IDs too, but no higher ones.
fn share_a_range(own: &[Producer], theirs: &[Producer]) -> bool {
    let latest = |all: &[Producer]| {
        let in_range = all.iter().filter(|producer| producer.id.is_in_cluster_range());
        in_range.max_by_key(|producer| producer.last_record_ms).map(|producer| producer.id.0)
    };
    let (Some(local), Some(source)) = (latest(own), latest(theirs)) else { return false };
    let is_in_range = |id: i64| id >> RANGE_BITS == source >> RANGE_BITS;
    is_in_range(local)
        && !own.iter().any(|producer| is_in_range(producer.id.0) && producer.id.0 >= source)
}

/// The producers of the partitions that the login may read.
async fn producers(
    client: &Client,
    topics: impl Iterator<Item = &Topic>,
    unchecked: &mut Unchecked,
) -> Result<Vec<Producer>> {
    const WHAT: &str = "the IDs of all producers";
    let mut topics: Vec<&Topic> = topics.collect();
    rights::retain_permitted(
        client,
        &mut topics,
        |topic| Right::topic(Operation::Read, &topic.name),
        WHAT,
        unchecked,
    )
    .await?;

    let partitions = topics.into_iter().flat_map(extent::partitions);
    let partitions: Vec<_> = partitions.map(|name| (name, ())).collect();
    let mut producers = Vec::new();
    for part in partitions.chunks(PARTITIONS_AT_ONCE) {
        for (partition, states) in client.call_leaders(part.to_vec(), request_producers).await? {
            let states = states.map_err(|rejection| rejection.about(partition.to_string()));
            let states = Lookup::from(states).or_note(WHAT, unchecked);
            producers.extend(states.iter().flatten().map(|state| Producer {
                id: ProducerId(state.producer_id),
                last_record_ms: state.last_timestamp,
                partition: partition.clone(),
            }));
        }
    }
    Ok(producers)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_range_is_shared_if_the_source_is_ahead_in_it() {
        let in_order = |ids: &[i64]| -> Vec<Producer> {
            let partition = PartitionName::new("orders", 0);
            let producer = |(last_record_ms, id): (i64, &i64)| Producer {
                id: ProducerId(*id),
                last_record_ms,
                partition: partition.clone(),
            };
            (0..).zip(ids).map(producer).collect()
        };
        let shared = |own: &[i64], theirs: &[i64]| share_a_range(&in_order(own), &in_order(theirs));
        let first = 1 << 44;
        let second = 1 << 45;
        assert!(shared(&[first], &[first + 1]));
        assert!(!shared(&[first], &[second]) && !shared(&[0], &[1]));
        // The way back after a failover.
        assert!(
            !shared(&[first, first + 1], &[first + 1]) && !shared(&[first], &[first + 1, second])
        );
    }
}
