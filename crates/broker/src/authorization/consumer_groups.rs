//! Rights for consumer groups (KIP-848).
//!
//! **Not here:** the topics that match a pattern; the handler leaves out those that the member may not describe.

use std::collections::BTreeSet;

use chronik_protocol::messages::*;
use chronik_security::acl::{Operation, ResourceType};

use super::{Authorize, GROUP_DENIED, Restricted, TOPIC_DENIED, unrestricted};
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

/// The client, if an authorizer restricts it, and the groups that it may not describe.
type Denied = Option<(RequestContext, Vec<ConsumerGroupDescribedGroup<'static>>)>;

impl<'a> Authorize<'a> for ConsumerGroupDescribeRequest<'a> {
    type Denied = Denied;

    fn authorize(
        &mut self,
        ctx: &RequestContext,
    ) -> Result<Denied, ConsumerGroupDescribeResponse<'static>> {
        let denied =
            ctx.remove_denied(&mut self.group_ids, |id| ctx.allows_group(Operation::Describe, id));
        let denied = denied.iter().map(|id| failed(id, GROUP_DENIED));
        Ok(ctx.is_restricted().then(|| (ctx.clone(), denied.collect())))
    }
}

/// Hides a group whose assignments contain a topic that the client may not describe.
impl Restricted for ConsumerGroupDescribeResponse<'_> {
    type Denied = Denied;

    fn restrict(&mut self, denied: Denied) {
        let Some((ctx, denied)) = denied else { return };
        for group in &mut self.groups {
            let assignments =
                group.members.iter().flat_map(|one| [&one.assignment, &one.target_assignment]);
            let topics = assignments.flat_map(|assignment| &assignment.topic_partitions);
            let names: BTreeSet<_> = topics.map(|topic| &*topic.topic_name).collect();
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

fn failed(id: &str, error_code: i16) -> ConsumerGroupDescribedGroup<'static> {
    ConsumerGroupDescribedGroup { group_id: id.to_owned().into(), error_code, ..Default::default() }
}
