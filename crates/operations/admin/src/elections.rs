//! Elections of partition leaders, and the acceptance of the records that a partition may have lost.

use chronik_client::{Client, PartitionName, Rejection, Topics};
use chronik_protocol::messages::{
    ACCEPT_LOSS, ElectLeadersRequest, ElectLeadersTopicPartitions, LIST_LOSSES,
    NAMED_LEADER_ELECTION,
};
use chronik_types::{BrokerId, ErrorCode};
use serde::Serialize;

use crate::{Result, reassignments::Results};

/// The kind of an election.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Election {
    /// Of the first replica.
    Preferred,
    /// Of a replica that may lack records.
    Unclean,
    /// Of the replica on this node, which may lack records.
    UncleanOf(BrokerId),
}

/// A partition that may have lost acknowledged records.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize)]
pub struct Loss {
    /// The name of the topic.
    pub topic: String,
    /// The index of the partition.
    pub partition: i32,
}

impl From<&PartitionName> for Loss {
    fn from(name: &PartitionName) -> Self {
        Self { topic: name.topic.to_string(), partition: name.partition }
    }
}

/// The partitions of one request. Clusters limit the size of a metadata change.
const PARTITIONS_PER_REQUEST: usize = 1_000;

/// Elects leaders. An election that is no longer needed counts as a success.
///
/// # Errors
/// See [`chronik_client::Error`].
pub async fn elect(
    client: &Client,
    partitions: &[PartitionName],
    election: Election,
) -> Result<Results> {
    let (election_type, leader) = match election {
        Election::Preferred => (0, BrokerId::NONE),
        Election::Unclean => (1, BrokerId::NONE),
        Election::UncleanOf(leader) => (NAMED_LEADER_ELECTION, leader),
    };
    send_in_parts(client, partitions, election_type, leader).await
}

/// The partitions that may have lost acknowledged records, and whose loss no operator has accepted.
///
/// # Errors
/// See [`chronik_client::Error`].
pub async fn unaccepted_losses(client: &Client) -> Result<Vec<PartitionName>> {
    let results = send(client, None, LIST_LOSSES, BrokerId::NONE).await?;
    Ok(results.into_iter().map(|(name, _)| name).collect())
}

/// Accepts the losses of partitions. One that is already accepted counts as a success.
///
/// # Errors
/// See [`chronik_client::Error`].
pub async fn accept_losses(client: &Client, partitions: &[PartitionName]) -> Result<Results> {
    send_in_parts(client, partitions, ACCEPT_LOSS, BrokerId::NONE).await
}

async fn send_in_parts(
    client: &Client,
    partitions: &[PartitionName],
    election_type: i8,
    leader: BrokerId,
) -> Result<Results> {
    let mut results = Vec::new();
    for partitions in partitions.chunks(PARTITIONS_PER_REQUEST) {
        let topics = partitions.chunk_by(|a, b| a.topic == b.topic).filter_map(|names| {
            Some(ElectLeadersTopicPartitions {
                topic: (&*names.first()?.topic).into(),
                partitions: names.iter().map(|name| name.partition).collect(),
            })
        });
        results.extend(send(client, Some(topics.collect()), election_type, leader).await?);
    }
    Ok(results)
}

/// Sends one request, for these partitions or for all.
async fn send(
    client: &Client,
    topic_partitions: Option<Vec<ElectLeadersTopicPartitions<'_>>>,
    election_type: i8,
    leader: BrokerId,
) -> Result<Results> {
    let request = ElectLeadersRequest {
        election_type,
        leader_id: leader.0,
        topic_partitions,
        timeout_ms: client.timeout_ms(),
    };

    let reply = client.call_controller(&request).await?;
    let response = reply.decode()?;
    let is_about_loss = [ACCEPT_LOSS, LIST_LOSSES].contains(&election_type);
    let subject = if is_about_loss { "acceptance of losses" } else { "election" };
    Rejection::check(response.error_code, None).map_err(|rejection| rejection.about(subject))?;

    let mut results = Vec::new();
    for topic in &response.replica_election_results {
        results.extend(topic.partition_result.iter().map(|answer| {
            let result = match Rejection::check(answer.error_code, answer.error_message.as_deref())
            {
                Err(rejection) if rejection.code == ErrorCode::ElectionNotNeeded => Ok(()),
                result => result,
            };
            (PartitionName::new(&*topic.topic, answer.partition_id), result)
        }));
    }
    Ok(results)
}

/// Elects all preferred leaders that are in sync and do not lead.
///
/// # Errors
/// See [`chronik_client::Error`].
pub async fn elect_preferred(client: &Client) -> Result<Results> {
    let mut partitions = Vec::new();
    for topic in client.metadata(Topics::All).await?.topics {
        for partition in topic.partitions {
            // A replica that is in sync has all committed records, so its election loses none.
            let preferred =
                partition.replicas.first().copied().filter(|id| partition.in_sync.contains(id));
            if preferred.is_some() && preferred != partition.leader {
                partitions.push(PartitionName::new(topic.name.clone(), partition.index));
            }
        }
    }

    elect(client, &partitions, Election::Preferred).await
}
