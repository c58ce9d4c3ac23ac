//! OffsetFetch: the committed offsets of one group.

use chronik_metadata::MetadataImage;
use chronik_protocol::messages::{
    OffsetFetchRequestGroup, OffsetFetchResponseGroup, OffsetFetchResponsePartitions,
    OffsetFetchResponseTopics,
};
use chronik_types::{ErrorCode, PartitionId, TopicId, Uuid};

use super::offsets::CommittedOffset;
use super::state::Group;
use super::{Effects, GroupShard, owned};
use crate::{AppendFailure, CallContext, ClientInfo, Request, RequestId, Response};

/// One group of an OffsetFetch request.
#[derive(Clone, Copy, Debug)]
pub struct OffsetFetch<'r> {
    /// The group and its topics; `topics: None` requests all.
    pub group: &'r OffsetFetchRequestGroup<'r>,
    /// Whether an offset in an open transaction is an error (version 7 and later).
    pub require_stable: bool,
}

impl Request<GroupShard> for OffsetFetch<'_> {
    type Response = OffsetFetchResponseGroup<'static>;

    fn handle(
        &self,
        shard: &mut GroupShard,
        ctx: CallContext<'_>,
        id: RequestId<Self::Response>,
        _: &ClientInfo<'_>,
    ) -> Effects {
        shard.call(ctx, |call, groups| {
            let group = groups.get(&*self.group.group_id);
            let (member, epoch) = (self.group.member_id.as_deref(), self.group.member_epoch);
            let response = match group.map(|group| group.membership.validate_fetch(member, epoch)) {
                Some(Err(code)) => error_response(&self.group.group_id, code),
                _ if self.awaits_positions(call.image) => {
                    error_response(&self.group.group_id, ErrorCode::CoordinatorLoadInProgress)
                }
                _ => self.fetch(call.image, group),
            };
            call.respond(id, response);
        })
    }

    fn error_response(&self, code: ErrorCode, _: i16) -> Self::Response {
        error_response(&self.group.group_id, code)
    }
}

impl Response for OffsetFetchResponseGroup<'static> {
    fn append_failed(&mut self, failure: AppendFailure) {
        *self = error_response(&self.group_id, failure.code());
    }
}

impl OffsetFetch<'_> {
    /// Whether a restore has yet to store offsets in a requested topic. Without them, a consumer would reset its position.
    fn awaits_positions(&self, image: &MetadataImage) -> bool {
        let requested = self.group.topics.iter().flatten();
        let mut topics = requested.filter_map(|topic| image.topic_named(&topic.name));
        image.topic_restores().next().is_some()
            && topics.any(|topic| image.awaits_positions(topic.id))
    }

    /// The committed offsets; an unknown group has none.
    fn fetch(
        &self,
        image: &MetadataImage,
        group: Option<&Group>,
    ) -> OffsetFetchResponseGroup<'static> {
        let topics = match &self.group.topics {
            None => group.map(|group| self.all_topics(image, group)).unwrap_or_default(),
            Some(topics) => topics
                .iter()
                .map(|topic| {
                    let id = image.topic_named(&topic.name).map(|topic| topic.id);
                    let partition = |index: &_| self.partition(group, (&topic.name, id), *index);
                    OffsetFetchResponseTopics {
                        name: owned(&topic.name),
                        topic_id: topic.topic_id,
                        partitions: topic.partition_indexes.iter().map(partition).collect(),
                    }
                })
                .collect(),
        };
        OffsetFetchResponseGroup {
            group_id: owned(&self.group.group_id),
            topics,
            ..OffsetFetchResponseGroup::default()
        }
    }

    fn all_topics(
        &self,
        image: &MetadataImage,
        group: &Group,
    ) -> Vec<OffsetFetchResponseTopics<'static>> {
        let topics = group.offsets.topics().map(|(topic, partitions)| {
            let id = image.topic_named(topic).map(|topic| topic.id);
            let valid = partitions.iter().filter(|(_, offset)| offset.is_valid(id));
            OffsetFetchResponseTopics {
                name: owned(topic),
                topic_id: id.map_or(Uuid::ZERO, |id| id.0),
                partitions: valid
                    .map(|(index, _)| self.partition(Some(group), (topic, id), *index))
                    .collect(),
            }
        });
        topics.filter(|topic| !topic.partitions.is_empty()).collect()
    }

    fn partition(
        &self,
        group: Option<&Group>,
        (topic, topic_id): (&str, Option<TopicId>),
        index: PartitionId,
    ) -> OffsetFetchResponsePartitions<'static> {
        let offsets = group.map(|group| &group.offsets);
        if self.require_stable && offsets.is_some_and(|offsets| offsets.is_unstable(topic, index)) {
            return partition_response(index, None, ErrorCode::UnstableOffsetCommit);
        }
        let committed = offsets.and_then(|offsets| offsets.get(topic, index));
        let committed = committed.filter(|offset| offset.is_valid(topic_id));
        partition_response(index, committed, ErrorCode::None)
    }
}

fn partition_response(
    index: PartitionId,
    committed: Option<&CommittedOffset>,
    code: ErrorCode,
) -> OffsetFetchResponsePartitions<'static> {
    OffsetFetchResponsePartitions {
        partition_index: index,
        committed_offset: committed.map_or(-1, |committed| committed.offset),
        committed_leader_epoch: committed.map_or(-1, |committed| committed.leader_epoch),
        metadata: Some(owned(committed.map_or("", |committed| &committed.metadata))),
        error_code: code.code(),
    }
}

fn error_response(group_id: &str, code: ErrorCode) -> OffsetFetchResponseGroup<'static> {
    OffsetFetchResponseGroup {
        group_id: owned(group_id),
        error_code: code.code(),
        ..OffsetFetchResponseGroup::default()
    }
}
