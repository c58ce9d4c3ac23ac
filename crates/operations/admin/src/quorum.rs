//! Metadata quorum: leader, voters and observers of the metadata log.

use chronik_client::{Client, Error, Rejection};
use chronik_protocol::messages::{
    DescribeQuorumReplicaState, DescribeQuorumRequest, DescribeQuorumRequestPartitionData,
    DescribeQuorumRequestTopicData, DescribeQuorumResponse,
};
use chronik_types::{Uuid, internal_topics::KAFKA_METADATA_TOPIC};
use serde::Serialize;
use utoipa::ToSchema;

use crate::Result;

/// The metadata quorum.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Quorum {
    /// The leader, if one is elected.
    pub leader: Option<i32>,
    /// The epoch of the leader, its Raft term.
    pub epoch: i32,
    /// The offset after the last committed entry.
    pub high_watermark: Option<i64>,
    /// The end offset of the leader's log.
    pub log_end: Option<i64>,
    /// The voters, then the observers, each ordered by ID.
    pub members: Vec<Member>,
}

/// A node that has the metadata log.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Member {
    /// The ID of the node.
    pub node: i32,
    /// The ID of its metadata directory.
    pub directory: Uuid,
    /// The role.
    pub role: MetadataRole,
    /// The end offset of its log.
    pub log_end: Option<i64>,
    /// How far it is behind the leader.
    pub lag: Option<Lag>,
    /// The time of its last contact with the leader, by the clock of the leader.
    pub last_contact: Option<i64>,
}

/// Role in the metadata quorum.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, ToSchema)]
#[serde(rename_all = "snake_case")]
pub enum MetadataRole {
    /// The leader.
    Leader,
    /// A follower that votes.
    Voter,
    /// A follower without vote.
    Observer,
}

/// Metadata lag of a node behind the leader.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Lag {
    /// The number of missing entries.
    pub entries: i64,
    /// Lag in time; `None` if unknown.
    pub millis: Option<i64>,
}

/// Requests the state from the leader, or from another node if the leader does not respond. `None` if the cluster has
/// no quorum, because it uses ZooKeeper.
///
/// # Errors
/// See [`Error`].
pub async fn read(client: &Client) -> Result<Option<Quorum>> {
    let request = request();
    let first = match client.call(&request).await {
        Ok(reply) => {
            let response = reply.decode()?;
            Rejection::check(response.error_code, response.error_message.as_deref())
                .map_err(|rejection| rejection.about("metadata quorum"))?;
            Quorum::new(&response)
        }
        Err(Error::Unsupported { .. }) => return Ok(None),
        Err(error) => return Err(error),
    };
    let Some(leader) = first.as_ref().and_then(|quorum| quorum.leader) else { return Ok(first) };
    // Other nodes can lack the offsets of the followers.
    let from_leader = match client.broker(leader).await {
        Ok(leader) => leader.call(&request).await.ok(),
        Err(_) => None,
    };
    let from_leader = from_leader.as_ref().map(chronik_client::Reply::decode).transpose()?;
    Ok(from_leader.as_ref().and_then(Quorum::new).or(first))
}

fn request() -> DescribeQuorumRequest<'static> {
    let partition = DescribeQuorumRequestPartitionData { partition_index: 0 };
    let topic = DescribeQuorumRequestTopicData {
        topic_name: KAFKA_METADATA_TOPIC.into(),
        partitions: vec![partition],
    };
    DescribeQuorumRequest { topics: vec![topic] }
}

impl Quorum {
    /// `None` if the response does not contain the metadata log.
    pub(crate) fn new(response: &DescribeQuorumResponse<'_>) -> Option<Self> {
        let topic =
            response.topics.iter().find(|topic| topic.topic_name == KAFKA_METADATA_TOPIC)?;
        let quorum = topic.partitions.first().filter(|partition| partition.error_code == 0)?;
        let mut states = quorum.current_voters.iter().chain(&quorum.observers);
        let leader = states.find(|state| state.replica_id == quorum.leader_id);
        let leader = leader.filter(|leader| leader.log_end_offset >= 0);
        let member = |state: &DescribeQuorumReplicaState, role| Member {
            node: state.replica_id,
            directory: state.replica_directory_id,
            role: if state.replica_id == quorum.leader_id { MetadataRole::Leader } else { role },
            log_end: known(state.log_end_offset),
            last_contact: known(state.last_fetch_timestamp),
            lag: leader.and_then(|leader| lag(state, leader)),
        };
        let voters = quorum.current_voters.iter().map(|state| member(state, MetadataRole::Voter));
        let observers = quorum.observers.iter().map(|state| member(state, MetadataRole::Observer));
        let mut members: Vec<Member> = voters.chain(observers).collect();
        members.sort_by_key(|member| (member.role == MetadataRole::Observer, member.node));
        Some(Self {
            leader: Some(quorum.leader_id).filter(|leader| *leader >= 0),
            epoch: quorum.leader_epoch,
            high_watermark: known(quorum.high_watermark),
            log_end: leader.map(|leader| leader.log_end_offset),
            members,
        })
    }
}

/// Kafka's -1 means unknown.
fn known(value: i64) -> Option<i64> {
    Some(value).filter(|value| *value >= 0)
}

fn lag(member: &DescribeQuorumReplicaState, leader: &DescribeQuorumReplicaState) -> Option<Lag> {
    if member.log_end_offset < 0 {
        return None;
    }
    let known = member.last_caught_up_timestamp >= 0 && leader.last_caught_up_timestamp >= 0;
    let millis = leader.last_caught_up_timestamp.saturating_sub(member.last_caught_up_timestamp);
    Some(Lag {
        entries: leader.log_end_offset.saturating_sub(member.log_end_offset).max(0),
        millis: known.then_some(millis.max(0)),
    })
}
