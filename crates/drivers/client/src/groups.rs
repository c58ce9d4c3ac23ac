//! Groups: listing, description, committed offsets.

pub(crate) mod description;
pub(crate) mod positions;
pub(crate) mod streams;

use std::{collections::BTreeMap, sync::Arc, time::Duration};

use chronik_protocol::{
    messages::{
        ListGroupsRequest, OffsetCommitRequest, OffsetCommitRequestPartition,
        OffsetCommitRequestTopic, OffsetFetchRequest, OffsetFetchRequestGroup,
    },
    records::ConsumerProtocolAssignment,
};
use chronik_types::ErrorCode;
use futures_util::future::{join_all, try_join_all};

use crate::{
    client::{Client, Topics},
    connection::Connection,
    error::{Error, Rejection},
    member::Generation,
    metadata::PartitionName,
    retry::Retry,
    routing::{GROUPS_AT_ONCE, Results},
};

/// The first version of OffsetFetch that knows the offsets of open transactions.
const STABLE_OFFSETS: i16 = 7;
/// The first version of OffsetFetch with several groups.
const MANY_GROUPS: i16 = 8;
/// Later versions of OffsetCommit and OffsetFetch identify topics by ID.
const BY_NAME: i16 = 9;

/// The protocol by which the members of a group receive their partitions.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum GroupType {
    /// All members join again in a rebalance, and one of them assigns the partitions.
    #[default]
    Classic,
    /// The coordinator assigns the partitions (KIP-848).
    Consumer,
    /// Members share partitions, and acknowledge each record (KIP-932).
    Share,
    /// The coordinator assigns the tasks of Kafka Streams (KIP-1071).
    Streams,
}

impl GroupType {
    /// All types.
    pub const ALL: [Self; 4] = [Self::Classic, Self::Consumer, Self::Share, Self::Streams];

    /// The name in ListGroups, such as `classic`.
    #[must_use]
    pub fn name(self) -> &'static str {
        match self {
            Self::Classic => "classic",
            Self::Consumer => "consumer",
            Self::Share => "share",
            Self::Streams => "streams",
        }
    }

    /// The type with this name, in any case.
    #[must_use]
    pub fn from_name(name: &str) -> Option<Self> {
        Self::ALL.into_iter().find(|kind| kind.name().eq_ignore_ascii_case(name))
    }
}

/// A group in a list.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct GroupListing {
    /// The group ID.
    pub id: String,
    /// The state, such as `Stable`; `None` before Kafka 2.6.
    pub state: Option<String>,
    /// `consumer` for groups of consumers.
    pub protocol_type: String,
    /// The type. Before Kafka 3.8 all groups are classic.
    pub kind: GroupType,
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

/// The same, with `None` while an open transaction commits the offset.
pub type StableOffsets = BTreeMap<PartitionName, Option<Committed>>;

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
            kind: GroupType::from_name(&group.group_type).unwrap_or_default(),
        });
        Ok(groups.collect())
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

    /// The same, for offsets that no open transaction commits. Those that one does are `None`.
    ///
    /// # Errors
    /// See [`Error`]. The results can contain further errors.
    pub async fn stable_offsets(
        &self,
        groups: &[String],
    ) -> Result<Results<String, StableOffsets>, Error> {
        let fetch = |coordinator, groups| fetch_offsets_as(coordinator, groups, true);
        self.call_coordinators(with_unit(groups), fetch).await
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

    /// Commits the progress of a consumer.
    ///
    /// # Errors
    /// See [`Error`]. The results can contain further errors.
    pub async fn commit_progress(
        &self,
        group: &str,
        generation: &Generation,
        offsets: &GroupOffsets,
    ) -> Result<Results<PartitionName, ()>, Error> {
        let member = (generation.member_id.as_str(), generation.id);
        commit(&self.coordinator(group).await?, group, Some(member), offsets).await
    }
}

fn with_unit(groups: &[String]) -> Vec<(String, ())> {
    groups.iter().map(|group| (group.clone(), ())).collect()
}

/// The partitions of an assignment.
pub(crate) fn assigned(assignment: &ConsumerProtocolAssignment<'_>) -> Vec<PartitionName> {
    let topics = assignment.assigned_partitions.iter();
    description::names(topics.map(|topic| (&*topic.topic, &*topic.partitions)))
}

async fn fetch_offsets(
    coordinator: Connection,
    groups: Vec<(String, ())>,
) -> Result<Results<String, GroupOffsets>, Error> {
    let committed = |offsets: StableOffsets| {
        offsets.into_iter().filter_map(|(name, offset)| Some((name, offset?))).collect()
    };
    let results = fetch_offsets_as(coordinator, groups, false).await?;
    Ok(results.into_iter().map(|(group, offsets)| (group, offsets.map(committed))).collect())
}

async fn fetch_offsets_as(
    coordinator: Connection,
    groups: Vec<(String, ())>,
    require_stable: bool,
) -> Result<Results<String, StableOffsets>, Error> {
    if coordinator.version::<OffsetFetchRequest<'_>>(i16::MAX) < Some(MANY_GROUPS) {
        let mut results = Vec::new();
        for part in groups.chunks(GROUPS_AT_ONCE) {
            let fetches: Vec<_> = part
                .iter()
                .map(|(group, ())| fetch_offsets_of_one(&coordinator, group, require_stable))
                .collect();
            let offsets = try_join_all(fetches).await?;
            results.extend(part.iter().map(|(group, ())| group.clone()).zip(offsets));
        }
        return Ok(results);
    }
    let group = |(group, ()): &(String, ())| OffsetFetchRequestGroup {
        group_id: group.clone().into(),
        topics: None,
        ..Default::default()
    };
    let request = OffsetFetchRequest {
        groups: groups.iter().map(group).collect(),
        require_stable,
        ..Default::default()
    };
    let reply = coordinator.call_up_to(BY_NAME, &request, Duration::ZERO).await?;
    let groups = reply.decode()?.groups;
    let results = groups.iter().map(|group| {
        let offsets = group.topics.iter().flat_map(|topic| {
            topic.partitions.iter().map(|one| {
                let position = (one.committed_offset, one.committed_leader_epoch, one.error_code);
                ((&*topic.name, one.partition_index), position, one.metadata.as_deref())
            })
        });
        let offsets = group_offsets(offsets);
        let check = Rejection::check(group.error_code, None);
        (group.group_id.to_string(), check.and(offsets))
    });
    Ok(results.collect())
}

async fn fetch_offsets_of_one(
    coordinator: &Connection,
    group: &str,
    require_stable: bool,
) -> Result<Result<StableOffsets, Rejection>, Error> {
    let request = OffsetFetchRequest {
        group_id: group.into(),
        topics: None,
        // An older broker cannot tell the offsets of open transactions.
        require_stable: require_stable
            && coordinator.version::<OffsetFetchRequest<'_>>(BY_NAME) >= Some(STABLE_OFFSETS),
        ..Default::default()
    };
    let reply = coordinator.call_up_to(BY_NAME, &request, Duration::ZERO).await?;
    let response = reply.decode()?;
    let offsets = response.topics.iter().flat_map(|topic| {
        topic.partitions.iter().map(|one| {
            let position = (one.committed_offset, one.committed_leader_epoch, one.error_code);
            ((&*topic.name, one.partition_index), position, one.metadata.as_deref())
        })
    });
    let offsets = group_offsets(offsets);
    Ok(Rejection::check(response.error_code, None).and(offsets))
}

/// Converts partition, offset with leader epoch and error code, and metadata. Partitions without an offset are left out.
/// The error of one is that of the group, because a mirror would take its offset for a deleted one.
fn group_offsets<'r>(
    offsets: impl Iterator<Item = ((&'r str, i32), (i64, i32, i16), Option<&'r str>)>,
) -> Result<StableOffsets, Rejection> {
    let mut all = StableOffsets::default();
    for ((topic, partition), (offset, leader_epoch, code), metadata) in offsets {
        let name = PartitionName::new(topic, partition);
        if code == ErrorCode::UnstableOffsetCommit.code() {
            all.insert(name, None);
            continue;
        }
        Rejection::check(code, None)?;
        let metadata = metadata.unwrap_or_default().to_owned();
        all.extend(
            (offset >= 0).then_some((name, Some(Committed { offset, leader_epoch, metadata }))),
        );
    }
    Ok(all)
}

/// Commits offsets as a member with this ID and generation. Without a member, it is a seek by an operator.
async fn commit(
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
        is_seek: member.is_none(),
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

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_error_of_a_partition_is_not_the_lack_of_an_offset() {
        let of =
            |code: ErrorCode| group_offsets([(("t", 0), (-1, -1, code.code()), None)].into_iter());
        assert!(of(ErrorCode::None).unwrap().is_empty());
        assert_eq!(of(ErrorCode::UnstableOffsetCommit).unwrap().len(), 1);
        of(ErrorCode::UnknownTopicOrPartition).unwrap_err();
    }
}
