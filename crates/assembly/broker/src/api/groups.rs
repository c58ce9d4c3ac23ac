//! APIs for consumer groups.

pub(crate) mod consumer_groups;
mod describe;
pub(crate) mod find_coordinator;
pub(crate) mod group_admin;
pub(crate) mod group_membership;
pub(crate) mod offset_commit;
pub(crate) mod offset_fetch;
pub(crate) mod share_group;
pub(crate) mod share_group_offsets;
pub(crate) mod streams_groups;

use chronik_coordinator::{ClientConnection, ClientInfo};
use chronik_metadata::GroupFeature;
use chronik_types::{TopicId, Uuid};

use crate::Broker;
use crate::request::context::RequestContext;

/// From this version on, topics in OffsetCommit and OffsetFetch have IDs instead of names.
const TOPIC_IDS_FROM: i16 = 10;

/// Whether the feature level and the configuration enable a group type.
pub(crate) fn is_enabled(broker: &Broker, feature: GroupFeature) -> bool {
    broker.options.groups.settings.is_enabled(&broker.committed.borrow().image, feature)
}

/// The name of a topic; empty if it does not exist.
pub(crate) fn topic_name(broker: &Broker, id: Uuid) -> String {
    let committed = broker.committed.borrow();
    committed.image.topic(TopicId(id)).map_or_else(String::new, |topic| topic.name.to_string())
}

impl<'c> From<&'c RequestContext> for ClientInfo<'c> {
    fn from(ctx: &'c RequestContext) -> Self {
        Self {
            client_id: ctx.client_id.as_deref().unwrap_or_default(),
            host: ctx.connection.peer.ip(),
            api_version: ctx.version,
            connection: ClientConnection {
                number: ctx.connection.id,
                ..ClientConnection::default()
            },
        }
    }
}
