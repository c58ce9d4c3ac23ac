//! Rights for configurations: those of topics and groups belong to the resource, all others to the cluster.
//!
//! Brokers write dead letters without the rights of a client, so the choice of their topic needs the right to write to it.

use chronik_config_keys::dead_letter_topic;
use chronik_protocol::messages::*;
use chronik_security::acl::Operation;

use super::{Authorize, CLUSTER_DENIED, GROUP_DENIED, Restricted, TOPIC_DENIED};
use crate::request::context::RequestContext;

const TOPIC: i8 = 2;
const GROUP: i8 = 32;
/// The operation of IncrementalAlterConfigs that ignores its value.
const DELETE: i8 = 1;

/// A resource of a request.
trait Resource {
    /// The keys that get a value.
    fn values(&self) -> impl Iterator<Item = (&str, &str)>;
}

impl Resource for DescribeConfigsResource<'_> {
    fn values(&self) -> impl Iterator<Item = (&str, &str)> {
        std::iter::empty()
    }
}

impl Resource for AlterConfigsResource<'_> {
    fn values(&self) -> impl Iterator<Item = (&str, &str)> {
        self.configs.iter().filter_map(|config| Some((&*config.name, config.value.as_deref()?)))
    }
}

impl Resource for IncrementalAlterConfigsResource<'_> {
    fn values(&self) -> impl Iterator<Item = (&str, &str)> {
        let changes = self.configs.iter().filter(|config| config.config_operation != DELETE);
        changes.filter_map(|config| Some((&*config.name, config.value.as_deref()?)))
    }
}

/// The dead-letter topic that a change sets, if the client may not write to it.
fn denied_topic(ctx: &RequestContext, kind: i8, resource: &impl Resource) -> Option<String> {
    let values = resource.values().filter(|_| kind == GROUP);
    let mut topics = values.filter_map(|(key, value)| dead_letter_topic(key, value));
    topics.find(|topic| !ctx.allows_topic(Operation::Write, topic))
}

fn is_allowed(ctx: &RequestContext, operation: Operation, kind: i8, name: &str) -> bool {
    match kind {
        TOPIC => ctx.allows_topic(operation, name),
        GROUP => ctx.allows_group(operation, name),
        _ => ctx.allows_cluster(operation),
    }
}

fn error(kind: i8) -> i16 {
    match kind {
        TOPIC => TOPIC_DENIED,
        GROUP => GROUP_DENIED,
        _ => CLUSTER_DENIED,
    }
}

/// Implements the traits for a request with the field `resources`.
macro_rules! config_requests {
    ($($request:ident, $response:ident.$results:ident: $result:ident, $operation:ident;)+) => {
        $(impl<'a> Authorize<'a> for $request<'a> {
            type Denied = Vec<$result<'static>>;

            #[allow(clippy::needless_update, reason = "some of the results have more fields")]
            fn authorize(
                &mut self,
                ctx: &RequestContext,
            ) -> Result<Vec<$result<'static>>, $response<'static>> {
                let denied = ctx.remove_denied(&mut self.resources, |resource| {
                    let (kind, name) = (resource.resource_type, &resource.resource_name);
                    is_allowed(ctx, Operation::$operation, kind, name)
                        && denied_topic(ctx, kind, resource).is_none()
                });
                let denied = denied.into_iter().map(|resource| {
                    let (kind, name) = (resource.resource_type, &resource.resource_name);
                    let topic = denied_topic(ctx, kind, &resource)
                        .filter(|_| is_allowed(ctx, Operation::$operation, kind, name));
                    $result {
                        error_code: error(if topic.is_some() { TOPIC } else { kind }),
                        error_message: topic.map(|topic| {
                            format!("A dead-letter topic needs the right Write on topic {topic}.")
                                .into()
                        }),
                        resource_type: kind,
                        resource_name: resource.resource_name.into_owned().into(),
                        ..Default::default()
                    }
                });
                Ok(denied.collect())
            }
        }

        impl Restricted for $response<'_> {
            type Denied = Vec<$result<'static>>;

            fn restrict(&mut self, denied: Self::Denied) {
                self.$results.extend(denied);
            }
        })+
    };
}

config_requests! {
    DescribeConfigsRequest, DescribeConfigsResponse.results: DescribeConfigsResult, DescribeConfigs;
    AlterConfigsRequest, AlterConfigsResponse.responses: AlterConfigsResourceResponse, AlterConfigs;
    IncrementalAlterConfigsRequest, IncrementalAlterConfigsResponse.responses:
        IncrementalAlterConfigsResourceResponse, AlterConfigs;
}
