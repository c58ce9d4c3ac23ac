//! API of the console: `/api/v1`.

pub(crate) mod acls;
pub(crate) mod clients;
mod events;
pub(crate) mod groups;
pub(crate) mod latency;
pub(crate) mod list;
mod live;
pub(crate) mod metadata;
pub(crate) mod nodes;
pub(crate) mod overview;
mod quotas;
pub(crate) mod records;
mod settings;
pub(crate) mod topics;
mod users;

use std::sync::Arc;

use axum::{
    Extension, Json, Router,
    extract::{Request, State},
    http::{HeaderName, HeaderValue, Method, StatusCode, header},
    middleware::{self, Next},
    response::{IntoResponse, Response},
    routing::{get, post},
};
use serde::Serialize;

use crate::{
    failure::ApiError,
    provider_login,
    session::{self, Sessions},
    view::View,
};

/// Changes require this header, which foreign web pages cannot send.
const HEADER: &str = "x-chronik";
/// Headers of all responses. Foreign web pages cannot include them.
const HEADERS: [(HeaderName, &str); 3] = [
    (header::CACHE_CONTROL, "no-store"),
    (header::X_CONTENT_TYPE_OPTIONS, "nosniff"),
    (HeaderName::from_static("cross-origin-resource-policy"), "same-origin"),
];
/// Limit of an error message that was not created by the API.
const MESSAGE_BYTES_MAX: usize = 4096;

/// The view of the user who sent the request.
pub(crate) type Caller = Extension<Arc<View>>;

/// The response to a change.
#[derive(Debug, Serialize)]
pub(crate) struct Done {}

pub(crate) const DONE: Json<Done> = Json(Done {});

pub(crate) fn router(sessions: Arc<Sessions>) -> Router {
    let resources = Router::new()
        .merge(overview::routes())
        .merge(topics::routes())
        .merge(records::routes())
        .merge(groups::routes())
        .merge(nodes::routes())
        .merge(settings::routes())
        .merge(events::routes())
        .merge(acls::routes())
        .merge(users::routes())
        .merge(quotas::routes())
        .merge(metadata::routes())
        .merge(clients::routes())
        .merge(latency::routes());
    // Live values are requested again and again with the session of the user, so that they end with it.
    let identify = middleware::from_fn_with_state(Arc::clone(&sessions), session::identify);
    let check_mode = middleware::from_fn_with_state(Arc::clone(&sessions), check_mode);
    let resources = resources.layer(check_mode).layer(identify.clone());
    let for_users = resources.clone().merge(live::routes(resources).layer(identify));
    let api = Router::new()
        .route("/session", get(session::describe))
        .route("/login", post(session::login))
        .route("/login/provider", post(provider_login::start))
        .route("/login/callback", post(provider_login::complete))
        .route("/logout", post(session::logout))
        .with_state(Arc::clone(&sessions))
        .merge(for_users)
        .fallback(async || ApiError::new(StatusCode::NOT_FOUND, "this address does not exist"))
        .layer(middleware::from_fn(check));
    Router::new().nest("/api/v1", api)
}

fn is_change(request: &Request) -> bool {
    !matches!(*request.method(), Method::GET | Method::HEAD)
}

/// Rejects changes of the cluster if the console is read-only.
async fn check_mode(
    State(sessions): State<Arc<Sessions>>,
    request: Request,
    next: Next,
) -> Response {
    if is_change(&request) && sessions.options().is_read_only {
        return ApiError::new(StatusCode::FORBIDDEN, "this console is read-only")
            .hint("Set console.mode=full in the configuration of the node.")
            .into_response();
    }
    next.run(request).await
}

/// Rejects changes by foreign web pages, and completes the responses.
async fn check(request: Request, next: Next) -> Response {
    let response = if is_change(&request) && !request.headers().contains_key(HEADER) {
        ApiError::new(StatusCode::FORBIDDEN, "the header X-Chronik: 1 is missing").into_response()
    } else {
        next.run(request).await
    };
    let mut response = explain(response).await;
    for (name, value) in HEADERS {
        response.headers_mut().entry(name).or_insert(HeaderValue::from_static(value));
    }
    response
}

/// Converts errors that were not created by the API, such as those of invalid queries.
async fn explain(response: Response) -> Response {
    let status = response.status();
    let is_json =
        response.headers().get(header::CONTENT_TYPE).is_some_and(|kind| kind == "application/json");
    if status.is_success() || status.is_redirection() || is_json {
        return response;
    }
    let body = axum::body::to_bytes(response.into_body(), MESSAGE_BYTES_MAX).await;
    let text = String::from_utf8_lossy(&body.unwrap_or_default()).into_owned();
    let text = if text.is_empty() { status.to_string() } else { text };
    ApiError::new(status, text).into_response()
}
