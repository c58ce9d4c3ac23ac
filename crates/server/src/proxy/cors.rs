//! The consent to web pages of other origins, by `http.proxy.cors.origins`.

use axum::{
    http::{HeaderMap, HeaderValue, StatusCode, Uri, header},
    response::{IntoResponse, Response},
};

/// What the page of a request may do.
pub(super) enum Permission {
    /// Its origin is listed, so the browser may also send a login that it has stored.
    Listed(HeaderValue),
    /// All origins are admitted. A page must send a login itself.
    Any,
}

impl Permission {
    /// `None` if the request has no origin, or one that is not admitted.
    pub fn of(origins: &[String], headers: &HeaderMap) -> Option<Self> {
        let origin = headers.get(header::ORIGIN)?;
        if origins.iter().any(|listed| listed.as_bytes().eq_ignore_ascii_case(origin.as_bytes())) {
            return Some(Self::Listed(origin.clone()));
        }
        origins.iter().any(|listed| listed == "*").then_some(Self::Any)
    }
}

/// `None` for `*`.
pub(super) fn host_of(origin: &str) -> Option<String> {
    Some(origin.parse::<Uri>().ok()?.host()?.to_owned())
}

pub(super) fn preflight() -> Response {
    let headers = [
        (header::ACCESS_CONTROL_ALLOW_METHODS, "GET, POST, DELETE"),
        (header::ACCESS_CONTROL_ALLOW_HEADERS, "Authorization, Content-Type, Last-Event-ID"),
        (header::ACCESS_CONTROL_MAX_AGE, "600"),
    ];
    (StatusCode::NO_CONTENT, headers).into_response()
}

pub(super) fn add_headers(permission: Option<Permission>, headers: &mut HeaderMap) {
    headers.insert(header::VARY, HeaderValue::from_static("Origin"));
    let origin = match permission {
        None => return,
        Some(Permission::Any) => HeaderValue::from_static("*"),
        Some(Permission::Listed(origin)) => {
            headers
                .insert(header::ACCESS_CONTROL_ALLOW_CREDENTIALS, HeaderValue::from_static("true"));
            origin
        }
    };
    headers.insert(header::ACCESS_CONTROL_ALLOW_ORIGIN, origin);
    headers.insert(header::ACCESS_CONTROL_EXPOSE_HEADERS, HeaderValue::from_static("Retry-After"));
}
