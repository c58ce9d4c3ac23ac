//! Elections of partition leaders.

use chronik_client::{Client, PartitionName, Rejection, Topics};
use chronik_protocol::messages::{
    ElectLeadersRequest, ElectLeadersTopicPartitions, NAMED_LEADER_ELECTION,
};
use chronik_types::{BrokerId, ErrorCode};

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

    let mut results = Vec::new();
    for partitions in partitions.chunks(PARTITIONS_PER_REQUEST) {
        let topics = partitions.chunk_by(|a, b| a.topic == b.topic).filter_map(|names| {
            Some(ElectLeadersTopicPartitions {
                topic: (&*names.first()?.topic).into(),
                partitions: names.iter().map(|name| name.partition).collect(),
            })
        });
        let request = ElectLeadersRequest {
            election_type,
            leader_id: leader.0,
            topic_partitions: Some(topics.collect()),
            timeout_ms: client.timeout_ms(),
        };

        let reply = client.call_controller(&request).await?;
        let response = reply.decode()?;
        Rejection::check(response.error_code, None)
            .map_err(|rejection| rejection.about("election"))?;

        for topic in &response.replica_election_results {
            results.extend(topic.partition_result.iter().map(|answer| {
                let result =
                    match Rejection::check(answer.error_code, answer.error_message.as_deref()) {
                        Err(rejection) if rejection.code == ErrorCode::ElectionNotNeeded => Ok(()),
                        result => result,
                    };
                (PartitionName::new(&*topic.topic, answer.partition_id), result)
            }));
        }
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
