//! Consumer groups: listing, description, committed offsets.

use std::{collections::BTreeMap, sync::Arc, time::Duration};

use chronik_protocol::{
    messages::{
        DescribeGroupsRequest, DescribedGroup, ListGroupsRequest, OffsetCommitRequest,
        OffsetCommitRequestPartition, OffsetCommitRequestTopic, OffsetFetchRequest,
        OffsetFetchRequestGroup,
    },
    records::{ConsumerProtocolAssignment, decode_consumer_protocol},
};
use futures_util::future::join_all;

use crate::{
    client::{Client, Topics},
    connection::Connection,
    error::{Error, Rejection},
    metadata::PartitionName,
    retry::Retry,
    routing::Results,
};

/// The first version of OffsetFetch with several groups.
const MANY_GROUPS: i16 = 8;
/// Later versions of OffsetCommit and OffsetFetch identify topics by ID.
const BY_NAME: i16 = 9;

/// A group in a list.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct GroupListing {
    /// The group ID.
    pub id: String,
    /// The state, such as `Stable`; `None` before Kafka 2.6.
    pub state: Option<String>,
    /// `consumer` for groups of consumers.
    pub protocol_type: String,
    /// `classic`, `consumer` or `share`; `None` before Kafka 3.8.
    pub kind: Option<String>,
}

/// The state of a group.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Group {
    /// The state, such as `Stable`.
    pub state: String,
    /// The name of the assignment strategy.
    pub assignor: String,
    /// The members.
    pub members: Vec<GroupMember>,
}

/// A member of a group.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct GroupMember {
    /// The member ID.
    pub id: String,
    /// The configured ID of a static member.
    pub instance_id: Option<String>,
    /// The client ID.
    pub client_id: String,
    /// The address of the client.
    pub host: String,
    /// The assigned partitions.
    pub partitions: Vec<PartitionName>,
}

/// A committed offset.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Committed {
    /// The offset of the next record.
    pub offset: i64,
    /// The leader epoch of the previous record; -1 if unknown.
    pub leader_epoch: i32,
    /// The text that the consumer has stored.
    pub metadata: String,
}

/// The committed offsets of a group, ordered by partition.
pub type GroupOffsets = BTreeMap<PartitionName, Committed>;

impl Client {
    /// Lists the groups of all brokers, ordered by ID.
    ///
    /// # Errors
    /// See [`Error`].
    pub async fn list_groups(&self) -> Result<Vec<GroupListing>, Error> {
        // The cluster lists a failed broker until it has noticed the failure.
        let mut retry = Retry::new(self.env(), self.timeout());
        loop {
            match self.list_groups_once().await {
                Err(error) if error.is_retriable() && retry.pause().await => {}
                result => return result,
            }
        }
    }

    /// As [`Client::list_groups`], without further attempts.
    ///
    /// # Errors
    /// See [`Error`].
    pub async fn list_groups_once(&self) -> Result<Vec<GroupListing>, Error> {
        let metadata = self.metadata(Topics::None).await?;
        let calls: Vec<_> =
            metadata.brokers.iter().map(|broker| self.list_groups_of(broker.id)).collect();
        let lists: Result<Vec<_>, Error> = join_all(calls).await.into_iter().collect();
        let mut groups = lists?.concat();
        groups.sort_by(|a, b| a.id.cmp(&b.id));
        groups.dedup_by(|a, b| a.id == b.id);
        Ok(groups)
    }

    async fn list_groups_of(&self, broker: i32) -> Result<Vec<GroupListing>, Error> {
        let reply = self.broker(broker).await?.call(&ListGroupsRequest::default()).await?;
        let response = reply.decode()?;
        Rejection::check(response.error_code, None)
            .map_err(|rejection| rejection.about("list of groups"))?;
        let known = |text: &str| (!text.is_empty()).then(|| text.to_owned());
        let groups = response.groups.iter().map(|group| GroupListing {
            id: group.group_id.to_string(),
            state: known(&group.group_state),
            protocol_type: group.protocol_type.to_string(),
            kind: known(&group.group_type),
        });
        Ok(groups.collect())
    }

    /// Describes groups.
    ///
    /// # Errors
    /// See [`Error`]. The results can contain further errors.
    pub async fn describe_groups(
        &self,
        groups: &[String],
    ) -> Result<Results<String, Group>, Error> {
        self.call_coordinators(with_unit(groups), describe).await
    }

    /// Requests the committed offsets of groups.
    ///
    /// # Errors
    /// See [`Error`]. The results can contain further errors.
    pub async fn committed_offsets(
        &self,
        groups: &[String],
    ) -> Result<Results<String, GroupOffsets>, Error> {
        self.call_coordinators(with_unit(groups), fetch_offsets).await
    }

    /// Commits offsets of a group without members.
    ///
    /// # Errors
    /// See [`Error`]. The results can contain further errors.
    pub async fn commit_offsets(
        &self,
        group: &str,
        offsets: &GroupOffsets,
    ) -> Result<Results<PartitionName, ()>, Error> {
        commit(&self.coordinator(group).await?, group, None, offsets).await
    }
}

fn with_unit(groups: &[String]) -> Vec<(String, ())> {
    groups.iter().map(|group| (group.clone(), ())).collect()
}

async fn describe(
    coordinator: Connection,
    groups: Vec<(String, ())>,
) -> Result<Results<String, Group>, Error> {
    let request = DescribeGroupsRequest {
        groups: groups.iter().map(|(group, ())| group.as_str().into()).collect(),
        ..Default::default()
    };
    let reply = coordinator.call(&request).await?;
    let groups = reply.decode()?.groups;
    let results = groups.iter().map(|group| {
        let check = Rejection::check(group.error_code, group.error_message.as_deref());
        (group.group_id.to_string(), check.map(|()| description(group)))
    });
    Ok(results.collect())
}

fn description(group: &DescribedGroup<'_>) -> Group {
    let members = group.members.iter().map(|member| {
        // Groups of other programs, such as Kafka Connect, have assignments in other formats.
        let assignment =
            decode_consumer_protocol::<ConsumerProtocolAssignment<'_>>(&member.member_assignment);
        GroupMember {
            id: member.member_id.to_string(),
            instance_id: member.group_instance_id.as_ref().map(ToString::to_string),
            client_id: member.client_id.to_string(),
            host: member.client_host.trim_start_matches('/').to_owned(),
            partitions: assignment.map(|found| assigned(&found)).unwrap_or_default(),
        }
    });
    Group {
        state: group.group_state.to_string(),
        assignor: group.protocol_data.to_string(),
        members: members.collect(),
    }
}

/// The partitions of an assignment.
pub(crate) fn assigned(assignment: &ConsumerProtocolAssignment<'_>) -> Vec<PartitionName> {
    let mut partitions = Vec::new();
    for topic in &assignment.assigned_partitions {
        let name: Arc<str> = (*topic.topic).into();
        let names = topic.partitions.iter().map(|index| PartitionName::new(name.clone(), *index));
        partitions.extend(names);
    }
    partitions.sort();
    partitions
}

async fn fetch_offsets(
    coordinator: Connection,
    groups: Vec<(String, ())>,
) -> Result<Results<String, GroupOffsets>, Error> {
    if coordinator.version::<OffsetFetchRequest<'_>>(i16::MAX) < Some(MANY_GROUPS) {
        let mut results = Vec::new();
        for (group, ()) in groups {
            let offsets = fetch_offsets_of_one(&coordinator, &group).await?;
            results.push((group, offsets));
        }
        return Ok(results);
    }
    let group = |(group, ()): &(String, ())| OffsetFetchRequestGroup {
        group_id: group.clone().into(),
        topics: None,
        ..Default::default()
    };
    let request =
        OffsetFetchRequest { groups: groups.iter().map(group).collect(), ..Default::default() };
    let reply = coordinator.call_up_to(BY_NAME, &request, Duration::ZERO).await?;
    let groups = reply.decode()?.groups;
    let results = groups.iter().map(|group| {
        let offsets = group.topics.iter().flat_map(|topic| {
            topic.partitions.iter().map(|one| {
                let position = (one.committed_offset, one.committed_leader_epoch);
                ((&*topic.name, one.partition_index), position, one.metadata.as_deref())
            })
        });
        let offsets = group_offsets(offsets);
        let check = Rejection::check(group.error_code, None);
        (group.group_id.to_string(), check.map(|()| offsets))
    });
    Ok(results.collect())
}

async fn fetch_offsets_of_one(
    coordinator: &Connection,
    group: &str,
) -> Result<Result<GroupOffsets, Rejection>, Error> {
    let request = OffsetFetchRequest { group_id: group.into(), topics: None, ..Default::default() };
    let reply = coordinator.call_up_to(BY_NAME, &request, Duration::ZERO).await?;
    let response = reply.decode()?;
    let offsets = response.topics.iter().flat_map(|topic| {
        topic.partitions.iter().map(|one| {
            let position = (one.committed_offset, one.committed_leader_epoch);
            ((&*topic.name, one.partition_index), position, one.metadata.as_deref())
        })
    });
    let offsets = group_offsets(offsets);
    Ok(Rejection::check(response.error_code, None).map(|()| offsets))
}

/// Converts partition, offset with leader epoch, and metadata. Partitions without an offset are left out.
fn group_offsets<'r>(
    offsets: impl Iterator<Item = ((&'r str, i32), (i64, i32), Option<&'r str>)>,
) -> GroupOffsets {
    let committed = offsets.filter(|(_, (offset, _), _)| *offset >= 0);
    committed
        .map(|((topic, partition), (offset, leader_epoch), metadata)| {
            let metadata = metadata.unwrap_or_default().to_owned();
            (PartitionName::new(topic, partition), Committed { offset, leader_epoch, metadata })
        })
        .collect()
}

/// Commits offsets, as a member with this ID and generation, or without members.
pub(crate) async fn commit(
    coordinator: &Connection,
    group: &str,
    member: Option<(&str, i32)>,
    offsets: &GroupOffsets,
) -> Result<Results<PartitionName, ()>, Error> {
    let mut topics: Vec<OffsetCommitRequestTopic<'_>> = Vec::new();
    for (name, committed) in offsets {
        let partition = OffsetCommitRequestPartition {
            partition_index: name.partition,
            committed_offset: committed.offset,
            committed_leader_epoch: committed.leader_epoch,
            committed_metadata: Some(committed.metadata.as_str().into()),
        };
        match topics.last_mut().filter(|topic| *topic.name == *name.topic) {
            Some(topic) => topic.partitions.push(partition),
            None => topics.push(OffsetCommitRequestTopic {
                name: (&*name.topic).into(),
                partitions: vec![partition],
                ..Default::default()
            }),
        }
    }
    let (member_id, generation) = member.unwrap_or(("", -1));
    let request = OffsetCommitRequest {
        group_id: group.into(),
        generation_id_or_member_epoch: generation,
        member_id: member_id.into(),
        topics,
        ..Default::default()
    };
    let reply = coordinator.call_up_to(BY_NAME, &request, Duration::ZERO).await?;
    let mut results = Vec::with_capacity(offsets.len());
    for topic in &reply.decode()?.topics {
        let name: Arc<str> = (*topic.name).into();
        for one in &topic.partitions {
            let partition = PartitionName::new(name.clone(), one.partition_index);
            results.push((partition, Rejection::check(one.error_code, None)));
        }
    }
    Ok(results)
}
