//! ListGroups, DescribeGroups, DeleteGroups and OffsetDelete: sent to the shards of the groups and merged
//! into one response.

use std::collections::BTreeSet;
use std::sync::Arc;

use chronik_coordinator::group::GroupShard;
use chronik_coordinator::{ClientInfo, Request};
use chronik_coordinator_runtime::share_groups;
use chronik_core::audit::{Change, Outcome};
use chronik_protocol::messages::{
    DeleteGroupsRequest, DeleteGroupsResponse, DescribeGroupsRequest, DescribeGroupsResponse,
    ListGroupsRequest, ListGroupsResponse, ListedGroup, OffsetDeleteRequest, OffsetDeleteResponse,
    OffsetDeleteResponsePartition, OffsetDeleteResponseTopic,
};
use chronik_types::ErrorCode;

use crate::Broker;
use crate::request::context::RequestContext;

/// All operations on a group as Kafka's bit field: read, delete, describe, describe configs, alter
/// configs. Without an authorizer every client can perform them.
pub(super) const GROUP_OPERATIONS: i32 = 0b1101_0100_1000;

/// Handles ListGroups.
pub(crate) async fn list(
    ctx: &RequestContext,
    request: ListGroupsRequest<'_>,
) -> ListGroupsResponse<'static> {
    match list_shards(&ctx.broker, ctx.into(), &request).await {
        Ok(groups) => ListGroupsResponse { groups, ..Default::default() },
        Err(code) => ListGroupsResponse { error_code: code.code(), ..Default::default() },
    }
}

/// The groups of all shards of this broker.
async fn list_shards(
    broker: &Arc<Broker>,
    client: ClientInfo<'_>,
    request: &ListGroupsRequest<'_>,
) -> Result<Vec<ListedGroup<'static>>, ErrorCode> {
    let code = |response: &ListGroupsResponse<'_>| response.error_code;
    let responses =
        broker.coordinators.groups.request_all(&broker.coordinators, client, request, code).await?;
    Ok(responses.into_iter().flat_map(|response| response.groups).collect())
}

/// Handles DescribeGroups.
pub(crate) async fn describe(
    ctx: &RequestContext,
    request: DescribeGroupsRequest<'_>,
) -> DescribeGroupsResponse<'static> {
    let broker = &ctx.broker;
    let mut response = DescribeGroupsResponse::default();
    for group in request.groups {
        let one = DescribeGroupsRequest { groups: vec![group.clone()], ..Default::default() };
        let described = broker
            .coordinators
            .groups
            .request(&broker.coordinators, ctx.into(), &group, &one)
            .await;
        response.groups.extend(described.groups);
    }
    if request.include_authorized_operations {
        let no_error = ErrorCode::None.code();
        for group in response.groups.iter_mut().filter(|group| group.error_code == no_error) {
            group.authorized_operations = GROUP_OPERATIONS;
        }
    }
    response
}

/// Handles DeleteGroups. The response contains each group once.
pub(crate) async fn delete(
    ctx: &RequestContext,
    request: DeleteGroupsRequest<'_>,
) -> DeleteGroupsResponse<'static> {
    let broker = &ctx.broker;
    let mut response = DeleteGroupsResponse::default();
    let groups: BTreeSet<_> = request.groups_names.into_iter().collect();
    for group in groups {
        let one = DeleteGroupsRequest { groups_names: vec![group.clone()] };
        let change = Change::new("delete group", [&group]).about("group", &group).deleting_data();
        let pending = ctx.begin_change(&change);

        // A share group loses its state first.
        let deleted =
            match share_groups::delete(&broker.coordinators, &Arc::from(&*group), None).await {
                Ok(_) | Err(ErrorCode::GroupIdNotFound | ErrorCode::InvalidGroupId) => {
                    broker
                        .coordinators
                        .groups
                        .request(&broker.coordinators, ctx.into(), &group, &one)
                        .await
                }
                Err(code) => Request::<GroupShard>::error_response(&one, code, ctx.version),
            };

        pending.settle();
        ctx.record_change(&change, Outcome::of(deleted.results.iter().map(|one| one.error_code)));
        response.results.extend(deleted.results);
    }
    response
}

/// Handles OffsetDelete. Partitions that do not exist get an error; the others are sent to the group.
pub(crate) async fn delete_offsets(
    ctx: &RequestContext,
    mut request: OffsetDeleteRequest<'_>,
) -> OffsetDeleteResponse<'static> {
    let broker = &ctx.broker;
    let unknown: Vec<_> = request
        .topics
        .iter()
        .map(|topic| OffsetDeleteResponseTopic {
            name: topic.name.to_string().into(),
            partitions: topic
                .partitions
                .iter()
                .filter(|part| !broker.exists(&topic.name, part.partition_index))
                .map(|part| OffsetDeleteResponsePartition {
                    partition_index: part.partition_index,
                    error_code: ErrorCode::UnknownTopicOrPartition.code(),
                })
                .collect(),
        })
        .filter(|topic| !topic.partitions.is_empty())
        .collect();
    for topic in &mut request.topics {
        topic.partitions.retain(|part| broker.exists(&topic.name, part.partition_index));
    }
    request.topics.retain(|topic| !topic.partitions.is_empty());

    let topics = request.topics.iter().map(|topic| &topic.name);
    let change = offsets_change("delete", &request.group_id, topics);
    let pending = ctx.begin_change(&change);
    let mut response = broker
        .coordinators
        .groups
        .request(&broker.coordinators, ctx.into(), &request.group_id, &request)
        .await;

    pending.settle();
    if response.error_code == ErrorCode::None.code() {
        let results = response.topics.iter().flat_map(|topic| {
            let partitions = topic.partitions.iter();
            partitions
                .map(|one| (format!("{}-{}", topic.name, one.partition_index), one.error_code))
        });
        ctx.record_results(&change, results);
        merge(&mut response.topics, unknown);
    } else {
        ctx.record_change(&change, Outcome::of([response.error_code]));
    }
    response
}

/// A change of the offsets that a group has in these topics.
pub(super) fn offsets_change<T: ToString>(
    verb: &str,
    group: &str,
    topics: impl Iterator<Item = T>,
) -> Change {
    Change::new(&format!("{verb} offsets of group {group} in"), topics)
        .about("group", group)
        .deleting_data()
}

fn merge(
    topics: &mut Vec<OffsetDeleteResponseTopic<'static>>,
    others: Vec<OffsetDeleteResponseTopic<'static>>,
) {
    for other in others {
        match topics.iter_mut().find(|topic| topic.name == other.name) {
            Some(topic) => topic.partitions.extend(other.partitions),
            None => topics.push(other),
        }
    }
}

#[cfg(test)]
mod tests {
    use std::net::{IpAddr, Ipv4Addr};
    use std::time::Duration;

    use chronik_types::TopicPartition;
    use chronik_types::internal_topics::CONSUMER_OFFSETS;

    use super::*;
    use crate::testing::{Cluster, append};

    #[tokio::test(flavor = "multi_thread")]
    async fn list_groups_fails_if_a_shard_cannot_be_loaded() {
        let cluster = Cluster::start(1, Duration::from_secs(10)).await;
        let topic_id = cluster.create_topic(CONSUMER_OFFSETS, 2, &[1]);
        let broker = cluster.broker(1);
        let host = IpAddr::V4(Ipv4Addr::LOCALHOST);
        let client = ClientInfo {
            client_id: "admin",
            host,
            api_version: 5,
            connection: chronik_coordinator::ClientConnection::default(),
        };
        let request = ListGroupsRequest::default();
        assert_eq!(list_shards(broker, client, &request).await, Ok(Vec::new()));
        // A record without a key is invalid in this topic, so the shard cannot be loaded.
        let tp = TopicPartition { topic_id, partition: 1 };
        append(broker, tp, "a record without a key").expect("appended");
        let code = list_shards(broker, client, &request).await.expect_err("a shard is missing");
        let is_retriable =
            [ErrorCode::CoordinatorNotAvailable, ErrorCode::CoordinatorLoadInProgress];
        assert!(is_retriable.contains(&code), "{code:?}");
        cluster.stop().await;
    }
}
