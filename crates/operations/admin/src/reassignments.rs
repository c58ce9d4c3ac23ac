//! Reassignments of replicas: their checks, start, progress and cancellation.

use std::collections::{BTreeSet, HashMap, HashSet};

use chronik_client::{Client, Metadata, Partition, PartitionName, Rejection, Topics};
use chronik_protocol::messages::{
    AlterPartitionReassignmentsRequest, ListPartitionReassignmentsRequest, ReassignablePartition,
    ReassignableTopic,
};

use chronik_types::ErrorCode;
use serde::Serialize;
use utoipa::ToSchema;

use crate::{Result, lookup::Unchecked, settings, sizes};

/// The partitions of one request. Clusters limit the size of a metadata change.
const PARTITIONS_PER_REQUEST: usize = 1_000;

/// The present and the future replicas of a partition.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Reassignment {
    /// The partition.
    pub name: PartitionName,
    /// The present replicas.
    pub from: Vec<i32>,
    /// The future replicas.
    pub to: Vec<i32>,
}

impl Reassignment {
    /// Whether the partition will have fewer replicas.
    #[must_use]
    pub fn is_reduction(&self) -> bool {
        self.to.len() < self.from.len()
    }

    /// The brokers that receive a copy.
    pub fn copies(&self) -> impl Iterator<Item = i32> {
        self.to.iter().copied().filter(|id| !self.from.contains(id))
    }

    /// The reason why this move could not end.
    #[must_use]
    pub fn obstacle(&self, metadata: &Metadata) -> Option<String> {
        let is_active = |id: &i32| metadata.broker(*id).is_some();
        let state = state(metadata, &self.name)?;
        let is_complete = |id: &i32| state.in_sync.contains(id);
        if let Some(id) = self.copies().find(|id| !is_active(id)) {
            Some(format!("broker {id} is not active"))
        } else if state.leader.is_none() && !self.to.iter().all(is_complete) {
            Some("it has no leader from which to copy; start its last in-sync replica".to_owned())
        } else if state.leader.is_some() && !self.to.iter().any(is_active) {
            Some(
                "this would remove its last in-sync replica, and the others are not active"
                    .to_owned(),
            )
        } else {
            None
        }
    }
}

/// The state of a partition.
#[must_use]
pub fn state<'m>(metadata: &'m Metadata, name: &PartitionName) -> Option<&'m Partition> {
    metadata.topic(&name.topic)?.partitions.get(usize::try_from(name.partition).ok()?)
}

/// `min.insync.replicas` of the topics in which a partition has, or will have, few replicas, unless it is a default.
///
/// # Errors
/// See [`chronik_client::Error`].
pub async fn min_in_sync(
    client: &Client,
    moves: &[Reassignment],
    unchecked: &mut Unchecked,
) -> Result<HashMap<String, usize>> {
    const KEY: &str = "min.insync.replicas";
    let few = moves.iter().filter(|one| one.from.len() < 3 || one.is_reduction());
    let names: BTreeSet<&str> = few.map(|one| &*one.name.topic).collect();
    let names = Vec::from_iter(names);
    let topics =
        settings::of_topics(client, &names, Some(&[KEY]), KEY, unchecked).await?.into_iter();
    let minimum =
        |(name, all): (_, Vec<_>)| Some((name, settings::value(&all, KEY)?.parse().ok()?));
    // A default follows the number of replicas.
    let is_set = |all: &[settings::Setting]| all.iter().any(|one| one.source != "default");
    Ok(topics.filter(|(_, all)| is_set(all)).filter_map(minimum).collect())
}

/// The partitions that accept records with `acks=all`, but would reject them while a new replica is being copied.
///
/// # Errors
/// See [`chronik_client::Error`].
pub async fn blocked_by_copies(
    client: &Client,
    moves: &[Reassignment],
    unchecked: &mut Unchecked,
) -> Result<HashSet<PartitionName>> {
    // Only in Kafka, replicas that are being added raise the minimum.
    if crate::versions::is_chronik(&client.any().await?).await? {
        return Ok(HashSet::new());
    }

    let minimums = min_in_sync(client, moves, unchecked).await?;
    let blocked = moves.iter().filter(|one| {
        minimums.get(&*one.name.topic).is_some_and(|minimum| one.from.len() < *minimum)
    });
    Ok(blocked.map(|one| one.name.clone()).collect())
}

/// The result for each partition.
pub type Results = Vec<(PartitionName, Result<(), Rejection>)>;

/// Starts reassignments.
///
/// # Errors
/// See [`chronik_client::Error`].
pub async fn start(client: &Client, moves: &[Reassignment]) -> Result<Results> {
    alter(client, moves.iter().map(|one| (&one.name, Some(&one.to))).collect()).await
}

/// Cancels reassignments, except those whose only in-sync replicas are new ones. The cluster would remove these if the
/// topic allows unclean elections. Moves that have already ended have no result.
///
/// # Errors
/// See [`chronik_client::Error`].
pub async fn cancel(client: &Client, moves: &[Reassignment]) -> Result<Results> {
    let metadata = client.metadata(Topics::All).await?;
    let (unsafe_moves, safe): (Vec<_>, Vec<_>) = moves.iter().partition(|one| {
        state(&metadata, &one.name)
            .is_some_and(|state| !one.from.iter().any(|id| state.in_sync.contains(id)))
    });
    let mut results = alter(client, safe.iter().map(|one| (&one.name, None)).collect()).await?;
    // A move can end after it was listed.
    results.retain(|(_, result)| {
        !result.as_ref().is_err_and(|it| it.code == ErrorCode::NoReassignmentInProgress)
    });
    let message = "none of its former replicas is in sync, so a cancellation could lose records";
    let rejection =
        Rejection { code: ErrorCode::InvalidReplicaAssignment, message: Some(message.to_owned()) };
    results.extend(unsafe_moves.iter().map(|one| (one.name.clone(), Err(rejection.clone()))));
    Ok(results)
}

async fn alter(
    client: &Client,
    targets: Vec<(&PartitionName, Option<&Vec<i32>>)>,
) -> Result<Results> {
    let mut results = Vec::new();
    for targets in targets.chunks(PARTITIONS_PER_REQUEST) {
        let mut topics: Vec<ReassignableTopic<'_>> = Vec::new();
        for (name, replicas) in targets {
            let partition = ReassignablePartition {
                partition_index: name.partition,
                replicas: replicas.cloned(),
            };
            match topics.last_mut().filter(|topic| *topic.name == *name.topic) {
                Some(topic) => topic.partitions.push(partition),
                None => topics.push(ReassignableTopic {
                    name: (&*name.topic).into(),
                    partitions: vec![partition],
                }),
            }
        }
        let timeout_ms = client.timeout_ms();
        let request =
            AlterPartitionReassignmentsRequest { timeout_ms, topics, ..Default::default() };
        let reply = client.call_controller(&request).await?;
        let response = reply.decode()?;
        Rejection::check(response.error_code, response.error_message.as_deref())
            .map_err(|rejection| rejection.about("move"))?;
        for topic in &response.responses {
            results.extend(topic.partitions.iter().map(|one| {
                let name = PartitionName::new(&*topic.name, one.partition_index);
                (name, Rejection::check(one.error_code, one.error_message.as_deref()))
            }));
        }
    }
    Ok(results)
}

/// The reassignments in progress.
///
/// # Errors
/// See [`chronik_client::Error`].
pub async fn ongoing(client: &Client) -> Result<HashMap<PartitionName, Reassignment>> {
    let request =
        ListPartitionReassignmentsRequest { timeout_ms: client.timeout_ms(), topics: None };
    let reply = client.call_controller(&request).await?;
    let response = reply.decode()?;
    Rejection::check(response.error_code, response.error_message.as_deref())
        .map_err(|rejection| rejection.about("progress of the move"))?;
    let mut ongoing = HashMap::new();
    for topic in &response.topics {
        for one in &topic.partitions {
            let without = |others: &[i32]| {
                one.replicas.iter().copied().filter(|id| !others.contains(id)).collect()
            };
            let name = PartitionName::new(&*topic.name, one.partition_index);
            let (from, to) = (without(&one.adding_replicas), without(&one.removing_replicas));
            ongoing.insert(name.clone(), Reassignment { name, from, to });
        }
    }
    Ok(ongoing)
}

/// The reassignments in progress, ordered by partition.
///
/// # Errors
/// See [`chronik_client::Error`].
pub async fn list(client: &Client) -> Result<Vec<Reassignment>> {
    let mut moves: Vec<_> = ongoing(client).await?.into_values().collect();
    moves.sort_by(|a, b| a.name.cmp(&b.name));
    Ok(moves)
}

/// The progress of moves.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, ToSchema)]
pub struct Transfer {
    /// The partitions that move.
    pub partitions: usize,
    /// The bytes on their new replicas.
    pub copied_bytes: u64,
    /// The bytes that these will have.
    pub total_bytes: u64,
}

/// Requests the progress of moves.
///
/// # Errors
/// See [`chronik_client::Error`].
pub async fn transfer(client: &Client, moves: &[Reassignment]) -> Result<Transfer> {
    let mut transfer = Transfer { partitions: moves.len(), ..Transfer::default() };
    if moves.is_empty() {
        return Ok(transfer);
    }
    let sizes = sizes::of_replicas(client).await?;
    for one in moves {
        let size =
            |id: i32| sizes.get(&(id, one.name.clone())).map_or(0, |size| size.unsigned_abs());
        let full = one.from.iter().chain(&one.to).map(|id| size(*id)).max().unwrap_or(0);
        for id in one.copies() {
            transfer.copied_bytes = transfer.copied_bytes.saturating_add(size(id));
            transfer.total_bytes = transfer.total_bytes.saturating_add(full);
        }
    }
    Ok(transfer)
}
