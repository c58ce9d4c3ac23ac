//! Comparison of a mirror with its source. It reads both as a client, and shares no code with the copy.
//!
//! Both clusters change meanwhile. Records are compared where both have them, and the state that the mirror copies
//! periodically differs only if it stays different.

mod keys;
mod records;
mod state;

use std::{collections::BTreeSet, ops::Range, time::Duration};

use chronik_client::{Client, Error, Isolation, PartitionName, Rejection, Topics};
use chronik_types::ErrorCode;
use futures_util::{StreamExt, stream};
use serde::Serialize;

use super::{Mirror, MirroredPartition, MirroredTopic, State};
use crate::{Result, extent, lookup::Unchecked, settings};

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
    /// The groups that have moved, and whose offsets are not compared.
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

/// The result of the comparison of one partition.
enum Compared {
    Equal {
        compared_offsets: i64,
        remaining_offsets: i64,
    },
    /// The text describes the first difference.
    Different(String),
}

/// The way in which the records of a partition are compared.
#[derive(Clone, Copy)]
enum Method {
    /// All batches, byte for byte.
    Batches,
    /// The last value of each key, because each cluster compacts by itself.
    Keys,
}

impl Method {
    fn partitions_at_once(self) -> usize {
        match self {
            Self::Batches => PARTITIONS_AT_ONCE,
            // The keys of one partition take all the memory.
            Self::Keys => 1,
        }
    }
}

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
    // An operator can delete a topic in the source after its cutover. That is no difference.
    topics.retain(|topic| {
        let is_deleted = metadata
            .topic(&topic.topic)
            .is_none_or(|listed| listed.error == ErrorCode::UnknownTopicOrPartition);
        !(is_deleted && topic.state == State::Promoted && named.is_empty())
    });

    let mut result = Verification { topics: topics.len(), ..Verification::default() };
    for topic in &topics {
        let in_source = metadata.topic(&topic.topic);
        if let Some(listed) = in_source
            && listed.error == ErrorCode::TopicAuthorizationFailed
        {
            let denial = Rejection::from(listed.error).about(format!("topic {}", topic.topic));
            return Err(source.locate(denial));
        }

        let theirs = in_source.map_or(0, |listed| listed.partitions.len());
        let own = topic.partitions.len();
        if theirs < own {
            let text =
                format!("topic {}: the source has {theirs} of its {own} partitions", topic.topic);
            return Ok(Verification { difference: Some(text), ..result });
        }
    }

    let mut compacted_names = compacted_topics(source, &names).await?;
    compacted_names.extend(compacted_topics(local, &names).await?);
    let (compacted, others): (Vec<&MirroredTopic>, Vec<_>) =
        topics.iter().copied().partition(|topic| compacted_names.contains(&topic.topic));

    let mut done = 0;
    let total = topics.iter().map(|topic| topic.partitions.len()).sum();
    for (topics, method) in [(others, Method::Batches), (compacted, Method::Keys)] {
        let partitions = topics
            .iter()
            .flat_map(|topic| topic.partitions.iter().map(move |partition| (*topic, partition)));
        let comparisons = partitions.map(|(topic, partition)| async move {
            let pair = Pair {
                source,
                local,
                name: PartitionName::new(topic.topic.as_str(), partition.partition),
            };
            let compared = compare(&pair, topic, partition, method).await;
            (pair.name, compared)
        });

        let mut comparisons = stream::iter(comparisons).buffered(method.partitions_at_once());
        while let Some((name, compared)) = comparisons.next().await {
            match compared? {
                Compared::Equal { compared_offsets, remaining_offsets } => {
                    result.compared_offsets =
                        result.compared_offsets.saturating_add(compared_offsets);
                    result.remaining_offsets =
                        result.remaining_offsets.saturating_add(remaining_offsets);
                }
                Compared::Different(text) => {
                    result.difference = Some(format!("{name}: {text}"));
                    return Ok(result);
                }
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
        declared: mirror.declarations(),
        topics: copying.collect(),
        is_whole: named.is_empty() && !mirror.has_ended,
    };
    state::compare(source, local, &scope, &mut result).await?;
    Ok(result)
}

/// Those of the named topics that are compacted on this side.
async fn compacted_topics(side: Side<'_>, names: &[&str]) -> Result<BTreeSet<String>> {
    const POLICY: &str = "cleanup.policy";
    let mut unchecked = Unchecked::default();
    let mut topics =
        settings::of_topics(side.client, names, Some(&[POLICY]), POLICY, &mut unchecked).await?;
    // Without it, the compaction of one side would count as a difference.
    unchecked.or_fail_if_refused()?;

    topics.retain(|_, described| {
        settings::value(described, POLICY).is_some_and(|policy| policy.contains("compact"))
    });
    Ok(topics.into_keys().collect())
}

async fn compare(
    pair: &Pair<'_>,
    topic: &MirroredTopic,
    partition: &MirroredPartition,
    method: Method,
) -> Result<Compared> {
    // The source is asked last, so that its end includes every record that the copy has.
    let mut own = pair.local.offsets(&pair.name, Isolation::ReadUncommitted).await?;
    let theirs = pair.source.offsets(&pair.name, Isolation::ReadUncommitted).await?;

    // Records that clients have written here after the cutover are not part of the copy.
    if partition.final_offset.is_some()
        && let Some(copied_end) = partition.end
    {
        own.end = own.end.min(copied_end);
    }
    let is_promoted = partition.final_offset.is_some() && !topic.is_failover;
    if own.end > theirs.end || (is_promoted && own.end < theirs.end) {
        return Ok(Compared::Different(format!(
            "the copy ends at offset {}, and the source at {}",
            own.end, theirs.end
        )));
    }

    let mut range = own.start.max(theirs.start)..own.end;
    let difference = match method {
        Method::Batches => records::compare(pair, range.clone()).await?,
        Method::Keys => {
            // The last value of a key is undecided from the first open transaction on.
            for side in [pair.local, pair.source] {
                let committed = side.offsets(&pair.name, Isolation::ReadCommitted).await?;
                range.end = range.end.min(committed.end);
            }
            keys::compare(pair, range.clone()).await?
        }
    };
    if let Some(text) = difference {
        return Ok(Compared::Different(text));
    }

    let length = |range: Range<i64>| range.end.saturating_sub(range.start).max(0);
    let remaining = range.end.max(theirs.start)..theirs.end;
    Ok(Compared::Equal { compared_offsets: length(range), remaining_offsets: length(remaining) })
}
