//! Rights for consumer groups (KIP-848).
//!
//! **Not here:** the topics that match a pattern; the handler leaves out those that the member may not describe.

use chronik_protocol::messages::*;
use chronik_security::acl::Operation;

use super::{Authorize, GROUP_DENIED, TOPIC_DENIED, unrestricted};
use crate::request::context::RequestContext;

unrestricted! { ConsumerGroupHeartbeatResponse<'_> }

impl<'a> Authorize<'a> for ConsumerGroupHeartbeatRequest<'a> {
    type Denied = ();

    fn authorize(
        &mut self,
        ctx: &RequestContext,
    ) -> Result<(), ConsumerGroupHeartbeatResponse<'static>> {
        let mut topics = self.subscribed_topic_names.iter().flatten();
        let error_code = if !ctx.allows_group(Operation::Read, &self.group_id) {
            GROUP_DENIED
        } else if !topics.all(|topic| ctx.allows_topic(Operation::Describe, topic)) {
            TOPIC_DENIED
        } else {
            return Ok(());
        };
        Err(ConsumerGroupHeartbeatResponse { error_code, ..Default::default() })
    }
}
