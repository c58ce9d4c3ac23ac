//! API of the console: `/api/v1`.

pub(crate) mod acls;
mod change;
pub(crate) mod clients;
pub(crate) mod connectors;
pub(crate) mod deleted_topics;
pub(crate) mod events;
pub(crate) mod groups;
pub(crate) mod latency;
pub(crate) mod list;
mod live;
pub(crate) mod metadata;
pub(crate) mod mirrors;
pub(crate) mod nodes;
mod openapi;
pub(crate) mod overview;
mod quotas;
mod rebalance;
pub(crate) mod records;
pub(crate) mod roles;
mod settings;
pub(crate) mod subjects;
pub(crate) mod tables;
pub(crate) mod topics;
pub(crate) mod transactions;
mod users;

use std::sync::Arc;

use axum::{
    Extension, Router,
    extract::{Request, State},
    http::{HeaderName, HeaderValue, Method, StatusCode, header},
    middleware::{self, Next},
    response::{IntoResponse, Response},
};

pub(crate) use self::change::{Change, Done, Intent};
use crate::{
    failure::ApiError,
    provider_login,
    session::{self, Sessions},
    view::View,
};

const PREFIX: &str = "/api/v1";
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

pub(crate) fn router(sessions: Arc<Sessions>) -> Router {
    let mut resources = openapi::group([
        ("overview", overview::routes()),
        ("topics", topics::routes()),
        ("deleted_topics", deleted_topics::routes()),
        ("tables", tables::routes()),
        ("records", records::routes()),
        ("subjects", subjects::routes()),
        ("groups", groups::routes()),
        ("transactions", transactions::routes()),
        ("mirrors", mirrors::routes()),
        ("connectors", connectors::routes()),
        ("nodes", nodes::routes()),
        ("rebalance", rebalance::routes()),
        ("settings", settings::routes()),
        ("events", events::routes()),
        ("acls", acls::routes()),
        ("roles", roles::routes()),
        ("users", users::routes()),
        ("quotas", quotas::routes()),
        ("metadata", metadata::routes()),
        ("clients", clients::routes()),
        ("latency", latency::routes()),
    ]);
    openapi::add_dry_run(resources.get_openapi_mut());
    // Live values are requested again and again with the session of the user, so that they end with it.
    let identify = middleware::from_fn_with_state(Arc::clone(&sessions), session::identify);
    let check_mode = middleware::from_fn_with_state(Arc::clone(&sessions), check_mode);
    let resources = resources.layer(check_mode).layer(identify.clone());
    let live = openapi::group([("live", live::routes(resources.clone().into()))]);
    let mut for_users = openapi::merge(resources, live.layer(identify));
    if sessions.options().login.is_some() {
        openapi::add_authentication(for_users.get_openapi_mut(), &sessions.cookie());
    }
    let for_all = openapi::group([
        ("session", session::routes().with_state(Arc::clone(&sessions))),
        ("provider_login", provider_login::routes().with_state(sessions)),
    ]);
    let api = openapi::serve(openapi::merge(for_users, for_all))
        .fallback(async || ApiError::new(StatusCode::NOT_FOUND, "this address does not exist"))
        .layer(middleware::from_fn(check));
    Router::new().nest(PREFIX, api)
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
    let is_check = subjects::changes::is_check(request.uri().path());
    if is_change(&request) && !is_check && sessions.options().is_read_only {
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
