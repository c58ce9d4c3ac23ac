//! Rights for share groups and their start offsets.

use std::borrow::Cow;
use std::collections::BTreeMap;

use chronik_protocol::messages::*;
use chronik_security::acl::Operation;

use super::{Authorize, GROUP_DENIED, Restricted, TOPIC_DENIED, unrestricted};
use crate::request::context::RequestContext;

const GROUP_MESSAGE: Option<Cow<'static, str>> = Some(Cow::Borrowed("Group authorization failed."));
const TOPIC_MESSAGE: Option<Cow<'static, str>> = Some(Cow::Borrowed("Topic authorization failed."));

unrestricted!(ShareGroupHeartbeatResponse<'_>);

impl<'a> Authorize<'a> for ShareGroupHeartbeatRequest<'a> {
    type Denied = ();

    fn authorize(
        &mut self,
        ctx: &RequestContext,
    ) -> Result<(), ShareGroupHeartbeatResponse<'static>> {
        let mut topics = self.subscribed_topic_names.iter().flatten();
        let error_code = if !ctx.allows_group(Operation::Read, &self.group_id) {
            GROUP_DENIED
        } else if !topics.all(|topic| ctx.allows_topic(Operation::Describe, topic)) {
            TOPIC_DENIED
        } else {
            return Ok(());
        };
        Err(ShareGroupHeartbeatResponse { error_code, ..Default::default() })
    }
}

/// The denied parts of a DescribeShareGroupOffsets request.
pub(crate) struct DeniedShareOffsets {
    ctx: RequestContext,
    groups: Vec<DescribeShareGroupOffsetsResponseGroup<'static>>,
    /// The denied topics, by the position of their group in the response.
    topics: BTreeMap<usize, Vec<DescribeShareGroupOffsetsResponseTopic<'static>>>,
}

impl<'a> Authorize<'a> for DescribeShareGroupOffsetsRequest<'a> {
    type Denied = Option<DeniedShareOffsets>;

    fn authorize(
        &mut self,
        ctx: &RequestContext,
    ) -> Result<Self::Denied, DescribeShareGroupOffsetsResponse<'static>> {
        if !ctx.is_restricted() {
            return Ok(None);
        }

        let groups = ctx.remove_denied(&mut self.groups, |group| {
            ctx.allows_group(Operation::Describe, &group.group_id)
        });
        let groups = groups.iter().map(|group| DescribeShareGroupOffsetsResponseGroup {
            group_id: group.group_id.to_string().into(),
            error_code: GROUP_DENIED,
            ..Default::default()
        });

        let partition = |index: &i32| DescribeShareGroupOffsetsResponsePartition {
            partition_index: *index,
            start_offset: -1,
            error_code: TOPIC_DENIED,
            error_message: TOPIC_MESSAGE,
            ..Default::default()
        };
        let mut topics = BTreeMap::new();
        for (position, group) in self.groups.iter_mut().enumerate() {
            let Some(named) = &mut group.topics else { continue };
            let denied = ctx.remove_denied(named, |topic| {
                ctx.allows_topic(Operation::Describe, &topic.topic_name)
            });
            let denied = denied.iter().map(|topic| DescribeShareGroupOffsetsResponseTopic {
                topic_name: topic.topic_name.to_string().into(),
                partitions: topic.partitions.iter().map(partition).collect(),
                ..Default::default()
            });
            topics.insert(position, denied.collect());
        }
        Ok(Some(DeniedShareOffsets { ctx: ctx.clone(), groups: groups.collect(), topics }))
    }
}

/// Omits topics that the client may not describe: a request for all topics of a group names none.
impl Restricted for DescribeShareGroupOffsetsResponse<'_> {
    type Denied = Option<DeniedShareOffsets>;

    fn restrict(&mut self, denied: Self::Denied) {
        let Some(DeniedShareOffsets { ctx, groups, mut topics }) = denied else { return };
        for (position, group) in self.groups.iter_mut().enumerate() {
            group.topics.retain(|topic| ctx.allows_topic(Operation::Describe, &topic.topic_name));
            if group.error_code == 0 {
                group.topics.extend(topics.remove(&position).unwrap_or_default());
            }
        }
        self.groups.extend(groups);
    }
}

impl<'a> Authorize<'a> for AlterShareGroupOffsetsRequest<'a> {
    type Denied = Vec<AlterShareGroupOffsetsResponseTopic<'static>>;

    fn authorize(
        &mut self,
        ctx: &RequestContext,
    ) -> Result<Self::Denied, AlterShareGroupOffsetsResponse<'static>> {
        if !ctx.allows_group(Operation::Read, &self.group_id) {
            let error_code = GROUP_DENIED;
            let error_message = GROUP_MESSAGE;
            return Err(AlterShareGroupOffsetsResponse {
                error_code,
                error_message,
                ..Default::default()
            });
        }
        let denied = ctx.remove_denied(&mut self.topics, |topic| {
            ctx.allows_topic(Operation::Read, &topic.topic_name)
        });

        let partition = |partition: &AlterShareGroupOffsetsRequestPartition| {
            AlterShareGroupOffsetsResponsePartition {
                partition_index: partition.partition_index,
                error_code: TOPIC_DENIED,
                error_message: TOPIC_MESSAGE,
            }
        };
        // Without the topic ID, which would show that the topic exists.
        let denied = denied.iter().map(|topic| AlterShareGroupOffsetsResponseTopic {
            topic_name: topic.topic_name.to_string().into(),
            partitions: topic.partitions.iter().map(partition).collect(),
            ..Default::default()
        });
        Ok(denied.collect())
    }
}

impl Restricted for AlterShareGroupOffsetsResponse<'_> {
    type Denied = Vec<AlterShareGroupOffsetsResponseTopic<'static>>;

    fn restrict(&mut self, denied: Self::Denied) {
        if self.error_code == 0 {
            self.responses.extend(denied);
        }
    }
}

impl<'a> Authorize<'a> for DeleteShareGroupOffsetsRequest<'a> {
    type Denied = Vec<DeleteShareGroupOffsetsResponseTopic<'static>>;

    fn authorize(
        &mut self,
        ctx: &RequestContext,
    ) -> Result<Self::Denied, DeleteShareGroupOffsetsResponse<'static>> {
        if !ctx.allows_group(Operation::Delete, &self.group_id) {
            let error_code = GROUP_DENIED;
            let error_message = GROUP_MESSAGE;
            return Err(DeleteShareGroupOffsetsResponse {
                error_code,
                error_message,
                ..Default::default()
            });
        }
        let denied = ctx.remove_denied(&mut self.topics, |topic| {
            ctx.allows_topic(Operation::Read, &topic.topic_name)
        });
        let denied = denied.iter().map(|topic| DeleteShareGroupOffsetsResponseTopic {
            topic_name: topic.topic_name.to_string().into(),
            error_code: TOPIC_DENIED,
            error_message: TOPIC_MESSAGE,
            ..Default::default()
        });
        Ok(denied.collect())
    }
}

impl Restricted for DeleteShareGroupOffsetsResponse<'_> {
    type Denied = Vec<DeleteShareGroupOffsetsResponseTopic<'static>>;

    fn restrict(&mut self, denied: Self::Denied) {
        if self.error_code == 0 {
            self.responses.extend(denied);
        }
    }
}
