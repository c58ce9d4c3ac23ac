//! The consent to web pages of other origins, by `http.proxy.cors.origins`.

use std::{sync::Arc, time::Duration};

use axum::http::{HeaderName, HeaderValue, Method, Uri, header};
use tower_http::cors::{AllowCredentials, AllowOrigin, CorsLayer};

/// The time for which a browser remembers the consent.
const MAX_AGE: Duration = Duration::from_secs(600);

/// The entries of the key.
#[derive(Clone)]
pub(super) struct Origins(Arc<[String]>);

impl Origins {
    pub fn new(entries: &[String]) -> Self {
        Self(entries.into())
    }

    fn lists(&self, origin: &HeaderValue) -> bool {
        self.0.iter().any(|listed| listed.as_bytes().eq_ignore_ascii_case(origin.as_bytes()))
    }

    pub fn admits(&self, origin: &HeaderValue) -> bool {
        self.lists(origin) || self.0.iter().any(|listed| listed == "*")
    }

    pub fn hosts(&self) -> impl Iterator<Item = String> {
        self.0.iter().filter_map(|origin| Some(origin.parse::<Uri>().ok()?.host()?.to_owned()))
    }

    /// Answers the questions of browsers, which have no login, and adds the consent to responses.
    pub fn layer(&self) -> CorsLayer {
        let origins = self.clone();
        let admitted = AllowOrigin::predicate(move |origin, _| origins.admits(origin));

        // With `*`, a page must send a login itself. It cannot use one that the browser has stored.
        let origins = self.clone();
        let with_stored_login = AllowCredentials::predicate(move |origin, _| origins.lists(origin));

        let last_event = HeaderName::from_static("last-event-id");
        CorsLayer::new()
            .allow_origin(admitted)
            .allow_credentials(with_stored_login)
            .allow_methods([Method::GET, Method::POST, Method::DELETE])
            .allow_headers([header::AUTHORIZATION, header::CONTENT_TYPE, last_event])
            .expose_headers([header::RETRY_AFTER])
            .max_age(MAX_AGE)
    }
}
