//! Version 3 of Confluent's API, for records and topics.

mod objects;
mod parts;
pub(crate) mod records;
mod topics;

use std::sync::Arc;

use axum::{
    extract::Request,
    http::{HeaderMap, Method, header::CONTENT_TYPE},
    middleware,
};
use chronik_client::Topics;
use utoipa_axum::{router::OpenApiRouter, routes};

use crate::{
    Proxy, body,
    error::{ApiError, Result, code},
    sessions::Session,
};

pub(crate) fn routes() -> OpenApiRouter<Arc<Proxy>> {
    OpenApiRouter::default()
        .routes(routes!(topics::clusters))
        .routes(routes!(topics::create))
        .routes(routes!(topics::describe, topics::delete))
        .routes(routes!(topics::alter))
        .routes(routes!(records::write))
        .route_layer(middleware::map_request(refuse_parameters))
}

/// A client that sends `?validate_only=true` must not get a real change.
async fn refuse_parameters(request: Request) -> Result<Request> {
    let has_parameters = request.uri().query().is_some_and(|query| !query.is_empty());
    if has_parameters && request.method() != Method::GET {
        let text = "A change has no parameters. To only check a new topic or settings, put validate_only into the body.";
        return Err(ApiError::bad_request(text));
    }
    Ok(request)
}

async fn cluster_id(session: &Session) -> Result<String> {
    Ok(session.client.metadata(Topics::None).await?.cluster_id.unwrap_or_default())
}

/// Keeps a script with the address of another cluster from changing this one.
async fn check_cluster(session: &Session, named: &str) -> Result<()> {
    let own = cluster_id(session).await?;
    if own != named {
        return Err(ApiError::new(code::NOT_FOUND, format!("The ID of this cluster is {own}.")));
    }
    Ok(())
}

/// A web page of another origin can send the other types without the consent of the node.
fn require_json(headers: &HeaderMap) -> Result<()> {
    body::refuse_compression(headers)?;
    let named = headers.get(CONTENT_TYPE).and_then(|value| value.to_str().ok()).unwrap_or_default();
    if !named.to_ascii_lowercase().starts_with("application/json") {
        return Err(ApiError::new(
            code::MEDIA_TYPE,
            "Version 3 needs the Content-Type application/json.",
        ));
    }
    Ok(())
}

/// Version 3 has its own code for an unknown topic.
fn in_v3(error: impl Into<ApiError>) -> ApiError {
    match error.into() {
        error if error.error_code == code::UNKNOWN_TOPIC => {
            ApiError { error_code: code::UNKNOWN_TOPIC_IN_V3, ..error }
        }
        error => error,
    }
}
