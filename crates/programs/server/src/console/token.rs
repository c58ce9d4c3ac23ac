//! The token in the address of `chronik console`. Each account of the machine reaches its port, and would otherwise act
//! with the permissions of the profile.
//!
//! The token is the first part of each path. A cookie would also go to the other ports of the machine.

use std::sync::{
    Arc,
    atomic::{AtomicBool, Ordering},
};

use aws_lc_rs::constant_time::verify_slices_are_equal;
use axum::{
    Router,
    extract::{Request, State},
    http::{HeaderValue, StatusCode},
    response::{IntoResponse, Redirect, Response},
};
use chronik_env::Rng;
use hyper::service::Service as _;
use hyper_util::service::TowerToHyperService;

/// The routes of a console behind their token.
pub(super) struct Gate {
    routes: Router,
    token: String,
    /// The token for the browser, which leads to `token` once. Other accounts can read the arguments of that program.
    ticket: String,
    is_ticket_used: AtomicBool,
}

impl Gate {
    pub fn new(routes: Router, rng: &Rng) -> Self {
        let token = rng.uuid().to_string();
        let ticket = rng.uuid().to_string();
        Self { routes, token, ticket, is_ticket_used: AtomicBool::new(false) }
    }

    /// The path of the first page.
    pub fn path(&self) -> String {
        format!("/{}/", self.token)
    }

    /// The path that leads to the first page once.
    pub fn single_use_path(&self) -> String {
        format!("/{}/", self.ticket)
    }

    pub fn into_router(self) -> Router {
        Router::new().fallback(handle).with_state(Arc::new(self))
    }
}

async fn handle(State(gate): State<Arc<Gate>>, mut request: Request) -> Response {
    let target = request.uri().path_and_query().map_or("", |target| target.as_str());
    let target = target.trim_start_matches('/');
    let (first, rest) = target.split_once('/').unwrap_or((target, ""));
    let is = |secret: &str| verify_slices_are_equal(first.as_bytes(), secret.as_bytes()).is_ok();

    if is(&gate.ticket) && !gate.is_ticket_used.swap(true, Ordering::Relaxed) {
        return Redirect::to(&gate.path()).into_response();
    }
    if !is(&gate.token) {
        let text = "open the whole address that `chronik console` has printed\n";
        return (StatusCode::FORBIDDEN, text).into_response();
    }

    // The console writes its links as it does behind a proxy.
    let uri = format!("/{rest}").parse();
    let prefix = HeaderValue::from_str(&format!("/{}", gate.token));
    let (Ok(uri), Ok(prefix)) = (uri, prefix) else {
        return StatusCode::BAD_REQUEST.into_response();
    };
    *request.uri_mut() = uri;
    request.headers_mut().insert("x-forwarded-prefix", prefix);
    TowerToHyperService::new(gate.routes.clone()).call(request).await.into_response()
}
