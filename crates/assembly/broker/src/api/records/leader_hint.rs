//! Current leaders in error responses (KIP-951): a client that sent its request to the wrong broker can
//! retry without a Metadata request.

use std::collections::BTreeMap;

use chronik_metadata::MetadataImage;
use chronik_types::{BrokerId, ErrorCode, LeaderEpoch, TopicId};

use crate::NodeEndpoint;
use crate::request::context::RequestContext;

/// The current leaders in one response, with their endpoints.
pub(crate) struct LeaderHints<'b> {
    ctx: &'b RequestContext,
    image: Option<MetadataImage>,
    nodes: BTreeMap<BrokerId, NodeEndpoint>,
}

impl<'b> LeaderHints<'b> {
    pub fn new(ctx: &'b RequestContext) -> Self {
        Self { ctx, image: None, nodes: BTreeMap::new() }
    }

    /// The leader and the leader epoch of a partition, if `code` means that another broker leads it.
    pub fn leader(
        &mut self,
        code: ErrorCode,
        topic: TopicRef<'_>,
        index: i32,
    ) -> Option<(BrokerId, LeaderEpoch)> {
        if !matches!(code, ErrorCode::NotLeaderOrFollower | ErrorCode::FencedLeaderEpoch) {
            return None;
        }
        let image = || self.ctx.broker.image();
        let image = self.image.get_or_insert_with(image);
        let topic = match topic {
            TopicRef::Name(name) => image.topic_named(name),
            TopicRef::Id(id) => image.topic(id),
        };
        let partition = topic?.partitions.get(index)?;
        let leader = image.active_leader(partition).unwrap_or(BrokerId::NONE);
        if let Some(node) = self.ctx.broker.endpoint_of(leader, self.ctx) {
            self.nodes.insert(leader, node);
        }
        Some((leader, partition.leader_epoch))
    }

    /// The endpoints of these leaders on the client's listener.
    pub fn into_nodes(self) -> impl Iterator<Item = NodeEndpoint> {
        self.nodes.into_values()
    }
}

/// A topic by name or ID, as in the request.
#[derive(Clone, Copy)]
pub(crate) enum TopicRef<'t> {
    Name(&'t str),
    Id(TopicId),
}
