//! The OpenAPI description: each route describes itself, and this adds what they have in common.

use std::sync::Arc;

use axum::{Extension, Router, http::header::CONTENT_TYPE, response::IntoResponse};
use bytes::Bytes;
use utoipa::{
    PartialSchema as _, ToSchema as _,
    openapi::{
        Components, Content, Info, ObjectBuilder, OpenApi, Ref, RefOr, Required, ResponseBuilder,
        Type,
        path::{Operation, ParameterBuilder, ParameterIn},
        security::{Http, HttpAuthScheme, SecurityRequirement, SecurityScheme},
    },
};
use utoipa_axum::router::OpenApiRouter;

use crate::{Proxy, body, error::ApiError, events::Gap, format::Format};

/// In the description of a route, this stands for the media types of all formats.
pub(crate) const RECORDS: &str = "application/vnd.kafka.FORMAT.v2+json";

const JSON: &str = "application/json";
const INTRODUCTION: &str = "Writes and reads records over HTTP. Any node answers any request. The page docs/http.md has the \
                            guarantees, the error codes and the limits.";
const PATH_PARAMETERS: [(&str, Type, &str); 5] = [
    ("cluster", Type::String, "The ID from `GET /v3/clusters`."),
    ("group", Type::String, "The name of a group."),
    ("name", Type::String, "The name of a consumer instance."),
    ("topic", Type::String, "The name of a topic."),
    ("partition", Type::Integer, "The index of a partition."),
];

/// Its JSON.
#[derive(Clone)]
pub(crate) struct Description(Bytes);

/// Gets this description.
#[utoipa::path(
    get, path = "/openapi.json", operation_id = "getOpenApi",
    responses((status = OK, body = Object))
)]
pub(crate) async fn describe(Extension(description): Extension<Description>) -> impl IntoResponse {
    ([(CONTENT_TYPE, JSON)], description.0)
}

/// Merges groups of routes. The name of a group is the tag of its operations.
pub(crate) fn with_description<const N: usize>(
    groups: [(&str, OpenApiRouter<Arc<Proxy>>); N],
) -> Router<Arc<Proxy>> {
    let mut all = OpenApiRouter::default();
    for (tag, mut routes) in groups {
        for (_, operation) in operations(routes.get_openapi_mut()) {
            operation.tags = Some(vec![tag.to_owned()]);
        }
        all = all.merge(routes);
    }

    let (router, mut document) = all.split_for_parts();
    complete(&mut document);
    router.layer(Extension(Description(body::to_json(&document).into())))
}

fn complete(document: &mut OpenApi) {
    document.info = Info::new("Chronik Stream HTTP proxy", "1");
    document.info.description = Some(INTRODUCTION.to_owned());

    let mut components = document.components.take().unwrap_or_default();
    components.schemas.insert(Gap::name().into(), Gap::schema());
    let mut security = vec![SecurityRequirement::default()];
    for (name, scheme) in [("basic", HttpAuthScheme::Basic), ("bearer", HttpAuthScheme::Bearer)] {
        components.add_security_scheme(name, SecurityScheme::Http(Http::new(scheme)));
        security.push(SecurityRequirement::new(name, [""; 0]));
    }
    document.security = Some(security);

    for (path, operation) in operations(document) {
        set_path_parameters(path, operation);
        mark_optional_body(operation);
        add_write_formats(operation, &mut components);
        complete_responses(operation);
    }
    document.components = Some(components);
}

/// Most routes get them through an extractor, in which the library does not find them.
fn set_path_parameters(path: &str, operation: &mut Operation) {
    let parameters = operation.parameters.get_or_insert_default();
    parameters.retain(|one| !matches!(one, RefOr::T(one) if one.parameter_in == ParameterIn::Path));

    for (name, kind, description) in PATH_PARAMETERS {
        if path.contains(&format!("{{{name}}}")) {
            let parameter = ParameterBuilder::new()
                .name(name)
                .parameter_in(ParameterIn::Path)
                .required(Required::True)
                .description(Some(description))
                .schema(Some(ObjectBuilder::new().schema_type(kind)));
            parameters.push(RefOr::T(parameter.build()));
        }
    }
}

/// The library would describe an optional body as one that can be `null`, which generated clients then fail to leave out.
fn mark_optional_body(operation: &mut Operation) {
    if let Some("commit" | "createInstance") = operation.operation_id.as_deref()
        && let Some(RefOr::T(body)) = &mut operation.request_body
    {
        body.required = None;
    }
}

/// Gives each format of a write its own schema, because generated clients choose the media type by the class of the body.
fn add_write_formats(operation: &mut Operation, components: &mut Components) {
    let Some(RefOr::T(body)) = &mut operation.request_body else { return };
    let Some(write) = components.schemas.get("Write").cloned() else { return };
    if body.content.remove(RECORDS).is_none() {
        return;
    }

    // For a required body with several media types, openapi-python-client 0.29 generates a module that does not load.
    body.required = None;

    let formats = [
        (JSON, "Write"),
        (Format::Json.media_type(), "Write"),
        (body::V2, "BinaryWrite"),
        (Format::Binary.media_type(), "BinaryWrite"),
        (Format::Avro.media_type(), "AvroWrite"),
        (Format::Protobuf.media_type(), "ProtobufWrite"),
        (Format::JsonSchema.media_type(), "JsonSchemaWrite"),
    ];
    for (media_type, name) in formats {
        components.schemas.insert(name.to_owned(), write.clone());
        let content = Content::new(Some(Ref::from_schema_name(name)));
        body.content.insert(media_type.to_owned(), content.into());
    }
}

/// Adds the usual error, the formats of records, and the descriptions that OpenAPI requires.
fn complete_responses(operation: &mut Operation) {
    let error = Content::new(Some(Ref::from_schema_name(ApiError::name())));
    let responses = &mut operation.responses.responses;
    let failure = ResponseBuilder::new().content(JSON, error);
    responses.entry("default".to_owned()).or_insert(failure.into());

    for (status, response) in responses {
        let RefOr::T(response) = response else { continue };
        response.description = match status.as_str() {
            "default" => "Failure. After 429 and 503, repeat the request after `Retry-After`.",
            _ => "Success.",
        }
        .to_owned();

        if let Some(records) = response.content.shift_remove(RECORDS) {
            let formats =
                Format::ALL.map(|format| (format.media_type().to_owned(), records.clone()));
            response.content.extend(formats);
        }
    }
}

/// Each operation with its path.
fn operations(document: &mut OpenApi) -> impl Iterator<Item = (&str, &mut Operation)> {
    document.paths.paths.iter_mut().flat_map(|(path, item)| {
        let methods = [&mut item.get, &mut item.post, &mut item.delete];
        methods.into_iter().flatten().map(move |operation| (path.as_str(), operation))
    })
}
