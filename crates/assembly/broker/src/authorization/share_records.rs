//! Rights for the records of share groups. As in Fetch, each partition is authorized when it is used.

use chronik_protocol::messages::{
    CountJobsRequest, CountJobsResponse, OpenQueueRequest, OpenQueueResponse, ReceiveJobsRequest,
    ReceiveJobsResponse, SettleJobsRequest, SettleJobsResponse, ShareAcknowledgeRequest,
    ShareAcknowledgeResponse, ShareFetchRequest, ShareFetchResponse,
};
use chronik_security::acl::Operation;

use super::{unrestricted, whole_requests};

unrestricted! { ShareFetchResponse<'_>, ShareAcknowledgeResponse<'_> }

// The handlers reject a request without a group.
whole_requests! {
    ShareFetchRequest<'a>, ShareFetchResponse:
        |ctx, request| request.group_id.as_ref().is_none_or(|id| ctx.allows_group(Operation::Read, id)),
        else GroupAuthorizationFailed;
    ShareAcknowledgeRequest<'a>, ShareAcknowledgeResponse:
        |ctx, request| request.group_id.as_ref().is_none_or(|id| ctx.allows_group(Operation::Read, id)),
        else GroupAuthorizationFailed;
}

unrestricted! { OpenQueueResponse<'_>, ReceiveJobsResponse<'_>, SettleJobsResponse<'_>, CountJobsResponse }

whole_requests! {
    OpenQueueRequest<'a>, OpenQueueResponse:
        |ctx, request| ctx.allows_group(Operation::Read, &request.group_id), else GroupAuthorizationFailed, error_message;
    ReceiveJobsRequest<'a>, ReceiveJobsResponse:
        |ctx, request| ctx.allows_group(Operation::Read, &request.group_id), else GroupAuthorizationFailed;
    SettleJobsRequest<'a>, SettleJobsResponse:
        |ctx, request| ctx.allows_group(Operation::Read, &request.group_id), else GroupAuthorizationFailed;
    CountJobsRequest<'a>, CountJobsResponse:
        |ctx, request| ctx.allows_group(Operation::Describe, &request.group_id), else GroupAuthorizationFailed;
}
