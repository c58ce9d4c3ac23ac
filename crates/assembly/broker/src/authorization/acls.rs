//! Rights for access control entries and roles.

use chronik_protocol::messages::*;
use chronik_security::acl::Operation;

use super::{Authorize, CLUSTER_DENIED, unrestricted, whole_requests};
use crate::request::context::RequestContext;

unrestricted! { DescribeAclsResponse<'_>, CreateAclsResponse<'_>, DeleteAclsResponse<'_> }
unrestricted! { DescribeRolesResponse<'_>, AlterRoleResponse<'_> }
unrestricted! { DescribeOwnRightsResponse<'_>, DescribeDecisionResponse<'_> }

whole_requests! {
    AlterRoleRequest<'a>, AlterRoleResponse:
        |ctx, _request| ctx.allows_cluster(Operation::Alter), else ClusterAuthorizationFailed, error_message;
    DescribeRolesRequest<'a>, DescribeRolesResponse:
        |ctx, request| request.only_own || ctx.allows_cluster(Operation::Describe),
        else ClusterAuthorizationFailed, error_message;
    DescribeOwnRightsRequest<'a>, DescribeOwnRightsResponse: |_ctx, _request| true, else None;
    DescribeDecisionRequest<'a>, DescribeDecisionResponse:
        |ctx, _request| ctx.allows_cluster(Operation::Describe), else ClusterAuthorizationFailed, error_message;
    DescribeAclsRequest<'a>, DescribeAclsResponse:
        |ctx, _request| ctx.allows_cluster(Operation::Describe), else ClusterAuthorizationFailed, error_message;
}

impl<'a> Authorize<'a> for CreateAclsRequest<'a> {
    type Denied = ();

    fn authorize(&mut self, ctx: &RequestContext) -> Result<(), CreateAclsResponse<'static>> {
        if ctx.allows_cluster(Operation::Alter) {
            return Ok(());
        }
        let denied = AclCreationResult { error_code: CLUSTER_DENIED, error_message: None };
        Err(CreateAclsResponse {
            results: vec![denied; self.creations.len()],
            ..Default::default()
        })
    }
}

impl<'a> Authorize<'a> for DeleteAclsRequest<'a> {
    type Denied = ();

    fn authorize(&mut self, ctx: &RequestContext) -> Result<(), DeleteAclsResponse<'static>> {
        if ctx.allows_cluster(Operation::Alter) {
            return Ok(());
        }
        let denied = DeleteAclsFilterResult {
            error_code: CLUSTER_DENIED,
            error_message: None,
            matching_acls: Vec::new(),
        };
        let filter_results = vec![denied; self.filters.len()];
        Err(DeleteAclsResponse { filter_results, ..Default::default() })
    }
}
