//! OpenAPI description: the parts that operations have in common, and `/openapi.json`.

use axum::{
    Router,
    http::{StatusCode, header::CONTENT_TYPE},
    routing::get,
};
use bytes::Bytes;
use chronik_admin::acls::Entry;
use utoipa::{
    PartialSchema as _, ToSchema as _,
    openapi::{
        Content, Info, ObjectBuilder, OpenApi, Ref, RefOr, Required, ResponseBuilder, Schema,
        Server, Type,
        path::{Operation, ParameterBuilder, ParameterIn},
        security::{ApiKey, ApiKeyValue, SecurityRequirement, SecurityScheme},
    },
};
use utoipa_axum::router::OpenApiRouter;

use super::{HEADER, PREFIX, change::DRY_RUN};
use crate::failure::ApiError;

const CONVENTIONS: &str = "A value that the cluster did not report is null, never 0. \
    Times are milliseconds since the Unix epoch.";

/// Merges the routes of modules. The name of a module is the tag of its operations and the prefix of their IDs.
pub(super) fn group<const N: usize>(modules: [(&str, OpenApiRouter); N]) -> OpenApiRouter {
    modules.into_iter().fold(OpenApiRouter::default(), |all, (name, mut routes)| {
        for (operation, _) in operations(routes.get_openapi_mut()) {
            operation.tags = Some(vec![name.to_owned()]);
            operation.operation_id = operation.operation_id.take().map(|id| format!("{name}_{id}"));
        }
        merge(all, routes)
    })
}

/// Merges routes. Their schemas need different names, because the library keeps only one for each name.
pub(super) fn merge(first: OpenApiRouter, second: OpenApiRouter) -> OpenApiRouter {
    if let (Some(known), Some(new)) =
        (&first.get_openapi().components, &second.get_openapi().components)
    {
        for (name, schema) in &new.schemas {
            debug_assert!(
                known.schemas.get(name).is_none_or(|known| known == schema),
                "two schemas are named {name}; rename one with #[schema(as = ...)]"
            );
        }
    }
    first.merge(second)
}

/// States that all operations require the session cookie.
pub(super) fn add_authentication(document: &mut OpenApi, cookie: &str) {
    let cookie = ApiKey::Cookie(ApiKeyValue::with_description(cookie, "Set by `POST /login`."));
    let components = document.components.get_or_insert_default();
    components.add_security_scheme("session", SecurityScheme::ApiKey(cookie));
    for (operation, _) in operations(document) {
        operation.security = Some(vec![SecurityRequirement::new("session", [""; 0])]);
    }
}

/// States that each change accepts `dry_run`, in its query and in its body.
pub(super) fn add_dry_run(document: &mut OpenApi) {
    let flag = ObjectBuilder::new()
        .schema_type(Type::Boolean)
        .description(Some("Only checks the change."))
        .build();
    let parameter = ParameterBuilder::new()
        .name(DRY_RUN)
        .parameter_in(ParameterIn::Query)
        .required(Required::False)
        .schema(Some(flag.clone()))
        .build();

    let mut bodies = Vec::new();
    for (operation, _) in operations(document).filter(|(_, is_change)| *is_change) {
        operation.parameters.get_or_insert_default().push(RefOr::T(parameter.clone()));
        bodies.extend(body_name(operation));
    }

    // Responses have the schema of an entry too.
    bodies.retain(|name| *name != Entry::name());
    let schemas = &mut document.components.get_or_insert_default().schemas;
    for name in bodies {
        if let Some(RefOr::T(Schema::Object(body))) = schemas.get_mut(&name) {
            body.properties.insert(DRY_RUN.to_owned(), flag.clone().into());
        }
    }
}

/// The name of the schema of the request body.
fn body_name(operation: &Operation) -> Option<String> {
    let body = serde_json::to_value(&operation.request_body).ok()?;
    let reference = body.pointer("/content/application~1json/schema/$ref")?.as_str()?;
    reference.rsplit('/').next().map(str::to_owned)
}

/// The routes, with a further one for their description.
pub(super) fn serve(routes: OpenApiRouter) -> Router {
    let (router, mut document) = routes.split_for_parts();
    document.info = Info::new("Chronik Stream console", env!("CARGO_PKG_VERSION"));
    document.info.description = Some(CONVENTIONS.to_owned());
    document.servers = Some(vec![Server::new(PREFIX)]);
    add_responses(&mut document);
    add_header(&mut document);
    let response = match document.to_json() {
        Ok(json) => Ok(([(CONTENT_TYPE, "application/json")], Bytes::from(json))),
        Err(error) => Err(ApiError::new(StatusCode::INTERNAL_SERVER_ERROR, error.to_string())),
    };
    router.route("/openapi.json", get(async move || response))
}

/// Adds the error response, and the description that OpenAPI requires of the successful one.
fn add_responses(document: &mut OpenApi) {
    let body = Content::new(Some(Ref::from_schema_name(ApiError::name())));
    let error = ResponseBuilder::new().description("Failure.").content("application/json", body);
    let components = document.components.get_or_insert_default();
    components.schemas.insert(ApiError::name().into(), ApiError::schema());
    components.responses.insert("Error".to_owned(), error.into());
    for (operation, _) in operations(document) {
        let responses = &mut operation.responses.responses;
        if let Some(RefOr::T(success)) = responses.get_mut("200") {
            success.description = "Success.".to_owned();
        }
        responses.insert("default".to_owned(), Ref::from_response_name("Error").into());
    }
}

fn add_header(document: &mut OpenApi) {
    let header = ParameterBuilder::new()
        .name(HEADER)
        .parameter_in(ParameterIn::Header)
        .required(Required::True)
        .description(Some("Protection against cross-site request forgery."))
        .schema(Some(ObjectBuilder::new().schema_type(Type::String).enum_values(Some(["1"]))))
        .build();
    for (operation, _) in operations(document).filter(|(_, is_change)| *is_change) {
        operation.parameters.get_or_insert_default().push(RefOr::T(header.clone()));
    }
}

/// Each operation, and whether it is a change.
fn operations(document: &mut OpenApi) -> impl Iterator<Item = (&mut Operation, bool)> {
    document.paths.paths.values_mut().flat_map(|path| {
        let changes = [&mut path.post, &mut path.put, &mut path.patch, &mut path.delete];
        let changes = changes.into_iter().flatten().map(|operation| (operation, true));
        path.get.iter_mut().map(|operation| (operation, false)).chain(changes)
    })
}

#[cfg(test)]
mod typescript;

#[cfg(test)]
mod tests {
    use std::{collections::BTreeSet, sync::Arc};

    use axum::{
        body::{Body, to_bytes},
        http::Request,
    };
    use serde_json::Value;
    use tower_service::Service as _;

    use crate::{api, session::tests::sessions};

    pub(super) async fn description() -> Value {
        let request = Request::get("/api/v1/openapi.json").body(Body::empty()).unwrap();
        let Ok(response) = api::router(Arc::new(sessions())).call(request).await;
        let body = to_bytes(response.into_body(), usize::MAX).await.unwrap();
        serde_json::from_slice(&body).unwrap()
    }

    #[tokio::test]
    async fn the_description_is_consistent() {
        let document = description().await;
        for rest in document.to_string().split("\"$ref\":\"#").skip(1) {
            let (target, _) = rest.split_once('"').unwrap();
            assert!(document.pointer(target).is_some(), "{target} is missing");
        }
        let mut ids = BTreeSet::new();
        for (path, operations) in document["paths"].as_object().unwrap() {
            let expected: Vec<_> = path.split(['{', '}']).skip(1).step_by(2).collect();
            for (method, operation) in operations.as_object().unwrap() {
                let id = operation["operationId"].as_str().unwrap();
                assert!(ids.insert(id), "{id} is not unique");
                let names = |place: &str| -> Vec<_> {
                    let all = operation["parameters"].as_array().into_iter().flatten();
                    let found = all.filter(|one| one["in"] == place);
                    found.map(|one| one["name"].as_str().unwrap()).collect()
                };
                assert_eq!(names("path"), expected, "{id}");
                assert_eq!(names("header").contains(&api::HEADER), method != "get", "{id}");
                let is_open = id.starts_with("session_") || id.starts_with("provider_login_");
                assert_eq!(operation["security"].is_null(), is_open, "{id}");
            }
        }
        assert!(ids.contains("topics_create"));
    }
}
