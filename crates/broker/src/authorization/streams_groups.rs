//! Rights for streams groups (KIP-1071).

use std::collections::BTreeSet;

use chronik_protocol::messages::*;
use chronik_security::acl::{Operation, ResourceType};

use super::{Authorize, GROUP_DENIED, Restricted, TOPIC_DENIED, unrestricted, whole_requests};
use crate::request::context::RequestContext;

unrestricted! {
    StreamsGroupHeartbeatResponse<'_>, StreamsGroupTopologyDescriptionUpdateResponse<'_>,
}

whole_requests! {
    StreamsGroupTopologyDescriptionUpdateRequest<'a>, StreamsGroupTopologyDescriptionUpdateResponse:
        |ctx, request| ctx.allows_group(Operation::Read, &request.group_id), else GroupAuthorizationFailed;
}

/// The topics of a subtopology in a request or a description.
macro_rules! topics_of {
    ($subtopology:expr) => {{
        let internal =
            [&$subtopology.repartition_source_topics, &$subtopology.state_changelog_topics];
        let names = $subtopology.source_topics.iter().chain(&$subtopology.repartition_sink_topics);
        names.chain(internal.into_iter().flatten().map(|topic| &topic.name)).map(|name| &**name)
    }};
}

/// All topics that the topology of a heartbeat names.
pub(crate) fn topology_topics<'r>(
    request: &'r StreamsGroupHeartbeatRequest<'r>,
) -> impl Iterator<Item = &'r str> {
    let subtopologies = request.topology.iter().flat_map(|topology| &topology.subtopologies);
    subtopologies.flat_map(|subtopology| topics_of!(subtopology))
}

impl<'a> Authorize<'a> for StreamsGroupHeartbeatRequest<'a> {
    type Denied = ();

    fn authorize(
        &mut self,
        ctx: &RequestContext,
    ) -> Result<(), StreamsGroupHeartbeatResponse<'static>> {
        let error_code = if !ctx.allows_group(Operation::Read, &self.group_id) {
            GROUP_DENIED
        } else if !topology_topics(self).all(|topic| ctx.allows_topic(Operation::Describe, topic)) {
            TOPIC_DENIED
        } else {
            return Ok(());
        };
        Err(StreamsGroupHeartbeatResponse { error_code, ..Default::default() })
    }
}

impl RequestContext {
    /// Those of the topics that the client may not create.
    pub fn denied_creations<'t>(&self, mut topics: Vec<&'t str>) -> Vec<&'t str> {
        if self.allows_cluster(Operation::Create) {
            return Vec::new();
        }
        self.remove_denied(&mut topics, |topic| self.allows_topic(Operation::Create, topic))
    }
}

/// The client, if an authorizer restricts it, and the groups that it may not describe.
type Denied = Option<(RequestContext, Vec<StreamsGroupDescribedGroup<'static>>)>;

impl<'a> Authorize<'a> for StreamsGroupDescribeRequest<'a> {
    type Denied = Denied;

    fn authorize(
        &mut self,
        ctx: &RequestContext,
    ) -> Result<Denied, StreamsGroupDescribeResponse<'static>> {
        let denied =
            ctx.remove_denied(&mut self.group_ids, |id| ctx.allows_group(Operation::Describe, id));
        let denied = denied.iter().map(|id| failed(id, GROUP_DENIED));
        Ok(ctx.is_restricted().then(|| (ctx.clone(), denied.collect())))
    }
}

/// Hides a group whose topology contains a topic that the client may not describe.
impl Restricted for StreamsGroupDescribeResponse<'_> {
    type Denied = Denied;

    fn restrict(&mut self, denied: Denied) {
        let Some((ctx, denied)) = denied else { return };
        for group in &mut self.groups {
            let subtopologies =
                group.topology.iter().flat_map(|one| one.subtopologies.iter().flatten());
            let names: BTreeSet<&str> = subtopologies.flat_map(|each| topics_of!(each)).collect();
            if !names.into_iter().all(|name| ctx.allows_topic(Operation::Describe, name)) {
                ctx.audit_denial();
                let message = "The group has topics that the client may not describe.";
                *group = failed(&group.group_id, TOPIC_DENIED);
                group.error_message = Some(message.into());
            } else if group.authorized_operations != i32::MIN {
                let (all, name) = (group.authorized_operations, &group.group_id);
                group.authorized_operations =
                    ctx.authorized_operations(all, ResourceType::Group, name);
            }
        }
        self.groups.splice(..0, denied);
    }
}

fn failed(id: &str, error_code: i16) -> StreamsGroupDescribedGroup<'static> {
    StreamsGroupDescribedGroup { group_id: id.to_owned().into(), error_code, ..Default::default() }
}
