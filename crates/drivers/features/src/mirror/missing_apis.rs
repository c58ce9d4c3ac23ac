//! The parts that a mirror leaves out because its source lacks an API. Hosted services, such as Azure Event Hubs, have only some APIs.

use chronik_client::Connection;
use chronik_mirror::{Cause, CauseKind};
use chronik_protocol::messages::{
    DescribeAclsRequest, DescribeClientQuotasRequest, DescribeConfigsRequest, ListGroupsRequest,
    OffsetForLeaderEpochRequest,
};

/// A notice for each API that this broker of the source lacks.
pub(super) fn notices(broker: &Connection, copies_acls: bool) -> Vec<Cause> {
    let mut texts = Vec::new();
    if !broker.supports::<DescribeConfigsRequest<'_>>() {
        texts.push(
            "The source has no API for the settings of topics, so the copies get an \
             unlimited retention and no compaction.",
        );
    }
    if !broker.supports::<ListGroupsRequest<'_>>() {
        texts.push("The source has no API that lists groups, so their offsets are not copied.");
    }
    if !broker.supports::<OffsetForLeaderEpochRequest<'_>>() {
        texts.push(
            "The source has no API for leader epochs, so only `chronik mirror verify` \
             finds records that it has replaced.",
        );
    }
    if copies_acls && !broker.supports::<DescribeAclsRequest<'_>>() {
        texts.push("The source has no API for ACLs, so its rights are not copied.");
    }
    if copies_acls && !broker.supports::<DescribeClientQuotasRequest<'_>>() {
        texts.push("The source has no API for quotas, so none are copied.");
    }
    if broker.address().host.contains(".servicebus.") {
        texts.push(
            "Azure Event Hubs lists only groups with members, so the offsets of a \
             group are copied only after it has run once.",
        );
    }
    texts.into_iter().map(|text| CauseKind::NotOffered.because(text)).collect()
}
