//! DescribeAcls, CreateAcls and DeleteAcls: access control entries.

use std::collections::BTreeMap;
use std::time::Duration;

use chronik_controller::{ApiError, CreateAcls, DeleteAcls, Request, Response};
use chronik_core::controller::code_of;
use chronik_protocol::messages::{
    AclCreation, AclCreationResult, AclDescription, CreateAclsRequest, CreateAclsResponse,
    DeleteAclsFilter, DeleteAclsFilterResult, DeleteAclsMatchingAcl, DeleteAclsRequest,
    DeleteAclsResponse, DescribeAclsRequest, DescribeAclsResource, DescribeAclsResponse,
};
use chronik_security::acl::{
    Acl, AclFilter, Operation, PatternFilter, PatternType, Permission, ResourceType,
    check_group_or_role,
};
use chronik_types::ErrorCode;

use crate::request::context::RequestContext;

/// Time limit, because the requests have no timeout field: the default `request.timeout.ms` of Kafka's clients.
pub(super) const TIMEOUT: Duration = Duration::from_secs(30);
pub(super) const NO_AUTHORIZER: &str = "No Authorizer is configured.";
/// Kafka's number for every value of a type.
const ANY: i8 = 1;
/// Kafka's number for the pattern filter `MATCH`.
const MATCH: i8 = 2;

/// Handles DescribeAcls.
pub(crate) async fn describe(
    ctx: &RequestContext,
    request: DescribeAclsRequest<'_>,
) -> DescribeAclsResponse<'static> {
    let error = |code: ErrorCode, message: &'static str| DescribeAclsResponse {
        error_code: code.code(),
        error_message: Some(message.into()),
        ..Default::default()
    };
    if !ctx.is_restricted() {
        return error(ErrorCode::SecurityDisabled, NO_AUTHORIZER);
    }
    let filter = filter(DeleteAclsFilter {
        resource_type_filter: request.resource_type_filter,
        resource_name_filter: request.resource_name_filter,
        pattern_type_filter: request.pattern_type_filter,
        principal_filter: request.principal_filter,
        host_filter: request.host_filter,
        operation: request.operation,
        permission_type: request.permission_type,
    });
    let Some(filter) = filter else {
        return error(ErrorCode::InvalidRequest, "The filter has an unknown element.");
    };
    let image = ctx.broker.image();
    let mut resources: BTreeMap<_, Vec<AclDescription<'static>>> = BTreeMap::new();
    for acl in image.acls().iter().filter(|acl| filter.matches(acl)) {
        let resource = (acl.resource_type, acl.pattern_type, acl.resource);
        resources.entry(resource).or_default().push(AclDescription {
            principal: acl.principal.to_string().into(),
            host: acl.host.to_string().into(),
            operation: acl.operation.code(),
            permission_type: acl.permission.code(),
        });
    }
    let resources =
        resources.into_iter().map(|((kind, pattern, name), acls)| DescribeAclsResource {
            resource_type: kind.code(),
            resource_name: name.to_string().into(),
            pattern_type: pattern.code(),
            acls,
        });
    DescribeAclsResponse {
        error_message: None,
        resources: resources.collect(),
        ..Default::default()
    }
}

/// Handles CreateAcls.
pub(crate) async fn create(
    ctx: &RequestContext,
    request: CreateAclsRequest<'_>,
) -> CreateAclsResponse<'static> {
    let result = |code: ErrorCode, message: Option<String>| AclCreationResult {
        error_code: code.code(),
        error_message: message.map(Into::into),
    };
    if !ctx.is_restricted() {
        let disabled = result(ErrorCode::SecurityDisabled, Some(NO_AUTHORIZER.to_owned()));
        let results = vec![disabled; request.creations.len()];
        return CreateAclsResponse { results, ..Default::default() };
    }
    let checked = |creation| {
        let message =
            "The entry has an unknown or empty element, or one that is valid in filters only.";
        let acl = acl(creation).ok_or_else(|| ApiError::new(ErrorCode::InvalidRequest, message))?;
        CreateAcls::check(&acl)?;

        // The controller accepts `Group:*` from a restore or a mirror: such an entry matches no client, but
        // without it, `allow.everyone.if.no.acl.found` could open its resource.
        check_group_or_role(&acl.principal)
            .map_err(|error| ApiError::new(ErrorCode::InvalidRequest, error.to_string()))?;
        Ok(acl)
    };
    let parsed: Vec<Result<Acl, ApiError>> = request.creations.into_iter().map(checked).collect();
    let acls: Vec<_> = parsed.iter().flatten().cloned().collect();
    let deadline = ctx.received.after(TIMEOUT);
    let response = ctx.send_change(Request::CreateAcls(CreateAcls { acls }), deadline);
    let mut created = match response.await {
        Ok(Response::CreateAcls(results)) => results
            .into_iter()
            .map(|created| match created {
                Ok(()) => result(ErrorCode::None, Some(String::new())),
                Err(error) => result(error.code, error.message),
            })
            .collect(),
        other => vec![result(code_of(&other), None); parsed.len()],
    }
    .into_iter();
    let results = parsed.into_iter().map(|acl| match acl {
        Ok(_) => created.next().unwrap_or_else(|| result(ErrorCode::UnknownServerError, None)),
        Err(error) => result(error.code, error.message),
    });
    CreateAclsResponse { results: results.collect(), ..Default::default() }
}

/// Handles DeleteAcls.
pub(crate) async fn delete(
    ctx: &RequestContext,
    request: DeleteAclsRequest<'_>,
) -> DeleteAclsResponse<'static> {
    let error = |code: ErrorCode, message: Option<&'static str>| DeleteAclsFilterResult {
        error_code: code.code(),
        error_message: message.map(Into::into),
        ..Default::default()
    };
    if !ctx.is_restricted() {
        let disabled = error(ErrorCode::SecurityDisabled, Some(NO_AUTHORIZER));
        let filter_results = vec![disabled; request.filters.len()];
        return DeleteAclsResponse { filter_results, ..Default::default() };
    }
    let parsed: Vec<_> = request.filters.into_iter().map(filter).collect();
    let filters: Vec<_> = parsed.iter().flatten().cloned().collect();
    let deadline = ctx.received.after(TIMEOUT);
    let request = Request::DeleteAcls(DeleteAcls { filters });
    let mut deleted = match ctx.send_change(request, deadline).await {
        Ok(Response::DeleteAcls(results)) => results
            .into_iter()
            .map(|acls| DeleteAclsFilterResult {
                error_message: None,
                matching_acls: acls.iter().map(deleted_acl).collect(),
                ..Default::default()
            })
            .collect(),
        other => vec![error(code_of(&other), None); parsed.len()],
    }
    .into_iter();
    let results = parsed.iter().map(|filter| {
        let invalid =
            || error(ErrorCode::InvalidRequest, Some("The filter has an unknown element."));
        filter.as_ref().and_then(|_| deleted.next()).unwrap_or_else(invalid)
    });
    DeleteAclsResponse { filter_results: results.collect(), ..Default::default() }
}

fn deleted_acl(acl: &Acl) -> DeleteAclsMatchingAcl<'static> {
    DeleteAclsMatchingAcl {
        error_code: ErrorCode::None.code(),
        error_message: None,
        resource_type: acl.resource_type.code(),
        resource_name: acl.resource.to_string().into(),
        pattern_type: acl.pattern_type.code(),
        principal: acl.principal.to_string().into(),
        host: acl.host.to_string().into(),
        operation: acl.operation.code(),
        permission_type: acl.permission.code(),
    }
}

/// `None` if an element is unknown, empty, or valid in filters only.
fn acl(creation: AclCreation<'_>) -> Option<Acl> {
    if creation.host.is_empty() {
        return None;
    }
    Some(Acl {
        resource_type: ResourceType::from_code(creation.resource_type)?,
        pattern_type: PatternType::from_code(creation.resource_pattern_type)?,
        resource: (*creation.resource_name).into(),
        principal: (*creation.principal).into(),
        host: (*creation.host).into(),
        operation: Operation::from_code(creation.operation)?,
        permission: Permission::from_code(creation.permission_type)?,
    })
}

/// `None` if an element is unknown.
fn filter(filter: DeleteAclsFilter<'_>) -> Option<AclFilter> {
    fn element<T>(code: i8, from_code: impl Fn(i8) -> Option<T>) -> Option<Option<T>> {
        if code == ANY { Some(None) } else { from_code(code).map(Some) }
    }
    let text = |text: Option<std::borrow::Cow<'_, str>>| text.map(|text| text.into_owned());
    Some(AclFilter {
        resource_type: element(filter.resource_type_filter, ResourceType::from_code)?,
        pattern: match filter.pattern_type_filter {
            ANY => PatternFilter::Any,
            MATCH => PatternFilter::Match,
            code => PatternFilter::Exact(PatternType::from_code(code)?),
        },
        resource: text(filter.resource_name_filter),
        principal: text(filter.principal_filter),
        host: text(filter.host_filter),
        operation: element(filter.operation, Operation::from_code)?,
        permission: element(filter.permission_type, Permission::from_code)?,
    })
}
