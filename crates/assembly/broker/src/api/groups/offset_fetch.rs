//! OffsetFetch: committed offsets of one or more groups, each from the shard of the group.

mod versions;

use chronik_coordinator::group::OffsetFetch;
use chronik_protocol::messages::{
    OffsetFetchRequest, OffsetFetchResponse, OffsetFetchResponseGroup,
};
use chronik_types::ErrorCode;

use crate::api::groups::{TOPIC_IDS_FROM, topic_name};
use crate::request::context::RequestContext;

/// Handles OffsetFetch.
pub(crate) async fn handle<'r>(
    ctx: &RequestContext,
    request: OffsetFetchRequest<'r>,
) -> OffsetFetchResponse<'r> {
    let broker = &ctx.broker;
    let require_stable = request.require_stable;
    let mut groups = versions::requested_groups(request, ctx.version);
    let has_topic_ids = ctx.version >= TOPIC_IDS_FROM;
    if has_topic_ids {
        for topic in groups.iter_mut().filter_map(|group| group.topics.as_mut()).flatten() {
            topic.name = topic_name(broker, topic.topic_id).into();
        }
    }
    let mut fetched = Vec::with_capacity(groups.len());
    for group in &groups {
        let fetch = OffsetFetch { group, require_stable };
        let mut response = broker
            .coordinators
            .groups
            .request(&broker.coordinators, ctx.into(), &group.group_id, &fetch)
            .await;
        if has_topic_ids {
            mark_unknown_topics(&mut response);
        }
        fetched.push(response);
    }
    versions::response_for_version(fetched, &groups, ctx.version)
}

/// Sets the error code of topics whose ID has no name.
fn mark_unknown_topics(group: &mut OffsetFetchResponseGroup<'_>) {
    for topic in group.topics.iter_mut().filter(|topic| topic.name.is_empty()) {
        for partition in &mut topic.partitions {
            partition.error_code = ErrorCode::UnknownTopicId.code();
        }
    }
}
