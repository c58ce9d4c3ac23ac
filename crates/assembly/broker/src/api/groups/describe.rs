//! The common part of ConsumerGroupDescribe, ShareGroupDescribe and StreamsGroupDescribe.

use std::borrow::Cow;
use std::collections::BTreeSet;

use chronik_coordinator::Request;
use chronik_coordinator::group::GroupShard;
use chronik_metadata::GroupFeature;
use chronik_types::ErrorCode;

use super::group_admin::GROUP_OPERATIONS;
use super::is_enabled;
use crate::authorization::described_groups::DescribedGroup;
use crate::request::context::RequestContext;

/// Describes each group once, with the request that `query` returns for its ID.
pub(super) async fn describe_each<'r, R: Request<GroupShard, Response: DescribedGroup>>(
    ctx: &RequestContext,
    feature: GroupFeature,
    ids: &'r [Cow<'r, str>],
    with_operations: bool,
    query: impl Fn(&'r str) -> R,
) -> Vec<R::Response> {
    let broker = &ctx.broker;
    let mut groups = Vec::new();
    let mut seen = BTreeSet::new();
    for id in ids {
        if !seen.insert(id) {
            continue;
        }

        let mut group = if !is_enabled(broker, feature) {
            DescribedGroup::failed(id, ErrorCode::UnsupportedVersion.code(), None)
        } else if id.is_empty() {
            DescribedGroup::failed(id, ErrorCode::InvalidGroupId.code(), None)
        } else {
            let request = query(id);
            broker.coordinators.groups.request(&broker.coordinators, ctx.into(), id, &request).await
        };
        if with_operations && group.is_found() {
            *group.operations() = GROUP_OPERATIONS;
        }
        groups.push(group);
    }
    groups
}
