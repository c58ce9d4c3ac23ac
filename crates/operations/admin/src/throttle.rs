//! Limits of the replication traffic of moves, with the keys that `kafka-reassign-partitions.sh` sets.

use std::collections::{BTreeMap, BTreeSet};

use chronik_client::{Client, Topics};
use chronik_planner::throttled_replicas;

use crate::{
    Result,
    lookup::Unchecked,
    reassignments::{self, Reassignment},
    settings::{self, Changes, Target},
    units::parse_size,
};

/// The limit of a rebalance for which the user names none, in bytes per second.
pub const REBALANCE_RATE: u64 = 100_000_000;
const RATE_KEYS: [&str; 2] =
    ["leader.replication.throttled.rate", "follower.replication.throttled.rate"];
/// The settings that a move gives its topics.
pub const REPLICA_KEYS: [&str; 2] =
    ["leader.replication.throttled.replicas", "follower.replication.throttled.replicas"];

/// Parses `50MB` or `50MB/s`.
///
/// # Errors
/// The text is no size, or one at which a move would never end.
pub fn parse(text: &str) -> Result<u64, String> {
    match parse_size(text.trim_end_matches("/s"))? {
        0 => Err("a move would never end at this rate".to_owned()),
        rate => Ok(rate.min(i64::MAX.unsigned_abs())),
    }
}

/// Limits the traffic of these moves, and of those in progress, to `rate` bytes per second on each broker. Only their
/// replicas count towards the limit.
///
/// # Errors
/// See [`chronik_client::Error`].
pub async fn set(client: &Client, moves: &[Reassignment], rate: u64) -> Result<()> {
    let mut all = reassignments::ongoing(client).await?;
    all.extend(moves.iter().map(|moving| (moving.name.clone(), moving.clone())));

    let mut brokers = BTreeSet::new();
    let mut topics: BTreeMap<&str, [Vec<(i32, i32)>; 2]> = BTreeMap::new();
    for moving in all.values().filter(|moving| moving.copies().next().is_some()) {
        brokers.extend(moving.from.iter().chain(&moving.to).copied());
        let [senders, receivers] = topics.entry(&moving.name.topic).or_default();
        senders.extend(moving.from.iter().map(|id| (moving.name.partition, *id)));
        receivers.extend(moving.copies().map(|id| (moving.name.partition, id)));
    }

    let rates = RATE_KEYS.map(|key| (key.to_owned(), Some(rate.to_string())));
    // A broker that is not active cannot be configured.
    for broker in client.metadata(Topics::None).await?.brokers {
        if brokers.contains(&broker.id) {
            settings::alter(client, &Target::Broker(broker.id), &rates, false).await?;
        }
    }

    let topic = |(name, lists): (&str, [Vec<_>; 2])| {
        let change = |(key, mut list): (&str, Vec<_>)| {
            list.sort_unstable();
            (key.to_owned(), Some(throttled_replicas(&list)))
        };
        (name.to_owned(), REPLICA_KEYS.into_iter().zip(lists).map(change).collect())
    };
    settings::alter_topics(client, &topics.into_iter().map(topic).collect::<Vec<_>>()).await
}

/// Removes the limits of all topics and brokers, unless a move is in progress. Returns whether there were any.
///
/// # Errors
/// See [`chronik_client::Error`].
pub async fn clear(client: &Client, unchecked: &mut Unchecked) -> Result<bool> {
    if !reassignments::ongoing(client).await?.is_empty() {
        return Ok(false);
    }

    let metadata = client.metadata(Topics::All).await?;
    let removal = |keys: [&str; 2]| Changes::from(keys.map(|key| (key.to_owned(), None)));
    let names: Vec<&str> = metadata.topics.iter().map(|topic| &*topic.name).collect();
    let what = "whether throttles remain";
    let mut topics =
        settings::of_topics(client, &names, Some(&REPLICA_KEYS), what, unchecked).await?;
    topics.retain(|_, settings| settings.iter().any(settings::Setting::is_own));
    if topics.is_empty() {
        return Ok(false);
    }

    // The brokers come first, because the topics show that something is left to remove.
    for broker in &metadata.brokers {
        settings::alter(client, &Target::Broker(broker.id), &removal(RATE_KEYS), false).await?;
    }
    let changes: Vec<_> = topics.into_keys().map(|name| (name, removal(REPLICA_KEYS))).collect();
    settings::alter_topics(client, &changes).await?;
    Ok(true)
}
