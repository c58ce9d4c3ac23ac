//! Rights for the descriptions of consumer, share and streams groups.

use std::collections::BTreeSet;

use chronik_protocol::messages::*;
use chronik_security::acl::{Operation, ResourceType};

use super::streams_groups::described_topics;
use super::{Authorize, GROUP_DENIED, Restricted, TOPIC_DENIED};
use crate::request::context::RequestContext;

/// A group in the response to a describe request.
pub(crate) trait DescribedGroup: Sized {
    fn failed(id: &str, error_code: i16, message: Option<&'static str>) -> Self;
    fn id(&self) -> &str;
    fn is_found(&self) -> bool;
    /// Kafka's bit field of the authorized operations; `i32::MIN` if the client has not asked for it.
    fn operations(&mut self) -> &mut i32;
    /// The topics that the description names.
    fn topics(&self) -> BTreeSet<&str>;
}

/// `denied_at` is the position that Kafka gives to the denied groups in the response.
macro_rules! described_groups {
    ($($request:ident, $response:ident, $group:ident, topics: |$this:ident| $topics:expr,
        denied_at: |$groups:pat_param| $position:expr;)+) => {$(
        impl DescribedGroup for $group<'_> {
            fn failed(id: &str, error_code: i16, message: Option<&'static str>) -> Self {
                let group_id = id.to_owned().into();
                let error_message = message.map(Into::into);
                Self { group_id, error_code, error_message, ..Default::default() }
            }

            fn id(&self) -> &str {
                &self.group_id
            }

            fn is_found(&self) -> bool {
                self.error_code == 0
            }

            fn operations(&mut self) -> &mut i32 {
                &mut self.authorized_operations
            }

            fn topics(&self) -> BTreeSet<&str> {
                let $this = self;
                $topics.collect()
            }
        }

        impl<'a> Authorize<'a> for $request<'a> {
            type Denied = Denied;

            fn authorize(&mut self, ctx: &RequestContext) -> Result<Denied, $response<'static>> {
                let denied = ctx.remove_denied(&mut self.group_ids, |id| {
                    ctx.allows_group(Operation::Describe, id)
                });
                let denied = denied.iter().map(ToString::to_string);
                Ok(ctx.is_restricted().then(|| (ctx.clone(), denied.collect())))
            }
        }

        impl Restricted for $response<'_> {
            type Denied = Denied;

            fn restrict(&mut self, denied: Denied) {
                let $groups = &self.groups;
                let position = $position;
                restrict(&mut self.groups, denied, position);
            }
        }
    )+};
}

/// The client, if an authorizer restricts it, and the IDs of the groups that it may not describe.
type Denied = Option<(RequestContext, Vec<String>)>;

described_groups! {
    ConsumerGroupDescribeRequest, ConsumerGroupDescribeResponse, ConsumerGroupDescribedGroup,
        topics: |group| (group.members.iter())
            .flat_map(|member| [&member.assignment, &member.target_assignment])
            .flat_map(|assignment| &assignment.topic_partitions)
            .map(|topic| &*topic.topic_name),
        denied_at: |_| 0;
    ShareGroupDescribeRequest, ShareGroupDescribeResponse, ShareGroupDescribedGroup,
        topics: |group| (group.members.iter())
            .flat_map(|member| &member.assignment.topic_partitions)
            .map(|topic| &*topic.topic_name),
        denied_at: |groups| groups.len();
    StreamsGroupDescribeRequest, StreamsGroupDescribeResponse, StreamsGroupDescribedGroup,
        topics: |group| described_topics(group),
        denied_at: |_| 0;
}

/// Hides the groups with a topic that the client may not describe, and inserts the denied groups.
fn restrict<G: DescribedGroup>(groups: &mut Vec<G>, denied: Denied, position: usize) {
    let Some((ctx, denied)) = denied else { return };
    for group in groups.iter_mut() {
        if !group.topics().into_iter().all(|name| ctx.allows_topic(Operation::Describe, name)) {
            ctx.audit_denial();
            let message = "The group has topics that the client may not describe.";
            *group = G::failed(group.id(), TOPIC_DENIED, Some(message));
        } else if *group.operations() != i32::MIN {
            let all = *group.operations();
            *group.operations() = ctx.authorized_operations(all, ResourceType::Group, group.id());
        }
    }
    groups.splice(position..position, denied.iter().map(|id| G::failed(id, GROUP_DENIED, None)));
}
