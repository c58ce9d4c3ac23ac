//! Rights for streams groups (KIP-1071).

use chronik_protocol::messages::*;
use chronik_security::acl::Operation;

use super::{Authorize, GROUP_DENIED, TOPIC_DENIED, unrestricted, whole_requests};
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

/// All topics that the topology of a described group names.
pub(super) fn described_topics<'g>(
    group: &'g StreamsGroupDescribedGroup<'g>,
) -> impl Iterator<Item = &'g str> {
    let subtopologies =
        group.topology.iter().flat_map(|topology| topology.subtopologies.iter().flatten());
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
