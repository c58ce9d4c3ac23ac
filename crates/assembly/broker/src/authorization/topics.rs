//! Rights for topics and their records.

use std::borrow::Cow;

use chronik_protocol::messages::*;
use chronik_security::acl::{Operation, ResourceType};
use chronik_types::{ErrorCode, TopicId, Uuid};

use super::cluster::restrict_cluster_operations;
use super::{Authorize, Restricted, TOPIC_DENIED, unrestricted};
use crate::request::context::RequestContext;

// Authorize each partition when they use it.
unrestricted! { ProduceResponse<'_>, FetchResponse<'_> }

impl<'a> Authorize<'a> for ProduceRequest<'a> {
    type Denied = ();

    fn authorize(&mut self, _ctx: &RequestContext) -> Result<(), ProduceResponse<'static>> {
        Ok(())
    }
}

impl<'a> Authorize<'a> for FetchRequest<'a> {
    type Denied = ();

    fn authorize(&mut self, _ctx: &RequestContext) -> Result<(), FetchResponse<'static>> {
        Ok(())
    }
}

/// Implements the traits for requests with `topics` that have `partitions`, whose results have an error code.
macro_rules! partition_requests {
    ($($request:ident.$topic_name:ident.$indexes:ident $(.$index:ident)?,
        $operation:ident $(or $of_cluster:ident)?: $response:ident: $topic:ident.$result_name:ident,
        $partition:ident.$result_index:ident $({ $field:ident: $value:expr })?;)+) => {
        $(impl<'a> Authorize<'a> for $request<'a> {
            type Denied = Vec<$topic<'static>>;

            #[allow(clippy::needless_update, reason = "some structs have no further fields")]
            fn authorize(
                &mut self,
                ctx: &RequestContext,
            ) -> Result<Self::Denied, $response<'static>> {
                let denied = ctx.remove_denied(&mut self.topics, |topic| {
                    ctx.allows_topic(Operation::$operation, &topic.$topic_name)
                        $(|| ctx.allows_cluster(Operation::$of_cluster))?
                });
                let denied = denied.into_iter().map(|topic| $topic {
                    $result_name: topic.$topic_name.into_owned().into(),
                    partitions: topic
                        .$indexes
                        .iter()
                        .map(|partition| $partition {
                            $result_index: partition_requests!(partition $(.$index)?),
                            error_code: TOPIC_DENIED,
                            $($field: $value,)?
                            ..Default::default()
                        })
                        .collect(),
                });
                Ok(denied.collect())
            }
        }

        impl Restricted for $response<'_> {
            type Denied = Vec<$topic<'static>>;

            fn restrict(&mut self, denied: Self::Denied) {
                self.topics.extend(denied);
            }
        })+
    };
    ($partition:ident) => { *$partition };
    ($partition:ident.$index:ident) => { $partition.$index };
}

partition_requests! {
    ListOffsetsRequest.name.partitions.partition_index, Describe:
        ListOffsetsResponse: ListOffsetsTopicResponse.name, ListOffsetsPartitionResponse.partition_index;
    DeleteRecordsRequest.name.partitions.partition_index, Delete:
        DeleteRecordsResponse: DeleteRecordsTopicResult.name, DeleteRecordsPartitionResult.partition_index { low_watermark: -1 };
    OffsetForLeaderEpochRequest.topic.partitions.partition, Describe or ClusterAction:
        OffsetForLeaderEpochResponse: OffsetForLeaderTopicResult.topic, OffsetForLeaderEpochEndOffset.partition;
    DescribeProducersRequest.name.partition_indexes, Read:
        DescribeProducersResponse: TopicResponse.name, PartitionResponse.partition_index;
}

/// The selection of topics in a Metadata response.
#[derive(Default)]
pub(crate) struct VisibleTopics {
    /// `None` without an authorizer.
    ctx: Option<RequestContext>,
    /// The request names no topics, so that hidden ones are omitted.
    all: bool,
    /// The request identifies topics by ID, so that the response must not have their names.
    ids: Vec<Uuid>,
    /// Topics that are hidden, or that do not exist and that the client may not create.
    not_creatable: Vec<String>,
}

impl<'a> Authorize<'a> for MetadataRequest<'a> {
    type Denied = VisibleTopics;

    fn authorize(
        &mut self,
        ctx: &RequestContext,
    ) -> Result<VisibleTopics, MetadataResponse<'static>> {
        if !ctx.is_restricted() {
            return Ok(VisibleTopics::default());
        }
        let requested = self.topics.as_deref().unwrap_or_default();
        let all = self.topics.is_none() || (requested.is_empty() && ctx.version == 0);
        let ids = requested.iter().map(|topic| topic.topic_id).filter(|id| *id != Uuid::ZERO);
        let ids = ids.collect();
        let mut not_creatable = Vec::new();
        let named = self.topics.as_mut().filter(|topics| !topics.is_empty());
        if self.allow_auto_topic_creation
            && ctx.broker.options.auto_create_topics
            && let Some(topics) = named
        {
            let image = ctx.broker.image();
            // Hidden topics are removed whether they exist or not, so that their order reveals nothing.
            let is_allowed = |name: &str| {
                ctx.allows_topic(Operation::Describe, name)
                    && (image.topic_named(name).is_some()
                        || ctx.allows_cluster(Operation::Create)
                        || ctx.allows_topic(Operation::Create, name))
            };
            let denied =
                ctx.remove_denied(topics, |topic| topic.name.as_deref().is_none_or(is_allowed));
            let names = denied.iter().filter_map(|topic| topic.name.as_deref());
            not_creatable.extend(names.map(str::to_owned));
            if topics.is_empty() {
                // An empty list can request all topics.
                self.allow_auto_topic_creation = false;
                *topics = denied;
            }
        }
        Ok(VisibleTopics { ctx: Some(ctx.clone()), all, ids, not_creatable })
    }
}

impl Restricted for MetadataResponse<'_> {
    type Denied = VisibleTopics;

    fn restrict(&mut self, visible: VisibleTopics) {
        let VisibleTopics { ctx: Some(ctx), all, ids, not_creatable } = visible else { return };
        self.topics.retain(|topic| {
            topic
                .name
                .as_deref()
                .is_none_or(|name| !not_creatable.iter().any(|denied| denied == name))
        });
        let is_visible = |topic: &MetadataResponseTopic<'_>| {
            topic.name.as_deref().is_none_or(|name| ctx.allows_topic(Operation::Describe, name))
        };
        if all {
            self.topics.retain(is_visible);
        }
        for topic in &mut self.topics {
            if !is_visible(topic) {
                let by_id = ids.contains(&topic.topic_id);
                let topic_id = if by_id { topic.topic_id } else { Uuid::ZERO };
                let name = topic.name.take().filter(|_| !by_id);
                ctx.audit_denial();
                *topic = denied_topic(name, topic_id);
            } else if topic.topic_authorized_operations != i32::MIN {
                let name = topic.name.as_deref().unwrap_or_default();
                let all = topic.topic_authorized_operations;
                topic.topic_authorized_operations =
                    ctx.authorized_operations(all, ResourceType::Topic, name);
            }
        }
        let not_creatable = not_creatable.into_iter();
        self.topics.extend(not_creatable.map(|name| denied_topic(Some(name.into()), Uuid::ZERO)));
        restrict_cluster_operations(&ctx, &mut self.cluster_authorized_operations);
    }
}

fn denied_topic<'a>(name: Option<Cow<'a, str>>, topic_id: Uuid) -> MetadataResponseTopic<'a> {
    MetadataResponseTopic { error_code: TOPIC_DENIED, name, topic_id, ..Default::default() }
}

/// The topics that a DescribeTopicPartitions request may not describe.
#[derive(Default)]
pub(crate) struct DeniedDescriptions {
    ctx: Option<RequestContext>,
    topics: Vec<DescribeTopicPartitionsResponseTopic<'static>>,
}

impl<'a> Authorize<'a> for DescribeTopicPartitionsRequest<'a> {
    type Denied = DeniedDescriptions;

    fn authorize(
        &mut self,
        ctx: &RequestContext,
    ) -> Result<DeniedDescriptions, DescribeTopicPartitionsResponse<'static>> {
        if !ctx.is_restricted() {
            return Ok(DeniedDescriptions::default());
        }
        let is_visible = |name: &str| ctx.allows_topic(Operation::Describe, name);
        let mut topics = Vec::new();
        let was_cursor_valid = !is_cursor_invalid(self);
        if self.topics.is_empty() {
            // An empty list requests all topics, so that the visible ones are named.
            let image = ctx.broker.image();
            let visible = image.topics_by_name().filter(|topic| is_visible(&topic.name));
            self.topics = visible
                .map(|topic| DescribeTopicPartitionsTopicRequest {
                    name: Cow::Owned(topic.name.to_string()),
                })
                .collect();
            // The client has not requested the hidden topics.
            *ctx.last_denial.0.lock() = None;
        } else {
            let denied = ctx.remove_denied(&mut self.topics, |topic| is_visible(&topic.name));
            topics.extend(denied.into_iter().map(|topic| DescribeTopicPartitionsResponseTopic {
                error_code: TOPIC_DENIED,
                name: Some(topic.name.into_owned().into()),
                ..Default::default()
            }));
        }
        if was_cursor_valid
            && is_cursor_invalid(self)
            && let Some(cursor) = self.cursor.take()
        {
            // The topic of the cursor is deleted or hidden, so the page starts with the next one.
            self.topics.retain(|topic| topic.name > cursor.topic_name);
        }
        if self.topics.is_empty() {
            return Err(DescribeTopicPartitionsResponse { topics, ..Default::default() });
        }
        Ok(DeniedDescriptions { ctx: Some(ctx.clone()), topics })
    }
}

impl Restricted for DescribeTopicPartitionsResponse<'_> {
    type Denied = DeniedDescriptions;

    fn restrict(&mut self, denied: DeniedDescriptions) {
        let Some(ctx) = denied.ctx else { return };
        for topic in &mut self.topics {
            let name = topic.name.as_deref().unwrap_or_default();
            if topic.topic_authorized_operations != i32::MIN {
                let all = topic.topic_authorized_operations;
                topic.topic_authorized_operations =
                    ctx.authorized_operations(all, ResourceType::Topic, name);
            }
        }
        self.topics.extend(denied.topics);
    }
}

/// The denied topics of a CreateTopics request, and those whose configuration is hidden.
#[derive(Default)]
pub(crate) struct DeniedCreations {
    ctx: Option<RequestContext>,
    topics: Vec<CreatableTopicResult<'static>>,
}

impl<'a> Authorize<'a> for CreateTopicsRequest<'a> {
    type Denied = DeniedCreations;

    fn authorize(
        &mut self,
        ctx: &RequestContext,
    ) -> Result<DeniedCreations, CreateTopicsResponse<'static>> {
        if !ctx.is_restricted() {
            return Ok(DeniedCreations::default());
        }
        let any = ctx.allows_cluster(Operation::Create);
        let denied = ctx.remove_denied(&mut self.topics, |topic| {
            any || ctx.allows_topic(Operation::Create, &topic.name)
        });
        let topics = denied.into_iter().map(|topic| CreatableTopicResult {
            name: topic.name.into_owned().into(),
            error_code: TOPIC_DENIED,
            error_message: None,
            ..Default::default()
        });
        Ok(DeniedCreations { ctx: Some(ctx.clone()), topics: topics.collect() })
    }
}

impl Restricted for CreateTopicsResponse<'_> {
    type Denied = DeniedCreations;

    fn restrict(&mut self, denied: DeniedCreations) {
        let Some(ctx) = denied.ctx else { return };
        for topic in &mut self.topics {
            if topic.error_code == 0 && !ctx.allows_topic(Operation::DescribeConfigs, &topic.name) {
                topic.topic_config_error_code = TOPIC_DENIED;
                (topic.num_partitions, topic.replication_factor) = (-1, -1);
                topic.configs = Some(Vec::new());
            }
        }
        self.topics.extend(denied.topics);
    }
}

impl<'a> Authorize<'a> for DeleteTopicsRequest<'a> {
    type Denied = Vec<DeletableTopicResult<'static>>;

    fn authorize(
        &mut self,
        ctx: &RequestContext,
    ) -> Result<Self::Denied, DeleteTopicsResponse<'static>> {
        if ctx.allows_cluster(Operation::Delete) {
            return Ok(Vec::new());
        }
        // The controller can know a topic that this broker does not know yet, whose rights cannot be checked.
        let image = ctx.broker.image();
        let (unknown, known): (Vec<_>, Vec<_>) =
            std::mem::take(&mut self.topics).into_iter().partition(|topic| {
                let id = TopicId(topic.topic_id);
                topic.name.is_none() && !id.is_zero() && image.topic(id).is_none()
            });
        self.topics = known;
        let unknown = unknown.iter().map(|topic| DeletableTopicResult {
            name: None,
            topic_id: topic.topic_id,
            error_code: ErrorCode::UnknownTopicId.code(),
            error_message: None,
        });
        let may_delete = |name: &str| ctx.allows_topic(Operation::Delete, name);
        let names = ctx.remove_denied(&mut self.topic_names, |name| may_delete(name));
        let topics = ctx.remove_denied(&mut self.topics, |topic| match &topic.name {
            Some(name) => may_delete(name),
            None => ctx.allows_topic_id(Operation::Delete, TopicId(topic.topic_id)),
        });
        let error = |name: Option<&str>, topic_id| {
            // As in Kafka, the right to describe a topic is enough to learn that it does not exist.
            let is_missing = |name| {
                image.topic_named(name).is_none() && ctx.allows_topic(Operation::Describe, name)
            };
            let missing = ErrorCode::UnknownTopicOrPartition.code();
            DeletableTopicResult {
                name: name.map(|name| Cow::Owned(name.to_owned())),
                topic_id,
                error_code: if name.is_some_and(is_missing) { missing } else { TOPIC_DENIED },
                error_message: None,
            }
        };
        let names = names.iter().map(|name| error(Some(name), Uuid::ZERO));
        let topics = topics.iter().map(|topic| {
            // A response by ID contains the name only if the client may see it.
            let known = image.topic(TopicId(topic.topic_id)).map(|topic| &*topic.name);
            let visible = known.filter(|name| ctx.allows_topic(Operation::Describe, name));
            error(topic.name.as_deref().or(visible), topic.topic_id)
        });
        Ok(names.chain(topics).chain(unknown).collect())
    }
}

impl Restricted for DeleteTopicsResponse<'_> {
    type Denied = Vec<DeletableTopicResult<'static>>;

    fn restrict(&mut self, denied: Self::Denied) {
        self.responses.extend(denied);
    }
}

impl<'a> Authorize<'a> for CreatePartitionsRequest<'a> {
    type Denied = Vec<CreatePartitionsTopicResult<'static>>;

    fn authorize(
        &mut self,
        ctx: &RequestContext,
    ) -> Result<Self::Denied, CreatePartitionsResponse<'static>> {
        let denied = ctx.remove_denied(&mut self.topics, |topic| {
            ctx.allows_topic(Operation::Alter, &topic.name)
        });
        let denied = denied.into_iter().map(|topic| CreatePartitionsTopicResult {
            name: topic.name.into_owned().into(),
            error_code: TOPIC_DENIED,
            error_message: None,
        });
        Ok(denied.collect())
    }
}

impl Restricted for CreatePartitionsResponse<'_> {
    type Denied = Vec<CreatePartitionsTopicResult<'static>>;

    fn restrict(&mut self, denied: Self::Denied) {
        self.results.extend(denied);
    }
}

impl RequestContext {
    /// Checks the right to use a topic, which versions identify by name or by ID.
    ///
    /// # Errors
    /// TOPIC_AUTHORIZATION_FAILED, whether the topic exists or not.
    pub fn check_topic(
        &self,
        operation: Operation,
        name: &str,
        id: TopicId,
    ) -> Result<(), ErrorCode> {
        let is_allowed = if id.is_zero() {
            self.allows_topic(operation, name)
        } else {
            self.allows_topic_id(operation, id)
        };
        if is_allowed {
            return Ok(());
        }
        self.audit_denial();
        Err(ErrorCode::TopicAuthorizationFailed)
    }
}

/// Whether the cursor points outside the requested topics.
pub(crate) fn is_cursor_invalid(request: &DescribeTopicPartitionsRequest<'_>) -> bool {
    let Some(cursor) = &request.cursor else { return false };
    let named = request.topics.iter().any(|topic| topic.name == cursor.topic_name);
    cursor.partition_index < 0 || (!request.topics.is_empty() && !named)
}
