//! DescribeOwnRights and DescribeDecision: the answers of the authorizer to questions of tools.

use std::borrow::Cow;

use chronik_controller::ApiError;
use chronik_protocol::messages::{
    CoveringEntry, DescribeDecisionRequest, DescribeDecisionResponse, DescribeOwnRightsRequest,
    DescribeOwnRightsResponse, OwnRight, RequestedAction,
};
use chronik_security::acl::{Acl, Action, Inquiry, Operation, ResourceType, check_role_name};
use chronik_security::{Groups, Principal};
use chronik_types::ErrorCode;

use super::acls::NO_AUTHORIZER;
use crate::request::context::RequestContext;

/// Handles DescribeOwnRights. The client attempts nothing, so the audit log gets no denial.
pub(crate) async fn describe_own(
    ctx: &RequestContext,
    request: DescribeOwnRightsRequest<'_>,
) -> DescribeOwnRightsResponse<'static> {
    match own_rights(ctx, &request.actions) {
        Ok(results) => {
            DescribeOwnRightsResponse { error_message: None, results, ..Default::default() }
        }
        Err(ApiError { code, message }) => DescribeOwnRightsResponse {
            error_code: code.code(),
            error_message: message.map(Into::into),
            ..Default::default()
        },
    }
}

fn own_rights(
    ctx: &RequestContext,
    actions: &[RequestedAction<'_>],
) -> Result<Vec<OwnRight>, ApiError> {
    let limit = DescribeOwnRightsRequest::ACTIONS_MAX;
    if actions.len() > limit {
        return Err(invalid(format!("A request can have {limit} actions.")));
    }

    let decide = |requested: &RequestedAction<'_>| {
        let Action { operation, resource_type, resource } =
            action(requested.operation, requested.resource_type, &requested.resource_name)?;
        Ok(OwnRight { is_allowed: ctx.allows(operation, resource_type, resource) })
    };
    actions.iter().map(decide).collect()
}

/// Handles DescribeDecision.
pub(crate) async fn describe_decision(
    ctx: &RequestContext,
    request: DescribeDecisionRequest<'_>,
) -> DescribeDecisionResponse<'static> {
    decision(ctx, &request).unwrap_or_else(|ApiError { code, message }| DescribeDecisionResponse {
        error_code: code.code(),
        error_message: message.map(Into::into),
        ..Default::default()
    })
}

fn decision(
    ctx: &RequestContext,
    request: &DescribeDecisionRequest<'_>,
) -> Result<DescribeDecisionResponse<'static>, ApiError> {
    let Some(authorizer) = &ctx.broker.options.authorizer else {
        return Err(ApiError::new(ErrorCode::SecurityDisabled, NO_AUTHORIZER));
    };

    let user = match &request.user {
        Some(name) => Principal::authenticated(name).map_err(invalid)?,
        None => Principal::anonymous(),
    };
    let principal = &user.with_groups(Groups::new(&request.groups).map_err(invalid)?);
    let role = request.role.as_deref();
    role.map(check_role_name).transpose().map_err(invalid)?;
    let client = request.host.as_deref().map(str::parse).transpose().map_err(invalid)?;
    let action = action(request.operation, request.resource_type, &request.resource_name)?;

    let is_open = authorizer.allow_without_acl;
    let is_super_user = authorizer.super_users.contains(principal.as_str());
    let response = DescribeDecisionResponse {
        error_message: None,
        is_super_user,
        is_open,
        ..Default::default()
    };
    if is_super_user {
        return Ok(DescribeDecisionResponse { is_allowed: true, ..response });
    }

    let inquiry = Inquiry { principal, role, client, action };
    let ruling = ctx.broker.image().acls().rule(inquiry, is_open);
    let entry = |acl: &Acl| CoveringEntry {
        pattern_type: acl.pattern_type.code(),
        resource_name: acl.resource.to_string().into(),
        principal: acl.principal.to_string().into(),
        host: acl.host.to_string().into(),
        operation: acl.operation.code(),
        permission_type: acl.permission.code(),
        decides: ruling.entry.as_ref() == Some(acl),
    };
    Ok(DescribeDecisionResponse {
        is_allowed: ruling.is_allowed,
        entries: ruling.covering.iter().map(entry).collect(),
        path: ruling.path.iter().cloned().map(Cow::Owned).collect(),
        ..response
    })
}

fn action(operation: i8, resource_type: i8, resource: &str) -> Result<Action<'_>, ApiError> {
    match (Operation::from_code(operation), ResourceType::from_code(resource_type)) {
        (Some(operation), Some(resource_type)) => Ok(Action { operation, resource_type, resource }),
        _ => Err(invalid("The operation or the type of the resource is unknown.")),
    }
}

fn invalid(reason: impl std::fmt::Display) -> ApiError {
    ApiError::new(ErrorCode::InvalidRequest, reason.to_string())
}
