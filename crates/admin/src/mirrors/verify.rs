//! Comparison of a mirror with its source. It reads both as a client, and shares no code with the copy.
//!
//! Both clusters change meanwhile. Records are compared where both have them, and the state that the mirror copies
//! periodically differs only if it stays different.

mod keys;
mod records;
mod state;

use std::{collections::BTreeMap, ops::Range, time::Duration};

use chronik_client::{Client, Error, Isolation, PartitionName, Rejection, Topics};
use chronik_types::ErrorCode;
use futures_util::{StreamExt, stream};
use serde::Serialize;

use super::{Mirror, MirroredPartition, MirroredTopic, State};
use crate::{Result, extent, settings};

const PARTITIONS_AT_ONCE: usize = 8;
/// The time for which a broker may return no records that it has.
const STALL: Duration = Duration::from_secs(60);

/// The result of a comparison, which ends at the first difference.
#[derive(Clone, Debug, Default, Serialize)]
pub struct Verification {
    /// The first difference. It can contain names from the source.
    pub difference: Option<String>,
    /// The compared topics.
    pub topics: usize,
    /// The offsets whose records are equal.
    pub compared_offsets: i64,
    /// The offsets that the source has beyond those.
    pub remaining_offsets: i64,
    /// The compared settings of topics that are not cut over.
    pub settings: usize,
    /// The compared committed offsets in those topics.
    pub group_offsets: usize,
    /// The compared ACLs.
    pub acls: usize,
    /// The compared quotas.
    pub quotas: usize,
    /// The groups that are further in this cluster than in the source, as they are after their consumers have moved.
    pub moved_groups: Vec<String>,
    /// The offsets of groups, the ACLs and the quotas that the source does not have.
    pub only_here: Vec<String>,
}

/// One of the two clusters.
#[derive(Clone, Copy)]
struct Side<'s> {
    client: &'s Client,
    name: &'static str,
}

impl Side<'_> {
    /// Adds the cluster to an error that names no address.
    fn locate(self, error: Error) -> Error {
        match error {
            Error::Rejected { about, rejection } => {
                rejection.about(format!("{about} in {}", self.name))
            }
            other => other,
        }
    }

    async fn offsets(self, name: &PartitionName, isolation: Isolation) -> Result<Range<i64>> {
        let extents = extent::read(self.client, std::slice::from_ref(name), isolation).await?;
        let range = extents.get(name).and_then(|extent| Some(extent.start?..extent.end?));
        range.ok_or_else(|| {
            self.locate(Rejection::from(ErrorCode::OffsetNotAvailable).about(name.to_string()))
        })
    }

    fn stalled(self) -> Error {
        Error::TimedOut { address: self.client.contact(), api: "Fetch", after: STALL }
    }
}

/// A partition in the source and in this cluster.
struct Pair<'p> {
    source: Side<'p>,
    local: Side<'p>,
    name: PartitionName,
}

impl Pair<'_> {
    /// The first offset that both still have.
    async fn start(&self) -> Result<i64> {
        let of = |side| Side::offsets(side, &self.name, Isolation::ReadUncommitted);
        Ok(of(self.source).await?.start.max(of(self.local).await?.start))
    }
}

/// The compared and the remaining offsets of a partition, or its first difference.
type Compared = Result<(i64, i64), String>;

/// Compares these topics of a mirror; without topics the whole mirror. `progress` receives the compared partitions and
/// their total.
///
/// # Errors
/// See [`Error`].
pub async fn run(
    source: &Client,
    local: &Client,
    mirror: &Mirror,
    named: &[String],
    progress: impl Fn(usize, usize),
) -> Result<Verification> {
    let source = Side { client: source, name: "the source" };
    let local = Side { client: local, name: "this cluster" };
    let mut topics: Vec<_> = mirror
        .topics
        .iter()
        .filter(|topic| named.is_empty() || named.contains(&topic.topic))
        .collect();

    let names: Vec<_> = topics.iter().map(|topic| topic.topic.as_str()).collect();
    let metadata = source.client.metadata(Topics::Named(&names)).await?;
    // The old cluster is cleaned up after each cutover.
    topics.retain(|topic| {
        let is_deleted = metadata
            .topic(&topic.topic)
            .is_none_or(|found| found.error == ErrorCode::UnknownTopicOrPartition);
        !(is_deleted && topic.state == State::Promoted && named.is_empty())
    });
    let mut result = Verification { topics: topics.len(), ..Verification::default() };
    for topic in &topics {
        let found = metadata.topic(&topic.topic);
        if let Some(code) = found
            .map(|found| found.error)
            .filter(|code| *code == ErrorCode::TopicAuthorizationFailed)
        {
            return Err(
                source.locate(Rejection::from(code).about(format!("topic {}", topic.topic)))
            );
        }
        let theirs = found.map_or(0, |found| found.partitions.len());
        let own = topic.partitions.len();
        if theirs < own {
            let text =
                format!("topic {}: the source has {theirs} of its {own} partitions", topic.topic);
            return Ok(Verification { difference: Some(text), ..result });
        }
    }
    let mut policies = Vec::new();
    for side in [source, local] {
        policies.push(
            settings::of_topics(side.client, names.iter().copied(), &["cleanup.policy"]).await?,
        );
    }
    let is_compacted = |topic: &&MirroredTopic| {
        let has_policy = |all: &BTreeMap<String, Vec<_>>| {
            let policy = all
                .get(&topic.topic)
                .and_then(|settings| settings::value(settings, "cleanup.policy"));
            policy.is_some_and(|policy| policy.contains("compact"))
        };
        policies.iter().any(has_policy)
    };
    let (compacted, others): (Vec<_>, Vec<_>) = topics.iter().copied().partition(is_compacted);
    let mut done = 0;
    let total = topics.iter().map(|topic| topic.partitions.len()).sum();
    // The keys of one partition take all the memory.
    for (topics, by_key, at_once) in [(others, false, PARTITIONS_AT_ONCE), (compacted, true, 1)] {
        let partitions =
            topics.iter().flat_map(|topic| topic.partitions.iter().map(move |one| (*topic, one)));
        let comparisons = partitions.map(|(topic, partition)| async move {
            let pair = Pair {
                source,
                local,
                name: PartitionName::new(topic.topic.as_str(), partition.partition),
            };
            let compared = compare(&pair, topic, partition, by_key).await?;
            Result::<Compared>::Ok(compared.map_err(|text| format!("{}: {text}", pair.name)))
        });
        let mut comparisons = stream::iter(comparisons).buffered(at_once);
        while let Some(compared) = comparisons.next().await {
            match compared? {
                Ok((equal, remaining)) => {
                    result.compared_offsets = result.compared_offsets.saturating_add(equal);
                    result.remaining_offsets = result.remaining_offsets.saturating_add(remaining);
                }
                Err(text) => return Ok(Verification { difference: Some(text), ..result }),
            }
            done += 1;
            progress(done, total);
        }
    }
    let copying = topics
        .iter()
        .filter(|topic| topic.state == State::Copying)
        .map(|topic| topic.topic.as_str());
    let scope = state::Scope {
        mirror,
        topics: copying.collect(),
        is_whole: named.is_empty() && !mirror.has_ended,
    };
    state::compare(source, local, &scope, &mut result).await?;
    Ok(result)
}

async fn compare(
    pair: &Pair<'_>,
    topic: &MirroredTopic,
    partition: &MirroredPartition,
    by_key: bool,
) -> Result<Compared> {
    // In this order, the source cannot be behind.
    let mut own = pair.local.offsets(&pair.name, Isolation::ReadUncommitted).await?;
    let theirs = pair.source.offsets(&pair.name, Isolation::ReadUncommitted).await?;
    // Later records are not copied ones.
    own.end =
        own.end.min(partition.end.filter(|_| partition.final_offset.is_some()).unwrap_or(own.end));
    let is_promoted = partition.final_offset.is_some() && !topic.is_failover;
    if own.end > theirs.end || (is_promoted && own.end < theirs.end) {
        return Ok(Err(format!(
            "the copy ends at offset {}, and the source at {}",
            own.end, theirs.end
        )));
    }
    let mut range = own.start.max(theirs.start)..own.end;
    let difference = if by_key {
        for side in [pair.local, pair.source] {
            range.end =
                range.end.min(side.offsets(&pair.name, Isolation::ReadCommitted).await?.end);
        }
        keys::compare(pair, range.clone()).await?
    } else {
        records::compare(pair, range.clone()).await?
    };
    let length = |range: Range<i64>| range.end.saturating_sub(range.start).max(0);
    Ok(difference
        .map_or(Ok((length(range.clone()), length(range.end.max(theirs.start)..theirs.end))), Err))
}
