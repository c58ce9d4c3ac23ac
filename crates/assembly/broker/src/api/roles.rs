//! DescribeRoles and AlterRole: roles and their members.

use std::borrow::Cow;

use chronik_controller::{AlterRole, ApiError, Request, Response, RoleAction};
use chronik_core::controller::code_of;
use chronik_metadata::MetadataImage;
use chronik_protocol::messages::{
    AlterRoleRequest, AlterRoleResponse, DescribeRolesRequest, DescribeRolesResponse, DescribedRole,
};
use chronik_security::acl::Roles;
use chronik_types::ErrorCode;

use super::acls::{NO_AUTHORIZER, TIMEOUT};
use crate::request::context::RequestContext;

/// Handles DescribeRoles.
pub(crate) async fn describe(
    ctx: &RequestContext,
    request: DescribeRolesRequest<'_>,
) -> DescribeRolesResponse<'static> {
    if !request.only_own && !ctx.is_restricted() {
        return DescribeRolesResponse {
            error_code: ErrorCode::SecurityDisabled.code(),
            error_message: Some(NO_AUTHORIZER.into()),
            ..Default::default()
        };
    }

    let image = ctx.broker.image();
    let roles = image.acls().roles();
    let copied = request.copied_by.map(|mirror| copied_roles(&image, &mirror));
    let listed = copied.as_ref().unwrap_or(roles);
    let names = if request.only_own { Vec::new() } else { listed.names() };
    let described = |name: &str| DescribedRole {
        name: owned(name),
        members: listed.members(name).into_iter().map(owned).collect(),
    };

    let principal = ctx.principal_with_groups();
    let providers = ctx.broker.token_keys.values();
    DescribeRolesResponse {
        error_message: None,
        is_enabled: true,
        groups_claims: providers
            .filter_map(|provider| provider.groups_claim())
            .map(owned)
            .collect(),
        principal: owned(principal.as_str()),
        groups: principal.groups().names().map(owned).collect(),
        own_roles: roles.of(&principal).into_iter().map(owned).collect(),
        roles: names.into_iter().map(described).collect(),
        ..Default::default()
    }
}

fn copied_roles(image: &MetadataImage, mirror: &str) -> Roles {
    let mut roles = Roles::default();
    for entry in image.mirror(mirror).iter().flat_map(|mirror| mirror.roles.iter()) {
        roles.add(&entry.role, entry.member.as_deref());
    }
    roles
}

/// Handles AlterRole.
pub(crate) async fn alter(
    ctx: &RequestContext,
    request: AlterRoleRequest<'_>,
) -> AlterRoleResponse<'static> {
    match change(ctx, request).await {
        Ok(()) => AlterRoleResponse { error_message: None, ..Default::default() },
        Err(ApiError { code, message }) => AlterRoleResponse {
            error_code: code.code(),
            error_message: message.map(Into::into),
            ..Default::default()
        },
    }
}

async fn change(ctx: &RequestContext, request: AlterRoleRequest<'_>) -> Result<(), ApiError> {
    if !ctx.is_restricted() {
        return Err(ApiError::new(ErrorCode::SecurityDisabled, NO_AUTHORIZER));
    }

    let action = match request.action {
        AlterRoleRequest::CREATE => RoleAction::Create,
        AlterRoleRequest::UPDATE => RoleAction::Update,
        AlterRoleRequest::DELETE => RoleAction::Delete,
        other => {
            let message = format!("The action {other} is unknown.");
            return Err(ApiError::new(ErrorCode::InvalidRequest, message));
        }
    };
    let change = AlterRole {
        name: request.name.into_owned(),
        action,
        add: request.add.into_iter().map(Cow::into_owned).collect(),
        remove: request.remove.into_iter().map(Cow::into_owned).collect(),
    };

    match ctx.send_change(Request::AlterRole(change), ctx.received.after(TIMEOUT)).await {
        Ok(Response::AlterRole(result)) => result,
        other => Err(ApiError { code: code_of(&other), message: None }),
    }
}

fn owned(text: &str) -> Cow<'static, str> {
    Cow::Owned(text.to_owned())
}
