//! Description of groups. Each type of group has its own request.

use std::sync::Arc;

use chronik_protocol::{
    messages::{
        ConsumerGroupDescribeRequest, DescribeGroupsRequest, DescribedGroup,
        ShareGroupDescribeRequest,
    },
    records::{ConsumerProtocolAssignment, decode_consumer_protocol},
};
use chronik_types::ErrorCode;

use super::{
    GroupType, assigned,
    streams::{self, StreamsMember, Topology},
};
use crate::{
    client::Client,
    connection::Connection,
    error::{Error, Rejection},
    metadata::PartitionName,
    routing::Results,
};

/// The state of a missing group before version 6 of DescribeGroups.
const DEAD: &str = "Dead";
/// The type of a member that uses the classic protocol in a consumer group.
const CLASSIC_MEMBER: i8 = 0;

/// The state of a group.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Group {
    /// The type.
    pub kind: GroupType,
    /// The state, such as `Stable`.
    pub state: String,
    /// The name of the assignment strategy.
    pub assignor: String,
    /// The group epoch; `None` for classic groups.
    pub epoch: Option<i32>,
    /// The group epoch for which the target assignment was computed.
    pub target_epoch: Option<i32>,
    /// The members.
    pub members: Vec<GroupMember>,
    /// The topology of a streams group.
    pub topology: Option<Topology>,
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
    /// The member epoch; `None` in classic groups, and -2 while a static member is away.
    pub epoch: Option<i32>,
    /// Whether it uses the classic protocol.
    pub is_classic: bool,
    /// The subscribed topics, in consumer and share groups.
    pub topics: Vec<String>,
    /// The regular expression of further subscribed topics.
    pub pattern: Option<String>,
    /// The assigned partitions, in order, without those that the member must revoke. In a streams
    /// group, the partitions of its active tasks.
    pub partitions: Vec<PartitionName>,
    /// The partitions after the rebalance, in consumer and streams groups.
    pub target: Option<Vec<PartitionName>>,
    /// The tasks, in a streams group.
    pub streams: Option<StreamsMember>,
}

impl Client {
    /// Describes groups of any type.
    ///
    /// # Errors
    /// See [`Error`]. The results can contain further errors; a missing group has `GROUP_ID_NOT_FOUND`.
    pub async fn describe_groups(
        &self,
        groups: &[String],
    ) -> Result<Results<String, Group>, Error> {
        self.call_coordinators(super::with_unit(groups), describe).await
    }
}

/// Tries the types in turn, each with the groups that the previous ones have not found.
async fn describe(
    coordinator: Connection,
    groups: Vec<(String, ())>,
) -> Result<Results<String, Group>, Error> {
    let mut missing: Vec<String> = groups.into_iter().map(|(group, ())| group).collect();
    let mut results = Vec::with_capacity(missing.len());
    for kind in GroupType::ALL {
        if missing.is_empty() {
            break;
        }

        let described = match kind {
            GroupType::Classic => describe_classic(&coordinator, &missing).await,
            GroupType::Consumer => describe_consumer(&coordinator, &missing).await,
            GroupType::Share => describe_share(&coordinator, &missing).await,
            GroupType::Streams => streams::describe(&coordinator, &missing).await,
        };
        let described = match described {
            Err(Error::Unsupported { .. }) if kind != GroupType::Classic => continue,
            described => described?,
        };

        missing.clear();
        for (id, result) in described {
            let is_missing = match &result {
                Ok(group) => group.state == DEAD,
                // The feature of this type can be disabled.
                Err(Rejection { code, .. }) => {
                    matches!(code, ErrorCode::GroupIdNotFound | ErrorCode::UnsupportedVersion)
                }
            };
            if is_missing { missing.push(id) } else { results.push((id, result)) }
        }
    }

    results.extend(missing.into_iter().map(|id| (id, Err(ErrorCode::GroupIdNotFound.into()))));
    Ok(results)
}

async fn describe_classic(
    coordinator: &Connection,
    groups: &[String],
) -> Result<Results<String, Group>, Error> {
    let groups = groups.iter().map(Into::into).collect();
    let reply = coordinator.call(&DescribeGroupsRequest { groups, ..Default::default() }).await?;

    let groups = reply.decode()?.groups;
    let results = groups.iter().map(|group| {
        let check = Rejection::check(group.error_code, group.error_message.as_deref());
        (group.group_id.to_string(), check.map(|()| classic_group(group)))
    });
    Ok(results.collect())
}

fn classic_group(group: &DescribedGroup<'_>) -> Group {
    let members = group.members.iter().map(|member| {
        // Groups of other programs, such as Kafka Connect, have assignments in other formats.
        let assignment =
            decode_consumer_protocol::<ConsumerProtocolAssignment<'_>>(&member.member_assignment);
        GroupMember {
            instance_id: member.group_instance_id.as_deref().map(str::to_owned),
            is_classic: true,
            partitions: assignment.map(|decoded| assigned(&decoded)).unwrap_or_default(),
            ..GroupMember::new(&member.member_id, &member.client_id, &member.client_host)
        }
    });

    Group {
        state: group.group_state.to_string(),
        assignor: group.protocol_data.to_string(),
        members: members.collect(),
        ..Group::default()
    }
}

async fn describe_consumer(
    coordinator: &Connection,
    groups: &[String],
) -> Result<Results<String, Group>, Error> {
    let group_ids = groups.iter().map(Into::into).collect();
    let request = ConsumerGroupDescribeRequest { group_ids, ..Default::default() };
    let reply = coordinator.call(&request).await?;

    let results = reply.decode()?.groups.into_iter().map(|group| {
        let members = group.members.iter().map(|member| {
            let assignments = [&member.assignment, &member.target_assignment];
            let [current, target] = assignments.map(|assignment| {
                let topics = assignment.topic_partitions.iter();
                names(topics.map(|topic| (&*topic.topic_name, &*topic.partitions)))
            });
            let pattern = member.subscribed_topic_regex.as_deref();
            GroupMember {
                instance_id: member.instance_id.as_deref().map(str::to_owned),
                epoch: Some(member.member_epoch),
                is_classic: member.member_type == CLASSIC_MEMBER,
                topics: sorted(&member.subscribed_topic_names),
                pattern: pattern.filter(|pattern| !pattern.is_empty()).map(str::to_owned),
                partitions: current,
                target: Some(target),
                ..GroupMember::new(&member.member_id, &member.client_id, &member.client_host)
            }
        });

        let described = Group {
            kind: GroupType::Consumer,
            state: group.group_state.to_string(),
            assignor: group.assignor_name.to_string(),
            epoch: Some(group.group_epoch),
            target_epoch: Some(group.assignment_epoch),
            members: members.collect(),
            topology: None,
        };
        let check = Rejection::check(group.error_code, group.error_message.as_deref());
        (group.group_id.to_string(), check.map(|()| described))
    });
    Ok(results.collect())
}

async fn describe_share(
    coordinator: &Connection,
    groups: &[String],
) -> Result<Results<String, Group>, Error> {
    let group_ids = groups.iter().map(Into::into).collect();
    let request = ShareGroupDescribeRequest { group_ids, ..Default::default() };
    let reply = coordinator.call(&request).await?;

    let results = reply.decode()?.groups.into_iter().map(|group| {
        let members = group.members.iter().map(|member| {
            let topics = member.assignment.topic_partitions.iter();
            GroupMember {
                epoch: Some(member.member_epoch),
                topics: sorted(&member.subscribed_topic_names),
                partitions: names(topics.map(|topic| (&*topic.topic_name, &*topic.partitions))),
                ..GroupMember::new(&member.member_id, &member.client_id, &member.client_host)
            }
        });

        let described = Group {
            kind: GroupType::Share,
            state: group.group_state.to_string(),
            assignor: group.assignor_name.to_string(),
            epoch: Some(group.group_epoch),
            target_epoch: Some(group.assignment_epoch),
            members: members.collect(),
            topology: None,
        };
        let check = Rejection::check(group.error_code, group.error_message.as_deref());
        (group.group_id.to_string(), check.map(|()| described))
    });
    Ok(results.collect())
}

impl GroupMember {
    pub(super) fn new(id: &str, client_id: &str, host: &str) -> Self {
        Self {
            id: id.to_owned(),
            client_id: client_id.to_owned(),
            host: host.trim_start_matches('/').to_owned(),
            ..Self::default()
        }
    }
}

/// The partitions of some topics, in order.
pub(super) fn names<'a>(topics: impl Iterator<Item = (&'a str, &'a [i32])>) -> Vec<PartitionName> {
    let mut partitions = Vec::new();
    for (topic, indexes) in topics {
        let name: Arc<str> = topic.into();
        partitions.extend(indexes.iter().map(|index| PartitionName::new(name.clone(), *index)));
    }
    partitions.sort();
    partitions
}

pub(super) fn sorted(texts: impl IntoIterator<Item = impl ToString>) -> Vec<String> {
    let mut texts: Vec<String> = texts.into_iter().map(|text| text.to_string()).collect();
    texts.sort();
    texts
}
